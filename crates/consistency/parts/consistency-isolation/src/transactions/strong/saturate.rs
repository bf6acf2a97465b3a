//! Saturation (Biswas and Enea 2019): derives the ordering constraints between the writers of
//! *open* keys, whose version order is unknown, up to a fixed point.
//!
//! For a read of x from w1 and another writer w2 of x:
//! 1. when w2 is in the reader's snapshot, w2's version is older than w1's;
//! 2. when w2's version is newer than w1's, the reader missed w2.
//!
//! Versions of x follow the order of commits, so w2's is known to be newer when w1's commit is
//! before w2's. Under snapshot isolation two writers of a key do not overlap: if w1 starts before
//! w2 commits, then w1 commits before w2 starts.
//!
//! Transactions are partitioned into totally ordered *chains*, mostly sessions. For each node and
//! chain, the known order is stored as two indices: the end of the prefix that commits before the
//! node, and the start of the suffix that commits after it. In each chain only the last earlier
//! writer and the first later one matter. Memory and the time per round are O(nodes x chains).

use alloc::{vec, vec::Vec};

use super::{
    constraints::{Constraints, is_snapshot_isolation},
    open::{Chains, OpenKeys},
    step::{ExtraOrder, Forced, Kind},
};
use crate::transactions::{
    budget::{STRIDE, Stop, poll},
    facts::{Facts, NONE},
    graph::Graph,
};

/// The result of saturation.
#[derive(Debug)]
pub(crate) enum Saturated {
    /// A fixed point was reached. The constraints contain all derived arcs, and are acyclic.
    Yes,
    /// The constraints have a cycle.
    Cyclic,
    /// Saturation would exceed the memory limit.
    TooLarge,
}

