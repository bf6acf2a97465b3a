//! Optimization results: a strategy, its metrics, and its optimality certificate.

use alloc::vec::Vec;

use crate::fraction::Fraction;

/// An access strategy: probability distributions over the read quorums and the write quorums.
///
/// Probabilities are `f64`, or [`Fraction`](crate::Fraction)s in an [`Exact`](crate::Exact) result.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Strategy<N, V = f64> {
    /// Read quorums, each with its probability.
    pub reads: Vec<(Vec<N>, V)>,
    /// Write quorums, each with its probability.
    pub writes: Vec<(Vec<N>, V)>,
}

impl<N: Clone> Strategy<N, Fraction> {
    /// Converts the probabilities to the nearest `f64` values.
    #[must_use]
    pub fn to_f64(&self) -> Strategy<N> {
        let rounded = |quorums: &[(Vec<N>, Fraction)]| {
            let quorums = quorums.iter();
            quorums.map(|(nodes, probability)| (nodes.clone(), probability.to_f64())).collect()
        };
        Strategy { reads: rounded(&self.reads), writes: rounded(&self.writes) }
    }
}

/// The load, capacity, network load and latency of a strategy.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Metrics<V = f64> {
    /// The load of the busiest node, averaged over the read fractions.
    pub load: V,
    /// The throughput in operations per second (`1 / load`), averaged over the read fractions.
    pub capacity: V,
    /// The mean number of nodes that an operation contacts.
    pub network_load: V,
    /// The mean latency of an operation, in milliseconds.
    pub latency_ms: V,
}

impl Metrics<Fraction> {
    /// Converts the metrics to the nearest `f64` values. A value within a limit stays within it.
    ///
    /// ```
    /// use strategy::{Costs, Objective, Program, Question, ReadFractions};
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::wheel(0, 1..12)?;
    /// let question = Question::new(Objective::Load, ReadFractions::one(0.5)?);
    /// let program = Program::new(&system, |_| Costs::UNIT, &question)?;
    /// let exact = program.exact(&program.optimum()?).unwrap();
    /// assert_eq!(exact.metrics.to_f64().load, 11.0 / 21.0);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub const fn to_f64(&self) -> Metrics {
        Metrics {
            load: self.load.to_f64(),
            capacity: self.capacity.to_f64(),
            network_load: self.network_load.to_f64(),
            latency_ms: self.latency_ms.to_f64(),
        }
    }
}

/// An optimal strategy with its metrics and optimality certificate.
#[derive(Clone, Debug, PartialEq)]
pub struct Optimum<N> {
    /// The strategy.
    pub strategy: Strategy<N>,
    /// The metrics of the strategy.
    pub metrics: Metrics,
    /// The certificate that bounds how much better any other strategy can be.
    pub certificate: Certificate<N>,
    /// The number of simplex pivots; zero if all nodes are equivalent.
    pub steps: usize,
}

/// An optimality certificate: a solution of the dual linear program.
///
/// It assigns a price to each node and limit. By weak duality, the cheapest quorums under these
/// prices give a lower bound on the objective of every strategy.
#[derive(Clone, Debug, PartialEq)]
pub struct Certificate<N> {
    /// The objective value of the strategy.
    pub value: f64,
    /// The lower bound on the objective of all strategies within the limits.
    pub bound: f64,
    /// For each read fraction, the price of each node.
    pub prices: Vec<Vec<(N, f64)>>,
    /// The price of each limit.
    pub limit_prices: LimitPrices,
}

/// The shadow prices of the limits: how much the objective improves if a limit is relaxed by one
/// unit. A price is zero if its limit is absent or not binding.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct LimitPrices<V = f64> {
    /// The price of the load limit.
    pub load: V,
    /// The price of the network load limit.
    pub network_load: V,
    /// The price of the latency limit.
    pub latency_ms: V,
}

impl<N> Certificate<N> {
    /// Returns the duality gap, which bounds the strategy's distance from the optimum.
    #[must_use]
    pub fn gap(&self) -> f64 {
        // Rounding can put the bound above the value.
        (self.value - self.bound).max(0.0)
    }
}
