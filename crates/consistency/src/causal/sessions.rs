//! Checkers for read your writes, monotonic reads and monotonic writes. The [parent module](super)
//! defines the required versions and "certainly newer".
//!
//! The writes of one session are ordered by "certainly newer". So for read your writes, monotonic
//! reads and monotonic writes, a read of session t's write w is wrong exactly when a later write of
//! t to the same key is required. The *reach* of a write is a position in its session's chain:
//! every write of the key up to there is certainly older.
//!
//! Each session is walked once. The walk remembers
//! - read your writes: the session's last write of each key;
//! - monotonic reads: for each key and each writer, the greatest reach of the versions read; and
//!   the versions read, because the session must not return to one after reading another;
//! - monotonic writes: for each writer, the greatest reach of the versions read, over all keys.
//!
//! A branch (an indeterminate compare-and-set) is checked against the earlier operations of its
//! session, but does not constrain the later ones.

use alloc::{vec, vec::Vec};

use super::graph::{Graph, INITIAL};
use super::order::{Chains, NONE, Poller};
use super::violation::{CheckResult, Link, LinkKind, Violation};
use super::{Certificate, rules};
use crate::indexed::IndexedMap;
use crate::verdict::UnknownReason;

/// The guarantees that one pass over each session decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
}

pub(super) fn check(
    graph: &Graph,
    guarantee: Guarantee,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<CheckResult<Certificate>, UnknownReason> {
    let mut sessions = Sessions {
        graph,
        per_key: SparseMap::new(graph.keys_count),
        per_session: SparseMap::new(graph.sessions_count),
        per_pair: IndexedMap::new(),
        per_version: SparseMap::new(0),
        next: Vec::new(),
    };
    match guarantee {
        Guarantee::ReadYourWrites => {}
        Guarantee::MonotonicReads => sessions.per_version = SparseMap::new(graph.nodes.len()),
        Guarantee::MonotonicWrites => sessions.next = next_writes(graph),
    }

    let mut branches: IndexedMap<u32, Vec<u32>> = IndexedMap::new();
    for branch in graph.branches() {
        branches.entry(graph.nodes[branch as usize].session).or_default().push(branch);
    }

    let mut poller = Poller::default();
    for session in 0..graph.sessions_count as u32 {
        sessions.per_key.clear();
        sessions.per_session.clear();
        sessions.per_pair.clear();
        sessions.per_version.clear();

        let mut nodes = branches.remove(&session).unwrap_or_default();
        nodes.extend(graph.chain(session));
        nodes.sort_unstable();
        for node in &nodes {
            poller.step(keep_going)?;
            let found = match guarantee {
                Guarantee::ReadYourWrites => sessions.check_read_your_writes(*node),
                Guarantee::MonotonicReads => sessions.check_monotonic_reads(*node),
                Guarantee::MonotonicWrites => sessions.check_monotonic_writes(*node),
            };
            if let Err(violation) = found {
                return Ok(Err(violation));
            }
        }
    }
    Ok(Ok(Certificate::ReadByRead))
}

/// The session of `write`, and the position in its chain up to which versions are certainly older.
fn reach(graph: &Graph, write: u32) -> (u32, u32) {
    let session = graph.node(write).map_or(NONE, |node| node.session);
    let (chain, position) = graph.position(write);
    if chain == session {
        (session, position.saturating_sub(1))
    } else {
        let parent = graph.parent(write);
        (session, parent.map_or(0, |parent| graph.position(parent).1))
    }
}

/// For each write the next write of its key in its chain.
fn next_writes(graph: &Graph) -> Vec<u32> {
    let mut next = vec![NONE; graph.nodes.len()];
    for key in 0..graph.keys_count as u32 {
        for group in graph.groups(key) {
            for pair in graph.writes(group).windows(2) {
                if let [write, later] = pair
                    && let Some(slot) = next.get_mut(*write as usize)
                {
                    *slot = *later;
                }
            }
        }
    }
    next
}

/// A version and the node that read it.
#[derive(Clone, Copy, Debug)]
struct Seen {
    reach: u32,
    version: u32,
    reader: u32,
}

struct Sessions<'a> {
    graph: &'a Graph,
    per_key: SparseMap,
    per_session: SparseMap,
    per_pair: IndexedMap<(u32, u32), Seen>,
    per_version: SparseMap,
    next: Vec<u32>,
}

