//! Derivation of the edges that monotonic atomic view and read atomic force, omitting most
//! transitive ones.
//!
//! Both levels apply the same rule. Suppose that a reader has seen the transaction `seen`, and that
//! it read a key that `seen` wrote, but from another writer. Then `seen` precedes that writer. To
//! find such keys, the checker iterates over the smaller of two sets: the writes of `seen`, or the
//! reads of the reader. This bounds the work by O(n^1.5) for n operations (AWDIT: Møldrup and
//! Pavlogiannis, PLDI 2025, section 3).
//!
//! - Monotonic atomic view (*read committed* in AWDIT): a reader has seen the transactions that it
//!   read from earlier in program order. Two kinds of edges suffice, and the others follow by
//!   transitivity. For each key, `seen` precedes the writer of the first later read of that key.
//!   For two successive reads of one key, the first writer precedes the second.
//! - Read atomic: a reader has seen all transactions that it read from, and the earlier
//!   transactions of its session. Among the latter, only the last writer of each key needs an edge.

use alloc::{vec, vec::Vec};

use super::access::{AccessSets, INITIAL};
use crate::transactions::Transactions;
use crate::transactions::budget::{Budget, Stop};
use crate::transactions::facts::count_at;

/// `earlier` must precede `later`. If `later` is [`INITIAL`], that is impossible.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Forced {
    pub(super) earlier: u32,
    pub(super) later: u32,
}

/// A map from key to writer, cleared in O(1) for each new reader.
struct Table {
    stamps: Vec<u32>,
    writer: Vec<u32>,
    keys: Vec<u32>,
    round: u32,
}

impl Table {
    fn new(keys: usize) -> Self {
        Self { stamps: vec![0; keys], writer: vec![0; keys], keys: Vec::new(), round: 0 }
    }

    fn clear(&mut self) {
        self.round = self.round.wrapping_add(1);
        self.keys.clear();
    }

    fn get(&self, key: u32) -> Option<u32> {
        (count_at(&self.stamps, key as usize) == self.round)
            .then(|| count_at(&self.writer, key as usize))
    }

    fn set(&mut self, key: u32, writer: u32) {
        if let (Some(stamps), Some(slot)) =
            (self.stamps.get_mut(key as usize), self.writer.get_mut(key as usize))
        {
            if *stamps != self.round {
                *stamps = self.round;
                self.keys.push(key);
            }
            *slot = writer;
        }
    }

    /// For each key in this table that `seen` also wrote, orders `seen` before the key's writer.
    fn force(
        &self,
        access: &AccessSets,
        seen: u32,
        forced: &mut Vec<Forced>,
        budget: &mut Budget<'_>,
    ) -> Result<(), Stop> {
        let written = access.written.row(seen);
        budget.spend(self.keys.len().min(written.len()))?;
        let push = |forced: &mut Vec<Forced>, later: u32| {
            if later != seen {
                forced.push(Forced { earlier: seen, later });
            }
        };

        if written.len() <= self.keys.len() {
            for key in written {
                if let Some(later) = self.get(*key) {
                    push(forced, later);
                }
            }
        } else {
            for key in &self.keys {
                if access.writes(seen, *key) {
                    push(forced, count_at(&self.writer, *key as usize));
                }
            }
        }
        Ok(())
    }
}

pub(super) fn read_committed(
    history: &Transactions,
    access: &AccessSets,
    budget: &mut Budget<'_>,
) -> Result<Vec<Forced>, Stop> {
    let mut forced = Vec::new();
    let mut later = Table::new(history.keys_count());
    // For each transaction, the last reader that read from it, plus one.
    let mut first_read: Vec<u32> = vec![0; history.len()];
    let mut is_first: Vec<bool> = Vec::new();

    for reader in access.included() {
        let reads = access.reads.row(reader);
        if reads.len() < 2 {
            continue;
        }
        budget.spend(reads.len())?;

        is_first.clear();
        for read in reads {
            let last_reader = first_read.get_mut(read.writer as usize);
            is_first.push(last_reader.is_some_and(|last_reader| {
                let is_new = *last_reader != reader.wrapping_add(1);
                *last_reader = reader.wrapping_add(1);
                is_new
            }));
        }

        // Iterate backwards, so that `later` holds the writer of the next read of each key.
        later.clear();
        for (read, is_first) in reads.iter().zip(&is_first).rev() {
            if *is_first {
                later.force(access, read.writer, &mut forced, budget)?;
            } else if let Some(next) = later.get(read.key)
                && next != read.writer
                && read.writer != INITIAL
            {
                forced.push(Forced { earlier: read.writer, later: next });
            }
            later.set(read.key, read.writer);
        }
    }
    Ok(forced)
}

