//! Preprocessing: derives the write order that the reads force, before any search.
//!
//! The graph has a vertex for each operation. Each version (written value) also gets an *end*
//! vertex, which follows the write and all its readers. One rule derives new edges. Let `v` and `w`
//! be writes of one key. If `v` precedes the end of `w`, then `v` is the older version, so the end
//! of `v` precedes `w`. Each round sorts the vertices topologically and applies the rule. A cycle
//! shows that no order exists.
//!
//! A round computes reachability only within a *window*: for each vertex, among the vertices just
//! before it in the topological order. So it takes O(n log n) time and O(n) memory for any number
//! of processes. It may miss an edge, which the search then learns.

use alloc::{
    collections::{BTreeSet, BinaryHeap, VecDeque},
    vec,
    vec::Vec,
};
use core::cmp::Reverse;

use super::{
    budget::Budget,
    graph::{Graph, NONE},
};
use crate::UnknownReason;
use crate::indexed::IndexedMap;

const ROUNDS_MAX: usize = 24;
/// The maximum number of writes that the rule examines per vertex.
const WRITES_MAX: usize = 128;
/// Derivation stops when a round adds at most one edge per this many vertices.
const VERTICES_PER_EDGE: usize = 1_024;
/// Memory per vertex, excluding its reachability row, and per edge, including the constraint that
/// the search stores for it.
const VERTEX_BYTES: usize = 128;
const EDGE_BYTES: usize = 256;

/// The settings of one attempt.
pub(super) struct Plan {
    /// Assume that a write follows every operation that returned before its call. A conflict then
    /// proves nothing.
    pub(super) is_in_real_time: bool,
    /// The maximum number of vertices in the window.
    pub(super) window: usize,
    /// The search's step budget per node.
    pub(super) steps_per_node: u64,
}

/// Two writes of a key, and the round that derived their order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) older: u32,
    pub(super) newer: u32,
    round: usize,
}

/// An entry in a vertex's adjacency list.
#[derive(Clone, Copy, Debug)]
struct Step {
    other: u32,
    /// The index of the derived edge, or [`NONE`].
    edge: u32,
}

pub(super) struct ForcedOrder<'a> {
    graph: &'a Graph,
    pub(super) edges: Vec<Edge>,
    predecessors: Vec<Vec<Step>>,
    successors: Vec<Vec<u32>>,
    /// The topological order of the last round, and each vertex's index in it. Vertices on or after
    /// a cycle are missing.
    sorted: Vec<u32>,
    indices: Vec<u32>,
    /// Reachability bitsets, `words` words per sorted vertex. A row marks the indices that precede
    /// its vertex, and ends with the word that holds the vertex's own bit.
    rows: Vec<u64>,
    words: usize,
}

impl<'a> ForcedOrder<'a> {
    /// Applies the rule until a round derives few edges, a cycle appears, or [`ROUNDS_MAX`] is
    /// reached. The window uses at most half of the remaining memory.
    pub(super) fn derive(
        graph: &'a Graph,
        plan: &Plan,
        budget: &mut Budget<'_>,
    ) -> Result<Self, UnknownReason> {
        let moments = if plan.is_in_real_time { graph.by_return.len() } else { 0 };
        let count = 2 * graph.nodes.len() + graph.keys_count + moments;
        budget.reserve(count * VERTEX_BYTES)?;
        let words_max = budget.bytes_left() / 2 / (count * size_of::<u64>()).max(1);
        let words = plan.window.min(count).div_ceil(64).min(words_max).max(1);
        budget.reserve(count * words * size_of::<u64>())?;

        let mut forced = Self {
            graph,
            edges: Vec::new(),
            predecessors: vec![Vec::new(); count],
            successors: vec![Vec::new(); count],
            sorted: Vec::new(),
            indices: vec![NONE; count],
            rows: Vec::new(),
            words,
        };
        budget.spend(count as u64)?;
        forced.link_base_edges();
        if plan.is_in_real_time {
            forced.link_real_time();
        }

        forced.sort(budget)?;
        for round in 0..ROUNDS_MAX {
            if forced.on_cycle().is_some() {
                break;
            }
            let known = forced.edges.len();
            forced.compute_closure(budget)?;
            forced.apply_rule(round, budget)?;
            forced.sort(budget)?;
            if forced.edges.len() - known <= count / VERTICES_PER_EDGE {
                break;
            }
        }

        forced.rows = Vec::new();
        Ok(forced)
    }

    /// Returns the nodes in topological order. Unordered writes are sorted by return.
    pub(super) fn order(&self) -> Vec<u32> {
        self.sorted.iter().copied().filter(|it| (*it as usize) < self.graph.nodes.len()).collect()
    }

