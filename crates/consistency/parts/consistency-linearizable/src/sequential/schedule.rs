//! Conflict-driven search, as in a SAT solver, for a total order of reads and writes with a known
//! reads-from relation.
//!
//! The search state is a prefix of the order. A *node* is an operation in the reads-from graph, and
//! it is *placed* once it is in the prefix. An unplaced node may have to *wait* for another:
//!
//! | kind of wait | node that must be placed first | placed nodes that cause the wait |
//! |---|---|---|
//! | process | the first unplaced node of its process | none |
//! | source | the write that it read | none |
//! | real time, if the search assumes real-time order | an operation that returned before this write was called | none |
//! | reader | another reader of the value that it would overwrite | the write of that value |
//! | nogood | any node in the nogood's `unplaced` set | the other nodes in the nogood's `placed` set |
//!
//! A *nogood* is a learned constraint: no valid order has a prefix that contains all nodes of
//! `placed` and none of `unplaced`. A nogood with one node in each set is an ordering edge. The
//! search begins with the edges that [`super::forced`] derives.
//!
//! The search visits the nodes in the order that those edges suggest. From each node it follows the
//! waits until it reaches a node that does not wait, and places that node. The waits may instead
//! lead to a *deadlock*: a set of nodes that wait only for each other. None of them can be placed
//! first as long as the causes of their waits (the third column) are placed. This is a new nogood.
//! The search learns it, and backtracks to undo the most recently placed cause. If the waits have
//! no causes, no valid order exists.
//!
//! Invariants:
//! - every placed read follows its write with no other write of the key between;
//! - a value with an unplaced reader is not overwritten;
//! - the prefix matches no nogood.
//!
//! So each nogood is new, and the search ends.

use alloc::{vec, vec::Vec};

use super::{
    budget::Budget,
    forced::{ForcedOrder, Plan},
    graph::{Graph, NONE},
};
use crate::UnknownReason;

/// The search settings, tried in order. The first suits stores that order writes in real time but
/// serve stale reads, such as etcd and ZooKeeper. Histories with many keys need a wide window.
const PLANS: [Plan; 4] = [
    Plan { is_in_real_time: true, window: 1 << 10, steps_per_node: 128 },
    Plan { is_in_real_time: false, window: 1 << 10, steps_per_node: 32 },
    Plan { is_in_real_time: false, window: 1 << 13, steps_per_node: 128 },
    Plan { is_in_real_time: false, window: 1 << 16, steps_per_node: u64::MAX },
];

/// The result of a search, as node indices.
pub(super) enum Schedule {
    Order(Vec<u32>),
    /// A subset of the nodes that has no valid order.
    Conflict(Vec<u32>),
}

/// Finds a valid order of the graph's nodes, or a conflicting subset.
pub(super) fn schedule(graph: &Graph, budget: &mut Budget<'_>) -> Result<Schedule, UnknownReason> {
    budget.reserve_entry(graph.bytes())?;
    for plan in &PLANS {
        if let Some(schedule) = budget.scoped(|budget| attempt(graph, plan, budget))? {
            return Ok(schedule);
        }
    }
    Err(UnknownReason::StepBound)
}

/// Derives the forced edges and runs the search. Returns `None` if the result is inconclusive.
fn attempt(
    graph: &Graph,
    plan: &Plan,
    budget: &mut Budget<'_>,
) -> Result<Option<Schedule>, UnknownReason> {
    let forced = ForcedOrder::derive(graph, plan, budget)?;
    let proof = if forced.on_cycle().is_none() {
        let edges = forced.edges.iter().map(|edge| (edge.older, edge.newer));
        match Scheduler::new(graph, plan, forced.order(), edges).run(budget)? {
            Some(Ok(order)) => return Ok(Some(Schedule::Order(order))),
            Some(Err(proof)) => Some(proof),
            None => None,
        }
    } else {
        forced.cycle()
    };

    // A conflict that assumes real-time order is not a violation.
    let Some(proof) = proof.filter(|_| !plan.is_in_real_time) else {
        return Ok(None);
    };
    Ok(Some(Schedule::Conflict(forced.support(proof, budget)?)))
}

