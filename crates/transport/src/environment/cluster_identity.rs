//! Cluster identity: detects nodes that belong to different clusters or disagree on membership.

use alloc::vec::Vec;
use core::num::NonZeroU64;

use crate::NodeId;

/// The cluster identity and membership known to one node, as returned by
/// [`Managed::cluster_identity`](super::Managed::cluster_identity).
///
/// Operators edit member lists, restore old data directories and reuse addresses. A production
/// environment, such as the `runtime` crate, compares these values between peers and rejects
/// connections between conflicting nodes.
///
/// The default describes a node that has no log, and waits to be added. End a literal with it,
/// because a later release may add fields.
///
/// ```
/// use transport::NodeId;
/// use transport::environment::ClusterIdentity;
///
/// let members = vec![NodeId(1), NodeId(2), NodeId(3)];
/// let before_first_entry = ClusterIdentity {
///     members: members.clone(),
///     configured_members: members,
///     ..ClusterIdentity::default()
/// };
/// assert!(!before_first_entry.has_log);
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct ClusterIdentity {
    /// The random cluster ID, if the process keeps one in its log.
    pub cluster_id: Option<NonZeroU64>,
    /// The members according to the log, or to the configuration while the log is empty. An empty
    /// list means that this node is waiting to be added. A node with an empty log starts only after it
    /// has contacted each of them, or a member that has.
    pub members: Vec<NodeId>,
    /// Whether this node's log has entries. While it is empty, no replicated state depends on the
    /// node.
    pub has_log: bool,
    /// The index of the last log entry that `members` reflects. When two nodes differ, the one with
    /// the higher index has the newer list. If `leader` is set, all entries up to this index are
    /// committed.
    pub commit_index: u64,
    /// The current leader, while a majority follows it. Also `None` while the commit index of a
    /// restarted node is behind the entry that defines `members`.
    pub leader: Option<Leader>,
    /// Whether this node is or was a member, according to its own log.
    pub was_member: bool,

    /// The members listed in the first log entry, in ascending order. Empty if the node does not
    /// have that entry. The environment stores them, and rejects peers with different initial
    /// members.
    pub initial_members: Vec<NodeId>,
    /// The members in this node's configuration, which an operator may have edited since the
    /// bootstrap.
    pub configured_members: Vec<NodeId>,
    /// The fingerprint of a backup that this node has loaded, and stores when it starts. It must
    /// exceed `u32::MAX`, and the log must then have no first entry. The environment stores it in
    /// place of the initial members.
    pub backup: Option<NonZeroU64>,
}

/// The leader in a [`ClusterIdentity`].
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Leader {
    /// The term in which it leads.
    pub term: u64,
    /// The node.
    pub id: NodeId,
}
