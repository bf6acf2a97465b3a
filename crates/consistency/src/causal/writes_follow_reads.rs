//! Checker for the session guarantee *writes follow reads*, key by key.
//!
//! For one key, the relation "certainly newer" is causality *within the operations on that key*:
//! the earlier writes and reads of a session are older than its later writes. So each key is walked
//! on its own. The walk yields
//! - which writes *cover*, that is directly overwrite, each version (as in
//!   [`visibility`](super::visibility)): a version is older than v exactly when a version that
//!   covers it is v or older than v;
//! - for each session t and each of its reads of the key, the clock of all versions that t had read
//!   of the key by then.
//!
//! A read of w by session s is wrong when s has by then read a write W of some session t, and a
//! version that covers w is in the clock of t's last read of the key before W. A read of "never
//! written" is wrong when t had read any version of the key before W.
//!
//! A cycle in one key's walk is a violation too. It enters some session by a read of v, and leaves
//! it by a write W of the key that the next session reads. That session reads W, so v is required,
//! and the rest of the cycle shows that W is older than v.
//!
//! A branch (an indeterminate compare-and-set) counts as a session of its own, numbered by its
//! chain. As a reader and as a writer, it also has the reads that precede it in its session.
//!
//! Time is O(n · k) for k sessions that read the same key. Memory is O(n) plus the clocks of one
//! key.

use alloc::{vec, vec::Vec};
use core::ops::ControlFlow;

use super::covers::Covers;
use super::graph::{Graph, INITIAL};
use super::order::{Chains, Clock, NONE, Pages, Poller, Stopped, walk};
use super::violation::{
    CheckResult, Link, LinkKind, Violation, causal_path, causes, shortest_cycle, stuck_cycle,
};
use super::{Certificate, rules};
use crate::Limits;
use crate::indexed::IndexedMap;
use crate::order::Arrange;
use crate::verdict::UnknownReason;

