//! Configuration: who votes, which votes are enough, how long to wait, how much to hold.
//!
//! # Which quorum for what
//!
//! The paper says "majority" everywhere, and needs only that certain ones meet (Howard, Malkhi and
//! Spiegelman, *Flexible Paxos*, 2016). With a quorum system each use says which of the two kinds it
//! needs:
//!
//! | use | quorum | because |
//! |---|---|---|
//! | votes of an election (§5.2) | read | it must meet every quorum that committed an entry: one of its voters then holds the entry, and denies its vote to a log without it (leader completeness, §5.4.3) |
//! | pre-votes (dissertation §9.6) | read | they ask whether an election would succeed |
//! | copies that commit an entry (§5.3, §5.4.2) | write | every later election must meet it |
//! | answers to a read round (dissertation §6.4) | write | whoever answers has not voted in a newer term yet. A newer leader needs a read quorum, so the vote of one who answered, so it is elected only after the read was asked |
//! | quorum check (dissertation §6.2) | write | a leader that hears less can neither commit nor serve a read |
//!
//! Two read quorums must meet each other as well: both could otherwise elect in one term, each voter
//! voting once (election safety, §5.2). [`Config::quorums`] refuses a system in which they do not.
//! Two write quorums need not meet: one term has one leader, and terms meet through elections.

use alloc::vec::Vec;
use core::time::Duration;

use quorum::{QuorumError, QuorumSystem};
use transport::{LimitError, Limits, NodeId};

use crate::{Index, Members};

pub(crate) mod error;
pub use error::ConfigError;
use error::VOTERS_MAX;

const COMMAND_BYTES_MAX: usize = 64 << 20;
const APPEND_BYTES_MAX: usize = 1 << 20;
/// The most bytes of a message or record besides its commands.
pub(crate) const OVERHEAD_BYTES: usize =
    crate::batch::MESSAGE_BYTES + crate::members::MEMBERS_BYTES;

/// A checked configuration of one node.
///
/// Made by [`Config::new`] with usable defaults, changed by the methods named like its fields.
///
/// | field | default | change it when |
/// |---|---|---|
/// | `quorums` | a majority of the voters | some voters are more dependable, or commits should be cheaper than elections. It must be equal on all nodes |
/// | `election_timeout` | 150 ms | a network round trip and a disk sync are together not well below it. Drawn between this and twice this |
/// | `heartbeat_interval` | 30 ms | idle traffic matters; keep it below a third of the election timeout |
/// | `append_entries_max` | 1,024 | a message must stay smaller |
/// | `append_bytes_max` | 1 MiB, or what fits into a frame | messages must stay smaller |
/// | `command_bytes_max` | 64 MiB, or what fits into a frame | clients should be refused earlier. A command above `append_bytes_max` travels alone |
/// | `appends_in_flight_max` | 64 | round trips are long: raise it |
/// | `open_bytes_max` | 64 MiB | memory for proposals that wait for a disk or a quorum must be smaller |
/// | `requests_max` | 65,536 | memory for waiting requests must be smaller |
/// | `fate_patience` | 10 s | clients give up earlier on a request whose leader was deposed |
/// | `disk_patience` | 5 s | a leader should leave office earlier when its own disk hangs |
/// | `kept_bytes_max` | 16 MiB | followers are often further behind than that: they then need a snapshot |
/// | `election_delay` | 0 | this node should lead only if no other one can |
/// | `last_applied` | none | the application keeps its state in a database of its own |
/// | `members_change` | no | voters are added, removed or replaced while the cluster runs |
/// | `follower_reads` | no | followers should serve reads |
/// | `lease_reads` | no | reads should cost no round trip, and the clocks are known to be good enough |
///
/// ```
/// use core::time::Duration;
/// use raft_core::Config;
/// use transport::NodeId;
/// let config = Config::new(NodeId(1), [1, 2, 3].map(NodeId))
///     .unwrap()
///     .election_timeout(Duration::from_millis(300))
///     .unwrap();
/// assert!(config.quorum_system().is_write_quorum(|id| id.0 < 3));
/// assert!(Config::new(NodeId(4), [1, 2, 3].map(NodeId)).is_err());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Config {
    id: NodeId,
    voters: Vec<NodeId>,
    /// Its members are the voters, in the same order: a member's place is the voter's slot.
    quorums: QuorumSystem<NodeId>,
    pub(crate) election_timeout_ns: u64,
    pub(crate) heartbeat_interval_ns: u64,
    pub(crate) append_entries_max: usize,
    pub(crate) append_bytes_max: usize,
    pub(crate) appends_in_flight_max: usize,
    pub(crate) requests_max: usize,
    pub(crate) fate_patience_ns: u64,
    pub(crate) command_bytes_max: usize,
    pub(crate) open_bytes_max: usize,
    pub(crate) disk_patience_ns: u64,
    pub(crate) kept_bytes_max: usize,
    pub(crate) election_delay_ns: u64,
    pub(crate) last_applied: Index,
    /// Changes of the members are allowed, so a member may be unknown here.
    pub(crate) is_open: bool,
    /// The node learns its members from the log.
    is_joining: bool,
    pub(crate) follower_reads: bool,
    /// How long after a round began its leader still leads, on the leader's clock.
    pub(crate) lease_ns: Option<u64>,
    lease_drift_per_mille: u32,
}

