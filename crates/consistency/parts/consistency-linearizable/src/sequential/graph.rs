//! The reads-from graph of registers: each read with its unique write.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

/// Marks the absence of a node or a version.
pub(super) const NONE: u32 = u32::MAX;

/// An upper bound on the memory of a node in the graph and in the search, excluding learned
/// constraints.
const NODE_BYTES: usize = 256;

/// The source of the value that an operation read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The operation does not read.
    Nothing,
    Initial,
    /// The value of the access with this index.
    Write(u32),
    /// A value that no operation wrote.
    Unwritten,
}

/// An operation that reads, writes, or both. Accesses are grouped by process, in program order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Access {
    pub(super) process: u32,
    pub(super) key: u32,
    pub(super) source: Source,
    pub(super) is_write: bool,
    pub(super) call: u64,
    /// The position of its return; `u64::MAX` if it has none.
    pub(super) end: u64,
}

/// An access that must appear in the order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Node {
    pub(super) access: u32,
    pub(super) process: u32,
    /// The number of *required* (completed) nodes of its process that precede it.
    pub(super) after: u32,
    pub(super) key: u32,
    /// The version that it read: a node, [`Graph::initial`], or [`NONE`].
    pub(super) source: u32,
    pub(super) reads_unwritten: bool,
    pub(super) is_write: bool,
    /// `false` for an indeterminate write whose value was read. Later operations of its process
    /// need not follow such a write.
    pub(super) is_required: bool,
    /// The earliest return of this node or its readers. Only used as a search heuristic.
    pub(super) end: u64,
    /// For a write, the number of required nodes that had returned before its call.
    pub(super) returned: u32,
}

#[derive(Debug)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    /// The required nodes of each process.
    pub(super) processes: Vec<Vec<u32>>,
    /// The required nodes in the order of their returns.
    pub(super) by_return: Vec<u32>,
    pub(super) keys_count: usize,
}

impl Graph {
    /// Builds the graph in which the sorted `known` accesses are required, and all other writes are
    /// indeterminate. Indeterminate writes that no node reads are omitted, because a valid order
    /// stays valid without them. O(k log k) for k nodes.
    pub(super) fn new(accesses: &[Access], known: &[usize]) -> Self {
        let members = with_sources(accesses, known);
        let mut graph = Self {
            nodes: Vec::with_capacity(members.len()),
            processes: Vec::new(),
            by_return: Vec::new(),
            keys_count: 0,
        };

        let (mut keys, mut process) = (BTreeMap::new(), None);
        let mut required = known.iter().peekable();
        for (number, member) in (0..).zip(&members) {
            let access = &accesses[*member];
            if process.replace(access.process) != Some(access.process) {
                graph.processes.push(Vec::new());
            }

            let fresh = keys.len() as u32;
            let key = *keys.entry(access.key).or_insert(fresh);
            let process = graph.processes.len() - 1;
            let is_required = required.next_if_eq(&member).is_some();
            graph.nodes.push(Node {
                access: *member as u32,
                process: process as u32,
                after: graph.processes[process].len() as u32,
                key,
                source: match access.source {
                    Source::Nothing | Source::Unwritten => NONE,
                    Source::Initial => members.len() as u32 + key,
                    Source::Write(write) => {
                        members.partition_point(|it| *it < write as usize) as u32
                    }
                },
                reads_unwritten: access.source == Source::Unwritten,
                is_write: access.is_write,
                is_required,
                end: access.end,
                returned: 0,
            });
            if is_required {
                graph.processes[process].push(number);
            }
        }

        graph.keys_count = keys.len();
        graph.record_timing(accesses);
        graph
    }

    fn record_timing(&mut self, accesses: &[Access]) {
        let required = (0..).zip(&self.nodes).filter(|(_, node)| node.is_required);
        let mut returns: Vec<(u64, usize)> =
            required.map(|(number, node)| (node.end, number)).collect();
        returns.sort_unstable();

        for number in 0..self.nodes.len() {
            let Node { access, source, is_write, .. } = self.nodes[number];
            let Access { call, end, .. } = accesses[access as usize];
            if is_write {
                self.nodes[number].returned = returns.partition_point(|it| it.0 < call) as u32;
            }
            if let Some(write) = self.nodes.get_mut(source as usize) {
                write.end = write.end.min(end);
            }
        }

        self.by_return = returns.into_iter().map(|(_, number)| number as u32).collect();
    }

    /// Extends `nodes` with the proof that each indeterminate node took effect: a chain of readers
    /// that ends at a required node.
    pub(super) fn with_readers(&self, mut nodes: Vec<u32>) -> Vec<u32> {
        let mut readers = alloc::vec![NONE; self.nodes.len()];
        for (mut reader, _) in (0..).zip(&self.nodes).filter(|(_, node)| node.is_required) {
            while let source = self.nodes[reader as usize].source
                && readers.get(source as usize) == Some(&NONE)
                && !self.nodes[source as usize].is_required
            {
                readers[source as usize] = reader;
                reader = source;
            }
        }

        let mut index = 0;
        while let Some(node) = nodes.get(index) {
            let reader = core::mem::replace(&mut readers[*node as usize], NONE);
            nodes.extend((reader != NONE).then_some(reader));
            index += 1;
        }

        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// The version of a key before its first write.
    pub(super) const fn initial(&self, key: u32) -> u32 {
        self.nodes.len() as u32 + key
    }

    pub(super) const fn bytes(&self) -> usize {
        self.nodes.len().saturating_mul(NODE_BYTES)
    }
}

/// Returns the closure of `known` under the reads-from relation, sorted.
fn with_sources(accesses: &[Access], known: &[usize]) -> Vec<usize> {
    let mut others = BTreeSet::new();
    for mut access in known.iter().copied() {
        while let Source::Write(write) = accesses[access].source
            && known.binary_search(&(write as usize)).is_err()
            && others.insert(write as usize)
        {
            access = write as usize;
        }
    }

    let mut members: Vec<usize> = known.iter().copied().chain(others).collect();
    members.sort_unstable();
    members
}
