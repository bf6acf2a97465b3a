//! The dependency graph of an isolation level: all ordering constraints that are certain.
//!
//! The edges are Adya's (1999) dependencies: *wr* (the target read what the source wrote), *ww*
//! (the target's version follows the source's), *rw* (the source read the version before the
//! target's), *so* (session order) and *rt* (real-time order). Below, `;` composes relations and
//! `?` makes one optional. Given the version order of each key, a history is
//!
//! * serializable iff so ∪ wr ∪ ww ∪ rw has no cycle, and strictly so iff it has none with rt
//!   either (Adya 1999);
//! * snapshot isolated iff (so ∪ wr ∪ ww) ; rw? has none (Cerone and Gotsman 2018), and strongly so
//!   iff rt may be among the dependencies;
//! * prefix consistent iff ww ∪ (so ∪ wr) ; rw? has none. The snapshot of a transaction is the
//!   prefix of the commit order up to the last transaction it depends on, and no version that it
//!   missed may precede that one.
//!
//! Strong read committed needs only that so ∪ rt ∪ wr ∪ ww has no cycle.
//!
//! The graph encodes the axioms of Biswas and Enea (2019). For snapshot isolation and prefix
//! consistency, each transaction has two nodes: a *start*, where it takes its snapshot, and a
//! *commit*. The edges are:
//!
//! - from each start to its own commit;
//! - so and wr: from commit to start;
//! - rw: from start to commit;
//! - ww: from commit to start under snapshot isolation, because two writers of a key never overlap,
//!   and from commit to commit under prefix consistency.
//!
//! A path commit → start → commit is then a dependency, optionally followed by an rw. No path has
//! two rw in a row. The commits in any topological order are a commit order of the level.
//!
//! Auxiliary nodes (*hubs*) keep the number of edges at O(transactions + reads + writes). The
//! ordered versions of a key form a chain. All readers of the last one point to a hub, which points
//! to the remaining, *unordered* writers. Real-time order is a chain of hubs, sorted by return
//! time.

use alloc::vec::Vec;

use super::step::{ExtraOrder, Forced, Kind};
use crate::{
    Consistency,
    transactions::{
        TransactionOutcome,
        facts::{Facts, NONE},
        graph::{Arc, Graph},
    },
};

/// Whether the level is a form of snapshot isolation, under which two writers of a key never
/// overlap.
pub(crate) const fn is_snapshot_isolation(level: Consistency) -> bool {
    matches!(
        level,
        Consistency::StrongSessionSnapshotIsolation | Consistency::StrongSnapshotIsolation
    )
}

/// The mapping from transactions to nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Nodes {
    transactions: u32,
    level: Consistency,
}

impl Nodes {
    pub(crate) const fn new(transactions: usize, level: Consistency) -> Self {
        let transactions = transactions as u32;
        Self { transactions, level }
    }

    pub(crate) const fn level(self) -> Consistency {
        self.level
    }

    pub(crate) const fn is_split(self) -> bool {
        matches!(self.level, Consistency::StrongSessionPrefix) || is_snapshot_isolation(self.level)
    }

    pub(crate) const fn start(self, transaction: u32) -> u32 {
        if self.is_split() { transaction.wrapping_mul(2) } else { transaction }
    }

    pub(crate) const fn commit(self, transaction: u32) -> u32 {
        if self.is_split() { transaction.wrapping_mul(2).wrapping_add(1) } else { transaction }
    }

    /// The node that must follow the commit of the replaced version.
    pub(crate) const fn overwriting(self, transaction: u32) -> u32 {
        match self.level {
            Consistency::StrongSessionPrefix => self.commit(transaction),
            _ => self.start(transaction),
        }
    }

    /// The first hub. All later nodes are hubs too.
    pub(crate) const fn first_hub(self) -> u32 {
        self.start(self.transactions)
    }

    /// The transaction of a node; `None` for a hub.
    pub(crate) const fn transaction(self, node: u32) -> Option<u32> {
        if node >= self.first_hub() {
            None
        } else if self.is_split() {
            Some(node >> 1)
        } else {
            Some(node)
        }
    }

    /// Whether the transaction commits at this node.
    pub(crate) const fn is_commit(self, node: u32) -> bool {
        node < self.first_hub() && (!self.is_split() || node & 1 == 1)
    }
}

/// Collects the arcs of one level.
#[derive(Debug)]
pub(crate) struct Constraints<'f, 'a> {
    facts: &'f Facts<'a>,
    pub(crate) nodes: Nodes,
    nodes_count: u32,
    pub(crate) arcs: Vec<Arc>,
    /// The reasons for the arcs that saturation added, in their order.
    pub(crate) forced: Vec<Forced>,
}

