//! The messages, requests, events and records of a snapshotting process.

use alloc::boxed::Box;
use alloc::vec::Vec;

use thiserror::Error;
use transport::groups::Identified;
use transport::{FinalEvent, NodeId, RequestId};

use crate::{Announcement, GlobalSnapshot, MessageCounts, MessageNumber, SnapshotId};

#[cfg(feature = "serde")]
mod outcome;

/// A message of the inner process or of the snapshot protocol. Both share one FIFO channel.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum SnapshotMessage<M, S> {
    /// A message of the inner process that no channel counts, because the topology omits its channel.
    Process(M),
    /// A marker: separates the messages sent before the sender recorded its state from those sent
    /// after.
    Marker {
        /// The snapshot.
        id: SnapshotId,
        /// The incarnation of the sender.
        incarnation: u64,
    },
    /// A participant's local snapshot, sent to the initiator.
    Report(Box<Report<S, M>>),
    /// Asks the initiator for the result of its snapshot, on behalf of the sender's waiting
    /// clients.
    Join {
        /// The snapshot.
        id: SnapshotId,
    },
    /// The result of a snapshot that the receiver has joined.
    Outcome {
        /// The snapshot.
        id: SnapshotId,
        /// The global state, or the reason why there is none.
        outcome: Box<Result<GlobalSnapshot<S, M>, AbortReason>>,
    },
    /// A reply to a stale marker: the sender has already taken part in a later snapshot of that
    /// initiator.
    Outdated {
        /// The newest snapshot of that initiator that the sender has seen.
        newest: SnapshotId,
    },
    /// A message of the inner process on one of the channels.
    Numbered {
        /// Its position on the channel.
        number: MessageNumber,
        /// The message.
        message: M,
    },
    /// Begins a snapshot at a member to which no path of channels leads from the initiator.
    Begin {
        /// The snapshot.
        id: SnapshotId,
    },
    /// Announces that the sender has just started, on a network without reliable links.
    Started(Announcement),
    /// Passes on a later announcement, for a sender that has restarted or missed the first.
    Running {
        /// The receiver that made the announcement.
        node: NodeId,
        /// The announcement.
        announcement: Announcement,
    },
    /// A reply to a marker or `Begin` of a snapshot that the sender does not record, because it knows the ID.
    Ignored {
        /// The snapshot.
        id: SnapshotId,
    },
}

/// A participant's local snapshot, or the reason why it was aborted.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Report<S, M> {
    /// The snapshot.
    pub id: SnapshotId,
    /// The incarnation of the participant.
    pub incarnation: u64,
    /// The local snapshot, or the reason for the abort.
    #[cfg_attr(
        feature = "serde",
        serde(
            with = "outcome",
            bound(
                serialize = "S: serde::Serialize, M: serde::Serialize",
                deserialize = "S: serde::Deserialize<'de>, M: serde::Deserialize<'de>"
            )
        )
    )]
    pub outcome: Result<LocalState<S, M>, AbortReason>,
}

/// A local snapshot: the state of one process and of its incoming channels.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct LocalState<S, M> {
    /// The state of the process.
    pub state: S,
    /// The state of each incoming channel.
    pub channels: Vec<ChannelState<M>>,
    /// The evidence that no channel has lost, repeated or reordered a message.
    pub counts: MessageCounts,
}

/// The messages that arrived on one channel between the recording of the state and the marker.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct ChannelState<M> {
    /// The sender of the messages.
    pub from: NodeId,
    /// The incarnation of the sender that sent the marker.
    pub incarnation: u64,
    /// The messages, in the order of arrival.
    pub messages: Vec<M>,
}

/// A request to the inner process, or for a snapshot.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum SnapshotRequest<Q> {
    /// A request to the inner process.
    Process(Q),
    /// Takes a global snapshot. It completes with one [`SnapshotEvent::Taken`] or
    /// [`SnapshotEvent::Aborted`] with the same `id`.
    Take {
        /// The request ID.
        id: RequestId,
    },
}

/// An event of the inner process, or the result of a snapshot.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum SnapshotEvent<E, S, M> {
    /// An event of the inner process.
    Process(E),
    /// The snapshot is complete.
    Taken {
        /// The request.
        id: RequestId,
        /// The global state.
        snapshot: Box<GlobalSnapshot<S, M>>,
    },
    /// The snapshot was rejected or aborted.
    Aborted {
        /// The request.
        id: RequestId,
        /// The ID of the snapshot, or `None` if the request was rejected and no marker was sent.
        snapshot: Option<SnapshotId>,
        /// The reason.
        reason: AbortReason,
    },
}

