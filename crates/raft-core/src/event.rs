//! Requests and events: what the local client asks and hears.

use alloc::boxed::Box;
use alloc::vec::Vec;

use transport::{EncodingError, Ends, NodeId, RequestId};

use crate::{Batch, Entries, Index, Members, Position, Term};

/// The requests of a client to its node.
///
/// Each request gets exactly one final event: [`Event::Refused`], [`Event::Proposed`],
/// [`Event::Readable`], [`Event::Snapshotted`] or [`Event::Transferred`]. Only a crash of the node ends its
/// requests without one.
///
/// ```
/// use raft_core::Request;
/// use transport::RequestId;
/// let write = Request::Propose { id: RequestId(1), command: 42_u64 };
/// let read = Request::<u64>::Read { id: RequestId(2) };
/// assert!(write.id() < read.id());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Request<T> {
    /// Append a command to the replicated log.
    Propose {
        /// The request's name.
        id: RequestId,
        /// The command.
        command: T,
    },
    /// Find out when local state is fresh enough for a linearizable read (ReadIndex, dissertation
    /// §6.4).
    Read {
        /// The request's name.
        id: RequestId,
    },
    /// Store the next part of a snapshot: commands that rebuild the application's state as of an entry.
    /// The last part replaces the log up to there, on disk and in memory. Ends with
    /// [`Event::Snapshotted`] once the part is durable: send the next one then.
    ///
    /// Every node takes its own snapshots; no message is needed.
    Snapshot {
        /// The request's name.
        id: RequestId,
        /// The last entry that the state contains: one that was handed over, after the last snapshot.
        /// Equal in all parts; another one begins a new snapshot.
        index: Index,
        /// The next commands.
        commands: Vec<T>,
        /// Whether these are the last ones.
        is_last: bool,
    },
    /// Replace the members. Any voters may follow any others, but each new voter must have been a
    /// learner that has caught up. Ends as a proposal:
    ///
    /// - `Committed`: the change is done. Nodes that it removes can be switched off.
    /// - `Unknown`: the leader has changed meanwhile. The next one finishes the change, unless it never
    ///   heard of it. Ask again there: a change that is done or under way is answered in the same way.
    ///
    /// Needs [`Config::members_change`](crate::Config::members_change).
    Change {
        /// The request's name.
        id: RequestId,
        /// The new members.
        members: Box<Members>,
    },
    /// Hand the leadership over, to the voter with the longest log if none is named. Proposals wait
    /// until that has happened, or an election timeout has passed without it.
    Transfer {
        /// The request's name.
        id: RequestId,
        /// The next leader.
        to: Option<NodeId>,
    },
}

impl<T> Request<T> {
    /// The request's name.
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

/// The answers of a node to its client.
///
/// An application applies what is committed, and answers its clients by the other events:
///
/// ```
/// use raft_core::{Batch, Event, Index, Outcome, Term};
/// use transport::RequestId;
/// let (index, term) = (Index(2), Term(1));
/// let mut sum = 0;
/// for event in [
///     Event::Committed(Batch::blank(term, Index(1))),
///     Event::Committed(Batch::commands(term, index, [40_u64, 2]).unwrap()),
///     Event::Proposed { id: RequestId(1), outcome: Outcome::Committed { index, term } },
/// ] {
///     match event {
///         Event::Committed(batch) => sum += batch.entries().iter().sum::<u64>(),
///         Event::Proposed { .. } => assert_eq!(sum, 42, "applied before it is answered"),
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
    /// The next committed entries, for the application to apply. From index 1 on, or from the end of a
    /// snapshot, in order, without gaps, each once per life of the process. They come in pages, one a
    /// step; a batch that holds a proposal of this node comes before its [`Event::Proposed`].
    Committed(Batch<T>),
    /// How a proposal that entered the log ended.
    Proposed {
        /// The request.
        id: RequestId,
        /// How it ended.
        outcome: Outcome,
    },
    /// The application's state is now fresh enough for this read: everything acknowledged before
    /// the read was asked has been handed over.
    Readable {
        /// The request.
        id: RequestId,
        /// The last entry handed over.
        index: Index,
    },
    /// The request was not executed and never will be. It is handed back.
    Refused {
        /// The request, whole.
        request: Request<T>,
        /// The leader, if this node knows it.
        leader: Option<NodeId>,
        /// Why.
        refusal: Refusal,
    },
    /// This node's view of who leads has changed.
    Leader {
        /// The node's term.
        term: Term,
        /// The leader of that term, if known.
        leader: Option<NodeId>,
    },
    /// The next commands of a snapshot, for the application to load in place of its state: after a
    /// restart, or when this node was too far behind for the leader's log.
    Restore {
        /// The last entry whose effect the snapshot contains.
        position: Position,
        /// The next commands; none in a snapshot of an empty state.
        commands: Entries<T>,
        /// Forget the present state before these commands.
        is_first: bool,
        /// After these commands the state is that of `position`.
        is_last: bool,
    },
    /// A part of a snapshot is durable.
    Snapshotted {
        /// The request.
        id: RequestId,
    },
    /// The members have changed for good: the entry that names them is committed. While they
    /// [are joint](Members::is_joint), another change follows by itself, and leaving nodes are still needed:
    /// [`Removals`](crate::Removals) tells when they are not.
    Members {
        /// The entry.
        index: Index,
        /// The members.
        members: Box<Members>,
    },
    /// The node has handed its leadership over.
    Transferred {
        /// The request.
        id: RequestId,
    },
}

