//! Staleness of a key with *ties*: consecutive operations of one process whose positions overlap,
//! because their timestamps are equal.
//!
//! The algorithm in [`super::zones`] ignores ties. Its lower bound remains valid, but its witness
//! may violate program order. In that case a backtracking search places single operations:
//!
//! - a read is placed as soon as its write and its predecessors are, since waiting never helps;
//! - a write may be placed only if the version k writes before it has no unplaced read;
//! - a prefix that includes all reads of its writes is never undone: it constrains nothing later.

use alloc::{boxed::Box, collections::BTreeSet, vec, vec::Vec};

use super::clusters::{Clusters, FUTURE};
use super::{StaleEvidence, Staleness};
use crate::history::OperationId;
use crate::indexed::IndexedMap;
use crate::order::Arrange;
use crate::transactions::{TransactionOutcome, Transactions};
use crate::verdict::Anomaly;

/// The search's step budget per operation, in addition to its share of the history's limit.
const STEPS_PER_OPERATION: usize = 256;

/// Corrects `found` if its order violates the program order of a tie.
///
/// # Errors
/// The anomaly, if program order forces a read to precede the write of its value.
pub(super) fn correct(
    history: &Transactions,
    clusters: &Clusters,
    found: &mut Staleness,
    steps_left: &mut usize,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<(), Box<Anomaly>> {
    if super::verify::keeps_ties(history, &found.order).is_ok() {
        return Ok(());
    }

    let nodes = nodes(history, clusters);
    let mut search = Search::new(&nodes, clusters);
    while let Some(write) = search.place_reads().pop() {
        search.place(write);
    }
    if let Some(operations) = search.cycle() {
        let anomaly = Anomaly { rule: FUTURE, operations, edges: Vec::new(), is_minimal: false };
        return Err(Box::new(anomaly));
    }
    (found.upper, found.order) = search.witness();

    let mut k = found.lower;
    while k < found.upper && keep_going() {
        let mut search = Search::new(&nodes, clusters);
        let own_steps = nodes.len().saturating_mul(STEPS_PER_OPERATION);
        match search.run(k, own_steps.saturating_add(*steps_left / 8), keep_going) {
            Outcome::Order => (found.upper, found.order) = search.witness(),
            Outcome::NoOrder => {
                let mut operations: Vec<_> = search.ends.iter().map(|it| nodes[it.1].id).collect();
                operations.sort_unstable();
                found.evidence = Some(StaleEvidence::NoOrder { operations });
                k += 1;
                found.lower = k;
            }
            Outcome::GaveUp => k *= 2,
        }
        *steps_left = steps_left.saturating_sub(search.steps.saturating_sub(own_steps));
    }
    Ok(())
}

/// An operation of the key.
struct Node {
    id: OperationId,
    cluster: usize,
    is_write: bool,
    call: u64,
    end: u64,
    /// The node's direct predecessor in a tie. `next` holds its direct successors.
    previous: Option<usize>,
    next: Vec<usize>,
}

/// The operations of the clusters, sorted by call.
fn nodes(history: &Transactions, clusters: &Clusters) -> Vec<Node> {
    let headers = history.headers();
    let mut members: Vec<_> = clusters.members().collect();
    members.arrange_by_key(|(id, _)| headers[id.0].call.position);

    let mut nodes: Vec<Node> = Vec::with_capacity(members.len());
    let mut last: IndexedMap<u32, usize> = IndexedMap::new();
    for (index, (id, cluster)) in members.into_iter().enumerate() {
        let header = &headers[id.0];
        let previous = last.get(&header.session).copied();
        let previous = previous.filter(|it| history.is_tie(&headers[nodes[*it].id.0], header));
        if let Some(previous) = previous {
            nodes[previous].next.push(index);
        }

        let is_committed = header.outcome == TransactionOutcome::Committed;
        if is_committed {
            last.insert(header.session, index);
        }
        nodes.push(Node {
            id,
            cluster,
            is_write: clusters.clusters[cluster].write_id() == Some(id),
            call: header.call.position,
            end: if is_committed { header.end_position } else { u64::MAX },
            previous,
            next: Vec::new(),
        });
    }
    nodes
}

enum Outcome {
    Order,
    /// The unplaced operations have no k-atomic order.
    NoOrder,
    GaveUp,
}

struct Search<'a> {
    nodes: &'a [Node],
    clusters: &'a Clusters,
    order: Vec<usize>,
    /// The unplaced nodes, by end.
    ends: BTreeSet<(u64, usize)>,
    /// The unplaced nodes that have no unplaced predecessor in a tie.
    heads: BTreeSet<usize>,
    /// The clusters whose write is placed, in order, and the index of each cluster among them.
    versions: Vec<usize>,
    version_of: Vec<Option<usize>>,
    /// The number of unplaced reads of each cluster.
    unread: Vec<usize>,
    steps: usize,
}

