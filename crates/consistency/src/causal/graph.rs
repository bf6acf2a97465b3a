//! The operation graph of the causal checkers. Each node reads a key, writes a key, or does both.
//! Nodes form chains in session order, and each read refers to its write.
//!
//! Nodes: every committed operation with a known read or a write, and every indeterminate write
//! whose value a node read. Failed operations are left out. Indeterminate writes without a reader
//! are left out too, because they constrain nothing.
//!
//! Chains: a session's operations in their order form a chain. An indeterminate write may take
//! effect at any time after its call. So it follows the earlier operations of its session and
//! precedes none of the later ones. Unless it is the last of its session, it forms a chain of its
//! own after the node of the session that it follows.
//!
//! Branches: an indeterminate compare-and-set that is a node took effect, so it read its expected
//! value. It always forms a chain of its own.

use alloc::{collections::BTreeMap, vec, vec::Vec};

use super::order::{Chains, NONE};
use crate::history::OperationId;
use crate::intern::{Mixer, Slots};
use crate::transactions::{MicroKind, TransactionOutcome, Transactions};
use crate::verdict::NotCheckable;

/// [`Node::source`]: the read returned "never written".
pub(super) const INITIAL: u32 = u32::MAX - 1;
/// [`Node::source`]: the read returned a value that no operation wrote.
pub(super) const THIN_AIR: u32 = u32::MAX - 2;
/// The maximum number of operations. It keeps node numbers below the sentinel values.
pub(super) const OPERATIONS_MAX: usize = (u32::MAX - 16) as usize;

/// An operation that takes part in the check.
#[derive(Clone, Copy, Debug)]
pub(super) struct Node {
    /// The index of the operation in the history.
    pub(super) id: u32,
    pub(super) session: u32,
    /// The key it read, or `NONE`.
    pub(super) read: u32,
    /// The node whose write it read, [`INITIAL`] or [`THIN_AIR`]; `NONE` when it read nothing.
    pub(super) source: u32,
    /// The key it wrote, or `NONE`.
    pub(super) written: u32,
    /// Whether it is an indeterminate write.
    pub(super) is_indeterminate: bool,
}

impl Node {
    /// Whether it is an indeterminate compare-and-set.
    pub(super) const fn is_branch(&self) -> bool {
        self.is_indeterminate && self.source != NONE
    }
}

/// Nodes, ascending by operation, and the order among them.
#[derive(Debug)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    pub(super) keys_count: usize,
    pub(super) sessions_count: usize,
    /// For each node, its chain and its 1-based position in that chain.
    positions: Vec<(u32, u32)>,
    /// The start offset of each chain in `members`, followed by the total length.
    first: Vec<u32>,
    members: Vec<u32>,
    /// For each chain beyond those of the sessions, the node it follows, or `NONE`.
    parents: Vec<u32>,
    /// The start offset of each key in `groups`, followed by the total length.
    key_first: Vec<u32>,
    groups: Vec<Group>,
    /// The writes, sorted by key, chain and position. The *version* of a write is its index here.
    writes: Vec<u32>,
    /// The position of each write in its chain, in one contiguous array for binary search.
    write_positions: Vec<u32>,
    /// For each node its version; `NONE` for a node without a write.
    versions: Vec<u32>,
}

/// The writes of one key in one chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Group {
    pub(super) chain: u32,
    first: u32,
    end: u32,
}

impl Chains for Graph {
    fn nodes_count(&self) -> usize {
        self.nodes.len()
    }

    fn chains_count(&self) -> usize {
        self.first.len().saturating_sub(1)
    }

    fn chain(&self, chain: u32) -> &[u32] {
        slice(&self.first, &self.members, chain)
    }

    fn position(&self, node: u32) -> (u32, u32) {
        self.positions.get(node as usize).copied().unwrap_or_default()
    }

    fn source(&self, node: u32, index: usize) -> Option<u32> {
        match (index, self.writer(node)) {
            (0, Some(writer)) => Some(writer),
            (0, None) | (1, Some(_)) => self.parent(node),
            _ => None,
        }
    }
}

