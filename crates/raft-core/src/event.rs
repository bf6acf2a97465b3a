//! The client interface: requests to a node, and the events that it emits.

use alloc::boxed::Box;
use alloc::vec::Vec;

use transport::environment::EncodingError;
use transport::groups::Identified;
use transport::{FinalEvent, NodeId, RequestId};

use crate::parts::Entries;
use crate::{Batch, Index, Members, Position, Term};

/// A request from the local application.
///
/// Every request completes with exactly one final event, unless the node crashes first:
/// [`Event::Refused`], [`Event::Proposed`], [`Event::Readable`], [`Event::Snapshotted`] or
/// [`Event::Transferred`].
///
/// ```
/// use raft_core::Request;
/// use raft_core::transport::RequestId;
/// let write = Request::Propose { id: RequestId(1), command: 42_u64 };
/// let read = Request::<u64>::Read { id: RequestId(2) };
/// assert!(write.id() < read.id());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Request<T> {
    /// Appends a command to the replicated log.
    Propose {
        /// The request ID.
        id: RequestId,
        /// The command.
        command: T,
    },
    /// Waits until the local state machine can serve a linearizable read (ReadIndex, dissertation
    /// §6.4).
    #[doc(alias = "ReadIndex")]
    Read {
        /// The request ID.
        id: RequestId,
    },
    /// Stores the next chunk of a snapshot: commands that rebuild the state machine as of one log
    /// index.
    ///
    /// Completes with [`Event::Snapshotted`] when the chunk is durable; send the next chunk then.
    /// After the last chunk the log is compacted, on disk and in memory. Each node takes its
    /// snapshots independently.
    ///
    /// If one of several chunks is rejected, the snapshot is abandoned. Start over at a later
    /// index.
    ///
    /// With [external snapshots](crate::docs::external_snapshots) there is one chunk, without
    /// commands. It states that the application's database is durable up to `index`.
    Snapshot {
        /// The request ID.
        id: RequestId,
        /// The last included index. It must be applied, and newer than the previous snapshot. All
        /// chunks have the same index; a different one starts a new snapshot.
        index: Index,
        /// The commands of this chunk.
        commands: Vec<T>,
        /// Whether this is the last chunk.
        is_last: bool,
    },
    /// Changes the membership by joint consensus (§6). Any change is allowed, but each new voter
    /// must be a learner that has caught up.
    ///
    /// Completes with [`Event::Proposed`]:
    ///
    /// - `Committed`: the change is complete, and removed nodes can be shut down.
    /// - `Unknown`: the leader changed. The new leader completes the change if it has the entry.
    ///   Retry there: the request is idempotent.
    ///
    /// Requires [`Config::allow_membership_changes`](crate::Config::allow_membership_changes).
    #[doc(alias = "ConfChange")]
    Change {
        /// The request ID.
        id: RequestId,
        /// The new membership.
        members: Box<Members>,
    },
    /// Transfers leadership to another voter (dissertation §3.10). Proposals are buffered until the
    /// transfer succeeds or is aborted. The target has an election timeout to catch up, and more
    /// while the leader's uncommitted entries drain.
    ///
    /// An aborted transfer is [rejected](Event::Refused), but may still happen if the leader's
    /// message to the target was only delayed.
    #[doc(alias = "TransferLeader")]
    Transfer {
        /// The request ID.
        id: RequestId,
        /// The target. `None` selects the responsive voter with the highest match index.
        to: Option<NodeId>,
    },
}

impl<T> Request<T> {
    /// The request ID.
    #[must_use]
    pub const fn id(&self) -> RequestId {
        match self {
            Self::Propose { id, .. }
            | Self::Read { id }
            | Self::Snapshot { id, .. }
            | Self::Change { id, .. }
            | Self::Transfer { id, .. } => *id,
        }
    }
}

