//! Checkers for causal memory (CM) and PRAM: each process needs a legal order (a *view*) of all
//! writes and its own reads.
//!
//! For a process p, *happened-before* HB is the smallest transitive relation that contains
//! - for CM: causality; for PRAM: the order of each process, and reads-from into p's own reads;
//! - w before v, for writes w and v of one key, when some read of p sees v and w is HB before that
//!   read.
//!
//! p has such an order exactly when HB has no cycle (*CyclicHB*) and no write of a key is HB before
//! a read of p that returns "never written" (*WriteHBInitRead*). For CM this is Bouajjani et al.
//! 2017, section 5.3. The argument is the same for both. Take the reads of p in turn. Before each,
//! place its HB predecessors that are not placed yet, in the order of HB. All writes of its key
//! placed so far are HB before the read. So they are HB before the write it saw, which is therefore
//! the last of them.
//!
//! p's own reads r0, r1, … form one chain, so their sets of predecessors are nested and a node
//! needs only one number. Its *level* is the least j for which it is HB before rj, or is rj. Levels
//! are lowered until
//! - a node's level is at most that of each node after it;
//! - the level of a write of a key is at most that of the write seen by the first read of that key
//!   at or after its level;
//! - of two successive reads of a key, the write that the first saw has at most the level of the
//!   write that the second saw.
//!
//! By transitivity the last two rules stand for all edges from a write to a write that a later read
//! saw, so O(n) edges are enough.
//!
//! A branch (an indeterminate compare-and-set) is checked as a process of its own. Its reads are
//! those of its session before it, and then its own.
//!
//! Time is O(n) for each process and round. Rounds repeat until no level changes: typically two or
//! three, polynomially many at worst. Memory is O(n), plus a certificate of n numbers for each
//! process that reads.

use alloc::{vec, vec::Vec};

use super::conflict::{Conflict, compact};
use super::graph::{Graph, INITIAL};
use super::order::{Chains, NONE, Poller};
use super::topological::{Sorted, topological_sort};
use super::violation::{
    CheckResult, Link, LinkKind, Violation, causes, shortest_cycle, stuck_cycle,
};
use super::{Certificate, rules, visibility};
use crate::Limits;
use crate::history::{OperationId, ProcessId};
use crate::order::Arrange;
use crate::transactions::Transactions;
use crate::verdict::UnknownReason;

/// The model to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    CausalMemory,
    Pram,
}

/// The owner of a view.
#[derive(Clone, Copy, Debug)]
enum Viewer {
    Session(u32),
    /// This node, and the nodes of its session before it.
    Branch(u32),
}

impl Viewer {
    /// The viewer's read nodes, ascending.
    fn reads(self, graph: &Graph) -> Vec<u32> {
        let (session, branch) = match self {
            Self::Session(session) => (session, None),
            Self::Branch(node) => (graph.nodes[node as usize].session, Some(node)),
        };
        let chain = graph.chain(session).iter().copied();
        let own = chain.take_while(|node| branch.is_none_or(|branch| *node < branch)).chain(branch);
        own.filter(|node| graph.read(*node).is_some()).collect()
    }

    fn owns(self, graph: &Graph, node: u32) -> bool {
        let (chain, _) = graph.position(node);
        match self {
            Self::Session(session) => chain == session,
            Self::Branch(branch) => {
                node == branch || node < branch && chain == graph.nodes[branch as usize].session
            }
        }
    }
}

