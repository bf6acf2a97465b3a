//! The configuration of a replica.

use core::time::Duration;

/// The configuration of one node: its Raft configuration, and the machine in its initial state.
///
/// | setting | default | meaning |
/// |---|---|---|
/// | `request_timeout` | 4 s | the timeout of a [`Routed`](crate::Routed) request, excluding long steps |
/// | `resend_interval` | none | when a forwarded request that is safe to repeat is sent again |
/// | `requests_max` | 65,536 | the limit on open requests of a [`Routed`](crate::Routed) node, and on blocked requests |
/// | `window_bytes` | 8 MiB | how much a [`Routed`](crate::Routed) node has in flight before further requests wait |
/// | `reject_state_without_log` | only with a [`Database`](crate::Database) | whether a persistent state with an empty log keeps the node out of the cluster |
/// | `track_health` | no | whether a [`Routed`](crate::Routed) node tracks its readiness and alerts |
/// | `stay_learner` | no | whether the node is ready without a vote |
/// | `raise_version_on_request` | no | whether a new cluster version waits for a request |
/// | `snapshots` | 65,536 entries, 16 MiB | how much the log grows before a snapshot replaces it, and how far the machine may lag behind it |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config<M> {
    pub(crate) raft: raft_core::Config,
    pub(crate) machine: M,
    pub(crate) request_timeout: Duration,
    pub(crate) resend_interval: Option<Duration>,
    pub(crate) requests_max: usize,
    pub(crate) window_bytes: usize,
    pub(crate) snapshot_interval: LogSize,
    pub(crate) rejects_state_without_log: bool,
    pub(crate) tracks_health: bool,
    pub(crate) stays_learner: bool,
    pub(crate) raises_version_on_request: bool,
}

/// A threshold for a part of the log, which either of its two measures can reach.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct LogSize {
    pub(crate) entries: u64,
    /// The total [size](raft_core::Command::weight_bytes) of the commands.
    pub(crate) bytes: usize,
}

impl<M> Config<M> {
    /// Creates a configuration with the default settings.
    #[must_use]
    pub const fn new(raft: raft_core::Config, machine: M) -> Self {
        Self {
            raft,
            machine,
            request_timeout: Duration::from_secs(4),
            resend_interval: None,
            requests_max: 65_536,
            window_bytes: 8 << 20,
            snapshot_interval: LogSize { entries: 65_536, bytes: 16 << 20 },
            rejects_state_without_log: false,
            tracks_health: false,
            stays_learner: false,
            raises_version_on_request: false,
        }
    }

    /// The configuration of the Raft node.
    #[must_use]
    pub const fn raft(&self) -> &raft_core::Config {
        &self.raft
    }

    /// Replaces the machine, and keeps the settings.
    #[must_use]
    pub fn machine<N>(self, machine: N) -> Config<N> {
        Config {
            raft: self.raft,
            machine,
            request_timeout: self.request_timeout,
            resend_interval: self.resend_interval,
            requests_max: self.requests_max,
            window_bytes: self.window_bytes,
            snapshot_interval: self.snapshot_interval,
            rejects_state_without_log: self.rejects_state_without_log,
            tracks_health: self.tracks_health,
            stays_learner: self.stays_learner,
            raises_version_on_request: self.raises_version_on_request,
        }
    }

    /// Sets the request timeout, after which a request is rejected or ends as unknown. Time that
    /// the cluster spends in long steps does not count, up to twice the [step
    /// limit](transport::Context::step_limit). A request that was forwarded or proposed may finish
    /// later, while the [backlog](crate::docs::guide#overload) ahead of it moves.
    #[must_use]
    pub const fn request_timeout(mut self, request_timeout: Duration) -> Self {
        self.request_timeout = request_timeout;
        self
    }

    /// Sends a forwarded request again at this interval while it has no response, if it is
    /// [safe to repeat](crate::Machine::is_read). The reply to any copy completes it. Without this
    /// setting, a request whose message is lost waits for a leader change or its timeout.
    #[must_use]
    pub const fn resend_interval(mut self, interval: Duration) -> Self {
        self.resend_interval = Some(interval);
        self
    }

    /// Keeps a node out of the cluster if its log is empty and its machine has
    /// [applied](crate::Machine::applied) entries, as after a restore of the machine's files alone.
    /// This is recommended for a machine that persists itself.
    ///
    /// Without it, the node warns and follows a leader. If that leader has begun a new log, the
    /// node skips its first entries.
    #[must_use]
    pub const fn reject_state_without_log(mut self) -> Self {
        self.rejects_state_without_log = true;
        self
    }

    /// Makes a [`Routed`](crate::Routed) node track its [readiness](crate::Replica::readiness) and
    /// [alerts](crate::Replica::alerts). It costs one linearizable read a second.
    #[must_use]
    pub const fn track_health(mut self) -> Self {
        self.tracks_health = true;
        self
    }

    /// Makes the node [ready](crate::Replica::readiness) as a learner. Otherwise it must vote,
    /// because a rolling replacement waits for that.
    #[must_use]
    pub const fn stay_learner(mut self) -> Self {
        self.stays_learner = true;
        self
    }

    /// While this node leads, a new cluster version waits for
    /// [`ClusterChange::RaiseVersion`](crate::ClusterChange::RaiseVersion), so that all nodes can
    /// run a new build and still be rolled back. Set it on every node. A node that bootstraps a
    /// cluster has nothing to roll back to, and ignores this setting until its next start.
    #[must_use]
    pub const fn raise_version_on_request(mut self) -> Self {
        self.raises_version_on_request = true;
        self
    }

    /// Sets the maximum number of open requests per node. It applies separately to those of the
    /// node's clients, to those that its peers have forwarded, and to blocked ones.
    #[must_use]
    pub const fn requests_max(mut self, requests_max: usize) -> Self {
        self.requests_max = requests_max;
        self
    }

    /// Sets how many bytes of requests a follower has in flight. A leader has
    /// half as much again in its log. Further requests wait, and are rejected under
    /// [overload](crate::docs::guide#overload). One request of any size always fits. A follower that
    /// lacks more committed entries than the leader's log may hold is
    /// [behind](crate::docs::guide#results).
    ///
    /// A link should carry the window in a quarter of the request timeout. Raise it for long, fast
    /// links: a follower forwards one window in two round trips. Keep it below an eighth of the
    /// links' send queues.
    #[must_use]
    pub const fn window_bytes(mut self, bytes: usize) -> Self {
        self.window_bytes = bytes;
        self
    }

    /// Sets the number of log entries, or of their bytes, after which a snapshot is due. A snapshot
    /// also waits until the log has grown by the size of the last one, so that snapshots cost no
    /// more than the log.
    ///
    /// A node with more than this left to apply accepts no further commands from its leader, or
    /// holds requests if it leads, until it is within the limit again.
    #[must_use]
    pub const fn snapshots(mut self, entries: u64, bytes: usize) -> Self {
        self.snapshot_interval = LogSize { entries, bytes };
        self
    }
}
