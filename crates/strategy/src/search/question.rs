//! Inputs, results and errors of the search for quorum systems.

use alloc::vec::Vec;
use core::fmt::Debug;

use quorum::{ExpressionError, QuorumError, QuorumSystem};

use crate::{Costs, Objective, Optimum, Question};

/// The maximum number of nodes in a search.
pub const SEARCH_NODES_MAX: usize = super::sets::NODES_MAX;

/// The failure probabilities of nodes and zones, in the order in which the nodes are given.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Unreliability {
    /// For each node, the probability that it is down while its zone is up.
    pub node_failures: Vec<f64>,
    /// For each node, its zone as an index into `zone_failures`. Empty if there are no zones.
    pub zones: Vec<Option<usize>>,
    /// For each zone, the probability that it is down as a whole.
    pub zone_failures: Vec<f64>,
}

/// The parameters of a [`search`](super::search).
///
/// ```
/// use strategy::search::SearchQuestion;
/// use strategy::{Question, ReadFractions};
/// # fn question() -> Question {
/// #     Question {
/// #         objective: Default::default(),
/// #         limits: Default::default(),
/// #         read_fractions: ReadFractions::one(0.9).unwrap(),
/// #         failures: 0,
/// #     }
/// # }
/// let search = SearchQuestion { resilience_min: 1, ..SearchQuestion::new(question()) };
/// assert!(search.is_front_wanted);
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct SearchQuestion {
    /// The optimization problem that is solved for each system.
    pub question: Question,
    /// The minimum number of node failures that both reads and writes must tolerate.
    pub resilience_min: usize,
    /// Failure probabilities. If given, systems are also compared by unavailability.
    pub unreliability: Option<Unreliability>,
    /// The maximum probability that an operation finds no quorum. Requires `unreliability`.
    pub unavailability_max: Option<f64>,
    /// The maximum nesting depth, at least 1. A depth of 1 allows only plain thresholds.
    pub depth_max: usize,
    /// Whether to compute the whole Pareto front. Finding only the best system is faster.
    pub is_front_wanted: bool,
}

impl SearchQuestion {
    /// Creates a search for the whole Pareto front, with no depth limit.
    #[must_use]
    pub const fn new(question: Question) -> Self {
        Self {
            question,
            resilience_min: 0,
            unreliability: None,
            unavailability_max: None,
            depth_max: SEARCH_NODES_MAX,
            is_front_wanted: true,
        }
    }
}

/// A system on the Pareto front, with its optimal strategy.
#[derive(Clone, Debug, PartialEq)]
pub struct Found<N> {
    /// The system. Its reads are a read-once expression, and its writes are the dual.
    pub system: QuorumSystem<N>,
    /// The optimal strategy. Ties in the objective are broken by load, latency and network load.
    pub optimum: Optimum<N>,
    /// The number of node failures that both reads and writes tolerate.
    pub resilience: usize,
    /// The probability that an operation finds no quorum, averaged over reads and writes.
    pub unavailability: Option<f64>,
}

/// The outcome of a search.
#[derive(Clone, Debug, PartialEq)]
pub struct SearchOutcome<N> {
    /// The Pareto front over load, latency, network load, resilience and unavailability, best
    /// objective first. It has one system for each distinct set of metrics, or only the best system
    /// if no front was requested. Empty if no system satisfies the limits.
    pub front: Vec<Found<N>>,
    /// The number of visited systems.
    pub looked_at: u64,
    /// The number of systems whose optimal strategy was computed. The others were pruned.
    pub solved: u64,
    /// The number of systems that could not be solved because of rounding errors. One of them may
    /// be better than the result.
    pub unsolved: u64,
    /// Whether all systems were visited. If not, the front covers only the visited ones.
    pub is_complete: bool,
}

impl<N> SearchOutcome<N> {
    /// Returns the best system for the objective. Ties are broken by load, latency and network
    /// load, then by resilience and unavailability.
    #[must_use]
    pub fn best(&self) -> Option<&Found<N>> {
        self.front.first()
    }
}

