//! Column generation: the restricted master problem, solved in its dual form.
//!
//! # The linear program
//!
//! The variables are prices: one for a read, one for a write, one per limit, and one per read
//! fraction and node. The objective is to maximise the read price plus the write price, minus the
//! priced limits. The constraints are:
//!
//! 1. For each read fraction, the node prices sum to at most the objective coefficient of its load.
//! 2. For each generated quorum, the price of an operation is at most the cost of the quorum.
//! 3. While a limit is violated, its price is at most one, the cost of the excess.
//!
//! The dual value of a quorum's constraint is its probability, so the solution also gives a
//! strategy.
//!
//! # Algorithm
//!
//! 1. The simplex result is not trusted. The value is recomputed from the probabilities, and the
//!    bound from the cheapest quorums under the prices.
//! 2. Phase 1 minimises the excess over the limits. Prices that show a positive excess to be
//!    unavoidable prove infeasibility.
//! 3. The number of pivots is bounded. The certificate's gap shows any remaining suboptimality.
//! 4. The dictionary is rebuilt periodically, so that rounding errors do not accumulate. Quorums
//!    with a high reduced cost are dropped then, and regenerated if needed.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::Debug;

use quorum::{ExpressionError, Side};

use crate::error::StrategyError;
use crate::greedy::Greedy;
use crate::metric::{Metric, Weights};
use crate::model::{Duals, Model};
use crate::oracle::Quorum;
use crate::simplex::{Simplex, SolverStatus};

/// The minimum pivot budget per price variable. If all nodes differ, each price needs about as many
/// pivots as there are prices.
const STEPS_PER_PRICE_MIN: usize = 64;
/// The maximum pivot budget per price variable.
const STEPS_PER_PRICE_MAX: usize = 512;
/// The relative gap at which a strategy is optimal.
const GAP_MAX: f64 = 1e-12;
/// A quorum improves the value when it is cheaper by more than this.
const COST_TOLERANCE: f64 = 1e-11;
/// The number of pivots after which the dictionary is rebuilt to remove rounding errors.
const REBUILD_INTERVAL: usize = 256;
/// The scaled excess over the limits that is attributed to rounding.
const EXCESS_MAX: f64 = 1e-12;
/// A probability below this counts as zero.
const PROBABILITY_MIN: f64 = 1e-13;
/// The number of attempts to move a strategy below a limit that it exceeds by rounding.
const TIGHTENINGS_MAX: usize = 4;

/// A quorum with its probability.
type WeightedQuorum = (Vec<usize>, f64);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum State {
    Solved,
    Infeasible,
    Unsettled,
}

/// A solution over node indexes, in scaled units.
#[derive(Debug)]
pub(super) struct Solution {
    pub(super) state: State,
    pub(super) reads: Vec<(Vec<usize>, f64)>,
    pub(super) writes: Vec<(Vec<usize>, f64)>,
    pub(super) duals: Duals,
    pub(super) bound: f64,
    pub(super) steps: usize,
}

impl Solution {
    pub(super) fn from_greedy(found: Greedy, duals: Duals, bound: f64) -> Self {
        let rounds = f64::from(found.rounds);
        let shares = |quorums: Vec<(Quorum, u32)>| -> Vec<(Vec<usize>, f64)> {
            let shares = quorums.into_iter();
            shares.map(|(quorum, times)| (quorum.nodes, f64::from(times) / rounds)).collect()
        };
        Self {
            state: State::Solved,
            reads: shares(found.reads),
            writes: shares(found.writes),
            duals,
            bound,
            steps: 0,
        }
    }
}

/// The linear program, restricted to the quorums generated so far.
pub(super) struct RestrictedMaster<'a> {
    model: &'a Model,
    objective: Metric,
    limits: Weights<Option<f64>>,
    models_load: bool,
    /// The limits in scaled units, minus a margin for rounding.
    scaled_limits: Weights<f64>,
    prices: Simplex,
    /// The generated quorums by row number. Their rows follow the fixed rows.
    quorums: BTreeMap<usize, (Side, Quorum)>,
    /// The next free row number.
    next: usize,
    /// The limits that the initial strategy violates. Their excess has unit cost.
    excess: Vec<Metric>,
    is_feasible: bool,
}

