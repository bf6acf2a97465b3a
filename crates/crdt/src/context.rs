//! Read contexts: the updates that a client has seen.

use alloc::collections::BTreeMap;

use clocks::{Dot, VersionVector};

use crate::causal::DotRuns;
use crate::{Merge, UpdateError};

/// The updates that a client has read.
///
/// A plain remove, clear or multi-value write cancels what its *replica* has seen. That is right if
/// the replica is the user's own. A server applies updates for many clients, and must cancel only
/// what each *client* has seen. So it returns `context()` with every read, and the client passes
/// that back to a method whose name ends in `_observed`.
///
/// ```
/// use crdt::MvRegister;
///
/// let mut server = MvRegister::new();
/// server.set(&"server", "draft")?;
/// let (alice, bob) = (server.context(), server.context());
///
/// server.set_observed(&"server", "Alice's edit", &alice)?;
/// server.set_observed(&"server", "Bob's edit", &bob)?;
/// assert!(server.values().eq(&["Alice's edit", "Bob's edit"]));
/// # Ok::<(), crdt::UpdateError>(())
/// ```
///
/// A context is valid at every replica of the value that was read, and for no other value. It does
/// not cover the client's later updates, so return a new value and context with each response.
///
/// Its size is O(actors + gaps left by missing deltas). The context of a map also has the amount
/// that was read from each counter; [`OrMap::context_of`](crate::OrMap::context_of) is smaller.
///
/// # One context for several values
///
/// Each field of a tuple numbers its updates from 1, and so needs its own context. A server that
/// replicates whole states can number them together instead. Before each update it calls `skip_to`
/// with the actor's [`last`](Self::last) number in any field. A client then gets the
/// [merge](Merge::merge) of the fields' contexts, and each field the part that is
/// [`restricted_to`](Self::restricted_to) its own. No delta of an update has the skipped numbers.
#[doc(alias = "CausalContext", alias = "RmCtx")]
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct ReadContext<A> {
    pub(crate) seen: DotRuns<A>,
    pub(crate) sums: Sums<A>,
}

/// A sum for each series of additions to a counter, by the first dot of the series.
pub(crate) type Sums<A> = BTreeMap<Dot<A>, Sum>;

/// The running total of a series of additions. The default is the empty sum.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Sum {
    // The derived order follows the field order: the later sum is the greater.
    /// The sequence number of the last addition.
    pub(crate) last: u64,
    pub(crate) total: i64,
}

impl<A> ReadContext<A> {
    /// The context of a client that has read nothing, and so cancels nothing.
    #[must_use]
    pub const fn new() -> Self {
        Self::of(DotRuns::new())
    }

    pub(crate) const fn of(seen: DotRuns<A>) -> Self {
        Self { seen, sums: BTreeMap::new() }
    }

    /// Whether it covers no update.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.size() == 0
    }

    /// The number of entries, each of which is at most an actor and three integers. Use it to
    /// limit the contexts that you keep.
    #[must_use]
    pub fn size(&self) -> usize {
        self.seen.runs().count() + self.sums.len()
    }

    /// The actors of the updates that it covers, in ascending order.
    pub fn actors(&self) -> impl Iterator<Item = &A> {
        self.seen.actors()
    }
}

impl<A: Ord + Clone> ReadContext<A> {
    /// The greatest sequence number of `actor` that it covers; 0 if there is none.
    #[must_use]
    pub fn last(&self, actor: &A) -> u64 {
        self.seen.last_of(actor)
    }

    /// The part of this context that `other` covers too.
    ///
    /// With a replica's own context as `other`, the result never causes [`UpdateError::Behind`]
    /// there. Updates that the client has read and the replica lacks may then survive.
    #[must_use]
    pub fn restricted_to(&self, other: &Self) -> Self {
        let lacking = self.seen.without(&other.seen);
        let sums = self.sums.iter().filter(|(series, _)| other.sums.contains_key(series));
        let sums = sums.map(|(series, sum)| (series.clone(), *sum)).collect();
        Self { seen: self.seen.without(&lacking), sums }
    }

    /// Checks that a replica that has seen these dots can cancel everything that was read. A dot
    /// does not identify its element or key, so a missing dot cannot be cancelled.
    pub(crate) fn check_within(&self, seen: &DotRuns<A>) -> Result<(), UpdateError> {
        if !self.seen.without(seen).is_empty() {
            return Err(UpdateError::Behind);
        }
        Ok(())
    }

    pub(crate) fn check_within_vector(&self, seen: &VersionVector<A>) -> Result<(), UpdateError> {
        self.check_within(&seen.into())
    }

    pub(crate) fn covers(&self, dot: &Dot<A>) -> bool {
        self.seen.contains(dot)
    }
}

/// The union of the two contexts.
impl<A: Ord + Clone> Merge for ReadContext<A> {
    fn merge(&mut self, other: &Self) -> bool {
        let mut has_changed = self.seen.merge(&other.seen);
        for (series, theirs) in &other.sums {
            if self.sums.get(series) < Some(theirs) {
                self.sums.insert(series.clone(), *theirs);
                has_changed = true;
            }
        }
        has_changed
    }
}

/// The updates that the vector covers. It has no amounts, so it cancels no counter in a map.
impl<A: Clone> From<&VersionVector<A>> for ReadContext<A> {
    fn from(vector: &VersionVector<A>) -> Self {
        Self::of(vector.into())
    }
}

impl<A> Default for ReadContext<A> {
    fn default() -> Self {
        Self::new()
    }
}
