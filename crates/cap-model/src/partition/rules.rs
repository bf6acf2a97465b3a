//! Evaluation of the protocol requirements in [`partition`](super), using bit sets.

use alloc::vec::Vec;

use quorum::QuorumSystem;
use transport::NodeId;

use super::links::{Links, bit, indices};
use super::{Election, Leadership, PartitionError, Protocol};
use crate::Operation;

/// The maximum number of nodes for which a `u128` has one bit per subset.
const TABLE_NODES_MAX: u32 = 7;

/// A monotone predicate: whether a set of nodes is sufficient.
#[derive(Clone, Copy, Debug)]
pub(super) enum Requirement<'a> {
    /// A truth table with one bit per subset of up to seven nodes.
    Table(u128),
    Read(&'a QuorumSystem<NodeId>),
    Write(&'a QuorumSystem<NodeId>),
    /// At least `needed` members of the set `of`.
    Count {
        of: u64,
        needed: u32,
    },
}

impl Requirement<'_> {
    pub(super) fn holds(&self, nodes: u64) -> bool {
        let has = |node: &NodeId| node.0 < 64 && nodes & bit(node.0 as usize) != 0;
        match self {
            Self::Table(table) => table >> (nodes & 127) & 1 == 1,
            Self::Read(quorums) => quorums.is_read_quorum(has),
            Self::Write(quorums) => quorums.is_write_quorum(has),
            Self::Count { of, needed } => (nodes & of).count_ones() >= *needed,
        }
    }

    /// Precomputes the predicate as a truth table, if the cluster is small enough.
    fn tabulated(self, nodes: u32) -> Self {
        if nodes > TABLE_NODES_MAX {
            return self;
        }
        let sets = 0..1_u64 << nodes;
        let holding = sets.filter(|&set| self.holds(set));
        Self::Table(holding.fold(0, |table, set| table | 1 << set))
    }
}

/// The requirements of a protocol, prepared for evaluating many link states.
#[derive(Clone, Debug)]
pub(super) enum Rules<'a> {
    /// Each operation needs two-way links to one or two quorums.
    Quorums {
        write: [Option<Requirement<'a>>; 2],
        read: [Option<Requirement<'a>>; 2],
    },
    Leader {
        elect: Requirement<'a>,
        commit: Requirement<'a>,
        leader: usize,
        election: Election,
        voters: u64,
    },
    Chain(Vec<usize>),
    Local {
        replicas: u64,
    },
}

/// The nodes that serve each operation, as bit sets.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Responders {
    pub(super) writes: u64,
    pub(super) reads: u64,
    /// The possible leaders: the old leader if it stays, or else all electable nodes.
    pub(super) leaders: u64,
    /// Whether the leader had to change.
    pub(super) is_changed: bool,
    /// The nodes that can be elected before the old leader steps down. Neither they nor their
    /// voters receive its heartbeats.
    pub(super) electable_now: u64,
}

impl Responders {
    pub(super) const fn of(&self, operation: Operation) -> u64 {
        match operation {
            Operation::Update => self.writes,
            Operation::Observe | Operation::Prepare => self.reads,
        }
    }
}

impl<'a> Rules<'a> {
    pub(super) fn new(protocol: &'a Protocol, nodes: u32) -> Result<Self, PartitionError> {
        protocol.check(nodes)?;
        let replicas = protocol.replicas();
        let of = replicas.bits();
        let count = |needed| Some(Requirement::Count { of, needed }.tabulated(nodes));

        Ok(match protocol {
            Protocol::Quorum(quorums) => Self::Quorums {
                write: [Some(Requirement::Write(quorums).tabulated(nodes)), None],
                read: [Some(Requirement::Read(quorums).tabulated(nodes)), None],
            },
            Protocol::Register(quorums) => {
                let both = [
                    Some(Requirement::Read(quorums).tabulated(nodes)),
                    Some(Requirement::Write(quorums).tabulated(nodes)),
                ];
                Self::Quorums { write: both, read: both }
            }
            Protocol::Partial { read, write, .. } => {
                Self::Quorums { write: [count(*write), None], read: [count(*read), None] }
            }
            Protocol::WriteAll(_) => {
                Self::Quorums { write: [count(replicas.len()), None], read: [count(1), None] }
            }
            Protocol::Leader(leadership) | Protocol::Lease { leadership, .. } => {
                Self::with_leader(leadership, of, nodes)
            }
            Protocol::Chain(order) => {
                Self::Chain(order.iter().map(|node| node.0 as usize).collect())
            }
            Protocol::Local { .. } => Self::Local { replicas: of },
        })
    }

    fn with_leader(leadership: &'a Leadership, voters: u64, nodes: u32) -> Self {
        let quorums = leadership.quorums();
        Self::Leader {
            elect: Requirement::Read(quorums).tabulated(nodes),
            commit: Requirement::Write(quorums).tabulated(nodes),
            leader: leadership.leader().0 as usize,
            election: leadership.election(),
            voters,
        }
    }