/// The maximum number of arcs visited to find what the *forced* arcs, those derived by saturation,
/// depend on. Beyond the limit, a forced arc is assumed to depend on every kind of edge.
const INHERIT_STEPS_MAX: usize = 5_000_000;

impl<'f, 'a> Constraints<'f, 'a> {
    /// Builds the known constraints. O(transactions log transactions + reads + writes); linear
    /// without real time.
    pub(crate) fn new(facts: &'f Facts<'a>, level: Consistency) -> Self {
        let nodes = Nodes::new(facts.history.len(), level);
        let mut constraints = Self {
            facts,
            nodes,
            nodes_count: nodes.first_hub(),
            arcs: Vec::with_capacity(Self::arcs_expected(facts, nodes)),
            forced: Vec::new(),
        };

        constraints.add_start_to_commit();
        constraints.add_session_order();
        if level.keeps_real_time() {
            constraints.add_real_time_order();
        }
        for key in facts.keys().filter(|key| !facts.is_excluded(*key)) {
            constraints.key(key);
        }
        constraints
    }

    /// An estimate of the memory for the arcs and their graph, in bytes.
    pub(crate) fn bytes_expected(facts: &Facts<'_>, level: Consistency) -> usize {
        let nodes = Nodes::new(facts.history.len(), level);
        Self::arcs_expected(facts, nodes).saturating_mul(size_of::<Arc>() + 8 + 8)
    }

    fn arcs_expected(facts: &Facts<'_>, nodes: Nodes) -> usize {
        let per_transaction = match nodes.level {
            Consistency::StrictSerializable | Consistency::StrongReadCommitted => 4,
            Consistency::StrongSnapshotIsolation => 5,
            Consistency::StrongSessionSerializable => 1,
            _ => 2,
        };
        let transactions = facts.history.len().saturating_mul(per_transaction);
        let reads = facts.reads.items_count().saturating_mul(2);
        transactions.saturating_add(reads).saturating_add(facts.writers.len().saturating_mul(2))
    }

    pub(crate) const fn nodes_count(&self) -> usize {
        self.nodes_count as usize
    }

    pub(crate) fn graph(&self) -> Graph {
        Graph::new(self.nodes_count as usize, &self.arcs)
    }

    /// The graph with arc indices as labels, which identify the forced arcs. It includes session
    /// order and real-time order only up to `extra_order`.
    pub(crate) fn indexed_graph(&self, extra_order: ExtraOrder) -> Graph {
        let indexed = (0_u32..).zip(&self.arcs);
        let allowed = indexed.filter(|(_, arc)| match Kind::of(arc.label) {
            Kind::Session => extra_order >= ExtraOrder::Session,
            Kind::RealTime => extra_order >= ExtraOrder::RealTime,
            _ => true,
        });
        let allowed = allowed.filter(|(index, _)| {
            let forced = self.forced_at(*index);
            forced.is_none_or(|forced| extra_order >= forced.extra_order)
        });
        let arcs: Vec<Arc> = allowed.map(|(label, arc)| Arc { label, ..*arc }).collect();
        Graph::new(self.nodes_count as usize, &arcs)
    }

    /// The reason for the arc at this index, if saturation added it.
    pub(crate) fn forced_at(&self, index: u32) -> Option<Forced> {
        let forced = &self.forced;
        let found = forced.binary_search_by_key(&index, |forced| forced.arc);
        found.ok().and_then(|found| forced.get(found).copied())
    }

    /// Computes for each forced arc the weakest kinds of edges from which it can be derived.
    pub(crate) fn inherit(&mut self) {
        let graph = self.indexed_graph(ExtraOrder::RealTime);
        let mut steps = 0_usize;
        for index in 0..self.forced.len() {
            let forced = self.forced[index];

            let mut found = None;
            for needs in [ExtraOrder::Nothing, ExtraOrder::Session, ExtraOrder::RealTime] {
                for allow_rw in [false, true] {
                    if found.is_some() || steps > INHERIT_STEPS_MAX {
                        continue;
                    }
                    steps = steps.saturating_add(graph.nodes_count());
                    let path = graph.shortest_path(forced.from, forced.to, |arc| {
                        steps = steps.saturating_add(1);
                        arc.label < forced.arc && self.is_within(arc, needs, allow_rw)
                    });
                    found = path.map(|_| (needs, allow_rw));
                }
            }

            if let (Some((extra_order, needs_rw)), Some(forced)) =
                (found, self.forced.get_mut(index))
            {
                (forced.extra_order, forced.needs_rw) = (extra_order, needs_rw);
            }
        }
    }