impl Sessions<'_> {
    /// Whether the later operations of its session follow this one.
    fn precedes_later_operations(&self, node: u32) -> bool {
        !self.graph.nodes[node as usize].is_branch()
    }

    fn check_read_your_writes(&mut self, node: u32) -> Result<(), Violation> {
        if let Some((key, source)) = self.graph.read(node)
            && let Some(last) = self.per_key.get(key)
        {
            let required = last.version;
            if source == INITIAL || self.is_older(source, required) {
                let path = [self.link(required, node, LinkKind::Session)];
                let rule = rules::READ_YOUR_WRITES;
                return Err(self.violation(rule, source, required, &path, node));
            }
        }

        if let Some(key) = self.graph.written(node).filter(|_| self.precedes_later_operations(node))
        {
            let seen = Seen { reach: 0, version: node, reader: node };
            self.per_key.set(key, seen);
        }
        Ok(())
    }

    fn check_monotonic_reads(&mut self, node: u32) -> Result<(), Violation> {
        let Some((key, source)) = self.graph.read(node) else {
            return Ok(());
        };

        let missed = if source == INITIAL {
            self.per_key.get(key)
        } else {
            let (session, _) = reach(self.graph, source);
            let position = self.position_in(session, source);
            let newest = self.per_pair.get(&(key, session)).copied();
            newest.filter(|seen| position.is_some_and(|position| position <= seen.reach))
        };
        if let Some(seen) = missed {
            let path = [
                self.link(seen.version, seen.reader, LinkKind::Reads),
                self.link(seen.reader, node, LinkKind::Session),
            ];
            let rule = rules::MONOTONIC_READS;
            return Err(self.violation(rule, source, seen.version, &path, node));
        }

        if let Some(earlier) = self.per_version.get(source)
            && let Some(latest) = self.per_key.get(key)
            && latest.version != source
        {
            return Err(self.alternation(earlier, latest, node));
        }

        if source != INITIAL && self.precedes_later_operations(node) {
            let (session, reach) = reach(self.graph, source);
            let seen = Seen { reach, version: source, reader: node };
            self.per_key.set(key, seen);
            self.per_version.set(source, seen);
            let newest = self.per_pair.entry((key, session)).or_insert(seen);
            if newest.reach < reach {
                *newest = seen;
            }
        }
        Ok(())
    }

    fn check_monotonic_writes(&mut self, node: u32) -> Result<(), Violation> {
        let Some((key, source)) = self.graph.read(node) else {
            return Ok(());
        };

        if source != INITIAL && self.precedes_later_operations(node) {
            let (session, reach) = reach(self.graph, source);
            if self.per_session.get(session).is_none_or(|it| it.reach < reach) {
                let seen = Seen { reach, version: source, reader: node };
                self.per_session.set(session, seen);
            }
        }

        let Some((required, seen)) = self.missed(key, source) else {
            return Ok(());
        };
        let mut path = vec![
            self.link(required, seen.version, LinkKind::Session),
            self.link(seen.version, seen.reader, LinkKind::Reads),
        ];
        if seen.reader != node {
            path.push(self.link(seen.reader, node, LinkKind::Session));
        }
        let rule = rules::MONOTONIC_WRITES;
        Err(self.violation(rule, source, required, &path, node))
    }

    /// A write that monotonic writes requires and that is newer than the version read.
    fn missed(&self, key: u32, source: u32) -> Option<(u32, Seen)> {
        let is_reached = |write: u32| {
            let (chain, position) = self.graph.position(write);
            let seen = self.per_session.get(chain)?;
            (position <= seen.reach).then_some((write, seen))
        };
        if source == INITIAL {
            let firsts = self.graph.groups(key).iter();
            let mut firsts = firsts.filter_map(|group| self.graph.writes(group).first());
            return firsts.find_map(|write| is_reached(*write));
        }
        let next = self.next.get(source as usize).copied()?;
        (next != NONE).then(|| is_reached(next)).flatten()
    }

    /// The position of `write` in its session's chain; `None` if it has a chain of its own.
    fn position_in(&self, session: u32, write: u32) -> Option<u32> {
        let (chain, position) = self.graph.position(write);
        (chain == session).then_some(position)
    }

    /// Whether both writes belong to the same session, in this order.
    fn is_older(&self, older: u32, newer: u32) -> bool {
        let (session, reach) = reach(self.graph, newer);
        let position = self.position_in(session, older);
        position.is_some_and(|position| position <= reach)
    }

    const fn link(&self, source: u32, target: u32, kind: LinkKind) -> Link {
        Link { source, target, kind }
    }

    /// Builds the violation in which `reader` returns to the version of `first` after `second`. The
    /// second and the third read order the two writes in opposite ways.
    fn alternation(&self, first: Seen, second: Seen, reader: u32) -> Violation {
        let links = vec![
            self.link(first.version, first.reader, LinkKind::Reads),
            self.link(first.reader, second.reader, LinkKind::Session),
            self.link(second.version, second.reader, LinkKind::Reads),
            self.link(second.reader, reader, LinkKind::Session),
            self.link(first.version, second.version, LinkKind::Arbitrated(second.reader)),
            self.link(second.version, first.version, LinkKind::Arbitrated(reader)),
        ];
        Violation::new(rules::MONOTONIC_READS, links)
    }

    /// Builds the violation in which `reader` saw `source`, which is older than `required`. `path`
    /// shows why that version is required.
    fn violation(
        &self,
        rule: crate::verdict::Rule,
        source: u32,
        required: u32,
        path: &[Link],
        reader: u32,
    ) -> Violation {
        let mut links = Vec::with_capacity(path.len().saturating_add(2));
        if source != INITIAL {
            links.push(self.link(source, required, LinkKind::Session));
        }
        links.extend_from_slice(path);
        links.push(self.link(reader, required, LinkKind::Misses));
        Violation::new(rule, links)
    }
}

/// A map with small integer keys that is fast to clear.
struct SparseMap {
    slots: Vec<Option<Seen>>,
    used: Vec<u32>,
}

impl SparseMap {
    fn new(count: usize) -> Self {
        Self { slots: vec![None; count], used: Vec::new() }
    }

    fn get(&self, number: u32) -> Option<Seen> {
        self.slots.get(number as usize).copied().flatten()
    }

    fn set(&mut self, number: u32, seen: Seen) {
        if let Some(slot) = self.slots.get_mut(number as usize)
            && slot.replace(seen).is_none()
        {
            self.used.push(number);
        }
    }

    fn clear(&mut self) {
        for number in self.used.drain(..) {
            self.slots[number as usize] = None;
        }
    }
}