pub(super) fn read_atomic(
    history: &Transactions,
    access: &AccessSets,
    budget: &mut Budget<'_>,
) -> Result<Vec<Forced>, Stop> {
    let mut forced = Vec::new();
    let mut sources = Table::new(history.keys_count());
    let mut seen: Vec<u32> = Vec::new();
    for reader in access.included() {
        let reads = access.reads.row(reader);
        budget.spend(reads.len())?;

        sources.clear();
        seen.clear();
        for read in reads {
            if read.writer != INITIAL {
                seen.push(read.writer);
            }

            // Reading one key from two writers forces each of them to precede the other.
            match sources.get(read.key) {
                Some(other) if other != read.writer => {
                    for (earlier, later) in [(other, read.writer), (read.writer, other)] {
                        if earlier != INITIAL {
                            forced.push(Forced { earlier, later });
                        }
                    }
                }
                _ => sources.set(read.key, read.writer),
            }
        }

        if reads.len() > 1 {
            seen.sort_unstable();
            seen.dedup();
            for seen in &seen {
                sources.force(access, *seen, &mut forced, budget)?;
            }
        }
    }

    sessions(history, access, &mut forced, budget)?;
    Ok(forced)
}

/// Adds the edges forced by a session's own earlier writes. Only the last writer of each key
/// matters.
fn sessions(
    history: &Transactions,
    access: &AccessSets,
    forced: &mut Vec<Forced>,
    budget: &mut Budget<'_>,
) -> Result<(), Stop> {
    let mut last = Table::new(history.keys_count());
    for members in by_session(history, access).windows() {
        last.clear();
        for member in members {
            let reads = access.reads.row(*member);
            let written = access.written.row(*member);
            budget.spend(reads.len().saturating_add(written.len()))?;

            for read in reads {
                if let Some(seen) = last.get(read.key)
                    && seen != read.writer
                {
                    forced.push(Forced { earlier: seen, later: read.writer });
                }
            }
            for key in written {
                last.set(*key, *member);
            }
        }
    }
    Ok(())
}

/// The committed transactions of each session, in its order.
pub(super) struct Sessions {
    starts: Vec<u32>,
    members: Vec<u32>,
}

impl Sessions {
    pub(super) fn windows(&self) -> impl Iterator<Item = &[u32]> {
        self.starts.windows(2).map(|pair| {
            let (start, end) = (count_at(pair, 0) as usize, count_at(pair, 1) as usize);
            &self.members[start..end]
        })
    }
}

pub(super) fn by_session(history: &Transactions, access: &AccessSets) -> Sessions {
    let headers = history.headers();
    let committed = || {
        access.included().filter_map(|transaction| {
            let header = headers.get(transaction as usize)?;
            (header.outcome == crate::transactions::TransactionOutcome::Committed)
                .then_some((transaction, header.session as usize))
        })
    };

    let mut starts = vec![0_u32; history.sessions_count().saturating_add(2)];
    for (_, session) in committed() {
        starts[session.saturating_add(2)] += 1;
    }

    let mut sum = 0_u32;
    for start in &mut starts {
        sum = sum.saturating_add(*start);
        *start = sum;
    }

    let mut members = vec![0; sum as usize];
    for (transaction, session) in committed() {
        // The slots are shifted by one, so that each ends up as the start of the next session.
        let next = &mut starts[session.saturating_add(1)];
        members[*next as usize] = transaction;
        *next = next.saturating_add(1);
    }

    starts.pop();
    Sessions { starts, members }
}
