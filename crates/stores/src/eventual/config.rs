//! Configuration of the eventual store: members, anti-entropy interval and limits.

use alloc::vec::Vec;
use core::time::Duration;

use transport::NodeId;

use super::Versions;
use super::fit::WriteLimits;
use super::formats::ValueKind;
use crate::purge;

/// The maximum cluster size. Every key has a counter for each member.
const MEMBERS_MAX: usize = 1_024;

/// An upper bound on the encoded size of an integer.
pub(super) const NUMBER_BYTES_MAX: usize = 9;
/// An upper bound on the size of a sibling without its value: a slot, a counter and a length.
pub(super) const DOT_BYTES_MAX: usize = 3 * NUMBER_BYTES_MAX;
/// An upper bound on the fixed overhead of a message, and on that of each key in it.
pub(super) const OVERHEAD_BYTES: usize = 64;

/// The validated configuration of one node.
///
/// [`Config::new`] sets the defaults below. Each setting has a builder method of the same name. The
/// limits on keys, siblings and values must be the same on all nodes.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `exchange_interval` | 1 s | To repair lost messages sooner, or to reduce idle traffic. Each wait is randomized up to 1.5 times this value. |
/// | `keys_max` | 65,536 | A node writes more keys, counting unpurged tombstones. A replica holds up to 2 × members × this, because a purged key may reappear once. |
/// | `siblings_max` | 64 | A key has more concurrent writers. A replica holds up to members × this. |
/// | `key_bytes_max` | 1 KiB | Keys are longer. |
/// | `value_bytes_max` | 1 MiB | Values are longer. |
/// | `page_keys_max` | 64 | To make repair messages smaller, or to speed up lagging replicas. |
/// | `page_bytes_max` | 1 MiB | The codec has a lower frame limit. A single key is never split. |
/// | `requests_max` | 65,536 | To limit the memory of responses that wait for the disk. |
/// | `checkpoint_bytes_min` | 64 KiB | To checkpoint a small state more or less often. |
/// | `checkpoint_changes` | none | Checkpoints should depend on the number of changes, and not on their size. |
/// | `purge_interval` | 10 s | Tombstones should go sooner, or in fewer batches. |
/// | `allow_empty_deletes` | off | Clients expect `Deleted` for a delete with an empty context. |
///
/// ```
/// use core::time::Duration;
/// use stores::eventual::Config;
/// use stores::transport::NodeId;
/// let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId))
///     .unwrap()
///     .exchange_interval(Duration::from_millis(100))
///     .unwrap();
/// assert_eq!(config.members().len(), 3);
/// assert!(Config::new(NodeId(4), [0, 1, 2].map(NodeId)).is_err());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config {
    id: NodeId,
    /// Sorted and distinct, so that all nodes assign the same slots.
    members: Vec<NodeId>,
    /// The index of `id` in `members`.
    slot: usize,
    /// The state of a key without any write. Its clock has one slot per member.
    unwritten: Versions,
    pub(super) exchange_interval_ns: u64,
    pub(super) keys_max: usize,
    pub(super) siblings_max: usize,
    pub(super) key_bytes_max: usize,
    pub(super) value_bytes_max: usize,
    pub(super) page_keys_max: usize,
    pub(super) page_bytes_max: usize,
    pub(super) requests_max: usize,
    pub(super) checkpoint_bytes_min: u64,
    pub(super) checkpoint_changes: Option<usize>,
    pub(super) purge_interval_ns: u64,
    pub(super) allows_empty_deletes: bool,
    /// `Crdts` exactly if this is part of the CRDT store's configuration.
    pub(super) values: ValueKind,
    /// The environment's size limit for a message or record; `usize::MAX` until `fit` is called.
    pub(super) bytes_max: usize,
    /// The local write limits, after they have been lowered to fit `bytes_max`; `None` until `fit`
    /// is called. Read them with [`write_limits`](Self::write_limits).
    pub(super) fitted: Option<WriteLimits>,
}

/// An invalid [`Config`].
///
/// ```
/// use stores::eventual::ConfigError;
/// let error = ConfigError::ZeroLimit { field: "keys_max" };
/// assert_eq!(error.to_string(), "keys_max must be at least 1");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The node is not among the members.
    #[error("{id} is not among the members")]
    NotAMember {
        /// The node.
        id: NodeId,
    },
    /// A member is listed twice.
    #[error("member {id} is listed twice")]
    RepeatedMember {
        /// The member.
        id: NodeId,
    },
    /// There are more members than a clock supports.
    #[error("{count} members, more than 1,024")]
    TooManyMembers {
        /// The number of members.
        count: usize,
    },
    /// A limit is zero.
    #[error("{field} must be at least 1")]
    ZeroLimit {
        /// The field.
        field: &'static str,
    },
}