/// An error from a [`search`](super::search).
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum SearchError<N: Debug> {
    /// No node was given.
    #[error("a search needs at least one node")]
    NoNodes,
    /// There are more than [`SEARCH_NODES_MAX`] nodes.
    #[error("{nodes} nodes; a search takes at most {SEARCH_NODES_MAX}")]
    TooManyNodes {
        /// The given number of nodes.
        nodes: usize,
    },
    /// A node was given twice.
    #[error("{node:?} occurs twice among the nodes")]
    Repeated {
        /// The node.
        node: N,
    },
    /// A capacity that is not between 1e-12 and 1e12, or a latency that is not between 0 and 1e12.
    #[error(
        "{node:?} has {what} of {value}: capacities are from 1e-12 to 1e12, latencies from 0 to 1e12"
    )]
    NotACost {
        /// The node.
        node: N,
        /// The name of the cost.
        what: &'static str,
        /// The given value.
        value: f64,
    },
    /// An invalid limit.
    #[error("{what} of {value} is not a valid limit")]
    NotALimit {
        /// The name of the limit.
        what: &'static str,
        /// The given value.
        value: f64,
    },
    /// The read fractions have no weight.
    #[error("the read fractions have no weight")]
    NoReadFractions,
    /// `depth_max` is zero, which allows no gates.
    #[error("a depth of 0 allows no gate")]
    NoDepth,
    /// The lists have the wrong lengths: there must be one failure probability for each node, and
    /// one zone for each node or no zones.
    #[error("{given} {what} for {nodes} nodes")]
    NotOneEach {
        /// The name of the list.
        what: &'static str,
        /// Its length.
        given: usize,
        /// The number of nodes.
        nodes: usize,
    },
    /// Unavailability is limited, but there are no failure probabilities.
    #[error("an unavailability can only be limited with `unreliability`")]
    NoUnreliability,
    /// A failure probability is NaN or outside `0..=1`.
    #[error("{value} is not a valid failure probability")]
    NotAProbability {
        /// The given value.
        value: f64,
    },
    /// A zone has no failure probability.
    #[error("zone {zone} has no probability of failure")]
    NotAZone {
        /// The index of the zone.
        zone: usize,
    },
    /// There are too many subexpressions to cache. Lower `depth_max`.
    #[error("more than {most} subexpressions; lower the maximum depth")]
    TooManyShapes {
        /// The maximum number of cached subexpressions.
        most: usize,
    },
    /// The expression of a system could not be built.
    #[error(transparent)]
    Expression(#[from] ExpressionError),
    /// A system could not be built.
    #[error("{0}")]
    System(QuorumError<N>),
}

/// The order in which scores are compared, with the objective first.
pub(super) const fn order(objective: Objective) -> [usize; 3] {
    match objective {
        Objective::Load => [0, 1, 2],
        Objective::Latency => [1, 0, 2],
        Objective::Network => [2, 0, 1],
    }
}

/// Validates the parameters of a search.
pub(super) fn check<N: Clone + Debug + Ord>(
    nodes: &[N],
    costs: &[Costs],
    question: &SearchQuestion,
) -> Result<(), SearchError<N>> {
    if nodes.is_empty() {
        return Err(SearchError::NoNodes);
    }
    if nodes.len() > SEARCH_NODES_MAX {
        let nodes = nodes.len();
        return Err(SearchError::TooManyNodes { nodes });
    }

    let mut sorted: Vec<&N> = nodes.iter().collect();
    sorted.sort();
    for (one, next) in sorted.iter().zip(sorted.iter().skip(1)) {
        if one == next {
            let node = N::clone(one);
            return Err(SearchError::Repeated { node });
        }
    }

    for (node, costs) in nodes.iter().zip(costs) {
        let capacities =
            [("a read capacity", costs.read_capacity), ("a write capacity", costs.write_capacity)];
        let bad = capacities.into_iter().find(|(_, value)| !Costs::CAPACITIES.contains(value));
        let latency = ("a latency", costs.latency_ms);
        let is_latency = Costs::LATENCIES_MS.contains(&latency.1);
        if let Some((what, value)) = bad.or_else(|| (!is_latency).then_some(latency)) {
            let node = node.clone();
            return Err(SearchError::NotACost { node, what, value });
        }
    }

    let limits = question.question.limits;
    let limits = [
        ("a load", limits.load_max),
        ("a latency", limits.latency_ms_max),
        ("a network load", limits.network_load_max),
        ("an unavailability", question.unavailability_max),
    ];
    for (what, limit) in limits {
        if let Some(value) = limit.filter(|limit| !(limit.is_finite() && *limit >= 0.0)) {
            return Err(SearchError::NotALimit { what, value });
        }
    }

    if question.depth_max == 0 {
        return Err(SearchError::NoDepth);
    }
    if !question.question.read_fractions.parts().iter().any(|(_, weight)| *weight > 0.0) {
        return Err(SearchError::NoReadFractions);
    }
    check_failures(nodes.len(), question)
}

fn check_failures<N: Debug>(nodes: usize, question: &SearchQuestion) -> Result<(), SearchError<N>> {
    let Some(unreliability) = &question.unreliability else {
        return match question.unavailability_max {
            Some(_) => Err(SearchError::NoUnreliability),
            None => Ok(()),
        };
    };

    let given = unreliability.node_failures.len();
    if given != nodes {
        let what = "probabilities of failure";
        return Err(SearchError::NotOneEach { what, given, nodes });
    }
    let given = unreliability.zones.len();
    if given != nodes && given != 0 {
        let what = "zones";
        return Err(SearchError::NotOneEach { what, given, nodes });
    }

    let probabilities = unreliability.node_failures.iter().chain(&unreliability.zone_failures);
    if let Some(value) = probabilities.copied().find(|value| !(0.0..=1.0).contains(value)) {
        return Err(SearchError::NotAProbability { value });
    }
    let mut zones = unreliability.zones.iter().flatten();
    match zones.find(|zone| **zone >= unreliability.zone_failures.len()) {
        Some(zone) => Err(SearchError::NotAZone { zone: *zone }),
        None => Ok(()),
    }
}
