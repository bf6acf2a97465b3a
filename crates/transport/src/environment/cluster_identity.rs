//! Cluster identity: detects nodes that belong to different clusters or disagree on membership.

use alloc::vec::Vec;

use crate::NodeId;

/// The cluster identity and membership known to one node.
///
/// Operators edit member lists, restore old data directories and reuse addresses. A production
/// environment, such as the `runtime` crate, compares these values between peers and rejects
/// connections between conflicting nodes. The default value is exempt from the comparison, and
/// suits a process that has no membership.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct ClusterIdentity {
    /// The random cluster ID, or 0 if none is assigned yet.
    pub cluster: u64,
    /// The members according to the log, or to the configuration while the log is empty. An empty
    /// list means that this node is waiting to be added.
    pub members: Vec<NodeId>,
    /// Whether this node's log has entries. While it is empty, no replicated state depends on the
    /// node.
    #[doc(alias = "is_bootstrapped")]
    pub is_founded: bool,
    /// The index of the last log entry that `members` reflects. When two nodes differ, the one with
    /// the higher index has the newer list. If `reign` is set, all entries up to this index are
    /// committed.
    #[doc(alias = "commit_index")]
    pub commit: u64,
    /// The current term and its leader, while a majority follows that leader. Also `None` while the
    /// commit index of a restarted node is behind the entry that defines `members`.
    #[doc(alias = "leader")]
    pub reign: Option<(u64, NodeId)>,
    /// Whether this node is or was a member, according to its own log.
    pub was_member: bool,
}

/// The bootstrap configuration of a cluster, as returned by
/// [`Process::founding`](crate::Process::founding).
///
/// ```
/// use transport::environment::BootstrapConfig;
/// use transport::NodeId;
/// let founding = BootstrapConfig::new(vec![NodeId(1)], vec![NodeId(1)], false);
/// assert!(!founding.waits_for_all && BootstrapConfig::default().waits_for_all);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub struct BootstrapConfig {
    /// The members listed in the first log entry, in ascending order. Empty if the node does not
    /// have that entry. The environment stores them, and rejects peers with different initial
    /// members.
    pub initial_members: Vec<NodeId>,
    /// The members in this node's configuration, which an operator may have edited since the
    /// bootstrap. Default: empty.
    pub configured_members: Vec<NodeId>,
    /// Whether a node with an empty log must have contacted each of [`ClusterIdentity::members`]
    /// before it starts. Default: `true`.
    pub waits_for_all: bool,
    /// The fingerprint of a backup that this node has loaded, and stores when it starts. It must
    /// exceed `u32::MAX`, and the log must then have no first entry. The environment stores it in
    /// place of the initial members. Default: 0, for none.
    pub backup: u64,
}

impl BootstrapConfig {
    /// Creates a bootstrap configuration.
    #[must_use]
    pub const fn new(
        initial_members: Vec<NodeId>,
        configured_members: Vec<NodeId>,
        waits_for_all: bool,
    ) -> Self {
        Self { initial_members, configured_members, waits_for_all, backup: 0 }
    }
}

impl Default for BootstrapConfig {
    fn default() -> Self {
        Self::new(Vec::new(), Vec::new(), true)
    }
}
