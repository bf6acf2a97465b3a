//! Per-key analysis: the writer of each value, the order of a list, and the version that each read
//! saw.

use alloc::{vec, vec::Vec};

use super::{Entry, ExternalRead, Facts, Finding, FindingKind, NONE, at, put};
use crate::{
    NotCheckable,
    transactions::{Micro, MicroKind, TransactionOutcome, Transactions},
};

/// Marks a list that ends within the appends of one transaction, and so shows no version.
const INTERMEDIATE: u32 = NONE - 1;

/// The writer of a value of the current key.
#[derive(Clone, Copy, Debug)]
struct Owner {
    /// The key that this entry is valid for, plus one.
    stamp: u32,
    entry: u32,
    is_duplicate: bool,
}

/// The state of the analysis. Its tables are reused between keys; a stamp identifies the key of
/// each entry.
#[derive(Debug)]
pub(super) struct KeyAnalyzer {
    /// The writer of each value.
    owners: Vec<Owner>,
    /// The entry at each position of the longest list.
    by_position: Vec<u32>,
    /// The version for each list length: an index into the ordered writers, [`NONE`] for the empty
    /// list, or [`INTERMEDIATE`].
    versions: Vec<u32>,
}

impl KeyAnalyzer {
    pub(super) fn new(values_count: usize) -> Self {
        let no_owner = Owner { stamp: 0, entry: NONE, is_duplicate: false };
        Self { owners: vec![no_owner; values_count], by_position: Vec::new(), versions: Vec::new() }
    }

    /// Finds the entry of each value. A write that did not abort takes precedence over an aborted
    /// one. Within a transaction, the last write wins.
    pub(super) fn index(
        &mut self,
        history: &Transactions,
        key: u32,
        is_list: bool,
        entries: &[Entry],
    ) {
        let stamp = key.wrapping_add(1);
        for (number, entry) in (0_u32..).zip(entries) {
            let Some(owner) = self.owners.get_mut(entry.value as usize) else {
                continue;
            };

            let mut is_duplicate = false;
            if owner.stamp == stamp {
                if is_aborted(history, entry.writer) {
                    continue;
                }
                let other = entries.get(owner.entry as usize);
                let is_conflict = other.is_some_and(|other| {
                    !is_aborted(history, other.writer) && (is_list || other.writer != entry.writer)
                });
                is_duplicate = owner.is_duplicate || is_conflict;
            }
            *owner = Owner { stamp, entry: number, is_duplicate };
        }
    }

    fn entry_of(&self, history: &Transactions, key: u32, value: u32) -> Result<u32, NotCheckable> {
        match self.owners.get(value as usize) {
            Some(owner) if owner.stamp == key.wrapping_add(1) => {
                if owner.is_duplicate {
                    return Err(written_twice(history, key, value));
                }
                Ok(owner.entry)
            }
            _ => Ok(NONE),
        }
    }

    pub(super) fn register(&self, facts: &mut Facts<'_>, key: u32, entries: &[Entry]) {
        let history = facts.history;
        for read in facts.reads.row_mut(key) {
            let number = match self.entry_of(history, key, read.seen) {
                Ok(number) => number,
                Err(reason) => {
                    facts.ambiguous.get_or_insert(reason);
                    continue;
                }
            };

            let found = entries.get(number as usize);
            let is_initial = read.seen == Transactions::NIL;
            let mut finding = Finding {
                kind: FindingKind::ThinAir,
                key,
                value: read.seen,
                reader: read.reader,
                step: read.step,
                writer: found.map_or(NONE, |entry| entry.writer),
            };

            let next = entries.get(number.wrapping_add(1) as usize);
            finding.kind = match found {
                None if is_initial => continue,
                None => FindingKind::ThinAir,
                Some(entry) if is_aborted(history, entry.writer) => {
                    // If the value may also be the initial value, the read need not have seen the
                    // aborted write.
                    if is_initial {
                        continue;
                    }
                    FindingKind::AbortedRead
                }
                Some(_) if is_initial => {
                    facts.ambiguous.get_or_insert(written_twice(history, key, read.seen));
                    continue;
                }
                Some(entry) if entry.writer == read.reader => FindingKind::FutureRead,
                Some(entry) if next.is_some_and(|next| next.writer == entry.writer) => {
                    FindingKind::IntermediateRead
                }
                Some(entry) => {
                    // This becomes an index into the writers once all included transactions are
                    // known.
                    read.version = entry.writer;
                    include(&mut facts.is_included, entry.writer);
                    continue;
                }
            };
            facts.findings.push(finding);
        }
    }

