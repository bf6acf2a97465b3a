//! The branch-and-bound loop: processes systems in batches, each sorted by lower bound.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::ops::ControlFlow;

use quorum::{Expression, QuorumSystem};

use super::bound::Prices;
use super::front::{Front, Member, Scores};
use super::question::{Found, SearchError, SearchOutcome, SearchQuestion, check, order};
use super::sets::{NODES_MAX, Set, Table, nodes_of};
use super::shapes::{Halt, SHAPES_MAX, ShapeId, ShapeView, Shapes, Traits};
use super::solve::{Problem, Solution, SolveResult, unavailability, up_sets};
use crate::{Certificate, Costs, Objective, Optimum, Strategy};

/// The number of systems that are sorted at once.
const BATCH: usize = 1 << 16;

/// The number of systems between calls of `keep_going`. It is also called before each linear
/// program.
const POLL_INTERVAL: usize = 4_096;

/// The maximum number of price vectors that are kept for lower bounds.
const PRICES_MAX: usize = 6;

/// A search in progress.
pub(super) struct Walk<'a, N> {
    /// The nodes, grouped into classes of interchangeable nodes.
    nodes: Vec<N>,
    /// The number of nodes of each class.
    counts: Vec<usize>,
    problem: Problem,
    /// If there are several read fractions, the problem at their mean. It is smaller, and gives a
    /// lower bound on the load.
    at_mean: Option<Problem>,
    question: &'a SearchQuestion,
    /// For each set, the probability that exactly its nodes are up.
    up: Option<Vec<f64>>,
    front: Front<FrontEntry>,
    prices: Vec<Prices>,
    looked_at: u64,
    solved: u64,
    unsolved: u64,
    is_complete: bool,
}

/// A candidate system: a k-of-m gate over cached subexpressions (*shapes*).
#[derive(Clone, Copy)]
struct Candidate {
    needed: usize,
    first: usize,
    of: usize,
    traits: Traits,
    /// The lower bound for the load of its strategies.
    load_min: f64,
}

/// A system in the front.
#[derive(Debug)]
struct FrontEntry {
    solved: Solution,
    reads: Vec<Part>,
    resilience: usize,
    unavailability: Option<f64>,
}

/// An element of an expression in postfix order.
#[derive(Clone, Copy, Debug)]
enum Part {
    Node(usize),
    Gate { needed: usize, of: usize },
}

impl<'a, N: Clone + Debug + Ord> Walk<'a, N> {
    pub(super) fn new(
        nodes: Vec<N>,
        costs: Vec<Costs>,
        question: &'a SearchQuestion,
    ) -> Result<Self, SearchError<N>> {
        check(&nodes, &costs, question)?;
        let unreliability = question.unreliability.as_ref();
        let failure_of = |node: usize| {
            unreliability.map_or(0.0, |unreliability| {
                unreliability.node_failures.get(node).copied().unwrap_or(0.0)
            })
        };
        let zone_of = |node: usize| -> Option<usize> {
            unreliability.and_then(|unreliability| *unreliability.zones.get(node)?)
        };

        // The properties that distinguish nodes. The numbers are finite and not negative, so their
        // bits have the same order.
        let key = |node: usize| {
            let costs = costs.get(node).copied().unwrap_or(Costs::UNIT);
            let values =
                [costs.read_capacity, costs.write_capacity, costs.latency_ms, failure_of(node)];
            (values.map(|number| (number + 0.0).to_bits()), zone_of(node))
        };

        // Classes in the order in which their first nodes are given.
        let mut indices: Vec<usize> = (0..nodes.len()).collect();
        let first_like =
            |node: usize| indices.iter().copied().find(|first| key(*first) == key(node));
        let firsts: Vec<usize> =
            indices.iter().map(|node| first_like(*node).unwrap_or(*node)).collect();
        indices.sort_by_key(|node| firsts.get(*node).copied());

        let mut counts: Vec<usize> = Vec::new();
        let mut last = None;
        for index in &indices {
            let first = firsts.get(*index).copied();
            match counts.last_mut() {
                Some(count) if first == last => *count += 1,
                _ => counts.push(1),
            }
            last = first;
        }

        let up = unreliability.map(|unreliability| {
            let failures: Vec<f64> = indices.iter().map(|index| failure_of(*index)).collect();
            let zones: Vec<Option<usize>> = indices.iter().map(|index| zone_of(*index)).collect();
            up_sets(&failures, &zones, &unreliability.zone_failures)
        });
        let ordered = |index: &usize| nodes.get(*index).cloned();
        let costs: Vec<Costs> =
            indices.iter().filter_map(|index| costs.get(*index).copied()).collect();
        let order = order(question.question.objective);
        let is_mixed = question.question.objective == Objective::Load
            && question.question.read_fractions.parts().len() > 1;
        Ok(Self {
            nodes: indices.iter().filter_map(ordered).collect(),
            counts,
            at_mean: is_mixed.then(|| Problem::at_mean(costs.clone(), &question.question)),
            problem: Problem::new(costs, &question.question),
            question,
            up,
            front: Front::new(question.is_front_wanted, order),
            prices: Vec::new(),
            looked_at: 0,
            solved: 0,
            unsolved: 0,
            is_complete: true,
        })
    }

