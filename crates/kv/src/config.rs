//! Configuration: the Raft node, and the limits of the store.

/// A checked configuration of one node of the store.
///
/// | field | default | change it when |
/// |---|---|---|
/// | `sessions_max` | 4,096 | more clients are active at once. It must be equal on all nodes |
/// | `key_bytes_max` | 1 KiB | keys are longer. It must be equal on all nodes |
/// | `value_bytes_max` | 1 MiB | values are longer. It must be equal on all nodes |
/// | `snapshot_entries` | 65,536 | a restart should read less (lower), or snapshots cost too much (higher) |
/// | `snapshot_bytes` | 64 MiB | the same |
/// | `wait_for_initial_members` | no | all members are up at the first start: recommended |
///
/// ```
/// use kv::Config;
/// use transport::NodeId;
/// let raft = raft_core::Config::new(NodeId(1), [NodeId(1)]).unwrap();
/// let config = Config::new(raft).sessions_max(100).unwrap();
/// assert_eq!(config.raft().id(), NodeId(1));
/// assert!(config.sessions_max(0).is_err());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config {
    raft: raft_core::Config,
    pub(crate) limits: Limits,
    pub(crate) snapshots: Snapshots,
    pub(crate) waits_for_initial_members: bool,
}

/// How much of the log makes a new snapshot worth its cost.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Snapshots {
    pub(crate) entries: u64,
    pub(crate) bytes: usize,
}

/// The limits that must be equal on all nodes, because the results of commands depend on them.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Limits {
    pub(crate) sessions_max: usize,
    pub(crate) key_bytes_max: usize,
    pub(crate) value_bytes_max: usize,
}

impl Limits {
    pub(crate) const DEFAULT: Self =
        Self { sessions_max: 4_096, key_bytes_max: 1 << 10, value_bytes_max: 1 << 20 };
}

/// The reason why a configuration is not usable.
///
/// ```
/// let error = kv::ConfigError::ZeroLimit { field: "sessions_max" };
/// assert_eq!(error.to_string(), "sessions_max must be at least 1");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// A limit is zero.
    #[error("{field} must be at least 1")]
    ZeroLimit {
        /// The field.
        field: &'static str,
    },
}

impl Config {
    /// A configuration with the defaults of the table above.
    #[must_use]
    pub const fn new(raft: raft_core::Config) -> Self {
        Self {
            raft,
            limits: Limits::DEFAULT,
            snapshots: Snapshots { entries: 65_536, bytes: 64 << 20 },
            waits_for_initial_members: false,
        }
    }

    /// Lets a new node start only after it has reached every initial member: see
    /// [`replica::Config::wait_for_initial_members`].
    #[must_use]
    pub const fn wait_for_initial_members(mut self) -> Self {
        self.waits_for_initial_members = true;
        self
    }

    /// How many entries the log may gain before a snapshot replaces them. It also waits until the log has gained as many
    /// entries as the store has keys, so that snapshots cost no more than the log.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn snapshot_entries(mut self, entries: u64) -> Result<Self, ConfigError> {
        let field = "snapshot_entries";
        if entries == 0 {
            return Err(ConfigError::ZeroLimit { field });
        }
        self.snapshots.entries = entries;
        Ok(self)
    }

    /// How many bytes of commands the log may gain before a snapshot replaces them, or as many as the last snapshot had
    /// if that is more.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn snapshot_bytes(mut self, bytes: usize) -> Result<Self, ConfigError> {
        self.snapshots.bytes = positive(bytes, "snapshot_bytes")?;
        Ok(self)
    }

    /// The most open sessions. One more closes the least recently used one.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn sessions_max(mut self, sessions_max: usize) -> Result<Self, ConfigError> {
        self.limits.sessions_max = positive(sessions_max, "sessions_max")?;
        Ok(self)
    }

    /// The longest key, in bytes. A longer one is refused before it reaches the log.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn key_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.limits.key_bytes_max = positive(bytes_max, "key_bytes_max")?;
        Ok(self)
    }

    /// The longest value, in bytes. A longer one is refused before it reaches the log. The machine rejects an append
    /// whose result would be longer.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn value_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.limits.value_bytes_max = positive(bytes_max, "value_bytes_max")?;
        Ok(self)
    }

    /// The Raft node's configuration.
    #[must_use]
    pub const fn raft(&self) -> &raft_core::Config {
        &self.raft
    }
}

fn positive(value: usize, field: &'static str) -> Result<usize, ConfigError> {
    if value == 0 {
        return Err(ConfigError::ZeroLimit { field });
    }
    Ok(value)
}
