//! Stamped messages of a causal buffer, and the outcome of receiving one.

use crate::{Dot, VectorClock};

/// A broadcast message with its sender and its vector timestamp.
///
/// ```
/// use clocks::broadcast::CausalMessage;
/// use clocks::VectorClock;
///
/// let stamp = VectorClock::from_counters(&[1, 0])?;
/// let message = CausalMessage { from: 0, stamp, message: "hello" };
/// assert_eq!(message.dot(), clocks::Dot::new(0, 1));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct CausalMessage<M> {
    /// The slot of the sender.
    pub from: usize,
    /// The sender's clock, which counts this message too.
    pub stamp: VectorClock,
    /// The payload.
    pub message: M,
}

impl<M> CausalMessage<M> {
    /// The dot of the send event, or `None` if the sender's entry is zero.
    #[must_use]
    pub fn dot(&self) -> Option<Dot<usize>> {
        Dot::new(self.from, self.stamp.get(self.from))
    }
}

/// The outcome of receiving a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Receipt<M> {
    /// The message is deliverable, and may have unblocked others. Call
    /// [`pop`](crate::broadcast::CausalBuffer::pop) until it returns `None`.
    Ready,
    /// The message is held until its dependencies arrive.
    Held,
    /// The message was already received. It is returned so that its timestamp can be reused.
    Duplicate(CausalMessage<M>),
}
