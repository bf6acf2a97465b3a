//! Actor incarnations: a new identity for an actor that has lost its state.

use core::fmt;

use crate::ClockError;
use crate::text::{Form, Name};

/// An actor ID with an incarnation number.
///
/// A clock is correct only if no actor uses a counter value twice. An actor that lost its state, or
/// was restored from a backup, does not know which values it has used. Under its old name it would
/// assign old dots to new events, and peers would discard those as duplicates. It must therefore
/// continue with the same `id` and an unused `incarnation`.
///
/// The incarnation must survive the loss or be unique by construction. Use a counter in the cluster
/// configuration, a lease, 53 random bits, or the start time in microseconds if the wall clock is
/// trustworthy.
///
/// **Keep it below 2^53.** Serde writes it as a number, and JavaScript silently rounds larger JSON
/// numbers, such as 64 random bits or a time in nanoseconds. A clock then returns from the client
/// with an actor that never existed. The same applies to a numeric `id`. For larger values, send
/// the clock or [`ReadContext`](crate::dots::ReadContext) as text, with `to_string` and `parse`.
///
/// Clocks treat incarnations as different actors. Remove an old one like any departed actor, with
/// [`Roster::retire`](crate::Roster::retire).
///
/// ```
/// use clocks::Actor;
///
/// let before = Actor::new("paris", 1);
/// let restored = before.next_incarnation()?;
/// assert_ne!(before, restored);
/// assert_eq!(restored.to_string(), "paris#2");
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(deny_unknown_fields)
)]
pub struct Actor<I> {
    // The derived order follows the field order, so the incarnations of one actor are adjacent.
    /// The stable ID of the actor.
    pub id: I,
    /// The incarnation number, which increases after each loss of state.
    pub incarnation: u64,
}

impl<I> Actor<I> {
    /// Creates an actor with this ID and incarnation.
    ///
    /// ```
    /// assert_eq!(clocks::Actor::new(7, 0).to_string(), "7#0");
    /// ```
    #[must_use]
    pub const fn new(id: I, incarnation: u64) -> Self {
        Self { id, incarnation }
    }

    /// The next incarnation of this actor. Do not call it on an actor from a backup: a second
    /// restore would give the same result.
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] at [`u64::MAX`].
    ///
    /// ```
    /// use clocks::{Actor, ClockError};
    ///
    /// assert_eq!(Actor::new(7, 0).next_incarnation(), Ok(Actor::new(7, 1)));
    /// assert_eq!(Actor::new(7, u64::MAX).next_incarnation(), Err(ClockError::CounterExhausted));
    /// ```
    pub fn next_incarnation(self) -> Result<Self, ClockError> {
        let incarnation = self.incarnation.checked_add(1).ok_or(ClockError::CounterExhausted)?;
        Ok(Self { id: self.id, incarnation })
    }
}

/// `id#incarnation`.
impl<I: fmt::Display> fmt::Display for Actor<I> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", Name(&self.id, Form::Alone), self.incarnation)
    }
}