/// An output of a node for the local application.
///
/// The application applies committed entries to its state machine, and responds to its clients on
/// the other events:
///
/// ```
/// use raft_core::transport::RequestId;
/// use raft_core::{Batch, Event, Index, Outcome, Term};
/// let (index, term) = (Index(2), Term(1));
/// let mut sum = 0;
/// for event in [
///     Event::Committed(Batch::blank(term, Index(1))),
///     Event::Committed(Batch::commands(term, index, [40_u64, 2]).unwrap()),
///     Event::Proposed { id: RequestId(1), outcome: Outcome::Committed { index, term } },
/// ] {
///     match event {
///         Event::Committed(batch) => sum += batch.entries().iter().sum::<u64>(),
///         Event::Proposed { outcome: Outcome::Committed { .. }, .. } => {
///             assert_eq!(sum, 42, "applied before the response");
///         }
///         _ => {}
///     }
/// }
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[cfg_attr(
    feature = "serde",
    serde(bound(
        serialize = "T: serde::Serialize",
        deserialize = "T: crate::Command + serde::Deserialize<'de>"
    ))
)]
pub enum Event<T> {
    /// The next committed entries, to be applied to the state machine.
    ///
    /// Entries are delivered in order and without gaps, starting at index 1 or after a snapshot. No
    /// entry is delivered twice unless the node restarts. Each step delivers a bounded number of
    /// entries. A batch precedes the [`Event::Proposed`] events of the proposals in it.
    Committed(Batch<T>),
    /// A proposal that was appended to the log has completed.
    Proposed {
        /// The request ID.
        id: RequestId,
        /// The outcome.
        outcome: Outcome,
    },
    /// The read can be served from the state machine: every entry committed before the request has
    /// been delivered.
    #[doc(alias = "ReadState")]
    Readable {
        /// The request ID.
        id: RequestId,
        /// The index of the last delivered entry.
        index: Index,
    },
    /// The request was rejected. It was not executed and never will be, except that an aborted
    /// [`Request::Transfer`] may still change the leader.
    #[doc(alias = "Rejected")]
    Refused {
        /// The original request.
        request: Request<T>,
        /// The leader, if this node knows it.
        leader: Option<NodeId>,
        /// The reason.
        refusal: Refusal,
    },
    /// The leader known to this node has changed.
    Leader {
        /// The node's term.
        term: Term,
        /// The leader of that term, if known.
        leader: Option<NodeId>,
    },
    /// The next chunk of a snapshot that replaces the application's state. Emitted after a restart,
    /// and once a snapshot from a peer is durable.
    ///
    /// A crash or a newer snapshot can interrupt the chunks. The next one then has `is_first`.
    Restore {
        /// The last included index and term.
        position: Position,
        /// The commands of this chunk; none if the snapshot is empty.
        commands: Entries<T>,
        /// Whether this is the first chunk: clear the state before applying it.
        is_first: bool,
        /// Whether this is the last chunk: after it, the state is complete as of `position`.
        is_last: bool,
    },
    /// A snapshot chunk is durable.
    Snapshotted {
        /// The request ID.
        id: RequestId,
    },
    /// A configuration entry is committed.
    ///
    /// If the configuration [is joint](Members::is_joint), a second entry follows automatically,
    /// and the outgoing voters are still needed. [`Removals`](crate::Removals) reports when they
    /// can be shut down.
    Members {
        /// The index of the entry.
        index: Index,
        /// The membership.
        members: Box<Members>,
    },
    /// A leadership transfer has succeeded: the target had the whole log and was told to campaign,
    /// and a newer term has begun. [`Event::Leader`] reports the winner of that election.
    Transferred {
        /// The request ID.
        id: RequestId,
    },
}

impl<T> Identified for Request<T> {
    fn request_id(&self) -> Option<RequestId> {
        Some(self.id())
    }
}

