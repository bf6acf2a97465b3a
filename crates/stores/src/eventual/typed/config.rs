//! Configuration of the CRDT store: that of the eventual store, plus session limits.

use core::time::Duration;

use transport::NodeId;

use crate::eventual::{self, ConfigError};

/// The configuration of one [`CrdtStore`](super::CrdtStore): an [`eventual::Config`], and the
/// limits of sessions.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `wait_max` | 2 s | Clients should fail over sooner, or wait through longer partitions. |
/// | `waiting_max` | 1,024 | More requests wait for missing versions on one node. |
/// | `session_keys_max` | 256 | Sessions touch more keys. A stored token counts towards `value_bytes_max`. Must be the same on all nodes. |
///
/// ```
/// use core::time::Duration;
/// use stores::eventual::{self, typed};
/// use transport::NodeId;
///
/// let store = eventual::Config::new(NodeId(0), [0, 1, 2].map(NodeId))?;
/// let store = store.purge_interval(Duration::from_secs(60))?;
/// let config = typed::Config::from(store).wait_max(Duration::from_millis(500));
/// # Ok::<(), eventual::ConfigError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config {
    pub(super) store: eventual::Config,
    pub(super) wait_max: Duration,
    pub(super) waiting_max: usize,
    pub(super) session_keys_max: usize,
}

impl Config {
    /// A configuration with all defaults.
    ///
    /// # Errors
    ///
    /// Those of [`eventual::Config::new`].
    pub fn new(id: NodeId, members: impl IntoIterator<Item = NodeId>) -> Result<Self, ConfigError> {
        eventual::Config::new(id, members).map(Self::from)
    }

    /// Sets how long a request waits for the versions that its token names.
    #[must_use]
    pub const fn wait_max(mut self, wait_max: Duration) -> Self {
        self.wait_max = wait_max;
        self
    }

    /// Sets how many requests may wait for versions at once. With zero, a node that is behind
    /// rejects them immediately.
    #[must_use]
    pub const fn waiting_max(mut self, waiting_max: usize) -> Self {
        self.waiting_max = waiting_max;
        self
    }

    /// Sets how many keys a token may name.
    #[must_use]
    pub const fn session_keys_max(mut self, keys_max: usize) -> Self {
        self.session_keys_max = keys_max;
        self
    }
}

impl From<eventual::Config> for Config {
    fn from(store: eventual::Config) -> Self {
        Self { store, wait_max: Duration::from_secs(2), waiting_max: 1_024, session_keys_max: 256 }
    }
}
