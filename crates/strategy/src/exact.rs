//! Rational reconstruction of an optimum, such as 3/8 instead of 0.375, with an exact proof.
//!
//! 1. Each input is converted to the simplest fraction that rounds to it.
//! 2. Probabilities and prices are either rounded to simple fractions, or solved from the linear
//!    equations given by the strategy's support and the busiest nodes.
//! 3. These candidates are not trusted. The primal value and the dual bound are recomputed in exact
//!    arithmetic. If they are equal, optimality is proved; otherwise there is no exact result.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Debug;

use quorum::{Price, Side};

use crate::equations::Equations;
use crate::fraction::Fraction;
use crate::optimum::{LimitPrices, Metrics, Optimum, Strategy};
use crate::program::Program;
use crate::question::Objective;

/// The relative tolerance below which a value counts as zero.
const EPSILON: f64 = 1e-10;

/// An optimum in rational numbers, with a duality gap of exactly zero.
///
/// Inputs are converted with [`Fraction::of`]. The strategy achieves `value`, and the prices prove
/// that no strategy is better.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Exact<N> {
    /// The optimal objective value.
    pub value: Fraction,
    /// The metrics of the strategy.
    pub metrics: Metrics<Fraction>,
    /// The strategy.
    pub strategy: Strategy<N, Fraction>,
    /// For each read fraction, the price of each node.
    pub prices: Vec<Vec<(N, Fraction)>>,
    /// The price of each limit.
    pub limit_prices: LimitPrices<Fraction>,
}

impl<N: Clone + Debug + Ord> Program<N> {
    /// Reconstructs an exact rational optimum from a floating-point one.
    ///
    /// Returns `None` if a fraction overflows or the exact proof fails. The
    /// [`Certificate`](crate::Certificate) of `optimum` remains valid either way. Solves a few
    /// linear systems of at most 48 unknowns, and searches for the cheapest quorums.
    ///
    /// ```
    /// use strategy::{Costs, Objective, Program, Question, ReadFractions};
    /// use quorum::{Expression, QuorumSystem};
    /// let grid = QuorumSystem::from_reads("a*b*c + d*e*f".parse::<Expression<String>>()?)?;
    /// let question = Question::new(Objective::Load, ReadFractions::one(0.25)?);
    /// let program = Program::new(&grid, |_| Costs::UNIT, &question)?;
    /// let exact = program.exact(&program.optimum()?).unwrap();
    /// assert_eq!(exact.metrics.load.to_string(), "3/8");
    /// assert_eq!(exact.metrics.capacity.to_string(), "8/3");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn exact(&self, optimum: &Optimum<N>) -> Option<Exact<N>> {
        let terms = ExactProblem::new(self)?;
        let support = Support::new(self, optimum, &terms)?;

        let guessed = support.rounded_primal();
        let primal = guessed.and_then(|it| terms.primal(self, &support, it));
        let solved = || {
            let solved = support.solved_primal(&terms)?;
            terms.primal(self, &support, solved)
        };
        // If the optimum is not unique, both the rounded and the solved strategy can be valid. Take
        // the better one.
        let primal = match (primal, solved()) {
            (Some(one), Some(two)) if two.value < one.value => two,
            (Some(one), _) => one,
            (None, two) => two?,
        };

        let proved = |duals: Option<Vec<Fraction>>| {
            let (prices, limits) = support.duals(self, &terms, duals?)?;
            let bound = terms.bound(self, &prices, &limits)?;
            (bound == primal.value).then_some((prices, limits))
        };
        let (prices, limits) =
            proved(support.rounded_dual()).or_else(|| proved(support.solved_dual(&terms)))?;

        Some(Exact {
            value: primal.value,
            metrics: primal.metrics,
            strategy: Strategy { reads: primal.reads, writes: primal.writes },
            prices: prices
                .into_iter()
                .map(|prices| self.nodes.iter().cloned().zip(prices).collect())
                .collect(),
            limit_prices: limits,
        })
    }
}

/// The optimization problem in rational numbers.
struct ExactProblem {
    /// The read fractions with their weights.
    parts: Vec<(Fraction, Fraction)>,
    mean: Fraction,
    /// For each read fraction and node, its costs for a read and for a write.
    costs: Vec<Vec<(Fraction, Fraction)>>,
    limits: LimitPrices<Option<Fraction>>,
    objective: LimitPrices<Fraction>,
}

