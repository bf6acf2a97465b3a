//! The messages, requests, events and records of [`Groups`](super::Groups), tagged with group IDs.

use alloc::string::String;
use core::fmt;

use crate::{FinalEvent, RequestId, Token};

/// The ID of a group. It is the same on all nodes of the group, and is never reused after the group
/// is closed.
///
/// ```
/// use transport::groups::GroupId;
/// assert_eq!(GroupId(3).to_string(), "g3");
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct GroupId(pub u64);

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{}", self.0)
    }
}

/// A message between two members of a group.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Message<M> {
    /// The group.
    pub group: GroupId,
    /// The message.
    pub message: M,
}

/// A request to a node. `Q` is the request type of the inner processes, and `C` their
/// configuration.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Request<Q, C> {
    /// Forwards a request to the process of a group.
    #[doc(alias = "Forward")]
    Ask {
        /// The group.
        group: GroupId,
        /// The request.
        request: Q,
    },
    /// Starts this node's member of a group, unless it is already running. Include the
    /// configuration in every later [`recover`](crate::Recover::recover) call until the group is
    /// closed.
    Open {
        /// The group.
        group: GroupId,
        /// The configuration of its process.
        config: C,
    },
    /// Stops the process of a group and discards its records.
    ///
    /// Its outstanding requests get no response, as after a crash. To the other members this is a
    /// permanent failure, so first make sure that the group does not need this member. Remove its
    /// configuration after [`Event::Closed`].
    Close {
        /// The group.
        group: GroupId,
    },
}

/// An event of a node. `E` and `Q` are the event and request types of the inner processes.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Event<E, Q> {
    /// An event from the process of a group.
    Told {
        /// The group.
        group: GroupId,
        /// The event.
        event: E,
    },
    /// This node has no such group. The request is returned, and was not executed.
    Absent {
        /// The group.
        group: GroupId,
        /// The request.
        request: Q,
    },
    /// The group was started, or was already running.
    Opened {
        /// The group.
        group: GroupId,
    },
    /// The request was rejected, and nothing has changed.
    Refused {
        /// The group.
        group: GroupId,
        /// The reason.
        refusal: Refusal,
    },
    /// The node has no process and no records of the group.
    Closed {
        /// The group.
        group: GroupId,
    },
}

/// The reason why a group was not opened.
#[derive(Clone, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The group was closed on this node, which has discarded its durable state.
    #[error("the group was closed on this node and cannot be reopened")]
    Closed,
    /// The process rejected its configuration.
    #[error("the process rejected its configuration: {reason}")]
    Config {
        /// The error of the process.
        reason: String,
    },
    /// The node stopped before it handled the request.
    #[error("the node has stopped")]
    Stopped,
}

/// Request IDs must be unique across groups. [`Event::Absent`], which returns a request to the
/// caller, reports no request ID.
impl<E: FinalEvent, Q> FinalEvent for Event<E, Q> {
    fn ends(&self) -> Option<RequestId> {
        match self {
            Self::Told { event, .. } => event.ends(),
            _ => None,
        }
    }
}

/// A record of the shared log.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Record<R> {
    /// A record of a group. It has the same token in the group's log as in the shared log.
    Log {
        /// The group.
        group: GroupId,
        /// The record.
        record: R,
    },
    /// A checkpoint of a group. It has the same token in the group's log as in the shared log.
    Checkpoint {
        /// The group.
        group: GroupId,
        /// The first older record of the group that is still needed.
        keep_from: Token,
        /// The record.
        record: R,
    },
    /// A live record that compaction moved to the end of the log.
    Moved {
        /// The group.
        group: GroupId,
        /// The original token of the record.
        token: Token,
        /// For a checkpoint, the oldest record that is still needed.
        keep_from: Option<Token>,
        /// The record.
        record: R,
    },
    /// The tombstone of a group that was closed on this node.
    Closed {
        /// The group.
        group: GroupId,
    },
    /// A checkpoint that truncates the shared log.
    Freed,
}
