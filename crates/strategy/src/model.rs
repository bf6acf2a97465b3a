//! The scaled numerical model of an optimization problem, and the lower bounds from dual prices.
//!
//! Load is scaled by an estimate of the optimum, latency by the minimum latency, and network load
//! by the number of nodes. The coefficients are therefore the same for capacities of 1 and of
//! 4,000.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Debug;

use quorum::{ExpressionError, QuorumSystem, Side};

use crate::error::StrategyError;
use crate::metric::{Metric, Weights};
use crate::optimum::Metrics;
use crate::oracle::{Oracle, Quorum};
use crate::question::{Costs, Objective, Question};

/// The dual smoothing factor: the weight of the best prices so far.
const SMOOTHING: f64 = 0.8;

/// The non-negative dual prices from which a lower bound is computed.
#[derive(Clone, Debug)]
pub(super) struct Duals {
    /// The price for each read fraction and node.
    pub(super) loads: Vec<Vec<f64>>,
    pub(super) limits: Weights<f64>,
}

impl Duals {
    /// A convex combination of two sets of prices. It is dual feasible if both are.
    pub(super) fn between(&self, other: &Self) -> Self {
        let mix = |one: f64, other: f64| SMOOTHING * one + (1.0 - SMOOTHING) * other;
        let loads = self.loads.iter().zip(&other.loads).map(|(ones, others)| {
            let pairs = ones.iter().zip(others);
            pairs.map(|(one, other)| mix(*one, *other)).collect()
        });
        let (one, other) = (self.limits, other.limits);
        Self {
            loads: loads.collect(),
            limits: Weights {
                load: mix(one.load, other.load),
                network: mix(one.network, other.network),
                latency: mix(one.latency, other.latency),
            },
        }
    }

    pub(super) fn none(model: &Model) -> Self {
        Self {
            loads: vec![vec![0.0; model.nodes]; model.weights.len()],
            limits: Weights::default(),
        }
    }
}

/// The problem's coefficients, in scaled units.
#[derive(Debug)]
pub(super) struct Model {
    pub(super) nodes: usize,
    /// The weights of the read fractions.
    pub(super) weights: Vec<f64>,
    /// For each read fraction and node, its cost of a read, in units of load.
    pub(super) reads: Vec<Vec<f64>>,
    pub(super) writes: Vec<Vec<f64>>,
    pub(super) fraction: f64,
    pub(super) read_oracle: Oracle,
    pub(super) write_oracle: Oracle,
    pub(super) load_unit: f64,
    pub(super) latency_unit: f64,
}

impl Model {
    pub(super) fn new<N: Clone + Debug + Ord>(
        system: &QuorumSystem<N>,
        costs: &[Costs],
        question: &Question,
    ) -> Result<Self, StrategyError<N>> {
        let latencies: Vec<f64> = costs.iter().map(|costs| costs.latency_ms).collect();
        let is_by_latency =
            question.objective == Objective::Latency || question.limits.latency_ms_max.is_some();
        let failures = question.failures;
        let oracle = |side| {
            let oracle = Oracle::new(system, side, &latencies, failures, is_by_latency)?;
            oracle.ok_or(StrategyError::NotResilient { side, failures })
        };

        let parts = question.read_fractions.parts();
        let coefficients = |of: &dyn Fn(f64, &Costs) -> f64| -> Vec<Vec<f64>> {
            let rows = parts.iter();
            rows.map(|(fraction, _)| costs.iter().map(|costs| of(*fraction, costs)).collect())
                .collect()
        };
        let mut reads = coefficients(&|fraction, costs| fraction / costs.read_capacity);
        let mut writes = coefficients(&|fraction, costs| (1.0 - fraction) / costs.write_capacity);
        let all = reads.iter().chain(&writes).flatten();
        let load_unit = all.copied().fold(0.0, f64::max);
        for coefficient in reads.iter_mut().chain(&mut writes).flatten() {
            *coefficient /= load_unit;
        }

        let slowest = latencies.iter().copied().fold(0.0, f64::max);
        let mut model = Self {
            nodes: costs.len(),
            weights: parts.iter().map(|(_, weight)| *weight).collect(),
            reads,
            writes,
            fraction: question.read_fractions.mean(),
            read_oracle: oracle(Side::Read)?,
            write_oracle: oracle(Side::Write)?,
            load_unit,
            latency_unit: if slowest > 0.0 { slowest } else { 1.0 },
        };
        model.rescale(is_by_latency)?;
        Ok(model)
    }

    /// Chooses units such that the optimal values are about one, even if some node or quorum is
    /// slower by orders of magnitude.
    fn rescale(&mut self, is_by_latency: bool) -> Result<(), ExpressionError> {
        let least = self.bound(Weights::only(Metric::Load), &self.guessed())?;
        if least > 0.0 {
            for coefficient in self.reads.iter_mut().chain(&mut self.writes).flatten() {
                *coefficient /= least;
            }
            self.load_unit *= least;
        }
        if is_by_latency {
            let least = self.bound(Weights::only(Metric::Latency), &Duals::none(self))?;
            if least > 0.0 {
                self.latency_unit *= least;
            }
        }
        Ok(())
    }

