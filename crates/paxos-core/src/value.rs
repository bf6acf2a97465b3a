//! The values on which nodes can agree.

use alloc::string::String;
use alloc::vec::Vec;
use core::mem::{needs_drop, size_of_val};

/// A value on which nodes agree. A clone should be cheap: share large contents.
///
/// ```
/// use paxos_core::Value;
/// #[derive(Clone, Eq, PartialEq)]
/// struct Leader(u32);
/// impl Value for Leader {}
/// assert_eq!(Leader(7).weight_bytes(), 4);
/// assert_eq!((String::from("tea").weight_bytes(), 7_i64.weight_bytes()), (3, 8));
/// assert_eq!((paxos_core::transport::NodeId(7).weight_bytes(), 7_usize.weight_bytes()), (4, 8));
/// ```
pub trait Value: Clone + Eq {
    /// The approximate encoded size of the value in bytes.
    ///
    /// The default is its inline size, which differs between platforms if the type contains a
    /// `usize` or a reference. A type that owns heap data must define this method:
    ///
    /// ```compile_fail,E0080
    /// use paxos_core::Value;
    /// #[derive(Clone, Eq, PartialEq)]
    /// struct Leader(String);
    /// impl Value for Leader {}
    /// Leader("n1".into()).weight_bytes();
    /// ```
    ///
    /// ```
    /// use paxos_core::Value;
    /// #[derive(Clone, Eq, PartialEq)]
    /// struct Leader(String);
    /// impl Value for Leader {
    ///     fn weight_bytes(&self) -> usize {
    ///         self.0.len()
    ///     }
    /// }
    /// assert_eq!(Leader("n1".into()).weight_bytes(), 2);
    /// ```
    fn weight_bytes(&self) -> usize {
        const {
            assert!(
                !needs_drop::<Self>(),
                "this value may own heap data: define `Value::weight_bytes` for it"
            );
        }
        size_of_val(self)
    }
}

impl Value for () {}
impl Value for bool {}
impl Value for u8 {}
impl Value for u16 {}
impl Value for u32 {}
impl Value for u64 {}
impl Value for u128 {}
impl Value for i8 {}
impl Value for i16 {}
impl Value for i32 {}
impl Value for i64 {}
impl Value for i128 {}
impl Value for transport::NodeId {}

/// Weighs 8 bytes on every platform.
impl Value for usize {
    fn weight_bytes(&self) -> usize {
        size_of::<u64>()
    }
}

/// Weighs 8 bytes on every platform.
impl Value for isize {
    fn weight_bytes(&self) -> usize {
        size_of::<i64>()
    }
}

impl Value for String {
    fn weight_bytes(&self) -> usize {
        self.len()
    }
}

impl Value for transport::Bytes {
    fn weight_bytes(&self) -> usize {
        self.len()
    }
}

impl Value for Vec<u8> {
    fn weight_bytes(&self) -> usize {
        self.len()
    }
}