/// A strategy in rational numbers, with its metrics.
struct Primal<N> {
    value: Fraction,
    metrics: Metrics<Fraction>,
    reads: Vec<(Vec<N>, Fraction)>,
    writes: Vec<(Vec<N>, Fraction)>,
}

impl ExactProblem {
    fn new<N>(program: &Program<N>) -> Option<Self> {
        let question = &program.question;
        let weighted = question.read_fractions.parts().iter();
        let weighted = weighted.map(|(share, weight)| {
            // Weights are normalized, so each may be off by one or two rounding errors.
            Some((Fraction::of(*share)?, Fraction::near(*weight, EPSILON)?))
        });
        let parts: Vec<(Fraction, Fraction)> = weighted.collect::<Option<_>>()?;

        let mut mean = Fraction::ZERO;
        let mut sum = Fraction::ZERO;
        for (share, weight) in &parts {
            mean = mean.add(share.times(*weight)?)?;
            sum = sum.add(*weight)?;
        }
        if sum != Fraction::ONE {
            return None;
        }

        let capacities = program.costs.iter().map(|costs| {
            let read = Fraction::of(costs.read_capacity)?;
            Some((read, Fraction::of(costs.write_capacity)?))
        });
        let capacities: Vec<(Fraction, Fraction)> = capacities.collect::<Option<_>>()?;
        let costs = parts.iter().map(|(share, _)| {
            let others = Fraction::ONE.minus(*share)?;
            let costs = capacities.iter();
            costs.map(|(read, write)| Some((share.over(*read)?, others.over(*write)?))).collect()
        });

        let limit = |limit: Option<f64>| limit.map_or(Some(None), |it| Fraction::of(it).map(Some));
        let mut objective = LimitPrices {
            load: Fraction::ZERO,
            network_load: Fraction::ZERO,
            latency_ms: Fraction::ZERO,
        };
        match question.objective {
            Objective::Load => objective.load = Fraction::ONE,
            Objective::Network => objective.network_load = Fraction::ONE,
            Objective::Latency => objective.latency_ms = Fraction::ONE,
        }
        Some(Self {
            costs: costs.collect::<Option<_>>()?,
            parts,
            mean,
            limits: LimitPrices {
                load: limit(question.limits.load_max)?,
                network_load: limit(question.limits.network_load_max)?,
                latency_ms: limit(question.limits.latency_ms_max)?,
            },
            objective,
        })
    }

    fn share(&self, side: Side) -> Option<Fraction> {
        match side {
            Side::Read => Some(self.mean),
            Side::Write => Fraction::ONE.minus(self.mean),
        }
    }

    /// The cost of one contact for a node, by side and read fraction.
    fn cost(&self, fraction: usize, node: usize, side: Side) -> Option<Fraction> {
        let (read, write) = *self.costs.get(fraction)?.get(node)?;
        Some(match side {
            Side::Read => read,
            Side::Write => write,
        })
    }

