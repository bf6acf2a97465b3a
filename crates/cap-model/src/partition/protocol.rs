//! Replication protocols as data: their kind, replicas and quorums.

use alloc::vec::Vec;

use quorum::QuorumSystem;
use transport::NodeId;

use super::{LeaderTiming, PartitionError};
use crate::Side;

/// A replication protocol to analyse, with the roles of its nodes.
///
/// The [module documentation](super) lists the messages that each one needs.
///
/// ```
/// use cap_model::partition::{Leadership, Protocol};
/// use cap_model::quorum::QuorumSystem;
/// use cap_model::transport::NodeId;
/// let quorums = QuorumSystem::majority([0, 1, 2].map(NodeId))?;
/// let raft = Protocol::Leader(Leadership::new(quorums, NodeId(0))?);
/// assert_eq!((raft.name(), raft.replicas().len()), ("leader", 3));
/// let dynamo = Protocol::partial(3, 1, 1)?;
/// assert_eq!(dynamo.name(), "partial");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub enum Protocol {
    /// Intersecting quorums, with one round trip from any node. A write waits for a write quorum,
    /// and a read for a read quorum. The highest version wins, without write-back. So the register
    /// is *regular* (Lamport 1986), but not linearizable.
    Quorum(QuorumSystem<NodeId>),
    /// An ABD register on intersecting quorums (Attiya, Bar-Noy and Dolev 1995; Lynch and
    /// Shvartsman 1997). Each operation makes a round trip to a read quorum, then one to a write
    /// quorum. A read skips the second if a write quorum already has its value, but must still
    /// reach that quorum.
    Register(QuorumSystem<NodeId>),
    /// Dynamo-style partial quorums (DeCandia and others 2007): like [`Quorum`](Self::Quorum), with
    /// counts R and W that need not intersect. A node that is a replica counts itself.
    Partial {
        /// The replicas.
        replicas: Side,
        /// The number of responses that a read waits for: R.
        read: u32,
        /// The number of acknowledgements that a write waits for: W.
        write: u32,
    },
    /// A replicated log with an elected leader (Raft; Ongaro and Ousterhout 2014). Only the leader
    /// responds, and followers do not forward requests. A write needs a round trip to a write
    /// quorum, and a read needs one to confirm the leadership.
    Leader(Leadership),
    /// Like [`Leader`](Self::Leader), but the leader serves reads locally while it holds a lease
    /// (dissertation §6.4.1). Writes and lease renewals need a write quorum. Reads are linearizable
    /// only if clock drift stays within the lease's margin.
    Lease {
        /// The quorums and the initial leader.
        leadership: Leadership,
        /// The duration of a lease from its last renewal, in milliseconds.
        lease_ms: f64,
        /// Whether clock drift is known to stay within the lease's margin.
        are_clock_rates_bounded: bool,
    },
    /// Read-one, write-all. A write makes a round trip to every replica, and a read uses the
    /// nearest. There is no atomic commit, so an incomplete write can be visible at only some
    /// replicas, indefinitely during a partition.
    WriteAll(Side),
    /// Chain replication (van Renesse and Schneider 2004), from head to tail: a write enters at the
    /// head, is handed from each replica to the next, and is answered by the tail; a read is
    /// answered by the tail. The chain is fixed here: an unreachable replica is not replaced.
    Chain(Vec<NodeId>),
    /// Asynchronous replication: each replica responds immediately and propagates updates later.
    /// The highest version wins.
    Local {
        /// The replicas.
        replicas: Side,
        /// Whether an update waits at a replica for the updates that it may depend on. (Otherwise
        /// updates are applied in the order of arrival.)
        is_causal: bool,
    },
}