    pub(super) const fn oracle(&self, side: Side) -> &Oracle {
        match side {
            Side::Read => &self.read_oracle,
            Side::Write => &self.write_oracle,
        }
    }

    /// The coefficients for each read fraction and node.
    pub(super) fn coefficients(&self, side: Side) -> &[Vec<f64>] {
        match side {
            Side::Read => &self.reads,
            Side::Write => &self.writes,
        }
    }

    /// Zips `of`, which has one item per read fraction, with that fraction's weight and node
    /// coefficients.
    pub(super) fn each<'a, T>(
        &'a self,
        of: &'a [T],
        side: Side,
    ) -> impl Iterator<Item = (&'a T, f64, &'a [f64])> {
        let all = of.iter().zip(&self.weights).zip(self.coefficients(side));
        all.map(|((of, weight), coefficients)| (of, *weight, coefficients.as_slice()))
    }

    /// The size of a metric's scaled unit, in the caller's units.
    pub(super) fn unit(&self, metric: Metric) -> f64 {
        match metric {
            Metric::Load => self.load_unit,
            Metric::Network => self.nodes as f64,
            Metric::Latency => self.latency_unit,
        }
    }

    /// The fraction of operations that are reads or writes, according to `side`.
    pub(super) const fn share(&self, side: Side) -> f64 {
        match side {
            Side::Read => self.fraction,
            Side::Write => 1.0 - self.fraction,
        }
    }

    /// Heuristic prices, proportional to node capacity. They are optimal if all nodes are
    /// identical.
    pub(super) fn guessed(&self) -> Duals {
        let mut duals = Duals::none(self);
        let rows = duals.loads.iter_mut().zip(&self.weights);
        for ((prices, weight), (reads, writes)) in rows.zip(self.reads.iter().zip(&self.writes)) {
            let mut sum = 0.0;
            for (price, (read, write)) in prices.iter_mut().zip(reads.iter().zip(writes)) {
                *price = 1.0 / (read + write);
                sum += *price;
            }
            for price in prices {
                *price *= weight / sum;
            }
        }
        duals
    }

    /// The cheapest quorum of a side under prices.
    pub(super) fn cheapest(
        &self,
        side: Side,
        costs: Weights<f64>,
        duals: &Duals,
    ) -> Result<Option<Quorum>, ExpressionError> {
        let (prices, per_ms) = self.prices(side, costs, duals);
        self.oracle(side).cheapest(&prices, per_ms)
    }

    /// The cost of a quorum under prices.
    pub(super) fn priced(
        &self,
        side: Side,
        costs: Weights<f64>,
        duals: &Duals,
        quorum: &Quorum,
    ) -> f64 {
        let (prices, per_ms) = self.prices(side, costs, duals);
        let priced = quorum.nodes.iter().filter_map(|node| prices.get(*node));
        priced.sum::<f64>() + per_ms * quorum.latency_ms
    }

    /// The price of each node, and the price per millisecond of latency.
    fn prices(&self, side: Side, costs: Weights<f64>, duals: &Duals) -> (Vec<f64>, f64) {
        let share = self.share(side);
        let each = (costs.network + duals.limits.network) * share / self.nodes as f64;
        let mut prices = vec![each; self.nodes];
        for (loads, _, coefficients) in self.each(&duals.loads, side) {
            for ((price, load), coefficient) in prices.iter_mut().zip(loads).zip(coefficients) {
                *price += load * coefficient;
            }
        }
        let per_ms = (costs.latency + duals.limits.latency) * share / self.latency_unit;
        (prices, per_ms)
    }

    /// The lower bound that prices prove for all strategies, before subtracting the limits.
    pub(super) fn bound(&self, costs: Weights<f64>, duals: &Duals) -> Result<f64, ExpressionError> {
        let mut sum = 0.0;
        for side in [Side::Read, Side::Write] {
            let cheapest = self.cheapest(side, costs, duals)?;
            sum += cheapest.map_or(0.0, |quorum| quorum.price);
        }
        Ok(sum)
    }

    /// The metrics of a strategy.
    pub(super) fn metrics(
        &self,
        reads: &[(Vec<usize>, f64)],
        writes: &[(Vec<usize>, f64)],
    ) -> Metrics {
        let mut loads = vec![vec![0.0; self.nodes]; self.weights.len()];
        let (mut network, mut latency) = (0.0, 0.0);
        for (side, quorums) in [(Side::Read, reads), (Side::Write, writes)] {
            for (nodes, probability) in quorums {
                for (loads, coefficients) in loads.iter_mut().zip(self.coefficients(side)) {
                    for node in nodes {
                        let coefficient = coefficients.get(*node).copied().unwrap_or(0.0);
                        if let Some(load) = loads.get_mut(*node) {
                            *load += probability * coefficient;
                        }
                    }
                }
                let share = self.share(side) * probability;
                network += share * nodes.len() as f64;
                latency += share * self.oracle(side).latency_ms(nodes);
            }
        }

        let (mut load, mut capacity) = (0.0, 0.0);
        for (loads, weight) in loads.iter().zip(&self.weights) {
            let greatest = loads.iter().copied().fold(0.0, f64::max) * self.load_unit;
            load += weight * greatest;
            capacity += weight / greatest;
        }
        Metrics { load, capacity, network_load: network, latency_ms: latency }
    }
}