    /// The metrics of the strategy, if it is valid and within the limits.
    fn primal<N: Clone + Debug + Ord>(
        &self,
        program: &Program<N>,
        support: &Support,
        probabilities: Vec<Fraction>,
    ) -> Option<Primal<N>> {
        let nodes = program.nodes.len();
        let mut loads = vec![vec![Fraction::ZERO; nodes]; self.parts.len()];
        let (mut network_load, mut latency_ms) = (Fraction::ZERO, Fraction::ZERO);
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        let (mut read_sum, mut write_sum) = (Fraction::ZERO, Fraction::ZERO);

        for (used, probability) in support.quorums.iter().zip(probabilities) {
            if probability < Fraction::ZERO {
                return None;
            }
            for (fraction, loads) in loads.iter_mut().enumerate() {
                for node in &used.nodes {
                    let cost = self.cost(fraction, *node, used.side)?;
                    let load = loads.get_mut(*node)?;
                    *load = load.add(cost.times(probability)?)?;
                }
            }
            let share = self.share(used.side)?.times(probability)?;
            network_load = network_load.add(share.times(used.size()?)?)?;
            latency_ms = latency_ms.add(share.times(used.latency_ms)?)?;
            let (list, sum) = match used.side {
                Side::Read => (&mut reads, &mut read_sum),
                Side::Write => (&mut writes, &mut write_sum),
            };
            *sum = sum.add(probability)?;
            let names = used.nodes.iter();
            let names = names.filter_map(|node| program.nodes.get(*node).cloned());
            if !probability.is_zero() {
                list.push((names.collect(), probability));
            }
        }
        if read_sum != Fraction::ONE || write_sum != Fraction::ONE {
            return None;
        }

        let (mut load, mut capacity) = (Fraction::ZERO, Fraction::ZERO);
        for (loads, (_, weight)) in loads.into_iter().zip(&self.parts) {
            let busiest = loads.into_iter().max()?;
            load = load.add(weight.times(busiest)?)?;
            capacity = capacity.add(weight.over(busiest)?)?;
        }

        let satisfies = |limit: Option<Fraction>, value| limit.is_none_or(|limit| value <= limit);
        let is_within = satisfies(self.limits.load, load)
            && satisfies(self.limits.network_load, network_load)
            && satisfies(self.limits.latency_ms, latency_ms);
        let value = match program.question.objective {
            Objective::Load => load,
            Objective::Network => network_load,
            Objective::Latency => latency_ms,
        };
        is_within.then_some(Primal {
            value,
            metrics: Metrics { load, capacity, network_load, latency_ms },
            reads,
            writes,
        })
    }

    /// The bound that the prices prove, if they are valid.
    fn bound<N: Clone + Debug + Ord>(
        &self,
        program: &Program<N>,
        prices: &[Vec<Fraction>],
        limits: &LimitPrices<Fraction>,
    ) -> Option<Fraction> {
        let rate = self.objective.load.add(limits.load)?;
        for (prices, (_, weight)) in prices.iter().zip(&self.parts) {
            let mut sum = Fraction::ZERO;
            for price in prices {
                sum = sum.add((*price >= Fraction::ZERO).then_some(*price)?)?;
            }
            if sum > weight.times(rate)? {
                return None;
            }
        }

        let mut bound = Fraction::ZERO;
        for (limit, price) in [
            (self.limits.load, limits.load),
            (self.limits.network_load, limits.network_load),
            (self.limits.latency_ms, limits.latency_ms),
        ] {
            // A metric without a limit must have a price of zero, or the bound is invalid.
            bound = match limit {
                Some(limit) if price >= Fraction::ZERO => bound.minus(price.times(limit)?)?,
                None if price.is_zero() => bound,
                _ => return None,
            };
        }

        let per_node = self.objective.network_load.add(limits.network_load)?;
        let per_ms = self.objective.latency_ms.add(limits.latency_ms)?;
        for side in [Side::Read, Side::Write] {
            let share = self.share(side)?;
            let mut sums = vec![per_node.times(share)?; program.nodes.len()];
            for (fraction, prices) in prices.iter().enumerate() {
                for (node, (sum, price)) in sums.iter_mut().zip(prices).enumerate() {
                    let cost = self.cost(fraction, node, side)?;
                    *sum = sum.add(cost.times(*price)?)?;
                }
            }
            let rate = per_ms.times(share)?;
            let least = program.model.oracle(side).least(&sums, |latency_ms| {
                if rate.is_zero() {
                    return Some(Fraction::ZERO);
                }
                rate.times(Fraction::of(latency_ms)?)
            });
            bound = bound.add(least?)?;
        }
        Some(bound)
    }
}

/// A quorum in the support of the strategy, with its probability.
struct SupportQuorum {
    side: Side,
    nodes: Vec<usize>,
    latency_ms: Fraction,
    probability: f64,
}

impl SupportQuorum {
    fn size(&self) -> Option<Fraction> {
        Fraction::new(i128::try_from(self.nodes.len()).ok()?, 1)
    }
}

/// The support of a solution: its quorums, its busiest nodes, and the nodes and limits with a
/// positive price.
struct Support {
    quorums: Vec<SupportQuorum>,
    /// The busiest nodes, as `(read fraction index, node)`.
    busy: Vec<(usize, usize)>,
    /// The nodes with a positive price, as `(read fraction index, node, price)`.
    priced: Vec<(usize, usize, f64)>,
    /// The limits with a positive price. The index is 0 for load, 1 for network load and 2 for
    /// latency.
    limits: Vec<(usize, f64)>,
    models_load: bool,
}