fn slice<'a, T>(first: &[u32], all: &'a [T], number: u32) -> &'a [T] {
    let number = number as usize;
    match (first.get(number), first.get(number.saturating_add(1))) {
        (Some(first), Some(end)) => all.get(*first as usize..*end as usize).unwrap_or_default(),
        _ => &[],
    }
}

impl Graph {
    /// Builds the graph of the whole history. O(size of the history).
    pub(super) fn of(history: &Transactions) -> Result<Self, NotCheckable> {
        let writers = Writers::of(history)?;
        let sources = writers.sources(history)?;

        let mut nodes = Vec::with_capacity(history.len());
        let mut numbers = vec![NONE; history.len()];
        for (index, header) in history.headers().iter().enumerate() {
            let mut node = Node {
                id: index as u32,
                session: header.session,
                read: NONE,
                source: NONE,
                written: NONE,
                is_indeterminate: header.outcome == TransactionOutcome::Indeterminate,
            };
            if header.outcome != TransactionOutcome::Committed && !sources.is_read(index) {
                continue;
            }

            for micro in history.micros_of(index) {
                match micro.kind {
                    MicroKind::Read => {
                        node.read = micro.key;
                        node.source = sources.of(index);
                    }
                    MicroKind::Write => node.written = micro.key,
                    _ => {}
                }
            }

            if node.source != NONE || node.written != NONE {
                numbers[index] = nodes.len() as u32;
                nodes.push(node);
            }
        }

        // Translate the sources from operation indices to node numbers.
        for node in &mut nodes {
            if let Some(number) = numbers.get(node.source as usize) {
                node.source = *number;
            }
        }
        Ok(Self::new(nodes, history.keys_count(), history.sessions_count()))
    }

    /// The subgraph of the `kept` nodes, which must be ascending. A read is dropped if its write is
    /// not kept, or if it belongs to a branch without a reader.
    pub(super) fn keep(&self, kept: &[u32]) -> Self {
        let index_of = |node: u32| kept.binary_search(&node).map_or(NONE, |it| it as u32);
        let mut nodes: Vec<Node> =
            kept.iter().filter_map(|node| self.nodes.get(*node as usize).copied()).collect();
        for node in nodes.iter_mut().filter(|node| node.source < THIN_AIR) {
            node.source = index_of(node.source);
        }

        let readers = readers_of_indeterminate(&nodes);
        let (mut keys, mut sessions) = (Vec::new(), Vec::new());
        for (number, node) in (0..).zip(&mut nodes) {
            if node.is_indeterminate && !readers.contains_key(&number) {
                node.source = NONE;
            }
            if node.source == NONE {
                node.read = NONE;
            }
            keys.extend([node.read, node.written]);
            sessions.push(node.session);
        }

        // Renumber keys and sessions densely, so that the tables are sized for the subgraph.
        for numbers in [&mut keys, &mut sessions] {
            numbers.sort_unstable();
            numbers.dedup();
        }
        let number = |all: &[u32], it: u32| all.binary_search(&it).map_or(NONE, |at| at as u32);
        for node in &mut nodes {
            for key in [&mut node.read, &mut node.written] {
                if *key != NONE {
                    *key = number(&keys, *key);
                }
            }
            node.session = number(&sessions, node.session);
        }
        Self::new(nodes, keys.len(), sessions.len())
    }

    fn new(nodes: Vec<Node>, keys_count: usize, sessions_count: usize) -> Self {
        let mut graph = Self {
            positions: Vec::with_capacity(nodes.len()),
            keys_count,
            sessions_count,
            first: Vec::new(),
            members: vec![0; nodes.len()],
            parents: Vec::new(),
            key_first: Vec::new(),
            groups: Vec::new(),
            writes: Vec::new(),
            write_positions: Vec::new(),
            versions: vec![NONE; nodes.len()],
            nodes,
        };
        graph.build_chains();
        graph.group_writes();
        graph
    }