impl<T> FinalEvent for Event<T> {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Proposed { id, .. }
            | Self::Readable { id, .. }
            | Self::Snapshotted { id }
            | Self::Transferred { id } => Some(*id),
            Self::Refused { request, .. } => Some(request.id()),
            Self::Committed(_)
            | Self::Leader { .. }
            | Self::Restore { .. }
            | Self::Members { .. } => None,
        }
    }
}

/// The outcome of a proposal that was appended to the log.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Outcome {
    /// The entry is committed, and every node will apply it.
    Committed {
        /// The entry's index.
        index: Index,
        /// The entry's term.
        term: Term,
    },
    /// An entry of a newer term was committed at or before the proposal's index. The command was
    /// not executed and never will be.
    Lost {
        /// The term of that entry.
        term: Term,
    },
    /// The node lost leadership and did not learn the outcome within
    /// [`Config::outcome_timeout`](crate::Config::outcome_timeout), or a snapshot replaced the
    /// entry. The entry may be committed, now or later.
    Unknown {
        /// The node's term when it gave up.
        term: Term,
    },
}

/// The reason why a request was rejected.
///
/// ```
/// use raft_core::Refusal;
/// assert_eq!(Refusal::NotLeader.to_string(), "this node is not the leader");
/// ```
#[doc(alias = "Rejection")]
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Refusal {
    /// This node is not the leader.
    #[error("this node is not the leader")]
    NotLeader,
    /// Leadership was lost before the proposal was appended or the read was confirmed.
    #[error("this node lost leadership before the request completed")]
    LostLeadership,
    /// Too many requests are pending.
    #[error("too many requests are pending")]
    Overloaded,
    /// A command exceeds [`Config::command_bytes_max`](crate::Config::command_bytes_max) or the
    /// environment's frame size.
    #[error("a command of {bytes} bytes is larger than the {bytes_max} allowed")]
    TooLarge {
        /// The command's weight: an upper bound on its size in bytes.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// Membership changes are not enabled.
    #[error("membership changes are not enabled in this cluster")]
    FixedMembers,
    /// A different membership change is in progress.
    #[error("another membership change is in progress")]
    ChangeUnderWay,
    /// A new voter has not caught up with the log, or has been silent for an election timeout. Add
    /// it as a learner, and retry later.
    #[error("{node} has not caught up with the log: add it as a learner first")]
    NotCaughtUp {
        /// The node.
        node: NodeId,
    },
    /// The requested membership is joint, or the joint configuration would exceed 64 members.
    #[error("the requested membership is joint, or the change would exceed 64 members")]
    BadMembers,
    /// The leadership transfer timed out, has no eligible target, or overlaps with another one.
    #[error("no other voter took over the leadership")]
    NoSuccessor,
    /// The snapshot's index is not applied yet, or is not newer than the latest snapshot, complete
    /// or abandoned. With external snapshots, this is also returned if the request has commands or
    /// does not set `is_last`.
    #[error("the snapshot's index is not applied yet, or is not newer than the last snapshot")]
    BadSnapshot,
    /// A command does not survive encoding and decoding: see
    /// [`Command::VERIFY_ENCODING`](crate::Command::VERIFY_ENCODING).
    #[error("the command cannot be stored or sent: {0}")]
    Undecodable(EncodingError),
    /// No leader is known, and this node cannot campaign because its state machine is ahead of its
    /// log: see [`Config::last_applied`](crate::Config::last_applied).
    #[error(
        "the application's state contains the entries up to {}, but the log ends at {}: this node cannot lead",
        .applied.0, .last.0
    )]
    StateAheadOfLog {
        /// The last applied index.
        applied: Index,
        /// The last log index.
        last: Index,
    },
    /// The node shut down before the request was appended to the log.
    #[error("the node has stopped")]
    Stopped,
    /// The cluster exists, and this node has an empty log. It may have forgotten votes and
    /// acknowledged entries, so it stays out. Send the request to another node.
    #[error(
        "this node stays out of its cluster, because its log is empty: mount its disk, or remove it \
         and add it again with a new ID"
    )]
    LogLost,
}