impl Support {
    fn new<N: Clone + Debug + Ord>(
        program: &Program<N>,
        optimum: &Optimum<N>,
        terms: &ExactProblem,
    ) -> Option<Self> {
        let mut quorums = Vec::new();
        let strategy = &optimum.strategy;
        for (side, list) in [(Side::Read, &strategy.reads), (Side::Write, &strategy.writes)] {
            for (nodes, probability) in list {
                let indices = nodes.iter().map(|node| program.nodes.binary_search(node).ok());
                let nodes: Vec<usize> = indices.collect::<Option<_>>()?;
                let latency_ms = program.model.oracle(side).latency_ms(&nodes);
                quorums.push(SupportQuorum {
                    side,
                    latency_ms: Fraction::of(latency_ms)?,
                    nodes,
                    probability: *probability,
                });
            }
        }

        let certificate = &optimum.certificate;
        let mut priced = Vec::new();
        for (fraction, prices) in certificate.prices.iter().enumerate() {
            let max = prices.iter().map(|(_, price)| *price).fold(0.0, f64::max);
            for (node, (_, price)) in prices.iter().enumerate() {
                if *price > max * EPSILON {
                    priced.push((fraction, node, *price));
                }
            }
        }

        let prices = &certificate.limit_prices;
        let limits = [prices.load, prices.network_load, prices.latency_ms];
        let limits = limits.into_iter().enumerate().filter(|(_, price)| *price > 0.0);
        let mut support = Self {
            quorums,
            busy: Vec::new(),
            priced,
            limits: limits.collect(),
            models_load: program.question.objective == Objective::Load
                || program.question.limits.load_max.is_some(),
        };
        support.busy = support.busiest(terms, program.nodes.len())?;
        Some(support)
    }

    /// The nodes with the greatest load at each read fraction.
    fn busiest(&self, terms: &ExactProblem, nodes: usize) -> Option<Vec<(usize, usize)>> {
        let mut busy = Vec::new();
        for fraction in 0..terms.parts.len() {
            let mut loads = vec![0.0; nodes];
            for used in &self.quorums {
                for node in &used.nodes {
                    let cost = terms.cost(fraction, *node, used.side)?.to_f64();
                    *loads.get_mut(*node)? += cost * used.probability;
                }
            }
            let max = loads.iter().copied().fold(0.0, f64::max);
            let near = loads.iter().enumerate();
            let near = near.filter(|(_, load)| **load >= max * (1.0 - EPSILON));
            busy.extend(near.map(|(node, _)| (fraction, node)));
        }
        Some(busy)
    }

    fn rounded_primal(&self) -> Option<Vec<Fraction>> {
        let guessed = self.quorums.iter();
        guessed.map(|used| Fraction::near(used.probability, EPSILON)).collect()
    }

    /// Solves for the probabilities and the load at each read fraction.
    fn solved_primal(&self, terms: &ExactProblem) -> Option<Vec<Fraction>> {
        let quorums = self.quorums.len();
        let fractions = if self.models_load { terms.parts.len() } else { 0 };
        let unknowns = quorums + fractions;
        let mut system = Equations::new(unknowns)?;

        for side in [Side::Read, Side::Write] {
            let used = self.quorums.iter().enumerate();
            let used = used.filter(|(_, used)| used.side == side);
            let terms = used.map(|(at, _)| (at, Fraction::ONE));
            system.add(terms.collect(), Fraction::ONE)?;
        }

        let busy = self.busy.iter().filter(|_| self.models_load);
        for (fraction, node) in busy {
            let mut row = vec![(quorums + fraction, Fraction::ONE.negated()?)];
            for (at, used) in self.quorums.iter().enumerate() {
                if used.nodes.contains(node) {
                    row.push((at, terms.cost(*fraction, *node, used.side)?));
                }
            }
            system.add(row, Fraction::ZERO)?;
        }

        for (metric, _) in &self.limits {
            let mut row = Vec::new();
            let right = match metric {
                0 => {
                    let weights = terms.parts.iter().map(|(_, weight)| *weight);
                    row.extend((quorums..).zip(weights));
                    terms.limits.load?
                }
                1 => {
                    for (at, used) in self.quorums.iter().enumerate() {
                        row.push((at, terms.share(used.side)?.times(used.size()?)?));
                    }
                    terms.limits.network_load?
                }
                _ => {
                    for (at, used) in self.quorums.iter().enumerate() {
                        row.push((at, terms.share(used.side)?.times(used.latency_ms)?));
                    }
                    terms.limits.latency_ms?
                }
            };
            system.add(row, right)?;
        }

        let guess = |at: usize| {
            let used = self.quorums.get(at)?;
            Fraction::near(used.probability, EPSILON)
        };
        let mut solved = system.solved(guess)?;
        solved.truncate(quorums);
        Some(solved)
    }