    /// Whether an index-labelled arc needs no order beyond `extra_order`, and no rw edge unless
    /// `allow_rw`.
    pub(crate) fn is_within(&self, arc: Arc, extra_order: ExtraOrder, allow_rw: bool) -> bool {
        let forced = self.forced_at(arc.label);
        let is_allowed = match Kind::of(self.label(arc)) {
            Kind::Session => extra_order >= ExtraOrder::Session,
            Kind::RealTime => extra_order >= ExtraOrder::RealTime,
            Kind::Misses | Kind::Follows => allow_rw,
            _ => true,
        };
        is_allowed
            && forced.is_none_or(|forced| {
                extra_order >= forced.extra_order && (allow_rw || !forced.needs_rw)
            })
    }

    /// The label of an arc from a graph whose labels are indices of arcs.
    pub(crate) fn label(&self, arc: Arc) -> u32 {
        let arc = self.arcs.get(arc.label as usize);
        arc.map_or(0, |arc| arc.label)
    }

    pub(crate) fn arc(&mut self, source: u32, target: u32, kind: Kind, key: u32) {
        self.arcs.push(Arc { source, target, label: kind.label(key) });
    }

    fn hub(&mut self) -> u32 {
        let hub = self.nodes_count;
        self.nodes_count = hub.saturating_add(1);
        hub
    }

    fn included(&self) -> impl Iterator<Item = u32> + use<'f, 'a> {
        let flags = (0_u32..).zip(&self.facts.is_included);
        flags.filter_map(|(number, is_included)| is_included.then_some(number))
    }

    fn add_start_to_commit(&mut self) {
        if self.nodes.is_split() {
            for number in self.included() {
                let (start, commit) = (self.nodes.start(number), self.nodes.commit(number));
                self.arc(start, commit, Kind::Own, 0);
            }
        }
    }

    /// Adds arcs from each committed transaction to the later ones of its session. An indeterminate
    /// one precedes no other, because it may take effect late.
    fn add_session_order(&mut self) {
        let mut last = Vec::new();
        last.resize(self.facts.history.sessions_count(), NONE);
        for number in self.included() {
            let Some(header) = self.facts.history.headers().get(number as usize) else {
                continue;
            };

            let before = last[header.session as usize];
            if before != NONE {
                let (source, target) = (self.nodes.commit(before), self.nodes.start(number));
                self.arc(source, target, Kind::Session, 0);
            }
            if header.outcome == TransactionOutcome::Committed {
                last[header.session as usize] = number;
            }
        }
    }

    /// Adds a chain of hubs, one for each return, in time order. Each transaction points to the hub
    /// of its return, and the last hub before a call points to the called transaction.
    fn add_real_time_order(&mut self) {
        let headers = self.facts.history.headers();
        let mut ends: Vec<(u64, u32)> = Vec::with_capacity(headers.len());
        for number in self.included() {
            let end = headers.get(number as usize).map_or(u64::MAX, |header| header.end_position);
            if end != u64::MAX {
                ends.push((end, number));
            }
        }
        ends.sort_unstable();

        let first = self.nodes_count;
        for (_, number) in &ends {
            let hub = self.hub();
            if hub > first {
                self.arc(hub.wrapping_sub(1), hub, Kind::RealTime, 0);
            }
            self.arc(self.nodes.commit(*number), hub, Kind::RealTime, 0);
        }

        for number in self.included() {
            let call = headers.get(number as usize).map_or(0, |header| header.call.position);
            let before = ends.partition_point(|(end, _)| *end < call);
            if let Some(index) = before.checked_sub(1) {
                let hub = first.wrapping_add(index as u32);
                self.arc(hub, self.nodes.start(number), Kind::RealTime, 0);
            }
        }
    }

    fn key(&mut self, key: u32) {
        let facts = self.facts;
        let (ordered, unordered) = (facts.ordered(key), facts.unordered(key));
        let is_list = facts.is_list(key);

        // Ordered register writers need no ww arcs: each read the version that it replaced.
        let count = if is_list { ordered.len() } else { 0 };
        let ordered_list = ordered.iter().take(count);
        for (older, newer) in ordered_list.zip(ordered.iter().skip(1)) {
            let (source, target) = (self.nodes.commit(*older), self.nodes.overwriting(*newer));
            self.arc(source, target, Kind::Overwrites, key);
        }

        let writers = facts.writers(key);
        let may_miss = self.nodes.level == Consistency::StrongReadCommitted;
        for read in facts.reads.row(key) {
            if let Some(writer) = writers.get(read.version as usize) {
                let (source, target) = (self.nodes.commit(*writer), self.nodes.start(read.reader));
                self.arc(source, target, Kind::ReadsFrom, key);
            }
            if let Some(next) = ordered.get(read.version.wrapping_add(1) as usize)
                && *next != read.reader
                && !may_miss
            {
                let (source, target) = (self.nodes.start(read.reader), self.nodes.commit(*next));
                self.arc(source, target, Kind::Misses, key);
            }
        }

        if may_miss {
            if let Some(last) = ordered.last() {
                unordered.iter().for_each(|later| self.arc(*last, *later, Kind::Overwrites, key));
            }
        } else if !unordered.is_empty() {
            if self.nodes.is_split() {
                self.add_unordered_split(key);
            } else {
                self.add_unordered_unsplit(key);
            }
        }
    }

