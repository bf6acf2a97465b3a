//! Error types for optimization and for the verification of certificates.

use alloc::vec::Vec;
use core::fmt::{self, Debug};

use quorum::{ExpressionError, Side};

/// An error from optimizing a strategy.
///
/// ```
/// use strategy::{Costs, Objective, Question, ReadFractions, optimize};
/// use quorum::QuorumSystem;
/// let system = QuorumSystem::majority(["a", "b", "c"]).unwrap();
/// let costs = Costs { read_capacity: -1.0, ..Costs::UNIT };
/// let question = Question::new(Objective::Load, ReadFractions::one(0.5).unwrap());
/// let error = optimize(&system, |_| costs, &question).unwrap_err();
/// assert_eq!(
///     error.to_string(),
///     r#"the read capacity -1 of "a" is not between 1e-12 and 1e12"#
/// );
/// ```
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum StrategyError<N: Debug> {
    /// A capacity is NaN or outside `1e-12..=1e12`.
    #[error("the {side} capacity {capacity} of {node:?} is not between 1e-12 and 1e12")]
    NotACapacity {
        /// The node.
        node: N,
        /// The operation.
        side: Side,
        /// The given capacity.
        capacity: f64,
    },
    /// A latency is NaN or outside `0..=1e12` ms.
    #[error("the latency {latency_ms} ms of {node:?} is not between 0 and 1e12")]
    NotALatency {
        /// The node.
        node: N,
        /// The given latency.
        latency_ms: f64,
    },
    /// A limit is negative, infinite or NaN.
    #[error("the {limit} limit {value} must be finite and non-negative")]
    NotALimit {
        /// The limited metric.
        limit: Limit,
        /// The given limit.
        value: f64,
    },
    /// No quorum tolerates the requested number of failures.
    #[error("no {side} quorum survives {failures} failures")]
    NotResilient {
        /// The kind of quorum.
        side: Side,
        /// The number of failures.
        failures: usize,
    },
    /// No strategy satisfies the limits.
    #[error("no strategy satisfies the limits: {}", Shortfalls(.shortfalls))]
    Infeasible {
        /// Each limit that is too tight, with its smallest feasible value given the other limits.
        shortfalls: Vec<Shortfall>,
    },
    /// The solver reached its step limit without deciding whether the limits are feasible.
    #[error("the feasibility of the limits was not decided within {steps} steps")]
    Unsettled {
        /// The number of steps made.
        steps: usize,
    },
    /// The linear program has too many rows (nodes × read fractions).
    #[error("{nodes} nodes and {fractions} read fractions make the linear program too large")]
    TooLarge {
        /// The number of nodes.
        nodes: usize,
        /// The number of read fractions.
        fractions: usize,
    },
    /// A query on the quorum expression failed.
    #[error(transparent)]
    Expression(#[from] ExpressionError),
}

/// A metric that can be limited.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Limit {
    /// The load: `load_max`.
    Load,
    /// The network load: `network_load_max`.
    NetworkLoad,
    /// The latency: `latency_ms_max`.
    Latency,
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Load => "load",
            Self::NetworkLoad => "network load",
            Self::Latency => "latency",
        })
    }
}

/// A limit that is too tight.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Shortfall {
    /// The limited metric.
    pub limit: Limit,
    /// The given limit.
    pub max: f64,
    /// The smallest value achievable within the other limits. `None` if the other limits are
    /// themselves infeasible.
    pub least: Option<f64>,
}

struct Shortfalls<'a>(&'a [Shortfall]);

impl fmt::Display for Shortfalls<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, Shortfall { limit, max, least }) in self.0.iter().enumerate() {
            f.write_str(if index == 0 { "" } else { "; " })?;
            write!(f, "the {limit} may be at most {max}, and ")?;
            match least {
                Some(least) if self.0.len() == 1 => write!(f, "is at least {least}")?,
                Some(least) => write!(f, "is at least {least} within the other limits")?,
                None => {
                    let mut others = self.0.iter().filter(|other| other.limit != *limit);
                    match (others.next(), others.next()) {
                        (Some(other), None) => {
                            write!(f, "no strategy satisfies the {} limit", other.limit)?;
                        }
                        _ => f.write_str("no strategy satisfies the other limits together")?,
                    }
                }
            }
        }
        Ok(())
    }
}