impl<T> Ends for Event<T> {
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

/// How a proposal that entered the log ended.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Outcome {
    /// It is committed and will be applied everywhere.
    Committed {
        /// Its index.
        index: Index,
        /// Its term.
        term: Term,
    },
    /// A newer term has committed another entry at its index, or before it: it was not executed and
    /// never will be.
    Lost {
        /// The term of that entry.
        term: Term,
    },
    /// The node lost its leadership, and did not learn the fate of the entry within the
    /// configured patience: it may yet be committed.
    Unknown {
        /// The node's term when it gave up.
        term: Term,
    },
}

/// Why a request was refused.
///
/// ```
/// use raft_core::Refusal;
/// assert_eq!(Refusal::NotLeader.to_string(), "this node does not lead");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Refusal {
    /// Only a leader takes requests.
    #[error("this node does not lead")]
    NotLeader,
    /// The leader lost its leadership before the request entered the log or was confirmed.
    #[error("this node led when the request came, and no longer does")]
    LostLeadership,
    /// Too many requests wait already.
    #[error("too many requests wait already")]
    Overloaded,
    /// A command is larger than [`Config::command_bytes_max`](crate::Config::command_bytes_max), or than a frame
    /// of the environment.
    #[error("a command of {bytes} bytes is larger than the {bytes_max} allowed")]
    TooLarge {
        /// Its weight.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The configuration does not allow changes of the members.
    #[error("the members of this cluster are fixed by its configuration")]
    FixedMembers,
    /// A change to other members is not done yet.
    #[error("another change of the members is under way")]
    ChangeUnderWay,
    /// A new voter does not have the log yet. Add it as a learner, and ask again when it has caught up.
    #[error("{node} does not have the log yet: add it as a learner first")]
    NotCaughtUp {
        /// The node.
        node: NodeId,
    },
    /// The change leads to more members than can be counted, or names members that are joint.
    #[error("these members cannot follow the present ones")]
    BadMembers,
    /// No other voter took the leadership over in time, or there is none.
    #[error("no other voter took over")]
    NoSuccessor,
    /// The snapshot is not newer than the last one, reaches beyond what was handed over, or lacks its
    /// beginning.
    #[error("the state after that entry cannot be stored now")]
    BadSnapshot,
    /// A command could be stored, but not read back: see [`Command::VERIFY_ENCODING`](crate::Command::VERIFY_ENCODING).
    #[error("the command cannot be stored or sent: {0}")]
    Undecodable(EncodingError),
    /// No leader is known, and this node cannot become one, because the state of its application contains entries that its log
    /// lacks: see [`Config::last_applied`](crate::Config::last_applied).
    #[error(
        "the application's state contains the entries up to {}, but the log ends at {}: this node cannot lead",
        .applied.0, .last.0
    )]
    StateAheadOfLog {
        /// The last entry in the state of the application.
        applied: Index,
        /// The last entry of the log.
        last: Index,
    },
    /// The node stopped before the request entered the log.
    #[error("the node has stopped")]
    Stopped,
}