/// Finds an order for each process that reads, and then for each branch. For CM it runs only after
/// causality was found acyclic.
pub(super) fn check_all(
    history: &Transactions,
    graph: &Graph,
    kind: Kind,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<CheckResult<Certificate>, UnknownReason> {
    if kind == Kind::CausalMemory
        && let Err(violation) = visibility::check(graph, false, limits, keep_going)?
    {
        return Ok(Err(violation));
    }

    let mut views = Vec::new();
    let mut bytes = 0_usize;
    let sessions = (0..graph.sessions_count as u32).map(Viewer::Session);
    for viewer in sessions.chain(graph.branches().map(Viewer::Branch)) {
        let Some(first) = viewer.reads(graph).first().copied() else {
            continue;
        };
        let order = match check(graph, kind, viewer, limits, keep_going)? {
            Ok(order) => order,
            Err(violation) => return Ok(Err(violation)),
        };

        bytes = bytes.saturating_add(order.len().saturating_mul(size_of::<OperationId>()));
        if bytes > limits.bytes_max {
            return Err(UnknownReason::MemoryBound);
        }

        let headers = history.headers();
        let header = headers.get(graph.id(first).0);
        let process = header.map_or(ProcessId::default(), |it| history.process(it.session));
        views.push((process, order.iter().map(|node| graph.id(*node)).collect()));
    }
    Ok(Ok(Certificate::Views(views)))
}

/// The order for this viewer, as nodes. For PRAM it leaves out the reads of other processes.
fn check(
    graph: &Graph,
    kind: Kind,
    viewer: Viewer,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<CheckResult<Vec<u32>>, UnknownReason> {
    let mut view = View::new(graph, kind, viewer, limits.bytes_max);
    view.compute_levels(keep_going)?;
    if let Some(violation) = view.initial_read() {
        return Ok(Err(violation));
    }

    let edges = view.edges();
    let level = |node: u32| view.level(node);
    match topological_sort(graph, &edges, level, |node| view.is_kept(node), keep_going)? {
        Sorted::Order(mut order) => {
            order.retain(|node| view.is_in_order(*node));
            // Only the past of a branch has a level, so its view ends with it.
            if matches!(viewer, Viewer::Branch(_)) {
                order.retain(|node| view.level(*node) != NONE);
            }
            Ok(Ok(order))
        }
        Sorted::Cyclic { walked } => Ok(Err(view.cycle(&edges, &walked))),
    }
}

struct View<'a> {
    graph: &'a Graph,
    kind: Kind,
    viewer: Viewer,
    reads: Vec<u32>,
    /// Sorted by key, then by read index.
    by_key: Vec<KeyRead>,
    levels: Vec<u32>,
    /// For each node its last entry in `log`.
    entries: Vec<u32>,
    log: Vec<Entry>,
    pending: Vec<Entry>,
    bytes_max: usize,
    poller: Poller,
}

/// A read of p.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct KeyRead {
    key: u32,
    /// The index of this read among p's reads.
    read_index: u32,
    /// The node it saw, or [`INITIAL`].
    seen: u32,
}

/// A level with its reason. The entries prove that a node is before a read of p.
#[derive(Clone, Copy, Debug)]
struct Entry {
    node: u32,
    level: u32,
    /// The next node on the path to p's read; `NONE` for that read itself.
    via: u32,
    /// The read of p that saw `via`, when that is why the node precedes `via`; else `NONE`.
    read_index: u32,
    /// The previous entry of the same node.
    previous: u32,
}

impl<'a> View<'a> {
    fn new(graph: &'a Graph, kind: Kind, viewer: Viewer, bytes_max: usize) -> Self {
        let reads = viewer.reads(graph);
        let mut by_key: Vec<KeyRead> = (0..)
            .zip(&reads)
            .filter_map(|(read_index, node)| {
                let (key, seen) = graph.read(*node)?;
                Some(KeyRead { key, read_index, seen })
            })
            .collect();
        by_key.arrange();

        Self {
            graph,
            kind,
            viewer,
            reads,
            by_key,
            levels: vec![NONE; graph.nodes_count()],
            entries: vec![NONE; graph.nodes_count()],
            log: Vec::new(),
            pending: Vec::new(),
            bytes_max,
            poller: Poller::default(),
        }
    }

    fn level(&self, node: u32) -> u32 {
        self.levels.get(node as usize).copied().unwrap_or(NONE)
    }

    fn own_read(&self, read_index: u32) -> u32 {
        self.reads.get(read_index as usize).copied().unwrap_or(NONE)
    }

    /// Whether the reads-from edge into this node counts.
    fn is_kept(&self, node: u32) -> bool {
        self.kind == Kind::CausalMemory || self.viewer.owns(self.graph, node)
    }

    fn is_in_order(&self, node: u32) -> bool {
        self.kind == Kind::CausalMemory
            || self.graph.written(node).is_some()
            || self.viewer.owns(self.graph, node)
    }

    /// The index of the first read that this write may precede. An operation of p that both reads
    /// and writes does not precede itself, whatever its level. (A level below its own index would
    /// mean a cycle anyway.)
    fn first_read_index(&self, write: u32) -> u32 {
        if self.viewer.owns(self.graph, write)
            && let Ok(read_index) = self.reads.binary_search(&write)
        {
            (read_index as u32).saturating_add(1)
        } else {
            self.level(write)
        }
    }

    /// Lowers the levels to their fixed point.
    fn compute_levels(
        &mut self,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), UnknownReason> {
        for read_index in 0..self.reads.len() as u32 {
            self.set(Entry {
                node: self.own_read(read_index),
                level: read_index,
                via: NONE,
                read_index: NONE,
                previous: NONE,
            });
            self.propagate(keep_going)?;
        }

        loop {
            let settled = self.log.len();
            let mut end = self.by_key.len();
            while let Some(last) = end.checked_sub(1).and_then(|at| self.by_key.get(at)) {
                let key = last.key;
                let begin = self.by_key.partition_point(|it| it.key < key);
                self.settle_reads(begin..end, keep_going)?;
                self.settle_writes(key, begin..end, keep_going)?;
                end = begin;
            }
            if self.log.len() == settled {
                return Ok(());
            }
        }
    }

