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

use alloc::{vec, vec::Vec};
use core::ops::ControlFlow;

use super::conflict::{Conflict, compact};
use super::graph::{Graph, INITIAL};
use super::order::{Chains, NONE, Past, Stopped, walk};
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
    let mut incoming = |node: u32, into: &mut Vec<(u32, LinkKind)>| causes(graph, node, into);
    let cycle = stuck_cycle(graph, walked, &mut incoming);
    Violation::new(rules::CYCLIC_CO, shortest_cycle(graph, cycle, &mut incoming))
}

fn cyclic_conflicts(graph: &Graph, conflicts: &[Conflict], walked: &[u32]) -> Violation {
    let mut incoming = |node: u32, into: &mut Vec<(u32, LinkKind)>| {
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
    reader: u32,
    missed: u32,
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

/// A covering write, identified by its chain and position.
#[derive(Clone, Copy, Debug)]
struct Cover {
    chain: u32,
    /// Zero when there is no cover yet.
    position: u32,
    /// The next write that covers the same version, in `more`.
    next: u32,
}

/// A write of a key. Writes are stored in the order of the walk.
#[derive(Clone, Copy, Debug)]
struct Walked {
    chain: u32,
    position: u32,
    version: u32,
    /// The length of a prefix of the key's writes, in walk order, that all precede or equal this
    /// write.
    prefix_len: u32,
}

/// For each version the writes that cover it.
pub(super) struct Covers {
    /// The writes walked so far. Those of a key are stored from the index of its first version.
    walked: Vec<Walked>,
    /// For each walked version the number of writes of its key that were walked before it.
    ranks: Vec<u32>,
    /// The number of walked writes for each key.
    walked_count: Vec<u32>,
    /// For each version the first write that covers it. The versions of a key are adjacent, because
    /// they are read together.
    first: Vec<Cover>,
    more: Vec<Cover>,
    covered: Vec<u32>,
}

impl Covers {
    pub(super) fn new(graph: &Graph) -> Self {
        let none = Cover { chain: 0, position: 0, next: NONE };
        let no_write = Walked { chain: 0, position: 0, version: NONE, prefix_len: 0 };
        Self {
            walked: vec![no_write; graph.nodes_count().min(graph.versions_count())],
            ranks: vec![0; graph.versions_count()],
            walked_count: vec![0; graph.keys_count],
            first: vec![none; graph.versions_count()],
            more: Vec::new(),
            covered: Vec::new(),
        }
    }

    /// The chain and position of a write in the clock `known` that covers this version.
    pub(super) fn cover_in(&self, version: u32, known: impl Fn(u32) -> u32) -> Option<(u32, u32)> {
        let mut cover = self.first.get(version as usize)?;
        if cover.position == 0 {
            return None;
        }
        loop {
            if known(cover.chain) >= cover.position {
                return Some((cover.chain, cover.position));
            }
            cover = self.more.get(cover.next as usize)?;
        }
    }

    /// Records that this write of the key covers the latest versions in its past.
    pub(super) fn cover(&mut self, graph: &Graph, node: u32, key: u32, past: Past<'_>) {
        let mut covered = core::mem::take(&mut self.covered);
        let prefix_len = self.replaced(graph, key, past, &mut covered);
        self.record(graph, node, key, prefix_len, covered);
    }

    /// [`Self::cover`] for the watched versions alone.
    fn cover_watched(
        &mut self,
        graph: &Graph,
        node: u32,
        key: u32,
        past: Past<'_>,
        watched: &Watched,
    ) {
        let mut covered = core::mem::take(&mut self.covered);
        let mut prefix_len = 0;
        if watched.of(key).len() > graph.groups(key).len() {
            prefix_len = self.replaced(graph, key, past, &mut covered);
            covered.retain(|version| watched.has(*version));
        } else {
            let known = watched.of(key).iter().filter(|it| past.known(it.chain) >= it.position);
            let initial = Some(graph.version(key, INITIAL)).filter(|it| watched.has(*it));
            let versions = known.map(|it| it.version).chain(initial);
            covered.clear();
            covered.extend(
                versions.filter(|it| self.cover_in(*it, |chain| past.known(chain)).is_none()),
            );
        }

        self.record(graph, node, key, prefix_len, covered);
    }

    /// As [`Self::latest`], with "never written" if there is no other version.
    fn replaced(&self, graph: &Graph, key: u32, past: Past<'_>, covered: &mut Vec<u32>) -> u32 {
        let prefix_len = self.latest(graph, key, past, 0, covered);
        if covered.is_empty() {
            covered.push(graph.version(key, INITIAL));
        }
        prefix_len
    }

    /// Records a walked write and the versions that it covers.
    fn record(&mut self, graph: &Graph, node: u32, key: u32, prefix_len: u32, covered: Vec<u32>) {
        self.push_walked(graph, node, key, prefix_len);
        let (chain, position) = graph.position(node);
        for version in &covered {
            if let Some(first) = self.first.get_mut(*version as usize) {
                let mut cover = Cover { chain, position, next: NONE };
                if first.position > 0 {
                    cover.next = self.more.len() as u32;
                    self.more.push(*first);
                }
                *first = cover;
            }
        }
        self.covered = covered;
    }

    /// Appends a write to the walked writes of its key.
    fn push_walked(&mut self, graph: &Graph, node: u32, key: u32, prefix_len: u32) {
        let (chain, position) = graph.position(node);
        let (begin, _) = graph.versions(key);
        let count = &mut self.walked_count[key as usize];

        self.ranks[graph.version(key, node) as usize] = *count;
        let at = begin.saturating_add(*count);
        self.walked[at as usize] = Walked {
            chain,
            position,
            version: graph.version(key, node),
            prefix_len: if prefix_len == *count {
                prefix_len.saturating_add(1)
            } else {
                prefix_len
            },
        };
        *count = count.saturating_add(1);
    }

    /// The writes of a key that are walked so far.
    fn walked(&self, graph: &Graph, key: u32) -> &[Walked] {
        let (begin, _) = graph.versions(key);
        &self.walked[begin as usize..][..self.walked_count[key as usize] as usize]
    }

    /// The greatest distance in the walk between two writes of a key that `order` reverses.
    fn widest_reversal(&self, graph: &Graph, order: &[u32]) -> u32 {
        // The greatest rank so far, for each key.
        let mut highest = vec![0; graph.keys_count];
        let writes = order.iter().filter_map(|node| Some((*node, graph.written(*node)?)));
        let reversals = writes.map(|(node, key)| {
            let (rank, highest) =
                (self.ranks[graph.version(key, node) as usize], &mut highest[key as usize]);
            *highest = rank.max(*highest);
            *highest - rank
        });
        reversals.max().unwrap_or(0)
    }

    /// Finds the versions of a key with a rank of at least `floor` that are in this past and not
    /// known to be overwritten there. With a floor of 0, returns the length of a prefix of the
    /// key's walked writes that lies in this past.
    ///
    /// Scans backwards from the last walked write until all remaining writes are known to precede a
    /// write in this past. That takes a step or two when sessions are up to date. After more steps
    /// than there are chains that write the key, it falls back to a search of each chain.
    fn latest(
        &self,
        graph: &Graph,
        key: u32,
        past: Past<'_>,
        floor: u32,
        found: &mut Vec<u32>,
    ) -> u32 {
        found.clear();
        let all = self.walked(graph, key);
        let count = all.len() as u32;
        let known = |chain: u32| past.known(chain);
        let groups = graph.groups(key);

        let (mut prefix_len, mut first_unknown) = (floor, count);
        let listed = (0..count).rev().zip(all.iter().rev());
        for (step, (at, write)) in listed.enumerate() {
            if at < prefix_len {
                break;
            }
            if step > groups.len() {
                self.latest_of_chains(graph, key, past, found);
                found.retain(|version| self.ranks[*version as usize] >= floor);
                return prefix_len;
            }

            if known(write.chain) < write.position {
                first_unknown = at;
                continue;
            }
            prefix_len = write.prefix_len.max(prefix_len);
            if self.cover_in(write.version, known).is_none() {
                found.push(write.version);
            }
        }
        first_unknown
    }

    fn latest_of_chains(&self, graph: &Graph, key: u32, past: Past<'_>, found: &mut Vec<u32>) {
        found.clear();
        for group in graph.groups(key) {
            if let Some(version) = graph.last_known(group, past.known(group.chain))
                && self.cover_in(version, |chain| past.known(chain)).is_none()
            {
                found.push(version);
            }
        }
    }

    fn bytes(&self) -> usize {
        let covers = self.more.len().saturating_add(self.first.len());
        let walked = self.walked.len().saturating_mul(size_of::<Walked>() + size_of::<u32>());
        covers.saturating_mul(size_of::<Cover>()).saturating_add(walked)
    }
}

/// The results of one walk.
struct Versions<'a> {
    graph: &'a Graph,
    covers: Covers,
    watched: Watched,
    margin: u32,
    latest: Vec<u32>,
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
    fn visit(&mut self, node: u32, past: Past<'_>) -> ControlFlow<()> {
        let graph = self.graph;
        if let Some((key, source)) = graph.read(node) {
            let version = graph.version(key, source);
            let cover = self.covers.cover_in(version, |chain| past.known(chain));
            if let Some((chain, position)) = cover {
                let before = graph.chain(chain).get(..position as usize);
                let missed = before.and_then(<[u32]>::last).copied();
                let missed = missed.unwrap_or(node);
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

    fn conflict(&mut self, reader: u32, key: u32, source: u32, past: Past<'_>) {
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
