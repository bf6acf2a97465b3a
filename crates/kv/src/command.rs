//! Commands: the entries of the replicated log.

use raft_core::Index;
use transport::Bytes;

use crate::{Applied, Reply, SessionId};

/// A write operation on one key.
///
/// ```
/// use kv::Operation;
/// let operation = Operation::Append { key: "x".into(), value: "1".into() };
/// assert_eq!(&**operation.key(), b"x");
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Operation {
    /// Sets the value.
    Put {
        /// The key.
        key: Bytes,
        /// Its new value.
        value: Bytes,
    },
    /// Adds bytes at the end of the value; an absent key counts as empty.
    Append {
        /// The key.
        key: Bytes,
        /// The bytes to add.
        value: Bytes,
    },
    /// Sets the value if the current value is `expected`.
    CompareAndSet {
        /// The key.
        key: Bytes,
        /// The expected value; `None` if the key must be absent.
        expected: Option<Bytes>,
        /// Its new value.
        value: Bytes,
    },
    /// Removes the key.
    Delete {
        /// The key.
        key: Bytes,
    },
}

impl Operation {
    /// The key that the operation changes.
    #[must_use]
    pub const fn key(&self) -> &Bytes {
        match self {
            Self::Put { key, .. }
            | Self::Append { key, .. }
            | Self::CompareAndSet { key, .. }
            | Self::Delete { key } => key,
        }
    }

    /// The value that the operation would store.
    #[must_use]
    pub const fn value(&self) -> Option<&Bytes> {
        match self {
            Self::Put { value, .. }
            | Self::Append { value, .. }
            | Self::CompareAndSet { value, .. } => Some(value),
            Self::Delete { .. } => None,
        }
    }

    /// The longer of the value to store and the value to compare with.
    pub(crate) fn longest_value(&self) -> Option<&Bytes> {
        let expected = match self {
            Self::CompareAndSet { expected, .. } => expected.as_ref(),
            _ => None,
        };
        expected.into_iter().chain(self.value()).max_by_key(|value| value.len())
    }
}

/// One entry of the replicated log.
///
/// ```
/// use kv::{Command, Operation, SessionId};
/// use raft_core::{Command as _, Index};
/// let command = Command::Execute {
///     session: SessionId(Index(2)),
///     sequence: 1,
///     operation: Operation::Delete { key: "x".into() },
/// };
/// assert_eq!(command.weight_bytes(), Command::Open.weight_bytes() + 1);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Command {
    /// Opens a session, whose ID is this entry's index.
    Open,
    /// Executes an operation once, for any number of retries.
    Execute {
        /// The client's session.
        session: SessionId,
        /// The operation's sequence number in the session: 1, 2, 3, …
        sequence: u64,
        /// The operation.
        operation: Operation,
    },
    /// A key and its value, in a snapshot. Never in the log.
    Load {
        /// The key.
        key: Bytes,
        /// Its value.
        value: Bytes,
    },
    /// An open session, in a snapshot. Never in the log.
    LoadSession {
        /// The session.
        session: SessionId,
        /// The session's last sequence number.
        sequence: u64,
        /// The index of the last entry that used the session.
        used: Index,
        /// The reply to the last operation.
        reply: Applied,
    },
    /// As `Open`, with the leader's limit instead of the machine's.
    OpenWithin {
        /// The maximum number of open sessions.
        sessions_max: usize,
    },
    /// As `Execute`, with the leader's limit instead of the machine's. The leader has checked the key.
    ExecuteWithin {
        /// The client's session.
        session: SessionId,
        /// The operation's sequence number in the session.
        sequence: u64,
        /// The operation.
        operation: Operation,
        /// The maximum length of the resulting value.
        value_bytes_max: usize,
    },
}

impl raft_core::Command for Command {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        // An upper bound on the encoded size of the tags, lengths and numbers.
        const OVERHEAD_BYTES: usize = 32;
        let operation = match self {
            Self::Open | Self::OpenWithin { .. } => return OVERHEAD_BYTES,
            Self::Load { key, value } => return OVERHEAD_BYTES + key.len() + value.len(),
            Self::LoadSession { reply, .. } => {
                let found = match reply {
                    Ok(Reply::Mismatch { actual: value } | Reply::Value { value }) => {
                        value.as_ref()
                    }
                    _ => None,
                };
                return 2 * OVERHEAD_BYTES + found.map_or(0, |value| value.len());
            }
            Self::Execute { operation, .. } | Self::ExecuteWithin { operation, .. } => operation,
        };

        let expected = match operation {
            Operation::CompareAndSet { expected: Some(expected), .. } => expected.len(),
            _ => 0,
        };
        let value = operation.value().map_or(0, |value| value.len());
        OVERHEAD_BYTES
            .saturating_add(operation.key().len())
            .saturating_add(expected)
            .saturating_add(value)
    }
}
