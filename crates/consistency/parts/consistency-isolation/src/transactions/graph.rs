//! Directed graph in compressed sparse row format: topological order, strongly connected
//! components, shortest cycles.
//!
//! Every algorithm is iterative: a chain of a million nodes uses heap, not stack. The components
//! are Tarjan's (1972), with an explicit stack instead of recursion. Cycles are found by
//! breadth-first search inside one component.
//!
//! Nodes are numbered by the checker, never by its input. An unknown node is therefore a bug, and
//! panics: ignoring its arcs could hide a cycle.

use alloc::{vec, vec::Vec};

/// One edge, with a small label for its meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Arc {
    pub(crate) source: u32,
    pub(crate) target: u32,
    pub(crate) label: u32,
}

/// Nodes are `0..nodes_count()`; the arcs of a node keep the order in which they were given.
#[derive(Clone, Debug)]
pub(crate) struct Graph {
    /// The arcs of node `n` are `heads[starts[n]..starts[n + 1]]`.
    starts: Vec<u32>,
    heads: Vec<Head>,
}

/// An arc without its source, which its row implies.
#[derive(Clone, Copy, Debug, Default)]
struct Head {
    target: u32,
    label: u32,
}

impl Graph {
    /// Builds a graph in O(nodes + arcs). Supports at most 2³² - 2 nodes and arcs.
    pub(crate) fn new(nodes: usize, arcs: &[Arc]) -> Self {
        let mut starts = vec![0_u32; nodes + 1];
        for arc in arcs {
            assert!((arc.source.max(arc.target) as usize) < nodes, "{arc:?} has an unknown node");
            starts[arc.source as usize] += 1;
        }

        // The slots first hold the ends of the rows. Placing arcs from last to first turns them
        // into the beginnings.
        let mut end = 0;
        for start in &mut starts {
            end += *start;
            *start = end;
        }

        let mut heads = vec![Head::default(); arcs.len()];
        for &Arc { source, target, label } in arcs.iter().rev() {
            let start = &mut starts[source as usize];
            *start -= 1;
            heads[*start as usize] = Head { target, label };
        }
        Self { starts, heads }
    }

    pub(crate) const fn nodes_count(&self) -> usize {
        self.starts.len() - 1
    }

