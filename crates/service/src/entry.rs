//! Log entries and forwarded calls: the stored and wire format of every service.
//!
//! The crate `runtime` encodes these types with bincode, which identifies variants and fields by
//! position. Only append variants, and never change a field. The user's values are CBOR inside
//! [`Bytes`], so these types are the same for all builds of a service.
//!
//! # Entry versions
//!
//! A new variant, or a new meaning of an entry, needs the next *entry version*. It is independent
//! of the user's `VERSION`, and `server::entry_version` puts it in force.
//!
//! | version | a write with a new idempotency key is rejected |
//! |---|---|
//! | 1 | if the key table is full by each replica's own count, which depends on how its build encodes replies |
//! | 2 | if the leader has logged it as [`Action::WriteIfKnown`] |
//!
//! Version 2 also adds [`Action::OpenLearner`] and [`Action::Compare`]. From version 3 on, the
//! removal of a member retires its ID in the tables. From version 4 on, a write with a key is
//! logged as [`Action::KeyedWrite`], and the key is stored with its command's fingerprint.
//! Version 4 also adds [`Action::FirstToken`].
//!
//! Every log begins at version 1. A leader logs nothing before the entry that puts
//! [`ENTRY_VERSION_MIN`] in force, so earlier versions apply only to the replay of old entries.

use std::time::Duration;

use raft_core::Command;
use serde::{Deserialize, Serialize};
use transport::{Bytes, NodeId, Time};

/// The entry version at the start of every log. Logs do not record it, so it never changes.
pub(crate) const ENTRY_VERSION_FIRST: u32 = 1;

/// The entry version that every release which can connect supports.
pub(crate) const ENTRY_VERSION_MIN: u32 = 4;

/// The newest entry version that this release supports.
pub(crate) const ENTRY_VERSION: u32 = 4;

/// From this entry version on, the leader decides whether the key table is full.
pub(crate) const LEADER_ADMITS_KEYS: u32 = 2;

/// From this entry version on, the tables record the IDs of removed nodes.
pub(crate) const RETIRES_IDS: u32 = 3;

/// An upper bound on the encoded size of an entry, excluding its byte strings.
const OVERHEAD_BYTES: usize = 96;

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Entry {
    /// An action, with the log time at which the leader proposed it.
    Stamped(Time, Action),
    /// `replica::Rule::Known`: the node supports this version.
    Supports(NodeId, u32),
    /// In a snapshot: the next bytes of the tables.
    Tables(Bytes),
    /// In a snapshot: the next bytes of the user's state.
    State(Bytes),
    /// In a snapshot of a state on disk: the last bytes of one of the user's parts.
    PartEnd(Bytes),
    /// Placeholder for a snapshot that must not replace the log. It cannot be encoded, so Raft
    /// rejects the snapshot. It has no number in the format, and must remain the last variant.
    #[serde(skip)]
    NoSnapshot,
}

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Action {
    Write(Write),
    /// Only advances the log time.
    Tick,
    Open(Open),
    /// Records the address of a node that is being added.
    Address(NodeId, String),
    /// Discards the session and address of a removed node.
    Forget(NodeId),
    /// Puts the next version in force.
    Upgrade(u32),
    /// Allocates a node ID greater than the given one and than all previously allocated IDs.
    Reserve(u32),
    /// Puts this entry version in force.
    EntryVersion(u32),
    /// A write with an idempotency key, logged while the leader's key table was full. It carries no
    /// command: it returns the outcome already recorded for its session or key, and is otherwise
    /// rejected.
    WriteIfKnown(Write),
    /// Like `Open`, for a node that must not be promoted during this session.
    OpenLearner(Open),
    /// Makes every node compute the digest of its state.
    Compare,
    /// A write with an idempotency key, and the fingerprint of its command.
    KeyedWrite(Write, u64),
    /// Like `WriteIfKnown`, for a `KeyedWrite`.
    KeyedWriteIfKnown(Write, u64),
    /// In a restored or imported cluster: the `Context::index` of this entry, at least. The leader
    /// chooses it by its wall clock, before it logs a command.
    FirstToken(u64),
}

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Write {
    pub(crate) node: NodeId,
    /// The index of the entry that opened the session. Zero until the write is first submitted.
    pub(crate) session: u64,
    pub(crate) sequence: u64,
    /// The node has finished all of its writes below this sequence number.
    pub(crate) ended_below: u64,
    pub(crate) key: Option<Key>,
    pub(crate) required_version: u32,
    pub(crate) command: Bytes,
}

/// An idempotency key. It carries its limits, so that nodes with different configurations compute
/// the same result.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Key {
    pub(crate) name: Bytes,
    pub(crate) window: Duration,
    pub(crate) table_bytes_max: u64,
}