    pub(super) fn run(
        mut self,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<SearchOutcome<N>, SearchError<N>> {
        let mut latencies = Vec::with_capacity(self.counts.len());
        let mut first = 0;
        for count in &self.counts {
            latencies.push(self.problem.costs.get(first).map_or(0.0, |costs| costs.latency_ms));
            first += count;
        }

        if self.nodes.len() == 1 {
            self.solve_single_node();
            return self.outcome();
        }
        let depth_max = self.question.depth_max;
        match Shapes::below(&self.counts, &latencies, depth_max, keep_going) {
            Ok(shapes) => {
                self.prices = vec![self.prices_of(&self.capacity_prices(), &shapes)];
                self.walk(&shapes, keep_going);
            }
            Err(Halt::Stopped) => self.is_complete = false,
            Err(Halt::Full) => return Err(SearchError::TooManyShapes { most: SHAPES_MAX }),
        }
        self.outcome()
    }

    /// Handles a single node, which is one system.
    fn solve_single_node(&mut self) {
        self.looked_at = 1;
        let traits =
            Traits::of_node(self.problem.costs.first().map_or(0.0, |costs| costs.latency_ms));
        if self.may_be_feasible(&traits) {
            self.try_system(Table::of_node(0), &traits, vec![Part::Node(0)]);
        }
    }

    fn walk(&mut self, shapes: &Shapes, keep_going: &mut dyn FnMut() -> bool) {
        let mut batch: Vec<Candidate> = Vec::new();
        let mut parts: Vec<ShapeId> = Vec::new();
        let ended = shapes.visit_root_gates(&mut |needed, of, traits| {
            self.looked_at += 1;
            if self.looked_at.is_multiple_of(POLL_INTERVAL as u64) && !keep_going() {
                return ControlFlow::Break(());
            }
            if !self.may_be_feasible(&traits) {
                return ControlFlow::Continue(());
            }

            let candidate = Candidate {
                needed,
                first: parts.len(),
                of: of.len(),
                traits,
                load_min: self.load_min(needed, of),
            };
            if self.can_prune(&candidate.traits, candidate.load_min) {
                return ControlFlow::Continue(());
            }

            parts.extend_from_slice(of);
            batch.push(candidate);
            if batch.len() >= BATCH {
                self.batch(shapes, &mut batch, &parts, keep_going)?;
                batch.clear();
                parts.clear();
            }
            ControlFlow::Continue(())
        });

        let ended = match ended {
            ControlFlow::Continue(()) => self.batch(shapes, &mut batch, &parts, keep_going),
            stopped => stopped,
        };
        self.is_complete &= ended.is_continue();
    }

    /// Processes a batch in the order of the best possible objectives of its systems.
    fn batch(
        &mut self,
        shapes: &Shapes,
        batch: &mut [Candidate],
        parts: &[ShapeId],
        keep_going: &mut dyn FnMut() -> bool,
    ) -> ControlFlow<()> {
        let objective = self.problem.objective;
        let failures = self.problem.failures;
        let problem = &self.problem;
        batch.sort_by(|one, other| {
            let [one_least, other_least] = [one, other].map(|candidate| match objective {
                Objective::Load => candidate.load_min,
                Objective::Latency => problem.mean(candidate.traits.latency_ms),
                Objective::Network => problem.mean(sizes(&candidate.traits, failures)),
            });
            let by_least = one_least.total_cmp(&other_least);
            by_least.then_with(|| one.traits.gates.cmp(&other.traits.gates))
        });

        let mut has_new_prices = false;
        for candidate in batch {
            let of = parts.get(candidate.first..candidate.first + candidate.of).unwrap_or(&[]);
            if has_new_prices {
                let load_min = self.load_min(candidate.needed, of);
                candidate.load_min = candidate.load_min.max(load_min);
            }
            if self.can_prune(&candidate.traits, candidate.load_min) {
                continue;
            }
            if !keep_going() {
                return ControlFlow::Break(());
            }

            let (table, expression) = self.build(shapes, candidate.needed, of);
            if let Some(prices) = self.try_system(table, &candidate.traits, expression) {
                if self.prices.len() == PRICES_MAX {
                    // Keep the initial capacity-based prices at index 0.
                    self.prices.remove(1);
                }
                self.prices.push(self.prices_of(&prices, shapes));
                has_new_prices = true;
            }
        }
        ControlFlow::Continue(())
    }

    /// Whether a system is resilient enough, and could satisfy the latency and network load limits.
    fn may_be_feasible(&self, traits: &Traits) -> bool {
        let needed = self.question.resilience_min.max(self.problem.failures);
        if resilience(traits) < needed {
            return false;
        }
        let within = |number: f64, max: Option<f64>| max.is_none_or(|max| number <= max * SLACK);
        within(self.problem.mean(traits.latency_ms), self.problem.latency_ms_max)
            && within(
                self.problem.mean(sizes(traits, self.problem.failures)),
                self.problem.network_load_max,
            )
    }

    /// The best lower bound for the load under the known prices.
    fn load_min(&self, needed: usize, of: &[ShapeId]) -> f64 {
        let prices = self.prices.iter();
        prices.fold(0.0, |least: f64, prices| least.max(prices.load_min(needed, of)))
    }

    /// Whether a system with at least this load cannot be within the limits, or in the front.
    fn can_prune(&self, traits: &Traits, load_min: f64) -> bool {
        let problem = &self.problem;
        if problem.load_max.is_some_and(|max| load_min > max * SLACK) {
            return true;
        }
        let scores: Scores = [
            load_min * (2.0 - SLACK),
            problem.mean(traits.latency_ms),
            problem.mean(sizes(traits, problem.failures)),
            shortfall(traits),
            0.0,
        ];
        self.front.has_better(&scores)
    }

    /// Computes a system's best strategy and offers it to the front. Returns the node prices of a
    /// new member.
    fn try_system(
        &mut self,
        table: Table,
        traits: &Traits,
        reads: Vec<Part>,
    ) -> Option<Vec<[f64; NODES_MAX]>> {
        let sides = self
            .up
            .as_ref()
            .map(|up| [unavailability(table, up), unavailability(table.dual(), up)]);
        let unavailability = sides.map(|sides| self.problem.mean(sides));
        if let (Some(max), Some(unavailability)) =
            (self.question.unavailability_max, unavailability)
            && unavailability > max * SLACK
        {
            return None;
        }

        self.solved += 1;
        let columns = self.problem.columns(table);
        let ceiling = self.front.ceiling();
        if let Some(at_mean) = &self.at_mean {
            match at_mean.solve(&columns, ceiling) {
                SolveResult::Solved(solved) if self.can_prune(traits, solved.proof.bound) => {
                    return None;
                }
                SolveResult::Infeasible | SolveResult::AboveCeiling => return None,
                // Without a bound, the full program decides.
                SolveResult::Solved(_) | SolveResult::Unsolved => {}
            }
        }

        let solved = match self.problem.solve(&columns, ceiling) {
            SolveResult::Solved(solved) => solved,
            SolveResult::Infeasible | SolveResult::AboveCeiling => return None,
            SolveResult::Unsolved => {
                self.unsolved += 1;
                return None;
            }
        };

        let metrics = solved.metrics;
        let scores: Scores = [
            metrics.load,
            metrics.latency_ms,
            metrics.network_load,
            shortfall(traits),
            unavailability.unwrap_or(0.0),
        ];
        if self.front.has_better(&scores) {
            return None;
        }

        let prices = self.problem.normalized_prices(&solved.proof);
        self.front.offer(Member {
            scores,
            gates: traits.gates,
            system: FrontEntry { solved, reads, resilience: resilience(traits), unavailability },
        });
        Some(prices)
    }

    /// The truth table of a candidate and its expression, with nodes in place of classes: each
    /// class supplies its nodes in order.
    fn build(&self, shapes: &Shapes, needed: usize, of: &[ShapeId]) -> (Table, Vec<Part>) {
        let mut next = Vec::with_capacity(self.counts.len());
        let mut first = 0;
        for count in &self.counts {
            next.push(first);
            first += count;
        }

        let mut expression = Vec::with_capacity(2 * NODES_MAX);
        let mut tables: Vec<Table> = Vec::with_capacity(NODES_MAX);
        enum Todo {
            Visit(ShapeId),
            Close(usize, usize),
        }
        let mut todo = vec![Todo::Close(needed, of.len())];
        todo.extend(of.iter().rev().map(|part| Todo::Visit(*part)));
        while let Some(task) = todo.pop() {
            match task {
                Todo::Close(needed, of) => {
                    let at = tables.len().saturating_sub(of);
                    let table = Table::at_least(needed, tables.get(at..).unwrap_or(&[]));
                    tables.truncate(at);
                    tables.push(table);
                    expression.push(Part::Gate { needed, of });
                }
                Todo::Visit(shape) => match shapes.view(shape) {
                    Some(ShapeView::Gate(needed, of)) => {
                        todo.push(Todo::Close(needed, of.len()));
                        todo.extend(of.iter().rev().map(|part| Todo::Visit(*part)));
                    }
                    Some(ShapeView::Leaf(class)) => {
                        if let Some(next) = next.get_mut(class) {
                            tables.push(Table::of_node(*next));
                            expression.push(Part::Node(*next));
                            *next += 1;
                        }
                    }
                    None => {}
                },
            }
        }
        (tables.pop().unwrap_or(Table::NONE), expression)
    }

    /// Initial node prices, proportional to capacity.
    fn capacity_prices(&self) -> Vec<[f64; NODES_MAX]> {
        let of_share = |(share, weight): &(f64, f64)| {
            let mut prices = [0.0; NODES_MAX];
            for (node, price) in prices.iter_mut().enumerate().take(self.nodes.len()) {
                let node_load = self.problem.node_load(node, *share, false)
                    + self.problem.node_load(node, *share, true);
                *price = 1.0 / node_load;
            }
            let sum: f64 = prices.iter().sum();
            prices.map(|price| price * weight / sum)
        };
        self.problem.mix.iter().map(of_share).collect()
    }

    fn prices_of(&self, prices: &[[f64; NODES_MAX]], shapes: &Shapes) -> Prices {
        let mut of_class = Vec::with_capacity(self.counts.len());
        let mut first = 0;
        for count in &self.counts {
            let mean = [false, true].map(|side| {
                let nodes = first..first + count;
                nodes.map(|node| self.problem.price(prices, node, side)).sum::<f64>()
                    / *count as f64
            });
            of_class.push(mean);
            first += count;
        }

        let (nodes, failures) = (self.nodes.len() as f64, self.problem.failures as f64);
        let factor = if failures < nodes { nodes / (nodes - failures) } else { 1.0 };
        Prices::new(&of_class, factor, shapes)
    }

    fn outcome(self) -> Result<SearchOutcome<N>, SearchError<N>> {
        let nodes = self.nodes;
        let members = self.front.sorted().into_iter();
        let front = members.map(|member| found(&nodes, member.system));
        Ok(SearchOutcome {
            front: front.collect::<Result<_, _>>()?,
            looked_at: self.looked_at,
            solved: self.solved,
            unsolved: self.unsolved,
            is_complete: self.is_complete,
        })
    }
}

/// The tolerance factor that keeps rounding from pushing a feasible system over a limit.
const SLACK: f64 = 1.0 + 1e-9;

fn resilience(traits: &Traits) -> usize {
    // The sets whose failure leaves no read quorum are exactly those that contain a write quorum.
    let [read, write] = traits.size;
    usize::from(read.min(write)).saturating_sub(1)
}

/// The resilience as a score to minimize: more resilient systems score lower.
fn shortfall(traits: &Traits) -> f64 {
    (NODES_MAX - resilience(traits).min(NODES_MAX)) as f64
}

/// The minimum number of nodes that a read and a write must contact so that a quorum remains after
/// `failures` of them fail.
fn sizes(traits: &Traits, failures: usize) -> [f64; 2] {
    traits.size.map(|size| f64::from(size) + failures as f64)
}

impl Problem {
    /// The mean over reads and writes of a value for each side.
    fn mean(&self, sides: [f64; 2]) -> f64 {
        let [read, write] = sides;
        self.share(false) * read + self.share(true) * write
    }
}

fn found<N: Clone + Debug + Ord>(
    nodes: &[N],
    entry: FrontEntry,
) -> Result<Found<N>, SearchError<N>> {
    let mut stack: Vec<Expression<N>> = Vec::new();
    for part in &entry.reads {
        match *part {
            Part::Node(node) => stack.extend(nodes.get(node).cloned().map(Expression::node)),
            Part::Gate { needed, of } => {
                let parts = stack.split_off(stack.len().saturating_sub(of));
                stack.push(Expression::choose(needed, parts)?);
            }
        }
    }
    let reads = stack.pop().ok_or(SearchError::NoNodes)?;
    let system = QuorumSystem::from_reads(reads).map_err(SearchError::System)?;

    let named = |sets: &[(Set, f64)]| -> Vec<(Vec<N>, f64)> {
        let sets = sets.iter().map(|(set, probability)| {
            let mut named: Vec<N> =
                nodes_of(*set).filter_map(|node| nodes.get(node).cloned()).collect();
            named.sort();
            (named, *probability)
        });
        sets.collect()
    };
    let solved = &entry.solved;
    let strategy = Strategy { reads: named(&solved.reads), writes: named(&solved.writes) };

    let priced = |prices: &[f64; NODES_MAX]| {
        let mut priced: Vec<(N, f64)> = nodes.iter().cloned().zip(prices.iter().copied()).collect();
        priced.sort_by(|one, other| one.0.cmp(&other.0));
        priced
    };
    let certificate = Certificate {
        value: solved.proof.value,
        bound: solved.proof.bound,
        prices: solved.proof.nodes.iter().map(priced).collect(),
        limit_prices: solved.proof.limits,
    };
    Ok(Found {
        system,
        optimum: Optimum { strategy, metrics: solved.metrics, certificate, steps: 0 },
        resilience: entry.resilience,
        unavailability: entry.unavailability,
    })
}