    /// Analyzes a list. Fails if the longest list, or an incompatible one, has an element without a
    /// unique writer.
    pub(super) fn list(
        &mut self,
        facts: &mut Facts<'_>,
        key: u32,
        entries: &mut [Entry],
    ) -> Result<(), NotCheckable> {
        let history = facts.history;
        let mut longest: Option<ExternalRead> = None;
        for read in facts.reads.row(key) {
            if longest.is_none_or(|longest| read.seen > longest.seen) {
                longest = Some(*read);
            }
        }
        let Some(longest) = longest else {
            return Ok(());
        };

        put(&mut facts.longest, key, longest.reader);
        let list = list_seen(history, longest);
        self.locate_elements(facts, key, longest, list, entries)?;
        self.torn_runs(facts, key, longest, entries);
        self.number_versions(entries);
        self.versions_of_reads(facts, key, longest, list, entries)
    }

    /// Finds the entries of the elements of the longest list.
    fn locate_elements(
        &mut self,
        facts: &mut Facts<'_>,
        key: u32,
        longest: ExternalRead,
        list: &[u32],
        entries: &mut [Entry],
    ) -> Result<(), NotCheckable> {
        let history = facts.history;
        self.by_position.clear();
        for (position, value) in (0_u32..).zip(list) {
            let number = self.entry_of(history, key, *value)?;
            let entry = entries.get_mut(number as usize);
            let ExternalRead { reader, step, .. } = longest;
            let finding = |kind, writer| Finding { kind, key, value: *value, reader, step, writer };

            let mut known = NONE;
            match entry {
                None => facts.findings.push(finding(FindingKind::ThinAir, NONE)),
                Some(entry) if is_aborted(history, entry.writer) => {
                    facts.findings.push(finding(FindingKind::AbortedRead, entry.writer));
                }
                Some(entry) if entry.position != NONE => {
                    facts.findings.push(finding(FindingKind::Duplicate, NONE));
                }
                Some(entry) => {
                    entry.position = position;
                    known = number;
                    include(&mut facts.is_included, entry.writer);
                }
            }
            self.by_position.push(known);
        }
        Ok(())
    }

    /// The appends of one transaction must be adjacent in the list and in its order. Either all of
    /// them are there, or none.
    fn torn_runs(&self, facts: &mut Facts<'_>, key: u32, longest: ExternalRead, entries: &[Entry]) {
        let last = self.by_position.last().and_then(|last| entries.get(*last as usize));
        for run in entries.chunk_by(|left, right| left.writer == right.writer) {
            let (Some(first), Some(end)) = (run.first(), run.last()) else { continue };
            let follows = |(one, other): (&Entry, &Entry)| {
                one.position != NONE && one.position.wrapping_add(1) == other.position
            };
            let is_contiguous = run.iter().zip(run.iter().skip(1)).all(follows);
            if is_contiguous || run.iter().all(|entry| entry.position == NONE) {
                continue;
            }

            let is_cut = last.is_some_and(|last| last.writer == first.writer);
            let last = last.filter(|last| is_cut && last.value != end.value);
            let is_in_order = run.iter().zip(run.iter().skip(1)).all(|(one, other)| {
                // A value that is missing from the list has the position `NONE`, which sorts last.
                one.position < other.position || (one.position, other.position) == (NONE, NONE)
            });
            facts.findings.push(Finding {
                kind: match last {
                    Some(_) => FindingKind::IntermediateRead,
                    None if is_in_order => FindingKind::TornAppends,
                    None => FindingKind::Reordered,
                },
                key,
                value: last.map_or(NONE, |last| last.value),
                reader: longest.reader,
                step: longest.step,
                writer: first.writer,
            });
        }
    }

    /// A version ends at an element whose successor belongs to another transaction.
    fn number_versions(&mut self, entries: &[Entry]) {
        self.versions.clear();
        self.versions.push(NONE);
        let writer_at = |position: usize| {
            let number = self.by_position.get(position).copied().unwrap_or(NONE);
            entries.get(number as usize).map(|entry| entry.writer)
        };

        let (mut version, mut last) = (NONE, None);
        for position in 0..self.by_position.len() {
            let writer = writer_at(position);
            if writer.is_some() && writer != last {
                version = version.wrapping_add(1);
                last = writer;
            }
            let next = writer_at(position.saturating_add(1));
            let is_intermediate = writer.is_some() && next == writer;
            self.versions.push(if is_intermediate { INTERMEDIATE } else { version });
        }
    }

