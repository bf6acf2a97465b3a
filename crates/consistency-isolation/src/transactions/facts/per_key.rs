//! Per-key analysis: the writer of each value, the order of a list, and the version that each read
//! saw.

use alloc::{vec, vec::Vec};

use super::{Entry, Facts, Fault, FaultKind, NONE, OutsideRead, at, put};
use crate::{
    NotCheckable,
    transactions::{Ending, Micro, MicroKind, Transactions},
};

/// Marks a list that ends within the appends of one transaction, and so shows no version.
const WITHIN: u32 = NONE - 1;

/// The writer of a value of the current key.
#[derive(Clone, Copy, Debug)]
struct Owner {
    /// The key plus one.
    stamp: u32,
    entry: u32,
    is_twice: bool,
}

/// The tables are reused for the next key. Stamps identify the key of each entry.
#[derive(Debug)]
pub(super) struct Judge {
    /// For each value.
    owners: Vec<Owner>,
    /// For each index of the longest list its entry.
    places: Vec<u32>,
    /// For each length of a list the version it shows: an index among the ordered writers, [`NONE`] for the empty list,
    /// or [`WITHIN`].
    versions: Vec<u32>,
}

impl Judge {
    pub(super) fn new(values_count: usize) -> Self {
        let nobody = Owner { stamp: 0, entry: NONE, is_twice: false };
        Self { owners: vec![nobody; values_count], places: Vec::new(), versions: Vec::new() }
    }