impl Config {
    /// A configuration with the defaults of the table above: a majority elects and commits.
    ///
    /// # Errors
    ///
    /// `id` is not among `voters`, one of them is named twice, or there are more than 64.
    pub fn new(id: NodeId, voters: impl IntoIterator<Item = NodeId>) -> Result<Self, ConfigError> {
        let mut voters: Vec<NodeId> = voters.into_iter().collect();
        voters.sort_unstable();
        let count = voters.len();
        let quorums = QuorumSystem::majority(voters.iter().copied());
        let quorums = quorums.map_err(|error| match error {
            QuorumError::Repeated { node } => ConfigError::RepeatedVoter { id: node },
            QuorumError::NoMembers => ConfigError::NotAVoter { id },
            _ => ConfigError::TooManyVoters { count },
        })?;
        if count > VOTERS_MAX {
            return Err(ConfigError::TooManyVoters { count });
        }
        if voters.binary_search(&id).is_err() {
            return Err(ConfigError::NotAVoter { id });
        }
        Ok(Self {
            id,
            voters,
            quorums,
            election_timeout_ns: 150_000_000,
            heartbeat_interval_ns: 30_000_000,
            append_entries_max: 1_024,
            append_bytes_max: APPEND_BYTES_MAX,
            appends_in_flight_max: 64,
            requests_max: 65_536,
            fate_patience_ns: 10_000_000_000,
            command_bytes_max: COMMAND_BYTES_MAX,
            open_bytes_max: 64 << 20,
            disk_patience_ns: 5_000_000_000,
            kept_bytes_max: 16 << 20,
            election_delay_ns: 0,
            last_applied: Index(0),
            is_open: false,
            is_joining: false,
            follower_reads: false,
            lease_ns: None,
            lease_drift_per_mille: 0,
        })
    }

    /// The last entry in the state of the application, if that survives a restart by itself. The node hands over no
    /// command of this entry and those before it.
    ///
    /// Write the index and the state in one transaction. The state may be older than the newest snapshot:
    /// [`Event::Restore`](crate::Event::Restore) then replaces it as a whole, and the new index counts from
    /// `is_last` on.
    ///
    /// It may also be ahead of the log on this node's disk. The node then follows a leader, but neither campaigns nor votes for a
    /// log that ends before `index`. So a restored database beside an empty log founds no cluster: the node warns
    /// (`state-ahead-of-log`), and rejects requests with [`Refusal::StateAheadOfLog`](crate::Refusal::StateAheadOfLog).
    ///
    /// ```
    /// use std::time::Duration;
    /// use raft_core::{Config, Event, Index, Raft, Request};
    /// use transport::cluster::Cluster;
    /// use transport::{NodeId, RequestId};
    /// let one = NodeId(1);
    /// let config = Config::new(one, [one]).unwrap();
    /// let start = config.clone();
    /// let mut cluster = Cluster::<Raft<u64>>::new([one], move |_| start.clone()).start()?;
    /// cluster.wake(one)?;
    /// cluster.request(one, Request::Propose { id: RequestId(1), command: 42 })?;
    /// cluster.settle()?;
    /// cluster.take_events(one);
    ///
    /// cluster.crash(one, 0)?;
    /// cluster.configure(one, config.last_applied(Index(2)))?; // as its database says
    /// cluster.restart(one)?;
    /// cluster.run(Duration::from_secs(1))?;
    /// let is_command = |event: &Event<u64>| matches!(event, Event::Committed(batch) if !batch.is_blank());
    /// assert!(!cluster.events(one).iter().any(is_command));
    /// # Ok::<(), transport::cluster::ClusterError>(())
    /// ```
    #[must_use]
    pub const fn last_applied(mut self, index: Index) -> Self {
        self.last_applied = index;
        self
    }

