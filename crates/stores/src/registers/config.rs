//! Configuration shared by the register stores: members, timeouts and limits.

use alloc::vec::Vec;
use core::time::Duration;

use transport::{Bytes, LimitError, NodeId};

use super::versions::Versions;
use super::{Members, Timestamp, Version};

/// Upper bound on a message's overhead: an operation ID, a timestamp, tags and lengths.
pub(super) const OVERHEAD_BYTES: usize = 64;
/// An upper bound on the encoded size of a node ID.
const MEMBER_BYTES_MAX: usize = 5;

const DEFAULT_LIMITS: Limits = Limits {
    keys_max: 65_536,
    key_bytes_max: 1 << 10,
    value_bytes_max: (1 << 20) - (1 << 10) - OVERHEAD_BYTES,
};

/// The maximum cluster size: a set of members is a 64-bit mask.
pub const MEMBERS_MAX: usize = 64;

/// The validated configuration of one node of a register store. `Q` holds the store's quorum
/// settings.
///
/// The limits on keys and values must be the same on all nodes. If the environment's size limit is
/// lower, [`Process::fit`](transport::Process::fit) makes the node reject a request whose key and
/// value do not fit into one message, with 64 bytes to spare. It fails if a stored version does not
/// fit, or if both conflicting limits were set explicitly.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `resend_after` | 50 ms | A round trip plus an fsync takes longer. |
/// | `resend_interval_max` | 1 s | To change the cap on the retransmission backoff. |
/// | `request_timeout` | 10 s | Requests should time out sooner, or [links are slow](super#slow-links). |
/// | `operations_max` | 1,024 | More clients are active at once. |
/// | `keys_max` | 65,536 | There are more keys, including tombstones. A replica holds up to members × this. |
/// | `key_bytes_max` | 1 KiB | Keys are longer. |
/// | `value_bytes_max` | 1 MiB, less key and overhead | Values are longer. |
/// | `checkpoint_bytes_min` | 1 MiB | To checkpoint a small state more or less often. |
///
/// ```
/// use stores::partial::{Config, ConfigError};
/// use stores::transport::NodeId;
/// let nodes = [1, 2, 3].map(NodeId);
/// let config = Config::new(NodeId(1), nodes, 1, 1).unwrap().keys_max(100).unwrap();
/// assert_eq!(config.members(), nodes);
/// let (id, field) = (NodeId(4), "keys_max");
/// assert_eq!(Config::new(id, nodes, 1, 1), Err(ConfigError::NotAMember { id }));
/// assert_eq!(config.keys_max(0), Err(ConfigError::ZeroLimit { field }));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config<Q> {
    id: NodeId,
    members: Vec<NodeId>,
    /// The index of this node in `members`.
    own_index: usize,
    pub(crate) quorums: Q,
    pub(crate) resend_after_ns: u64,
    pub(crate) resend_interval_max_ns: u64,
    pub(super) timeout_ns: u64,
    pub(crate) operations_max: usize,
    pub(crate) limits: Limits,
    /// The environment's size limit for a message or record.
    bytes_max: usize,
    pub(super) checkpoint_bytes_min: u64,
}

/// The limits of a replica.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Limits {
    pub(crate) keys_max: usize,
    pub(crate) key_bytes_max: usize,
    pub(crate) value_bytes_max: usize,
}

/// An invalid [`Config`].
///
/// ```
/// let error = stores::registers::ConfigError::ZeroLimit { field: "keys_max" };
/// assert_eq!(error.to_string(), "keys_max must be at least 1");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The node is not among the members.
    #[error("node {id} is not among the members")]
    NotAMember {
        /// The node.
        id: NodeId,
    },
    /// There are more members than a store supports.
    #[error("{count} members exceed the limit of {MEMBERS_MAX}")]
    TooManyMembers {
        /// The number of members.
        count: usize,
    },
    /// R or W of the partial store is not in 1..=N.
    #[error("{field} is {count}, but must be from 1 to the {members} members")]
    NotAQuorum {
        /// `read` or `write`.
        field: &'static str,
        /// Its value.
        count: usize,
        /// The number of members.
        members: usize,
    },
    /// A limit or a time is zero.
    #[error("{field} must be at least 1")]
    ZeroLimit {
        /// The field.
        field: &'static str,
    },
}

