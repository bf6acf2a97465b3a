//! Checkers for causal consistency (CC) and causal convergence (CCv).
//!
//! *Causality* is the transitive closure of the order of each session and of reads-from. A history
//! of distinct writes is CC exactly when it shows none of these (Bouajjani et al. 2017, section 5):
//! - *CyclicCO*: causality has a cycle;
//! - *WriteCOInitRead*: a read returns "never written", and a write of its key is before the read;
//! - *ThinAirRead*: a read returns a value that no operation wrote;
//! - *WriteCORead*: of two writes of a key, w before v before a read, the read sees w.
//!
//! It is CCv exactly when it also does not show
//! - *CyclicCF*: causality and conflicts together have a cycle. A write w *conflicts* before v when
//!   both write one key and w is before a read that sees v; then v must follow w in the common
//!   order of writes.
//!
//! One walk finds all of them. For each write w the walk keeps the writes that *cover* it: writes v
//! of the same key that follow w with no other write of the key in between. A write w is
//! overwritten in a causal past exactly when that past contains a write that covers w. (If the past
//! contains v, and w precedes v, then some cover of w is v or precedes v.)
//!
//! A newly walked write covers the last write of its key in each chain of its past, unless that
//! write is overwritten in this past. "Never written" is covered by the writes that cover nothing
//! else. All predecessors of a node are walked first, so covers are known when they are needed.
//!
//! The walk keeps only conflicts from writes that are not overwritten in the reader's past. The
//! others follow from these. It also leaves out a conflict whose older write was walked more than a
//! *margin* of writes of the key before the newer one. If the resulting order reverses any two
//! writes that are so far apart, the walk is repeated with a wider margin. Covers are kept only for
//! the versions that may still be queried ([`super::watched`]).
//!
//! Time is O(n · k) for k sessions that write the same key. Memory is O(n) and the clocks of the
//! walk.

use alloc::vec::Vec;
use core::ops::ControlFlow;

use super::conflict::{Conflict, compact};
use super::covers::{Covers, KeyIndex, NodeIndex, VersionIndex};
use super::graph::{Graph, INITIAL};
use super::order::{Chains, Past, Stopped, walk};
use super::topological::{Sorted, topological_sort};
use super::violation::{
    CheckResult, Link, LinkKind, Violation, causal_path, causes, shortest_cycle, stuck_cycle,
};
use super::watched::{Watch, Watched};
use super::{Certificate, rules};
use crate::Limits;
use crate::verdict::UnknownReason;

/// The initial margin is one write per this many nodes, up to a maximum.
const NODES_PER_MARGIN: usize = 64;
const FIRST_MARGIN_MAX: usize = 32;

