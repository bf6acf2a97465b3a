//! Read sets and write sets of the transactions, in the form that the axioms need.

use alloc::{vec, vec::Vec};

use crate::transactions::{
    TransactionOutcome, Transactions,
    facts::{Facts, NONE, Rows},
};

/// Stands for the transaction that wrote the initial state. It precedes all others and has no index
/// in the history.
pub(super) const INITIAL: u32 = NONE;

/// A read from another transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Read {
    pub(super) key: u32,
    pub(super) writer: u32,
    step: u32,
}

/// A version order edge revealed by a list read: `later` appended to `key` after `earlier`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) key: u32,
    pub(super) earlier: u32,
    pub(super) later: u32,
    /// The reader of the list that shows this order.
    pub(super) reader: u32,
    /// Whether the later version is missing from that list.
    pub(super) is_beyond: bool,
}

#[derive(Debug)]
pub(super) struct AccessSets {
    /// Whether each transaction is included: it committed, or its writes were read.
    is_included: Vec<bool>,
    /// The external reads of each transaction, in program order.
    pub(super) reads: Rows<Read>,
    /// The keys that each transaction wrote, ascending and without duplicates.
    pub(super) written: Rows<u32>,
    /// The version order that list reads reveal.
    pub(super) versions: Vec<Version>,
    /// The session predecessor of each included transaction.
    pub(super) follows: Vec<u32>,
    is_list: Vec<bool>,
}

impl AccessSets {
    pub(super) fn new(facts: Facts<'_>) -> Self {
        let count = facts.history.len();
        let placeholder = Read { key: 0, writer: INITIAL, step: 0 };
        let mut reads = Rows::group(count, placeholder, || {
            facts.keys().flat_map(|key| {
                let writers = facts.writers(key);
                facts.reads.row(key).iter().map(move |read| {
                    let writer = writers.get(read.version as usize).copied().unwrap_or(INITIAL);
                    (read.reader, Read { key, writer, step: read.step })
                })
            })
        });
        reads.each_row(&mut |row| row.sort_unstable_by_key(|read| read.step));

        let written = Rows::group(count, 0, || {
            let each = |key| facts.writers(key).iter().map(move |writer| (*writer, key));
            facts.keys().flat_map(each)
        });

        Self {
            reads,
            written,
            versions: versions(&facts),
            follows: follows(facts.history, &facts.is_included),
            is_included: facts.is_included,
            is_list: facts.is_list,
        }
    }

    pub(super) fn is_included(&self, transaction: u32) -> bool {
        self.is_included[transaction as usize]
    }

    pub(super) fn writes(&self, transaction: u32, key: u32) -> bool {
        self.written.row(transaction).binary_search(&key).is_ok()
    }

    pub(super) fn is_list(&self, key: u32) -> bool {
        self.is_list[key as usize]
    }

    /// The included transactions, ascending.
    pub(super) fn included(&self) -> impl Iterator<Item = u32> + '_ {
        (0_u32..)
            .zip(&self.is_included)
            .filter_map(|(transaction, is_included)| is_included.then_some(transaction))
    }
}

/// Infers the version order of lists. An append that is missing from the longest list follows it,
/// because lists only grow.
fn versions(facts: &Facts<'_>) -> Vec<Version> {
    let mut versions = Vec::new();
    for key in facts.keys().filter(|key| facts.is_list(*key)) {
        let reader = facts.longest.get(key as usize).copied().unwrap_or(NONE);
        let ordered = facts.ordered(key);
        let mut add = |earlier: &u32, later: &u32, is_beyond| {
            let (earlier, later) = (*earlier, *later);
            versions.push(Version { key, earlier, later, reader, is_beyond });
        };

        for (earlier, later) in ordered.iter().zip(ordered.iter().skip(1)) {
            add(earlier, later, false);
        }
        if let Some(last) = ordered.last() {
            facts.unordered(key).iter().for_each(|later| add(last, later, true));
        }
    }
    versions
}

/// Computes the session predecessors. An indeterminate transaction is never a predecessor, because
/// it may take effect at any time.
fn follows(history: &Transactions, is_included: &[bool]) -> Vec<u32> {
    let mut last = vec![INITIAL; history.sessions_count()];
    let mut follows = vec![INITIAL; history.len()];
    let all = history.headers().iter().zip(is_included).zip(&mut follows);
    for (transaction, ((header, is_included), follows)) in (0_u32..).zip(all) {
        let last = &mut last[header.session as usize];

        if *is_included {
            *follows = *last;
        }
        if header.outcome == TransactionOutcome::Committed {
            *last = transaction;
        }
    }
    follows
}