impl<Q> Config<Q> {
    /// Creates a configuration with the default settings. `members` must be sorted and distinct.
    pub(crate) fn with(id: NodeId, members: Vec<NodeId>, quorums: Q) -> Result<Self, ConfigError> {
        let Ok(own_index) = members.binary_search(&id) else {
            return Err(ConfigError::NotAMember { id });
        };
        if members.len() > MEMBERS_MAX {
            let count = members.len();
            return Err(ConfigError::TooManyMembers { count });
        }

        Ok(Self {
            id,
            members,
            own_index,
            quorums,
            resend_after_ns: 50_000_000,
            resend_interval_max_ns: 1_000_000_000,
            timeout_ns: 10_000_000_000,
            operations_max: 1_024,
            limits: DEFAULT_LIMITS,
            bytes_max: usize::MAX,
            checkpoint_bytes_min: 1 << 20,
        })
    }

    /// Sets the initial retransmission timeout, which doubles while a peer is silent. It need not
    /// allow for large values or [slow links](super#slow-links).
    ///
    /// # Errors
    ///
    /// The duration is zero.
    pub fn resend_after(mut self, wait: Duration) -> Result<Self, ConfigError> {
        self.resend_after_ns = positive_ns(wait, "resend_after")?;
        Ok(self)
    }

    /// Sets the maximum retransmission timeout. It is never less than `resend_after`.
    ///
    /// # Errors
    ///
    /// The duration is zero.
    pub fn resend_interval_max(mut self, wait: Duration) -> Result<Self, ConfigError> {
        self.resend_interval_max_ns = positive_ns(wait, "resend_interval_max")?;
        Ok(self)
    }

    /// Sets the timeout of an operation.
    ///
    /// # Errors
    ///
    /// The duration is zero.
    pub fn request_timeout(mut self, timeout: Duration) -> Result<Self, ConfigError> {
        self.timeout_ns = positive_ns(timeout, "request_timeout")?;
        Ok(self)
    }