    /// The configuration of a node that joins a running cluster with an empty disk. It learns the
    /// members from the log, and neither votes nor campaigns before. Add it there as a learner first:
    /// see [`Request::Change`](crate::Request::Change).
    ///
    /// ```
    /// use raft_core::{Config, Raft};
    /// use transport::{NodeId, Recover};
    /// let raft: Raft<u64> = Raft::recover(&Config::joining(NodeId(4)).unwrap(), vec![]).unwrap();
    /// assert_eq!(raft.members(), None);
    /// ```
    ///
    /// # Errors
    ///
    /// None today.
    pub fn joining(id: NodeId) -> Result<Self, ConfigError> {
        Ok(Self { is_open: true, is_joining: true, ..Self::new(id, [id])? })
    }

    /// Sets the quorums, if they are not majorities. Votes must be a *read* quorum; the copies that
    /// commit an entry, and the answers that a leader needs, a *write* quorum. The top of
    /// `src/config.rs` says why. Every node of a cluster must be given an equal system.
    ///
    /// # Errors
    ///
    /// The members of the system are not exactly the voters, or two of its read quorums do not meet,
    /// so that two candidates of one term could both win.
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// use raft_core::{Config, ConfigError};
    /// use transport::NodeId;
    /// let voters = [1, 2, 3, 4, 5].map(NodeId);
    /// let config = Config::new(NodeId(1), voters)?;
    /// // Two copies commit; in return an election needs four of the five.
    /// let config = config.quorums(QuorumSystem::flexible(voters, 4, 2).unwrap())?;
    /// // Two votes elect? Then nodes 1 and 2 could elect one leader, 3 and 4 another.
    /// let error = config.quorums(QuorumSystem::flexible(voters, 2, 4).unwrap()).unwrap_err();
    /// let (first, second) = ([1, 2].map(NodeId).into(), [3, 4, 5].map(NodeId).into());
    /// assert_eq!(error, ConfigError::TwoLeaders { first, second });
    /// # Ok::<(), ConfigError>(())
    /// ```
    pub fn quorums(mut self, system: QuorumSystem<NodeId>) -> Result<Self, ConfigError> {
        if let Some(&id) = system.members().find(|&&id| self.slot(id).is_none()) {
            return Err(ConfigError::MemberWithoutVote { id });
        }
        if let Some(&id) = self.voters.iter().find(|&id| !system.contains(id)) {
            return Err(ConfigError::VoterWithoutWeight { id });
        }
        if let Some((first, second)) = system.disjoint_read_quorums() {
            return Err(ConfigError::TwoLeaders { first, second });
        }
        self.quorums = system;
        Ok(self)
    }

    /// The least time without a leader before a node campaigns. Each wait is drawn between this and
    /// twice this (§5.2). It must be above the heartbeat interval.
    ///
    /// # Errors
    ///
    /// It is not above the heartbeat interval.
    pub fn election_timeout(mut self, timeout: Duration) -> Result<Self, ConfigError> {
        self.election_timeout_ns = nanos(timeout);
        self.checked_timing()
    }

    /// How often an idle leader shows that it lives.
    ///
    /// # Errors
    ///
    /// It is zero, or not below the election timeout.
    pub fn heartbeat_interval(mut self, interval: Duration) -> Result<Self, ConfigError> {
        self.heartbeat_interval_ns = nanos(interval);
        self.checked_timing()
    }

