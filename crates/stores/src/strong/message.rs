//! Messages of the strong store: the two ABD phases, tombstone purges and rejoining.

use alloc::vec::Vec;

use transport::Bytes;

use super::{OperationName, Purges, Timestamp, Version};
use crate::registers::Probe;

/// The ID in messages that belong to no operation. Incarnations count from 1.
pub(super) const NO_OPERATION: OperationName = OperationName { incarnation: 0, number: 0 };

/// A message between two members.
///
/// ```
/// use stores::strong::{Message, OperationName, Wanted};
/// let message = Message::Query {
///     operation: OperationName { incarnation: 1, number: 0 },
///     key: "x".into(),
///     wanted: Wanted::Version,
/// };
/// assert_eq!(message.operation().number, 0);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Message {
    /// Phase 1: requests the replica's timestamp or version.
    Query {
        /// The operation's ID.
        operation: OperationName,
        /// The key.
        key: Bytes,
        /// The requested information.
        wanted: Wanted,
    },
    /// Phase 2: asks the replica to store this version, unless it has a newer one.
    Update {
        /// The operation's ID.
        operation: OperationName,
        /// The key.
        key: Bytes,
        /// The version to store.
        version: Version,
    },
    /// The response to either request.
    Reply {
        /// The operation's ID.
        operation: OperationName,
        /// The response of the replica.
        answer: Answer,
    },
    /// [`Update`](Self::Update) from a node that has entered a purge. This and the `Purge` variants
    /// are sent only if [`Config::purge_interval`](super::Config::purge_interval) is set.
    UpdateSince {
        /// The last purge that the sender had entered.
        purge: u64,
        /// The operation's ID.
        operation: OperationName,
        /// The key.
        key: Bytes,
        /// The version to store.
        version: Version,
    },
    /// Starts a purge: asks the receiver to store these tombstones, and to report those it holds.
    Purge {
        /// The number of the purge.
        purge: u64,
        /// The deleted keys, with the timestamps of their deletes.
        items: Vec<(Bytes, Timestamp)>,
    },
    /// The response to [`Purge`](Self::Purge). A member repeats it to request a missing
    /// [`PurgeEnd`](Self::PurgeEnd).
    PurgeHeld {
        /// The last purge that the sender has entered.
        purge: u64,
        /// The indices of the keys that it held when it entered, ascending.
        places: Vec<u32>,
    },
    /// Completes a purge: every member held these tombstones, and may drop them.
    PurgeEnd {
        /// The number of the purge.
        purge: u64,
        /// The indices of the keys, ascending.
        places: Vec<u32>,
    },
    /// Announces that the sender lost its storage and is rejoining. This and the following variants
    /// are sent only if a node has
    /// [`Config::replaces_lost_disk`](super::Config::replaces_lost_disk).
    DiskLost {
        /// A random nonce that identifies this attempt to rejoin.
        number: u64,
    },
    /// The response to [`DiskLost`](Self::DiskLost): the sender has discarded all responses from
    /// before the loss.
    DiskLostHeard {
        /// The nonce of the rejoin.
        number: u64,
    },
    /// Requests the next page of the receiver's versions.
    Copy {
        /// The nonce of the rejoin.
        number: u64,
        /// The last key received; `None` for the first page.
        after: Option<Bytes>,
    },
    /// The response to [`Copy`](Self::Copy).
    Versions {
        /// The nonce of the rejoin.
        number: u64,
        /// The next keys, in order, with their versions.
        registers: Vec<(Bytes, Version)>,
        /// Whether more follow.
        has_more: bool,
        /// The sender's purge state, with the floor that the receiver must adopt.
        purges: Purges<Timestamp>,
    },
}

impl Message {
    pub(super) fn probe(probe: Probe) -> Self {
        Self::Query { operation: probe.name(), key: Bytes::default(), wanted: Wanted::Timestamp }
    }

    /// The ID of the message's operation, or the zero ID for purge and rejoin messages.
    #[must_use]
    pub const fn operation(&self) -> OperationName {
        match self {
            Self::Query { operation, .. }
            | Self::Update { operation, .. }
            | Self::UpdateSince { operation, .. }
            | Self::Reply { operation, .. } => *operation,
            _ => NO_OPERATION,
        }
    }

    /// Whether the counter and incarnation are within the valid range.
    pub(super) fn is_in_range(&self) -> bool {
        let timestamp = match self {
            Self::Update { version, .. }
            | Self::UpdateSince { version, .. }
            | Self::Reply { answer: Answer::Version(version), .. } => version.timestamp,
            Self::Reply { answer: Answer::Timestamp { timestamp, .. }, .. } => *timestamp,
            _ => Timestamp::ZERO,
        };
        self.operation().incarnation <= OperationName::INCARNATION_MAX
            && timestamp.counter <= Timestamp::COUNTER_MAX
    }
}

/// The information that a query requests. A write needs no value.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Wanted {
    /// The timestamp, and whether there is room: for a write.
    Timestamp,
    /// Timestamp and value: for a read.
    Version,
}

/// A replica's response. Each variant belongs to one kind of request, so a response from phase 1
/// cannot count in phase 2.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub enum Answer {
    /// Response to a write's query.
    Timestamp {
        /// The greatest timestamp that the replica holds for the key.
        timestamp: Timestamp,
        /// Whether the replica already holds the key, or has room for it.
        has_room: bool,
    },
    /// Response to a read's query: the replica's newest version.
    Version(Version),
    /// Response to an update: the replica durably holds that version or a newer one.
    Stored,
    /// Response to an update: the key is new, and the replica is full.
    Full,
}
