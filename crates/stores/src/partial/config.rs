//! Configuration of the partial store: N, R and W, read fan-out and read repair.

use alloc::vec::Vec;

use quorum::{QuorumSystem, Side};
use transport::NodeId;

use crate::registers::{self, ConfigError, Members};

/// The replicas to which a read is sent. Writes always go to all replicas.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub enum ReadFanout {
    /// All N replicas. The first R responses count, as in Dynamo.
    #[default]
    All,
    /// A random read quorum, built by adding uniformly chosen replicas. After `resend_after`, the
    /// read also goes to each other replica that replies to a probe.
    Quorum,
}

/// The validated configuration of one node: the [common settings](registers::Config), plus the
/// following.
///
/// | setting | default | when to change it |
/// |---|---|---|
/// | `read_fanout` | all | Reads should cost only R messages, at higher latency. |
/// | `read_repair` | on | Staleness is measured against a model without repair. |
/// | `wall_clock` | on | There is no usable wall clock, and each key is written by one node. |
/// | `request_timeout` | 10 s | Writes should be retransmitted through longer partitions. |
///
/// ```
/// use stores::partial::{Config, ConfigError};
/// use stores::transport::NodeId;
/// let nodes = [1, 2, 3].map(NodeId);
/// let config = Config::new(NodeId(1), nodes, 2, 2)?;
/// assert!(config.is_regular());
/// let field = "write";
/// let error = ConfigError::NotAQuorum { field, count: 4, members: 3 };
/// assert_eq!(Config::new(NodeId(1), nodes, 1, 4), Err(error));
/// # Ok::<(), ConfigError>(())
/// ```
pub type Config = registers::Config<OneRound>;

/// The quorum settings of the partial store, whose operations take one round trip.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct OneRound {
    rule: QuorumRule,
    pub(super) fanout: ReadFanout,
    pub(super) read_repair: bool,
    pub(super) wall_clock: bool,
}

/// The condition that completes an operation.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum QuorumRule {
    /// A number of responses from any replicas: R and W.
    Counts { read: usize, write: usize },
    /// The responses of a quorum.
    Quorums(QuorumSystem<NodeId>),
}

impl OneRound {
    const fn of(rule: QuorumRule) -> Self {
        Self { rule, fanout: ReadFanout::All, read_repair: true, wall_clock: true }
    }
}

impl Config {
    /// Creates a configuration with R = `read`, W = `write` and the default settings. Duplicate
    /// members count once.
    ///
    /// # Errors
    ///
    /// `id` is not a member, there are more than [`MEMBERS_MAX`](super::MEMBERS_MAX), or R or W is
    /// not from 1 to N.
    pub fn new(
        id: NodeId,
        members: impl IntoIterator<Item = NodeId>,
        read: usize,
        write: usize,
    ) -> Result<Self, ConfigError> {
        let mut members: Vec<NodeId> = members.into_iter().collect();
        members.sort_unstable();
        members.dedup();
        let quorums = OneRound::of(QuorumRule::Counts { read, write });
        let config = Self::with(id, members, quorums)?;

        let members = config.members().len();
        for (field, count) in [("read", read), ("write", write)] {
            if !(1..=members).contains(&count) {
                return Err(ConfigError::NotAQuorum { field, count, members });
            }
        }
        Ok(config)
    }

    /// Creates a configuration with the read and write quorums of a quorum system, and the default
    /// settings.
    ///
    /// # Errors
    ///
    /// `id` is not a member, or there are more than [`MEMBERS_MAX`](super::MEMBERS_MAX).
    ///
    /// ```
    /// use stores::partial::Config;
    /// use stores::quorum::QuorumSystem;
    /// use stores::transport::NodeId;
    /// // Reads take a row, writes one node of each.
    /// let quorums = QuorumSystem::grid([[NodeId(1), NodeId(2)], [NodeId(3), NodeId(4)]])?;
    /// let config = Config::on(NodeId(1), quorums)?;
    /// assert!(config.is_regular());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn on(id: NodeId, quorums: QuorumSystem<NodeId>) -> Result<Self, ConfigError> {
        let members = quorums.members().copied().collect();
        Self::with(id, members, OneRound::of(QuorumRule::Quorums(quorums)))
    }

    /// Sets the replicas to which a read is sent.
    #[must_use]
    pub const fn read_fanout(mut self, fanout: ReadFanout) -> Self {
        self.quorums.fanout = fanout;
        self
    }

    /// Sets whether a read sends the newest version to the replicas that responded with an older
    /// one.
    #[must_use]
    pub const fn read_repair(mut self, repairs: bool) -> Self {
        self.quorums.read_repair = repairs;
        self
    }

    /// Sets whether timestamps follow the wall clock. Otherwise they are Lamport clocks, and a
    /// write on a node that missed earlier writes can lose to them, however much later it is.
    #[must_use]
    pub const fn wall_clock(mut self, follows: bool) -> Self {
        self.quorums.wall_clock = follows;
        self
    }

    /// Whether read and write quorums intersect (R + W > N).
    #[must_use]
    pub fn is_regular(&self) -> bool {
        match &self.quorums.rule {
            // The sum cannot overflow, because both counts are at most 64.
            QuorumRule::Counts { read, write } => read + write > self.members().len(),
            QuorumRule::Quorums(_) => true,
        }
    }

    /// Whether these members form a read or a write quorum, depending on `side`.
    pub(super) fn is_quorum(&self, responded: Members, side: Side) -> bool {
        match (&self.quorums.rule, side) {
            (QuorumRule::Counts { read, .. }, Side::Read) => responded.len() >= *read,
            (QuorumRule::Counts { write, .. }, Side::Write) => responded.len() >= *write,
            (QuorumRule::Quorums(quorums), Side::Read) => {
                quorums.is_read_quorum(self.is_in(responded))
            }
            (QuorumRule::Quorums(quorums), Side::Write) => {
                quorums.is_write_quorum(self.is_in(responded))
            }
        }
    }
}
