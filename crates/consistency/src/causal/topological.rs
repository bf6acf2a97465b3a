//! Topological sort of the operation graph, with additional edges.

use alloc::{collections::BinaryHeap, vec, vec::Vec};
use core::cmp::Reverse;

use super::conflict::Conflict;
use super::graph::Graph;
use super::order::{Chains, NONE, Poller};
use crate::verdict::UnknownReason;

/// The outcome of a sort that was not cancelled.
pub(super) enum Sorted {
    Order(Vec<u32>),
    /// The graph has a cycle. `walked` counts the nodes of each chain that could be sorted.
    Cyclic {
        walked: Vec<u32>,
    },
}

/// Sorts all nodes topologically, in O(n log n). The order respects the chains, the reads-from
/// edges into the nodes that `is_kept` accepts, and `edges` (sorted by the newer node). Ties go to
/// the node of least `rank`.
pub(super) fn topological_sort(
    graph: &Graph,
    edges: &[Conflict],
    rank: impl Fn(u32) -> u32,
    is_kept: impl Fn(u32) -> bool,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Sorted, UnknownReason> {
    let nodes = graph.nodes_count();
    let sources = |node: u32| [graph.writer(node).filter(|_| is_kept(node)), graph.parent(node)];

    let mut in_degree = vec![0_u32; nodes];
    let mut successors = Successors::new(nodes);
    for node in 0..nodes as u32 {
        let before = sources(node).into_iter().flatten().chain(graph.previous(node));
        in_degree[node as usize] = before.count() as u32;
        for source in sources(node).into_iter().flatten() {
            successors.count(source);
        }
    }
    for edge in edges {
        successors.count(edge.older);
        in_degree[edge.newer as usize] += 1;
    }

    successors.allocate();
    for node in 0..nodes as u32 {
        for source in sources(node).into_iter().flatten() {
            successors.add(source, node);
        }
    }
    for edge in edges {
        successors.add(edge.older, edge.newer);
    }

    // Kahn's algorithm.
    let mut ready: BinaryHeap<_> = (0..nodes as u32)
        .filter(|node| in_degree[*node as usize] == 0)
        .map(|node| Reverse((rank(node), node)))
        .collect();
    let mut order = Vec::with_capacity(nodes);
    let mut poller = Poller::default();
    while let Some(Reverse((_, node))) = ready.pop() {
        poller.step(keep_going)?;
        order.push(node);
        let next = graph.next(node);
        for successor in successors.of(node).iter().copied().chain(next) {
            let in_degree = &mut in_degree[successor as usize];
            *in_degree -= 1;
            if *in_degree == 0 {
                ready.push(Reverse((rank(successor), successor)));
            }
        }
    }
    if order.len() == nodes {
        return Ok(Sorted::Order(order));
    }

    let mut walked = vec![0_u32; graph.chains_count()];
    for node in order {
        let (chain, position) = graph.position(node);
        let walked = &mut walked[chain as usize];
        *walked = position.max(*walked);
    }
    Ok(Sorted::Cyclic { walked })
}

/// The successors of each node, in one array.
struct Successors {
    first: Vec<u32>,
    all: Vec<u32>,
}

impl Successors {
    fn new(nodes: usize) -> Self {
        Self { first: vec![0; nodes.saturating_add(1)], all: Vec::new() }
    }

    fn count(&mut self, node: u32) {
        self.first[node as usize] += 1;
    }

    /// Allocates the array once all edges are counted. `first` then holds the end offset of each
    /// node's successors, and `add` decrements it.
    fn allocate(&mut self) {
        let mut total = 0_u32;
        for slot in &mut self.first {
            total = total.saturating_add(*slot);
            *slot = total;
        }
        self.all = vec![NONE; total as usize];
    }

    fn add(&mut self, node: u32, successor: u32) {
        let first = &mut self.first[node as usize];
        *first -= 1;
        self.all[*first as usize] = successor;
    }

    fn of(&self, node: u32) -> &[u32] {
        let first = self.first[node as usize];
        let end = self.first[node as usize + 1];
        &self.all[first as usize..end as usize]
    }
}
