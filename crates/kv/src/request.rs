//! The client interface: requests, events and rejections.

use alloc::boxed::Box;

use raft_core::{Index, Members, Term};
use transport::{Bytes, FinalEvent, NodeId, RequestId};

use crate::{Operation, Rejection, Reply, SessionId};

/// A client request: an ID, which its response repeats, and an [`Ask`].
pub type Request = replica::Request<Ask>;

/// The body of a request.
///
/// ```
/// use kv::{Ask, Operation, SessionId};
/// use raft_core::Index;
/// let ask = Ask::Execute {
///     session: SessionId(Index(2)), // from the reply to `Ask::Open`
///     sequence: 1,
///     operation: Operation::Put { key: "x".into(), value: "1".into() },
/// };
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Ask {
    /// Opens a session.
    Open,
    /// Executes an operation once, for any number of retries.
    Execute {
        /// The session.
        session: SessionId,
        /// The sequence number: 1, 2, 3, … A retry uses the same number.
        sequence: u64,
        /// The operation.
        operation: Operation,
    },
    /// A linearizable read. It needs no session, because it is idempotent.
    Get {
        /// The key.
        key: Bytes,
    },
    /// Changes the cluster membership, if a quorum of the new voters is running: see
    /// [`raft_core::Request::Change`].
    Change {
        /// The new membership.
        members: Box<Members>,
    },
    /// Transfers leadership: see [`raft_core::Request::Transfer`].
    Transfer {
        /// The target. `None` selects the voter with the highest match index.
        to: Option<NodeId>,
    },
}

/// An output of a node for its clients.
///
/// Each request completes with exactly one of the first five variants, unless its node crashes
/// first. The outcome refers to that attempt only: after `Refused` or `Lost`, an earlier attempt
/// may still have been executed. Retry with the same sequence number to find out.
///
/// ```
/// use kv::{Event, Reply};
/// use transport::{FinalEvent, RequestId};
/// let event = Event::Done { id: RequestId(7), reply: Reply::Written };
/// assert_eq!(event.ends(), Some(RequestId(7)));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Event {
    /// The request was executed.
    Done {
        /// The request.
        id: RequestId,
        /// Its result.
        reply: Reply,
    },
    /// The state machine rejected the request, and no value changed.
    Rejected {
        /// The request.
        id: RequestId,
        /// The reason.
        rejection: Rejection,
    },
    /// The request was rejected before it reached the log. It was not executed and never will be.
    Refused {
        /// The original request.
        request: Request,
        /// The leader, if this node knows it. Send the request there.
        leader: Option<NodeId>,
        /// The reason.
        refusal: Refusal,
    },
    /// A newer term overwrote its log entry. It was not executed and never will be.
    Lost {
        /// The request.
        id: RequestId,
    },
    /// The leader was deposed and did not learn the outcome. The request may be executed, and it is
    /// safe to retry it in its session.
    Unknown {
        /// The request.
        id: RequestId,
    },
    /// The leader known to this node has changed.
    Leader {
        /// The node's term.
        term: Term,
        /// The leader of that term, if known.
        leader: Option<NodeId>,
    },
    /// A configuration entry is committed. If it is joint, a second one follows.
    Members {
        /// The index of the entry. A higher index supersedes a lower one.
        index: Index,
        /// The members.
        members: Box<Members>,
    },
}

/// After [`Refusal::RepeatedId`], the earlier request with that ID is still pending.
impl FinalEvent for Event {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Done { id, .. }
            | Self::Rejected { id, .. }
            | Self::Lost { id }
            | Self::Unknown { id } => Some(*id),
            Self::Refused { request, .. } => Some(request.id),
            Self::Leader { .. } | Self::Members { .. } => None,
        }
    }
}

/// The reason why a request was rejected before it reached the log.
///
/// ```
/// use kv::Refusal;
/// let refusal = Refusal::Raft(raft_core::Refusal::NotLeader);
/// assert_eq!(refusal.to_string(), "this node is not the leader");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Refusal {
    /// Raft rejected the request.
    #[error(transparent)]
    Raft(raft_core::Refusal),
    /// A pending request has the same ID. That request is unaffected.
    #[error("a pending request has the same ID")]
    RepeatedId,
    /// The key is longer than the limit.
    #[error("the key is longer than {bytes_max} bytes")]
    KeyTooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// The value to store, or to compare with, is longer than the limit.
    #[error("the value is longer than {bytes_max} bytes")]
    ValueTooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// Too many voters of the new membership are down or behind, so nothing could commit.
    #[error("too few voters of the new membership are running and have caught up")]
    NoLiveQuorum,
}