/// Checks CC, or CCv if `is_convergent` is set.
pub(super) fn check(
    graph: &Graph,
    is_convergent: bool,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<CheckResult<Certificate>, UnknownReason> {
    let first_margin = (graph.nodes_count() / NODES_PER_MARGIN).min(FIRST_MARGIN_MAX);
    let mut margin = if is_convergent { first_margin as u32 } else { 0 };
    loop {
        let mut versions = Versions::new(graph, is_convergent, margin, limits.bytes_max);
        let walked =
            walk(graph, limits.bytes_max, keep_going, &mut |node, past| versions.visit(node, past));
        let order = match (walked, versions.found) {
            (Ok(order), _) => order,
            (Err(Stopped::Unknown(reason)), _) => return Err(reason),
            (Err(Stopped::Cycle(walked)), _) => return Ok(Err(cyclic_causality(graph, &walked))),
            (Err(Stopped::ByVisitor), Some(stale)) => return Ok(Err(stale.violation(graph))),
            (Err(Stopped::ByVisitor), None) => return Err(UnknownReason::MemoryBound),
        };
        if !is_convergent {
            return Ok(Ok(Certificate::order(graph, &order)));
        }

        let mut conflicts = versions.conflicts;
        compact(&mut conflicts);
        let order = match topological_sort(graph, &conflicts, |_| 0, |_| true, keep_going)? {
            Sorted::Order(order) => order,
            Sorted::Cyclic { walked } => {
                return Ok(Err(cyclic_conflicts(graph, &conflicts, &walked)));
            }
        };

        // Conflicts beyond the margin were omitted, so the order is valid only if it stays within
        // it.
        let reversal = versions.covers.widest_reversal(graph, &order);
        if reversal <= margin {
            return Ok(Ok(Certificate::order(graph, &order)));
        }
        margin = reversal.saturating_mul(2);
    }
}

fn cyclic_causality(graph: &Graph, walked: &[u32]) -> Violation {
    let mut incoming = |node: NodeIndex, into: &mut Vec<(u32, LinkKind)>| causes(graph, node, into);
    let cycle = stuck_cycle(graph, walked, &mut incoming);
    Violation::new(rules::CYCLIC_CO, shortest_cycle(graph, cycle, &mut incoming))
}

fn cyclic_conflicts(graph: &Graph, conflicts: &[Conflict], walked: &[u32]) -> Violation {
    let mut incoming = |node: NodeIndex, into: &mut Vec<(u32, LinkKind)>| {
        causes(graph, node, into);
        let first = conflicts.partition_point(|it| it.newer < node);
        let all = conflicts[first..].iter();
        let own = all.take_while(|it| it.newer == node);
        into.extend(own.map(|it| (it.older, LinkKind::Arbitrated(it.reader))));
    };

    let cycle = stuck_cycle(graph, walked, &mut incoming);
    let links = shortest_cycle(graph, cycle, &mut incoming);

    // The support also needs the causal path behind each conflict edge.
    let mut violation = Violation::new(rules::CYCLIC_CF, links.clone());
    for link in links {
        if let LinkKind::Arbitrated(reader) = link.kind
            && let Some(links) = causal_path(graph, link.source, reader)
        {
            violation.extend_support(links.iter().flat_map(|it| [it.source, it.target]));
        }
    }
    violation
}

/// A read of an overwritten version, and the version that overwrites it.
struct StaleRead {
    reader: NodeIndex,
    missed: NodeIndex,
}

impl StaleRead {
    fn violation(&self, graph: &Graph) -> Violation {
        let seen = graph.writer(self.reader);
        let mut links = Vec::new();
        if let Some(seen) = seen {
            links.extend(causal_path(graph, seen, self.missed).unwrap_or_default());
        }
        links.extend(causal_path(graph, self.missed, self.reader).unwrap_or_default());
        links.push(Link { source: self.reader, target: self.missed, kind: LinkKind::Misses });
        let rule = match seen {
            Some(_) => rules::WRITE_CO_READ,
            None => rules::WRITE_CO_INIT_READ,
        };
        let mut violation = Violation::new(rule, links);
        violation.extend_support(seen);
        violation
    }
}

/// The results of one walk.
struct Versions<'a> {
    graph: &'a Graph,
    covers: Covers,
    watched: Watched,
    margin: u32,
    latest: Vec<VersionIndex>,
    conflicts: Vec<Conflict>,
    /// The number of conflicts at which they are sorted and duplicates removed.
    conflicts_max: usize,
    is_convergent: bool,
    found: Option<StaleRead>,
    bytes_max: usize,
}

impl<'a> Versions<'a> {
    fn new(graph: &'a Graph, is_convergent: bool, margin: u32, bytes_max: usize) -> Self {
        Self {
            graph,
            covers: Covers::new(graph),
            watched: Watched::new(graph),
            margin,
            latest: Vec::new(),
            conflicts: Vec::new(),
            conflicts_max: 1024,
            is_convergent,
            found: None,
            bytes_max,
        }
    }

    /// Ends the walk on a violation, or at the memory limit.
    fn visit(&mut self, node: NodeIndex, past: Past<'_>) -> ControlFlow<()> {
        let graph = self.graph;
        if let Some((key, source)) = graph.read(node) {
            let version = graph.version(key, source);
            let cover = self.covers.cover_in(version, |chain| past.known(chain));
            if let Some((chain, position)) = cover {
                let missed = graph.chain(chain)[position as usize - 1];
                self.found = Some(StaleRead { reader: node, missed });
                return ControlFlow::Break(());
            }

            if self.is_convergent && source != INITIAL {
                self.conflict(node, key, source, past);
            }
            self.watched.release(key, version);
        }

        if let Some(key) = graph.written(node) {
            self.covers.cover_watched(graph, node, key, past, &self.watched);
            let (chain, position) = graph.position(node);
            self.watched.add(key, Watch { version: graph.version(key, node), chain, position });
            if let Some(old) = self.covers.walked(graph, key).iter().rev().nth(self.margin as usize)
            {
                self.watched.release(key, old.version);
            }
        }

        let conflicts = self.conflicts.len().saturating_mul(size_of::<Conflict>());
        if conflicts.saturating_add(self.covers.bytes() + self.watched.bytes()) > self.bytes_max {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }

    fn conflict(&mut self, reader: NodeIndex, key: KeyIndex, source: NodeIndex, past: Past<'_>) {
        let mut latest = core::mem::take(&mut self.latest);
        let rank = self.covers.ranks[self.graph.version(key, source) as usize];
        self.covers.latest(self.graph, key, past, rank.saturating_sub(self.margin), &mut latest);
        let conflicts = &mut self.conflicts;
        for version in &latest {
            let older = self.graph.write(*version);
            if older != source {
                conflicts.push(Conflict { newer: source, older, reader });
            }
        }
        self.latest = latest;

        if conflicts.len() > self.conflicts_max {
            compact(conflicts);
            self.conflicts_max = conflicts.len().saturating_mul(2).max(1024);
        }
    }
}