    /// The arcs that leave a node.
    pub(crate) fn out(&self, source: u32) -> impl Iterator<Item = Arc> + '_ {
        self.row(source).iter().map(move |&Head { target, label }| Arc { source, target, label })
    }

    /// A topological order; `None` if there is a cycle. Ready nodes are taken in FIFO order, so the
    /// result is deterministic. O(nodes + arcs).
    pub(crate) fn order(&self) -> Option<Vec<u32>> {
        let mut in_degree = vec![0_u32; self.nodes_count()];
        for head in &self.heads {
            in_degree[head.target as usize] += 1;
        }

        // Kahn's algorithm. The part of the order from `next` on is its queue.
        let mut order = Vec::with_capacity(self.nodes_count());
        order.extend((0..self.nodes_count() as u32).filter(|node| in_degree[*node as usize] == 0));
        let mut next = 0;
        while let Some(&node) = order.get(next) {
            next += 1;
            for &Head { target, .. } in self.row(node) {
                in_degree[target as usize] -= 1;
                if in_degree[target as usize] == 0 {
                    order.push(target);
                }
            }
        }
        (order.len() == self.nodes_count()).then_some(order)
    }

    /// The strongly connected components with a cycle (more than one node, or a node with an arc to
    /// itself). Each is ascending, and successors precede predecessors. O(nodes + arcs).
    pub(crate) fn components(&self) -> Vec<Vec<u32>> {
        let mut tarjan = Tarjan::new(self.nodes_count());
        for root in 0..self.nodes_count() as u32 {
            tarjan.visit(self, root);
        }
        tarjan.cyclic
    }

    /// The shortest path from `source` to `target` of at least one arc, over arcs that `is_allowed`
    /// accepts. O(nodes + arcs).
    pub(crate) fn shortest_path(
        &self,
        source: u32,
        target: u32,
        mut is_allowed: impl FnMut(Arc) -> bool,
    ) -> Option<Vec<Arc>> {
        let mut search = Search::new(self.nodes_count());
        let mut steps = u64::MAX;
        let is_target = |node| node == target;
        search.run(self, source, &is_target, ANY_LENGTH, &mut steps, &mut is_allowed)
    }

    /// The shortest path from `source`, of at least one arc, to any target. O(nodes + arcs).
    pub(crate) fn nearest(&self, source: u32, is_target: impl Fn(u32) -> bool) -> Option<Vec<Arc>> {
        let mut search = Search::new(self.nodes_count());
        let mut steps = u64::MAX;
        search.run(self, source, &is_target, ANY_LENGTH, &mut steps, &mut |_| true)
    }

    /// A shortest cycle within a component of [`Graph::components`], over arcs that `is_allowed`
    /// accepts. It runs a breadth-first search from each node, ascending. After `steps_max` arcs it
    /// returns the shortest cycle so far; the first search always completes. Empty if no cycle is
    /// allowed. O(nodes + steps_max + arcs).
    pub(crate) fn shortest_cycle(
        &self,
        component: &[u32],
        steps_max: u64,
        mut is_allowed: impl FnMut(Arc) -> bool,
    ) -> Vec<Arc> {
        let mut search = Search::new(self.nodes_count());
        search.restrict_to(component);

        let mut best: Vec<Arc> = Vec::new();
        let mut steps = steps_max;
        for node in component {
            if best.len() == 1 || (steps == 0 && !best.is_empty()) {
                break;
            }

            let mut unlimited = u64::MAX;
            let budget = if best.is_empty() { &mut unlimited } else { &mut steps };
            let bound = if best.is_empty() { ANY_LENGTH } else { best.len() as u32 };
            let is_start = |target| target == *node;
            let cycle = search.run(self, *node, &is_start, bound, budget, &mut is_allowed);
            best = cycle.unwrap_or(best);
        }
        best
    }

    fn row(&self, node: u32) -> &[Head] {
        let start = self.starts[node as usize];
        let end = self.starts[node as usize + 1];
        &self.heads[start as usize..end as usize]
    }
}

/// A bound that no path reaches.
const ANY_LENGTH: u32 = u32::MAX;

/// Breadth-first search. Stamps make a new search cheap, because no table has to be cleared.
struct Search {
    is_excluded: Vec<bool>,
    /// For each node, the stamp of the last search that reached it.
    seen: Vec<u32>,
    stamp: u32,
    /// The source, and then the nodes in the order in which they were reached.
    queue: Vec<Visit>,
}

#[derive(Clone, Copy)]
struct Visit {
    node: u32,
    depth: u32,
    /// The queue index of the preceding node on the path. Unused at the source.
    parent: u32,
    /// The label of the arc from that node.
    label: u32,
}

impl Search {
    fn new(nodes: usize) -> Self {
        Self { is_excluded: vec![false; nodes], seen: vec![0; nodes], stamp: 0, queue: Vec::new() }
    }

    fn restrict_to(&mut self, nodes: &[u32]) {
        self.is_excluded.fill(true);
        for &node in nodes {
            self.is_excluded[node as usize] = false;
        }
    }

    /// Finds a path of at least one arc and fewer than `shorter_than`.
    fn run(
        &mut self,
        graph: &Graph,
        source: u32,
        is_target: &dyn Fn(u32) -> bool,
        shorter_than: u32,
        steps: &mut u64,
        is_allowed: &mut impl FnMut(Arc) -> bool,
    ) -> Option<Vec<Arc>> {
        // The source gets no stamp, so that a cycle can return to it.
        self.stamp += 1;
        self.queue.clear();
        self.queue.push(Visit { node: source, depth: 0, parent: 0, label: 0 });

        let mut parent = 0;
        while let Some(&from) = self.queue.get(parent as usize) {
            let depth = from.depth + 1;
            if depth >= shorter_than {
                return None;
            }
            for arc in graph.out(from.node) {
                *steps = steps.checked_sub(1)?;
                let target = arc.target as usize;
                if self.seen[target] == self.stamp || self.is_excluded[target] || !is_allowed(arc) {
                    continue;
                }

                let visit = Visit { node: arc.target, depth, parent, label: arc.label };
                if is_target(arc.target) {
                    return Some(self.path_to(visit));
                }
                self.seen[target] = self.stamp;
                self.queue.push(visit);
            }
            parent += 1;
        }
        None
    }

