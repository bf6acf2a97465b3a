//! Derivation of the edges that the causal axiom forces, in memory linear in the history.
//!
//! Suppose that a transaction reads x from `t1`, and that `t2`, which also wrote x, is in the
//! reader's causal past (the transitive closure of session order and reads-from). Then `t2`
//! precedes `t1` (Biswas and Enea 2019, axiom *causal*). In each of the k sessions only the last
//! such writer matters, because the others precede it. This gives O(n·k) time; the idea is from
//! AWDIT, PLDI 2025, section 4.
//!
//! A causal past is a vector clock, with one counter for each session. Storing the clocks of all
//! transactions would take O(transactions × sessions) memory. So each pass computes only a few
//! *columns* (the counters of a few sessions) for all transactions, in topological order. Columns
//! are independent, so the passes together give the same edges as whole clocks would. Memory is
//! O(transactions × columns per pass).
//!
//! The reader of a list has seen the writers of all its elements. So each [prefix](super::prefixes) of
//! a list has a clock too.
//!
//! Writers in the causal past of `t1` can be skipped, because they already precede `t1`. So can
//! writers in the past of any other transaction that is known to precede `t1`. For each `t1`, the
//! checker remembers the *latest known predecessor* in topological order.
//! Usually these two pasts contain all that the reader saw of a session, and then that session's
//! writers are not visited.
//!
//! An indeterminate transaction follows the earlier transactions of its session, but session order
//! puts nothing after it. The first such transaction shares its session's column, as the last
//! entry, if no other transaction follows it. Otherwise it has a column of its own.

use alloc::{vec, vec::Vec};

use super::access::{AccessSets, INITIAL, Read};
use super::prefixes::Prefixes;
use super::saturate::Forced;
use crate::order::Arrange;
use crate::transactions::budget::{Budget, Stop};
use crate::transactions::facts::count_at;
use crate::transactions::{TransactionOutcome, Transactions};

/// The maximum number of counters in one pass: 64 MiB.
const COUNTERS_MAX: usize = 1 << 24;
/// The minimum number of columns in one pass, unless they exceed the memory bound.
const COLUMNS_MIN: usize = 16;

/// Derives the forced edges. `order` must list the included transactions in a topological order of
/// session order, reads-from and the version order of lists.
pub(super) fn causal(
    history: &Transactions,
    access: &AccessSets,
    order: &[u32],
    budget: &mut Budget<'_>,
) -> Result<Vec<Forced>, Stop> {
    let chains = Chains::new(history, access);
    let writers = Writers::new(history, access, &chains);
    let prefixes = Prefixes::new(history.len(), access);
    let clocks_count = order.len() + prefixes.len();
    let width = COUNTERS_MAX
        .checked_div(clocks_count)
        .unwrap_or(0)
        .max(COLUMNS_MIN)
        .min(chains.count as usize)
        .min(budget.bytes_max() / size_of::<u32>() / clocks_count.max(1))
        .max(1);
    budget.check_memory(clocks_count.saturating_mul(width).saturating_mul(4))?;

    let mut columns = Columns {
        access,
        chains: &chains,
        writers: &writers,
        prefixes: &prefixes,
        first: 0,
        width,
        rows: vec![0; history.len()],
        counters: vec![0; clocks_count.saturating_mul(width)],
        row: vec![0; width],
        cursors: writers.starts.clone(),
        predecessors: vec![INITIAL; history.len()],
        pairs: Pairs::default(),
    };
    for (row, transaction) in (0_u32..).zip(order) {
        columns.rows[*transaction as usize] = row;
    }
    columns.rows.extend(order.len() as u32..clocks_count as u32);

    loop {
        for transaction in order {
            columns.visit(*transaction, budget)?;
        }
        columns.pairs.compact(&chains, budget)?;
        let next = (columns.first as usize).saturating_add(width);
        if next >= chains.count as usize {
            break;
        }
        columns.advance(next as u32);
    }
    Ok(columns.pairs.forced)
}

/// Sequences of transactions in which each causally precedes the next.
#[derive(Debug)]
struct Chains {
    count: u32,
    /// The chain of each transaction, and its position in that chain, from one.
    locations: Vec<(u32, u32)>,
}