impl<'a> Search<'a> {
    fn new(nodes: &'a [Node], clusters: &'a Clusters) -> Self {
        let count = clusters.clusters.len();
        let initial = clusters.clusters.iter().position(|it| it.write_id().is_none());
        let mut unread = vec![0; count];
        for read in nodes.iter().filter(|node| !node.is_write) {
            unread[read.cluster] += 1;
        }

        Self {
            nodes,
            clusters,
            order: Vec::new(),
            ends: nodes.iter().map(|node| node.end).zip(0..).collect(),
            heads: (0..nodes.len()).filter(|index| nodes[*index].previous.is_none()).collect(),
            versions: initial.into_iter().collect(),
            version_of: (0..count).map(|cluster| (Some(cluster) == initial).then_some(0)).collect(),
            unread,
            steps: 0,
        }
    }

    fn run(&mut self, k: usize, steps_max: usize, keep_going: &mut dyn FnMut() -> bool) -> Outcome {
        // The untried writes, each with the length of the order that it continues.
        let mut choices: Vec<(usize, usize)> = Vec::new();
        let mut settled = 0;
        while self.steps < steps_max && keep_going() {
            let writes = self.place_reads();
            if self.ends.is_empty() {
                return Outcome::Order;
            }

            let is_read = |cluster: &usize| self.unread[*cluster] == 0;
            if self.versions.iter().rev().take(k).all(is_read) {
                choices.clear();
                settled = self.order.len();
            }
            if self.versions.iter().rev().nth(k - 1).is_none_or(is_read) {
                choices.extend(writes.into_iter().map(|write| (self.order.len(), write)));
            }

            let Some((length, write)) = choices.pop() else {
                self.truncate(settled);
                return Outcome::NoOrder;
            };
            self.truncate(length);
            self.place(write);
        }
        Outcome::GaveUp
    }

    /// Places every read that may be next. Returns the writes that may follow, the best last.
    fn place_reads(&mut self) -> Vec<usize> {
        let nodes = self.nodes;
        loop {
            let first_end = self.ends.first().map_or(0, |(end, _)| *end);
            let ready = self.heads.iter().take_while(|index| nodes[**index].call <= first_end);
            let (mut writes, mut reads): (Vec<usize>, Vec<usize>) =
                ready.partition(|index| nodes[**index].is_write);
            self.steps = self.steps.saturating_add(writes.len() + reads.len());

            reads.retain(|read| self.version_of[nodes[*read].cluster].is_some());
            if reads.is_empty() {
                let last_call =
                    |write: &usize| self.clusters.clusters[nodes[*write].cluster].last_call;
                writes.arrange_by_key(|write| core::cmp::Reverse(last_call(write)));
                return writes;
            }
            for read in reads {
                self.place(read);
            }
        }
    }

    fn place(&mut self, index: usize) {
        let node = &self.nodes[index];
        self.order.push(index);
        self.ends.remove(&(node.end, index));
        self.heads.remove(&index);
        self.heads.extend(&node.next);
        if node.is_write {
            self.version_of[node.cluster] = Some(self.versions.len());
            self.versions.push(node.cluster);
        } else {
            self.unread[node.cluster] -= 1;
        }
    }

    fn truncate(&mut self, length: usize) {
        for index in self.order.drain(length..).rev() {
            let node = &self.nodes[index];
            self.ends.insert((node.end, index));
            self.heads.insert(index);
            for next in &node.next {
                self.heads.remove(next);
            }
            if node.is_write {
                self.version_of[node.cluster] = None;
                self.versions.pop();
            } else {
                self.unread[node.cluster] += 1;
            }
        }
    }

    /// The staleness of the order, and its operations.
    fn witness(&self) -> (usize, Vec<OperationId>) {
        let order = self.order.iter().map(|index| &self.nodes[*index]);
        let mut latest = 0;
        let mut k = 1;
        for version in order.clone().filter_map(|node| self.version_of[node.cluster]) {
            latest = latest.max(version);
            k = k.max(latest - version + 1);
        }
        (k, order.map(|node| node.id).collect())
    }

    /// Operations that wait for each other, once no more can be placed. `None` if all are placed.
    fn cycle(&self) -> Option<Vec<OperationId>> {
        let (first_end, first) = *self.ends.first()?;
        let mut writes = vec![0; self.unread.len()];
        for (index, node) in self.nodes.iter().enumerate().filter(|(_, node)| node.is_write) {
            writes[node.cluster] = index;
        }

        let mut path = Vec::new();
        let mut visited = IndexedMap::new();
        let mut index = first;
        loop {
            if let Some(start) = visited.insert(index, path.len()) {
                let mut cycle: Vec<OperationId> = path.split_off(start);
                cycle.sort_unstable();
                return Some(cycle);
            }
            let node = &self.nodes[index];
            path.push(node.id);
            index = match node.previous {
                _ if first_end < node.call => first,
                Some(previous) if !self.heads.contains(&index) => previous,
                _ => writes[node.cluster],
            };
        }
    }
}
