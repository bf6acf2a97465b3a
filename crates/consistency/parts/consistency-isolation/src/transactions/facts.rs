//! Preprocessing for all isolation levels: the writer of each value, the certain part of the
//! version order, the reads-from relation, and the violations that are independent of the commit
//! order.
//!
//! Lists. Every external read returns a state of the list. So of two such reads one is a prefix of
//! the other, and the longest gives the order of all elements ever read (Kingsbury and Alvaro
//! 2020). The appends of a transaction are atomic: they are adjacent in the list, and no read ends
//! between them. Committed appends that are in no read follow all that were read, in an unknown
//! order. Their writers are called *unordered*.
//!
//! Registers. Each value read has one writer. All writers of a key are unordered, unless each of
//! them read the version that it replaced (see `strong::chain`).
//!
//! An indeterminate transaction is included exactly when a committed one read one of its writes.
//! Omitting an unread one never turns a legal order into an illegal one.

mod finding;
mod gather;
mod per_key;
mod rows;
mod scan;

use alloc::vec::Vec;

use super::Transactions;
use crate::{Consistency, NotCheckable};
pub(super) use finding::{Finding, FindingKind};
pub(super) use rows::{NONE, Rows, at, count_at, put};
pub(super) use scan::ExternalRead;

/// The writes that a level requires a transaction to see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum View {
    /// Committed states of other transactions. It may miss its own writes (read committed).
    Committed,
    /// Its own writes, and committed states of other transactions, which may differ between reads.
    EachRead,
    /// Its own writes, and one fixed snapshot of all other transactions.
    Snapshot,
}

impl View {
    pub(super) const fn of(level: Consistency) -> Self {
        match level {
            Consistency::StrongSessionReadCommitted | Consistency::StrongReadCommitted => {
                Self::Committed
            }
            Consistency::StrongSessionMonotonicAtomicView
            | Consistency::StrongSessionReadAtomic
            | Consistency::StrongSessionCausalTransactions
            | Consistency::StrongSessionParallelSnapshotIsolation => Self::EachRead,
            _ => Self::Snapshot,
        }
    }
}

/// One append or write.
#[derive(Clone, Copy, Debug)]
struct Entry {
    writer: u32,
    value: u32,
    /// For a list, its index in the longest list read, or [`NONE`].
    position: u32,
}

/// All data that the checkers need, key by key.
#[derive(Debug)]
pub(super) struct Facts<'a> {
    pub(super) history: &'a Transactions,
    /// Whether each transaction is included in the commit order.
    pub(super) is_included: Vec<bool>,
    pub(super) reads: Rows<ExternalRead>,
    /// The writers, grouped by key. Within a key, the ordered writers precede the unordered ones.
    pub(super) writers: Vec<u32>,
    pub(super) starts: Vec<u32>,
    pub(super) ordered: Vec<u32>,
    /// For each key, the reader of the longest list, or [`NONE`].
    pub(super) longest: Vec<u32>,
    pub(super) is_list: Vec<bool>,
    /// The anomalies that violate the level in any commit order.
    pub(super) findings: Vec<Finding>,
    /// The first value that was read and has no unique writer. It makes the order unknown.
    pub(super) ambiguous: Option<NotCheckable>,
    /// The keys passed to [`Self::exclude_keys`].
    excluded_keys: Vec<bool>,
}

impl Facts<'_> {
    /// Excludes these keys from the order, because the version that an anomalous read saw is
    /// unknown.
    pub(super) fn exclude_keys(&mut self, keys: impl Iterator<Item = u32>) {
        for key in keys {
            self.excluded_keys[key as usize] = true;
        }
    }

    pub(super) fn is_excluded(&self, key: u32) -> bool {
        self.excluded_keys[key as usize]
    }

    pub(super) fn is_list(&self, key: u32) -> bool {
        self.is_list[key as usize]
    }

    /// The writers of a key whose order is certain, oldest first.
    pub(super) fn ordered(&self, key: u32) -> &[u32] {
        let all = self.writers(key);
        &all[..self.ordered[key as usize] as usize]
    }

    /// The writers of a key whose order is unknown. They follow the ordered ones.
    pub(super) fn unordered(&self, key: u32) -> &[u32] {
        let all = self.writers(key);
        &all[self.ordered[key as usize] as usize..]
    }

    /// All writers of a key. [`ExternalRead::version`] is an index here.
    pub(super) fn writers(&self, key: u32) -> &[u32] {
        let start = self.starts[key as usize] as usize;
        let end = self.starts[key as usize + 1] as usize;
        &self.writers[start..end]
    }

    pub(super) fn keys(&self) -> core::ops::Range<u32> {
        0..self.history.keys_count() as u32
    }

    /// An estimate of the memory held, in bytes.
    pub(super) fn bytes(&self) -> usize {
        let reads = self.reads.items_count().saturating_mul(20);
        let writers = self.writers.len().saturating_mul(4);
        let keys = self.longest.len().saturating_mul(16);
        reads.saturating_add(writers).saturating_add(keys)
    }
}