/// The election and commit quorums of a leader-based protocol, and its leader before the partition.
///
/// ```
/// use cap_model::partition::{Election, Leadership, PartitionError};
/// use cap_model::quorum::QuorumSystem;
/// use cap_model::transport::NodeId;
/// let nodes = [0, 1, 2, 3].map(NodeId);
/// let raft = Leadership::new(QuorumSystem::majority(nodes)?, NodeId(3))?;
/// assert_eq!(raft.election(), Election::CheckQuorum);
/// // If two of four votes were enough, two leaders could be elected in one term.
/// let loose = Leadership::new(QuorumSystem::flexible(nodes, 2, 3)?, NodeId(0));
/// assert!(matches!(loose, Err(PartitionError::TwoLeaders { .. })));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Leadership {
    quorums: QuorumSystem<NodeId>,
    leader: NodeId,
    election: Election,
    timing: Option<LeaderTiming>,
}

/// The Raft election extensions in use.
///
/// Elections without pre-vote are not modelled. A node that receives no heartbeats would repeatedly
/// depose the leader, so availability would depend on chance.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub enum Election {
    /// Pre-vote (dissertation §9.6) alone: a leader without a quorum keeps sending heartbeats.
    PreVote,
    /// Pre-vote, and a leader steps down if no quorum responds for an election timeout (§6.2).
    #[default]
    CheckQuorum,
}

impl Leadership {
    /// Creates a configuration with pre-vote and check-quorum. An election needs a read quorum, a
    /// commit needs a write quorum, and `leader` is the initial leader.
    ///
    /// # Errors
    ///
    /// The leader is not a member, or two read quorums are disjoint.
    pub fn new(quorums: QuorumSystem<NodeId>, leader: NodeId) -> Result<Self, PartitionError> {
        if !quorums.contains(&leader) {
            return Err(PartitionError::LeaderWithoutVote { node: leader });
        }
        if let Some((first, second)) = quorums.disjoint_read_quorums() {
            return Err(PartitionError::TwoLeaders { first, second });
        }
        Ok(Self { quorums, leader, election: Election::default(), timing: None })
    }

    /// Sets the election extensions.
    #[must_use]
    pub const fn with_election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// Sets the timing, so that the analysis includes the failover time.
    #[must_use]
    pub const fn with_timing(mut self, timing: LeaderTiming) -> Self {
        self.timing = Some(timing);
        self
    }

    /// The quorum system: read quorums elect a leader, and write quorums commit.
    #[must_use]
    pub const fn quorums(&self) -> &QuorumSystem<NodeId> {
        &self.quorums
    }

    /// The leader before the links change.
    #[must_use]
    pub const fn leader(&self) -> NodeId {
        self.leader
    }

    /// The timing, if it is known.
    #[must_use]
    pub const fn timing(&self) -> Option<&LeaderTiming> {
        self.timing.as_ref()
    }

    /// The kind of election.
    #[must_use]
    pub const fn election(&self) -> Election {
        self.election
    }
}

impl Protocol {
    /// Creates a partial quorum protocol on the nodes `0..replicas`, with R = `read` and W =
    /// `write`.
    ///
    /// # Errors
    ///
    /// `replicas` is not in `1..=64`, or `read` or `write` is not in `1..=replicas`.
    pub fn partial(replicas: u32, read: u32, write: u32) -> Result<Self, PartitionError> {
        let protocol = Self::Partial { replicas: Side::all(replicas)?, read, write };
        protocol.check(replicas)?;
        Ok(protocol)
    }

