//! The settings of [`Config`] for external snapshots and for snapshot transfers.
//!
//! This is not a child of `config`, because rustdoc would then list these methods before
//! [`Config::new`].

use core::time::Duration;

use crate::config::nanos;
use crate::{Config, Position};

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

    /// Starts a new cluster from an existing database: the log begins after the position given to
    /// [`external_snapshots`](Self::external_snapshots). Its term and index must be at least 1.
    ///
    /// This node must be the only initial voter. The others [join](Self::joining), and receive the
    /// state as a snapshot. The setting has no effect on a node with records. Remove it after the
    /// first start, or a node that loses its log starts a second cluster.
    ///
    /// ```
    /// use raft_core::transport::{NodeId, Recover};
    /// use raft_core::{Config, Index, Position, Raft, Term};
    /// let state = Position { term: Term(1), index: Index(1) };
    /// let config = Config::new(NodeId(1), [NodeId(1)])?.allow_membership_changes();
    /// let raft = Raft::<u64>::recover(&config.external_snapshots(state).import_state(), vec![])?;
    /// assert_eq!(raft.log().base(), state);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub const fn import_state(mut self) -> Self {
        self.imports_state = true;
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
    #[must_use]
    pub const fn transfer_log_bytes_max(mut self, bytes_max: usize) -> Self {
        self.transfer_log_bytes_max = bytes_max;
        self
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