    fn settle_reads(
        &mut self,
        reads: core::ops::Range<usize>,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), UnknownReason> {
        let mut later: Option<KeyRead> = None;
        for at in reads.rev() {
            let Some(read) = self.by_key.get(at).copied() else {
                continue;
            };
            if read.seen == INITIAL {
                continue;
            }
            if let Some(later) = later.replace(read)
                && later.seen != read.seen
            {
                self.lower(read.seen, later, keep_going)?;
            }
        }
        Ok(())
    }

    fn settle_writes(
        &mut self,
        key: u32,
        reads: core::ops::Range<usize>,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), UnknownReason> {
        let graph = self.graph;
        for group in graph.groups(key) {
            for write in graph.writes(group) {
                if self.level(*write) == NONE {
                    break;
                }
                if let Some(read) = self.next_read(*write, reads.clone()) {
                    self.lower(*write, read, keep_going)?;
                }
            }
        }
        Ok(())
    }

    /// The first later read of the write's key, if that read saw another write.
    fn next_read(&self, write: u32, reads: core::ops::Range<usize>) -> Option<KeyRead> {
        let read_index = self.first_read_index(write);
        let reads = self.by_key.get(reads).unwrap_or_default();
        let at = reads.partition_point(|it| it.read_index < read_index);
        let mut rest = reads.get(at..).unwrap_or_default().iter();
        let read = rest.find(|it| it.seen != INITIAL)?;
        (read.seen != write).then_some(*read)
    }

