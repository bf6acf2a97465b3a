//! Backtracking search for the version order of *open* keys, those whose order the reads do not
//! determine (Biswas and Enea 2019, section 4, with separate start and commit nodes).
//!
//! Nodes are placed one by one, each after all its predecessors in the constraints. Two more rules
//! apply:
//! 1. a register's version is replaced only when all its readers have started;
//! 2. for snapshot isolation, two writers of an open key never overlap.
//!
//! By the first rule, all remaining readers of existing versions read the newest version. So the
//! set of placed nodes determines the state, and their order does not matter. A set from which no
//! order led to the end is remembered and never tried again. There are at most (transactions /
//! chains + 1) ^ chains such sets.
//!
//! Some nodes are placed as soon as possible, without a choice, because that excludes no other
//! order: those that write no open key; a writer, if no other reader or writer of its keys'
//! versions could still precede it; and a commit under snapshot isolation. Otherwise the search
//! first tries the transaction that committed first.

use alloc::{collections::BTreeSet, vec, vec::Vec};

use super::{
    constraints::{Nodes, is_snapshot_isolation},
    open::{Chains, OpenKeys},
};
use crate::order::Arrange;
use crate::{
    Consistency, Limits, UnknownReason,
    transactions::{
        budget::{STRIDE, Stop},
        facts::{Facts, NONE, Rows, at},
        graph::Graph,
    },
};

#[derive(Debug)]
pub(super) struct Search<'s, 'a> {
    facts: &'s Facts<'a>,
    nodes: Nodes,
    graph: &'s Graph,
    open: &'s OpenKeys,
    chains: &'s Chains,
    /// For each node, the number of arcs from nodes that are not placed yet.
    in_degree: Vec<u32>,
    /// For each chain, the number of its placed nodes.
    positions: Vec<u32>,
    placed: Vec<u32>,
    /// For each open key, its newest version plus one, or zero if it has none.
    newest: Vec<u32>,
    /// The value of `newest` before each placed commit, for backtracking.
    replaced: Vec<u32>,
    /// For each open key, the number of writers that have yet to commit.
    writers_left: Vec<u32>,
    /// For each open key, the writer that has started but not committed (snapshot isolation only).
    active_writer: Vec<u32>,
    /// The number of readers that have yet to start, indexed by open key and by version plus one.
    readers_left: Vec<Vec<u32>>,
    /// For each transaction, the open keys that it reads, each with its version plus one.
    reads_of: Rows<(u32, u32)>,
    steps: usize,
}

/// A choice point: the number of placed nodes, and the remaining candidates, with the best last.
#[derive(Debug)]
struct Frame {
    mark: usize,
    candidates: Vec<u32>,
}

impl<'s, 'a> Search<'s, 'a> {
    pub(super) fn new(
        facts: &'s Facts<'a>,
        nodes: Nodes,
        graph: &'s Graph,
        open: &'s OpenKeys,
        chains: &'s Chains,
    ) -> Self {
        let is_list = |key: u32| facts.is_list(key);
        let registers = || (0_u32..).zip(&open.keys).filter(|(_, key)| !is_list(**key));
        let reads_of = Rows::group(facts.history.len(), (NONE, 0), || {
            registers().flat_map(|(index, key)| {
                let reads = facts.reads.row(*key).iter();
                reads.map(move |read| (read.reader, (index, read.version.wrapping_add(1))))
            })
        });

        let mut readers_left = Vec::with_capacity(open.keys.len());
        for key in &open.keys {
            let mut left = vec![0; facts.writers(*key).len().saturating_add(1)];
            let reads = facts.reads.row(*key).iter().filter(|_| !is_list(*key));
            for read in reads {
                adjust(&mut left, read.version.wrapping_add(1), 1);
            }
            readers_left.push(left);
        }

        let mut search = Self {
            facts,
            nodes,
            graph,
            open,
            chains,
            in_degree: vec![0; graph.nodes_count()],
            positions: vec![0; chains.members.len()],
            placed: Vec::new(),
            newest: vec![0; open.keys.len()],
            replaced: Vec::new(),
            writers_left: open.keys.iter().map(|key| facts.unordered(*key).len() as u32).collect(),
            active_writer: vec![NONE; open.keys.len()],
            readers_left,
            reads_of,
            steps: 0,
        };
        search.count_arcs();
        search
    }

    fn count_arcs(&mut self) {
        for node in 0..self.graph.nodes_count() as u32 {
            for arc in self.graph.out(node) {
                adjust(&mut self.in_degree, arc.target, 1);
            }
        }

        let free: Vec<u32> = (self.nodes.first_hub()..self.graph.nodes_count() as u32)
            .filter(|hub| self.in_degree[*hub as usize] == 0)
            .collect();
        for hub in free {
            self.release(hub);
        }
    }

