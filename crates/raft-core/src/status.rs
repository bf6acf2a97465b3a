//! Node status and replication progress, for monitoring.

use alloc::vec::Vec;
use core::time::Duration;

use transport::{NodeId, Time};

use crate::{Index, Position, Role, Term};

/// The state of a node, as returned by [`Raft::status`](crate::Raft::status).
///
/// With the `serde` feature it is `Serialize`, for example for a status endpoint.
#[derive(Clone, Debug, Eq, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Status {
    /// The node's role.
    pub role: Role,
    /// The node's current term.
    pub term: Term,
    /// The leader of that term, if known.
    pub leader: Option<NodeId>,
    /// The commit index.
    #[doc(alias = "commit_index")]
    pub commit: Index,
    /// The last index delivered to the application.
    pub applied: Index,
    /// The first log index that has not been compacted.
    pub first: Index,
    /// The last entry of the log.
    pub last: Position,
    /// The last included index and term of the latest snapshot.
    pub snapshot: Option<Position>,
    /// The size of the entries that are not durable yet.
    pub unwritten_bytes: usize,
    /// The replication progress of the other members. Empty unless this node is the leader.
    pub peers: Vec<Peer>,
    /// The last time that this node lost the leadership, if that happened since it started.
    pub last_step_down: Option<StepDown>,
    /// The minimum election timeout in effect. It exceeds the configured one during a transfer on a
    /// slow link, and does not include [`election_delay`](crate::Config::election_delay).
    pub election_timeout: Duration,
}

/// The end of a node's leadership.
///
/// ```
/// use raft_core::status::StepDownCause;
/// use raft_core::transport::NodeId;
/// use raft_core::transport::cluster::Cluster;
/// use raft_core::{Config, Raft, Term};
/// let ids @ [one, ..] = [1, 2, 3].map(NodeId);
/// let mut cluster = Cluster::<Raft<u64>>::new(ids, |id| Config::new(id, ids).unwrap()).start()?;
/// cluster.wake(one)?;
/// cluster.settle()?;
///
/// cluster.partition(&[one]);
/// cluster.run(std::time::Duration::from_secs(1))?;
/// let step_down = cluster.running(one)?.status().last_step_down.unwrap();
/// assert_eq!((step_down.cause, step_down.term), (StepDownCause::QuorumLost, Term(1)));
/// # Ok::<(), raft_core::transport::cluster::ClusterError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct StepDown {
    /// Why the node stepped down.
    pub cause: StepDownCause,
    /// The term in which it was the leader.
    pub term: Term,
}

/// Why a leader stepped down.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub enum StepDownCause {
    /// No write quorum responded for an election timeout (CheckQuorum).
    QuorumLost,
    /// Its disk completed no write for [`disk_timeout`](crate::Config::disk_timeout).
    DiskStalled,
    /// Another node had begun an election.
    HigherTerm,
    /// It transferred the leadership on request.
    Transfer,
    /// Its removal from the voters was committed.
    Removed,
}

/// The leader's view of another member.
#[doc(alias = "Progress")]
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Peer {
    /// The peer's ID.
    pub id: NodeId,
    /// Whether the peer is a voter, as opposed to a learner.
    pub is_voter: bool,
    /// The paper's `matchIndex`: the last entry known to be durable on the peer.
    #[doc(alias = "match_index")]
    pub matched: Index,
    /// The paper's `nextIndex`: the next entry to send to the peer. Appends are pipelined, so it
    /// advances before they are acknowledged.
    #[doc(alias = "next_index")]
    pub next: Index,
    /// When the peer last responded, on the leader's clock. Initially, when the leader began to
    /// track the peer.
    #[doc(alias = "last_contact")]
    pub heard: Time,
    /// Whether the peer [reports](crate::Raft::report_backlog) that its state machine is far behind.
    pub has_backlog: bool,
    /// The replication mode.
    pub state: PeerState,
}

/// The mode in which the leader replicates to a peer.
#[doc(alias = "ProgressState")]
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub enum PeerState {
    /// The leader is searching for the last matching entry, one request at a time.
    Probing,
    /// The leader pipelines new entries.
    #[doc(alias = "Replicate")]
    Streaming,
    /// The peer needs compacted entries, and is receiving a snapshot.
    Installing {
        /// The snapshot's last included index and term.
        snapshot: Position,
        /// The number of commands that the peer has stored.
        held: Index,
    },
}

/// How far a follower is behind its leader, as returned by
/// [`Raft::distance_of`](crate::Raft::distance_of).
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Distance {
    /// It receives new entries soon.
    Near,
    /// It receives new entries soon, but [reports a backlog](crate::Raft::report_backlog).
    Applying,
    /// It lacks much of the log, or needs a snapshot.
    Far,
    /// The leader has yet to learn where its log ends, or how fast its link is.
    Unknown,
}
