//! Message size estimates for the byte limits of FIFO channels.
//!
//! A message is *unweighed* if its type may own heap data, and its weight is its inline size. It may
//! be of any size, so it is retransmitted only once it is known to be lost. The weight of an
//! envelope preserves this: it is unweighed exactly if its content is.

use core::marker::PhantomData;
use core::mem;

use crate::SnapshotMessage;
use crate::trace::Stamped;

/// The encoded size of an enum's tag, or of a short sequence's length.
const TAG_BYTES: usize = 1;
/// The approximate encoded size of a message that carries only a snapshot ID and an incarnation.
const CONTROL_BYTES: usize = 16;
/// The approximate encoded size of a clock's counter.
const COUNTER_BYTES: usize = 4;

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

/// Weighs the messages of [`Snapshotting`](crate::Snapshotting), so that `Fifo` repairs the loss of
/// small ones quickly. `W` weighs the messages of the inner process.
///
/// Reports and outcomes count with their inline size, as under [`Shallow`]. So only the environment
/// limits the size of a recorded state, and a slow link carries it once. The same holds for an inner
/// message with heap data, unless `W` weighs that data.
///
/// ```
/// use snapshot::bank::Bank;
/// use snapshot::fifo::{Fifo, SnapshotWeight, Weigh};
/// use snapshot::{SnapshotMessage, Snapshotting};
///
/// type Node = Fifo<Snapshotting<Bank>, SnapshotWeight>;
///
/// let transfer = SnapshotMessage::<u64, Bank>::Process(30);
/// assert_eq!(<SnapshotWeight>::weight_bytes(&transfer), 9);
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct SnapshotWeight<W = Shallow>(PhantomData<W>);

impl<M, S, W: Weigh<M>> Weigh<SnapshotMessage<M, S>> for SnapshotWeight<W> {
    fn weight_bytes(message: &SnapshotMessage<M, S>) -> usize {
        match message {
            SnapshotMessage::Process(inner) => enveloped::<W, _, _>(message, TAG_BYTES, inner),
            SnapshotMessage::Marker { .. }
            | SnapshotMessage::Join { .. }
            | SnapshotMessage::Outdated { .. } => CONTROL_BYTES,
            SnapshotMessage::Report(_) | SnapshotMessage::Outcome { .. } => size_of_val(message),
        }
    }
}

/// Weighs the messages of [`Traced`](crate::trace::Traced) with their clocks. `W` weighs the
/// messages of the inner process, as in [`SnapshotWeight`].
///
/// ```
/// use snapshot::Snapshotting;
/// use snapshot::bank::Bank;
/// use snapshot::fifo::{Fifo, SnapshotWeight, StampWeight};
/// use snapshot::trace::Traced;
///
/// // The weights nest as the wrappers do.
/// type Node = Fifo<Snapshotting<Traced<Bank>>, SnapshotWeight<StampWeight>>;
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct StampWeight<W = Shallow>(PhantomData<W>);

impl<M, W: Weigh<M>> Weigh<Stamped<M>> for StampWeight<W> {
    fn weight_bytes(stamped: &Stamped<M>) -> usize {
        let clock_bytes = TAG_BYTES + COUNTER_BYTES * stamped.clock.slots();
        enveloped::<W, _, _>(stamped, clock_bytes, &stamped.message)
    }
}

/// The weight of an envelope that adds `header_bytes` to `inner`.
fn enveloped<W: Weigh<M>, E, M>(envelope: &E, header_bytes: usize, inner: &M) -> usize {
    let inner_bytes = W::weight_bytes(inner);
    if is_unweighed::<M>(inner_bytes) {
        return size_of_val(envelope);
    }

    // A real weight may equal the inline size by chance.
    let bytes = inner_bytes.saturating_add(header_bytes);
    bytes + usize::from(is_unweighed::<E>(bytes))
}

/// Whether this weight says nothing about the size of a message.
pub(super) const fn is_unweighed<M>(weight_bytes: usize) -> bool {
    mem::needs_drop::<M>() && weight_bytes == size_of::<M>()
}