    /// The nodes and the derived edges of a cycle, if there is one.
    pub(super) fn cycle(&self) -> Option<(Vec<u32>, Vec<u32>)> {
        let mut vertex = self.on_cycle()?;
        let mut seen = BTreeSet::new();
        while seen.insert(vertex) {
            let mut steps = self.predecessors[vertex as usize].iter();
            vertex = steps.find(|it| self.indices[it.other as usize] == NONE)?.other;
        }

        let (mut nodes, mut edges) = (Vec::new(), Vec::new());
        let is_usable = |step: &Step| self.indices[step.other as usize] == NONE;
        self.trace(vertex, vertex, &is_usable, &mut nodes, &mut edges);
        Some((nodes, edges))
    }

    /// Returns `nodes`, plus all nodes from which `edges` were derived.
    pub(super) fn support(
        &self,
        (mut nodes, mut edges): (Vec<u32>, Vec<u32>),
        budget: &mut Budget<'_>,
    ) -> Result<Vec<u32>, UnknownReason> {
        let mut seen = BTreeSet::new();
        while let Some(index) = edges.pop() {
            if seen.insert(index) {
                let Edge { older, newer, round } = self.edges[index as usize];
                let is_earlier = |step: &Step| {
                    self.edges.get(step.edge as usize).is_none_or(|it| it.round < round)
                };
                budget.spend(self.trace(
                    older,
                    self.end(newer),
                    &is_earlier,
                    &mut nodes,
                    &mut edges,
                ))?;
            }
        }

        Ok(self.graph.with_readers(nodes))
    }

    /// The vertex for the end of a version.
    const fn end(&self, version: u32) -> u32 {
        self.graph.nodes.len() as u32 + version
    }

    fn link(&mut self, source: u32, target: u32, edge: u32) {
        self.predecessors[target as usize].push(Step { other: source, edge });
        self.successors[source as usize].push(target);
    }

    fn link_base_edges(&mut self) {
        let graph = self.graph;
        for (number, node) in (0..).zip(&graph.nodes) {
            if let Some(previous) = (node.after as usize).checked_sub(1) {
                self.link(graph.processes[node.process as usize][previous], number, NONE);
            }
            if (node.source as usize) < graph.nodes.len() {
                self.link(node.source, number, NONE);
            }

            if node.is_write {
                self.link(number, self.end(number), NONE);
                self.link(self.end(graph.initial(node.key)), number, NONE);
            }
            match (node.source, node.is_write) {
                (NONE, _) => {}
                // A compare-and-set follows the other readers of the version that it replaces.
                (source, true) => self.link(self.end(source), number, NONE),
                (source, false) => self.link(number, self.end(source), NONE),
            }
        }
    }

    /// Adds a chain of vertices, one after each return.
    fn link_real_time(&mut self) {
        let graph = self.graph;
        let first = self.end(graph.initial(graph.keys_count as u32));
        for (moment, node) in (first..).zip(&graph.by_return) {
            self.link(*node, moment, NONE);
            if moment > first {
                self.link(moment - 1, moment, NONE);
            }
        }

        for (number, node) in (0..).zip(&graph.nodes).filter(|(_, node)| node.returned > 0) {
            self.link(first + node.returned - 1, number, NONE);
        }
    }

    /// A vertex on or after a cycle.
    pub(super) fn on_cycle(&self) -> Option<u32> {
        self.indices
            .iter()
            .take(self.graph.nodes.len())
            .position(|it| *it == NONE)
            .map(|it| it as u32)
    }

    /// Sorts the vertices topologically. Writes are delayed, and emitted in the order of their
    /// returns.
    fn sort(&mut self, budget: &mut Budget<'_>) -> Result<(), UnknownReason> {
        let nodes = &self.graph.nodes;
        let entry = |vertex: u32| {
            let write = nodes.get(vertex as usize).filter(|it| it.is_write);
            Reverse((write.map(|it| it.end), vertex))
        };
        // A read has no version, so the vertex for its end is unused.
        let is_used = |vertex: &u32| {
            let version = (*vertex as usize).checked_sub(nodes.len());
            version.and_then(|it| nodes.get(it)).is_none_or(|it| it.is_write)
        };

        let mut missing: Vec<usize> = self.predecessors.iter().map(Vec::len).collect();
        let first = (0..missing.len() as u32).filter(|it| missing[*it as usize] == 0);
        let mut ready: BinaryHeap<_> = first.filter(is_used).map(entry).collect();
        self.sorted.clear();
        self.indices.fill(NONE);

        while let Some(Reverse((_, vertex))) = ready.pop() {
            budget.spend(1)?;
            self.indices[vertex as usize] = self.sorted.len() as u32;
            self.sorted.push(vertex);
            for successor in &self.successors[vertex as usize] {
                missing[*successor as usize] -= 1;
                if missing[*successor as usize] == 0 {
                    ready.push(entry(*successor));
                }
            }
        }
        Ok(())
    }