impl Chains {
    fn new(history: &Transactions, access: &AccessSets) -> Self {
        let sessions = history.sessions_count();
        let mut last_committed: Vec<u32> = vec![0; sessions];
        let headers = history.headers();
        let included = || access.included().filter_map(|it| Some((it, headers.get(it as usize)?)));
        for (transaction, header) in included() {
            let last = last_committed.get_mut(header.session as usize);
            if let Some(last) = last.filter(|_| header.outcome == TransactionOutcome::Committed) {
                *last = transaction;
            }
        }

        let mut lengths: Vec<(u32, bool)> = vec![(0, false); sessions];
        let mut count = sessions as u32;
        let mut locations = vec![(0, 0); history.len()];
        for (transaction, header) in included() {
            let session = header.session as usize;
            let (Some((length, is_closed)), Some(location)) =
                (lengths.get_mut(session), locations.get_mut(transaction as usize))
            else {
                continue;
            };

            let is_committed = header.outcome == TransactionOutcome::Committed;
            if is_committed || (!*is_closed && transaction > count_at(&last_committed, session)) {
                *is_closed = !is_committed;
                *length = length.saturating_add(1);
                *location = (header.session, *length);
            } else {
                *location = (count, 1);
                count = count.saturating_add(1);
            }
        }
        Self { count, locations }
    }

    fn of(&self, transaction: u32) -> (u32, u32) {
        self.locations.get(transaction as usize).copied().unwrap_or_default()
    }
}

/// The writers of each key, grouped into runs of one chain.
#[derive(Debug)]
struct Writers {
    /// The index of each key's first run.
    starts: Vec<u32>,
    runs: Vec<Run>,
    /// Pairs of a chain position and its transaction.
    entries: Vec<(u32, u32)>,
}

#[derive(Clone, Copy, Debug)]
struct Run {
    chain: u32,
    /// The end of its entries. They begin at the end of the previous run.
    end: u32,
}

impl Writers {
    fn new(history: &Transactions, access: &AccessSets, chains: &Chains) -> Self {
        let mut all: Vec<(u32, u32, u32, u32)> = Vec::with_capacity(access.written.items_count());
        for transaction in access.included() {
            let (chain, position) = chains.of(transaction);
            let written = access.written.row(transaction).iter();
            all.extend(written.map(|key| (*key, chain, position, transaction)));
        }
        all.sort_unstable();

        let mut writers = Self {
            starts: vec![0; history.keys_count().saturating_add(1)],
            runs: Vec::new(),
            entries: Vec::with_capacity(all.len()),
        };
        for run in all.chunk_by(|one, other| (one.0, one.1) == (other.0, other.1)) {
            writers
                .entries
                .extend(run.iter().map(|(_, _, position, transaction)| (*position, *transaction)));
            if let Some((key, chain, _, _)) = run.first() {
                writers.runs.push(Run { chain: *chain, end: writers.entries.len() as u32 });
                writers.starts[(*key as usize).saturating_add(1)] = writers.runs.len() as u32;
            }
        }

        // A key without a writer has no run, so its rows are empty.
        let mut latest = 0;
        for start in &mut writers.starts {
            latest = (*start).max(latest);
            *start = latest;
        }
        writers
    }

    fn entries(&self, run: u32) -> &[(u32, u32)] {
        let end = |run: usize| self.runs.get(run).map_or(0, |run| run.end as usize);
        let start = (run as usize).checked_sub(1).map_or(0, end);
        &self.entries[start..end(run as usize)]
    }
}

struct Columns<'a> {
    access: &'a AccessSets,
    chains: &'a Chains,
    writers: &'a Writers,
    prefixes: &'a Prefixes,
    /// The chains `first..first + width` belong to this pass.
    first: u32,
    width: usize,
    /// The row of counters of each transaction, and then of each prefix.
    rows: Vec<u32>,
    /// The vector clock of each transaction, in topological order, restricted to the columns of
    /// this pass.
    counters: Vec<u32>,
    row: Vec<u32>,
    /// The first run of each key in this pass.
    cursors: Vec<u32>,
    /// The latest known predecessor of each transaction, in topological order.
    predecessors: Vec<u32>,
    pairs: Pairs,
}