/// The reason why a strategy or its certificate failed verification.
///
/// ```
/// use strategy::{Costs, Flaw, ReadFractions, Strategy};
/// use quorum::{QuorumSystem, Side};
/// let system = QuorumSystem::majority(["a", "b", "c"]).unwrap();
/// let strategy = Strategy {
///     reads: vec![(vec!["a"], 1.0)],
///     writes: vec![(vec!["b", "c"], 1.0)],
/// };
/// let half = ReadFractions::one(0.5).unwrap();
/// let flaw = strategy.metrics(&system, |_| Costs::UNIT, &half).unwrap_err();
/// assert_eq!(flaw.to_string(), r#"["a"] is not a read quorum"#);
/// ```
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Flaw<N: Debug> {
    /// An invalid capacity or latency.
    #[error("the costs of {node:?} are out of range")]
    NotACost {
        /// The node.
        node: N,
    },
    /// A read fraction is NaN or outside `0..=1`.
    #[error("the read fraction {fraction} is not between 0 and 1")]
    NotAReadFraction {
        /// The given fraction.
        fraction: f64,
    },
    /// A probability is NaN or outside `0..=1`.
    #[error("the probability {probability} of a {side} quorum is not between 0 and 1")]
    NotAProbability {
        /// The kind of quorum.
        side: Side,
        /// The claimed probability.
        probability: f64,
    },
    /// The probabilities of one side do not sum to one.
    #[error("the probabilities of the {side} quorums add up to {sum}, not to 1")]
    NotADistribution {
        /// The kind of quorum.
        side: Side,
        /// Their sum.
        sum: f64,
    },
    /// A quorum lists a node twice.
    #[error("{node:?} occurs twice in a {side} quorum")]
    Repeated {
        /// The kind of quorum.
        side: Side,
        /// The node.
        node: N,
    },
    /// A quorum lists a node that is not a member of the system.
    #[error("{node:?} of a {side} quorum is not a member")]
    NotAMember {
        /// The kind of quorum.
        side: Side,
        /// The node.
        node: N,
    },
    /// A set of nodes is not a quorum.
    #[error("{nodes:?} is not a {side} quorum")]
    NotAQuorum {
        /// The kind of quorum that they should be.
        side: Side,
        /// The nodes.
        nodes: Vec<N>,
    },
    /// A quorum does not tolerate the requested number of failures.
    #[error("{nodes:?} is not a {side} quorum that tolerates {failures} failures")]
    NotResilient {
        /// The kind of quorum that they should be.
        side: Side,
        /// The nodes.
        nodes: Vec<N>,
        /// The number of failures to tolerate.
        failures: usize,
    },
    /// A limit is exceeded.
    #[error("the {limit} is {value}, but may be at most {max}")]
    Exceeded {
        /// The exceeded limit.
        limit: Limit,
        /// The value of the metric.
        value: f64,
        /// The limit.
        max: f64,
    },
    /// A claimed metric differs from the recomputed one.
    #[error("a metric is claimed to be {claimed}, but is {found}")]
    NotTheMetric {
        /// The claimed metric.
        claimed: f64,
        /// The computed metric.
        found: f64,
    },
    /// The claimed objective value differs from the recomputed one.
    #[error("the objective is claimed to be {claimed}, but is {value}")]
    NotTheValue {
        /// The claimed value.
        claimed: f64,
        /// The computed value.
        value: f64,
    },
    /// The prices prove a weaker lower bound than claimed.
    #[error("the bound is claimed to be {claimed}, but the prices prove only {bound}")]
    NotTheBound {
        /// The claimed bound.
        claimed: f64,
        /// The proved bound.
        bound: f64,
    },
    /// The lower bound exceeds the strategy's value, so the inputs are inconsistent.
    #[error("the lower bound {bound} exceeds the strategy's value {value}")]
    BoundAboveValue {
        /// The proved bound.
        bound: f64,
        /// The value of the strategy.
        value: f64,
    },
    /// The certificate has prices for the wrong number of read fractions.
    #[error("there are prices for {fractions} read fractions")]
    NotTheFractions {
        /// The number of read fractions with prices.
        fractions: usize,
    },
    /// The priced nodes are not the members of the system, in order.
    #[error("the priced nodes do not match the system's members")]
    NotTheMembers,
    /// A node's price is negative, infinite or NaN.
    #[error("the price {price} of {node:?} must be finite and non-negative")]
    NotAPrice {
        /// The node.
        node: N,
        /// The given price.
        price: f64,
    },
    /// A limit's price is negative, infinite or NaN, or is nonzero for a limit that is not set.
    #[error("{price} is not a valid price for the {limit} limit")]
    NotALimitPrice {
        /// The limited metric.
        limit: Limit,
        /// The given price.
        price: f64,
    },
    /// The node prices of a read fraction sum to more than the dual constraint allows.
    #[error("the prices at the read fraction {fraction} add up to {sum}, which exceeds {most}")]
    TooDear {
        /// The read fraction.
        fraction: f64,
        /// Their sum.
        sum: f64,
        /// The greatest valid sum.
        most: f64,
    },
    /// No quorum survives the failures.
    #[error("no {side} quorum survives the failures")]
    NoQuorum {
        /// The kind of quorum.
        side: Side,
    },
    /// A query on the quorum expression failed.
    #[error(transparent)]
    Expression(#[from] ExpressionError),
}
