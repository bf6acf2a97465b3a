//! The client interface of the register stores: requests, events and rejections.

use transport::groups::Identified;
use transport::{Bytes, FinalEvent, NodeId, RequestId};

use super::{Timestamp, Version};

/// A request that a client can send to any node.
///
/// ```
/// use stores::registers::Request;
/// use stores::transport::RequestId;
/// let delete = Request::Write { id: RequestId(1), key: "x".into(), value: None };
/// assert_eq!(delete.id(), RequestId(1));
/// assert_eq!(&**delete.key(), b"x");
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Request {
    /// Reads a key.
    Read {
        /// The request ID, unique among the node's pending requests.
        id: RequestId,
        /// The key.
        key: Bytes,
    },
    /// Sets a key, or deletes it.
    Write {
        /// The request ID, unique among the node's pending requests.
        id: RequestId,
        /// The key.
        key: Bytes,
        /// Its new value; `None` deletes the key.
        value: Option<Bytes>,
    },
}

impl Request {
    /// The request ID.
    #[must_use]
    pub const fn id(&self) -> RequestId {
        match self {
            Self::Read { id, .. } | Self::Write { id, .. } => *id,
        }
    }

    /// The key of the request.
    #[must_use]
    pub const fn key(&self) -> &Bytes {
        match self {
            Self::Read { key, .. } | Self::Write { key, .. } => key,
        }
    }
}

/// The result of a request. Each request gets exactly one, unless its node crashes first.
///
/// ```
/// use stores::registers::Event;
/// use stores::transport::{FinalEvent, RequestId};
/// assert_eq!(Event::Unknown { id: RequestId(7) }.ends(), Some(RequestId(7)));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Event {
    /// A read completed.
    Read {
        /// The request.
        id: RequestId,
        /// The key.
        key: Bytes,
        /// The version read.
        version: Version,
    },
    /// A write or delete completed.
    Written {
        /// The request.
        id: RequestId,
        /// The key.
        key: Bytes,
        /// The timestamp of the write.
        timestamp: Timestamp,
    },
    /// The request was rejected. It had no effect and never will.
    Refused {
        /// The original request.
        request: Request,
        /// The reason.
        refusal: Refusal,
    },
    /// The write was stored by some replicas, but too few have confirmed it. It may take effect at
    /// any later time, or never.
    Unknown {
        /// The request.
        id: RequestId,
    },
    /// A warning, emitted once by the strong store: this node's storage was lost or rolled back. Its
    /// log is empty although the cluster exists, or a peer has a version that this node wrote but no
    /// longer has. The node rejects requests from now on, also after a restart with the same log.
    DiskLost {
        /// The peer.
        peer: NodeId,
        /// The key of the version. It is empty if the log is.
        key: Bytes,
    },
}

impl Event {
    /// The event for a request that ended with this version.
    pub(crate) fn done(request: Request, version: Version) -> Self {
        match request {
            Request::Read { id, key } => Self::Read { id, key, version },
            Request::Write { id, key, .. } => {
                Self::Written { id, key, timestamp: version.timestamp }
            }
        }
    }
}

impl Identified for Request {
    fn request_id(&self) -> Option<RequestId> {
        Some(self.id())
    }
}

/// After [`Refusal::RepeatedId`], the earlier request with that ID is still pending.
impl FinalEvent for Event {
    fn ends(&self) -> Option<RequestId> {
        Some(match self {
            Self::Read { id, .. } | Self::Written { id, .. } | Self::Unknown { id } => *id,
            Self::Refused { request, .. } => request.id(),
            Self::DiskLost { .. } => return None,
        })
    }
}

/// The reason why a request was rejected.
///
/// ```
/// use stores::registers::Refusal;
/// assert_eq!(Refusal::KeyTooLong { bytes_max: 8 }.to_string(), "the key is longer than 8 bytes");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Refusal {
    /// A pending request has the same ID. That request is unaffected.
    #[error("a pending request has the same ID")]
    RepeatedId,
    /// The node has reached its limit of concurrent operations.
    #[error("this node already holds {operations_max} operations")]
    Overloaded {
        /// The limit.
        operations_max: usize,
    },
    /// The key is longer than the limit.
    #[error("the key is longer than {bytes_max} bytes")]
    KeyTooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// The value is longer than the limit.
    #[error("the value is longer than {bytes_max} bytes")]
    ValueTooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// The key is new, and too many replicas have reached `keys_max`.
    #[error("too many replicas have no room for another key")]
    Full,
    /// No quorum responded before the timeout.
    #[error("too few replicas responded in time")]
    NoQuorum,
    /// This node has lost its storage, and is copying the versions of the other members.
    #[error("this node has lost its disk and is still rejoining")]
    Rejoining,
    /// This node has detected an undeclared loss of storage: see [`Event::DiskLost`].
    #[error("this node has lost its disk: mount that disk, or restart with replaces_lost_disk")]
    DiskLost,
    /// The key's timestamps are exhausted.
    #[error("the timestamps of the key are exhausted")]
    TimestampsUsedUp,
    /// The node began with an empty log, and the request timed out before every member had
    /// confirmed that the cluster is new. [`Store::founding`](crate::strong::Store::founding) names
    /// the missing members.
    #[error("the first start of a cluster needs all members, and some did not respond in time")]
    Founding,
}
