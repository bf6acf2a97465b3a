//! Configuration: the Raft node, size limits and snapshot thresholds.

/// The validated configuration of one node of the store.
///
/// A command gets the limits of the leader that accepts it, so a change affects no earlier result.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `sessions_max` | 4,096 | More clients are active at once. |
/// | `key_bytes_max` | 1 KiB | Keys are longer. |
/// | `value_bytes_max` | 1 MiB | Values are longer. |
/// | `snapshot_entries` | 65,536 | Lower it for faster restarts, or raise it for fewer snapshots. |
/// | `snapshot_bytes` | 64 MiB | As for `snapshot_entries`. |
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
}

/// How much the log must grow to trigger a snapshot.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Snapshots {
    pub(crate) entries: u64,
    pub(crate) bytes: usize,
}

/// The limits on which the results of commands depend.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Limits {
    pub(crate) sessions_max: usize,
    pub(crate) key_bytes_max: usize,
    pub(crate) value_bytes_max: usize,
}

impl Limits {
    pub(crate) const DEFAULT: Self =
        Self { sessions_max: 4_096, key_bytes_max: 1 << 10, value_bytes_max: 1 << 20 };

    /// The limits for an operation whose sizes the leader has checked.
    pub(crate) const NONE: Self =
        Self { sessions_max: usize::MAX, key_bytes_max: usize::MAX, value_bytes_max: usize::MAX };
}

/// An invalid [`Config`].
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
    /// Creates a configuration with the defaults above.
    #[must_use]
    pub const fn new(raft: raft_core::Config) -> Self {
        Self {
            raft,
            limits: Limits::DEFAULT,
            snapshots: Snapshots { entries: 65_536, bytes: 64 << 20 },
        }
    }

    /// Sets the number of log entries that triggers a snapshot. The number of keys applies instead
    /// if it is larger, so that snapshots cost no more than the log.
    ///
    /// # Errors
    ///
    /// `entries` is zero.
    pub fn snapshot_entries(mut self, entries: u64) -> Result<Self, ConfigError> {
        let field = "snapshot_entries";
        if entries == 0 {
            return Err(ConfigError::ZeroLimit { field });
        }
        self.snapshots.entries = entries;
        Ok(self)
    }

    /// Sets the total command size, in bytes, that triggers a snapshot. The size of the last
    /// snapshot applies instead if it is larger.
    ///
    /// # Errors
    ///
    /// `bytes` is zero.
    pub fn snapshot_bytes(mut self, bytes: usize) -> Result<Self, ConfigError> {
        self.snapshots.bytes = positive(bytes, "snapshot_bytes")?;
        Ok(self)
    }

    /// Sets the maximum number of open sessions. Opening another evicts the least recently used.
    ///
    /// # Errors
    ///
    /// `sessions_max` is zero.
    pub fn sessions_max(mut self, sessions_max: usize) -> Result<Self, ConfigError> {
        self.limits.sessions_max = positive(sessions_max, "sessions_max")?;
        Ok(self)
    }

    /// Sets the maximum key length in bytes. A longer key is rejected before it reaches the log.
    ///
    /// # Errors
    ///
    /// `bytes_max` is zero.
    pub fn key_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.limits.key_bytes_max = positive(bytes_max, "key_bytes_max")?;
        Ok(self)
    }

    /// Sets the maximum value length in bytes. A longer value is rejected before it reaches the
    /// log, and an append that would exceed the limit is rejected when it is applied.
    ///
    /// # Errors
    ///
    /// `bytes_max` is zero.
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
