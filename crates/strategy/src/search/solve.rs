//! The linear program for one small system, built from its truth tables.
//!
//! 1. To tolerate `f` failures, an operation contacts a set that still contains a quorum without
//!    any `f` of its nodes. Only sets with no smaller such subset of equal latency are needed,
//!    because extra nodes add load and can only help latency. For `f = 0` these are the minimal
//!    quorums.
//! 2. The latency of a set is the earliest time at which its responding nodes form a quorum.
//! 3. Ties in the objective are broken lexicographically by the other two of load, latency and
//!    network load, so a system's metrics do not depend on which optimal strategy is found.

use alloc::vec;
use alloc::vec::Vec;

use super::sets::{NODES_MAX, Set, Table, nodes_of};
use crate::simplex::{OBJECTIVES, Simplex, SolverStatus};
use crate::{Costs, LimitPrices, Metrics, Objective, Question};

/// A probability below this counts as zero.
const PROBABILITY_MIN: f64 = 1e-12;

/// The problem data that all systems share. Nodes are ordered by class.
#[derive(Debug)]
pub(super) struct Problem {
    pub(super) costs: Vec<Costs>,
    pub(super) objective: Objective,
    /// The read fractions that have a positive weight, with that weight.
    pub(super) mix: Vec<(f64, f64)>,
    /// The mean read fraction.
    pub(super) reads: f64,
    pub(super) failures: usize,
    pub(super) load_max: Option<f64>,
    pub(super) latency_ms_max: Option<f64>,
    pub(super) network_load_max: Option<f64>,
    /// Loads and latencies are solved in these units, so that they are about 1.
    load_unit: f64,
    latency_unit: f64,
}

impl Problem {
    pub(super) fn new(costs: Vec<Costs>, question: &Question) -> Self {
        let parts = question.read_fractions.parts().iter().copied();
        let mix: Vec<(f64, f64)> = parts.filter(|(_, weight)| *weight > 0.0).collect();
        let least =
            |least: f64, costs: &Costs| least.min(costs.read_capacity).min(costs.write_capacity);
        let slowest = costs.iter().fold(0.0, |max: f64, costs| max.max(costs.latency_ms));
        Self {
            objective: question.objective,
            reads: mix.iter().map(|(share, weight)| share * weight).sum(),
            mix,
            failures: question.failures,
            load_max: question.limits.load_max,
            latency_ms_max: question.limits.latency_ms_max,
            network_load_max: question.limits.network_load_max,
            load_unit: 1.0 / costs.iter().fold(f64::INFINITY, least),
            latency_unit: if slowest > 0.0 { slowest } else { 1.0 },
            costs,
        }
    }

    /// Creates the problem for the mean read fraction alone. Its load is a lower bound by Jensen's
    /// inequality, because load is convex in the read fraction. Latency and network load depend
    /// only on the mean.
    pub(super) fn at_mean(costs: Vec<Costs>, question: &Question) -> Self {
        let mut problem = Self::new(costs, question);
        problem.mix = Vec::from([(problem.reads, 1.0)]);
        problem
    }

    /// The load, in seconds per operation, that reads or writes put on a contacted node at this
    /// read fraction.
    pub(super) fn node_load(&self, node: usize, share: f64, is_write: bool) -> f64 {
        let Some(costs) = self.costs.get(node) else {
            return 0.0;
        };
        if is_write { (1.0 - share) / costs.write_capacity } else { share / costs.read_capacity }
    }

    /// The fraction of operations that are writes if `is_write`, and reads otherwise.
    pub(super) fn share(&self, is_write: bool) -> f64 {
        if is_write { 1.0 - self.reads } else { self.reads }
    }

    fn nodes(&self) -> usize {
        self.costs.len()
    }