    fn path_to(&self, mut visit: Visit) -> Vec<Arc> {
        let mut path = Vec::new();
        while visit.depth > 0 {
            let parent = self.queue[visit.parent as usize];
            path.push(Arc { source: parent.node, target: visit.node, label: visit.label });
            visit = parent;
        }
        path.reverse();
        path
    }
}

/// Tarjan's algorithm.
struct Tarjan {
    /// Each node's preorder number, [`UNVISITED`] or [`DONE`].
    number: Vec<u32>,
    /// The smallest number on the stack that each node is known to reach.
    low: Vec<u32>,
    next_number: u32,
    /// The visited nodes whose component is incomplete.
    stack: Vec<u32>,
    frames: Vec<Frame>,
    cyclic: Vec<Vec<u32>>,
}

/// One call of the recursive formulation.
struct Frame {
    node: u32,
    /// An index into the node's row.
    next_arc: u32,
}

const UNVISITED: u32 = u32::MAX;
/// The number of a node whose component is complete.
const DONE: u32 = UNVISITED - 1;

impl Tarjan {
    fn new(nodes: usize) -> Self {
        Self {
            number: vec![UNVISITED; nodes],
            low: vec![0; nodes],
            next_number: 0,
            stack: Vec::new(),
            frames: Vec::new(),
            cyclic: Vec::new(),
        }
    }

    fn visit(&mut self, graph: &Graph, root: u32) {
        if self.number[root as usize] != UNVISITED {
            return;
        }

        self.enter(root);
        while let Some(frame) = self.frames.last_mut() {
            let node = frame.node;
            if let Some(head) = graph.row(node).get(frame.next_arc as usize) {
                frame.next_arc += 1;
                match self.number[head.target as usize] {
                    UNVISITED => self.enter(head.target),
                    DONE => {}
                    number => self.lower(node, number),
                }
            } else {
                self.frames.pop();
                self.leave(graph, node);
            }
        }
    }

    fn enter(&mut self, node: u32) {
        self.number[node as usize] = self.next_number;
        self.low[node as usize] = self.next_number;
        self.next_number += 1;
        self.stack.push(node);
        self.frames.push(Frame { node, next_arc: 0 });
    }

    fn leave(&mut self, graph: &Graph, node: u32) {
        let low = self.low[node as usize];
        if let Some(parent) = self.frames.last() {
            self.lower(parent.node, low);
        }
        if low != self.number[node as usize] {
            return;
        }

        // The node reaches nothing below it on the stack, so it is the root of a component.
        let above = self.stack.iter().rev().take_while(|other| **other != node).count();
        let mut component = self.stack.split_off(self.stack.len() - above - 1);
        for &member in &component {
            self.number[member as usize] = DONE;
        }
        if component.len() > 1 || graph.out(node).any(|arc| arc.target == node) {
            component.sort_unstable();
            self.cyclic.push(component);
        }
    }