/// The nodes and the indices of the forced edges that contradict each other.
type Proof = (Vec<u32>, Vec<u32>);

#[derive(Clone, Copy, Debug)]
enum Wait {
    /// Waits for an unconditional predecessor: by program order, reads-from or real time, or a
    /// reader of the initial value.
    Node(u32),
    Reader {
        write: u32,
        reader: u32,
    },
    Nogood(u32),
    /// The node read a value that no operation wrote.
    Forever,
}

#[derive(Debug, Default)]
struct Nogood {
    placed: Vec<u32>,
    unplaced: Vec<u32>,
    /// The nodes and the earlier nogoods from which it follows.
    nodes: Vec<u32>,
    premises: Vec<u32>,
}

/// A placed node, with the data to undo it.
#[derive(Clone, Copy, Debug)]
struct Placed {
    node: u32,
    version_before: u32,
    goal_before: usize,
    returned_before: u32,
}

/// A node on the path of waits, as in Tarjan's search for strongly connected components.
#[derive(Clone, Copy, Debug)]
struct Frame {
    /// Its index in `waiting`.
    index: usize,
    /// The number of awaited nodes that have been visited from this frame.
    followed: usize,
    /// The lowest index reachable from this node (Tarjan's low-link).
    low: usize,
}

struct Scheduler<'a> {
    graph: &'a Graph,
    plan: &'a Plan,
    /// The steps since the budget was last charged.
    steps: u64,
    prefix: Vec<Placed>,
    is_placed: Vec<bool>,
    /// The number of placed nodes of each process.
    fronts: Vec<u32>,
    /// The length of the placed prefix of `graph.by_return`.
    returned: u32,
    /// The last placed version of each key.
    versions: Vec<u32>,
    /// The readers of each version (unplaced first), the number of unplaced readers, and each
    /// reader's index in its list.
    readers: Vec<Vec<u32>>,
    unplaced_readers: Vec<u32>,
    reader_index: Vec<u32>,
    /// All nodes in the preferred order, and the index of the first that may be unplaced.
    goals: Vec<u32>,
    goal: usize,
    /// First the forced edges, then the learned ones.
    nogoods: Vec<Nogood>,
    forced_count: usize,
    /// For each node, the nogoods whose `placed` set contains it.
    watches: Vec<Vec<u32>>,
    /// The nodes reached by following waits from the goal, and each node's index in that list.
    waiting: Vec<(u32, Wait)>,
    waiting_index: Vec<u32>,
    path: Vec<Frame>,
    /// The depth of the first frame that waits for one of several nodes.
    fork: Option<usize>,
}

impl<'a> Scheduler<'a> {
    fn new(
        graph: &'a Graph,
        plan: &'a Plan,
        goals: Vec<u32>,
        edges: impl ExactSizeIterator<Item = (u32, u32)>,
    ) -> Self {
        let count = graph.nodes.len();
        let mut readers = vec![Vec::new(); count + graph.keys_count];
        let mut reader_index = vec![0; count];
        for (number, node) in (0..).zip(&graph.nodes) {
            if let Some(readers) = readers.get_mut(node.source as usize) {
                reader_index[number as usize] = readers.len() as u32;
                readers.push(number);
            }
        }

        let mut scheduler = Self {
            graph,
            plan,
            steps: 0,
            returned: 0,
            prefix: Vec::with_capacity(count),
            is_placed: vec![false; count],
            fronts: vec![0; graph.processes.len()],
            versions: (0..graph.keys_count as u32).map(|key| graph.initial(key)).collect(),
            unplaced_readers: readers.iter().map(|readers| readers.len() as u32).collect(),
            readers,
            reader_index,
            goals,
            goal: 0,
            nogoods: Vec::new(),
            forced_count: edges.len(),
            watches: vec![Vec::new(); count],
            waiting: Vec::new(),
            waiting_index: vec![NONE; count],
            path: Vec::new(),
            fork: None,
        };

        for (older, newer) in edges {
            scheduler.learn(Nogood {
                placed: vec![newer],
                unplaced: vec![older],
                ..Nogood::default()
            });
        }
        scheduler
    }