    /// The transactions in a legal order, or `None` if there is none.
    pub(super) fn run(
        mut self,
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Option<Vec<u32>>, Stop> {
        let nodes_each = if self.nodes.is_split() { 2 } else { 1 };
        let members = self.chains.members.iter().map(Vec::len).sum::<usize>();
        let total = members.saturating_mul(nodes_each);
        let mut dead_ends: BTreeSet<Vec<u32>> = BTreeSet::new();
        let mut frames: Vec<Frame> = Vec::new();
        let state_bytes = self.positions.len().saturating_mul(4).saturating_add(64);

        loop {
            self.place_safe_nodes(keep_going)?;
            if self.placed.len() >= total {
                let commits = self.placed.iter().filter(|node| self.nodes.is_commit(**node));
                return Ok(Some(
                    commits.filter_map(|node| self.nodes.transaction(*node)).collect(),
                ));
            }

            let is_dead_end = dead_ends.contains(&self.positions);
            frames.push(Frame {
                mark: self.placed.len(),
                candidates: if is_dead_end { Vec::new() } else { self.candidates() },
            });
            let remembered = dead_ends.len().saturating_add(frames.len());
            if remembered.saturating_mul(state_bytes) > limits.bytes_max
                || dead_ends.len() > limits.entries_max
            {
                return Err(Stop::Unknown(UnknownReason::MemoryBound));
            }

            // Try the next candidate, backtracking over exhausted choice points.
            loop {
                let Some(frame) = frames.last_mut() else {
                    return Ok(None);
                };
                let (mark, next) = (frame.mark, frame.candidates.pop());
                self.backtrack(mark);
                if let Some(node) = next {
                    self.place_node(node, keep_going)?;
                    break;
                }
                dead_ends.insert(self.positions.clone());
                frames.pop();
            }
        }
    }

    /// Places every node that can be placed without excluding a valid order.
    fn place_safe_nodes(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Result<(), Stop> {
        let mut has_changed = true;
        while has_changed {
            has_changed = false;
            for chain in 0..self.positions.len() {
                self.count_step(keep_going)?;
                while let Some(node) = self.next_of(chain)
                    && self.can_place(node)
                    && self.is_safe_to_place(node)
                {
                    self.place_node(node, keep_going)?;
                    has_changed = true;
                }
            }
        }
        Ok(())
    }

    fn next_of(&self, chain: usize) -> Option<u32> {
        let position = self.positions.get(chain).copied()?;
        let members = self.chains.members.get(chain)?;
        if self.nodes.is_split() {
            let member = members.get((position / 2) as usize).copied()?;
            Some(if position.is_multiple_of(2) {
                self.nodes.start(member)
            } else {
                self.nodes.commit(member)
            })
        } else {
            members.get(position as usize).copied()
        }
    }

    /// The nodes that can be placed next, with the earliest commit at the end.
    fn candidates(&self) -> Vec<u32> {
        let nodes = (0..self.positions.len()).filter_map(|chain| self.next_of(chain));
        let mut candidates: Vec<u32> = nodes.filter(|node| self.can_place(*node)).collect();
        let headers = self.facts.history.headers();
        candidates.arrange_by_key(|node| {
            let transaction = self.nodes.transaction(*node).unwrap_or(NONE);
            let header = headers.get(transaction as usize);
            let end = header.map_or(u64::MAX, |header| header.end_position);
            core::cmp::Reverse((end, transaction))
        });
        candidates
    }

    fn can_place(&self, node: u32) -> bool {
        let Some(transaction) = self.nodes.transaction(node) else {
            return false;
        };

        let is_commit = self.nodes.is_commit(node);
        self.in_degree[node as usize] == 0
            && self.open.written_by.row(transaction).iter().all(|(key, _)| {
                if is_commit {
                    let newest = self.newest[*key as usize];
                    let left = self.readers_left.get(*key as usize);
                    let others = left.map_or(0, |left| at(left, newest));
                    // A transaction that reads and writes at once does not wait for itself.
                    let own = !self.nodes.is_split() && self.reads_newest(transaction, *key);
                    others == u32::from(own)
                } else {
                    !is_snapshot_isolation(self.nodes.level())
                        || self.active_writer[*key as usize] == NONE
                }
            })
    }

    fn reads_newest(&self, transaction: u32, key: u32) -> bool {
        let newest = self.newest[key as usize];
        self.reads_of.row(transaction).contains(&(key, newest))
    }

    /// Whether placing this node keeps every order possible.
    fn is_safe_to_place(&self, node: u32) -> bool {
        let Some(transaction) = self.nodes.transaction(node) else {
            return false;
        };

        let level = self.nodes.level();
        let is_commit = self.nodes.is_commit(node);
        let is_harmless = match level {
            Consistency::StrongSessionPrefix => !is_commit,
            level => is_snapshot_isolation(level) && is_commit,
        };
        is_harmless
            || self.open.written_by.row(transaction).iter().all(|(key, _)| {
                // Except under prefix consistency, no other writer may replace a version that this
                // writer has read.
                self.writers_left[*key as usize] == 1
                    || (level != Consistency::StrongSessionPrefix
                        && self.reads_newest(transaction, *key))
            })
    }

    fn count_step(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Result<(), Stop> {
        self.steps = self.steps.wrapping_add(1);
        if self.steps.is_multiple_of(STRIDE) && !keep_going() {
            return Err(Stop::Unknown(UnknownReason::Interrupted));
        }
        Ok(())
    }

    fn place_node(&mut self, node: u32, keep_going: &mut dyn FnMut() -> bool) -> Result<(), Stop> {
        self.count_step(keep_going)?;
        let Some(transaction) = self.nodes.transaction(node) else {
            return Ok(());
        };

        self.placed.push(node);
        self.move_chain(transaction, 1);
        self.release(node);

        let open = self.open;
        if self.is_start(node) {
            self.count_reads(transaction, -1);
            for (key, _) in open.written_by.row(transaction) {
                self.active_writer[*key as usize] = transaction;
            }
        }

        if self.nodes.is_commit(node) {
            for (key, version) in open.written_by.row(transaction) {
                self.replaced.push(self.newest[*key as usize]);
                self.newest[*key as usize] = version.wrapping_add(1);
                adjust(&mut self.writers_left, *key, -1);
                self.active_writer[*key as usize] = NONE;
            }
        }
        Ok(())
    }

    fn backtrack(&mut self, mark: usize) {
        while self.placed.len() > mark
            && let Some(node) = self.placed.pop()
            && let Some(transaction) = self.nodes.transaction(node)
        {
            let open = self.open;
            if self.nodes.is_commit(node) {
                for (key, _) in open.written_by.row(transaction).iter().rev() {
                    self.newest[*key as usize] = self.replaced.pop().unwrap_or(0);
                    adjust(&mut self.writers_left, *key, 1);
                    self.active_writer[*key as usize] = transaction;
                }
            }

            if self.is_start(node) {
                self.count_reads(transaction, 1);
                for (key, _) in open.written_by.row(transaction) {
                    self.active_writer[*key as usize] = NONE;
                }
            }

            self.undo_release(node);
            self.move_chain(transaction, -1);
        }
    }

    const fn is_start(&self, node: u32) -> bool {
        !self.nodes.is_split() || !self.nodes.is_commit(node)
    }

    fn move_chain(&mut self, transaction: u32, delta: i32) {
        let location = self.chains.locations.get(transaction as usize);
        if let Some((chain, _)) = location {
            adjust(&mut self.positions, *chain, delta);
        }
    }

    fn count_reads(&mut self, transaction: u32, delta: i32) {
        for (key, version) in self.reads_of.row(transaction) {
            if let Some(left) = self.readers_left.get_mut(*key as usize) {
                adjust(left, *version, delta);
            }
        }
    }

    /// Updates the successors of a placed node. An auxiliary node (a hub) without remaining
    /// predecessors is released too.
    fn release(&mut self, node: u32) {
        let mut released = vec![node];
        while let Some(node) = released.pop() {
            for arc in self.graph.out(node) {
                adjust(&mut self.in_degree, arc.target, -1);
                if arc.target >= self.nodes.first_hub() && self.in_degree[arc.target as usize] == 0
                {
                    released.push(arc.target);
                }
            }
        }
    }

    /// Undoes [`Search::release`].
    fn undo_release(&mut self, node: u32) {
        let mut taken = vec![node];
        while let Some(node) = taken.pop() {
            for arc in self.graph.out(node) {
                if arc.target >= self.nodes.first_hub() && self.in_degree[arc.target as usize] == 0
                {
                    taken.push(arc.target);
                }
                adjust(&mut self.in_degree, arc.target, 1);
            }
        }
    }
}

fn adjust(numbers: &mut [u32], index: u32, delta: i32) {
    if let Some(number) = numbers.get_mut(index as usize) {
        *number = number.wrapping_add_signed(delta);
    }
}
