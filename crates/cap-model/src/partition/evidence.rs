//! Explanations of availability: the quorum that an operation reaches, or the nodes that it lacks.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use transport::NodeId;

use super::Protocol;
use super::links::{Links, bit, indices};
use super::rules::{Requirement, Responders, Rules};
use crate::{Operation, Side};

/// The explanation of a partition matrix row: why some nodes respond, and why others do not.
///
/// ```
/// use cap_model::partition::{Protocol, Reason, rows};
/// use cap_model::transport::NodeId;
/// use cap_model::{Shape, Side};
/// let isolated = Side::of([NodeId(0)])?;
/// let rows = rows(&Protocol::partial(3, 2, 2)?, &Shape::split(3, isolated)?)?;
/// let because = &rows[0].because;
/// assert_eq!(because.reasons, [Reason::Misses { node: NodeId(0), missing: isolated.complement(3) }]);
/// assert_eq!(because.to_string(), "n0 needs a two-way link to one of {n1 n2}");
/// assert_eq!(
///     because.named(|node| ["eu", "us", "ap"][node.0 as usize].into()),
///     "eu needs a two-way link to one of {us ap}",
/// );
/// # Ok::<(), cap_model::partition::PartitionError>(())
/// ```
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Explanation {
    /// The reasons; at least one.
    pub reasons: Vec<Reason>,
}

/// A verifiable reason why a node does or does not respond.
///
/// ```
/// use cap_model::partition::{Protocol, Reason, rows};
/// use cap_model::transport::NodeId;
/// use cap_model::{Shape, Side};
/// let rows = rows(&Protocol::partial(3, 2, 2)?, &Shape::whole(3)?)?;
/// let quorum = Side::of([NodeId(0), NodeId(1)])?;
/// assert_eq!(rows[0].because.reasons, [Reason::Gathers { node: NodeId(0), quorum }]);
/// # Ok::<(), cap_model::partition::PartitionError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Reason {
    /// The node has two-way links to a quorum.
    Gathers {
        /// The available node.
        node: NodeId,
        /// A minimal quorum: no proper subset is sufficient.
        quorum: Side,
    },
    /// The node has no two-way link to any member of a blocking set.
    Misses {
        /// The unavailable node.
        node: NodeId,
        /// A minimal blocking set: the nodes outside it need one of its members to form a quorum.
        missing: Side,
    },
    /// The leader has two-way links to a quorum that can commit.
    Leads {
        /// The leader, or one of those that can be elected.
        leader: NodeId,
        /// A minimal quorum.
        quorum: Side,
        /// Whether it was elected after the links had changed.
        is_elected: bool,
    },
    /// These nodes are followers, and only the leader responds.
    Follows {
        /// The followers.
        nodes: Side,
        /// The possible leaders.
        leaders: Side,
    },
    /// The old leader has lost its quorum, but nodes that receive its heartbeats do not vote.
    Bound {
        /// The old leader.
        leader: NodeId,
        /// The nodes that receive its heartbeats.
        hearing: Side,
    },
    /// A link that the operation needs does not work.
    Cut {
        /// The sender of the link.
        from: NodeId,
        /// Its receiver.
        to: NodeId,
    },
    /// Every link that the operation needs works.
    Linked {
        /// The available node.
        node: NodeId,
    },
    /// The node responds without contacting others.
    Alone {
        /// The available node.
        node: NodeId,
    },
    /// The node is not a replica, and only replicas respond.
    NoReplica {
        /// The unavailable node.
        node: NodeId,
    },
}

impl Explanation {
    /// Formats the reason, using `name_of` for the nodes.
    #[must_use]
    pub fn named(&self, name_of: impl Fn(NodeId) -> String) -> String {
        let reasons = self.reasons.iter().map(|reason| reason.named(&name_of));
        reasons.collect::<Vec<_>>().join("; ")
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.named(|node| node.to_string()))
    }
}

impl Reason {
    fn named(&self, name_of: &impl Fn(NodeId) -> String) -> String {
        let set = |side: Side| {
            let names: Vec<String> = side.nodes().map(name_of).collect();
            format!("{{{}}}", names.join(" "))
        };

        match *self {
            Self::Gathers { node, quorum } => {
                format!("{} has two-way links to {}", name_of(node), set(quorum))
            }
            Self::Misses { node, missing } => {
                let (node, missing) = (name_of(node), set(missing));
                format!("{node} needs a two-way link to one of {missing}")
            }
            Self::Leads { leader, quorum, is_elected } => {
                let verb = if is_elected { "can be elected" } else { "stays leader" };
                let (leader, quorum) = (name_of(leader), set(quorum));
                format!("{leader} {verb} with {quorum}")
            }
            Self::Follows { nodes, leaders } => {
                let verb = if leaders.len() > 1 { "one of " } else { "" };
                let (nodes, leaders) = (set(nodes), set(leaders));
                format!("{nodes} are followers: {verb}{leaders} leads")
            }
            Self::Bound { leader, hearing } => {
                let (leader, hearing) = (name_of(leader), set(hearing));
                format!(
                    "{leader} has lost its quorum, but its heartbeats keep {hearing} from voting"
                )
            }
            Self::Cut { from, to } => {
                format!("the link from {} to {} is cut", name_of(from), name_of(to))
            }
            Self::Linked { node } => format!("{} has every link it needs", name_of(node)),
            Self::Alone { node } => format!("{} responds locally", name_of(node)),
            Self::NoReplica { node } => format!("{} is not a replica", name_of(node)),
        }
    }
}