    fn run(
        mut self,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Result<Vec<u32>, Proof>>, UnknownReason> {
        let steps_max = self.plan.steps_per_node.saturating_mul(self.goals.len() as u64 + 1);
        let end = budget.steps().saturating_add(steps_max);

        while budget.steps() < end {
            budget.spend(1 + core::mem::take(&mut self.steps))?;
            if self.path.is_empty() {
                match self.goals.get(self.goal) {
                    None => return Ok(Some(Ok(self.prefix.iter().map(|it| it.node).collect()))),
                    Some(goal) if self.is_placed[*goal as usize] => self.goal += 1,
                    Some(goal) => self.visit(*goal),
                }
            } else if let Some(first) = self.follow() {
                let nogood = self.nogood_of(first);
                if nogood.placed.is_empty() {
                    return Ok(Some(Err(self.proof(nogood))));
                }

                budget.reserve_entry(nogood.bytes())?;
                self.truncate_path(0);
                while nogood.placed.iter().all(|node| self.is_placed[*node as usize]) {
                    self.undo();
                }
                self.learn(nogood);
            }
        }
        Ok(None)
    }

    /// Follows one wait. Returns the index in `waiting` from which the nodes form a deadlock, if it
    /// completes one.
    fn follow(&mut self) -> Option<usize> {
        let depth = self.path.len() - 1;
        let frame = self.path[depth];
        let awaited = self.awaited(&self.waiting[frame.index].1).get(frame.followed).copied();

        match awaited {
            Some(node) => {
                self.path[depth].followed += 1;
                match self.waiting_index[node as usize] {
                    NONE => self.visit(node),
                    index => self.path[depth].low = frame.low.min(index as usize),
                }
            }
            None if frame.low == frame.index => return Some(frame.index),
            None => {
                self.path.pop();
                let parent = &mut self.path[depth - 1];
                parent.low = parent.low.min(frame.low);
            }
        }
        None
    }

    /// Puts the node on the path if it waits. Otherwise places it, and visits the first node whose
    /// wait may be over.
    fn visit(&mut self, mut node: u32) {
        loop {
            if let Some(wait) = self.wait_of(node) {
                if self.awaited(&wait).len() > 1 {
                    self.fork = self.fork.or(Some(self.path.len()));
                }
                let index = self.waiting.len();
                self.waiting_index[node as usize] = index as u32;
                self.waiting.push((node, wait));
                self.path.push(Frame { index, followed: 0, low: index });
                return;
            }

            self.place(node);
            let Some(depth) = self.fork.or(self.path.len().checked_sub(1)) else {
                return;
            };
            node = self.waiting[depth].0;
            self.truncate_path(depth);
        }
    }

    /// Truncates the path to `depth`, which must not be past the fork. Up to the fork, a node's
    /// depth equals its index in `waiting`.
    fn truncate_path(&mut self, depth: usize) {
        for (node, _) in self.waiting.drain(depth..) {
            self.waiting_index[node as usize] = NONE;
        }
        self.path.truncate(depth);
        self.fork = None;
    }

    fn wait_of(&mut self, number: u32) -> Option<Wait> {
        let node = &self.graph.nodes[number as usize];
        let front = self.fronts[node.process as usize];
        if front < node.after {
            return Some(Wait::Node(self.graph.processes[node.process as usize][front as usize]));
        }
        if node.reads_unwritten {
            return Some(Wait::Forever);
        }
        if self.is_placed.get(node.source as usize) == Some(&false) {
            return Some(Wait::Node(node.source));
        }
        if !node.is_write {
            return None;
        }

        while self.plan.is_in_real_time && self.returned < node.returned {
            let earlier = self.graph.by_return[self.returned as usize];
            if !self.is_placed[earlier as usize] {
                return Some(Wait::Node(earlier));
            }
            self.returned += 1;
        }

        let watches = &self.watches[number as usize];
        self.steps += watches.len() as u64;
        let is_placed = |other: &u32| *other == number || self.is_placed[*other as usize];
        let matching =
            watches.iter().map(|it| (*it, &self.nogoods[*it as usize])).filter(|(_, it)| {
                it.placed.iter().all(is_placed) && !it.unplaced.iter().any(is_placed)
            });
        // The wait with the fewest conditions gives the most general nogood.
        let nogood = matching.min_by_key(|(_, it)| (it.placed.len(), it.unplaced.len()));

        let write = self.versions[node.key as usize];
        let unplaced = self.unplaced_readers[write as usize] as usize;
        let reader = self.readers[write as usize][..unplaced].iter().find(|it| **it != number);
        match (nogood, reader) {
            (Some((nogood, it)), _) if it.placed.len() == 1 => Some(Wait::Nogood(nogood)),
            (_, Some(reader)) if write == self.graph.initial(node.key) => Some(Wait::Node(*reader)),
            (_, Some(reader)) => Some(Wait::Reader { write, reader: *reader }),
            (nogood, None) => nogood.map(|(nogood, _)| Wait::Nogood(nogood)),
        }
    }

    /// The nodes that `wait` is for. Placing any one of them ends it.
    fn awaited<'w>(&'w self, wait: &'w Wait) -> &'w [u32] {
        match wait {
            Wait::Node(node) | Wait::Reader { reader: node, .. } => core::slice::from_ref(node),
            Wait::Nogood(nogood) => &self.nogoods[*nogood as usize].unplaced,
            Wait::Forever => &[],
        }
    }

    fn place(&mut self, number: u32) {
        self.steps += 1;
        let node = &self.graph.nodes[number as usize];
        let version = &mut self.versions[node.key as usize];
        self.prefix.push(Placed {
            node: number,
            version_before: *version,
            goal_before: self.goal,
            returned_before: self.returned,
        });

        if node.is_write {
            *version = number;
        }
        self.is_placed[number as usize] = true;
        self.fronts[node.process as usize] += u32::from(node.is_required);

        if let Some(unplaced) = self.unplaced_readers.get_mut(node.source as usize) {
            *unplaced -= 1;
            let readers = &mut self.readers[node.source as usize];
            let (index, last) = (self.reader_index[number as usize], readers[*unplaced as usize]);
            readers.swap(index as usize, *unplaced as usize);
            self.reader_index.swap(number as usize, last as usize);
        }
    }

    fn undo(&mut self) {
        let Some(placed) = self.prefix.pop() else {
            return;
        };
        let node = &self.graph.nodes[placed.node as usize];
        self.versions[node.key as usize] = placed.version_before;
        self.goal = placed.goal_before;
        self.returned = placed.returned_before;
        self.is_placed[placed.node as usize] = false;
        self.fronts[node.process as usize] -= u32::from(node.is_required);
        if let Some(unplaced) = self.unplaced_readers.get_mut(node.source as usize) {
            *unplaced += 1;
        }
    }

    /// Derives the nogood of the deadlock `waiting[first..]`. A node with an unconditional wait is
    /// omitted from `unplaced`, because it is unplaced whenever the others are.
    fn nogood_of(&self, first: usize) -> Nogood {
        let mut nogood = Nogood::default();
        for (node, wait) in &self.waiting[first..] {
            let conditions = nogood.placed.len();
            nogood.nodes.push(*node);
            match wait {
                Wait::Node(_) | Wait::Forever => {}
                Wait::Reader { write, .. } => nogood.placed.push(*write),
                Wait::Nogood(premise) => {
                    let placed = &self.nogoods[*premise as usize].placed;
                    nogood.placed.extend(placed.iter().filter(|other| *other != node));
                    nogood.premises.push(*premise);
                }
            }
            if nogood.placed.len() > conditions {
                nogood.unplaced.push(*node);
            }
        }

        nogood.placed.sort_unstable();
        nogood.placed.dedup();
        nogood
    }

    fn learn(&mut self, nogood: Nogood) {
        for node in &nogood.placed {
            self.watches[*node as usize].push(self.nogoods.len() as u32);
        }
        self.nogoods.push(nogood);
    }

    /// Collects the nodes and forced edges from which a nogood was derived.
    fn proof(&mut self, last: Nogood) -> Proof {
        let Nogood { mut nodes, mut premises, .. } = last;
        let mut edges = Vec::new();
        while let Some(premise) = premises.pop() {
            edges.extend(((premise as usize) < self.forced_count).then_some(premise));
            let premise = core::mem::take(&mut self.nogoods[premise as usize]);
            nodes.extend(premise.nodes);
            premises.extend(premise.premises);
        }
        (nodes, edges)
    }
}

impl Nogood {
    /// The memory of the nogood and its watches, doubled for spare capacity and allocator overhead.
    const fn bytes(&self) -> usize {
        let words =
            2 * self.placed.len() + self.unplaced.len() + self.nodes.len() + self.premises.len();
        2 * (size_of::<Self>() + words * size_of::<u32>())
    }
}

#[cfg(test)]
mod tests {
    use super::super::graph::{Access, Source};
    use super::*;
    use crate::{Limits, Rng};

