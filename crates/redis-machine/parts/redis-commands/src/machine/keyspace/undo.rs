//! Undo log: rolls back a script or a transaction that exceeds a limit.
//!
//! Levels nest like savepoints: a transaction opens one, and each of its scripts another. Changes
//! are recorded at the innermost level, which is merged into the enclosing level on commit. A
//! rollback applies a level's records in this order:
//!
//! | record | made by | restores |
//! |---|---|---|
//! | [`Table`] | the first `FLUSHALL`; nothing is recorded after it | all keys as they were at that moment |
//! | [`FullEntry`] | the first other change of a key; no patch follows it | the entry, which shares its value with the copy |
//! | [`Patch`] | each change of a deadline, or of some bytes of a string | these bytes, the length, the deadline and the revision |
//!
//! # Invariants
//!
//! - *Exact*: from cluster version 5 on, a rollback restores the keys, their revisions and the
//!   [`Removals`]. Earlier versions use no patches, and count a rollback as a removal.
//! - *Logical cost*: a charge depends on the commands of the level and on the lengths of values,
//!   never on how a value is stored.

use std::collections::btree_map::Entry as Slot;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{Deadline, Done, Entry, Error, KeyTable, Keyspace, Removals, Value, bucket};

/// The cost of a record.
const RECORD_STEPS: u64 = 10;
/// The cost of path copying on the first change of a collection's tree.
const PATH_STEPS: u64 = 60;

/// One nesting level of the undo log.
#[derive(Clone, Debug, Default)]
pub(super) struct Undo {
    keys: BTreeMap<Box<[u8]>, Saved>,
    table: Option<Box<Table>>,
    /// The copied bytes that cluster versions before 5 charge for.
    copied_bytes: usize,
    publications_len: usize,
    voided_receipts_len: usize,
}

#[derive(Clone, Debug, Default)]
struct Saved {
    patches: Vec<Patch>,
    full: Option<FullEntry>,
}

#[derive(Clone, Debug)]
struct FullEntry {
    /// `None` if the key was absent.
    entry: Option<Entry>,
    /// The greatest deleted revision in the key's bucket.
    removal: u64,
}

#[derive(Clone, Debug)]
struct Patch {
    revision: u64,
    deadline: Option<Deadline>,
    /// `None` if only the deadline changed.
    text: Option<Excerpt>,
}

#[derive(Clone, Debug)]
struct Excerpt {
    start: usize,
    bytes: Box<[u8]>,
    text_len: usize,
}

#[derive(Clone, Debug)]
struct Table {
    buckets: KeyTable,
    deadlines: BTreeSet<(Deadline, Box<[u8]>)>,
    len: usize,
    weight_bytes: usize,
    removals: Removals,
}

impl Keyspace {
    /// Opens a level.
    pub(in crate::machine) fn begin_undoable(&mut self) {
        let (publications_len, voided_receipts_len) =
            (self.listening.publications.len(), self.receipts.voided.len());
        self.undo.push(Undo { publications_len, voided_receipts_len, ..Undo::default() });
    }

    /// Commits the innermost level, or rolls it back.
    pub(in crate::machine) fn end_undoable(&mut self, rolls_back: bool) {
        let Some(level) = self.undo.pop() else { return };
        if !rolls_back {
            if let Some(outer) = self.undo.last_mut() {
                outer.merge(level);
            }
            return;
        }
        if let Some(table) = level.table {
            (self.buckets, self.deadlines) = (table.buckets, table.deadlines);
            (self.len, self.weight_bytes) = (table.len, table.weight_bytes);
            if self.version.has_exact_rollback() {
                self.removals = table.removals;
            }
        }
        self.restore(level.keys);
        self.listening.publications.truncate(level.publications_len);
        self.receipts.voided.truncate(level.voided_receipts_len);
    }

    /// The copied bytes that cluster versions before 5 charge for. The count depends on when this
    /// node took its snapshot.
    pub(in crate::machine) fn copied_bytes(&self) -> usize {
        self.undo.last().map_or(0, |level| level.copied_bytes)
    }

    /// Records an entry before it is replaced or removed, or before a collection changes.
    pub(super) fn save(&mut self, key: &[u8]) {
        if !self.needs_record(key) {
            return;
        }
        let index = bucket(key);
        let entry = self.buckets[index].get(key).cloned();
        let Some(level) = self.undo.last_mut() else { return };
        let mut steps = RECORD_STEPS;
        match entry.as_ref().map(|entry| &entry.value) {
            Some(Value::Changed(text)) if !self.version.has_exact_rollback() => {
                level.copied_bytes += text.len();
            }
            Some(Value::Elements(_)) => steps += PATH_STEPS,
            _ => {}
        }
        // A failed charge is sticky, and rejects the script when the command ends.
        let _ = self.meter.charge(steps);
        let full = FullEntry { entry, removal: self.removals.latest(index) };
        level.keys.entry(key.into()).or_default().full = Some(full);
    }

