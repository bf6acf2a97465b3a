//! Read sets and write sets of the transactions, in the form that the axioms need.

use alloc::{vec, vec::Vec};

use crate::transactions::{
    Ending, Transactions,
    facts::{Facts, NONE, Rows},
};

/// Stands for the transaction that wrote the initial state. It precedes all others and has no index in the history.
pub(super) const INITIAL: u32 = NONE;

/// A read from another transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Read {
    pub(super) key: u32,
    pub(super) writer: u32,
    step: u32,
}

/// The version of `key` by `later` follows the one by `earlier`, as a list shows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) key: u32,
    pub(super) earlier: u32,
    pub(super) later: u32,
    /// The reader of the list that shows this order.
    pub(super) reader: u32,
    /// Whether that list does not contain the later version.
    pub(super) is_beyond: bool,
}

#[derive(Debug)]
pub(super) struct Reading {
    /// Whether a transaction counts as committed: it committed, or its writes were read.
    counts: Vec<bool>,
    /// For each transaction its reads from others, in program order.
    pub(super) reads: Rows<Read>,
    /// For each transaction the keys it wrote, ascending, without duplicates.
    pub(super) written: Rows<u32>,
    /// The order of versions that lists show.
    pub(super) versions: Vec<Version>,
    /// For each transaction that counts the previous one in its session order.
    pub(super) follows: Vec<u32>,
    is_list: Vec<bool>,
}

impl Reading {
    pub(super) fn new(facts: Facts<'_>) -> Self {
        let count = facts.history.len();
        let blank = Read { key: 0, writer: INITIAL, step: 0 };
        let mut reads = Rows::group(count, blank, || {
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
            follows: follows(facts.history, &facts.takes_part),
            counts: facts.takes_part,
            is_list: facts.is_list,
        }
    }

    pub(super) fn counts(&self, transaction: u32) -> bool {
        self.counts.get(transaction as usize) == Some(&true)
    }

    pub(super) fn writes(&self, transaction: u32, key: u32) -> bool {
        self.written.row(transaction).binary_search(&key).is_ok()
    }

    pub(super) fn is_list(&self, key: u32) -> bool {
        self.is_list.get(key as usize) == Some(&true)
    }

    /// The transactions that count, ascending.
    pub(super) fn counted(&self) -> impl Iterator<Item = u32> + '_ {
        (0_u32..)
            .zip(&self.counts)
            .filter_map(|(transaction, counts)| counts.then_some(transaction))
    }
}

/// An append that is not in the longest list follows it, because a list never loses an element.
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
            facts.loose(key).iter().for_each(|later| add(last, later, true));
        }
    }
    versions
}

/// A committed transaction precedes all later ones of its session. An indeterminate one precedes none, because it may
/// take effect at any time.
fn follows(history: &Transactions, counts: &[bool]) -> Vec<u32> {
    let mut last = vec![INITIAL; history.sessions_count()];
    let mut follows = vec![INITIAL; history.len()];
    let all = history.headers().iter().zip(counts).zip(&mut follows);
    for (transaction, ((header, counts), follows)) in (0_u32..).zip(all) {
        let Some(last) = last.get_mut(header.session as usize) else {
            continue;
        };
        if *counts {
            *follows = *last;
        }
        if header.ending == Ending::Committed {
            *last = transaction;
        }
    }
    follows
}
