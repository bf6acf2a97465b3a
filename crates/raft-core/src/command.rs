//! Commands: the payloads of log entries, and their estimated sizes.

use alloc::string::String;
use alloc::vec::Vec;
use core::mem::needs_drop;

use transport::NodeId;

/// A state machine command: the payload of a log entry.
///
/// Raft needs only a command's *weight*, an upper bound on its encoded size, to limit messages and
/// records. A type without heap data needs no method: it weighs its size in memory. An environment
/// that can measure records, such as the `runtime` crate, corrects an underestimate at the cost of
/// smaller batches, unless a wrapper changes the record type.
///
/// ```
/// use raft_core::Command;
/// struct Deposit(u64);
/// impl Command for Deposit {}
/// assert_eq!(Deposit(7).weight_bytes(), 8);
/// assert_eq!((String::from("x = 1").weight_bytes(), 7_i64.weight_bytes()), (5, 8));
/// assert_eq!((7_u16.weight_bytes(), 7_usize.weight_bytes()), (2, 8)); // on every platform
/// ```
///
/// A type that owns strings, bytes or lists defines [`weight_bytes`](Self::weight_bytes):
///
/// ```
/// struct Put(String);
/// impl raft_core::Command for Put {
///     fn weight_bytes(&self) -> usize {
///         self.0.len()
///     }
/// }
/// assert_eq!(raft_core::Command::weight_bytes(&Put("x = 1".into())), 5);
/// ```
///
/// Without it, `cargo build` fails, although `cargo check` does not:
///
/// ```compile_fail,E0080
/// struct Put(String);
/// impl raft_core::Command for Put {}
/// assert_eq!(raft_core::Command::weight_bytes(&Put("x = 1".into())), 5);
/// ```
// `'static` lets recovery downcast the commands of `Config::import`: `Config` has no type parameter.
pub trait Command: Sized + 'static {
    /// Whether to check that each command survives encoding and decoding before it enters the log
    /// or a snapshot. A command that fails is rejected with
    /// [`Refusal::Undecodable`](crate::Refusal::Undecodable), because in the log it would make
    /// every restart fail.
    ///
    /// Set it to `false` only if every value of the type is known to decode. The check runs only in
    /// an environment that encodes records, such as the `runtime` crate.
    const VERIFY_ENCODING: bool = true;

    /// An upper bound on the encoded size of the fields, in bytes. Raft adds room for one length
    /// prefix.
    ///
    /// The default is the size in memory, which depends on the target's pointer width and
    /// alignment. Weights decide batching, compaction and `TooLarge`, so override it if a node must
    /// have the same effects on every platform, as in the replay of a simulation. Also override
    /// it for a type with references, whose targets the default does not count.
    fn weight_bytes(&self) -> usize {
        const {
            assert!(
                !needs_drop::<Self>(),
                "this command may own heap data: implement `Command::weight_bytes`, and return an \
                 upper bound on its encoded size"
            );
        }
        size_of::<Self>()
    }

    /// Whether applying the command can take a long time. The node pauses delivery of committed
    /// entries after a slow command, so that it processes messages before the next command is
    /// applied.
    fn is_slow(&self) -> bool {
        false
    }
}

/// Implements [`Command`] for types whose values all have one weight, and always decode.
macro_rules! fixed_weight {
    ($bytes:literal: $($type:ty),+) => {$(
        impl Command for $type {
            const VERIFY_ENCODING: bool = false;

            #[inline]
            fn weight_bytes(&self) -> usize {
                $bytes
            }
        }
    )+};
}

fixed_weight!(0: ());
fixed_weight!(1: bool, i8, u8);
fixed_weight!(2: i16, u16);
fixed_weight!(4: i32, u32, NodeId);
// Serde encodes `isize` and `usize` in 64 bits, and a node must batch alike on every platform.
fixed_weight!(8: i64, u64, isize, usize);

// Not every format supports 128 bits, so the encoding is verified.
impl Command for i128 {}
impl Command for u128 {}

impl Command for String {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        self.len()
    }
}

impl Command for transport::Bytes {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        self.len()
    }
}

impl Command for Vec<u8> {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        self.len()
    }
}