/// Replaces the session of a node, and records its version and address.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Open {
    pub(crate) node: NodeId,
    /// The session to replace, or zero for none.
    pub(crate) previous: u64,
    pub(crate) version: u32,
    pub(crate) address: String,
}

/// A request to the leader. Each is idempotent, so it can be repeated after a leader change.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Call {
    Propose(Action),
    Supports(NodeId, u32),
    /// Returns when the calling node has applied everything that was committed before the call.
    Barrier,
    AddLearner(NodeId),
    Promote(NodeId),
    Remove(NodeId),
    /// Reserved: it is never sent, and keeps the positions of the later variants.
    StepDown(NodeId),
    /// Like `AddLearner`, unless the node was removed.
    Join {
        node: NodeId,
        replaces: Option<NodeId>,
    },
    /// Makes this node the leader.
    Transfer(NodeId),
    /// Sent only as a note: an out-of-band message that gets no response.
    Digests(Digests),
    /// Sent only as a note: during this session, the sender supports this entry version.
    SupportsEntries {
        session: u64,
        version: u32,
    },
}

/// The table of digests and verdicts at one node.
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) struct Digests {
    /// The definition of the digests, and the `VERSION` of the sender's build.
    pub(crate) definition: u32,
    pub(crate) version: u32,
    pub(crate) rows: Vec<Bytes>,
}

/// The result of a [`Call`].
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Outcome {
    Done,
    /// The command was applied, with this reply.
    Reply(Bytes),
    /// The command was applied, and its reply cannot be encoded.
    Unencodable(String),
    /// The version in force is too old for the command, or too new for the node.
    Version(u32),
    KeyTableFull,
    SessionExpired,
    Opened(u64),
    /// The node's current session ID, which differs from `Open::previous`.
    OtherSession(u64),
    /// The leader has rejected a membership change.
    Invalid(String),
    /// No result: the caller has stopped waiting, or the leader has failed.
    Skipped,
    /// The idempotency key belongs to another command.
    KeyReused,
}

impl Action {
    /// The write, if this action carries a command.
    pub(crate) const fn write(&self) -> Option<&Write> {
        if let Self::Write(write) | Self::KeyedWrite(write, _) = self { Some(write) } else { None }
    }

    /// The form in which a write is logged while the key table is full.
    pub(crate) fn if_known(&self) -> Option<Self> {
        let write = Write { command: Bytes::default(), ..self.write()?.clone() };
        Some(match *self {
            Self::KeyedWrite(_, fingerprint) => Self::KeyedWriteIfKnown(write, fingerprint),
            _ => Self::WriteIfKnown(write),
        })
    }

    fn payload_len(&self) -> usize {
        match self {
            Self::Write(write)
            | Self::WriteIfKnown(write)
            | Self::KeyedWrite(write, _)
            | Self::KeyedWriteIfKnown(write, _) => {
                write.command.len() + write.key.as_ref().map_or(0, |key| key.name.len())
            }
            Self::Open(Open { address, .. })
            | Self::OpenLearner(Open { address, .. })
            | Self::Address(_, address) => address.len(),
            Self::Tick
            | Self::Compare
            | Self::Forget(_)
            | Self::Upgrade(_)
            | Self::Reserve(_)
            | Self::FirstToken(_)
            | Self::EntryVersion(_) => 0,
        }
    }
}

impl Call {
    /// The write that this call proposes.
    pub(crate) const fn write(&self) -> Option<&Write> {
        if let Self::Propose(action) = self { action.write() } else { None }
    }

    pub(crate) const fn write_mut(&mut self) -> Option<&mut Write> {
        match self {
            Self::Propose(Action::Write(write) | Action::KeyedWrite(write, _)) => Some(write),
            _ => None,
        }
    }
}

impl Command for Entry {
    fn weight_bytes(&self) -> usize {
        OVERHEAD_BYTES
            + match self {
                Self::Stamped(_, action) => action.payload_len(),
                Self::Tables(bytes) | Self::State(bytes) | Self::PartEnd(bytes) => bytes.len(),
                Self::Supports(..) | Self::NoSnapshot => 0,
            }
    }
}

impl Command for Call {
    fn weight_bytes(&self) -> usize {
        OVERHEAD_BYTES + if let Self::Propose(action) = self { action.payload_len() } else { 0 }
    }
}

impl Command for Outcome {
    fn weight_bytes(&self) -> usize {
        match self {
            Self::Reply(bytes) => bytes.len(),
            Self::Unencodable(text) | Self::Invalid(text) => text.len(),
            _ => 0,
        }
    }
}