    fn versions_of_reads(
        &self,
        facts: &mut Facts<'_>,
        key: u32,
        longest: ExternalRead,
        list: &[u32],
        entries: &[Entry],
    ) -> Result<(), NotCheckable> {
        let history = facts.history;
        let spine = history.spine(key);
        // Most reads are stored as prefixes of one shared list, the key's spine, so compute once
        // how far the spine agrees with the longest list.
        let common = if is_non_prefix(history, longest) {
            let pairs = spine.iter().zip(list);
            pairs.take_while(|(left, right)| left == right).count()
        } else {
            list.len()
        };

        // Reads and entries both follow the order of transactions.
        let mut own = 0;
        for read in facts.reads.row_mut(key) {
            let agrees = if is_non_prefix(history, *read) {
                list.starts_with(list_seen(history, *read))
            } else {
                read.seen as usize <= common
            };
            let mut finding = Finding {
                kind: FindingKind::IncompatibleOrder,
                key,
                value: NONE,
                reader: read.reader,
                step: read.step,
                writer: longest.reader,
            };
            if !agrees {
                self.reclassify(&mut finding, list_seen(history, *read), history, entries)?;
                facts.findings.push(finding);
                read.version = INTERMEDIATE;
                continue;
            }

            read.version = at(&self.versions, read.seen);
            if read.version == INTERMEDIATE {
                let number = at(&self.by_position, read.seen.wrapping_sub(1));
                let entry = entries.get(number as usize);
                finding.kind = FindingKind::IntermediateRead;
                finding.value = entry.map_or(NONE, |entry| entry.value);
                finding.writer = entry.map_or(NONE, |entry| entry.writer);
                facts.findings.push(finding);
            }

            // The external part of the list must not contain the reader's own appends.
            while entries.get(own).is_some_and(|entry| entry.writer < read.reader) {
                own = own.saturating_add(1);
            }
            let own_appends = entries[own..].iter();
            let mut own_appends = own_appends.take_while(|entry| entry.writer == read.reader);
            if let Some(entry) = own_appends.find(|entry| entry.position < read.seen) {
                finding.kind = FindingKind::FutureRead;
                finding.value = entry.value;
                finding.writer = read.reader;
                facts.findings.push(finding);
            }
        }
        Ok(())
    }

    /// Reclassifies an incompatible read as a thin-air or aborted read, if it contains such an
    /// element.
    fn reclassify(
        &self,
        finding: &mut Finding,
        list: &[u32],
        history: &Transactions,
        entries: &[Entry],
    ) -> Result<(), NotCheckable> {
        for value in list {
            let number = self.entry_of(history, finding.key, *value)?;
            let found = entries.get(number as usize);
            let kind = match found {
                None => FindingKind::ThinAir,
                Some(entry) if is_aborted(history, entry.writer) => FindingKind::AbortedRead,
                Some(_) => continue,
            };
            finding.kind = kind;
            finding.value = *value;
            finding.writer = found.map_or(NONE, |entry| entry.writer);
            break;
        }
        Ok(())
    }

    /// Adds the key's writers to the facts: first the ordered ones, then the unordered ones.
    pub(super) fn writers(&mut self, facts: &mut Facts<'_>, key: u32, entries: &[Entry]) {
        let before = facts.writers.len();
        let placed = entries.iter().filter(|entry| entry.position != NONE);
        let length = placed.clone().map(|entry| entry.position.saturating_add(1)).max();
        self.by_position.clear();
        self.by_position.resize(length.unwrap_or(0) as usize, NONE);
        for entry in placed {
            put(&mut self.by_position, entry.position, entry.writer);
        }

        for writer in self.by_position.iter().filter(|writer| **writer != NONE) {
            if facts.writers.get(before..).and_then(<[u32]>::last) != Some(writer) {
                facts.writers.push(*writer);
            }
        }
        facts.ordered.push(facts.writers.len().saturating_sub(before) as u32);

        for run in entries.chunk_by(|left, right| left.writer == right.writer) {
            let Some(writer) = run.first().map(|entry| entry.writer) else {
                continue;
            };
            let is_included = facts.is_included[writer as usize];
            if is_included && run.iter().all(|entry| entry.position == NONE) {
                facts.writers.push(writer);
            }
        }
        facts.starts.push(facts.writers.len() as u32);

        // Register reads still hold a transaction number. Convert it to a writer index.
        if !facts.is_list[key as usize] {
            let writers = &facts.writers[before..];
            for read in facts.reads.row_mut(key) {
                let position = writers.binary_search(&read.version);
                read.version = position.map_or(NONE, |position| position as u32);
            }
        }
    }
}

fn is_aborted(history: &Transactions, transaction: u32) -> bool {
    let header = history.headers().get(transaction as usize);
    header.is_none_or(|header| header.outcome == TransactionOutcome::Aborted)
}

fn include(is_included: &mut [bool], writer: u32) {
    if let Some(is_included) = is_included.get_mut(writer as usize) {
        *is_included = true;
    }
}

fn micro_of(history: &Transactions, read: ExternalRead) -> Option<Micro> {
    let micros = history.micros_of(read.reader as usize);
    micros.get(read.step as usize).copied()
}

fn is_non_prefix(history: &Transactions, read: ExternalRead) -> bool {
    micro_of(history, read).is_some_and(|micro| micro.kind == MicroKind::ReadStrange)
}

/// The part of the list that other transactions had appended before this read.
fn list_seen(history: &Transactions, read: ExternalRead) -> &[u32] {
    let list = micro_of(history, read).map(|micro| history.list(micro));
    list.and_then(|list| list.get(..read.seen as usize)).unwrap_or_default()
}

fn written_twice(history: &Transactions, key: u32, value: u32) -> NotCheckable {
    NotCheckable::WrittenTwice { key: history.key(key), value: history.value(value) }
}
