//! The optimization entry points, `optimize` and `Program`.

use alloc::vec::Vec;
use core::fmt::Debug;

use quorum::{QuorumSystem, Side};

use crate::error::{Shortfall, StrategyError};
use crate::metric::{Metric, Weights};
use crate::model::{Duals, Model};
use crate::optimum::{Certificate, LimitPrices, Optimum, Strategy};
use crate::question::{Costs, Question};
use crate::restricted::{Solution, State};

/// The maximum number of rows in a linear program.
const ROWS_MAX: usize = 4_096;
/// The relative excess over a limit that counts as rounding.
const LIMIT_TOLERANCE: f64 = 1e-11;

/// Finds an optimal strategy for a quorum system, with an optimality certificate.
///
/// `costs_of` is called once per node. The solver takes several simplex pivots per node and read
/// fraction. Each costs O((nodes × fractions)²) plus a search for the cheapest quorum.
///
/// # Errors
///
/// An input is out of range, no quorum tolerates the requested failures, or the problem is too
/// large. If the limits are infeasible, the error gives the smallest feasible value of each.
///
/// ```
/// use strategy::{Costs, Objective, Question, ReadFractions, optimize};
/// use quorum::QuorumSystem;
/// // Any 26 of 51: 247,959,266,474,052 minimal quorums.
/// let system = QuorumSystem::majority(0..51)?;
/// let question = Question::new(Objective::Load, ReadFractions::one(0.5)?);
/// let optimum = optimize(&system, |_| Costs::UNIT, &question)?;
/// assert!((optimum.metrics.load - 26.0 / 51.0).abs() < 1e-12);
/// assert!(optimum.certificate.gap() < 1e-12);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn optimize<N: Clone + Debug + Ord>(
    system: &QuorumSystem<N>,
    costs_of: impl Fn(&N) -> Costs,
    question: &Question,
) -> Result<Optimum<N>, StrategyError<N>> {
    Program::new(system, costs_of, question)?.optimum()
}

/// A validated optimization problem for one quorum system.
///
/// [`optimum`](Self::optimum) solves it. To compare many systems, call the much cheaper
/// [`bound`](Self::bound) first, and skip those that cannot be good enough.
#[derive(Debug)]
pub struct Program<N> {
    pub(super) nodes: Vec<N>,
    pub(super) costs: Vec<Costs>,
    pub(super) question: Question,
    pub(super) model: Model,
}

impl<N: Clone + Debug + Ord> Program<N> {
    /// Validates the inputs and prepares the quorums.
    ///
    /// # Errors
    ///
    /// Those of [`optimize`], except infeasible limits.
    pub fn new(
        system: &QuorumSystem<N>,
        costs_of: impl Fn(&N) -> Costs,
        question: &Question,
    ) -> Result<Self, StrategyError<N>> {
        let nodes: Vec<N> = system.members().cloned().collect();
        let mut costs = Vec::with_capacity(nodes.len());
        for node in &nodes {
            costs.push(validate_costs(node, costs_of(node))?);
        }

        let limits = Metric::ALL.map(|metric| (metric, metric.limit_in(question)));
        for (metric, limit) in limits {
            if let Some(value) = limit.filter(|limit| !(0.0..f64::INFINITY).contains(limit)) {
                let limit = metric.limit();
                return Err(StrategyError::NotALimit { limit, value });
            }
        }

        let fractions = question.read_fractions.parts().len();
        if nodes.len().saturating_mul(fractions) > ROWS_MAX {
            let nodes = nodes.len();
            return Err(StrategyError::TooLarge { nodes, fractions });
        }
        let model = Model::new(system, &costs, question)?;
        Ok(Self { nodes, costs, question: question.clone(), model })
    }

    /// Returns a lower bound on the objective of every strategy, ignoring the limits.
    ///
    /// It takes one search for the cheapest quorum of each side, under heuristic prices. The unit
    /// is that of the objective: seconds per operation, nodes, or milliseconds. With equal
    /// capacities this is the bound `c / n` of Naor and Wool (1998), which is tight if the system
    /// is symmetric.
    ///
    /// # Errors
    ///
    /// [`Entangled`](quorum::ExpressionError::Entangled) if the quorum search exceeds its limit.
    pub fn bound(&self) -> Result<f64, StrategyError<N>> {
        let model = &self.model;
        let objective = Metric::of(self.question.objective);
        let costs = Weights::only(objective);
        let guessed = match objective {
            Metric::Load => model.guessed(),
            _ => Duals::none(model),
        };
        Ok(model.bound(costs, &guessed)? * model.unit(objective))
    }