    /// The sets that are worth contacting, with their latencies.
    fn contacts(&self, quorums: Table) -> Vec<(Set, f64)> {
        let nodes = self.nodes();
        let mut levels: Vec<f64> = self.costs.iter().map(|costs| costs.latency_ms).collect();
        levels.sort_by(f64::total_cmp);
        levels.dedup();
        let reached: Vec<(Set, f64)> =
            levels.iter().map(|level| (self.within(*level), *level)).collect();
        let latency_of = |set: Set| {
            let first = reached.iter().find(|(responded, _)| quorums.has(set & responded));
            first.map_or(f64::INFINITY, |(_, level)| *level)
        };

        let resilient = quorums.resilient(self.failures, nodes);
        let mut contacts: Vec<(Set, f64)> = Vec::new();
        for set in resilient.minimal(nodes) {
            contacts.push((set, latency_of(set)));
        }
        if self.failures == 0 {
            return contacts;
        }

        for (responded, _) in &reached {
            for set in resilient.and(quorums.within(*responded, nodes)).minimal(nodes) {
                let latency_ms = latency_of(set);
                let is_beaten = contacts
                    .iter()
                    .any(|(other, earlier)| other & set == *other && *earlier <= latency_ms);
                if !is_beaten {
                    contacts.push((set, latency_ms));
                }
            }
        }
        contacts
    }

    /// The nodes that have responded by this time.
    fn within(&self, level: f64) -> Set {
        let nodes = self.costs.iter().enumerate();
        let early = nodes.filter(|(_, costs)| costs.latency_ms <= level);
        early.fold(0, |set, (node, _)| set | 1 << node)
    }
}

/// A system's optimal strategy, over node indexes.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Solution {
    pub(super) reads: Vec<(Set, f64)>,
    pub(super) writes: Vec<(Set, f64)>,
    pub(super) metrics: Metrics,
    pub(super) proof: Proof,
}

/// The proof that no strategy is better: weak duality with these prices.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Proof {
    /// The objective of the strategy.
    pub(super) value: f64,
    /// The lower bound for all strategies.
    pub(super) bound: f64,
    /// For each read fraction, the price of a second of each node's time.
    pub(super) nodes: Vec<[f64; NODES_MAX]>,
    /// The price of each limit.
    pub(super) limits: LimitPrices,
}

/// The maximum relative duality gap.
const GAP_MAX: f64 = 1e-9;

/// The result of the search for a strategy.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SolveResult {
    Solved(Solution),
    /// No strategy is within the limits.
    Infeasible,
    /// Every strategy has an objective above the ceiling.
    AboveCeiling,
    /// Rounding errors prevented a solution.
    Unsolved,
}

/// The sets that may be contacted, with their latencies: the program of one system.
pub(super) struct Columns {
    reads: Vec<(Set, f64)>,
    writes: Vec<(Set, f64)>,
}

impl Columns {
    fn all(&self) -> impl Iterator<Item = (Set, f64, bool)> {
        let reads = self.reads.iter().map(|(set, latency)| (*set, *latency, false));
        reads.chain(self.writes.iter().map(|(set, latency)| (*set, *latency, true)))
    }

    fn count(&self) -> usize {
        self.reads.len() + self.writes.len()
    }
}

impl Problem {
    /// The sets that a system with these read quorums may contact.
    pub(super) fn columns(&self, quorums: Table) -> Columns {
        Columns { reads: self.contacts(quorums), writes: self.contacts(quorums.dual()) }
    }

    /// The best strategy over these sets, if its objective is at most `ceiling`.
    pub(super) fn solve(&self, columns: &Columns, ceiling: f64) -> SolveResult {
        if columns.reads.is_empty() || columns.writes.is_empty() {
            return SolveResult::Infeasible;
        }
        let mut program = self.program(columns);
        match program.solve(ceiling / self.unit(self.objective)) {
            SolverStatus::Optimal => {}
            SolverStatus::Infeasible => return SolveResult::Infeasible,
            SolverStatus::AboveCeiling => return SolveResult::AboveCeiling,
            SolverStatus::PivotLimit => return SolveResult::Unsolved,
        }

        let values = program.values();
        let (reads, others) = values.split_at(columns.reads.len().min(values.len()));
        let writes = others.get(..columns.writes.len()).unwrap_or(&[]);
        let (Some(reads), Some(writes)) =
            (distribution(&columns.reads, reads), distribution(&columns.writes, writes))
        else {
            return SolveResult::Unsolved;
        };

        let metrics = self.metrics(&reads, &writes);
        let value = match self.objective {
            Objective::Load => metrics.load,
            Objective::Latency => metrics.latency_ms,
            Objective::Network => metrics.network_load,
        };
        let proof = self.proof(columns, &program.prices(), value);
        if proof.bound < value - GAP_MAX * value.abs() {
            return SolveResult::Unsolved;
        }

        let named = |distribution: Vec<(Set, f64, f64)>| {
            distribution.into_iter().map(|(set, _, probability)| (set, probability)).collect()
        };
        SolveResult::Solved(Solution { reads: named(reads), writes: named(writes), metrics, proof })
    }

