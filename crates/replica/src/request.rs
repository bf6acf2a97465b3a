//! Requests, and what their clients hear.

use alloc::boxed::Box;

use raft_core::{Index, Members, Term};
use transport::{Ended, Ends, NodeId, RequestId};

use crate::Machine;

/// A request, with the name that its answer repeats.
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
    /// Unique among the requests that this node holds. The two greatest numbers are not free.
    pub id: RequestId,
    /// The content of the request.
    pub ask: Q,
}

/// An event for a client. The first four are final: each request gets exactly one of them, unless its node crashes first.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Event<Q, R> {
    /// It was executed.
    Done {
        /// The request.
        id: RequestId,
        /// The answer of the machine.
        reply: R,
    },
    /// It was not executed and never will be. The event returns it.
    Refused {
        /// The request, whole.
        request: Request<Q>,
        /// The leader, if this node knows it.
        leader: Option<NodeId>,
        /// Why.
        refusal: Refusal,
    },
    /// A newer term overwrote its entry of the log. It was not executed and never will be.
    Lost {
        /// The request.
        id: RequestId,
    },
    /// It may have been executed, or be executed yet. A forwarded write whose reply is too long for a link ends so too.
    Unknown {
        /// The request.
        id: RequestId,
    },
    /// Another node leads now, or none.
    Leader {
        /// The node's term.
        term: Term,
        /// The leader of that term, if known.
        leader: Option<NodeId>,
    },
    /// The members of the cluster have changed for good. While they are joint, another change follows, and leaving nodes are
    /// still needed: [`raft_core::Removals`] tells when they are not.
    Members {
        /// The entry of the log that names them.
        index: Index,
        /// The members.
        members: Box<Members>,
    },
}

/// The events of a replicated machine.
pub type EventOf<M> = Event<<M as Machine>::Request, <M as Machine>::Reply>;

impl<Q, R> Event<Q, R> {
    /// How the request ended that this event [ends](Ends::ends), as a history of clients has to know it.
    ///
    /// ```
    /// use replica::Event;
    /// use transport::{Ended, RequestId};
    /// let event = Event::<(), _>::Done { id: RequestId(1), reply: "blue" };
    /// assert_eq!(event.ended(), Some(Ended::Done("blue")));
    /// ```
    pub fn ended(self) -> Option<Ended<R>> {
        match self {
            Self::Done { reply, .. } => Some(Ended::Done(reply)),
            Self::Refused { .. } | Self::Lost { .. } => Some(Ended::NotExecuted),
            Self::Unknown { .. } => Some(Ended::Unknown),
            Self::Leader { .. } | Self::Members { .. } => None,
        }
    }
}

impl<Q, R> Ends for Event<Q, R> {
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
    /// Raft refused it.
    #[error(transparent)]
    Raft(raft_core::Refusal),
    /// The node already holds a request with this name. The earlier request continues and gets its own event.
    #[error("this node already holds a request of this name")]
    RepeatedId,
    /// No leader took it in time, or it waited for a state that did not come.
    #[error("the request was not executed in time")]
    TimedOut,
}
