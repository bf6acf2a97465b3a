//! Topological sort of the operation graph, with additional edges.

use alloc::{collections::BinaryHeap, vec, vec::Vec};
use core::cmp::Reverse;

use super::conflict::Conflict;
use super::graph::Graph;
use super::order::{Chains, NONE, Poller};
use crate::verdict::UnknownReason;

/// Sorts all nodes topologically, in O(n log n). The order respects the chains, the reads-from
/// edges into the nodes that `is_kept` accepts, and `edges` (sorted by the newer node). Ties go to
/// the node of least `rank`. If there is a cycle, the inner error holds the number of sorted nodes
/// in each chain.
pub(super) fn topological_sort(
    graph: &Graph,
    edges: &[Conflict],
    rank: impl Fn(u32) -> u32,
    is_kept: impl Fn(u32) -> bool,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Result<Vec<u32>, Vec<u32>>, UnknownReason> {
    let nodes = graph.nodes_count();
    let sources = |node: u32| [graph.writer(node).filter(|_| is_kept(node)), graph.parent(node)];

    let mut in_degree = vec![0_u32; nodes];
    let mut successors = Successors::new(nodes);
    for node in 0..nodes as u32 {
        let before = sources(node).into_iter().flatten().chain(graph.previous(node));
        if let Some(in_degree) = in_degree.get_mut(node as usize) {
            *in_degree = before.count() as u32;
        }
        for source in sources(node) {
            successors.count(source);
        }
    }
    for edge in edges {
        successors.count(Some(edge.older));
        if let Some(in_degree) = in_degree.get_mut(edge.newer as usize) {
            *in_degree = in_degree.saturating_add(1);
        }
    }

    successors.allocate();
    for node in 0..nodes as u32 {
        for source in sources(node) {
            successors.add(source, node);
        }
    }
    for edge in edges {
        successors.add(Some(edge.older), edge.newer);
    }

    // Kahn's algorithm.
    let mut ready: BinaryHeap<_> = (0..nodes as u32)
        .filter(|node| in_degree.get(*node as usize) == Some(&0))
        .map(|node| Reverse((rank(node), node)))
        .collect();
    let mut order = Vec::with_capacity(nodes);
    let mut poller = Poller::default();
    while let Some(Reverse((_, node))) = ready.pop() {
        poller.step(keep_going)?;
        order.push(node);
        let next = graph.next(node);
        for successor in successors.of(node).iter().copied().chain(next) {
            if let Some(in_degree) = in_degree.get_mut(successor as usize) {
                *in_degree = in_degree.saturating_sub(1);
                if *in_degree == 0 {
                    ready.push(Reverse((rank(successor), successor)));
                }
            }
        }
    }
    if order.len() == nodes {
        return Ok(Ok(order));
    }

    let mut walked = vec![0_u32; graph.chains_count()];
    for node in order {
        let (chain, position) = graph.position(node);
        if let Some(walked) = walked.get_mut(chain as usize) {
            *walked = position.max(*walked);
        }
    }
    Ok(Err(walked))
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

    fn count(&mut self, node: Option<u32>) {
        let slot = node.and_then(|node| self.first.get_mut(node as usize));
        if let Some(count) = slot {
            *count = count.saturating_add(1);
        }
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

    fn add(&mut self, node: Option<u32>, successor: u32) {
        let slot = node.and_then(|node| self.first.get_mut(node as usize));
        if let Some(first) = slot {
            *first = first.saturating_sub(1);
            if let Some(entry) = self.all.get_mut(*first as usize) {
                *entry = successor;
            }
        }
    }

    fn of(&self, node: u32) -> &[u32] {
        let node = node as usize;
        let first = self.first.get(node).copied().unwrap_or(0);
        let end = self.first.get(node.saturating_add(1)).copied();
        let end = end.unwrap_or(first);
        self.all.get(first as usize..end as usize).unwrap_or_default()
    }
}