    fn build_chains(&mut self) {
        let mut last = vec![NONE; self.sessions_count];
        for (number, node) in self.nodes.iter().enumerate() {
            last[node.session as usize] = number as u32;
        }

        // The last node of each session's chain so far, and the length of that chain.
        let mut ends = vec![(NONE, 0_u32); self.sessions_count];
        for (number, node) in self.nodes.iter().enumerate() {
            let session = node.session as usize;
            let end = &mut ends[session];
            let is_last = last[session] == number as u32;
            if node.is_branch() || node.is_indeterminate && !is_last {
                let chain = self.sessions_count.saturating_add(self.parents.len());
                self.parents.push(end.0);
                self.positions.push((chain as u32, 1));
            } else {
                *end = (number as u32, end.1.saturating_add(1));
                self.positions.push((node.session, end.1));
            }
        }

        // Session chains come first, followed by the single-node chains.
        let mut total = 0_u32;
        self.first.push(0);
        for (_, length) in ends {
            total = total.saturating_add(length);
            self.first.push(total);
        }
        for _ in &self.parents {
            total = total.saturating_add(1);
            self.first.push(total);
        }

        for (number, (chain, position)) in self.positions.iter().enumerate() {
            let first = self.first[*chain as usize];
            let at = first.saturating_add(position.saturating_sub(1));
            self.members[at as usize] = number as u32;
        }
    }

    fn group_writes(&mut self) {
        // Counting sort by key.
        let mut next = vec![0_u32; self.keys_count.saturating_add(1)];
        for node in &self.nodes {
            if let Some(count) = next.get_mut(node.written as usize) {
                *count = count.saturating_add(1);
            }
        }
        let mut total = 0_u32;
        for count in &mut next {
            let begin = total;
            total = total.saturating_add(*count);
            *count = begin;
        }

        self.writes = vec![0; total as usize];
        let starts = next.clone();

        // Iterate chain by chain, so that each key's writes are sorted by chain and position.
        for number in &self.members {
            let key = self.written(*number).unwrap_or(NONE);
            if let Some(at) = next.get_mut(key as usize) {
                if let (Some(write), Some(version)) =
                    (self.writes.get_mut(*at as usize), self.versions.get_mut(*number as usize))
                {
                    *write = *number;
                    *version = *at;
                }
                *at = at.saturating_add(1);
            }
        }

        // Split the writes of each key into one group per chain.
        for key in 0..self.keys_count {
            self.key_first.push(self.groups.len() as u32);
            let begin = starts[key];
            let end = next[key];
            let mut current = NONE;
            for at in begin..end {
                let write = self.writes[at as usize];
                let (chain, _) = self.position(write);
                if chain != current {
                    current = chain;
                    self.groups.push(Group { chain, first: at, end: at });
                }
                if let Some(group) = self.groups.last_mut() {
                    group.end = at.saturating_add(1);
                }
            }
        }
        self.key_first.push(self.groups.len() as u32);

        let positions = self.writes.iter().map(|write| self.position(*write).1);
        self.write_positions = positions.collect();
    }

    pub(super) fn node(&self, node: u32) -> Option<&Node> {
        self.nodes.get(node as usize)
    }

    pub(super) fn id(&self, node: u32) -> OperationId {
        OperationId(self.node(node).map_or(0, |it| it.id as usize))
    }

    /// The key that `node` wrote.
    pub(super) fn written(&self, node: u32) -> Option<u32> {
        let key = self.node(node)?.written;
        (key != NONE).then_some(key)
    }

    /// The key that `node` read, and the node whose write it saw, or [`INITIAL`].
    pub(super) fn read(&self, node: u32) -> Option<(u32, u32)> {
        let node = self.node(node)?;
        (node.source != NONE && node.source != THIN_AIR).then_some((node.read, node.source))
    }

    /// The write that `node` read from.
    pub(super) fn writer(&self, node: u32) -> Option<u32> {
        let source = self.node(node)?.source;
        (source < THIN_AIR).then_some(source)
    }

    /// For the single node of an indeterminate write's chain: the last earlier node of its session.
    pub(super) fn parent(&self, node: u32) -> Option<u32> {
        let (chain, _) = self.position(node);
        let extra = (chain as usize).checked_sub(self.sessions_count)?;
        let parent = *self.parents.get(extra)?;
        (parent != NONE).then_some(parent)
    }

