//! Committed removals: when a node that leaves the cluster can be switched off.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use transport::NodeId;

use crate::Members;

/// Finds the nodes whose removal is committed, from the [`Event::Members`](crate::Event::Members) of one node.
///
/// One event is not enough to decide that. A joint configuration does not count a leaving node among its
/// [`voters`](Members::voters), but still needs its vote. And a node that joins replays configurations from before its time.
///
/// ```
/// use raft_core::{Members, Removals};
/// use transport::NodeId;
/// let [one, two, three] = [1, 2, 3].map(NodeId);
/// let mut removals = Removals::default();
/// assert_eq!(removals.observe(&Members::majority([one, two, three])?), []);
/// assert_eq!(removals.observe(&Members::majority([one, two])?), [three]);
/// # Ok::<(), raft_core::ConfigError>(())
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct Removals {
    members: BTreeSet<NodeId>,
}

impl Removals {
    /// Takes the members of the next event. Returns the nodes that took part before it and are not needed any more.
    ///
    /// After a restart the events repeat from the newest snapshot on, and so do the removals.
    pub fn observe(&mut self, members: &Members) -> Vec<NodeId> {
        let present: BTreeSet<NodeId> = members.ids().into_iter().collect();
        let removed = self.members.difference(&present).copied().collect();
        self.members = present;
        removed
    }
}