    /// The readers of the last ordered version. `NONE`, the initial version, wraps to zero.
    fn last_readers(&self, key: u32) -> impl Iterator<Item = u32> + Clone + use<'f, 'a> {
        let last = self.facts.ordered(key).len() as u32;
        let reads = self.facts.reads.row(key).iter();
        reads.filter_map(move |read| (read.version.wrapping_add(1) == last).then_some(read.reader))
    }

    /// A transaction that missed an unordered write starts before that write commits. This also
    /// holds for its own write, because a start precedes its commit.
    fn add_unordered_split(&mut self, key: u32) {
        let facts = self.facts;
        let missed = self.hub();
        for reader in self.last_readers(key) {
            self.arc(self.nodes.start(reader), missed, Kind::Misses, key);
        }
        for writer in facts.unordered(key) {
            self.arc(missed, self.nodes.commit(*writer), Kind::Misses, key);
        }

        if is_snapshot_isolation(self.nodes.level) {
            self.order_readers_first(key);
        }

        if let Some(last) = facts.ordered(key).last() {
            let overwritten = self.hub();
            self.arc(self.nodes.commit(*last), overwritten, Kind::Overwrites, key);
            for writer in facts.unordered(key) {
                let target = self.nodes.overwriting(*writer);
                self.arc(overwritten, target, Kind::Overwrites, key);
            }
        }
    }

    /// The readers of the last version that are unordered writers of the key themselves. If there
    /// is one, it appended directly after the list it read, so the other unordered writes follow
    /// its own. If there are two, they miss each other, and the order of their versions is unknown:
    /// read committed allows the other write in between.
    fn unordered_readers(&self, key: u32) -> (Option<u32>, Option<u32>, Kind) {
        let unordered = self.facts.unordered(key);
        let both = self.last_readers(key);
        let mut both = both.filter(|reader| unordered.binary_search(reader).is_ok());
        match (both.next(), both.next()) {
            (first, None) => (first, None, Kind::Follows),
            (first, second) => (first, second, Kind::Misses),
        }
    }

    /// Under snapshot isolation, a reader of the last version that also writes the key commits
    /// before the other unordered writers start. Two such readers already form a cycle, so further
    /// ones need no arcs.
    fn order_readers_first(&mut self, key: u32) {
        let facts = self.facts;
        let (first, second, kind) = self.unordered_readers(key);
        for reader in [first, second].into_iter().flatten() {
            let others = facts.unordered(key).iter().filter(|writer| **writer != reader);
            for writer in others {
                let (source, target) = (self.nodes.commit(reader), self.nodes.start(*writer));
                self.arc(source, target, kind, key);
            }
        }
    }

    /// Adds the rw arcs to unordered writers, for levels with one node per transaction. A reader of
    /// the last version that is itself an unordered writer needs an arc to every other such writer,
    /// but not to itself. Two such readers already form a cycle, so at most one needs this
    /// treatment.
    fn add_unordered_unsplit(&mut self, key: u32) {
        let facts = self.facts;
        let unordered = facts.unordered(key);
        let (first, second, kind) = self.unordered_readers(key);
        if let (Some(first), Some(second)) = (first, second) {
            self.arc(first, second, Kind::Misses, key);
            self.arc(second, first, Kind::Misses, key);
        }

        let hub = self.hub();
        for reader in self.last_readers(key) {
            let is_first = first == Some(reader);
            let kind = if is_first { kind } else { Kind::Misses };
            self.arc(reader, hub, kind, key);
            if let Some(first) = first.filter(|first| *first != reader) {
                self.arc(reader, first, Kind::Misses, key);
            }
        }
        if let Some(last) = facts.ordered(key).last() {
            self.arc(*last, hub, Kind::Overwrites, key);
        }

        let mut readers: Vec<u32> = self.last_readers(key).collect();
        readers.sort_unstable();
        let is_blind = |writer: &&u32| readers.binary_search(writer).is_err();
        for writer in unordered.iter().filter(is_blind) {
            self.arc(hub, *writer, Kind::Misses, key);
        }
    }
}