    /// The indeterminate compare-and-sets, ascending.
    pub(super) fn branches(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.nodes).filter(|(_, node)| node.is_branch()).map(|(number, _)| number)
    }

    /// The readers that prove that the branches among these nodes took effect.
    pub(super) fn proofs_of_branches(&self, nodes: &[u32]) -> Vec<u32> {
        let mut readers = readers_of_indeterminate(&self.nodes);
        let mut proofs = Vec::new();
        let is_branch = |node: &u32| self.node(*node).is_some_and(Node::is_branch);
        for mut node in nodes.iter().copied().filter(is_branch) {
            while let Some(reader) = readers.remove(&node) {
                proofs.push(reader);
                node = reader;
            }
        }
        proofs
    }

    /// The previous node of its chain.
    pub(super) fn previous(&self, node: u32) -> Option<u32> {
        let (chain, position) = self.position(node);
        let at = position.checked_sub(2)?;
        self.chain(chain).get(at as usize).copied()
    }

    /// The next node of its chain.
    pub(super) fn next(&self, node: u32) -> Option<u32> {
        let (chain, position) = self.position(node);
        self.chain(chain).get(position as usize).copied()
    }

    /// The writes of a key, chain by chain.
    pub(super) fn groups(&self, key: u32) -> &[Group] {
        slice(&self.key_first, &self.groups, key)
    }

    /// The writes of a group in the order of its chain.
    pub(super) fn writes(&self, group: &Group) -> &[u32] {
        &self.writes[group.first as usize..group.end as usize]
    }

    /// The version of the last write of the group among the first `known` nodes of its chain.
    pub(super) fn last_known(&self, group: &Group, known: u32) -> Option<u32> {
        let range = group.first as usize..group.end as usize;
        let positions = self.write_positions.get(range)?;
        let count = match positions {
            [only] => usize::from(*only <= known),
            _ => positions.partition_point(|position| *position <= known),
        };
        let before = count.checked_sub(1)?;
        Some(group.first.saturating_add(before as u32))
    }

    /// The version of this key that this node wrote; for [`INITIAL`], the version "never written".
    pub(super) fn version(&self, key: u32, source: u32) -> u32 {
        if source == INITIAL {
            (self.writes.len() as u32).saturating_add(key)
        } else {
            let version = self.versions.get(source as usize);
            version.copied().unwrap_or(NONE)
        }
    }

    /// The range of a key's versions: the first one, and the one after its last write.
    pub(super) fn versions(&self, key: u32) -> (u32, u32) {
        let groups = self.groups(key);
        match (groups.first(), groups.last()) {
            (Some(first), Some(last)) => (first.first, last.end),
            _ => (0, 0),
        }
    }

    /// The number of versions, including those of "never written".
    pub(super) const fn versions_count(&self) -> usize {
        self.writes.len().saturating_add(self.keys_count)
    }

    /// The write of a version.
    pub(super) fn write(&self, version: u32) -> u32 {
        self.writes.get(version as usize).copied().unwrap_or(NONE)
    }

    /// Memory usage in bytes.
    pub(super) fn bytes(&self) -> usize {
        let each = size_of::<Node>().saturating_add(24 + size_of::<Group>());
        self.nodes.len().saturating_mul(each)
    }
}

/// Maps each indeterminate write that took effect to one of its readers. Following the map
/// repeatedly ends at a committed operation.
fn readers_of_indeterminate(nodes: &[Node]) -> BTreeMap<u32, u32> {
    let mut readers = BTreeMap::new();
    for (mut reader, _) in (0..).zip(nodes).filter(|(_, node)| !node.is_indeterminate) {
        while let source = nodes[reader as usize].source
            && nodes.get(source as usize).is_some_and(|write| write.is_indeterminate)
            && !readers.contains_key(&source)
        {
            readers.insert(source, reader);
            reader = source;
        }
    }
    readers
}

/// The writer of each value of each key.
struct Writers {
    writes: Vec<Written>,
    slots: Slots,
}

struct Written {
    key: u32,
    value: u32,
    operation: u32,
    is_duplicate: bool,
}

/// For each operation the source of its read, and whether its own write was read.
struct Sources {
    sources: Vec<u32>,
    is_read: Vec<bool>,
}

impl Sources {
    fn of(&self, index: usize) -> u32 {
        self.sources.get(index).copied().unwrap_or(NONE)
    }

