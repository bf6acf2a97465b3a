//! Configuration: the members, the interval of comparisons, and the limits.

use alloc::vec::Vec;
use core::time::Duration;

use transport::NodeId;

/// The most members. Every key has a clock with a counter for each.
const MEMBERS_MAX: usize = 1_024;

/// The most bytes of an encoded number, of a sibling besides its value, and of a message besides its keys.
const NUMBER_BYTES_MAX: usize = 9;
const DOT_BYTES_MAX: usize = 3 * NUMBER_BYTES_MAX;
const OVERHEAD_BYTES: usize = 64;

/// A checked configuration of one node.
///
/// [`Config::new`] sets usable defaults, and the methods with the names of the fields change them.
///
/// | field | default | change it when |
/// |---|---|---|
/// | `exchange_interval` | 1 s | replicas must find lost messages sooner, or idle traffic matters. Each wait is drawn between this and half as much again |
/// | `keys_max` | 65,536 | a node writes more keys. Deleted ones count until a purge drops them. A replica holds up to twice members × this, because a dropped one may return once. Equal on all nodes |
/// | `siblings_max` | 64 | more concurrent writers use one key. A replica holds up to members × this. Equal on all nodes |
/// | `key_bytes_max` | 1 KiB | keys are longer. Equal on all nodes |
/// | `value_bytes_max` | 1 MiB | values are longer. Equal on all nodes |
/// | `page_keys_max` | 64 | repair messages must be smaller, or replicas lag far |
/// | `page_bytes_max` | 1 MiB | the codec's frame limit is lower. A single key still travels whole |
/// | `requests_max` | 65,536 | memory for answers that wait for the disk must be smaller |
/// | `checkpoint_changes` | 1,024 | the log must be shorter. The next checkpoint waits for this many changed keys, or as many as there are keys |
/// | `purge_interval` | never | keys are deleted and new ones follow. Set it on every node or on none |
/// | `allow_empty_deletes` | no | clients expect `Deleted` for a delete with an empty context, which removes nothing |
///
/// ```
/// use core::time::Duration;
/// use stores::eventual::Config;
/// use transport::NodeId;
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
    members: Vec<NodeId>,
    slot: usize,
    pub(super) exchange_interval_ns: u64,
    pub(super) keys_max: usize,
    pub(super) siblings_max: usize,
    pub(super) key_bytes_max: usize,
    pub(super) value_bytes_max: usize,
    pub(super) page_keys_max: usize,
    pub(super) page_bytes_max: usize,
    pub(super) requests_max: usize,
    pub(super) checkpoint_changes: usize,
    pub(super) purge_interval_ns: Option<u64>,
    pub(super) allows_empty_deletes: bool,
}

