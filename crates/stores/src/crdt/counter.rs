//! The PN-counter: for each actor, the sum of its increments and the sum of its decrements.
//!
//! Invariant: both sums only grow, so a merge takes the maximum of each.

use clocks::{ClockError, Dot, VersionVector};

use super::{ActorId, Merge};

/// A counter that goes up and down (PN-counter). Its value is the sum of all updates that it has
/// received.
///
/// It cannot enforce a bound such as "never below zero": two replicas may each subtract the last
/// unit.
///
/// ```
/// use stores::crdt::{Counter, Merge};
///
/// let (mut here, mut there) = (Counter::new(), Counter::new());
/// here.add(&'a', 3)?;
/// there.add(&'b', -5)?;
/// here.merge(&there);
/// assert_eq!(here.value(), -2);
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[doc(alias = "PNCounter")]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Counter<A = ActorId> {
    pub(super) increments: VersionVector<A>,
    pub(super) decrements: VersionVector<A>,
}

impl<A> Counter<A> {
    /// A counter at zero.
    #[must_use]
    pub const fn new() -> Self {
        Self { increments: VersionVector::new(), decrements: VersionVector::new() }
    }

    /// The sum of all updates, which cannot overflow. O(actors).
    #[must_use]
    pub fn value(&self) -> i128 {
        let total =
            |sums: &VersionVector<A>| -> i128 { sums.iter().map(|(_, sum)| i128::from(sum)).sum() };
        total(&self.increments) - total(&self.decrements)
    }
}

impl<A: Ord + Clone> Counter<A> {
    /// Adds `amount`, which may be negative. O(log actors) for a known actor.
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] if the actor's increments, or its decrements, would sum to
    /// more than [`u64::MAX`]. The counter is then unchanged.
    #[doc(alias = "increment", alias = "decrement")]
    pub fn add(&mut self, actor: &A, amount: i64) -> Result<(), ClockError> {
        let sums = if amount < 0 { &mut self.decrements } else { &mut self.increments };
        let sum = sums.get(actor).checked_add(amount.unsigned_abs());
        if let Some(dot) = Dot::new(actor.clone(), sum.ok_or(ClockError::CounterExhausted)?) {
            sums.witness(dot);
        }
        Ok(())
    }
}

/// O(actors).
impl<A: Ord + Clone> Merge for Counter<A> {
    fn merge(&mut self, other: &Self) -> bool {
        self.increments.merge(&other.increments) | self.decrements.merge(&other.decrements)
    }
}

impl<A> Default for Counter<A> {
    fn default() -> Self {
        Self::new()
    }
}