pub(crate) fn saturate(
    facts: &Facts<'_>,
    constraints: &mut Constraints<'_, '_>,
    open: &OpenKeys,
    chains: &Chains,
    bytes_max: usize,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Saturated, Stop> {
    let width = chains.members.len();
    let cells = width.saturating_mul(constraints.nodes_count());
    if cells.saturating_mul(8) > bytes_max {
        return Ok(Saturated::TooLarge);
    }

    let mut saturation = Saturation {
        facts,
        chains,
        open,
        width,
        before: vec![0; cells],
        after: vec![NONE; cells],
        locations: Vec::new(),
        runs: Vec::new(),
        steps: 0,
    };

    loop {
        let graph = constraints.graph();
        let Some(order) = graph.order() else {
            return Ok(Saturated::Cyclic);
        };
        saturation.transitive_closure(constraints, &graph, &order, keep_going)?;
        if !saturation.round(constraints, keep_going)? {
            return Ok(Saturated::Yes);
        }
    }
}

struct Saturation<'s, 'a> {
    facts: &'s Facts<'a>,
    chains: &'s Chains,
    open: &'s OpenKeys,
    width: usize,
    /// For each node and chain, the number of the chain's commits that are certainly before the
    /// node or are the node.
    before: Vec<u32>,
    /// For each node and chain, the first index in the chain whose commit is certainly after the
    /// node or is the node.
    after: Vec<u32>,
    /// The writers of the current key, sorted by chain and index in the chain.
    locations: Vec<(u32, u32, u32)>,
    /// The range of each chain in `locations`.
    runs: Vec<(usize, usize)>,
    /// The number of runs visited since the last call of `keep_going`.
    steps: usize,
}

impl Saturation<'_, '_> {
    fn transitive_closure(
        &mut self,
        constraints: &Constraints<'_, '_>,
        graph: &Graph,
        order: &[u32],
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), Stop> {
        let nodes = constraints.nodes;
        let own = |node: u32| {
            let transaction = nodes.transaction(node).filter(|_| nodes.is_commit(node))?;
            self.chains.locations.get(transaction as usize).copied()
        };

        for (done, node) in order.iter().enumerate() {
            poll(done, keep_going)?;
            if let Some((chain, position)) = own(*node).filter(|(chain, _)| *chain != NONE) {
                let cell = cell(self.width, *node, chain);
                self.before[cell] = self.before[cell].max(position.saturating_add(1));
            }
            for arc in graph.out(*node) {
                merge(&mut self.before, self.width, arc.target, *node, u32::max);
            }
        }

        for (done, node) in order.iter().rev().enumerate() {
            poll(done, keep_going)?;
            for arc in graph.out(*node) {
                merge(&mut self.after, self.width, *node, arc.target, u32::min);
            }
            if let Some((chain, position)) = own(*node).filter(|(chain, _)| *chain != NONE) {
                let cell = cell(self.width, *node, chain);
                self.after[cell] = self.after[cell].min(position);
            }
        }
        Ok(())
    }

    /// Adds the arcs that the rules imply. Returns whether any was added.
    fn round(
        &mut self,
        constraints: &mut Constraints<'_, '_>,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<bool, Stop> {
        let arcs_before = constraints.arcs.len();
        for (done, key) in self.open.keys.iter().enumerate() {
            poll(done, keep_going)?;
            self.index(*key);
            self.key(constraints, *key, keep_going)?;
        }
        Ok(constraints.arcs.len() > arcs_before)
    }

    fn index(&mut self, key: u32) {
        self.locations.clear();
        for writer in self.facts.unordered(key) {
            let (chain, position) = self.chains.locations[*writer as usize];
            self.locations.push((chain, position, *writer));
        }
        self.locations.sort_unstable();

        self.runs.clear();
        let mut begin = 0_usize;
        for run in self.locations.chunk_by(|left, right| left.0 == right.0) {
            let end = begin.saturating_add(run.len());
            self.runs.push((begin, end));
            begin = end;
        }
    }

    /// Charges one pass over all runs to the budget.
    fn spend(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Result<(), Stop> {
        self.steps = self.steps.saturating_add(self.runs.len()).saturating_add(1);
        if self.steps >= STRIDE {
            self.steps = 0;
            return poll(0, keep_going);
        }
        Ok(())
    }

    fn key(
        &mut self,
        constraints: &mut Constraints<'_, '_>,
        key: u32,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), Stop> {
        let facts = self.facts;
        let nodes = constraints.nodes;
        let writers = facts.writers(key);
        let is_list = facts.is_list(key);

        if is_snapshot_isolation(nodes.level()) {
            for writer in facts.unordered(key) {
                self.spend(keep_going)?;
                // Writers do not overlap: if one starts before another commits, it also commits
                // before the other starts.
                for later in self.firsts_after(nodes.start(*writer), *writer) {
                    let cause =
                        Cause { from: nodes.start(*writer), to: nodes.commit(later), reader: NONE };
                    self.add_ww(constraints, *writer, nodes.start(later), key, cause);
                }
            }
        }

        if is_list {
            return Ok(());
        }

        for read in facts.reads.row(key) {
            self.spend(keep_going)?;
            let Some(writer) = writers.get(read.version as usize).copied() else {
                continue;
            };

            let (start, replaced) = (nodes.start(read.reader), nodes.overwriting(writer));
            for later in self.firsts_after(nodes.commit(writer), writer) {
                let cause = Cause {
                    from: nodes.commit(writer),
                    to: nodes.commit(later),
                    reader: read.reader,
                };
                self.add_rw(constraints, read.reader, later, key, cause);
            }

            for earlier in self.lasts_before(start, read.reader, writer) {
                let cause = Cause { from: nodes.commit(earlier), to: start, reader: read.reader };
                self.add_ww(constraints, earlier, replaced, key, cause);
            }
        }
        Ok(())
    }

    /// For each chain, the first writer of the current key that commits after this node, other than
    /// `except`.
    fn firsts_after(&self, node: u32, except: u32) -> impl Iterator<Item = u32> {
        self.runs().filter_map(move |run| {
            let (chain, ..) = run.first()?;
            let from = self.after.get(cell(self.width, node, *chain)).copied()?;
            let first = run.partition_point(|(_, position, _)| *position < from);
            let mut rest = run.get(first..)?.iter().map(|(.., writer)| *writer);
            rest.find(|writer| *writer != except)
        })
    }

    /// For each chain, the last writer of the current key that commits before this node, other than
    /// `reader` and `source`.
    fn lasts_before(&self, node: u32, reader: u32, source: u32) -> impl Iterator<Item = u32> {
        self.runs().filter_map(move |run| {
            let (chain, ..) = run.first()?;
            let below = self.before.get(cell(self.width, node, *chain)).copied()?;
            let end = run.partition_point(|(_, position, _)| *position < below);
            let mut rest = run.get(..end)?.iter().rev().map(|(.., writer)| *writer);
            rest.find(|writer| *writer != reader && *writer != source)
        })
    }

    /// The key's writers, chain by chain.
    fn runs(&self) -> impl Iterator<Item = &[(u32, u32, u32)]> {
        let runs = self.runs.iter();
        runs.filter_map(|(begin, end)| self.locations.get(*begin..*end))
    }

    /// Orders the source's commit before the target node.
    fn add_ww(
        &self,
        constraints: &mut Constraints<'_, '_>,
        source: u32,
        target: u32,
        key: u32,
        cause: Cause,
    ) {
        if !self.is_before(source, target) {
            let commit = constraints.nodes.commit(source);
            record_cause(constraints, cause);
            constraints.arc(commit, target, Kind::Overwrites, key);
        }
    }

    /// Orders the reader's start before the writer's commit. Under snapshot isolation, a reader
    /// that also writes the key must commit before the writer starts.
    fn add_rw(
        &self,
        constraints: &mut Constraints<'_, '_>,
        reader: u32,
        writer: u32,
        key: u32,
        cause: Cause,
    ) {
        let nodes = constraints.nodes;
        if reader == writer {
            return;
        }

        let writes = self.facts.unordered(key).binary_search(&reader).is_ok();
        let (source, target) = if writes && is_snapshot_isolation(nodes.level()) {
            (nodes.commit(reader), nodes.start(writer))
        } else {
            (nodes.start(reader), nodes.commit(writer))
        };

        let is_known = if nodes.is_commit(source) {
            self.is_before(reader, target)
        } else {
            self.is_after(writer, source)
        };
        if !is_known {
            record_cause(constraints, cause);
            constraints.arc(source, target, Kind::Misses, key);
        }
    }

    /// Whether the transaction's commit is certainly before this node.
    fn is_before(&self, transaction: u32, node: u32) -> bool {
        let location = self.chains.locations.get(transaction as usize);
        location.is_none_or(|(chain, position)| {
            let below = self.before.get(cell(self.width, node, *chain));
            below.is_none_or(|below| *below > *position)
        })
    }

    /// Whether the transaction's commit is certainly after this node.
    fn is_after(&self, transaction: u32, node: u32) -> bool {
        let location = self.chains.locations.get(transaction as usize);
        location.is_none_or(|(chain, position)| {
            let from = self.after.get(cell(self.width, node, *chain));
            from.is_none_or(|from| *from <= *position)
        })
    }
}

/// The reason for an arc that is about to be added.
#[derive(Clone, Copy, Debug)]
struct Cause {
    from: u32,
    to: u32,
    reader: u32,
}

fn record_cause(constraints: &mut Constraints<'_, '_>, cause: Cause) {
    constraints.forced.push(Forced {
        arc: constraints.arcs.len() as u32,
        from: cause.from,
        to: cause.to,
        reader: cause.reader,
        extra_order: ExtraOrder::RealTime,
        needs_rw: true,
    });
}

const fn cell(width: usize, node: u32, chain: u32) -> usize {
    (node as usize).saturating_mul(width).saturating_add(chain as usize)
}

fn merge(table: &mut [u32], width: usize, into: u32, from: u32, combine: fn(u32, u32) -> u32) {
    let (into, from) = (cell(width, into, 0), cell(width, from, 0));
    for chain in 0..width {
        let known = table.get(from.saturating_add(chain)).copied();
        let slot = table.get_mut(into.saturating_add(chain));
        if let (Some(known), Some(slot)) = (known, slot) {
            *slot = combine(*slot, known);
        }
    }
}