impl Columns<'_> {
    fn visit(&mut self, reader: u32, budget: &mut Budget<'_>) -> Result<(), Stop> {
        let reads = self.access.reads.row(reader);
        let prefixes = self.prefixes.ending_at(reader);
        budget.spend(reads.len() + (1 + prefixes.len()) * (self.width / 16))?;

        // The reader's clock is the join of its session predecessor's and those of its sources.
        self.row.fill(0);
        let follows = self.access.follows.get(reader as usize).copied();
        self.join(follows.unwrap_or(INITIAL));
        let mut joined = INITIAL;
        for read in reads {
            let source = self.prefixes.source(*read);
            if source != joined {
                joined = source;
                self.join(joined);
            }
        }

        for read in reads {
            self.force(*read, budget)?;
        }

        let (chain, position) = self.chains.of(reader);
        let column = chain.wrapping_sub(self.first);
        if let Some(counter) = self.row.get_mut(column as usize) {
            *counter = position;
        }
        self.store(reader);

        for prefix in prefixes {
            self.row.fill(0);
            self.join(reader);
            self.join(prefix.previous);
            self.store(prefix.node);
        }
        Ok(())
    }

    fn store(&mut self, node: u32) {
        let range = self.range(node);
        self.counters[range].copy_from_slice(&self.row);
    }

    fn row_of(&self, transaction: u32) -> usize {
        count_at(&self.rows, transaction as usize) as usize
    }

    fn range(&self, transaction: u32) -> core::ops::Range<usize> {
        let start = self.row_of(transaction).saturating_mul(self.width);
        start..start.saturating_add(self.width)
    }

    fn counters_of(&self, transaction: u32) -> &[u32] {
        if transaction == INITIAL {
            return &[];
        }
        &self.counters[self.range(transaction)]
    }

    fn join(&mut self, past: u32) {
        if past == INITIAL {
            return;
        }
        let range = self.range(past);
        for (counter, other) in self.row.iter_mut().zip(&self.counters[range]) {
            *counter = (*counter).max(*other);
        }
    }

    /// Orders before the read's writer the writers of its key that are in the reader's causal past,
    /// but not in that of the version read.
    fn force(&mut self, read: Read, budget: &mut Budget<'_>) -> Result<(), Stop> {
        let Read { key, writer, .. } = read;
        let mut predecessor = self.predecessors.get(writer as usize).copied().unwrap_or(INITIAL);
        let mut pairs = core::mem::take(&mut self.pairs);
        let writer_clock = self.counters_of(self.prefixes.source(read));
        let mut predecessor_clock = self.counters_of(predecessor);

        let end = count_at(&self.writers.starts, (key as usize).saturating_add(1));
        let mut run = count_at(&self.cursors, key as usize);
        let mut steps = 0_usize;
        while run < end {
            let Some(Run { chain, .. }) = self.writers.runs.get(run as usize) else {
                break;
            };
            let column = chain.wrapping_sub(self.first) as usize;
            let Some(known) = self.row.get(column).copied() else {
                break;
            };
            steps = steps.saturating_add(1);

            let old = count_at(writer_clock, column).max(count_at(predecessor_clock, column));
            if known > old {
                let entries = self.writers.entries(run);
                let after = entries.partition_point(|(position, _)| *position <= known);
                let last = after.checked_sub(1).and_then(|last| entries.get(last));
                if let Some((_, seen)) = last.filter(|(position, _)| *position > old) {
                    pairs.forced.push(Forced { earlier: *seen, later: writer });
                    if predecessor == INITIAL || self.row_of(*seen) > self.row_of(predecessor) {
                        predecessor = *seen;
                        predecessor_clock = self.counters_of(predecessor);
                    }
                }
            }
            run = run.wrapping_add(1);
        }

        self.pairs = pairs;
        if let Some(slot) = self.predecessors.get_mut(writer as usize) {
            *slot = predecessor;
        }

        budget.spend(steps)?;
        if self.pairs.is_full() {
            self.pairs.compact(self.chains, budget)?;
        }
        Ok(())
    }

    fn advance(&mut self, first: u32) {
        for (cursor, end) in self.cursors.iter_mut().zip(self.writers.starts.iter().skip(1)) {
            while *cursor < *end
                && self.writers.runs.get(*cursor as usize).is_some_and(|run| run.chain < first)
            {
                *cursor = cursor.wrapping_add(1);
            }
        }

        self.first = first;
        // Reset the counters: a predecessor that comes after the reader in the order would
        // otherwise still hold those of the previous pass.
        self.counters.fill(0);
    }
}

/// Forced edges. Among edges from one chain to the same target, only the latest matters, because
/// the chain implies the others.
#[derive(Default)]
struct Pairs {
    forced: Vec<Forced>,
    compacted_len: usize,
}

impl Pairs {
    fn is_full(&self) -> bool {
        self.forced.len() >= self.compacted_len.saturating_mul(2).max(1 << 20)
    }

    fn compact(&mut self, chains: &Chains, budget: &mut Budget<'_>) -> Result<(), Stop> {
        budget.check_memory(self.forced.len().saturating_mul(size_of::<Forced>()))?;
        self.forced.arrange_by_key(|pair| {
            let (chain, position) = chains.of(pair.earlier);
            (pair.later, chain, u32::MAX.wrapping_sub(position))
        });
        self.forced.dedup_by_key(|pair| (pair.later, chains.of(pair.earlier).0));
        self.compacted_len = self.forced.len();
        budget.spend(self.compacted_len)
    }
}