/// The variables are ordered: the read and write prices, then the limit prices, then the node
/// prices.
const SIDES: usize = 2;
const LIMITS: usize = 3;

const fn side_column(side: Side) -> usize {
    match side {
        Side::Read => 0,
        Side::Write => 1,
    }
}

const fn limit_column(metric: Metric) -> usize {
    SIDES + metric as usize
}

impl<'a> RestrictedMaster<'a> {
    pub(super) fn new(
        model: &'a Model,
        objective: Metric,
        limits: Weights<Option<f64>>,
        models_load: bool,
    ) -> Self {
        let mut scaled_limits = Weights::default();
        for metric in Metric::ALL {
            *scaled_limits.get_mut(metric) = limits.get(metric).unwrap_or(0.0) / model.unit(metric);
        }
        Self {
            model,
            objective,
            limits,
            models_load,
            scaled_limits,
            prices: Simplex::new(0),
            quorums: BTreeMap::new(),
            next: model.weights.len() + LIMITS,
            excess: Vec::new(),
            is_feasible: true,
        }
    }

    fn load_column(&self, fraction: usize, node: usize) -> usize {
        SIDES + LIMITS + fraction * self.model.nodes + node
    }

    /// The row number for the excess over a limit. These rows lie between the read-fraction rows
    /// and the quorum rows.
    fn excess_row(&self, metric: Metric) -> usize {
        self.model.weights.len() + metric as usize
    }

    /// The cost of a quorum in a metric other than the load.
    fn metric(&self, metric: Metric, side: Side, quorum: &Quorum) -> f64 {
        let share = self.model.share(side) / self.model.unit(metric);
        match metric {
            Metric::Load => 0.0,
            Metric::Network => share * quorum.nodes.len() as f64,
            Metric::Latency => share * quorum.latency_ms,
        }
    }

    /// A program without rows. A metric without a limit has no price.
    fn empty(&self) -> Simplex {
        let nodes = match self.models_load {
            true => self.model.nodes * self.model.weights.len(),
            false => 0,
        };
        let mut prices = Simplex::new(SIDES + LIMITS + nodes);
        for side in [Side::Read, Side::Write] {
            prices.costs(0, side_column(side), -1.0);
        }
        for metric in Metric::ALL {
            prices.costs(0, limit_column(metric), self.scaled_limits.get(metric));
        }
        prices
    }

    /// Adds a row by its number.
    fn define(&self, prices: &mut Simplex, row: usize) {
        let (least, terms) = if let Some((side, quorum)) = self.quorums.get(&row) {
            self.row_of_quorum(*side, quorum)
        } else if let Some(weight) = self.model.weights.get(row) {
            let nodes = (0..self.model.nodes).map(|node| (self.load_column(row, node), -1.0));
            let limit = self.limits.load;
            let limit = limit.map(|_| (limit_column(Metric::Load), *weight));
            (-weight * self.costs().load, nodes.chain(limit).collect())
        } else {
            let limit = SIDES + row - self.model.weights.len();
            (-1.0, Vec::from([(limit, -1.0)]))
        };
        prices.row_as(row, least, terms.into_iter());
    }

    fn row_of_quorum(&self, side: Side, quorum: &Quorum) -> (f64, Vec<(usize, f64)>) {
        let mut terms = Vec::from([(side_column(side), -1.0)]);
        if self.models_load {
            for (fraction, coefficients) in self.model.coefficients(side).iter().enumerate() {
                for node in &quorum.nodes {
                    let coefficient = coefficients.get(*node).copied().unwrap_or(0.0);
                    terms.push((self.load_column(fraction, *node), coefficient));
                }
            }
        }
        for metric in [Metric::Network, Metric::Latency] {
            if self.limits.get(metric).is_some() {
                terms.push((limit_column(metric), self.metric(metric, side, quorum)));
            }
        }
        let cost = match self.is_feasible {
            true => self.metric(self.objective, side, quorum),
            false => 0.0,
        };
        (-cost, terms)
    }