    /// The scale of a metric in the linear program.
    fn unit(&self, objective: Objective) -> f64 {
        match objective {
            Objective::Load => self.load_unit,
            Objective::Latency => self.latency_unit,
            Objective::Network => self.nodes() as f64,
        }
    }

    /// Builds the linear program. It has a column for each set, then one for the load at each read
    /// fraction. The first two rows require the read and the write probabilities to sum to at least
    /// one. They are followed by a row per node and read fraction, and a row per limit.
    fn program(&self, columns: &Columns) -> Simplex {
        let sets = columns.count();
        let mut program = Simplex::new(sets + self.mix.len());
        let nodes = self.nodes() as f64;
        let order = match self.objective {
            Objective::Load => [0, 1, 2],
            Objective::Latency => [1, 0, 2],
            Objective::Network => [1, 2, 0],
        };
        let [load, latency, network]: [usize; OBJECTIVES] = order;
        for (column, (set, latency_ms, is_write)) in columns.all().enumerate() {
            let share = self.share(is_write);
            program.costs(latency, column, share * latency_ms / self.latency_unit);
            program.costs(network, column, share * f64::from(set.count_ones()) / nodes);
        }
        for (at, (_, weight)) in self.mix.iter().enumerate() {
            program.costs(load, sets + at, *weight);
        }

        for side in [false, true] {
            let of_side = columns.all().enumerate();
            let of_side = of_side.filter(|(_, (_, _, is_write))| *is_write == side);
            program.row(1.0, of_side.map(|(column, _)| (column, 1.0)));
        }

        for (at, (share, _)) in self.mix.iter().enumerate() {
            for node in 0..self.nodes() {
                let burdens = [false, true]
                    .map(|is_write| self.node_load(node, *share, is_write) / self.load_unit);
                let of_node = columns.all().enumerate();
                let of_node = of_node.filter(|(_, (set, ..))| set >> node & 1 == 1);
                let of_node = of_node
                    .map(|(column, (_, _, is_write))| (column, -burdens[usize::from(is_write)]));
                program.row(0.0, of_node.chain([(sets + at, 1.0)]));
            }
        }

        if let Some(max) = self.load_max {
            let loads = self.mix.iter().enumerate();
            let loads = loads.map(|(at, (_, weight))| (sets + at, -weight));
            program.row(-max / self.load_unit, loads);
        }
        if let Some(max) = self.latency_ms_max {
            let latencies = columns.all().map(|(_, latency_ms, is_write)| {
                -self.share(is_write) * latency_ms / self.latency_unit
            });
            program.row(-max / self.latency_unit, latencies.enumerate());
        }
        if let Some(max) = self.network_load_max {
            let sizes = columns.all().map(|(set, _, is_write)| {
                -self.share(is_write) * f64::from(set.count_ones()) / nodes
            });
            program.row(-max / nodes, sizes.enumerate());
        }
        program
    }

    /// The cost of a read or a write that contacts only this node, at these prices.
    pub(super) fn price(&self, prices: &[[f64; NODES_MAX]], node: usize, is_write: bool) -> f64 {
        let mix = self.mix.iter().zip(prices);
        let priced = mix.map(|((share, _), prices)| {
            prices.get(node).copied().unwrap_or(0.0) * self.node_load(node, *share, is_write)
        });
        priced.sum()
    }