impl Config {
    /// Creates a configuration with the defaults above. The membership is fixed, because each
    /// member has a slot in every version vector.
    ///
    /// # Errors
    ///
    /// `members` does not contain `id`, contains a duplicate, or has more than 1,024 nodes.
    pub fn new(id: NodeId, members: impl IntoIterator<Item = NodeId>) -> Result<Self, ConfigError> {
        let mut members: Vec<NodeId> = members.into_iter().collect();
        members.sort_unstable();
        if let Some([id, _]) = members.windows(2).find(|pair| matches!(pair, [a, b] if a == b)) {
            return Err(ConfigError::RepeatedMember { id: *id });
        }

        let count = members.len();
        if count > MEMBERS_MAX {
            return Err(ConfigError::TooManyMembers { count });
        }
        let unwritten = Versions::new(count).map_err(|_| ConfigError::TooManyMembers { count })?;

        let Ok(slot) = members.binary_search(&id) else {
            return Err(ConfigError::NotAMember { id });
        };

        Ok(Self {
            id,
            members,
            slot,
            unwritten,
            exchange_interval_ns: 1_000_000_000,
            keys_max: 65_536,
            siblings_max: 64,
            key_bytes_max: 1 << 10,
            value_bytes_max: 1 << 20,
            page_keys_max: 64,
            page_bytes_max: 1 << 20,
            requests_max: 65_536,
            checkpoint_bytes_min: 64 << 10,
            checkpoint_changes: None,
            purge_interval_ns: purge::INTERVAL_NS,
            allows_empty_deletes: false,
            values: ValueKind::Opaque,
            bytes_max: usize::MAX,
            fitted: None,
        })
    }

