//! The configuration of a replica.

use core::time::Duration;

/// One node: its Raft configuration, and the machine as it is before the first command.
///
/// | setting | default | meaning |
/// |---|---|---|
/// | `patience` | 4 s | how long a request of [`Routed`](crate::Routed) may take, apart from long steps |
/// | `requests_max` | 65,536 | how many requests a [`Routed`](crate::Routed) holds, and how many may wait for another state |
/// | `wait_for_initial_members` | no | whether the first start of a cluster needs all its members, instead of a majority |
/// | `snapshots` | 65,536 entries, 16 MiB | how much the log gains before a snapshot replaces it |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config<M> {
    pub(crate) raft: raft_core::Config,
    pub(crate) machine: M,
    pub(crate) patience: Duration,
    pub(crate) requests_max: usize,
    pub(crate) snapshots: (u64, usize),
    pub(crate) waits_for_initial_members: bool,
}

impl<M> Config<M> {
    /// A configuration with the defaults of the table above.
    #[must_use]
    pub const fn new(raft: raft_core::Config, machine: M) -> Self {
        Self {
            raft,
            machine,
            patience: Duration::from_secs(4),
            requests_max: 65_536,
            snapshots: (65_536, 16 << 20),
            waits_for_initial_members: false,
        }
    }

    /// The configuration of the Raft node.
    #[must_use]
    pub const fn raft(&self) -> &raft_core::Config {
        &self.raft
    }

    /// The same settings for another machine.
    #[must_use]
    pub fn machine<N>(self, machine: N) -> Config<N> {
        let Self { raft, patience, requests_max, snapshots, waits_for_initial_members, .. } = self;
        Config { raft, machine, patience, requests_max, snapshots, waits_for_initial_members }
    }

    /// How long a request may take before it is refused, or its fate reported as unknown. Time in which the cluster is busy with
    /// long steps does not count, up to twice the [step limit](transport::Context::step_limit).
    #[must_use]
    pub const fn patience(mut self, patience: Duration) -> Self {
        self.patience = patience;
        self
    }

    /// Lets a node with an empty log start only after it has reached every initial member once, or a member that has.
    /// Recommended; it has an effect in the crate `runtime`.
    ///
    /// Without it, a majority of new nodes founds a cluster even if another node of their list has the data of an older one. That
    /// node then exits and keeps its data directory, but clients see an empty service. With it, the new nodes exit instead.
    #[must_use]
    pub const fn wait_for_initial_members(mut self) -> Self {
        self.waits_for_initial_members = true;
        self
    }

    /// How many requests a node holds at most.
    #[must_use]
    pub const fn requests_max(mut self, requests_max: usize) -> Self {
        self.requests_max = requests_max;
        self
    }

    /// After how many entries of the log, or bytes of them, a snapshot is due that replaces them. It waits until the log
    /// has gained as much as the last snapshot had, so that snapshots cost no more than the log.
    #[must_use]
    pub const fn snapshots(mut self, entries: u64, bytes: usize) -> Self {
        self.snapshots = (entries, bytes);
        self
    }
}