    /// Rebuilds the dictionary to remove accumulated rounding errors. Keeps only those non-binding
    /// quorums with the smallest slack.
    fn rebuild(&mut self) {
        let slacks = self.prices.slacks();
        let (mut spare, fixed): (Vec<_>, Vec<_>) =
            slacks.partition(|(row, _)| self.quorums.contains_key(row));
        spare.sort_by(|one, other| one.1.total_cmp(&other.1).then(one.0.cmp(&other.0)));
        spare.truncate(self.prices.columns() / 2);
        let rows = fixed.into_iter().chain(spare).chain(self.prices.binding());
        let mut rows: Vec<usize> = rows.map(|(row, _)| row).collect();
        rows.sort_unstable();
        self.quorums.retain(|row, _| rows.binary_search(row).is_ok());

        let mut fresh = self.empty();
        for row in rows {
            self.define(&mut fresh, row);
        }
        fresh.adopt_basis(&self.prices);
        self.prices = fresh;
    }

    pub(super) fn run<N: Debug>(
        mut self,
        first: Option<Greedy>,
    ) -> Result<Solution, StrategyError<N>> {
        self.start(first)?;
        let prices = self.prices.columns();
        let steps_per_price = (4 * prices).clamp(STEPS_PER_PRICE_MIN, STEPS_PER_PRICE_MAX);
        let steps_max = (prices + STEPS_PER_PRICE_MIN) * steps_per_price;

        let (mut rebuilt_at, mut priced_at) = (0, None);
        let mut best: Option<(f64, Duals)> = None;
        loop {
            let pivots = (rebuilt_at + REBUILD_INTERVAL).saturating_sub(self.prices.pivots());
            let ended = self.prices.solve_within(pivots, f64::INFINITY);
            let steps = self.prices.pivots();
            if ended == SolverStatus::PivotLimit && steps < steps_max {
                rebuilt_at = steps;
                self.rebuild();
                continue;
            }

            let value = -self.prices.value();
            if !self.is_feasible && value <= EXCESS_MAX {
                self.end_phase_one();
                (best, priced_at) = (None, None);
                continue;
            }

            // The last new quorums changed nothing, because the numbers differ by too many orders
            // of magnitude.
            let is_stuck = priced_at.replace(steps) == Some(steps);
            let current = self.duals();
            let is_new = self.generate_columns(&current, &mut best)?;

            let (bound, duals) = best.get_or_insert_with(|| (0.0, Duals::none(self.model)));
            let state = if !self.is_feasible {
                (*bound > EXCESS_MAX).then_some(State::Infeasible)
            } else {
                (value - *bound <= GAP_MAX * value.abs()).then_some(State::Solved)
            };
            let is_over = !is_new || is_stuck || steps >= steps_max;
            let last = || match self.is_feasible {
                true => State::Solved,
                false => State::Unsettled,
            };
            if let Some(state) = state.or_else(|| is_over.then(last)) {
                let (bound, duals) = (*bound, core::mem::replace(duals, Duals::none(self.model)));
                return Ok(self.solved(state, duals, bound, steps));
            }
        }
    }

