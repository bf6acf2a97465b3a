//! The multi-value register: the values of all writes that no later write has seen.
//!
//! It follows the rules of `or_set.rs`, with a write that removes all values and inserts one.
//! Invariants: the values ascend by dot; the version vector covers their dots.

use alloc::vec::Vec;

use clocks::{ClockError, Dot, VersionVector};

use super::or_set::merge_dotted;
use super::{ActorId, Merge};

/// A register that keeps concurrent writes, for the application to resolve. It holds at most one
/// value per actor.
///
/// ```
/// use stores::crdt::{Merge, MvRegister};
///
/// let (mut here, mut there) = (MvRegister::new(), MvRegister::new());
/// here.set(&'a', "red")?;
/// there.set(&'b', "blue")?;
/// here.merge(&there);
/// assert!(here.values().eq(&["red", "blue"]));
///
/// here.set(&'a', "purple")?; // Replaces both.
/// there.merge(&here);
/// assert!(there.values().eq(&["purple"]));
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[doc(alias = "MVReg")]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct MvRegister<T, A = ActorId> {
    pub(super) seen: VersionVector<A>,
    pub(super) values: Vec<(Dot<A>, T)>,
}

impl<T, A> MvRegister<T, A> {
    /// A register without a value.
    #[must_use]
    pub const fn new() -> Self {
        Self { seen: VersionVector::new(), values: Vec::new() }
    }

    /// The concurrent values, ordered by actor. More than one is a conflict.
    pub fn values(&self) -> impl ExactSizeIterator<Item = &T> + DoubleEndedIterator {
        self.values.iter().map(|(_, value)| value)
    }
}

impl<T, A: Ord + Clone> MvRegister<T, A> {
    /// Replaces all values that this replica has seen.
    ///
    /// # Errors
    ///
    /// [`ClockError::CounterExhausted`] after [`u64::MAX`] writes by this actor. The register is
    /// then unchanged.
    pub fn set(&mut self, actor: &A, value: T) -> Result<(), ClockError> {
        let dot = self.seen.tick(actor)?;
        self.values.clear();
        self.values.push((dot, value));
        Ok(())
    }
}

/// O(actors + values × log actors).
impl<T: Clone, A: Ord + Clone> Merge for MvRegister<T, A> {
    fn merge(&mut self, other: &Self) -> bool {
        let (ours, theirs) = ((&mut self.values, &self.seen), (&*other.values, &other.seen));
        merge_dotted(ours, theirs, |(dot, _)| dot) | self.seen.merge(&other.seen)
    }
}

impl<T, A> Default for MvRegister<T, A> {
    fn default() -> Self {
        Self::new()
    }
}