    /// Solves the problem. See [`optimize`].
    ///
    /// # Errors
    ///
    /// The limits are infeasible, or the quorum search exceeds its limit.
    pub fn optimum(&self) -> Result<Optimum<N>, StrategyError<N>> {
        let objective = Metric::of(self.question.objective);
        let limits = Weights::of_limits(&self.question);
        let solved = self.model.solve(objective, limits)?;
        match solved.state {
            State::Solved => {
                let optimum = self.build_optimum(&solved);
                let steps = solved.steps;
                match self.satisfies(limits, &optimum) {
                    true => Ok(optimum),
                    false => Err(StrategyError::Unsettled { steps }),
                }
            }
            State::Unsettled => {
                let steps = solved.steps;
                Err(StrategyError::Unsettled { steps })
            }
            State::Infeasible => self.infeasible(limits),
        }
    }

    /// Whether the limits hold up to rounding. The solver's own result is not trusted.
    fn satisfies(&self, limits: Weights<Option<f64>>, optimum: &Optimum<N>) -> bool {
        Metric::ALL.iter().all(|metric| {
            let value = metric.value_in(&optimum.metrics);
            let limit = limits.get(*metric);
            limit.is_none_or(|limit| value <= limit * (1.0 + LIMIT_TOLERANCE))
        })
    }

    fn infeasible(&self, limits: Weights<Option<f64>>) -> Result<Optimum<N>, StrategyError<N>> {
        let mut shortfalls = Vec::new();
        for metric in Metric::ALL {
            let Some(max) = limits.get(metric) else {
                continue;
            };
            let mut others = limits;
            *others.get_mut(metric) = None;
            let solved = self.model.solve(metric, others)?;
            let metrics = self.build_optimum(&solved).metrics;
            let least = (solved.state == State::Solved).then_some(metric.value_in(&metrics));
            let limit = metric.limit();
            shortfalls.push(Shortfall { limit, max, least });
        }
        Err(StrategyError::Infeasible { shortfalls })
    }

    fn build_optimum(&self, solved: &Solution) -> Optimum<N> {
        let named = |quorums: &[(Vec<usize>, f64)]| -> Vec<(Vec<N>, f64)> {
            let named = quorums.iter().map(|(nodes, probability)| {
                let nodes = nodes.iter().filter_map(|node| self.nodes.get(*node).cloned());
                (nodes.collect(), *probability)
            });
            named.collect()
        };
        let strategy = Strategy { reads: named(&solved.reads), writes: named(&solved.writes) };

        let model = &self.model;
        let metrics = model.metrics(&solved.reads, &solved.writes);
        let objective = Metric::of(self.question.objective);
        let unit = model.unit(objective);
        let value = objective.value_in(&metrics);

        // The price of a node is in units of the objective per unit of load.
        let rate = unit / model.unit(Metric::Load);
        let prices = solved.duals.loads.iter().map(|prices| {
            let prices = self.nodes.iter().cloned().zip(prices.iter().map(|it| it * rate));
            prices.collect()
        });
        let limit = |metric| solved.duals.limits.get(metric) * unit / model.unit(metric);
        Optimum {
            strategy,
            metrics,
            certificate: Certificate {
                value,
                bound: solved.bound * unit,
                prices: prices.collect(),
                limit_prices: LimitPrices {
                    load: limit(Metric::Load),
                    network_load: limit(Metric::Network),
                    latency_ms: limit(Metric::Latency),
                },
            },
            steps: solved.steps,
        }
    }
}

fn validate_costs<N: Clone + Debug>(node: &N, costs: Costs) -> Result<Costs, StrategyError<N>> {
    let capacities = [(Side::Read, costs.read_capacity), (Side::Write, costs.write_capacity)];
    for (side, capacity) in capacities {
        if !Costs::CAPACITIES.contains(&capacity) {
            let node = node.clone();
            return Err(StrategyError::NotACapacity { node, side, capacity });
        }
    }
    let latency_ms = costs.latency_ms;
    if !Costs::LATENCIES_MS.contains(&latency_ms) {
        let node = node.clone();
        return Err(StrategyError::NotALatency { node, latency_ms });
    }
    Ok(costs)
}
