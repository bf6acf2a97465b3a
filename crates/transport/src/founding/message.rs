//! The stages and messages of the founding handshake.

use core::fmt;

/// The progress of a node in the handshake.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Stage {
    /// The node does not know whether the cluster is new.
    Empty,
    /// The node has found that the cluster is new.
    Ready,
    /// All members have found that. From now on, a node with an empty log has lost records.
    Agreed,
    /// The node runs its protocol.
    Founded,
    /// The cluster exists, and this node has no records of it. It stays out until it restarts.
    Lost,
}

/// A node's stage and membership, as it reports them to its peers.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Status {
    /// The stage.
    pub stage: Stage,
    /// The [digest](super::Membership::digest) of the configured membership.
    pub digest: u64,
}

/// A message of the handshake.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Message {
    /// Requests the receiver's status.
    Request {
        /// A random number that identifies this start of the sender.
        nonce: u64,
        /// The sender's status.
        status: Status,
    },
    /// The response to `Request`.
    Response {
        /// The nonce of the request.
        nonce: u64,
        /// The sender's status.
        status: Status,
    },
    /// The sender has reached a new stage.
    Announce(Status),
    /// Requests admission for a joining node with an empty log. The receiver's protocol handles it.
    Join {
        /// A random number that identifies this start of the sender.
        nonce: u64,
    },
    /// The response to `Join`.
    Admission {
        /// The nonce of the request.
        nonce: u64,
        /// Whether the cluster relies on no earlier record of the joining node.
        is_admitted: bool,
    },
    /// The response to `Join` of a node with [groups](crate::groups).
    Inventory {
        /// The nonce of the request.
        nonce: u64,
        /// The highest ID of a group that the sender has used.
        group_max: Option<u64>,
    },
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request { status, .. } => write!(f, "FoundingRequest {:?}", status.stage),
            Self::Response { status, .. } => write!(f, "FoundingResponse {:?}", status.stage),
            Self::Announce(status) => write!(f, "FoundingAnnounce {:?}", status.stage),
            Self::Join { .. } => f.write_str("Join"),
            Self::Inventory { group_max, .. } => write!(f, "Inventory {group_max:?}"),
            Self::Admission { is_admitted, .. } => write!(f, "Admission granted={is_admitted}"),
        }
    }
}
