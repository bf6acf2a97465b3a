//! The status of a node, for health checks and operators.

use serde::Serialize;

/// One node's view of itself and its cluster. It can lag behind the leader's.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Status {
    /// The ID of this node.
    pub id: u32,
    /// Whether the node runs, is a member, knows a leader, and has opened its session.
    pub is_ready: bool,
    /// The leader, if this node knows one.
    pub leader: Option<u32>,
    /// The Raft term.
    pub term: u64,
    /// The last log index that this node has applied.
    pub applied: u64,
    /// The cluster version in force.
    pub version: u32,
    /// The version of this crate's own log entries that is in force: see
    /// [upgrades](crate::docs::upgrades#upgrading-concord).
    pub entry_version: u32,
    /// Voters and learners, by ID. Empty at a node that waits to be added.
    pub members: Vec<Member>,
    /// The initial members that this node must reach before the cluster forms.
    pub awaited: Vec<u32>,
    /// Snapshots written since the start of this node.
    pub snapshots_taken: u64,
    /// Snapshots loaded since the start of this node, from its disk or from a peer.
    pub snapshots_loaded: u64,
    /// The most recent warning, for example about a slow command or a rejected snapshot.
    pub last_warning: Option<String>,
}

/// A member of the cluster, in a [`Status`].
#[derive(Clone, Debug, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Member {
    /// Its ID.
    pub id: u32,
    /// Its address, as recorded in the log.
    pub address: Option<String>,
    /// Whether it votes. Otherwise it is a learner.
    pub is_voter: bool,
    /// The [`Service::VERSION`](crate::Service::VERSION) that it reported at its last start.
    pub version: Option<u32>,
    /// Why this node's link to it is down.
    pub link_error: Option<String>,
}