    fn is_read(&self, index: usize) -> bool {
        self.is_read.get(index).copied().unwrap_or(false)
    }
}

fn hash(key: u32, value: u32) -> u64 {
    let mut mixer = Mixer::default();
    mixer.add(u64::from(key) << 32 | u64::from(value));
    core::hash::Hasher::finish(&mixer)
}

impl Writers {
    fn of(history: &Transactions) -> Result<Self, NotCheckable> {
        let mut writers = Self { writes: Vec::new(), slots: Slots::new() };
        for (index, header) in history.headers().iter().enumerate() {
            if header.outcome == TransactionOutcome::Aborted {
                continue;
            }

            let operation = OperationId(index);
            let (mut read, mut has_written) = (None, false);
            for micro in history.micros_of(index) {
                match micro.kind {
                    MicroKind::ReadUnheard => {}
                    MicroKind::Read if read.is_none() && !has_written => read = Some(micro.key),
                    MicroKind::Write if !has_written && read.is_none_or(|key| key == micro.key) => {
                        has_written = true;
                        writers.add(micro.key, micro.value, index as u32);
                    }
                    MicroKind::Read | MicroKind::Write => {
                        return Err(NotCheckable::SeveralSteps { operation });
                    }
                    MicroKind::Append | MicroKind::ReadPrefix | MicroKind::ReadStrange => {
                        return Err(NotCheckable::NotReadOrWrite { operation });
                    }
                }
            }
        }
        Ok(writers)
    }

    fn find(&self, key: u32, value: u32) -> Option<usize> {
        let is_match = |number: u32| {
            let written = self.writes.get(number as usize);
            written.is_some_and(|it| it.key == key && it.value == value)
        };
        let found = self.slots.find(hash(key, value), is_match)?;
        Some(found as usize)
    }

    fn add(&mut self, key: u32, value: u32, operation: u32) {
        if let Some(known) = self.find(key, value) {
            self.writes[known].is_duplicate = true;
            return;
        }

        let number = self.writes.len() as u32;
        self.writes.push(Written { key, value, operation, is_duplicate: false });
        let writes = &self.writes;
        self.slots.insert(hash(key, value), number, |other| {
            let it = writes.get(other as usize);
            it.map_or(0, |it| hash(it.key, it.value))
        });
    }

    /// Finds the write of every read that happened. A value may be written twice if it is never
    /// read.
    fn sources(&self, history: &Transactions) -> Result<Sources, NotCheckable> {
        let mut sources = vec![NONE; history.len()];
        let mut is_read = vec![false; history.len()];
        let headers = history.headers().iter().enumerate();
        for (mut reader, _) in
            headers.filter(|(_, header)| header.outcome == TransactionOutcome::Committed)
        {
            // An indeterminate compare-and-set whose value was read is a reader in turn.
            loop {
                let source = self.source(history, reader)?;
                sources[reader] = source;
                let Some(was_read) = is_read.get_mut(source as usize) else {
                    break;
                };
                if core::mem::replace(was_read, true)
                    || history.outcome(source) == Some(TransactionOutcome::Committed)
                {
                    break;
                }
                reader = source as usize;
            }
        }
        Ok(Sources { sources, is_read })
    }

    /// The operation that `reader` read from, or a sentinel as in [`Node::source`].
    fn source(&self, history: &Transactions, reader: usize) -> Result<u32, NotCheckable> {
        let mut steps = history.micros_of(reader).iter();
        let Some(micro) = steps.find(|micro| micro.kind == MicroKind::Read) else {
            return Ok(NONE);
        };

        let is_initial = micro.value == Transactions::NIL;
        let found = self.find(micro.key, micro.value);
        match found.and_then(|it| self.writes.get(it)) {
            // The value is also the key's initial value, which counts as a first write of it.
            Some(it) if it.is_duplicate || is_initial => Err(NotCheckable::WrittenTwice {
                key: history.key(micro.key),
                value: history.recorded_value(micro.value),
            }),
            Some(it) => Ok(it.operation),
            None if is_initial => Ok(INITIAL),
            None => Ok(THIN_AIR),
        }
    }
}
