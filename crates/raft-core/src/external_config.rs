//! The settings of [`Config`] for external snapshots and for snapshot transfers.
//!
//! This is not a child of `config`, because rustdoc would then list these methods before
//! [`Config::new`].

use core::time::Duration;

use crate::config::nanos;
use crate::{Config, Position};

/// By default, a transfer keeps up with writes of up to an eighth of its own rate, within these
/// bounds on the retained entries.
const DELIVERED_BYTES_PER_LOG_BYTE: u64 = 8;
const TRANSFER_LOG_BYTES_MIN: u64 = 64 << 20;
const TRANSFER_LOG_BYTES_MAX: u64 = 1 << 30;

impl Config {
    /// Enables [external snapshots](crate::docs::external_snapshots): the application's database
    /// is the snapshot, and the node keeps no copy. Set it on all nodes or on none.
    ///
    /// `state` is the last entry that is durable in the database, or the default position for an
    /// empty one. It replaces [`last_applied`](Self::last_applied).
    ///
    /// ```
    /// use raft_core::transport::NodeId;
    /// use raft_core::{Config, Position};
    /// let config = Config::new(NodeId(1), [NodeId(1)])?.external_snapshots(Position::default());
    /// assert!(config.has_external_snapshots());
    /// # Ok::<(), raft_core::ConfigError>(())
    /// ```
    #[must_use]
    pub const fn external_snapshots(mut self, state: Position) -> Self {
        self.external_state = Some(state);
        self.last_applied = state.index;
        self
    }

    /// Sets how many bytes of compacted entries stay in memory for the receiver of a snapshot.
    ///
    /// With ordinary snapshots, the effective value is at least the size of the latest snapshot, and
    /// adds to [`kept_bytes_max`](Self::kept_bytes_max). If more is written during a transfer, the
    /// follower finishes it, and then gets a newer snapshot.
    ///
    /// With external snapshots, the effective value is at least `kept_bytes_max`, and applies to
    /// other responsive followers too. If more is written during a transfer, the node warns
    /// (`snapshot-transfer-outrun`) and starts that transfer again.
    ///
    /// The default is 64 MiB. Without this setting, an external transfer that advances retains up to
    /// an eighth of what it has delivered, if that is more, and at most 1 GiB.
    #[must_use]
    pub const fn transfer_log_bytes_max(mut self, bytes_max: usize) -> Self {
        self.transfer_log_bytes_max = Some(bytes_max);
        self
    }

    /// The limit of retained entries for a peer. `delivered_bytes` is what an advancing external
    /// transfer has delivered to it, or else 0.
    pub(crate) fn transfer_log_limit(&self, delivered_bytes: u64) -> usize {
        self.transfer_log_bytes_max.unwrap_or_else(|| {
            let bytes = delivered_bytes / DELIVERED_BYTES_PER_LOG_BYTE;
            bytes.clamp(TRANSFER_LOG_BYTES_MIN, TRANSFER_LOG_BYTES_MAX) as usize
        })
    }

    /// Sets how long a node retains a snapshot view and log entries for an unresponsive peer. The
    /// effective value is at least two election timeouts.
    ///
    /// With either kind of snapshot, it also limits the wait for a stalled catch-up, and for a
    /// congested leader: see
    /// [slow links](crate::docs::tuning#slow-links).
    #[must_use]
    pub fn snapshot_transfer_timeout(mut self, timeout: Duration) -> Self {
        self.transfer_timeout_ns = nanos(timeout);
        self
    }

    /// Whether [`external_snapshots`](Self::external_snapshots) is set.
    #[must_use]
    pub const fn has_external_snapshots(&self) -> bool {
        self.external_state.is_some()
    }
}

#[cfg(test)]
mod tests {
    use transport::NodeId;

    use super::*;

    #[test]
    fn default_limit_is_an_eighth_within_bounds() {
        let config = Config::new(NodeId(1), [NodeId(1)]).unwrap();
        let limits = [0, 1 << 30, u64::MAX].map(|bytes| config.transfer_log_limit(bytes));
        assert_eq!(limits, [64 << 20, 128 << 20, 1 << 30]);
    }
}
