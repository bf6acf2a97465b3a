//! The prefixes of lists, through which a reader's causal past includes the writer of every element.
//!
//! An edge from each of those writers to each reader would take quadratic space. So each version of a
//! list, from the second on, is a node of its own, a *prefix*. Its predecessors are its last writer
//! and the previous version. The first version is represented by its writer.
//!
//! A prefix is not in the past of the next writer, who may have appended without seeing it.

use alloc::vec::Vec;

use super::access::{AccessSets, Read};
use super::arcs::{KINDS, READ, base_arcs};
use crate::transactions::facts::Rows;
use crate::transactions::graph::{Arc, Graph};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Prefix {
    key: u32,
    /// Its number among the nodes, which begin with the transactions.
    pub(super) node: u32,
    /// The node of the previous version.
    pub(super) previous: u32,
}

#[derive(Debug)]
pub(super) struct Prefixes {
    transactions_count: usize,
    /// The prefixes that end with the appends of each transaction, by ascending key.
    by_writer: Rows<Prefix>,
}

impl Prefixes {
    pub(super) fn new(transactions_count: usize, access: &AccessSets) -> Self {
        let mut all: Vec<(u32, Prefix)> = Vec::new();
        let versions = access.versions.iter().filter(|version| !version.is_beyond);
        for (node, version) in (transactions_count as u32..).zip(versions) {
            let previous = match all.last() {
                Some((_, shorter)) if shorter.key == version.key => shorter.node,
                _ => version.earlier,
            };
            all.push((version.later, Prefix { key: version.key, node, previous }));
        }

        // A history of registers needs no table.
        let rows_count = if all.is_empty() { 0 } else { transactions_count };
        let by_writer = Rows::group(rows_count, Prefix::default(), || all.iter().copied());
        Self { transactions_count, by_writer }
    }

    pub(super) const fn len(&self) -> usize {
        self.by_writer.items_count()
    }

    pub(super) fn ending_at(&self, writer: u32) -> &[Prefix] {
        self.by_writer.row(writer)
    }

    /// The node whose causal past this read observes: a prefix, or else its writer.
    pub(super) fn source(&self, read: Read) -> u32 {
        let prefixes = self.ending_at(read.writer);
        let index = prefixes.binary_search_by_key(&read.key, |prefix| prefix.key);
        index.map_or(read.writer, |index| prefixes[index].node)
    }

    /// The graph of session order, reads-from and the prefixes.
    pub(super) fn graph(&self, access: &AccessSets) -> Graph {
        let mut arcs = base_arcs(access);
        let mut add = |source, target, key: u32| {
            arcs.push(Arc { source, target, label: (key + 1).wrapping_mul(KINDS) | READ });
        };

        for transaction in access.included() {
            for &Prefix { key, node, previous } in self.ending_at(transaction) {
                add(transaction, node, key);
                add(previous, node, key);
            }
            for &read in access.reads.row(transaction) {
                let source = self.source(read);
                if source != read.writer {
                    add(source, transaction, read.key);
                }
            }
        }
        Graph::new(self.transactions_count + self.len(), &arcs)
    }
}

/// Removes the prefixes from a path between two transactions in [`Prefixes::graph`]. Each run of them
/// becomes one arc, from the writer of an element to its reader.
pub(super) fn contract(path: &mut Vec<Arc>, transactions_count: usize) {
    path.dedup_by(|next, arc| {
        let is_prefix = arc.target as usize >= transactions_count;
        if is_prefix {
            arc.target = next.target;
        }
        is_prefix
    });
}