    fn lower(&mut self, node: u32, number: u32) {
        let low = &mut self.low[node as usize];
        *low = number.min(*low);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arcs(pairs: &[(u32, u32)]) -> Vec<Arc> {
        let arc = |(label, (source, target)): (usize, &(u32, u32))| Arc {
            source: *source,
            target: *target,
            label: label as u32,
        };
        pairs.iter().enumerate().map(arc).collect()
    }

    fn random(seed: &mut u64, bound: u32) -> u32 {
        *seed ^= *seed << 13;
        *seed ^= *seed >> 7;
        *seed ^= *seed << 17;
        (*seed % u64::from(bound)) as u32
    }

    #[test]
    fn topological_order_exists_only_without_cycle() {
        let input = arcs(&[(3, 1), (1, 0), (3, 0), (2, 0)]);
        let graph = Graph::new(4, &input);
        assert_eq!(graph.order(), Some(vec![2, 3, 1, 0]));
        assert_eq!(graph.out(3).collect::<Vec<_>>(), [input[0], input[2]]);
        assert!(graph.components().is_empty());

        assert_eq!(Graph::new(2, &arcs(&[(0, 1), (1, 0)])).order(), None);
    }

    #[test]
    #[should_panic = "unknown node"]
    fn arc_from_unknown_node_is_not_dropped() {
        Graph::new(2, &arcs(&[(2, 0)]));
    }

    #[test]
    fn self_loop_is_shortest_cycle() {
        let input = arcs(&[(0, 1), (1, 2), (2, 0), (2, 2), (3, 0)]);
        let graph = Graph::new(4, &input);
        assert_eq!(graph.components(), [[0, 1, 2]]);
        assert_eq!(graph.shortest_cycle(&[0, 1, 2], 100, |_| true), [input[3]]);

        let others = graph.shortest_cycle(&[0, 1, 2], 100, |arc| arc.source != arc.target);
        assert_eq!(others, [input[0], input[1], input[2]]);

        let path = graph.shortest_path(3, 2, |_| true);
        assert_eq!(path, Some(vec![input[4], input[0], input[1]]));
        assert_eq!(graph.nearest(0, |node| node == 3), None);
    }

    #[test]
    fn components_and_cycles_match_floyd_warshall() {
        let mut seed = 0x5eed_0001;
        let (mut cyclic, mut acyclic) = (0, 0);
        for _ in 0..4_000 {
            let nodes = 1 + random(&mut seed, 7);
            let count = random(&mut seed, 2 * nodes);
            let pairs: Vec<(u32, u32)> =
                (0..count).map(|_| (random(&mut seed, nodes), random(&mut seed, nodes))).collect();
            let graph = Graph::new(nodes as usize, &arcs(&pairs));

            // All-pairs shortest paths (Floyd-Warshall), with 100 for "unreachable".
            let mut distance = vec![vec![100; nodes as usize]; nodes as usize];
            for (source, target) in &pairs {
                distance[*source as usize][*target as usize] = 1;
            }
            for via in 0..nodes as usize {
                for from in 0..nodes as usize {
                    for to in 0..nodes as usize {
                        distance[from][to] =
                            distance[from][to].min(distance[from][via] + distance[via][to]);
                    }
                }
            }

            let components = graph.components();
            for node in 0..nodes {
                let is_mutually_reachable = |other_node: &u32| {
                    let (node, other_node) = (node as usize, *other_node as usize);
                    distance[node][other_node] + distance[other_node][node] < 100
                };
                let expected: Vec<u32> = (0..nodes).filter(is_mutually_reachable).collect();
                let found = components.iter().find(|component| component.contains(&node));
                assert_eq!(found.cloned().unwrap_or_default(), expected, "{pairs:?}");
            }
            assert_eq!(graph.order().is_some(), components.is_empty());

            for component in &components {
                let shortest =
                    component.iter().map(|node| distance[*node as usize][*node as usize]).min();
                let cycle = graph.shortest_cycle(component, 10_000, |_| true);
                assert_eq!(Some(cycle.len()), shortest, "{pairs:?}");
                for (arc, next) in cycle.iter().zip(cycle.iter().cycle().skip(1)) {
                    assert_eq!(arc.target, next.source);
                    assert_eq!(pairs[arc.label as usize], (arc.source, arc.target));
                }
            }

            if components.is_empty() {
                acyclic += 1;
            } else {
                cyclic += 1;
            }
        }

        assert!(cyclic > 1_000 && acyclic > 1_000, "{cyclic} {acyclic}");
    }

    #[test]
    fn long_cycle_does_not_overflow_stack() {
        let nodes = 1_000_000;
        let ring: Vec<Arc> = (0..nodes)
            .map(|node| Arc { source: node, target: (node + 1) % nodes, label: 0 })
            .collect();
        let graph = Graph::new(nodes as usize, &ring);

        let components = graph.components();
        assert_eq!(components.len(), 1);
        assert_eq!(graph.shortest_cycle(&components[0], 1_000, |_| true).len(), nodes as usize);

        let chain = Graph::new(nodes as usize, &ring[..ring.len() - 1]);
        assert_eq!(chain.order().map(|order| order.len()), Some(nodes as usize));
    }
}