    /// Generates processes that each write one key and then read others. Few write orders are
    /// forced, and many are invalid.
    fn random_accesses(rng: &mut Rng) -> Vec<Access> {
        let (keys, length) = (2 + rng.below(2), 2 + rng.below(2));
        let processes = keys * (2 + rng.below(2));
        let access = |index: usize| {
            let (process, is_write) = (index / length, index.is_multiple_of(length));
            let writer = if is_write { process } else { rng.below(processes) };
            let source =
                if is_write { Source::Nothing } else { Source::Write((writer * length) as u32) };
            Access {
                process: process as u32,
                key: (writer % keys) as u32,
                source,
                is_write,
                call: 0,
                end: 0,
            }
        };
        (0..processes * length).map(access).collect()
    }

    fn is_valid(graph: &Graph, order: &[u32]) -> bool {
        let (mut versions, mut fronts) =
            (vec![NONE; graph.keys_count], vec![0; graph.processes.len()]);
        order.len() == graph.nodes.len()
            && order.iter().all(|number| {
                let node = &graph.nodes[*number as usize];
                let (version, front) =
                    (&mut versions[node.key as usize], &mut fronts[node.process as usize]);
                *front += 1;
                *version = if node.is_write { *number } else { *version };
                *front == node.after + 1 && (node.is_write || *version == node.source)
            })
    }