    /// Sets the interval between anti-entropy exchanges with a random peer.
    ///
    /// # Errors
    ///
    /// The interval is zero.
    pub fn exchange_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.exchange_interval_ns = positive_ns(interval, "exchange_interval")?;
        Ok(self)
    }

    /// Sets the maximum number of keys written by this node. Deleted keys count until they are
    /// [purged](Self::purge_interval). Keys written only by other nodes do not count.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn keys_max(mut self, keys_max: usize) -> Result<Self, ConfigError> {
        self.keys_max = positive(keys_max, "keys_max")?;
        Ok(self)
    }

    /// Sets the maximum number of siblings after a local write. Replication may add more.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn siblings_max(mut self, siblings_max: usize) -> Result<Self, ConfigError> {
        self.siblings_max = positive(siblings_max, "siblings_max")?;
        Ok(self)
    }

    /// Sets the maximum key length in bytes.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn key_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.key_bytes_max = positive(bytes_max, "key_bytes_max")?;
        Ok(self)
    }

    /// Sets the maximum value length in bytes. A local write is also rejected if the key's siblings
    /// would exceed it in total.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn value_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.value_bytes_max = positive(bytes_max, "value_bytes_max")?;
        Ok(self)
    }

    /// Sets the maximum number of keys in one repair message.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn page_keys_max(mut self, keys_max: usize) -> Result<Self, ConfigError> {
        self.page_keys_max = positive(keys_max, "page_keys_max")?;
        Ok(self)
    }

    /// Sets the maximum size of the keys and values in one repair message. A single larger key is
    /// sent alone.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn page_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.page_bytes_max = positive(bytes_max, "page_bytes_max")?;
        Ok(self)
    }

    /// Sets the maximum number of responses that wait for the disk. Further requests are rejected
    /// as overload. While more records than this are pending, incoming messages are dropped, and
    /// anti-entropy repairs them later.
    ///
    /// # Errors
    ///
    /// The limit is zero.
    pub fn requests_max(mut self, requests_max: usize) -> Result<Self, ConfigError> {
        self.requests_max = positive(requests_max, "requests_max")?;
        Ok(self)
    }

    /// Sets the minimum log size that triggers a checkpoint. If the state is larger than this, its
    /// size is used as the threshold instead.
    #[must_use]
    pub const fn checkpoint_bytes_min(mut self, bytes_min: u64) -> Self {
        self.checkpoint_bytes_min = bytes_min;
        self
    }

    /// Triggers checkpoints by the number of key changes, and not by their size. If the replica has
    /// more keys than this, the key count is used as the threshold instead.
    ///
    /// This suits only values of similar sizes: one large, busy value can make the log thousands of
    /// times larger than the state.
    ///
    /// # Errors
    ///
    /// `changes` is zero.
    pub fn checkpoint_changes(mut self, changes: usize) -> Result<Self, ConfigError> {
        self.checkpoint_changes = Some(positive(changes, "checkpoint_changes")?);
        Ok(self)
    }

    /// Sets the interval of the garbage collection of tombstones. A tombstone is purged after every
    /// member has stored it, so none is purged while a member is down.
    ///
    /// ```
    /// use core::time::Duration;
    /// use stores::eventual::Config;
    /// use stores::transport::NodeId;
    /// let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId)).unwrap();
    /// assert!(config.purge_interval(Duration::from_secs(1)).is_ok());
    /// ```
    ///
    /// # Errors
    ///
    /// The interval is zero.
    pub fn purge_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.purge_interval_ns = positive_ns(interval, "purge_interval")?;
        Ok(self)
    }

    /// Sets whether a delete with an empty context succeeds without effect when the key has a
    /// value. By default it is rejected with
    /// [`Refusal::EmptyContext`](super::Refusal::EmptyContext).
    #[must_use]
    pub const fn allow_empty_deletes(mut self, allows: bool) -> Self {
        self.allows_empty_deletes = allows;
        self
    }

    /// The maximum size of a message in bytes of `transport::codec::Bincode`. The codec's frame
    /// limit must be at least this. A key is sent with all its siblings, which may be
    /// `value_bytes_max` bytes per member.
    ///
    /// ```
    /// use stores::eventual::Config;
    /// use stores::transport::NodeId;
    /// let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId)).unwrap();
    /// let config = config.value_bytes_max(1 << 10).unwrap().page_bytes_max(4 << 10).unwrap();
    /// assert!(config.frame_bytes_max() < 16 << 10);
    /// ```
    #[must_use]
    pub fn frame_bytes_max(&self) -> usize {
        self.frame_bytes_with(self.write_limits().merged_bytes_max)
    }

    /// The maximum size of a message if each member contributes this many bytes to a key.
    pub(super) fn frame_bytes_with(&self, value_bytes: usize) -> usize {
        let members = self.members.len();
        let writes = self.write_limits();
        let siblings = members.saturating_mul(writes.siblings_max).saturating_mul(DOT_BYTES_MAX);
        let values = members.saturating_mul(value_bytes);
        let clock = members.saturating_mul(NUMBER_BYTES_MAX);
        let item = [values, siblings, clock, writes.key_bytes_max, OVERHEAD_BYTES];
        let item = item.into_iter().fold(0, usize::saturating_add);

        // A page ends when its estimated size reaches the limit. Small items can encode to twice
        // their estimate.
        item.max(self.page_bytes_max.saturating_mul(2)).saturating_add(OVERHEAD_BYTES)
    }

    /// The maximum size of a record in bytes of `transport::codec::Bincode`.
    ///
    /// ```
    /// use stores::eventual::Config;
    /// use stores::transport::NodeId;
    /// let config = Config::new(NodeId(0), [NodeId(0)]).unwrap();
    /// assert!(config.record_bytes_max() >= config.frame_bytes_max());
    /// ```
    #[must_use]
    pub fn record_bytes_max(&self) -> usize {
        let members = self.members.len().saturating_mul(NUMBER_BYTES_MAX);
        self.frame_bytes_max().saturating_add(members)
    }

    /// The ID of this node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// All members, sorted. Their indexes are the slots of every version vector.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// The index of this node among the members.
    ///
    /// ```
    /// # use stores::eventual::Config;
    /// # use stores::transport::NodeId;
    /// assert_eq!(Config::new(NodeId(7), [9, 7, 3].map(NodeId)).unwrap().slot(), 1);
    /// ```
    #[must_use]
    pub const fn slot(&self) -> usize {
        self.slot
    }

    /// The state of a key that this replica does not hold.
    pub(super) const fn unwritten(&self) -> &Versions {
        &self.unwritten
    }

    /// The peer at this index among the other members.
    pub(super) fn peer(&self, index: usize) -> Option<NodeId> {
        self.peers().nth(index)
    }

    /// The other members, in order.
    pub(super) fn peers(&self) -> impl Iterator<Item = NodeId> {
        let id = self.id;
        self.members.iter().copied().filter(move |&member| member != id)
    }

    pub(super) fn is_peer(&self, node: NodeId) -> bool {
        node != self.id && self.members.binary_search(&node).is_ok()
    }
}

fn positive(value: usize, field: &'static str) -> Result<usize, ConfigError> {
    if value == 0 {
        return Err(ConfigError::ZeroLimit { field });
    }
    Ok(value)
}

fn positive_ns(interval: Duration, field: &'static str) -> Result<u64, ConfigError> {
    match u64::try_from(interval.as_nanos()) {
        Ok(0) => Err(ConfigError::ZeroLimit { field }),
        nanos => Ok(nanos.unwrap_or(u64::MAX)),
    }
}
