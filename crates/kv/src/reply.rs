//! The results of commands.

use raft_core::Index;
use transport::Bytes;

use crate::SessionId;

/// The result of applying a command.
pub type Applied = Result<Reply, Rejection>;

/// A command's result.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Reply {
    /// The session is open.
    Opened {
        /// The session ID.
        session: SessionId,
    },
    /// The value was put, appended or swapped in.
    Written,
    /// The compare-and-set changed nothing, because the value was not the expected one.
    Mismatch {
        /// The value it found.
        actual: Option<Bytes>,
    },
    /// The key is absent now.
    Deleted {
        /// Whether the key existed.
        existed: bool,
    },
    /// The result of a read.
    Value {
        /// The value; `None`: the key is absent.
        value: Option<Bytes>,
    },
    /// The membership change is committed.
    Changed,
    /// The leadership transfer succeeded.
    HandedOver,
}

/// The reason why the machine did not execute a command.
///
/// ```
/// use kv::{Command, Machine, Operation, Rejection, SessionId};
/// use raft_core::Index;
/// let command = Command::Execute {
///     session: SessionId(Index(7)),
///     sequence: 1,
///     operation: Operation::Delete { key: "x".into() },
/// };
/// let rejected = Machine::default().apply(Index(1), &command);
/// assert_eq!(rejected, Err(Rejection::SessionClosed));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Rejection {
    /// The session was evicted or never opened. An earlier attempt of the operation may have been
    /// executed.
    #[error("the session is not open")]
    SessionClosed,
    /// The sequence number is older than the session's last, so its reply is no longer cached.
    #[error("the operation is older than operation {last}, and its reply is not cached")]
    AlreadyAnswered {
        /// The session's last sequence number.
        last: u64,
    },
    /// An earlier operation of the session is missing.
    #[error("an operation between {last} and this one is missing")]
    SequenceGap {
        /// The session's last sequence number.
        last: u64,
    },
    /// The sequence number is 0, but a session starts at 1.
    #[error("a session's first operation has number 1, not 0")]
    SequenceZero,
    /// The entry, or one after it, was applied before.
    #[error("the log is applied up to {last} already")]
    AlreadyApplied {
        /// The last entry applied.
        last: Index,
    },
    /// The key is longer than the limit.
    #[error("the key is longer than {bytes_max} bytes")]
    KeyTooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// The value would be longer than the limit.
    #[error("the value would be longer than {bytes_max} bytes")]
    ValueTooLong {
        /// The limit.
        bytes_max: usize,
    },
    /// The command is valid only in a snapshot.
    #[error("the command is valid only in a snapshot")]
    OnlyInSnapshots,
}