    /// Records that `write` is before the write that this read saw.
    fn lower(
        &mut self,
        write: u32,
        read: KeyRead,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<(), UnknownReason> {
        let level = self.level(read.seen);
        if self.level(write) <= level {
            return Ok(());
        }
        self.set(Entry {
            node: write,
            level,
            via: read.seen,
            read_index: read.read_index,
            previous: NONE,
        });
        self.propagate(keep_going)
    }

    fn set(&mut self, entry: Entry) {
        if self.level(entry.node) > entry.level {
            self.pending.push(entry);
        }
    }

    /// Sets the pending levels, and lowers those of all predecessors.
    fn propagate(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Result<(), UnknownReason> {
        while let Some(head) = self.pending.pop() {
            let mut entry = head;
            while self.level(entry.node) > entry.level {
                if self.poller.step(keep_going)? && self.bytes() > self.bytes_max {
                    return Err(UnknownReason::MemoryBound);
                }
                self.write(entry);

                let writer = self.graph.writer(entry.node).filter(|_| self.is_kept(entry.node));
                for source in writer.into_iter().chain(self.graph.parent(entry.node)) {
                    self.set(Entry {
                        node: source,
                        level: head.level,
                        via: entry.node,
                        read_index: NONE,
                        previous: NONE,
                    });
                }

                let Some(previous) = self.graph.previous(entry.node) else {
                    break;
                };
                entry = Entry {
                    node: previous,
                    level: head.level,
                    via: head.node,
                    read_index: NONE,
                    previous: NONE,
                };
            }
        }
        Ok(())
    }

    fn bytes(&self) -> usize {
        let entries = self.log.len().saturating_add(self.pending.len());
        let levels = self.levels.len().saturating_mul(8);
        entries.saturating_mul(size_of::<Entry>()).saturating_add(levels)
    }

    fn write(&mut self, entry: Entry) {
        let node = entry.node as usize;
        if let (Some(level), Some(last)) = (self.levels.get_mut(node), self.entries.get_mut(node)) {
            *level = entry.level;
            let previous = core::mem::replace(last, self.log.len() as u32);
            self.log.push(Entry { previous, ..entry });
        }
    }

    /// A read of "never written" after a write.
    fn initial_read(&self) -> Option<Violation> {
        let reads = self.by_key.iter().filter(|it| it.seen == INITIAL);
        for read in reads {
            for group in self.graph.groups(read.key) {
                let write = self.graph.writes(group).first().copied()?;
                if self.first_read_index(write) > read.read_index {
                    continue;
                }

                let mut links = self.path(write, read.read_index);
                links.push(Link {
                    source: self.own_read(read.read_index),
                    target: write,
                    kind: LinkKind::Misses,
                });
                let rule = match self.kind {
                    Kind::CausalMemory => rules::WRITE_HB_INIT_READ,
                    Kind::Pram => rules::WRITE_PRAM_INIT_READ,
                };
                return Some(self.violation(rule, links));
            }
        }
        None
    }

    /// The edges that are not in the graph.
    fn edges(&self) -> Vec<Conflict> {
        let mut edges = Vec::new();
        let mut add = |older: u32, read: &KeyRead| {
            edges.push(Conflict {
                newer: read.seen,
                older,
                reader: self.own_read(read.read_index),
            });
        };

        for pair in self.by_key.windows(2) {
            if let [read, later] = pair
                && read.key == later.key
                && read.seen != later.seen
                && read.seen != INITIAL
                && later.seen != INITIAL
            {
                add(read.seen, later);
            }
        }

        let mut begin = 0;
        while let Some(read) = self.by_key.get(begin) {
            let end = self.by_key.partition_point(|it| it.key <= read.key);
            for group in self.graph.groups(read.key) {
                for write in self.graph.writes(group) {
                    if self.level(*write) == NONE {
                        break;
                    }
                    if let Some(read) = self.next_read(*write, begin..end) {
                        add(*write, &read);
                    }
                }
            }
            begin = end;
        }

        compact(&mut edges);
        edges
    }

    fn cycle(&self, edges: &[Conflict], walked: &[u32]) -> Violation {
        let mut incoming = |node: u32, into: &mut Vec<(u32, LinkKind)>| {
            causes(self.graph, node, into);
            into.retain(|(_, kind)| *kind != LinkKind::Reads || self.is_kept(node));
            let first = edges.partition_point(|it| it.newer < node);
            let all = edges.get(first..).unwrap_or_default().iter();
            let own = all.take_while(|it| it.newer == node);
            into.extend(own.map(|it| (it.older, LinkKind::Arbitrated(it.reader))));
        };

        let cycle = stuck_cycle(self.graph, walked, &mut incoming);
        let links = shortest_cycle(self.graph, cycle, &mut incoming);
        let rule = match self.kind {
            Kind::CausalMemory => rules::CYCLIC_HB,
            Kind::Pram => rules::CYCLIC_PRAM,
        };
        self.violation(rule, links)
    }

    /// The path from a node to p's read with this index, reconstructed from the log.
    fn path(&self, node: u32, read_index: u32) -> Vec<Link> {
        let mut links = Vec::new();
        let mut at = self.entry(node, read_index);
        while let Some(entry) = self.log.get(at as usize) {
            if entry.via == NONE {
                let read = self.own_read(read_index);
                if entry.node != read {
                    links.push(Link { source: entry.node, target: read, kind: LinkKind::Session });
                }
                break;
            }
            links.push(Link { source: entry.node, target: entry.via, kind: self.link_kind(entry) });
            at = self.entry(entry.via, entry.level);
        }
        links
    }

    fn link_kind(&self, entry: &Entry) -> LinkKind {
        if entry.read_index != NONE {
            LinkKind::Arbitrated(self.own_read(entry.read_index))
        } else if self.graph.writer(entry.via) == Some(entry.node) {
            LinkKind::Reads
        } else {
            LinkKind::Session
        }
    }

    /// The oldest entry that orders this node before p's read with this index.
    fn entry(&self, node: u32, read_index: u32) -> u32 {
        let mut at = self.entries.get(node as usize).copied().unwrap_or(NONE);
        while let Some(entry) = self.log.get(at as usize) {
            match self.log.get(entry.previous as usize) {
                Some(older) if older.level <= read_index => at = entry.previous,
                _ => break,
            }
        }
        at
    }

    /// Creates a violation whose support includes the nodes that justify its conflict edges.
    fn violation(&self, rule: crate::verdict::Rule, links: Vec<Link>) -> Violation {
        let mut violation = Violation::new(rule, links);
        let mut stack: Vec<u32> = Vec::new();
        let index_of = |reader: u32| self.reads.binary_search(&reader).map_or(NONE, |it| it as u32);
        for link in &violation.links {
            if let LinkKind::Arbitrated(reader) = link.kind {
                stack.push(self.entry(link.source, index_of(reader)));
            }
        }

        let mut is_visited = vec![false; self.log.len()];
        let mut support = Vec::new();
        while let Some(at) = stack.pop() {
            let (Some(entry), Some(seen)) =
                (self.log.get(at as usize), is_visited.get_mut(at as usize))
            else {
                continue;
            };
            if core::mem::replace(seen, true) {
                continue;
            }

            support.push(entry.node);
            if entry.via != NONE {
                stack.push(self.entry(entry.via, entry.level));
            }
            if entry.read_index != NONE {
                support.push(self.own_read(entry.read_index));
                stack.push(self.entry(entry.node, entry.read_index));
            }
        }

        violation.extend_support(support);
        violation
    }
}
