//! CRDT store configuration: the eventual store's settings, plus session limits.

use core::time::Duration;

use transport::NodeId;

use super::stability::QueryTiming;
use crate::eventual::formats::ValueKind;
use crate::eventual::{self, ConfigError};

/// How many times a waiting request queries the peers within `wait_max`.
const ATTEMPTS: u32 = 8;
/// The number of writes that triggers a confirmation round, in which a node checks that all peers
/// have stored them. The token of a busy session has about this many dependencies.
const BATCH_WRITES: usize = 16;

/// The configuration of one [`CrdtStore`](super::CrdtStore): an [`eventual::Config`] plus session
/// limits.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `wait_max` | 2 s | Clients should fail over sooner, or wait through longer partitions, or a value takes longer on its link. |
/// | `waiting_max` | 1,024 | More requests wait for missing versions on one node. |
/// | `session_keys_max` | 256 | Sessions should last longer while a member is down. A stored token counts towards `value_bytes_max`. Must be the same on all nodes. |
/// | `session_contexts_max` | 64 | A session touches more keys between a read and the update that is based on it, and should not have to read again. |
///
/// ```
/// use core::time::Duration;
/// use stores::eventual::{self, typed};
/// use stores::transport::NodeId;
///
/// let store = eventual::Config::new(NodeId(0), [0, 1, 2].map(NodeId))?;
/// let store = store.purge_interval(Duration::from_secs(60))?;
/// let config = typed::Config::from(store).wait_max(Duration::from_millis(500));
/// # Ok::<(), eventual::ConfigError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config {
    /// The settings of the underlying store, marked as holding CRDTs.
    pub(super) store: eventual::Config,
    pub(super) wait_max: Duration,
    pub(super) waiting_max: usize,
    pub(super) session_keys_max: usize,
    pub(super) session_contexts_max: usize,
}

impl Config {
    /// A configuration with all defaults.
    ///
    /// # Errors
    ///
    /// The same errors as [`eventual::Config::new`].
    pub fn new(id: NodeId, members: impl IntoIterator<Item = NodeId>) -> Result<Self, ConfigError> {
        eventual::Config::new(id, members).map(Self::from)
    }

    /// Sets how long a request may wait, either for the versions that its session token depends on,
    /// or until an oversized token has shrunk.
    #[must_use]
    pub const fn wait_max(mut self, wait_max: Duration) -> Self {
        self.wait_max = wait_max;
        self
    }

    /// Sets how many requests may wait at once, for versions or for an oversized token to shrink.
    /// With zero, a node that is behind rejects them immediately.
    #[must_use]
    pub const fn waiting_max(mut self, waiting_max: usize) -> Self {
        self.waiting_max = waiting_max;
        self
    }

    /// Sets the maximum number of keys that a token may depend on.
    #[must_use]
    pub const fn session_keys_max(mut self, keys_max: usize) -> Self {
        self.session_keys_max = keys_max;
        self
    }

    /// Sets the number of recent keys for which a token keeps the [read
    /// context](super#read-contexts). It keeps at least one.
    #[must_use]
    pub const fn session_contexts_max(mut self, keys_max: usize) -> Self {
        self.session_contexts_max = if keys_max == 0 { 1 } else { keys_max };
        self
    }

    /// The maximum size of a message in bytes of `transport::codec::Bincode`, if every member has
    /// written an [oversized value](super#size-limits). It matters for an event loop that does not
    /// call [`Process::fit`](transport::Process::fit).
    #[must_use]
    pub fn frame_bytes_max(&self) -> usize {
        self.store.frame_bytes_max()
    }

    /// The interval at which a waiting request is retried.
    pub(super) fn retry_interval(&self) -> Duration {
        (self.wait_max / ATTEMPTS).max(Duration::from_millis(1))
    }

    /// The timing of stability queries. A batch is full well before a token reaches its limit.
    pub(super) fn timing(&self) -> QueryTiming {
        QueryTiming {
            batch: BATCH_WRITES.min(self.session_keys_max / 2),
            delay: Duration::from_nanos(self.store.exchange_interval_ns) / ATTEMPTS,
            retry: self.retry_interval(),
        }
    }
}

impl From<eventual::Config> for Config {
    fn from(mut store: eventual::Config) -> Self {
        store.values = ValueKind::Crdts;
        Self {
            store,
            wait_max: Duration::from_secs(2),
            waiting_max: 1_024,
            session_keys_max: 256,
            session_contexts_max: 64,
        }
    }
}
