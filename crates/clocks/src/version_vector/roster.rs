//! Conversion between dense clocks and clocks keyed by actor name.

use alloc::vec;
use core::fmt;

use super::VersionVector;
use crate::{ClockError, Dot, Roster, VectorClock};

/// A dense clock converted to actor names, together with its epoch.
///
/// The meaning of a missing entry depends on the epoch: after an actor was
/// [retired](Roster::retire), it means that all its events were seen, and before that, none.
/// **Never directly compare or merge the [`vector`](Self::vector) with one from another epoch**,
/// because concurrent clocks could appear ordered. Instead, convert it with the roster of its own
/// epoch, and [carry it forward](Roster::carry_forward). If it is too old for that,
/// [restore the retired counts](crate::docs::membership#comparing-with-a-stored-clock).
///
/// Space: 8 bytes plus the [`VersionVector`].
///
/// ```
/// use clocks::{ClockError, Roster};
///
/// let roster = Roster::new(1, ["a", "b"])?;
/// let kept = roster.to_sparse(&roster.clock())?;
/// assert_eq!(kept.epoch(), 1);
/// let next = roster.admit("c")?;
/// let result = next.to_dense(&kept);
/// assert_eq!(result, Err(ClockError::EpochMismatch { own: 2, other: 1 }));
/// assert_eq!(next.carry_forward(&roster.to_dense(&kept)?)?, next.clock());
/// # Ok::<(), ClockError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(
    feature = "serde",
    serde(deny_unknown_fields, bound(deserialize = "A: serde::Deserialize<'de> + Ord + Clone"))
)]
pub struct NamedClock<A> {
    epoch: u64,
    vector: VersionVector<A>,
}

impl<A> NamedClock<A> {
    /// Pairs a vector with the epoch of the roster under which it was recorded.
    ///
    /// ```
    /// use clocks::{NamedClock, VersionVector};
    ///
    /// let clock = NamedClock::new(3, VersionVector::from_pairs([("a", 1)])?);
    /// assert_eq!(clock.to_string(), "epoch 3: {a:1}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    #[must_use]
    pub const fn new(epoch: u64, vector: VersionVector<A>) -> Self {
        Self { epoch, vector }
    }

    /// The epoch of the clock.
    #[must_use]
    pub const fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The actors and counters. Before comparing them with those of another epoch,
    /// [restore the retired counts](crate::docs::membership#comparing-with-a-stored-clock).
    #[must_use]
    pub const fn vector(&self) -> &VersionVector<A> {
        &self.vector
    }

    /// The actors and counters, without the epoch: see [`vector`](Self::vector).
    #[must_use]
    pub fn into_vector(self) -> VersionVector<A> {
        self.vector
    }
}

/// `epoch 3: {a:1}`.
impl<A: fmt::Display> fmt::Display for NamedClock<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epoch {}: {}", self.epoch, self.vector)
    }
}

impl<A: Ord + Clone> Roster<A> {
    /// Converts a clock of this epoch from slots to actor names, for readers that do not have the
    /// roster.
    ///
    /// O(slots).
    ///
    /// # Errors
    ///
    /// [`ClockError::EpochMismatch`]; [`ClockError::UnknownSlot`] if the clock has an event in a
    /// slot that the roster does not have.
    ///
    /// ```
    /// use clocks::Roster;
    ///
    /// let roster = Roster::new(1, ["paris", "lima"])?;
    /// let mut clock = roster.clock();
    /// clock.tick(roster.slot(&"paris").expect("a member"))?;
    /// assert_eq!(roster.to_sparse(&clock)?.to_string(), "epoch 1: {paris:1}");
    /// # Ok::<(), clocks::ClockError>(())
    /// ```
    pub fn to_sparse(&self, clock: &VectorClock) -> Result<NamedClock<A>, ClockError> {
        let (own, other) = (self.epoch(), clock.epoch());
        if own != other {
            return Err(ClockError::EpochMismatch { own, other });
        }

        let slots = self.actors().len();
        let mut beyond = clock.iter().skip(slots);
        if let Some((slot, _)) = beyond.find(|&(_, counter)| counter > 0) {
            return Err(ClockError::UnknownSlot { slot, slots });
        }

        let counters = self.actors().iter().zip(clock.as_slice());
        let dots = counters.filter_map(|(actor, &counter)| Dot::new(actor, counter));
        let vector = VersionVector::from_sorted(dots.map(|dot| dot.map(A::clone)));
        Ok(NamedClock::new(own, vector))
    }

    /// Converts a clock with names into one with slots.
    ///
    /// O(entries · log actors).
    ///
    /// # Errors
    ///
    /// [`ClockError::EpochMismatch`] for a clock of another epoch, where missing entries mean
    /// something else. [`ClockError::UnknownActor`] if it has an event of an actor outside the
    /// roster.
    ///
    /// ```
    /// use clocks::{ClockError, NamedClock, Roster, VersionVector};
    ///
    /// let roster = Roster::new(1, ["paris", "lima"])?;
    /// let named = NamedClock::new(1, VersionVector::from_pairs([("paris", 3)])?);
    /// let clock = roster.to_dense(&named)?;
    /// assert_eq!((clock.epoch(), clock.as_slice()), (1, &[0, 3][..]));
    /// let unknown = NamedClock::new(1, VersionVector::from_pairs([("oslo", 1)])?);
    /// assert_eq!(roster.to_dense(&unknown), Err(ClockError::UnknownActor));
    /// # Ok::<(), ClockError>(())
    /// ```
    pub fn to_dense(&self, clock: &NamedClock<A>) -> Result<VectorClock, ClockError> {
        let (own, other) = (self.epoch(), clock.epoch());
        if own != other {
            return Err(ClockError::EpochMismatch { own, other });
        }

        let mut counters = vec![0; self.actors().len()];
        for (actor, counter) in clock.vector() {
            let slot = self.slot(actor).and_then(|slot| counters.get_mut(slot));
            *slot.ok_or(ClockError::UnknownActor)? = counter;
        }
        VectorClock::from_vec(self.epoch(), counters)
    }
}
