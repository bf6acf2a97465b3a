//! Detection of committed removals, after which a node can be shut down.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use transport::NodeId;

use crate::Members;

/// Finds the nodes whose removal is committed, from the [`Event::Members`](crate::Event::Members)
/// of one node.
///
/// A single event is not enough. A joint configuration omits an outgoing node from
/// [`voters`](Members::voters) but still needs its vote, and a joining node replays configurations
/// that predate it.
///
/// ```
/// use raft_core::transport::NodeId;
/// use raft_core::{Members, Removals};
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
    /// Processes the membership of the next event. Returns the nodes that it removes.
    ///
    /// After a restart, events are replayed from the latest snapshot, so removals may be reported
    /// again.
    pub fn observe(&mut self, members: &Members) -> Vec<NodeId> {
        let present: BTreeSet<NodeId> = members.ids().into_iter().collect();
        let removed = self.members.difference(&present).copied().collect();
        self.members = present;
        removed
    }
}