/// The inputs for computing and explaining one row.
pub(super) struct RowContext<'a> {
    pub(super) protocol: &'a Protocol,
    pub(super) rules: &'a Rules<'a>,
    pub(super) links: &'a Links,
    pub(super) responders: &'a Responders,
    pub(super) operation: Operation,
    pub(super) side: Side,
}

impl RowContext<'_> {
    pub(super) fn because(&self) -> Explanation {
        let answered = self.responders.of(self.operation);
        let available = self.side.bits() & answered;
        let unavailable = self.side.bits() & !answered;
        let reasons = match self.rules {
            Rules::Leader { .. } => self.explain_leader(available, unavailable),
            _ => {
                let answered = indices(available).next().map(|node| self.explain_available(node));
                let unavailable =
                    indices(unavailable).next().map(|node| self.explain_unavailable(node));
                answered.into_iter().chain(unavailable).collect()
            }
        };
        Explanation { reasons }
    }

    fn explain_available(&self, index: usize) -> Reason {
        let node = node_of(index);
        match self.rules {
            Rules::Chain(_) => Reason::Linked { node },
            Rules::Local { .. } => Reason::Alone { node },
            Rules::Quorums { .. } | Rules::Leader { .. } => {
                let needs = self.rules.needs(self.operation);
                let quorum = minimal_quorum(&needs, self.links.mutual(index), index);
                Reason::Gathers { node, quorum }
            }
        }
    }

    fn explain_unavailable(&self, index: usize) -> Reason {
        let node = node_of(index);
        match self.rules {
            Rules::Chain(order) => self.first_cut_link(order, index),
            Rules::Local { .. } => Reason::NoReplica { node },
            Rules::Quorums { .. } | Rules::Leader { .. } => {
                let all = self.protocol.replicas().bits();
                let mutual = self.links.mutual(index);
                let needs = self.rules.needs(self.operation);
                let failing = needs.iter().find(|requirement| !requirement.holds(mutual));
                let missing =
                    failing.map_or(0, |requirement| minimal_blocking_set(requirement, all, mutual));
                let missing = Side::from_bits(missing);
                Reason::Misses { node, missing }
            }
        }
    }

    /// The first broken link on the path of the operation.
    fn first_cut_link(&self, order: &[usize], node: usize) -> Reason {
        let (head, tail) = (order.first().copied(), order.last().copied());
        let (head, tail) = (head.unwrap_or(node), tail.unwrap_or(node));
        let path: Vec<usize> = match self.operation {
            Operation::Update => {
                let ends = (core::iter::once(node), core::iter::once(node));
                ends.0.chain(order.iter().copied()).chain(ends.1).collect()
            }
            _ => Vec::from([node, tail, node]),
        };

        let mut steps = path.iter().zip(path.iter().skip(1));
        let cut = steps.find(|&(&from, &to)| self.links.out(from) & bit(to) == 0);
        let (from, to) = cut.map_or((node, head), |(&from, &to)| (from, to));
        Reason::Cut { from: node_of(from), to: node_of(to) }
    }

    fn explain_leader(&self, available: u64, unavailable: u64) -> Vec<Reason> {
        let Rules::Leader { elect, commit, leader, .. } = self.rules else {
            return Vec::new();
        };
        let Responders { leaders, is_changed, .. } = *self.responders;
        let follows = Reason::Follows {
            nodes: Side::from_bits(unavailable),
            leaders: Side::from_bits(leaders),
        };

        if let Some(index) = indices(available).next() {
            // The incumbent needs no election quorum.
            let needs: &[_] = if is_changed { &[*elect, *commit] } else { &[*commit] };
            let leads = Reason::Leads {
                leader: node_of(index),
                quorum: minimal_quorum(needs, self.links.mutual(index), index),
                is_elected: is_changed,
            };
            let others = (unavailable != 0).then_some(follows);
            return core::iter::once(leads).chain(others).collect();
        }

        if leaders != 0 {
            return Vec::from([follows]);
        }

        // No node can lead. If this side has a quorum, the old leader's heartbeats block the
        // election.
        let is_electable = |&index: &usize| {
            let mutual = self.links.mutual(index);
            elect.holds(mutual) && commit.holds(mutual)
        };
        if indices(self.side.bits()).any(|index| is_electable(&index)) {
            return Vec::from([Reason::Bound {
                leader: node_of(*leader),
                hearing: Side::from_bits(self.links.out(*leader) & !bit(*leader)),
            }]);
        }

        // Otherwise report what the best-connected node of the side lacks.
        let best = indices(self.side.bits()).max_by_key(|&index| {
            (self.links.mutual(index).count_ones(), core::cmp::Reverse(index))
        });
        best.map(|index| self.explain_unavailable(index)).into_iter().collect()
    }
}

fn node_of(index: usize) -> NodeId {
    NodeId(u32::try_from(index).unwrap_or(u32::MAX))
}

/// A minimal subset of `from` that satisfies all requirements. Nodes are removed in descending
/// order, and `own` last.
fn minimal_quorum(needs: &[Requirement<'_>], from: u64, own: usize) -> Side {
    let mut kept = from;
    let others = indices(from & !bit(own)).collect::<Vec<_>>();
    for index in others.into_iter().rev().chain([own]) {
        let fewer = kept & !bit(index);
        if needs.iter().all(|requirement| requirement.holds(fewer)) {
            kept = fewer;
        }
    }
    Side::from_bits(kept)
}

/// A minimal set of unreachable nodes without which `all` fails the requirement.
fn minimal_blocking_set(requirement: &Requirement<'_>, all: u64, reachable: u64) -> u64 {
    let mut missing = all & !reachable;
    for index in indices(missing) {
        let fewer = missing & !bit(index);
        if !requirement.holds(all & !fewer) {
            missing = fewer;
        }
    }
    missing
}