/// The reason why a configuration is not usable.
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
    /// A member is named twice.
    #[error("{id} is named twice")]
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
    /// A configuration with the defaults of the table above.
    ///
    /// The members of a cluster are fixed, because each has a slot in every clock.
    ///
    /// # Errors
    ///
    /// `id` is not among `members`, one of them is named twice, or there are more than 1,024.
    pub fn new(id: NodeId, members: impl IntoIterator<Item = NodeId>) -> Result<Self, ConfigError> {
        let mut members: Vec<NodeId> = members.into_iter().collect();
        members.sort_unstable();
        if let Some([id, _]) = members.windows(2).find(|pair| matches!(pair, [a, b] if a == b)) {
            return Err(ConfigError::RepeatedMember { id: *id });
        }
        if members.len() > MEMBERS_MAX {
            let count = members.len();
            return Err(ConfigError::TooManyMembers { count });
        }
        let Ok(slot) = members.binary_search(&id) else {
            return Err(ConfigError::NotAMember { id });
        };
        Ok(Self {
            id,
            members,
            slot,
            exchange_interval_ns: 1_000_000_000,
            keys_max: 65_536,
            siblings_max: 64,
            key_bytes_max: 1 << 10,
            value_bytes_max: 1 << 20,
            page_keys_max: 64,
            page_bytes_max: 1 << 20,
            requests_max: 65_536,
            checkpoint_changes: 1_024,
            purge_interval_ns: None,
            allows_empty_deletes: false,
        })
    }

    /// The interval at which this node compares its replica with that of a peer.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn exchange_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.exchange_interval_ns = positive_ns(interval, "exchange_interval")?;
        Ok(self)
    }

    /// The most keys that this node may have written. Deleted keys count until a [purge](Self::purge_interval) drops them.
    /// Keys written by other nodes do not count, and a replica accepts all of them.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn keys_max(mut self, keys_max: usize) -> Result<Self, ConfigError> {
        self.keys_max = positive(keys_max, "keys_max")?;
        Ok(self)
    }

    /// The most siblings that a local write may leave. Replication may add more, and they stay.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn siblings_max(mut self, siblings_max: usize) -> Result<Self, ConfigError> {
        self.siblings_max = positive(siblings_max, "siblings_max")?;
        Ok(self)
    }

    /// The longest key, in bytes.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn key_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.key_bytes_max = positive(bytes_max, "key_bytes_max")?;
        Ok(self)
    }

    /// The longest value, in bytes. A local write is refused if the key's siblings together would exceed it.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn value_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.value_bytes_max = positive(bytes_max, "value_bytes_max")?;
        Ok(self)
    }

    /// The most keys in one repair message.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn page_keys_max(mut self, keys_max: usize) -> Result<Self, ConfigError> {
        self.page_keys_max = positive(keys_max, "page_keys_max")?;
        Ok(self)
    }

    /// The most bytes of keys and values in one repair message. A single larger key is sent alone.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn page_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.page_bytes_max = positive(bytes_max, "page_bytes_max")?;
        Ok(self)
    }

    /// The most answers that may wait for the disk. Further requests are refused as overload. Messages that arrive
    /// while as many records wait are dropped, and repair sends their content again.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn requests_max(mut self, requests_max: usize) -> Result<Self, ConfigError> {
        self.requests_max = positive(requests_max, "requests_max")?;
        Ok(self)
    }

    /// The number of changed keys after which a checkpoint replaces the log. If there are more keys than that, the
    /// number of keys applies.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn checkpoint_changes(mut self, changes: usize) -> Result<Self, ConfigError> {
        self.checkpoint_changes = positive(changes, "checkpoint_changes")?;
        Ok(self)
    }

    /// The interval at which deleted keys are dropped, after every member has seen their deletion. While a member is away
    /// none is dropped. Without an interval, deleted keys are kept for ever.
    ///
    /// ```
    /// use core::time::Duration;
    /// use stores::eventual::Config;
    /// use transport::NodeId;
    /// let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId)).unwrap();
    /// assert!(config.purge_interval(Duration::from_secs(1)).is_ok());
    /// ```
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn purge_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.purge_interval_ns = Some(positive_ns(interval, "purge_interval")?);
        Ok(self)
    }

    /// Sets whether a delete with an empty context succeeds without effect when the key has a value. By default it is
    /// refused with [`Refusal::EmptyContext`](super::Refusal::EmptyContext).
    #[must_use]
    pub const fn allow_empty_deletes(mut self, allows: bool) -> Self {
        self.allows_empty_deletes = allows;
        self
    }

    /// The most bytes of one message in the encoding of `transport::Bincode`: the least frame limit of the codec. A key travels
    /// with all its siblings, and each member may have accepted `value_bytes_max` bytes of them.
    ///
    /// ```
    /// use stores::eventual::Config;
    /// use transport::NodeId;
    /// let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId)).unwrap();
    /// let config = config.value_bytes_max(1 << 10).unwrap().page_bytes_max(4 << 10).unwrap();
    /// assert!(config.frame_bytes_max() < 16 << 10);
    /// ```
    #[must_use]
    pub fn frame_bytes_max(&self) -> usize {
        let members = self.members.len();
        let siblings = members.saturating_mul(self.siblings_max).saturating_mul(DOT_BYTES_MAX);
        let values = members.saturating_mul(self.value_bytes_max);
        let clock = members.saturating_mul(NUMBER_BYTES_MAX);
        let item = [values, siblings, clock, self.key_bytes_max, OVERHEAD_BYTES];
        let item = item.into_iter().fold(0, usize::saturating_add);
        // A page is closed when its approximate weight reaches the limit. Small items weigh up to twice that.
        item.max(self.page_bytes_max.saturating_mul(2)).saturating_add(OVERHEAD_BYTES)
    }

    /// The most bytes of one record in the encoding of `transport::Bincode`.
    ///
    /// ```
    /// use stores::eventual::Config;
    /// use transport::NodeId;
    /// let config = Config::new(NodeId(0), [NodeId(0)]).unwrap();
    /// assert!(config.record_bytes_max() >= config.frame_bytes_max());
    /// ```
    #[must_use]
    pub fn record_bytes_max(&self) -> usize {
        let members = self.members.len().saturating_mul(NUMBER_BYTES_MAX);
        self.frame_bytes_max().saturating_add(members)
    }

    /// This node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// All members, this node included, in order: the slots of every clock.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// The index of this node among the members.
    ///
    /// ```
    /// # use stores::eventual::Config;
    /// # use transport::NodeId;
    /// assert_eq!(Config::new(NodeId(7), [9, 7, 3].map(NodeId)).unwrap().slot(), 1);
    /// ```
    #[must_use]
    pub const fn slot(&self) -> usize {
        self.slot
    }

    /// The `number`th of the other members.
    pub(super) fn peer(&self, number: usize) -> Option<NodeId> {
        self.peers().nth(number)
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