pub(super) fn check(
    graph: &Graph,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<CheckResult<Certificate>, UnknownReason> {
    let known = ReachIndex::new(graph);
    let mut by_key: Vec<(u32, u32)> = Vec::with_capacity(graph.nodes.len());
    for (number, node) in (0..).zip(&graph.nodes) {
        let read = graph.read(number).map(|(key, _)| key);
        by_key.extend(read.map(|key| (key, number)));
        if node.written != NONE && read != Some(node.written) {
            by_key.push((node.written, number));
        }
    }
    by_key.sort_unstable();

    let mut poller = Poller::default();
    for run in by_key.chunk_by(|a, b| a.0 == b.0) {
        let Some((key, _)) = run.first() else {
            continue;
        };
        let nodes: Vec<u32> = run.iter().map(|(_, node)| *node).collect();
        let mut checker = KeyChecker::new(graph, *key, &nodes);
        if let Err(violation) = checker.walk(limits, keep_going)? {
            return Ok(Err(violation));
        }

        for node in &nodes {
            let mut poll = || poller.step(keep_going).map(drop);
            if let Err(violation) = checker.check_read(*node, &known, &mut poll)? {
                return Ok(Err(violation));
            }
        }
    }
    Ok(Ok(Certificate::ReadByRead))
}

/// For each pair of sessions, the *reach*: the latest position in the writer's session that the
/// reading session depends on through the writes it has read.
struct ReachIndex {
    /// The start offset of each session in `entries`.
    first: Vec<usize>,
    /// Sorted by session, then by writer's session, then by reader.
    entries: Vec<ReachEntry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ReachEntry {
    session: u32,
    writer: u32,
    reader: u32,
    /// The greatest reach among the entries up to this one.
    reach: u32,
    /// The write that gives this reach, and the node of this session that read it.
    write: u32,
    read_by: u32,
}

impl ReachIndex {
    fn new(graph: &Graph) -> Self {
        let mut entries: Vec<ReachEntry> = Vec::new();
        for number in 0..graph.nodes.len() as u32 {
            let Some(write) = graph.writer(number) else {
                continue;
            };
            let own_read = graph.nodes[write as usize].is_branch().then(|| graph.position(write));
            for (writer, reach) in own_read.into_iter().chain([reads_before(graph, write)]) {
                entries.push(ReachEntry {
                    session: graph.position(number).0,
                    writer,
                    reader: number,
                    reach,
                    write,
                    read_by: number,
                });
            }
        }
        entries.arrange();

        // Turn the reaches into a running maximum for each pair of sessions.
        let mut best: Option<ReachEntry> = None;
        for entry in &mut entries {
            if let Some(best) = best
                && (best.session, best.writer) == (entry.session, entry.writer)
                && best.reach >= entry.reach
            {
                (entry.reach, entry.write, entry.read_by) = (best.reach, best.write, best.read_by);
            }
            best = Some(*entry);
        }

        let mut first = Vec::with_capacity(graph.chains_count().saturating_add(1));
        for session in 0..=graph.chains_count() as u32 {
            first.push(entries.partition_point(|entry| entry.session < session));
        }
        Self { first, entries }
    }

    /// The entry for the reads by `session` of writes by `writer`, up to this reader.
    fn at(&self, session: u32, writer: u32, reader: u32) -> Option<&ReachEntry> {
        let first = *self.first.get(session as usize)?;
        let end = *self.first.get(session as usize + 1)?;
        let own = self.entries.get(first..end)?;
        let count = own.partition_point(|it| (it.writer, it.reader) <= (writer, reader));
        let entry = own.get(count.checked_sub(1)?)?;
        (entry.writer == writer).then_some(entry)
    }
}

/// The position in its session's chain of the last read before this write. A read by the write's
/// own operation counts.
fn reads_before(graph: &Graph, write: u32) -> (u32, u32) {
    let session = graph.node(write).map_or(NONE, |node| node.session);
    let (chain, position) = graph.position(write);
    if chain == session {
        (session, position)
    } else {
        let parent = graph.parent(write);
        (session, parent.map_or(0, |parent| graph.position(parent).1))
    }
}

/// The operations on one key.
struct KeyChecker<'a> {
    graph: &'a Graph,
    /// For each node of `local`, its number in the whole graph.
    nodes: &'a [u32],
    key: u32,
    local: Graph,
    covers: Covers,
    /// For each session that read a version of the key, its reads in their order.
    readers: IndexedMap<u32, Vec<SessionRead>>,
}

/// A read of a version, with the versions of the key that its session had read by then.
struct SessionRead {
    node: u32,
    clock: Clock,
}

impl<'a> KeyChecker<'a> {
    fn new(graph: &'a Graph, key: u32, nodes: &'a [u32]) -> Self {
        let local = graph.keep(nodes);
        Self { covers: Covers::new(&local), graph, nodes, key, local, readers: IndexedMap::new() }
    }

    fn walk(
        &mut self,
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<CheckResult<()>, UnknownReason> {
        let Self { graph, nodes, key, local, covers, readers } = self;
        let pages = Pages::default();
        let mut clocks = vec![Clock::default(); local.nodes.len()];
        let mut is_full = false;

        let walked = walk(local, limits.bytes_max, keep_going, &mut |node, past| {
            let original = &nodes[node as usize];
            if graph.written(*original) == Some(*key) {
                if let Some(written) = local.written(node) {
                    covers.cover(local, node, written, past);
                }
                clocks[node as usize] = past.with_itself(&pages);
            }

            let is_read = graph.read(*original).is_some_and(|(read, _)| read == *key);
            if let Some(source) = local.writer(node).filter(|_| is_read)
                && let Some(clock) = clocks.get(source as usize)
            {
                let (session, _) = graph.position(*original);
                let reads = readers.entry(session).or_default();
                let mut all = reads.last().map_or_else(Clock::default, |it| it.clock.clone());
                all.join(clock);
                reads.push(SessionRead { node: *original, clock: all });
            }

            is_full = pages.bytes() > limits.bytes_max;
            if is_full {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });

        match walked {
            Ok(_) => Ok(Ok(())),
            Err(Stopped::Unknown(reason)) => Err(reason),
            Err(Stopped::ByVisitor) => Err(UnknownReason::MemoryBound),
            Err(Stopped::Cycle(walked)) => Ok(Err(self.cycle(&walked))),
        }
    }

    fn cycle(&self, walked: &[u32]) -> Violation {
        let mut incoming = |node: u32, into: &mut Vec<(u32, LinkKind)>| {
            causes(&self.local, node, into);
        };
        let cycle = stuck_cycle(&self.local, walked, &mut incoming);
        let mut links = shortest_cycle(&self.local, cycle, &mut incoming);

        let original = |node: u32| self.nodes.get(node as usize).copied().unwrap_or(NONE);
        for link in &mut links {
            link.source = original(link.source);
            link.target = original(link.target);
        }
        Violation::new(rules::WRITES_FOLLOW_READS, links)
    }

    /// Checks one read against the reads of every session, and calls `poll` once per session.
    fn check_read(
        &self,
        node: u32,
        known: &ReachIndex,
        poll: &mut dyn FnMut() -> Result<(), UnknownReason>,
    ) -> Result<CheckResult<()>, UnknownReason> {
        poll()?;
        let Some((_, source)) = self.graph.read(node).filter(|(key, _)| *key == self.key) else {
            return Ok(Ok(()));
        };
        let Some(session) = self.graph.node(node).map(|it| it.session) else {
            return Ok(Ok(()));
        };

        let local = self.nodes.binary_search(&source).ok();
        let (chain, _) = self.graph.position(node);
        for (writer, reads) in &self.readers {
            poll()?;
            let of_branch = (chain != session).then(|| known.at(chain, *writer, node)).flatten();
            let entries = known.at(session, *writer, node).into_iter().chain(of_branch);
            let Some(entry) = entries.max_by_key(|entry| entry.reach) else {
                continue;
            };

            let is_before = |it: &SessionRead| self.graph.position(it.node).1 <= entry.reach;
            let count = reads.partition_point(is_before);
            let required = &reads[..count];
            let missed = match local {
                None => required.first(),
                Some(local) => {
                    // The key argument is used only for the initial version, so 0 will do.
                    self.newer(self.local.version(0, local as u32), required)
                }
            };
            if let Some(missed) = missed {
                return Ok(Err(self.violation(node, source, missed.node, entry)));
            }
        }
        Ok(Ok(()))
    }

    /// The first of these reads with a version that is certainly newer than `version`.
    fn newer<'r>(&self, version: u32, reads: &'r [SessionRead]) -> Option<&'r SessionRead> {
        let last = reads.last()?;
        let covers = |it: &SessionRead| {
            let cover = self.covers.cover_in(version, |chain| it.clock.known(chain));
            cover.is_some()
        };
        if !covers(last) {
            return None;
        }
        reads.get(reads.partition_point(|it| !covers(it)))
    }

    /// Builds the violation in which `node` read from `source`, although its session had read
    /// `entry.write`, whose own session had earlier read a newer version in `missed`.
    fn violation(&self, node: u32, source: u32, missed: u32, entry: &ReachEntry) -> Violation {
        let link = |source: u32, target: u32, kind: LinkKind| Link { source, target, kind };
        let Some(version) = self.graph.writer(missed) else {
            return Violation::new(rules::WRITES_FOLLOW_READS, Vec::new());
        };

        let mut links = Vec::new();
        if source != INITIAL {
            links = self.path(source, version);
        }
        links.push(link(version, missed, LinkKind::Reads));
        if missed != entry.write {
            links.push(link(missed, entry.write, LinkKind::Session));
        }
        links.extend([link(entry.write, entry.read_by, LinkKind::Reads)]);
        if entry.read_by != node {
            links.push(link(entry.read_by, node, LinkKind::Session));
        }
        links.push(link(node, version, LinkKind::Misses));
        Violation::new(rules::WRITES_FOLLOW_READS, links)
    }

    /// The path from the older version to the newer one within this key.
    fn path(&self, older: u32, newer: u32) -> Vec<Link> {
        let local = |node: u32| self.nodes.binary_search(&node).ok().map(|it| it as u32);
        let original = |node: u32| self.nodes.get(node as usize).copied().unwrap_or(NONE);
        let (Some(from), Some(to)) = (local(older), local(newer)) else {
            return Vec::new();
        };
        let mut links = causal_path(&self.local, from, to).unwrap_or_default();
        for link in &mut links {
            link.source = original(link.source);
            link.target = original(link.target);
        }
        links
    }
}
