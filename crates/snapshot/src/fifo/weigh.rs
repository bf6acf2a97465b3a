//! Message size estimates for the byte limits of FIFO channels.

/// Estimates the size of a message for the byte limits of [`FifoConfig`](crate::fifo::FifoConfig).
/// Like [`Recorder`](crate::Recorder), it is implemented on a separate type.
///
/// ```
/// use snapshot::fifo::Weigh;
///
/// /// The length of a string plus its length prefix.
/// struct Encoded;
///
/// impl Weigh<String> for Encoded {
///     fn weight_bytes(text: &String) -> usize {
///         text.len() + 9
///     }
/// }
///
/// assert_eq!(Encoded::weight_bytes(&"hello".into()), 14);
/// ```
pub trait Weigh<M> {
    /// The approximate size of the encoded message.
    fn weight_bytes(message: &M) -> usize;
}

/// Estimates a message's size as its inline size, ignoring heap data. The estimate is accurate only
/// for fixed-size messages, and it varies between platforms if the message contains pointers or
/// `usize`.
///
/// ```
/// use snapshot::fifo::{Shallow, Weigh};
/// assert_eq!(Shallow::weight_bytes(&7_u64), 8);
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct Shallow;

impl<M> Weigh<M> for Shallow {
    fn weight_bytes(message: &M) -> usize {
        size_of_val(message)
    }
}