    /// The name used in files and reports: `quorum`, `register`, `partial`, `leader`, `lease`,
    /// `write-all`, `chain`, `local`.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Quorum(_) => "quorum",
            Self::Register(_) => "register",
            Self::Partial { .. } => "partial",
            Self::Leader(_) => "leader",
            Self::Lease { .. } => "lease",
            Self::WriteAll(_) => "write-all",
            Self::Chain(_) => "chain",
            Self::Local { .. } => "local",
        }
    }

    /// The replicas. A member numbered 64 or above is left out here; [`rows`](super::rows) rejects
    /// it.
    #[must_use]
    pub fn replicas(&self) -> Side {
        let mut replicas = Side::EMPTY;
        match self {
            Self::Partial { replicas, .. } | Self::WriteAll(replicas) => return *replicas,
            Self::Local { replicas, .. } => return *replicas,
            Self::Chain(order) => order.iter().for_each(|&node| replicas.insert(node)),
            Self::Quorum(quorums)
            | Self::Register(quorums)
            | Self::Leader(Leadership { quorums, .. }) => {
                quorums.members().for_each(|&node| replicas.insert(node));
            }
            Self::Lease { leadership, .. } => {
                let members = leadership.quorums.members();
                members.for_each(|&node| replicas.insert(node));
            }
        }
        replicas
    }

    /// The highest replica ID plus one.
    #[must_use]
    pub fn nodes(&self) -> u32 {
        let members = match self {
            Self::Quorum(quorums) | Self::Register(quorums) => Some(quorums),
            _ => self.leadership().map(Leadership::quorums),
        };
        let greatest = match (members, self) {
            (Some(quorums), _) => quorums.members().last().copied(),
            (None, Self::Chain(order)) => order.iter().max().copied(),
            (None, _) => self.replicas().nodes().last(),
        };
        greatest.map_or(0, |node| node.0.saturating_add(1))
    }

    /// The quorums and the initial leader, if the protocol is leader-based.
    #[must_use]
    pub const fn leadership(&self) -> Option<&Leadership> {
        match self {
            Self::Leader(leadership) | Self::Lease { leadership, .. } => Some(leadership),
            _ => None,
        }
    }

    /// Whether every read sees every write that returned before it began, because the quorums
    /// intersect.
    #[must_use]
    pub fn quorums_intersect(&self) -> bool {
        match self {
            Self::Quorum(_) | Self::Register(_) => true,
            Self::Leader(_) | Self::Lease { .. } => true,
            Self::WriteAll(_) | Self::Chain(_) => true,
            Self::Partial { replicas, read, write } => read.saturating_add(*write) > replicas.len(),
            Self::Local { replicas, .. } => replicas.len() < 2,
        }
    }

    /// Checks that the protocol is valid in a cluster of this size.
    pub(super) fn check(&self, nodes: u32) -> Result<(), PartitionError> {
        let unknown = |node: NodeId| PartitionError::UnknownReplica { node, nodes };
        let members = match self {
            Self::Quorum(quorums) | Self::Register(quorums) => Some(quorums),
            _ => self.leadership().map(Leadership::quorums),
        };
        if let Some(quorums) = members
            && let Some(&node) = quorums.members().find(|node| node.0 >= nodes)
        {
            return Err(unknown(node));
        }

        if let Self::Chain(order) = self {
            let mut seen = Side::EMPTY;
            for &node in order {
                if node.0 >= nodes {
                    return Err(unknown(node));
                }
                if seen.contains(node) {
                    return Err(PartitionError::Repeated { node });
                }
                seen.insert(node);
            }
        }

        let replicas = self.replicas();
        if replicas.is_empty() {
            return Err(PartitionError::NoReplicas);
        }
        let all = Side::all(nodes)?;
        if let Some(node) = replicas.nodes().find(|&node| !all.contains(node)) {
            return Err(unknown(node));
        }

        match *self {
            Self::Partial { read, write, .. } => {
                let replicas = replicas.len();
                let counts = [read, write].into_iter();
                match counts.into_iter().find(|n| !(1..=replicas).contains(n)) {
                    Some(needed) => Err(PartitionError::OutOfReach { needed, replicas }),
                    None => Ok(()),
                }
            }
            Self::Lease { lease_ms, .. } if !(lease_ms.is_finite() && lease_ms > 0.0) => {
                Err(PartitionError::BadNumber {
                    field: "lease_ms",
                    value: lease_ms,
                    expected: "it must be above 0",
                })
            }
            _ => Ok(()),
        }
    }
}