    /// Sets the maximum number of concurrent client operations on this node. Further requests are
    /// rejected.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn operations_max(mut self, operations_max: usize) -> Result<Self, ConfigError> {
        self.operations_max = positive(operations_max, "operations_max")?;
        Ok(self)
    }

    /// Sets the number of keys, including tombstones, at which a replica stops admitting new ones.
    /// It still stores keys that other members admitted, up to members × this.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn keys_max(mut self, keys_max: usize) -> Result<Self, ConfigError> {
        self.limits.keys_max = positive(keys_max, "keys_max")?;
        Ok(self)
    }

    /// Sets the maximum key length in bytes.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn key_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.limits.key_bytes_max = positive(bytes_max, "key_bytes_max")?;
        Ok(self)
    }

    /// Sets the maximum value length in bytes.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn value_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.limits.value_bytes_max = positive(bytes_max, "value_bytes_max")?;
        Ok(self)
    }

    /// The maximum size of a message in bytes of `transport::codec::Bincode`. The codec's frame
    /// limit must be at least this.
    ///
    /// ```
    /// use stores::partial::Config;
    /// use stores::transport::NodeId;
    /// let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId), 2, 2).unwrap();
    /// assert_eq!(config.frame_bytes_max(), 1 << 20);
    /// ```
    #[must_use]
    pub const fn frame_bytes_max(&self) -> usize {
        let Limits { key_bytes_max, value_bytes_max, .. } = self.limits;
        let content = key_bytes_max.saturating_add(value_bytes_max);
        let bytes = content.saturating_add(OVERHEAD_BYTES);
        if bytes < self.bytes_max { bytes } else { self.bytes_max }
    }

    /// The maximum size of a record in bytes of `transport::codec::Bincode`.
    ///
    /// ```
    /// use stores::partial::Config;
    /// use stores::transport::NodeId;
    /// let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId), 2, 2).unwrap();
    /// assert!(config.record_bytes_max() <= 2 << 20);
    /// ```
    #[must_use]
    pub const fn record_bytes_max(&self) -> usize {
        // A page ends when it reaches the maximum message size.
        let page = self.frame_bytes_max().saturating_mul(2);
        let membership = OVERHEAD_BYTES + self.members.len() * MEMBER_BYTES_MAX;
        if page > membership { page } else { membership }
    }

    /// Sets the minimum log size that triggers a checkpoint. If the state is larger than this, its
    /// size is used as the threshold instead.
    #[must_use]
    pub const fn checkpoint_bytes_min(mut self, bytes_min: u64) -> Self {
        self.checkpoint_bytes_min = bytes_min;
        self
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// The members, in order.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Implements [`transport::Process::fit`] for a replica that holds these versions, by lowering
    /// [`frame_bytes_max`](Self::frame_bytes_max), which no message or record exceeds.
    pub(crate) fn fit<R>(
        &mut self,
        limits: &transport::Limits<R>,
        held: &Versions,
    ) -> Result<(), LimitError> {
        let bytes = self.frame_bytes_max();
        let bytes_max = limits.bytes_max();
        if bytes <= bytes_max {
            return Ok(());
        }

        let is_chosen = limits.is_chosen();
        let has_custom_value_limit = self.limits.value_bytes_max != DEFAULT_LIMITS.value_bytes_max;
        if bytes_max <= OVERHEAD_BYTES || is_chosen && has_custom_value_limit {
            return Err(LimitError { limit: "value_bytes_max", bytes, bytes_max });
        }
        let has_custom_key_limit = self.limits.key_bytes_max != DEFAULT_LIMITS.key_bytes_max;
        if is_chosen
            && has_custom_key_limit
            && self.limits.key_bytes_max > bytes_max - OVERHEAD_BYTES
        {
            return Err(LimitError { limit: "key_bytes_max", bytes, bytes_max });
        }

        // The log may come from an environment with a higher limit.
        let sizes = held.iter().map(|(key, version)| {
            key.len() + version.value.as_ref().map_or(0, |value| value.len())
        });
        if let Some(bytes) = sizes.max().filter(|bytes| *bytes > bytes_max) {
            return Err(LimitError { limit: "a stored key", bytes, bytes_max });
        }

        self.bytes_max = bytes_max;
        Ok(())
    }

    /// The limits of a request with a key of this length.
    pub(super) fn request_limits(&self, key_bytes: usize) -> Limits {
        let room = self.bytes_max.saturating_sub(OVERHEAD_BYTES);
        Limits {
            keys_max: self.limits.keys_max,
            key_bytes_max: self.limits.key_bytes_max.min(room),
            value_bytes_max: self.limits.value_bytes_max.min(room.saturating_sub(key_bytes)),
        }
    }

    /// Limits a backoff to the maximum retransmission timeout.
    pub(crate) fn capped_wait_ns(&self, wait_ns: u64) -> u64 {
        wait_ns.min(self.resend_interval_max_ns.max(self.resend_after_ns))
    }

    /// The index of a member.
    pub(crate) fn index_of(&self, node: NodeId) -> Option<usize> {
        self.members.binary_search(&node).ok()
    }

    /// The index of this node.
    pub(crate) const fn own_index(&self) -> usize {
        self.own_index
    }

    /// The length limit that a version exceeds, if any.
    pub(super) fn exceeded(&self, key: &Bytes, version: &Version) -> Option<&'static str> {
        let value = version.value.as_ref().map_or(0, |value| value.len());
        if key.len() > self.limits.key_bytes_max {
            Some("key_bytes_max")
        } else if value > self.limits.value_bytes_max {
            Some("value_bytes_max")
        } else {
            None
        }
    }

    /// Whether a member could have sent this version.
    pub(crate) fn is_valid(&self, key: &Bytes, version: &Version) -> bool {
        self.is_valid_timestamp(version.timestamp)
            && version.timestamp != Timestamp::ZERO
            && self.exceeded(key, version).is_none()
    }

    /// Whether a member can assign this timestamp, or it is that of an unwritten key.
    pub(crate) fn is_valid_timestamp(&self, timestamp: Timestamp) -> bool {
        let is_in_range = (1..=Timestamp::COUNTER_MAX).contains(&timestamp.counter);
        timestamp == Timestamp::ZERO || is_in_range && self.index_of(timestamp.node).is_some()
    }

    /// Returns a test for membership in this set.
    pub(crate) fn is_in(&self, members: Members) -> impl Fn(&NodeId) -> bool {
        move |node| {
            let index = self.index_of(*node);
            index.is_some_and(|index| members.contains(index))
        }
    }

    /// The other members, with their indices.
    pub(crate) fn others(&self) -> impl Iterator<Item = (usize, NodeId)> {
        let members = self.members.iter().copied().enumerate();
        members.filter(|&(index, _)| index != self.own_index)
    }
}

fn positive(value: usize, field: &'static str) -> Result<usize, ConfigError> {
    if value == 0 {
        return Err(ConfigError::ZeroLimit { field });
    }
    Ok(value)
}

pub(crate) fn positive_ns(duration: Duration, field: &'static str) -> Result<u64, ConfigError> {
    match u64::try_from(duration.as_nanos()) {
        Ok(0) => Err(ConfigError::ZeroLimit { field }),
        nanos => Ok(nanos.unwrap_or(u64::MAX)),
    }
}