    /// Computes the rows: the transitive closure within the window.
    fn compute_closure(&mut self, budget: &mut Budget<'_>) -> Result<(), UnknownReason> {
        let words = self.words;
        self.rows.clear();
        self.rows.resize(self.sorted.len() * words, 0);

        for (index, vertex) in self.sorted.iter().enumerate() {
            budget.spend(1)?;
            let (earlier, rest) = self.rows.split_at_mut(index * words);
            rest[words - 1] = 1 << (index % 64);
            for step in &self.predecessors[*vertex as usize] {
                let other = self.indices[step.other as usize] as usize;
                let row = &earlier[other * words..][..words];
                let shared = row.get(index / 64 - other / 64..).unwrap_or_default();
                rest.iter_mut().zip(shared).for_each(|(own, theirs)| *own |= theirs);
            }
        }
        Ok(())
    }

    /// Whether `source` precedes or equals `target`. Returns `None` if `source` is outside the
    /// window.
    fn precedes(&self, source: u32, target: u32) -> Option<bool> {
        let [source, target] = [source, target].map(|it| self.indices[it as usize] as usize);
        if source > target {
            return Some(false);
        }
        let word = (self.words - 1).checked_sub(target / 64 - source / 64)?;
        Some(self.rows[target * self.words + word] >> (source % 64) & 1 == 1)
    }

    /// Applies the rule at each write and at the end of its version.
    fn apply_rule(&mut self, round: usize, budget: &mut Budget<'_>) -> Result<(), UnknownReason> {
        let nodes = &self.graph.nodes;
        let mut writes = vec![Vec::new(); self.graph.keys_count];
        let mut latest = Vec::new();
        for index in 0..self.sorted.len() {
            let vertex = self.sorted[index];
            let newer = vertex.checked_sub(nodes.len() as u32).unwrap_or(vertex);
            let Some(node) = nodes.get(newer as usize).filter(|it| it.is_write) else {
                continue;
            };

            let writes = &mut writes[node.key as usize];
            self.find_latest(writes, vertex, &mut latest);
            budget.spend(1 + latest.len() as u64)?;
            for older in latest.drain(..).filter(|it| *it != newer) {
                if self.precedes(self.end(older), newer) == Some(false) {
                    budget.reserve(EDGE_BYTES)?;
                    self.link(self.end(older), newer, self.edges.len() as u32);
                    self.edges.push(Edge { older, newer, round });
                }
            }
            writes.extend((vertex == newer).then_some(newer));
        }
        Ok(())
    }

    /// Finds the recent writes that precede `vertex` and no other such write. Edges from the
    /// remaining writes follow by transitivity.
    fn find_latest(&self, writes: &[u32], vertex: u32, latest: &mut Vec<u32>) {
        for write in writes.iter().rev().take(WRITES_MAX).copied() {
            match self.precedes(write, vertex) {
                None => return,
                Some(true) if latest.iter().all(|it| self.precedes(write, *it) != Some(true)) => {
                    latest.push(write)
                }
                Some(_) => {}
            }
        }
    }

    /// Collects the nodes and derived edges of a shortest path of usable steps, which must exist.
    /// Only the endpoints of a run within one process are included. Returns the number of visited
    /// vertices.
    fn trace(
        &self,
        source: u32,
        target: u32,
        is_usable: &dyn Fn(&Step) -> bool,
        nodes: &mut Vec<u32>,
        edges: &mut Vec<u32>,
    ) -> u64 {
        // Search backwards, recording each vertex's next step towards the target.
        let mut onward: IndexedMap<u32, Step> = IndexedMap::new();
        let mut queue = VecDeque::from([target]);
        while let Some(vertex) = queue.pop_front().filter(|_| !onward.contains_key(&source)) {
            for step in self.predecessors[vertex as usize].iter().filter(|it| is_usable(it)) {
                onward.entry(step.other).or_insert_with(|| {
                    queue.push_back(step.other);
                    Step { other: vertex, edge: step.edge }
                });
            }
        }
        debug_assert!(onward.contains_key(&source), "no path from source to target");

        let node = |vertex: u32| self.graph.nodes.get(vertex as usize);
        let is_run = |one: u32, other: u32| {
            node(one).zip(node(other)).is_some_and(|(one, other)| {
                one.process == other.process && one.is_required && one.after < other.after
            })
        };

        let (mut previous, mut vertex) = (NONE, source);
        while let Some(step) = onward.get(&vertex) {
            if node(vertex).is_some() && !(is_run(previous, vertex) && is_run(vertex, step.other)) {
                nodes.push(vertex);
            }
            edges.extend((step.edge != NONE).then_some(step.edge));
            (previous, vertex) = (vertex, step.other);
            if vertex == target {
                break;
            }
        }
        onward.len() as u64
    }
}