    /// The proof by weak duality: for every strategy, the objective is at least the cost of the
    /// cheapest read plus that of the cheapest write under the prices, less the value of the
    /// limits. It is computed from the sets, not from the dictionary.
    fn proof(&self, columns: &Columns, rows: &[f64], value: f64) -> Proof {
        let of_objective = self.unit(self.objective);
        let rate = of_objective / self.load_unit;
        let mut rows = rows.iter().copied().skip(2);
        let mut nodes = Vec::with_capacity(self.mix.len());
        for _ in &self.mix {
            let mut prices = [0.0; NODES_MAX];
            for price in prices.iter_mut().take(self.nodes()) {
                *price = rows.next().unwrap_or(0.0) * rate;
            }
            nodes.push(prices);
        }

        let mut limit = |max: Option<f64>, objective: Objective| {
            let price = max.and_then(|_| rows.next());
            price.unwrap_or(0.0) * of_objective / self.unit(objective)
        };
        let limits = LimitPrices {
            load: limit(self.load_max, Objective::Load),
            latency_ms: limit(self.latency_ms_max, Objective::Latency),
            network_load: limit(self.network_load_max, Objective::Network),
        };

        let of = |objective| {
            if self.objective == objective { 1.0 } else { 0.0 }
        };
        let per_ms = limits.latency_ms + of(Objective::Latency);
        let per_node = limits.network_load + of(Objective::Network);
        let sides = [false, true].map(|side| {
            let mut of_node = [0.0; NODES_MAX];
            for (node, price) in of_node.iter_mut().enumerate() {
                *price = self.price(&nodes, node, side) + per_node * self.share(side);
            }
            let of_side = columns.all().filter(|(_, _, is_write)| *is_write == side);
            let costs = of_side.map(|(set, latency_ms, _)| {
                let nodes = nodes_of(set).map(|node| of_node[node]);
                nodes.sum::<f64>() + per_ms * self.share(side) * latency_ms
            });
            costs.fold(f64::INFINITY, f64::min)
        });

        let priced_limits = limits.load * self.load_max.unwrap_or(0.0)
            + limits.latency_ms * self.latency_ms_max.unwrap_or(0.0)
            + limits.network_load * self.network_load_max.unwrap_or(0.0);
        Proof { value, bound: sides.iter().sum::<f64>() - priced_limits, nodes, limits }
    }

    /// The prices of a proof, scaled to sum to the weight of their read fraction. If all are zero,
    /// returns uniform prices.
    pub(super) fn normalized_prices(&self, proof: &Proof) -> Vec<[f64; NODES_MAX]> {
        let nodes = self.nodes() as f64;
        let both = self.mix.iter().zip(&proof.nodes);
        let normalized_prices = both.map(|((_, weight), prices)| {
            let sum: f64 = prices.iter().sum();
            match sum > 0.0 {
                true => prices.map(|price| price * weight / sum),
                false => [weight / nodes; NODES_MAX],
            }
        });
        normalized_prices.collect()
    }

    fn metrics(&self, reads: &[(Set, f64, f64)], writes: &[(Set, f64, f64)]) -> Metrics {
        let mut contacted = [[0.0; NODES_MAX]; 2];
        let (mut network_load, mut latency_ms) = (0.0, 0.0);
        for (is_write, distribution) in [(false, reads), (true, writes)] {
            let share = self.share(is_write);
            for (set, latency, probability) in distribution {
                network_load += share * probability * f64::from(set.count_ones());
                latency_ms += share * probability * latency;
                for node in nodes_of(*set) {
                    contacted[usize::from(is_write)][node] += probability;
                }
            }
        }

        let (mut load, mut capacity) = (0.0, 0.0);
        for (share, weight) in &self.mix {
            let busiest = (0..self.nodes()).map(|node| {
                self.node_load(node, *share, false) * contacted[0][node]
                    + self.node_load(node, *share, true) * contacted[1][node]
            });
            let busiest = busiest.fold(0.0, f64::max);
            load += weight * busiest;
            capacity += weight / busiest;
        }
        Metrics { load, capacity, network_load, latency_ms }
    }
}

/// The contacted sets, with probabilities that add up to one.
fn distribution(columns: &[(Set, f64)], values: &[f64]) -> Option<Vec<(Set, f64, f64)>> {
    let sum: f64 = values.iter().filter(|value| **value > PROBABILITY_MIN).sum();
    if !(0.5..2.0).contains(&sum) {
        return None;
    }
    let both = columns.iter().zip(values);
    let taken = both.filter(|(_, value)| **value > PROBABILITY_MIN);
    Some(taken.map(|((set, latency), value)| (*set, *latency, value / sum)).collect())
}

/// The probability that no quorum is up. It needs no linear program, only the truth table of the
/// quorums.
pub(super) fn unavailability(quorums: Table, up: &[f64]) -> f64 {
    let sets = (0..).zip(up);
    let without = sets.filter(|(set, _)| !quorums.has(*set));
    without.map(|(_, probability)| probability).sum()
}