    /// The most entries of one append.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn append_entries_max(mut self, entries_max: usize) -> Result<Self, ConfigError> {
        self.append_entries_max = positive(entries_max, "append_entries_max")?;
        Ok(self)
    }

    /// The most bytes of one append or record. A single heavier command still travels, alone.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn append_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.append_bytes_max = positive(bytes_max, "append_bytes_max")?;
        Ok(self)
    }

    /// The most unanswered appends per follower.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn appends_in_flight_max(mut self, appends_max: usize) -> Result<Self, ConfigError> {
        self.appends_in_flight_max = positive(appends_max, "appends_in_flight_max")?;
        Ok(self)
    }

    /// The most requests that may wait at this node; further ones are refused as overload.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn requests_max(mut self, requests_max: usize) -> Result<Self, ConfigError> {
        self.requests_max = positive(requests_max, "requests_max")?;
        Ok(self)
    }

    /// How long a deposed leader waits to learn the fate of its proposals before it answers
    /// [`Outcome::Unknown`](crate::Outcome::Unknown).
    #[must_use]
    pub fn fate_patience(mut self, patience: Duration) -> Self {
        self.fate_patience_ns = nanos(patience);
        self
    }

    /// The largest command, by [`weight_bytes`](crate::Command::weight_bytes). A proposal above it is
    /// refused with both sizes.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn command_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.command_bytes_max = positive(bytes_max, "command_bytes_max")?;
        Ok(self)
    }

    /// The most bytes of proposals that wait for this node's disk, and as many that wait for a quorum.
    /// Further ones wait outside the log, again up to this size; then they are refused as overload.
    ///
    /// # Errors
    ///
    /// It is zero.
    pub fn open_bytes_max(mut self, bytes_max: usize) -> Result<Self, ConfigError> {
        self.open_bytes_max = positive(bytes_max, "open_bytes_max")?;
        Ok(self)
    }

    /// How long a leader stays in office while its own disk acknowledges nothing. Until then it
    /// commits with the disks of the others.
    #[must_use]
    pub fn disk_patience(mut self, patience: Duration) -> Self {
        self.disk_patience_ns = nanos(patience);
        self
    }

    /// How much of the log is kept in memory for followers that are behind, although a snapshot
    /// contains it.
    #[must_use]
    pub const fn kept_bytes_max(mut self, bytes_max: usize) -> Self {
        self.kept_bytes_max = bytes_max;
        self
    }

    /// How much longer than the others this node waits before it campaigns. A node with a delay leads
    /// when the others cannot: a delay is no veto, which could leave a cluster without a leader.
    #[must_use]
    pub fn election_delay(mut self, delay: Duration) -> Self {
        self.election_delay_ns = nanos(delay);
        self
    }

    /// Allows [`Request::Change`](crate::Request::Change). The node then listens to nodes that it does
    /// not know: they may have joined without its notice. Set it on every node or on none.
    #[must_use]
    pub const fn members_change(mut self) -> Self {
        self.is_open = true;
        self
    }

    /// Lets followers serve reads: they ask the leader for the commit index. Set it on every node.
    #[must_use]
    pub const fn follower_reads(mut self) -> Self {
        self.follower_reads = true;
        self
    }

    /// Lets the leader serve reads without a round trip while a write quorum has answered lately
    /// (dissertation §6.4.1). Nodes that hear a leader then grant no vote. Set it on every node.
    ///
    /// **Reads are stale if clocks break the bound**: the rate of each clock must be within
    /// `drift_per_mille` thousandths of real time, a paused machine included.
    ///
    /// # Errors
    ///
    /// The drift leaves no time for a lease.
    pub fn lease_reads(mut self, drift_per_mille: u32) -> Result<Self, ConfigError> {
        if drift_per_mille >= 1_000 {
            let per_mille = drift_per_mille;
            return Err(ConfigError::Drift { per_mille });
        }
        self.lease_drift_per_mille = drift_per_mille;
        self.lease_ns = Some(0);
        Ok(self.with_lease())
    }

    /// A voter waits an election timeout on its clock, which may run fast; the leader counts on its
    /// own, which may run slow.
    fn with_lease(mut self) -> Self {
        if self.lease_ns.is_some() {
            let drift = u64::from(self.lease_drift_per_mille);
            let part = self.election_timeout_ns / (1_000 + drift);
            self.lease_ns = Some(part.saturating_mul(1_000 - drift));
        }
        self
    }

    /// The largest message or record of a node with this configuration, in bytes of
    /// `transport::Bincode`.
    ///
    /// The crate `runtime` tells the node how long its frames are, and the node lowers its limits
    /// ([`Process::fit`](transport::Process::fit)). In another environment call `fit`, or give at least this limit to the frames on
    /// the wire and on disk.
    ///
    /// It holds if [`weight_bytes`](crate::Command::weight_bytes) of the commands does not say less than
    /// they take, and for quorum systems by weights. Expressions add their own size.
    ///
    /// ```
    /// use raft_core::Config;
    /// use transport::NodeId;
    /// let config = Config::new(NodeId(1), [NodeId(1)])?.command_bytes_max(1 << 20)?;
    /// assert!(config.frame_bytes_max() < (1 << 20) + 4_096);
    /// # Ok::<(), raft_core::ConfigError>(())
    /// ```
    #[must_use]
    pub const fn frame_bytes_max(&self) -> usize {
        let append = self.append_bytes_max;
        let command = self.command_bytes_max;
        let heaviest = if append > command { append } else { command };
        heaviest.saturating_add(OVERHEAD_BYTES)
    }

    /// Lowers the limits to those of the environment.
    pub(crate) fn fit<R>(&mut self, limits: &Limits<R>) -> Result<(), LimitError> {
        let bytes_max = limits.bytes_max();
        let room = bytes_max.saturating_sub(OVERHEAD_BYTES);
        let is_chosen = |value: usize, default: usize| limits.is_chosen() && value != default;
        let of_command = (self.command_bytes_max, COMMAND_BYTES_MAX, "command_bytes_max");
        let of_append = (self.append_bytes_max, APPEND_BYTES_MAX, "append_bytes_max");
        for (value, default, limit) in [of_command, of_append] {
            if room == 0 || value > room && is_chosen(value, default) {
                let bytes = value.saturating_add(OVERHEAD_BYTES);
                return Err(LimitError { limit, bytes, bytes_max });
            }
        }
        self.command_bytes_max = self.command_bytes_max.min(room);
        self.append_bytes_max = self.append_bytes_max.min(room);
        Ok(())
    }

    /// The members as long as the log names none.
    pub(crate) fn members(&self) -> Option<Members> {
        (!self.is_joining).then(|| Members::checked(self.quorums.clone()))
    }

    /// This node.
    #[must_use]
    pub const fn id(&self) -> NodeId {
        self.id
    }

    /// Whether [`follower_reads`](Self::follower_reads) is set.
    #[must_use]
    pub const fn has_follower_reads(&self) -> bool {
        self.follower_reads
    }

    /// The voters of a new cluster, this node included, in order. The first leader writes them into the log. From
    /// then on the log names the members, and this list has no effect: see [`Raft::members`](crate::Raft::members).
    #[must_use]
    pub fn voters(&self) -> &[NodeId] {
        &self.voters
    }

    /// Which sets of these voters elect (read quorums), and which commit (write quorums).
    ///
    /// ```
    /// use quorum::Side;
    /// use raft_core::Config;
    /// use transport::NodeId;
    /// let config = |n| Config::new(NodeId(1), (1..=n).map(NodeId)).unwrap();
    /// let size = |n| config(n).quorum_system().size_min(Side::Write);
    /// assert_eq!([1, 2, 3, 4, 5].map(size), [1, 2, 2, 3, 3]);
    /// ```
    #[must_use]
    pub const fn quorum_system(&self) -> &QuorumSystem<NodeId> {
        &self.quorums
    }

    /// The place of a voter in [`voters`](Self::voters).
    fn slot(&self, node: NodeId) -> Option<usize> {
        self.voters.binary_search(&node).ok()
    }

    fn checked_timing(self) -> Result<Self, ConfigError> {
        if self.heartbeat_interval_ns == 0 || self.heartbeat_interval_ns >= self.election_timeout_ns
        {
            return Err(ConfigError::Timing {
                heartbeat_ns: self.heartbeat_interval_ns,
                election_ns: self.election_timeout_ns,
            });
        }
        Ok(self.with_lease())
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

fn positive(value: usize, field: &'static str) -> Result<usize, ConfigError> {
    if value == 0 {
        return Err(ConfigError::ZeroLimit { field });
    }
    Ok(value)
}