    fn rounded_dual(&self) -> Option<Vec<Fraction>> {
        let prices = self.priced.iter().map(|(_, _, price)| price);
        let limits = self.limits.iter().map(|(_, price)| price);
        prices.chain(limits).map(|price| Fraction::near(*price, price * EPSILON)).collect()
    }

    /// Solves for the prices of nodes and limits, and the cost of a quorum of each side.
    fn solved_dual(&self, terms: &ExactProblem) -> Option<Vec<Fraction>> {
        let (priced, limits) = (self.priced.len(), self.limits.len());
        let mut system = Equations::new(priced + limits + 2)?;
        for used in &self.quorums {
            let paid = priced + limits + usize::from(used.side == Side::Write);
            let mut row = vec![(paid, Fraction::ONE.negated()?)];
            for (at, (fraction, node, _)) in self.priced.iter().enumerate() {
                if used.nodes.contains(node) {
                    row.push((at, terms.cost(*fraction, *node, used.side)?));
                }
            }
            let share = terms.share(used.side)?;
            let (network, latency) = (share.times(used.size()?)?, share.times(used.latency_ms)?);
            for (at, (metric, _)) in self.limits.iter().enumerate() {
                match metric {
                    0 => {}
                    1 => row.push((priced + at, network)),
                    _ => row.push((priced + at, latency)),
                }
            }
            let fixed = terms.objective.network_load.times(network)?;
            let fixed = fixed.add(terms.objective.latency_ms.times(latency)?)?;
            system.add(row, fixed.negated()?)?;
        }

        let fractions = terms.parts.iter().enumerate().filter(|_| self.models_load);
        for (fraction, (_, weight)) in fractions {
            let mut row = Vec::new();
            for (at, (of, _, _)) in self.priced.iter().enumerate() {
                if *of == fraction {
                    row.push((at, Fraction::ONE));
                }
            }
            for (at, (metric, _)) in self.limits.iter().enumerate() {
                if *metric == 0 {
                    row.push((priced + at, weight.negated()?));
                }
            }
            system.add(row, weight.times(terms.objective.load)?)?;
        }

        let guess = |at: usize| {
            let node = self.priced.get(at).map(|(_, _, price)| *price);
            let limit = || self.limits.get(at.checked_sub(priced)?).map(|(_, price)| *price);
            let price = node.or_else(limit)?;
            Fraction::near(price, price * EPSILON)
        };
        let mut solved = system.solved(guess)?;
        solved.truncate(priced + limits);
        Some(solved)
    }

    /// Unpacks the solution vector into node and limit prices.
    fn duals<N>(
        &self,
        program: &Program<N>,
        terms: &ExactProblem,
        duals: Vec<Fraction>,
    ) -> Option<(Vec<Vec<Fraction>>, LimitPrices<Fraction>)> {
        let mut prices = vec![vec![Fraction::ZERO; program.nodes.len()]; terms.parts.len()];
        let mut duals = duals.into_iter();
        for (fraction, node, _) in &self.priced {
            *prices.get_mut(*fraction)?.get_mut(*node)? = duals.next()?;
        }

        let mut limits = LimitPrices {
            load: Fraction::ZERO,
            network_load: Fraction::ZERO,
            latency_ms: Fraction::ZERO,
        };
        for (metric, _) in &self.limits {
            let price = duals.next()?;
            match metric {
                0 => limits.load = price,
                1 => limits.network_load = price,
                _ => limits.latency_ms = price,
            }
        }
        Some((prices, limits))
    }
}