/// For each set, the probability that exactly its nodes are up, if nodes and their zones fail.
pub(super) fn up_sets(nodes: &[f64], zones: &[Option<usize>], zone_failures: &[f64]) -> Vec<f64> {
    let mut used: Vec<usize> = zones.iter().flatten().copied().collect();
    used.sort_unstable();
    used.dedup();

    let mut up = vec![0.0; 1 << nodes.len().min(NODES_MAX)];
    for down in 0..1_usize << used.len().min(NODES_MAX) {
        let is_down = |zone: &Option<usize>| {
            zone.is_some_and(|zone| {
                let at = used.binary_search(&zone).unwrap_or(0);
                down >> at & 1 == 1
            })
        };
        let of_zone = used.iter().enumerate().map(|(at, zone)| {
            let failure = zone_failures.get(*zone).copied().unwrap_or(0.0);
            if down >> at & 1 == 1 { failure } else { 1.0 - failure }
        });
        let probability: f64 = of_zone.product();
        if probability == 0.0 {
            continue;
        }

        for (set, up) in up.iter_mut().enumerate() {
            let of_node = nodes.iter().zip(zones).enumerate().map(|(node, (failure, zone))| {
                let failure = if is_down(zone) { 1.0 } else { *failure };
                if set >> node & 1 == 1 { 1.0 - failure } else { failure }
            });
            *up += probability * of_node.product::<f64>();
        }
    }
    up
}

#[cfg(test)]
mod tests {
    use super::{Objective, Problem, Question, Set, Table, nodes_of};
    use crate::{Costs, ReadFractions};
    use alloc::vec::Vec;

    #[test]
    fn contacts_dominate_all_resilient_sets() {
        let mut state = 7_u64;
        let mut draw = |below: u64| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state % below
        };

        let (nodes, mut larger) = (5, 0);
        for round in 0..200 {
            let costs = (0..nodes).map(|node| Costs {
                latency_ms: if round == 1 { node as f64 } else { draw(4) as f64 },
                ..Costs::UNIT
            });
            let mut question = Question::new(Objective::Load, ReadFractions::one(0.5).unwrap());
            question.failures = round % 3;
            let problem = Problem::new(costs.collect(), &question);
            let pair = |first: u64, step: u64| (1 << first | 1 << ((first + step) % 5)) as Set;
            let mut least: Vec<Set> = (0..4).map(|_| pair(draw(5), 1 + draw(4))).collect();
            if round == 1 {
                // Two of b, c and d, or a and b: no minimal set that survives a failure has a and
                // b.
                least = [0b110, 0b1010, 0b1100, 0b11].to_vec();
            }
            let above =
                |set| nodes_of(set).fold(Table::ALL, |all, node| all.and(Table::of_node(node)));
            let quorums = least.into_iter().map(above).fold(Table::NONE, Table::or);

            // The expected sets, by the definitions.
            let has = |set: Set| quorums.has(set);
            let latency_of = |set: Set| {
                let mut levels: Vec<f64> =
                    problem.costs.iter().map(|costs| costs.latency_ms).collect();
                levels.sort_by(f64::total_cmp);
                let early = |level: f64| {
                    let early =
                        nodes_of(set).filter(|node| problem.costs[*node].latency_ms <= level);
                    early.fold(0, |early, node| early | 1 << node)
                };
                levels.into_iter().find(|level| has(early(*level))).unwrap()
            };
            let survives = |set: Set| {
                (0..32_u16)
                    .filter(|lost| lost.count_ones() as usize <= question.failures)
                    .all(|lost| has(set & !lost))
            };

            let contacts = problem.contacts(quorums);
            for (set, latency_ms) in &contacts {
                assert!(survives(*set));
                assert_eq!(latency_of(*set), *latency_ms);
            }
            for set in (0..32).filter(|set| survives(*set)) {
                let within = |max: f64| {
                    contacts
                        .iter()
                        .any(|(other, latency_ms)| other & set == *other && *latency_ms <= max)
                };
                assert!(within(latency_of(set)), "{set:b} {contacts:?}");
            }

            let least = quorums.resilient(question.failures, nodes).minimal(nodes);
            larger += contacts.len() - least.len();
        }
        // Some of them are not minimal: they only reduce latency.
        assert!(larger > 0);
    }
}
