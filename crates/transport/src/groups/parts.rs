//! The messages, requests, events and records of [`Groups`](super::Groups): those of the processes, each with the
//! number of its group.

use alloc::string::String;
use core::fmt;

use crate::{Ends, RequestId, Token};

/// The number of a group. It is the same on every node that has a member of the group, and is never used again after
/// the group was closed.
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

/// A request to a node: `Q` is a request to one of its processes, and `C` the configuration of one.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Request<Q, C> {
    /// For the process of this group.
    Ask {
        /// The group.
        group: GroupId,
        /// The request.
        request: Q,
    },
    /// Starts a member of a group. If the node has it already, nothing changes. Give the configuration to every later
    /// [`recover`](crate::Recover::recover) too, until the group is closed.
    Open {
        /// The group.
        group: GroupId,
        /// The configuration of its process.
        config: C,
    },
    /// Ends the process of a group and forgets its records. Its open requests get no answer, as after a crash. First make
    /// sure that the group does not need this member: to the others it is a node that never returns. Remove its
    /// configuration after [`Event::Closed`].
    Close {
        /// The group.
        group: GroupId,
    },
}

/// An event of a node: `E` is an event of one of its processes, and `Q` a request to one.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Event<E, Q> {
    /// Of the process of this group.
    Told {
        /// The group.
        group: GroupId,
        /// The event.
        event: E,
    },
    /// There is no such group on this node. The request is handed back, and was not executed.
    Absent {
        /// The group.
        group: GroupId,
        /// The request.
        request: Q,
    },
    /// The group runs, from now on or already.
    Opened {
        /// The group.
        group: GroupId,
    },
    /// The group does not run, and nothing has changed.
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
    /// The group was closed on this node, which has forgotten what its member had promised.
    #[error("the group was closed on this node, and cannot return")]
    Closed,
    /// The process refuses its configuration.
    #[error("the process refuses its configuration: {reason}")]
    Config {
        /// The error of the process.
        reason: String,
    },
    /// The node stopped before it handled the request.
    #[error("the node has stopped")]
    Stopped,
}

/// Requests of different groups need different names here. A request that is handed back has none.
impl<E: Ends, Q> Ends for Event<E, Q> {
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
    /// A record of a group, named by the token of this one.
    Log {
        /// The group.
        group: GroupId,
        /// The record.
        record: R,
    },
    /// A checkpoint of a group, named by the token of this record.
    Checkpoint {
        /// The group.
        group: GroupId,
        /// The first older record of the group that is still needed.
        keep_from: Token,
        /// The record.
        record: R,
    },
    /// A record that stood at the beginning of the log, which is now free.
    Moved {
        /// The group.
        group: GroupId,
        /// The name of the record.
        token: Token,
        /// Of a checkpoint, the first older record that is still needed.
        keep_from: Option<Token>,
        /// The record.
        record: R,
    },
    /// The group has left this node for good.
    Closed {
        /// The group.
        group: GroupId,
    },
    /// Frees the beginning of the log.
    Freed,
}
