//! Messages of the partial store: a coordinator's requests, and the replicas' responses.

use transport::{Bytes, Time};

use super::{OperationName, Timestamp, Version};

/// A message between two members.
///
/// ```
/// use stores::partial::{Message, OperationName};
/// let operation = OperationName { incarnation: 1, number: 0 };
/// let message = Message::Read { operation, key: "x".into() };
/// assert_eq!(message.operation(), operation);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
#[non_exhaustive]
pub enum Message {
    /// Requests the replica's version of the key.
    Read {
        /// The operation's ID.
        operation: OperationName,
        /// The key.
        key: Bytes,
    },
    /// Asks the replica to store this version, unless it holds a greater one. Writes and repairs
    /// send it.
    Write {
        /// The operation's ID.
        operation: OperationName,
        /// The key.
        key: Bytes,
        /// The version to store.
        version: Version,
    },
    /// The response to a read or a write.
    Reply {
        /// The operation's ID.
        operation: OperationName,
        /// The response of the replica.
        answer: Answer,
    },
    /// Tests whether earlier requests are lost, or only delayed: the reply queues behind their
    /// responses.
    Probe {
        /// The time on the sender's monotonic clock.
        sent_at: Time,
    },
    /// The response to [`Probe`](Self::Probe).
    ProbeReply {
        /// The time in the probe.
        sent_at: Time,
    },
}

impl Message {
    /// The ID of the message's operation, or the zero ID for a probe and its reply.
    #[must_use]
    pub const fn operation(&self) -> OperationName {
        match self {
            Self::Read { operation, .. }
            | Self::Write { operation, .. }
            | Self::Reply { operation, .. } => *operation,
            Self::Probe { .. } | Self::ProbeReply { .. } => OperationName::NONE,
        }
    }

    /// Whether the counter and incarnation are within the valid range.
    pub(super) const fn is_in_range(&self) -> bool {
        let counter = match self {
            Self::Write { version, .. } | Self::Reply { answer: Answer::Version(version), .. } => {
                version.timestamp.counter
            }
            _ => 0,
        };
        self.operation().incarnation <= OperationName::INCARNATION_MAX
            && counter <= Timestamp::COUNTER_MAX
    }
}

/// A replica's response. Each variant belongs to one kind of request.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Answer {
    /// Response to a read: the replica's newest version.
    Version(Version),
    /// Response to a write: the replica durably holds that version or a newer one.
    Stored,
    /// Response to a write: the key is new, and the replica is full.
    Full,
}