    /// Records a string before it changes in place. If `ranges` is given, the change may only
    /// overwrite those ranges and append.
    pub(super) fn save_text(&mut self, key: &[u8], ranges: Option<&[Range<usize>]>) -> Done {
        if !self.needs_record(key) {
            return Ok(());
        }
        let Some(text) = self.get(key).and_then(Entry::as_text) else {
            self.save(key);
            return Ok(());
        };
        let Some(ranges) = ranges.filter(|_| self.version.has_exact_rollback()) else {
            // The record shares the string, so the change copies it.
            self.meter.copy(text.len())?;
            self.save(key);
            return Ok(());
        };
        let excerpt = |range: &Range<usize>| {
            let end = range.end.min(text.len());
            let start = range.start.min(end);
            self.meter.copy(end - start)?;
            Ok(Excerpt { start, bytes: text[start..end].into(), text_len: text.len() })
        };
        for excerpt in ranges.iter().map(excerpt).collect::<Result<Vec<_>, Error>>()? {
            self.patch(key, Some(excerpt));
        }
        Ok(())
    }

    /// Records the deadline of a key before it changes.
    pub(super) fn save_deadline(&mut self, key: &[u8]) {
        if !self.version.has_exact_rollback() {
            self.save(key);
        } else if self.needs_record(key) {
            self.patch(key, None);
        }
    }

    /// Moves the whole table into the undo log before a flush. `removals` is the pre-flush state.
    pub(super) fn save_table(&mut self, removals: Removals) {
        let Some(mut level) = self.undo.pop() else { return };
        if level.table.is_none() {
            if !self.version.has_exact_rollback() {
                self.restore(std::mem::take(&mut level.keys));
            }
            level.table = Some(Box::new(Table {
                buckets: std::mem::take(&mut self.buckets),
                deadlines: std::mem::take(&mut self.deadlines),
                len: self.len,
                weight_bytes: self.weight_bytes,
                removals,
            }));
        }
        self.undo.push(level);
    }

    fn needs_record(&self, key: &[u8]) -> bool {
        self.undo.last().is_some_and(|level| {
            level.table.is_none() && level.keys.get(key).is_none_or(|saved| saved.full.is_none())
        })
    }

    fn patch(&mut self, key: &[u8], text: Option<Excerpt>) {
        let entry = self.buckets[bucket(key)].get(key);
        let (Some(entry), Some(level)) = (entry, self.undo.last_mut()) else { return };
        let _ = self.meter.charge(RECORD_STEPS);
        let patch = Patch { revision: entry.revision(), deadline: entry.deadline(), text };
        level.keys.entry(key.into()).or_default().patches.push(patch);
    }

    fn restore(&mut self, keys: BTreeMap<Box<[u8]>, Saved>) {
        for (key, Saved { patches, full }) in keys {
            let changed = self.replace(&key, None);
            let mut entry = match (full, changed) {
                (None, changed) => changed,
                (Some(full), _) if self.version.has_exact_rollback() => {
                    self.removals.rewind(bucket(&key), full.removal);
                    full.entry
                }
                (Some(full), changed) => {
                    self.removals.note(bucket(&key), changed.map_or(0, |entry| entry.revision()));
                    full.entry
                }
            };
            if let Some(entry) = &mut entry {
                patches.into_iter().rev().for_each(|patch| patch.revert(entry));
            }
            self.replace(&key, entry);
        }
    }
}

impl Undo {
    /// Merges the records of a committed inner level, dropping redundant ones.
    fn merge(&mut self, inner: Self) {
        if self.table.is_some() {
            return;
        }
        for (key, saved) in inner.keys {
            match self.keys.entry(key) {
                Slot::Vacant(slot) => drop(slot.insert(saved)),
                Slot::Occupied(slot) if slot.get().full.is_some() => {}
                Slot::Occupied(slot) => {
                    let own = slot.into_mut();
                    own.patches.extend(saved.patches);
                    own.full = saved.full;
                }
            }
        }
        self.table = inner.table;
    }
}

impl Patch {
    fn revert(self, entry: &mut Entry) {
        entry.set_revision(self.revision);
        entry.set_deadline(self.deadline);
        if let Some(Excerpt { start, bytes, text_len }) = self.text
            && let Some(text) = entry.text_mut()
        {
            text.truncate(text_len);
            text.shrink_to(2 * text_len);
            text[start..][..bytes.len()].copy_from_slice(&bytes);
        }
    }
}