    /// The quorums to which an operation needs two-way links.
    pub(super) fn needs(&self, operation: Operation) -> Vec<Requirement<'a>> {
        match (self, operation) {
            (Self::Quorums { write, .. }, Operation::Update) => {
                write.iter().flatten().copied().collect()
            }
            (Self::Quorums { read, .. }, _) => read.iter().flatten().copied().collect(),
            (Self::Leader { elect, commit, .. }, _) => Vec::from([*elect, *commit]),
            (Self::Chain(_) | Self::Local { .. }, _) => Vec::new(),
        }
    }

    /// Whether the rules are invariant under a permutation of the nodes.
    pub(super) fn is_invariant_under(&self, permutation: &[usize], nodes: usize) -> bool {
        let image = |set: u64| {
            let moved = indices(set).filter_map(|index| permutation.get(index));
            moved.fold(0, |image, &index| image | bit(index))
        };
        let is_same = |requirement: &Requirement<'_>| {
            // Most permutations that change the rules fail early, on a small set.
            (0..1_u64 << nodes).all(|set| requirement.holds(set) == requirement.holds(image(set)))
        };

        match self {
            Self::Quorums { write, read } => write.iter().chain(read).flatten().all(is_same),
            Self::Leader { elect, commit, leader, .. } => {
                permutation.get(*leader) == Some(leader) && is_same(elect) && is_same(commit)
            }
            Self::Chain(order) => order.iter().all(|node| permutation.get(*node) == Some(node)),
            Self::Local { replicas } => image(*replicas) == *replicas,
        }
    }

    /// Computes the nodes that respond in a link state.
    pub(super) fn responders(&self, links: &Links) -> Responders {
        match self {
            Self::Quorums { write, read } => {
                let available = |needs: &[Option<Requirement<'_>>; 2]| {
                    let nodes = (0..links.nodes()).filter(|&node| {
                        let mutual = links.mutual(node);
                        needs.iter().flatten().all(|requirement| requirement.holds(mutual))
                    });
                    nodes.fold(0, |set, node| set | bit(node))
                };
                Responders {
                    writes: available(write),
                    reads: available(read),
                    ..Responders::default()
                }
            }
            Self::Leader { elect, commit, leader, election, voters } => {
                leader_responders(links, [*elect, *commit], (*leader, *election, *voters))
            }
            Self::Chain(order) => chain_responders(links, order),
            Self::Local { replicas } => {
                Responders { writes: *replicas, reads: *replicas, ..Responders::default() }
            }
        }
    }
}

/// Applies the rules under "Leader election" in [`partition`](super).
fn leader_responders(
    links: &Links,
    [elect, commit]: [Requirement<'_>; 2],
    (leader, election, voters): (usize, Election, u64),
) -> Responders {
    if commit.holds(links.mutual(leader)) {
        return Responders {
            writes: bit(leader),
            reads: bit(leader),
            leaders: bit(leader),
            ..Responders::default()
        };
    }

    // Nodes that receive the old leader's heartbeats neither campaign nor vote.
    let followers = links.out(leader);
    let electable = |without: u64| {
        let can_win = |&node: &usize| {
            let mutual = links.mutual(node);
            bit(node) & without == 0 && elect.holds(mutual & !without) && commit.holds(mutual)
        };
        indices(voters).filter(can_win).fold(0, |set, node| set | bit(node))
    };

    let electable_now = electable(followers);
    let leaders = match election {
        Election::PreVote => electable_now,
        Election::CheckQuorum => electable(0),
    };

    // Report one leader, preferably one that differs from its peers only by its role.
    let reported = indices(leaders).min_by_key(|&node| has_unique_links(links, node));
    let reported = reported.map_or(0, bit);
    Responders { writes: reported, reads: reported, leaders, is_changed: true, electable_now }
}

/// Whether no other node on the same side has every link of `node`. If so, `node` differs from the
/// others by more than its role.
fn has_unique_links(links: &Links, node: usize) -> bool {
    let side = links.side_of(node);
    !links.has_equal(NodeId(u32::try_from(node).unwrap_or(u32::MAX)), side)
}

fn chain_responders(links: &Links, order: &[usize]) -> Responders {
    let (Some(&head), Some(&tail)) = (order.first(), order.last()) else {
        return Responders::default();
    };
    let next = order.iter().zip(order.iter().skip(1));
    let is_connected = next.into_iter().all(|(&one, &next)| links.out(one) & bit(next) != 0);
    Responders {
        writes: if is_connected { links.into(head) & links.out(tail) } else { 0 },
        reads: links.mutual(tail),
        ..Responders::default()
    }
}
