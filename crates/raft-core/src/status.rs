//! The state of a node, as an operator sees it.

use alloc::vec::Vec;

use transport::{NodeId, Time};

use crate::{Index, Position, Role, Term};

/// A view of a node, made by [`Raft::status`](crate::Raft::status).
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Status {
    /// Its role.
    pub role: Role,
    /// Its term.
    pub term: Term,
    /// The leader of that term, if known.
    pub leader: Option<NodeId>,
    /// The last entry known to be committed.
    pub commit: Index,
    /// The last entry handed over to the application.
    pub applied: Index,
    /// The first entry that the log would hold: earlier ones were compacted.
    pub first: Index,
    /// The last entry of the log.
    pub last: Position,
    /// The position of the newest snapshot.
    pub snapshot: Option<Position>,
    /// The bytes of entries that wait for the disk.
    pub unwritten_bytes: usize,
    /// The other members, as the leader knows them; empty at other nodes.
    pub peers: Vec<Peer>,
}

/// Another member, as the leader knows it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Peer {
    /// Its name.
    pub id: NodeId,
    /// Whether it votes; otherwise it is a learner.
    pub is_voter: bool,
    /// The last entry that it certainly has on disk.
    pub matched: Index,
    /// The next entry to send to it: the paper's `nextIndex`. Appends are pipelined, so it advances before they are acknowledged.
    pub next: Index,
    /// When it last answered, on the leader's clock; the beginning of the leadership if it never did.
    pub heard: Time,
    /// How the leader sends to it.
    pub state: PeerState,
}

/// How a leader sends to a peer.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum PeerState {
    /// The end of its log is not known yet.
    Probing,
    /// It receives entries as they come.
    Streaming,
    /// It lacks entries that were compacted, and receives a snapshot.
    Installing {
        /// The snapshot.
        snapshot: Position,
        /// The number of the last command that it has.
        held: Index,
    },
}