    #[test]
    fn learned_nogood_inherits_premise_conditions() {
        let write = |(key, process)| Access {
            process,
            key,
            source: Source::Nothing,
            is_write: true,
            call: 0,
            end: 0,
        };
        let graph = Graph::new(&[(0, 0), (1, 1), (2, 1)].map(write), &[0, 1, 2]);
        let mut scheduler = Scheduler::new(&graph, &PLANS[3], vec![0, 1, 2], core::iter::empty());
        scheduler.learn(Nogood { placed: vec![0, 1], unplaced: vec![2], ..Nogood::default() });

        let order = scheduler.run(&mut Budget::new(&Limits::default(), 1_000, &mut || true));
        assert!(matches!(order, Ok(Some(Ok(order))) if order == [1, 2, 0]));
    }

    #[test]
    fn forced_edges_do_not_change_verdict() {
        let (mut rng, mut keep_going, mut conflicts) = (Rng::new(5), || true, 0);
        let mut budget = Budget::new(&Limits::default(), u64::MAX, &mut keep_going);
        for _ in 0..1_000 {
            let accesses = random_accesses(&mut rng);
            let graph = Graph::new(&accesses, &Vec::from_iter(0..accesses.len()));
            let goals = (0..accesses.len() as u32).collect();
            let scheduler = Scheduler::new(&graph, &PLANS[3], goals, core::iter::empty());

            match (scheduler.run(&mut budget), schedule(&graph, &mut budget)) {
                (Ok(Some(Ok(one))), Ok(Schedule::Order(other))) => {
                    assert!(is_valid(&graph, &one) && is_valid(&graph, &other), "{accesses:?}");
                }
                (Ok(Some(Err((nodes, _)))), Ok(Schedule::Conflict(_))) => {
                    let core: Vec<_> =
                        graph.with_readers(nodes).iter().map(|it| *it as usize).collect();
                    let again = schedule(&Graph::new(&accesses, &core), &mut budget);
                    assert!(matches!(again, Ok(Schedule::Conflict(_))), "{accesses:?}");
                    conflicts += 1;
                }
                _ => panic!("{accesses:?}"),
            }
        }

        assert!((100..900).contains(&conflicts), "{conflicts}");
    }
}
