//! The client interface: requests to a node, and the events that it emits.

use transport::environment::EncodingError;
use transport::groups::Identified;
use transport::{FinalEvent, RequestId};

use crate::Ballot;

/// A request from the local application.
///
/// Every request completes with exactly one final event, unless the node crashes first. All events
/// are final except [`Event::Learned`] and [`Event::RecordsLost`]. Request IDs must be unique among
/// the node's pending requests.
///
/// ```
/// use paxos_core::Request;
/// use paxos_core::transport::RequestId;
/// let propose = Request::Propose { id: RequestId(1), value: 42_u64 };
/// let learn = Request::<u64>::Learn { id: RequestId(2) };
/// assert_eq!((propose.id(), learn.id()), (RequestId(1), RequestId(2)));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Request<V> {
    /// Proposes a value. Completes with the decision, which may be a different value.
    Propose {
        /// The request ID.
        id: RequestId,
        /// The value.
        value: V,
    },
    /// Reads the decision without proposing a value, and without competing with proposers. The node
    /// starts a ballot only if a value may already be chosen and its proposer does not finish soon.
    Learn {
        /// The request ID.
        id: RequestId,
    },
}

impl<V> Request<V> {
    /// The request ID.
    #[must_use]
    pub const fn id(&self) -> RequestId {
        match self {
            Self::Propose { id, .. } | Self::Learn { id } => *id,
        }
    }
}

impl<V> Identified for Request<V> {
    fn request_id(&self) -> Option<RequestId> {
        Some(self.id())
    }
}

/// An output of a node for the local application.
///
/// | final event | meaning | can this request's value still be chosen? |
/// |---|---|---|
/// | `Decided` with `is_own` | the proposed value is chosen | it is chosen |
/// | `Decided` without `is_own` | a different value is chosen | no |
/// | `Undecided` | no value was chosen at some point during the request | |
/// | `Unknown` | the value was sent to acceptors, and the request timed out | yes |
/// | `Refused` | the value was never sent to an acceptor | no |
///
/// ```
/// use paxos_core::Event;
/// use paxos_core::transport::{FinalEvent, RequestId};
/// let event = Event::Decided { id: RequestId(1), value: 42_u64, is_own: true };
/// assert_eq!(event.ends(), Some(RequestId(1)));
/// assert_eq!(Event::Learned { value: 42_u64 }.ends(), None);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Event<V> {
    /// The node has learned the decision. Emitted once between restarts, before any other event
    /// that reports it.
    Learned {
        /// The decision.
        value: V,
    },
    /// The request completed: this value is chosen, and no other ever will be.
    Decided {
        /// The request ID.
        id: RequestId,
        /// The decision.
        value: V,
        /// Whether the decision equals the value of this request. Another client may have proposed
        /// an equal value; include a unique ID in each value to tell them apart.
        is_own: bool,
    },
    /// Completes a [`Request::Learn`]: a read quorum, queried after the request arrived, had
    /// accepted nothing. The result is linearizable.
    Undecided {
        /// The request ID.
        id: RequestId,
    },
    /// The node abandoned a proposal after sending its value to acceptors. The value may still be
    /// chosen.
    Unknown {
        /// The request ID.
        id: RequestId,
    },
    /// The request was rejected. Its value was not sent to any acceptor, and never will be.
    Refused {
        /// The original request.
        request: Request<V>,
        /// The reason.
        refusal: Refusal,
    },
    /// The node has detected that it lost records, and stops participating: see
    /// [`Refusal::RecordsLost`]. Emitted once between restarts, before the pending requests are
    /// rejected.
    ///
    /// After a plain restart it stays stopped, and emits the event again. A node with an empty log
    /// does so once a peer has responded.
    RecordsLost {
        /// The ballot of this node that a peer reported, and of which it has no record. Its round is
        /// 0 if the node has found its whole log missing.
        ballot: Ballot,
    },
}

impl<V> FinalEvent for Event<V> {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Learned { .. } | Self::RecordsLost { .. } => None,
            Self::Decided { id, .. } | Self::Undecided { id } | Self::Unknown { id } => Some(*id),
            Self::Refused { request, .. } => Some(request.id()),
        }
    }
}

/// The reason why a request was rejected.
///
/// ```
/// use paxos_core::Refusal;
/// assert_eq!(Refusal::Overloaded.to_string(), "too many requests are pending");
/// ```
#[doc(alias = "Rejection")]
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Refusal {
    /// The request timed out: see [`Config::request_timeout`](crate::Config::request_timeout).
    #[error("no quorum responded in time")]
    GaveUp,
    /// Too many requests are pending.
    #[error("too many requests are pending")]
    Overloaded,
    /// The value is larger than the configuration or the environment allows.
    #[error("a value of {bytes} bytes; the limit is {bytes_max}")]
    TooLarge {
        /// The size of the value.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The node has exhausted its ballots.
    #[error("the ballot numbers are exhausted")]
    NoBallotLeft,
    /// A pending request has the same ID. That request is unaffected.
    #[error("a pending request has the same ID")]
    RepeatedId,
    /// The node lost its storage, and is waiting for the state of the members in
    /// [`Paxos::awaited`](crate::Paxos::awaited).
    #[error("this node lost its disk and waits for the state of every other member")]
    Rejoining,
    /// The node's log is empty although its cluster exists, or lacks one of its own ballots that a
    /// peer has reported. So its storage was lost or rolled back, or the node was added to the member
    /// list. It has stopped participating: see
    /// [`Config::replaces_lost_disk`](crate::Config::replaces_lost_disk).
    #[error(
        "this node has lost records: mount its disk, or restart it with `replaces_lost_disk` and \
         the original member list"
    )]
    RecordsLost,
    /// The node was shut down.
    #[error("the node has stopped")]
    Stopped,
    /// The value does not survive encoding and decoding, so a node that accepted it could not
    /// restart. Only an environment that [verifies](transport::Limits::verified_by) records detects
    /// this.
    #[error("the value cannot be stored or sent: {0}")]
    Undecodable(EncodingError),
}
