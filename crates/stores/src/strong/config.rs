//! Configuration of the strong store: quorums, write-back, purges and storage loss.

use core::time::Duration;

use quorum::QuorumSystem;
use transport::{NodeId, weakness};

use crate::purge;
use crate::registers::{self, ConfigError, Members, positive_ns};

/// The validated configuration of one node: the [common settings](registers::Config), plus the
/// following.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `always_write_back` | off | Every read should have two phases, as in the paper. |
/// | `replaces_lost_disk` | off | This node has lost its storage. |
/// | `purge_interval` | 10 s | Tombstones should go sooner, or in fewer batches. |
///
/// ```
/// use stores::quorum::QuorumSystem;
/// use stores::strong::Config;
/// use stores::transport::NodeId;
/// let quorums = QuorumSystem::majority([1, 2, 3].map(NodeId))?;
/// let config = Config::new(NodeId(1), quorums)?.keys_max(100)?.always_write_back(true);
/// assert_eq!(config.members().len(), 3);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub type Config = registers::Config<Intersecting>;

/// The settings of the strong store, whose read and write quorums intersect.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Intersecting {
    system: QuorumSystem<NodeId>,
    pub(super) always_write_back: bool,
    pub(super) purge_interval_ns: u64,
    pub(super) replaces_lost_disk: bool,
}

impl Config {
    /// Creates a configuration with the default settings.
    ///
    /// # Errors
    ///
    /// `id` is not a member of `quorums`, or there are more than
    /// [`MEMBERS_MAX`](super::MEMBERS_MAX).
    pub fn new(id: NodeId, quorums: QuorumSystem<NodeId>) -> Result<Self, ConfigError> {
        let members = quorums.members().copied().collect();
        let quorums = Intersecting {
            system: quorums,
            always_write_back: false,
            purge_interval_ns: purge::INTERVAL_NS,
            replaces_lost_disk: false,
        };
        Self::with(id, members, quorums)
    }

    /// Sets whether a read sends its result to every member, including those that already hold it.
    #[must_use]
    pub const fn always_write_back(mut self, always: bool) -> Self {
        self.quorums.always_write_back = always;
        self
    }

    /// Sets the interval of the garbage collection of tombstones. A tombstone is purged after every
    /// member has stored it, so none is purged while a member is down.
    ///
    /// # Errors
    ///
    /// The interval is zero.
    pub fn purge_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.quorums.purge_interval_ns = positive_ns(interval, "purge_interval")?;
        Ok(self)
    }

    /// Declares that an empty log means lost storage, not a new node.
    ///
    /// Without this setting, such a node stays out of an existing cluster. With it, the node
    /// participates once every other member has sent its versions. Until then it rejects requests
    /// with [`Refusal::Rejoining`](super::Refusal::Rejoining). A node with records rejoins only
    /// if it has detected a loss itself, so the setting can stay on. Do not set it in a new cluster,
    /// which would then never be founded.
    ///
    /// ```
    /// use stores::quorum::QuorumSystem;
    /// use stores::strong::{Config, Event, Request, Store};
    /// use stores::transport::cluster::Cluster;
    /// use stores::transport::{NodeId, RequestId};
    /// let nodes = [1, 2, 3].map(NodeId);
    /// let quorums = QuorumSystem::majority(nodes)?;
    /// // Node 3 has a new disk.
    /// let config = |id| Config::new(id, quorums.clone()).unwrap().replaces_lost_disk(id == nodes[2]);
    /// let mut cluster = Cluster::<Store>::new(nodes, config).start()?;
    /// cluster.settle()?;
    /// cluster.request(nodes[2], Request::Read { id: RequestId(1), key: "x".into() })?;
    /// cluster.settle()?;
    /// assert!(matches!(cluster.events(nodes[2]), [Event::Read { .. }]));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub const fn replaces_lost_disk(mut self, is_lost: bool) -> Self {
        self.quorums.replaces_lost_disk = is_lost;
        self
    }

    /// The quorum system.
    #[must_use]
    pub const fn quorums(&self) -> &QuorumSystem<NodeId> {
        &self.quorums.system
    }
}

impl Members {
    /// Adds one member, for the injected bugs that accept an incomplete quorum.
    fn with_extra_member(mut self) -> Self {
        let missing = (0..64).find(|&index| !self.contains(index));
        missing.into_iter().for_each(|index| self.insert(index));
        self
    }

    pub(super) fn is_read_quorum(self, config: &Config) -> bool {
        if weakness("abd-read-quorum-one-short") {
            return config.quorums().is_read_quorum(config.is_in(self.with_extra_member()));
        }
        config.quorums().is_read_quorum(config.is_in(self))
    }

    pub(super) fn is_write_quorum(self, config: &Config) -> bool {
        if weakness("abd-write-quorum-one-short") {
            return config.quorums().is_write_quorum(config.is_in(self.with_extra_member()));
        }
        config.quorums().is_write_quorum(config.is_in(self))
    }

    /// Whether a write quorum is possible without the members of this set.
    pub(super) fn leaves_write_quorum(self, config: &Config) -> bool {
        Self::ALL.without(self).is_write_quorum(config)
    }
}
