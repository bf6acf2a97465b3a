//! Requests, and the events that clients receive.

use alloc::boxed::Box;

use raft_core::{Index, Members, Term};
use transport::groups::Identified;
use transport::{FinalEvent, NodeId, RequestId, RequestOutcome};

use crate::Machine;

/// A request, with the ID that its final event repeats.
///
/// ```
/// use replica::Request;
/// use transport::RequestId;
/// let request = Request { id: RequestId(1), ask: "colour" };
/// assert_eq!(request.id, RequestId(1));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Request<Q> {
    /// Unique among this node's open requests. The two greatest values are reserved.
    pub id: RequestId,
    /// The content of the request.
    #[doc(alias = "content")]
    pub ask: Q,
}

/// An event for a client. The first four are final: each request gets exactly one of them, unless
/// its node crashes first.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Event<Q, R> {
    /// The request was executed.
    Done {
        /// The request.
        id: RequestId,
        /// The machine's reply.
        reply: R,
    },
    /// The request was rejected. It was not executed and never will be, with two exceptions: an
    /// attempt of a request that is safe to repeat (`Machine::is_read`) may have been executed,
    /// unless the reason is `Overloaded`, and an aborted leadership transfer may still change the
    /// leader.
    Refused {
        /// The rejected request.
        request: Request<Q>,
        /// The leader, if this node knows it.
        leader: Option<NodeId>,
        /// The reason.
        refusal: Refusal,
    },
    /// A newer term overwrote the request's log entry. It was not executed and never will be.
    Lost {
        /// The request.
        id: RequestId,
    },
    /// The request may have been executed, or may still be.
    Unknown {
        /// The request.
        id: RequestId,
    },
    /// The leader has changed, or is unknown.
    Leader {
        /// The node's term.
        term: Term,
        /// The leader of that term, if known.
        leader: Option<NodeId>,
    },
    /// A membership change is committed. If the configuration is joint, another event follows, and
    /// leaving nodes are still needed: [`raft_core::Removals`] reports when they can stop.
    Members {
        /// The index of the configuration entry.
        index: Index,
        /// The members.
        members: Box<Members>,
    },
}

/// The events of a replicated machine.
pub type EventOf<M> = Event<<M as Machine>::Request, <M as Machine>::Reply>;

impl<Q, R> Event<Q, R> {
    /// The outcome of the request that this event [ends](FinalEvent::ends), as a client history
    /// records it.
    ///
    /// ```
    /// use replica::Event;
    /// use transport::{RequestId, RequestOutcome};
    /// let event = Event::<(), _>::Done { id: RequestId(1), reply: "blue" };
    /// assert_eq!(event.outcome(), Some(RequestOutcome::Done("blue")));
    /// ```
    pub fn outcome(self) -> Option<RequestOutcome<R>> {
        match self {
            Self::Done { reply, .. } => Some(RequestOutcome::Done(reply)),
            Self::Refused { .. } | Self::Lost { .. } => Some(RequestOutcome::NotExecuted),
            Self::Unknown { .. } => Some(RequestOutcome::Unknown),
            Self::Leader { .. } | Self::Members { .. } => None,
        }
    }
}

impl<Q> Identified for Request<Q> {
    fn request_id(&self) -> Option<RequestId> {
        Some(self.id)
    }
}

impl<Q, R> FinalEvent for Event<Q, R> {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Done { id, .. } | Self::Lost { id } | Self::Unknown { id } => Some(*id),
            Self::Refused { request, .. } => Some(request.id),
            Self::Leader { .. } | Self::Members { .. } => None,
        }
    }
}

/// Why a request was not executed.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Refusal {
    /// Raft has rejected it.
    #[error(transparent)]
    Raft(raft_core::Refusal),
    /// A request with this ID is already open. That one continues, and gets its own event. A
    /// reserved ID is rejected in the same way. Only a replica without forwarding checks IDs.
    #[error("this node already holds a request of this name")]
    RepeatedId,
    /// No leader accepted it in time, it was still blocked at the timeout, or it is safe to repeat
    /// and had no result by then.
    #[error("the request was not executed in time")]
    TimedOut,
    /// Too many voters of the new membership are down or behind, so nothing could commit.
    #[error("too few voters of the new membership are running and have caught up")]
    NoLiveQuorum,
    /// The request was open when this node was found to have [diverged](crate::comparison).
    #[error("the state of this node has diverged")]
    Diverged,
}