    /// Finds the entry of each value. A write that did not abort takes precedence over an aborted one. Of several
    /// writes of one transaction the last counts.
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
            let mut is_twice = false;
            if owner.stamp == stamp {
                if is_aborted(history, entry.writer) {
                    continue;
                }
                let other = entries.get(owner.entry as usize);
                let is_rival = other.is_some_and(|other| {
                    !is_aborted(history, other.writer) && (is_list || other.writer != entry.writer)
                });
                is_twice = owner.is_twice || is_rival;
            }
            *owner = Owner { stamp, entry: number, is_twice };
        }
    }

    fn entry_of(&self, history: &Transactions, key: u32, value: u32) -> Result<u32, NotCheckable> {
        match self.owners.get(value as usize) {
            Some(owner) if owner.stamp == key.wrapping_add(1) => {
                if owner.is_twice {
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
            let mut fault = Fault {
                kind: FaultKind::ThinAir,
                key,
                value: read.seen,
                reader: read.reader,
                step: read.step,
                writer: found.map_or(NONE, |entry| entry.writer),
            };
            let next = entries.get(number.wrapping_add(1) as usize);
            fault.kind = match found {
                None if is_initial => continue,
                None => FaultKind::ThinAir,
                Some(entry) if is_aborted(history, entry.writer) => {
                    // Its value may be the initial one. Then the read does not need the aborted write.
                    if is_initial {
                        continue;
                    }
                    FaultKind::AbortedRead
                }
                Some(_) if is_initial => {
                    facts.ambiguous.get_or_insert(written_twice(history, key, read.seen));
                    continue;
                }
                Some(entry) if entry.writer == read.reader => FaultKind::FutureRead,
                Some(entry) if next.is_some_and(|next| next.writer == entry.writer) => {
                    FaultKind::IntermediateRead
                }
                Some(entry) => {
                    // This becomes an index among the writers once all transactions that take part are known.
                    read.version = entry.writer;
                    take_in(&mut facts.takes_part, entry.writer);
                    continue;
                }
            };
            facts.faults.push(fault);
        }
    }

    /// The error is a value of the longest list, or of one that contradicts it, without one writer.
    pub(super) fn list(
        &mut self,
        facts: &mut Facts<'_>,
        key: u32,
        entries: &mut [Entry],
    ) -> Result<(), NotCheckable> {
        let history = facts.history;
        let mut longest: Option<OutsideRead> = None;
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
        self.place(facts, key, longest, list, entries)?;
        self.torn_runs(facts, key, longest, entries);
        self.number_versions(entries);
        self.versions_of_reads(facts, key, longest, list, entries)
    }

    /// Finds the entries of the elements of the longest list.
    fn place(
        &mut self,
        facts: &mut Facts<'_>,
        key: u32,
        longest: OutsideRead,
        list: &[u32],
        entries: &mut [Entry],
    ) -> Result<(), NotCheckable> {
        let history = facts.history;
        self.places.clear();
        for (place, value) in (0_u32..).zip(list) {
            let number = self.entry_of(history, key, *value)?;
            let entry = entries.get_mut(number as usize);
            let OutsideRead { reader, step, .. } = longest;
            let fault = |kind, writer| Fault { kind, key, value: *value, reader, step, writer };
            let mut known = NONE;
            match entry {
                None => facts.faults.push(fault(FaultKind::ThinAir, NONE)),
                Some(entry) if is_aborted(history, entry.writer) => {
                    facts.faults.push(fault(FaultKind::AbortedRead, entry.writer));
                }
                Some(entry) if entry.place != NONE => {
                    facts.faults.push(fault(FaultKind::Duplicate, NONE));
                }
                Some(entry) => {
                    entry.place = place;
                    known = number;
                    take_in(&mut facts.takes_part, entry.writer);
                }
            }
            self.places.push(known);
        }
        Ok(())
    }

    /// The appends of one transaction must be adjacent in the list and in its order. Either all of them are there, or
    /// none.
    fn torn_runs(&self, facts: &mut Facts<'_>, key: u32, longest: OutsideRead, entries: &[Entry]) {
        let last = self.places.last().and_then(|last| entries.get(*last as usize));
        for run in entries.chunk_by(|left, right| left.writer == right.writer) {
            let (Some(first), Some(end)) = (run.first(), run.last()) else { continue };
            let follows = |(one, other): (&Entry, &Entry)| {
                one.place != NONE && one.place.wrapping_add(1) == other.place
            };
            let is_together = run.iter().zip(run.iter().skip(1)).all(follows);
            if is_together || run.iter().all(|entry| entry.place == NONE) {
                continue;
            }
            let is_cut = last.is_some_and(|last| last.writer == first.writer);
            let last = last.filter(|last| is_cut && last.value != end.value);
            let is_in_order = run.iter().zip(run.iter().skip(1)).all(|(one, other)| {
                // A value that is not in the list has the greatest place.
                one.place < other.place || (one.place, other.place) == (NONE, NONE)
            });
            facts.faults.push(Fault {
                kind: match last {
                    Some(_) => FaultKind::IntermediateRead,
                    None if is_in_order => FaultKind::TornAppends,
                    None => FaultKind::Reordered,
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
        let writer_at = |place: usize| {
            let number = self.places.get(place).copied().unwrap_or(NONE);
            entries.get(number as usize).map(|entry| entry.writer)
        };
        let (mut version, mut last) = (NONE, None);
        for place in 0..self.places.len() {
            let writer = writer_at(place);
            if writer.is_some() && writer != last {
                version = version.wrapping_add(1);
                last = writer;
            }
            let next = writer_at(place.saturating_add(1));
            let is_within = writer.is_some() && next == writer;
            self.versions.push(if is_within { WITHIN } else { version });
        }
    }

    fn versions_of_reads(
        &self,
        facts: &mut Facts<'_>,
        key: u32,
        longest: OutsideRead,
        list: &[u32],
        entries: &[Entry],
    ) -> Result<(), NotCheckable> {
        let history = facts.history;
        let spine = history.spine(key);
        // The length to which the longest list agrees with the spine, of which most reads are prefixes.
        let common = if is_strange(history, longest) {
            let pairs = spine.iter().zip(list);
            pairs.take_while(|(left, right)| left == right).count()
        } else {
            list.len()
        };
        // Reads and entries both follow the order of transactions.
        let mut own = 0;
        for read in facts.reads.row_mut(key) {
            let agrees = if is_strange(history, *read) {
                list.starts_with(list_seen(history, *read))
            } else {
                read.seen as usize <= common
            };
            let mut fault = Fault {
                kind: FaultKind::IncompatibleOrder,
                key,
                value: NONE,
                reader: read.reader,
                step: read.step,
                writer: longest.reader,
            };
            if !agrees {
                self.stranger(&mut fault, list_seen(history, *read), history, entries)?;
                facts.faults.push(fault);
                read.version = WITHIN;
                continue;
            }
            read.version = at(&self.versions, read.seen);
            if read.version == WITHIN {
                let number = at(&self.places, read.seen.wrapping_sub(1));
                let entry = entries.get(number as usize);
                fault.kind = FaultKind::IntermediateRead;
                fault.value = entry.map_or(NONE, |entry| entry.value);
                fault.writer = entry.map_or(NONE, |entry| entry.writer);
                facts.faults.push(fault);
            }
            while entries.get(own).is_some_and(|entry| entry.writer < read.reader) {
                own = own.saturating_add(1);
            }
            let mine = entries.get(own..).unwrap_or_default().iter();
            let mut mine = mine.take_while(|entry| entry.writer == read.reader);
            if let Some(entry) = mine.find(|entry| entry.place < read.seen) {
                fault.kind = FaultKind::FutureRead;
                fault.value = entry.value;
                fault.writer = read.reader;
                facts.faults.push(fault);
            }
        }
        Ok(())
    }

    /// A list that is no prefix of the longest one may contain an element that no list may contain.
    fn stranger(
        &self,
        fault: &mut Fault,
        list: &[u32],
        history: &Transactions,
        entries: &[Entry],
    ) -> Result<(), NotCheckable> {
        for value in list {
            let number = self.entry_of(history, fault.key, *value)?;
            let found = entries.get(number as usize);
            let kind = match found {
                None => FaultKind::ThinAir,
                Some(entry) if is_aborted(history, entry.writer) => FaultKind::AbortedRead,
                Some(_) => continue,
            };
            fault.kind = kind;
            fault.value = *value;
            fault.writer = found.map_or(NONE, |entry| entry.writer);
            break;
        }
        Ok(())
    }

    /// Adds the key's writers to the facts: first the ordered ones, then the loose ones.
    pub(super) fn writers(&mut self, facts: &mut Facts<'_>, key: u32, entries: &[Entry]) {
        let before = facts.writers.len();
        let placed = entries.iter().filter(|entry| entry.place != NONE);
        let length = placed.clone().map(|entry| entry.place.saturating_add(1)).max();
        self.places.clear();
        self.places.resize(length.unwrap_or(0) as usize, NONE);
        for entry in placed {
            put(&mut self.places, entry.place, entry.writer);
        }
        for writer in self.places.iter().filter(|writer| **writer != NONE) {
            if facts.writers.get(before..).and_then(<[u32]>::last) != Some(writer) {
                facts.writers.push(*writer);
            }
        }
        facts.ordered.push(facts.writers.len().saturating_sub(before) as u32);
        for run in entries.chunk_by(|left, right| left.writer == right.writer) {
            let Some(writer) = run.first().map(|entry| entry.writer) else {
                continue;
            };
            let takes_part = facts.takes_part.get(writer as usize) == Some(&true);
            if takes_part && run.iter().all(|entry| entry.place == NONE) {
                facts.writers.push(writer);
            }
        }
        facts.starts.push(facts.writers.len() as u32);
        if facts.is_list.get(key as usize) == Some(&false) {
            let writers = facts.writers.get(before..).unwrap_or_default();
            for read in facts.reads.row_mut(key) {
                let place = writers.binary_search(&read.version);
                read.version = place.map_or(NONE, |place| place as u32);
            }
        }
    }
}

fn is_aborted(history: &Transactions, transaction: u32) -> bool {
    let header = history.headers().get(transaction as usize);
    header.is_none_or(|header| header.ending == Ending::Aborted)
}

fn take_in(takes_part: &mut [bool], writer: u32) {
    if let Some(takes_part) = takes_part.get_mut(writer as usize) {
        *takes_part = true;
    }
}

fn micro_of(history: &Transactions, read: OutsideRead) -> Option<Micro> {
    let micros = history.micros_of(read.reader as usize);
    micros.get(read.step as usize).copied()
}

fn is_strange(history: &Transactions, read: OutsideRead) -> bool {
    micro_of(history, read).is_some_and(|micro| micro.kind == MicroKind::ReadStrange)
}

/// The part of the list that other transactions had appended before this read.
fn list_seen(history: &Transactions, read: OutsideRead) -> &[u32] {
    let list = micro_of(history, read).map(|micro| history.list(micro));
    list.and_then(|list| list.get(..read.seen as usize)).unwrap_or_default()
}

fn written_twice(history: &Transactions, key: u32, value: u32) -> NotCheckable {
    NotCheckable::WrittenTwice { key: history.key(key), value: history.value(value) }
}