impl<Q: Identified> Identified for SnapshotRequest<Q> {
    fn request_id(&self) -> Option<RequestId> {
        match self {
            Self::Process(request) => request.request_id(),
            Self::Take { id } => Some(*id),
        }
    }
}

impl<E: FinalEvent, S, M> FinalEvent for SnapshotEvent<E, S, M> {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Process(event) => event.ends(),
            Self::Taken { id, .. } | Self::Aborted { id, .. } => Some(*id),
        }
    }
}

/// The reason why a snapshot was rejected or aborted.
///
/// ```
/// use snapshot::AbortReason;
/// use snapshot::transport::NodeId;
/// let reason = AbortReason::ChannelFull { from: NodeId(1), to: NodeId(2) };
/// assert_eq!(reason.to_string(), "n2 would record too many messages from n1");
/// ```
#[derive(Clone, Debug, Eq, Error, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum AbortReason {
    /// Some reports did not arrive in time. A node or a link is down, or channels do not connect
    /// every node to the initiator.
    #[error("no report in time from {} node(s)", missing.len())]
    Timeout {
        /// The nodes whose reports are missing.
        missing: Vec<NodeId>,
    },
    /// A participant did not receive a marker in time.
    #[error("{node} timed out waiting for a marker from {from}")]
    MarkerMissing {
        /// The participant.
        node: NodeId,
        /// The sender of the missing marker.
        from: NodeId,
    },
    /// A node has reached its limit of concurrent snapshots.
    #[error("{node} has reached its limit of concurrent snapshots")]
    RecordingsMax {
        /// The node.
        node: NodeId,
    },
    /// A channel carried more messages than may be recorded.
    #[error("{to} would record too many messages from {from}")]
    ChannelFull {
        /// The sender.
        from: NodeId,
        /// The node that recorded.
        to: NodeId,
    },
    /// A node restarted: one incarnation recorded the state, and another sent a marker.
    #[error("{node} restarted during the snapshot")]
    Restarted {
        /// The node.
        node: NodeId,
    },
    /// A request with the same ID is still in progress.
    #[error("a request with this ID is still in progress")]
    RepeatedId,
    /// This incarnation has used all 2⁴⁸ snapshot numbers.
    #[error("no snapshot number is left")]
    NumbersExhausted,
    /// A message that was sent before the marker had not arrived when the marker did. Unless it
    /// arrives later, all further snapshots are aborted too.
    #[error("messages from {from} to {to} were lost, or overtaken by the marker: {REMEDY}")]
    MessagesLost {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
    /// A message was delivered twice. All further snapshots are aborted too.
    #[error("messages from {from} to {to} were delivered twice: {REMEDY}")]
    MessagesRepeated {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
    /// A channel reordered messages across the cut. A later snapshot may succeed.
    #[error("the channel from {from} to {to} reordered messages across the cut")]
    ChannelNotFifo {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
    /// A process has used a channel that the topology omits. All further snapshots are aborted too.
    #[error("{from} sent a message to {to}, but the topology omits that channel")]
    ChannelOmitted {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
    /// A [`Checkpointed`](crate::Checkpointed) node restarted after it had exchanged messages. All
    /// further snapshots are aborted too.
    #[error("{node} restarted, so its messages may have been lost: {REMEDY}")]
    LossAtRestart {
        /// The node.
        node: NodeId,
    },
    /// A process has exchanged a message with a node that no snapshot includes. All further
    /// snapshots are aborted too.
    #[error("{from} sent a message to {to}, but one of them is not a member: {REMEDY}")]
    NotAMember {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
    /// One end of a channel has restarted, and the two did not learn of each other in time.
    #[error("{from} has not heard from {to} since one of them restarted")]
    RestartUnannounced {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
    },
}

/// What the operator can do after a loss.
const REMEDY: &str = "restore all nodes from a checkpoint, or set `tolerates_loss` if the process recovers by itself";

/// A log record of the snapshot wrapper: the incarnation and an optional inner record.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct SnapshotRecord<R> {
    /// The incarnation of the node, counted from 1. Bit 52 is set once the node has sent to itself,
    /// and bit 51 once a [`Checkpointed`](crate::Checkpointed) node has used any channel.
    pub incarnation: u64,
    /// The inner record, or `None` if this record only stores a new value of `incarnation`.
    pub record: Option<R>,
}