    /// Dual smoothing: prices quorums at a point between the best duals so far and the current
    /// ones, which oscillate. Falls back to the current duals if that yields no new quorum. Returns
    /// whether an improving quorum was found.
    fn generate_columns(
        &mut self,
        current: &Duals,
        best: &mut Option<(f64, Duals)>,
    ) -> Result<bool, ExpressionError> {
        let between = best.as_ref().map(|(_, best)| best.between(current));
        for duals in between.iter().chain([current]) {
            let bound = self.bound(duals)?;
            if best.as_ref().is_none_or(|(known, _)| bound.value > *known) {
                *best = Some((bound.value, duals.clone()));
            }
            if self.add_improving(bound.cheapest, current) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The initial basis: one quorum per side, the busiest nodes, and an excess for each violated
    /// limit.
    fn start(&mut self, first: Option<Greedy>) -> Result<(), ExpressionError> {
        let first = match first {
            Some(first) if first.rounds > 0 => first,
            _ => self.cheapest_each()?,
        };
        let reads = first.reads.into_iter().map(|it| (Side::Read, it.0));
        let writes = first.writes.into_iter().map(|it| (Side::Write, it.0));
        self.quorums = (self.next..).zip(reads.chain(writes)).collect();
        self.next += self.quorums.len();
        self.prices = self.first_basis();

        let is_over = |metric: &Metric| {
            self.limits.get(*metric).is_some() && self.prices.cost_of(limit_column(*metric)) < 0.0
        };
        self.excess = Metric::ALL.into_iter().filter(is_over).collect();
        if !self.excess.is_empty() {
            self.is_feasible = false;
            let mut prices = self.first_basis();
            for metric in &self.excess {
                let row = self.excess_row(*metric);
                self.define(&mut prices, row);
                prices.exchange(row, limit_column(*metric));
            }
            self.prices = prices;
        }
        Ok(())
    }

    /// The initial basis. Its objectives are positive, except for violated limits.
    fn first_basis(&self) -> Simplex {
        let mut prices = self.empty();
        let fractions = match self.models_load {
            true => self.model.weights.len(),
            false => 0,
        };
        for row in (0..fractions).chain(self.quorums.keys().copied()) {
            self.define(&mut prices, row);
        }

        for side in [Side::Read, Side::Write] {
            if let Some((row, _)) = self.quorums.iter().find(|(_, (it, _))| *it == side) {
                prices.exchange(*row, side_column(side));
            }
        }

        for fraction in 0..fractions {
            let nodes = (0..self.model.nodes).map(|node| self.load_column(fraction, node));
            let busiest = nodes.reduce(|best, next| {
                let is_busier = prices.cost_of(next) < prices.cost_of(best);
                if is_busier { next } else { best }
            });
            if let Some(busiest) = busiest {
                prices.exchange(fraction, busiest);
            }
        }
        prices
    }

    fn cheapest_each(&self) -> Result<Greedy, ExpressionError> {
        let none = Duals::none(self.model);
        let costs = Weights::only(self.objective);
        let cheapest = |side| -> Result<Vec<(Quorum, u32)>, ExpressionError> {
            let found = self.model.cheapest(side, costs, &none)?;
            Ok(found.into_iter().map(|quorum| (quorum, 1)).collect())
        };
        Ok(Greedy {
            reads: cheapest(Side::Read)?,
            writes: cheapest(Side::Write)?,
            rounds: 1,
            is_optimal: false,
        })
    }

    /// Ends phase 1: the limits are satisfied, and the real objective applies.
    fn end_phase_one(&mut self) {
        for metric in core::mem::take(&mut self.excess) {
            self.prices.release(self.excess_row(metric));
        }
        self.is_feasible = true;
        self.rebuild();
    }

    /// The costs of the current phase.
    fn costs(&self) -> Weights<f64> {
        match self.is_feasible {
            true => Weights::only(self.objective),
            false => Weights::default(),
        }
    }

    /// The prices of the program, scaled such that they prove a bound: the sum for a read fraction
    /// is at most the cost of its load.
    fn duals(&self) -> Duals {
        let values = self.prices.values();
        let value = |at: usize| values.get(at).copied().unwrap_or(0.0);
        let mut duals = Duals::none(self.model);
        for metric in Metric::ALL {
            if self.limits.get(metric).is_some() {
                let has_excess = self.excess.contains(&metric);
                // The excess has unit cost, which caps the price.
                let max = if has_excess { 1.0 } else { f64::INFINITY };
                *duals.limits.get_mut(metric) = value(limit_column(metric)).min(max);
            }
        }

        if !self.models_load {
            return duals;
        }
        let costs = self.costs().load + duals.limits.load;
        let rows = duals.loads.iter_mut().zip(&self.model.weights);
        for (fraction, (prices, weight)) in rows.enumerate() {
            for (node, price) in prices.iter_mut().enumerate() {
                *price = value(self.load_column(fraction, node));
            }
            let sum: f64 = prices.iter().sum();
            if sum > weight * costs {
                for price in prices {
                    *price *= weight * costs / sum;
                }
            }
        }
        duals
    }

    fn bound(&self, duals: &Duals) -> Result<Bound, ExpressionError> {
        let mut value = 0.0;
        for metric in Metric::ALL {
            let limit = self.limits.get(metric).unwrap_or(0.0) / self.model.unit(metric);
            value -= duals.limits.get(metric) * limit;
        }
        let mut cheapest = Vec::new();
        for side in [Side::Read, Side::Write] {
            if let Some(quorum) = self.model.cheapest(side, self.costs(), duals)? {
                value += quorum.price;
                cheapest.push((side, quorum));
            }
        }
        Ok(Bound { value, cheapest })
    }

    /// Adds the quorums that improve the value, and returns whether there is one.
    fn add_improving(&mut self, cheapest: Vec<(Side, Quorum)>, current: &Duals) -> bool {
        let prices = self.prices.values();
        let mut is_new = false;
        for (side, quorum) in cheapest {
            let price = prices.get(side_column(side)).copied().unwrap_or(0.0);
            let costs = self.model.priced(side, self.costs(), current, &quorum);
            if costs < price - COST_TOLERANCE {
                is_new = true;
                self.quorums.insert(self.next, (side, quorum));
                let mut all = core::mem::replace(&mut self.prices, Simplex::new(0));
                self.define(&mut all, self.next);
                self.prices = all;
                self.next += 1;
            }
        }
        is_new
    }

    fn solved(mut self, state: State, duals: Duals, bound: f64, steps: usize) -> Solution {
        self.rebuild();
        let (mut reads, mut writes) = self.strategy();
        if state == State::Solved {
            for _ in 0..TIGHTENINGS_MAX {
                if !self.tighten_limits(&reads, &writes) {
                    break;
                }
                (reads, writes) = self.strategy();
            }
        }
        Solution { state, reads, writes, duals, bound, steps }
    }

    /// If rounding puts a metric above its limit, lowers the limit by the excess and keeps the
    /// basis. Returns whether any limit was lowered.
    fn tighten_limits(&mut self, reads: &[WeightedQuorum], writes: &[WeightedQuorum]) -> bool {
        let metrics = self.model.metrics(reads, writes);
        let mut is_tightened = false;
        for metric in Metric::ALL {
            let Some(limit) = self.limits.get(metric) else {
                continue;
            };
            let excess = metric.value_in(&metrics) - limit;
            if excess > 0.0 {
                let by = (excess + limit * f64::EPSILON) / self.model.unit(metric);
                *self.scaled_limits.get_mut(metric) -= by;
                is_tightened = true;
            }
        }
        if is_tightened {
            self.rebuild();
        }
        is_tightened
    }

    /// The quorums of the basis, with probabilities that add up to one.
    fn strategy(&self) -> (Vec<WeightedQuorum>, Vec<WeightedQuorum>) {
        let (mut reads, mut writes) = (Vec::new(), Vec::new());
        for (row, value) in self.prices.binding() {
            let quorum = self.quorums.get(&row);
            let Some((side, quorum)) = quorum.filter(|_| value > PROBABILITY_MIN) else {
                continue;
            };
            match side {
                Side::Read => reads.push((quorum.nodes.clone(), value)),
                Side::Write => writes.push((quorum.nodes.clone(), value)),
            }
        }

        for (side, quorums) in [(Side::Read, &mut reads), (Side::Write, &mut writes)] {
            if quorums.is_empty() {
                // The numbers differed by too many orders of magnitude. Any quorum is still a
                // strategy, and the certificate shows its gap.
                let of_side = self.quorums.values().filter(|(it, _)| *it == side);
                quorums.extend(of_side.take(1).map(|(_, it)| (it.nodes.clone(), 1.0)));
            }
            quorums.sort_by(|one, other| one.0.cmp(&other.0));
            let sum: f64 = quorums.iter().map(|(_, probability)| probability).sum();
            for (_, probability) in quorums {
                *probability /= sum;
            }
        }
        (reads, writes)
    }
}

struct Bound {
    value: f64,
    cheapest: Vec<(Side, Quorum)>,
}
