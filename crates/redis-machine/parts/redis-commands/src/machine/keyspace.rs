//! The keyspace: keys, their values and their deadlines.
//!
//! # Invariants
//!
//! - *Deadlines*: the deadline index contains exactly the keys that have a deadline.
//! - *No empty value*: a collection without elements is absent, unless it is a stream.
//!
//! A snapshot shares the table of `buckets`, so starting one copies no keys.

mod deadlines;
mod difference;
mod memory;
mod revisions;
mod undo;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use transport::Bytes;

use super::buckets::{Bucket, Entry, Value};
use super::growth::Bound;
use super::history::ClusterVersion;
use super::key_table::{BUCKETS, KeyTable};
use super::loading::Load;
use super::meter::Meter;
use super::notifications::{Listening, Touched};
use super::receipts::Receipts;
use super::removals::Removals;
use super::script::{Functions, Scripts};
use super::settings::Settings;
use super::statistics::Statistics;
use super::values::{Elements, Typed};
use super::waits::Waits;
use super::{Done, Error, WRONG_TYPE};
pub(super) use deadlines::{Deadline, WALL, wall_deadline};
pub(super) use memory::Evictor;
use undo::Undo;

/// A new string of this length keeps the buffer in which it was built. A shorter one takes less
/// memory beside its key.
const OWNED_BYTES_MIN: usize = 4_096;

#[derive(Clone, Debug, Default)]
pub(super) struct Keyspace {
    buckets: KeyTable,
    len: usize,
    deadlines: BTreeSet<(Deadline, Box<[u8]>)>,
    now_ms: u64,
    /// The wall clock's offset from `now_ms`.
    wall_ahead_ms: i64,
    /// The revision of the log entry being applied: its index plus `revision_offset`.
    revision: u64,
    revision_offset: u64,
    /// The total weight (estimated memory usage) of all entries.
    weight_bytes: usize,
    /// The command being applied. New entries point into its bytes.
    command: Bytes,
    /// The cluster version in force.
    version: ClusterVersion,
    removals: Removals,
    draws: Draws,
    pub(super) listening: Listening,
    pub(super) waits: Waits,
    pub(super) receipts: Receipts,
    /// The keys that the current command has changed. Recorded only while clients are blocked.
    pub(super) touched: Vec<Touched>,
    pub(super) scripts: Scripts,
    pub(super) functions: Functions,
    pub(super) settings: Settings,
    pub(super) load: Option<Load>,
    /// The growth bound of the running transaction.
    pub(super) transaction_bound: Option<Bound>,
    pub(super) meter: Meter,
    pub(super) statistics: Statistics,
    /// The hashes of the keys that scripts have accessed, if this node collects them.
    pub(super) used_by_scripts: Option<Vec<u64>>,
    /// The stack of undo levels, innermost last.
    undo: Vec<Undo>,
}

/// The count of random numbers drawn since the last log entry began.
#[derive(Debug, Default)]
struct Draws(AtomicU64);

impl Clone for Draws {
    fn clone(&self) -> Self {
        Self(self.0.load(Ordering::Relaxed).into())
    }
}

/// Compares the logical state, regardless of which command buffers store the keys.
impl PartialEq for Keyspace {
    fn eq(&self, other: &Self) -> bool {
        let rest = |keys: &Self| {
            let times = (keys.now_ms, keys.wall_ahead_ms);
            (keys.len, times, keys.revision, keys.revision_offset, keys.version, keys.load)
        };
        rest(self) == rest(other)
            && self.removals == other.removals
            && self.deadlines == other.deadlines
            && self.buckets == other.buckets
            && self.receipts == other.receipts
            && self.scripts == other.scripts
            && self.functions == other.functions
            && self.settings == other.settings
    }
}

impl Eq for Keyspace {}

impl Keyspace {
    /// Sets the command buffer that new entries may point into.
    pub(super) fn read_from(&mut self, command: &Bytes) {
        self.command = command.clone();
    }

    /// Starts applying a log entry.
    pub(super) fn advance(&mut self, time_ms: u64, index: u64) {
        self.now_ms = self.now_ms.max(time_ms);
        self.set_entry(index);
        self.draws = Draws::default();
        self.clear_notifications();
        self.scripts.begin();
        self.remove_expired();
    }

    /// Returns copy-on-write clones of the non-empty buckets.
    pub(super) fn buckets(&self) -> Vec<Bucket> {
        self.buckets.occupied(0).map(|(_, bucket)| bucket.clone()).collect()
    }

    /// The hash table. It includes keys that have expired.
    pub(super) const fn table(&self) -> &KeyTable {
        &self.buckets
    }

    /// Restores a string from a snapshot.
    pub(super) fn load_text(
        &mut self,
        key: &[u8],
        text: &[u8],
        deadline: Option<Deadline>,
        revision: u64,
    ) {
        self.put_text(key, text, deadline);
        self.with(key, |entry| entry.set_revision(revision));
    }

    /// Restores a collection from a snapshot. A large one is loaded in several parts.
    pub(super) fn load_elements(
        &mut self,
        key: &[u8],
        mut value: Elements,
        arguments: &[&[u8]],
        deadline: Option<Deadline>,
        revision: u64,
    ) {
        let is_appended = self.with(key, |entry| match &mut entry.value {
            Value::Elements(existing) => {
                existing.load(arguments);
                true
            }
            _ => false,
        });
        if is_appended != Some(true) {
            value.load(arguments);
            self.put(key, Entry::elements(&self.command, key, value), deadline);
        }
        self.with(key, |entry| entry.set_revision(revision));
    }

    /// Points an entry at its copy in a snapshot command, unless it changed after the snapshot.
    pub(super) fn adopt(&mut self, command: &Bytes, key: &[u8], text: &[u8], revision: u64) {
        let existing = self.buckets[bucket(key)].get(key);
        if existing.is_some_and(|entry| entry.revision() == revision) {
            self.with(key, |entry| entry.adopt(command, key, text));
        }
    }

    /// The memory of all keys, including the commands that Raft retains.
    pub(super) const fn weight_bytes(&self) -> usize {
        self.weight_bytes
    }

    /// Sets the clock to the timestamp of a snapshot that is about to be loaded.
    pub(super) const fn set_now_ms(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
    }

    /// How many keys have a deadline.
    pub(super) fn expiring_len(&self) -> usize {
        self.deadlines.len()
    }

    pub(super) const fn now_ms(&self) -> u64 {
        self.now_ms
    }

    pub(super) const fn wall_ahead_ms(&self) -> i64 {
        self.wall_ahead_ms
    }

    /// The cluster version in force, which selects between old and corrected command behavior.
    pub(super) const fn version(&self) -> ClusterVersion {
        self.version
    }

    pub(super) const fn set_version(&mut self, version: ClusterVersion) {
        self.version = version;
    }

    /// Returns a random number below `end`. It is derived from the log entry and a counter, so all
    /// nodes that apply a command get the same numbers. Reads also advance the counter.
    pub(super) fn draw(&self, end: usize) -> usize {
        ((u128::from(self.draw_bits()) * end as u128) >> 64) as usize
    }

    fn draw_bits(&self) -> u64 {
        let draw = self.draws.0.fetch_add(1, Ordering::Relaxed) + 1;
        let seed = super::hash(&self.revision.to_be_bytes()) ^ self.now_ms.rotate_left(32);
        // SplitMix64.
        let mut bits = seed.wrapping_add(draw.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ (bits >> 31)
    }

    pub(super) const fn removals(&self) -> &Removals {
        &self.removals
    }

    pub(super) fn load_removals(&mut self, removals: Removals) {
        self.removals = removals;
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&Entry> {
        let entry = self.buckets[bucket(key)].get(key)?;
        self.is_live(entry).then_some(entry)
    }

    pub(super) fn text(&self, key: &[u8]) -> Result<Option<&[u8]>, Error> {
        let entry = self.get(key);
        entry.map(|entry| entry.as_text().ok_or(WRONG_TYPE)).transpose()
    }

    /// Returns the value of a key, or `WRONGTYPE` if it has another type.
    pub(super) fn value<T: Typed>(&self, key: &[u8]) -> Result<Option<&T>, Error> {
        let entry = self.get(key);
        entry.map(|entry| entry.of().ok_or(WRONG_TYPE)).transpose()
    }

    /// The cost of reading a whole value: its element count, or one per 8 bytes of a string.
    pub(super) fn elements_len(&self, key: &[u8]) -> usize {
        let entry = self.get(key);
        entry.map_or(0, |entry| match &entry.value {
            Value::Elements(elements) => elements.len(),
            _ => entry.as_text().map_or(0, <[u8]>::len) / 8,
        })
    }

    /// Returns the deadline of a key. The outer `None` means that the key does not exist.
    pub(super) fn deadline(&self, key: &[u8]) -> Option<Option<Deadline>> {
        self.get(key).map(Entry::deadline)
    }

    /// The revision of a key: that of the log entry that last changed it. For an absent key it
    /// is not positive, and it changes when the key is created and deleted; before cluster version
    /// 3 it is 0.
    pub(super) fn revision(&self, key: &[u8]) -> i64 {
        let index = bucket(key);
        let entry = self.buckets[index].get(key);
        match entry.map(|entry| (self.is_live(entry), entry.revision() as i64)) {
            Some((true, revision)) => revision,
            _ if !self.version.tracks_removals() => 0,
            // The result must not depend on whether an expired key has been freed yet.
            expired => -expired.map_or(0, |entry| entry.1).max(self.removals.latest(index) as i64),
        }
    }

    /// Sets a string and its deadline, replacing any existing value.
    pub(super) fn put_text(&mut self, key: &[u8], text: &[u8], deadline: Option<Deadline>) {
        self.put(key, Entry::text(&self.command, key, text), deadline);
    }

    fn put(&mut self, key: &[u8], mut entry: Entry, deadline: Option<Deadline>) {
        self.save(key);
        entry.set_deadline(deadline);
        entry.set_revision(self.revision);
        let was_live = self.replace(key, Some(entry)).map(|old| self.is_live(&old));
        self.statistics.expired_keys.add((was_live == Some(false)).into());
        self.notify_put(key, was_live);
        self.touch(key);
    }

    /// Modifies a string in place. An absent key is treated as an empty string.
    pub(super) fn change_text<R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut Vec<u8>) -> Result<R, Error>,
    ) -> Result<R, Error> {
        self.edit_text(key, None, change)
    }

    /// Like `change_text`, for a change that only overwrites `range` or appends. The undo log then
    /// copies only that range.
    pub(super) fn change_range<R>(
        &mut self,
        key: &[u8],
        range: Range<usize>,
        change: impl FnOnce(&mut Vec<u8>) -> Result<R, Error>,
    ) -> Result<R, Error> {
        self.change_ranges(key, std::slice::from_ref(&range), change)
    }

    /// Like `change_range`, for one or more ranges.
    pub(super) fn change_ranges<R>(
        &mut self,
        key: &[u8],
        ranges: &[Range<usize>],
        change: impl FnOnce(&mut Vec<u8>) -> Result<R, Error>,
    ) -> Result<R, Error> {
        self.edit_text(key, Some(ranges), change)
    }

    fn edit_text<R>(
        &mut self,
        key: &[u8],
        ranges: Option<&[Range<usize>]>,
        change: impl FnOnce(&mut Vec<u8>) -> Result<R, Error>,
    ) -> Result<R, Error> {
        if self.is_present(key) {
            self.save_text(key, ranges)?;
            return self.edit(key, |entry| {
                let result = entry.text_mut().ok_or(WRONG_TYPE).and_then(change);
                let is_changed = result.is_ok();
                (result, is_changed)
            });
        }
        let mut text = Vec::new();
        let result = change(&mut text)?;
        if text.len() >= OWNED_BYTES_MIN && self.shares_strings() {
            self.put(key, Entry::changed(&self.command, key, text), None);
        } else {
            self.put_text(key, &text, None);
        }
        Ok(result)
    }

    /// Whether a string may stay a [`Value::Changed`] under a new key. In earlier cluster versions,
    /// that would change the cost of a script.
    const fn shares_strings(&self) -> bool {
        self.version.has_exact_rollback()
    }

    /// Modifies a collection in place. An absent key starts empty, and an empty result is removed.
    pub(super) fn change_value<T: Typed, R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut T) -> R,
    ) -> Result<R, Error> {
        self.change_if(key, |value| (change(value), true))
    }

    /// Like `change_value`, but `change` also returns whether it modified the value. If it did not,
    /// transactions that watch the key are not aborted.
    pub(super) fn change_if<T: Typed, R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut T) -> (R, bool),
    ) -> Result<R, Error> {
        if !self.is_present(key) {
            let mut value = T::default();
            let (result, is_changed) = change(&mut value);
            if value.len() > 0 || T::CAN_BE_EMPTY && is_changed {
                self.put_value(key, value, None);
            }
            return Ok(result);
        }

        // Check the type first: an undo record would share a string, and its next change would then
        // make an unmetered copy.
        if self.version.has_exact_rollback() {
            self.value::<T>(key)?;
        }
        self.save(key);
        let mut is_empty = false;
        let result = self.edit(key, |entry| match entry.of_mut::<T>() {
            Some(value) => {
                let (result, is_changed) = change(value);
                is_empty = value.is_absent();
                (Ok(result), is_changed)
            }
            None => (Err(WRONG_TYPE), false),
        });
        if is_empty {
            self.remove(key);
        }
        result
    }

    /// Sets a value and its deadline, replacing any existing value. An empty value removes the key.
    pub(super) fn put_value<T: Typed>(&mut self, key: &[u8], value: T, deadline: Option<Deadline>) {
        if value.is_absent() {
            self.remove(key);
        } else {
            self.put(key, Entry::elements(&self.command, key, value.wrap()), deadline);
        }
    }

    /// Changes the deadline of an existing key.
    pub(super) fn set_deadline(&mut self, key: &[u8], deadline: Option<Deadline>) {
        self.save_deadline(key);
        let revision = self.revision;
        let deadlines = self.with(key, |entry| {
            entry.set_revision(revision);
            let old = entry.deadline();
            entry.set_deadline(deadline);
            (old, entry.deadline())
        });
        if let Some((old, new)) = deadlines {
            self.index_deadline(key, old, new);
            self.touch(key);
        }
    }

    /// Removes a key. Returns its entry if it was present.
    pub(super) fn remove(&mut self, key: &[u8]) -> Option<Entry> {
        self.save(key);
        let entry = self.replace(key, None)?;
        if self.version.tracks_removals() {
            self.removals.note(bucket(key), entry.revision());
        }
        if !self.is_live(&entry) {
            self.statistics.expired_keys.add(1);
            self.notify_dropped("expired", key);
            return None;
        }
        self.touch(key);
        Some(entry)
    }

    /// Renames a key, overwriting `target`.
    pub(super) fn rename(&mut self, source: &[u8], target: &[u8]) {
        if let Some(entry) = self.remove(source) {
            let deadline = entry.deadline();
            self.put(target, entry.renamed(&self.command, target, self.shares_strings()), deadline);
        }
    }

    /// Copies a value and its deadline to `target`.
    pub(super) fn copy(&mut self, source: &[u8], target: &[u8]) {
        if let Some(entry) = self.get(source) {
            let (deadline, copy) = (entry.deadline(), entry.clone());
            self.put(target, copy.renamed(&self.command, target, self.shares_strings()), deadline);
        }
    }

    /// Returns a random key.
    pub(super) fn any(&self) -> Option<&Entry> {
        // In a large store most buckets are occupied, so use rejection sampling, which picks a
        // bucket in proportion to its length.
        let longest = 4 * (self.len / BUCKETS + 4);
        for _ in 0..if self.len > BUCKETS { 256 } else { 0 } {
            let (index, at) = (self.draw(BUCKETS), self.draw(longest));
            let found = self.live(index).nth(at);
            if found.is_some() {
                return found;
            }
        }
        let all = || self.buckets.occupied(0).flat_map(|(index, _)| self.live(index));
        all().nth(self.draw(all().count()))
    }

    /// The unexpired entries of a bucket.
    fn live(&self, bucket: usize) -> impl Iterator<Item = &Entry> {
        self.buckets[bucket].iter().filter(|entry| self.is_live(entry))
    }

    pub(super) fn clear(&mut self) {
        let removals = (!self.undo.is_empty()).then(|| self.removals.clone());
        if self.version.tracks_removals() {
            for (index, _) in self.buckets.occupied(0) {
                self.removals.note(index, self.revision);
            }
        }
        if let Some(removals) = removals {
            self.save_table(removals);
        }
        self.buckets = KeyTable::default();
        self.deadlines.clear();
        (self.len, self.weight_bytes) = (0, 0);
        self.waits.signal_streams();
    }

    /// Returns whether a key exists, and frees it if it has expired.
    fn is_present(&mut self, key: &[u8]) -> bool {
        let is_present = self.get(key).is_some();
        if !is_present {
            self.remove(key);
        }
        is_present
    }

    /// Modifies an entry in place. `change` also returns whether it modified the entry.
    fn edit<R>(
        &mut self,
        key: &[u8],
        change: impl FnOnce(&mut Entry) -> (Result<R, Error>, bool),
    ) -> Result<R, Error> {
        let (revision, version) = (self.revision, self.version);
        let mut is_changed = false;
        let result = self.with(key, |entry| {
            let result;
            (result, is_changed) = change(entry);
            if is_changed || !version.ignores_writes_without_effect() {
                entry.set_revision(revision);
            }
            result
        });
        if is_changed {
            self.touch(key);
        }
        result.unwrap_or(Err(WRONG_TYPE))
    }

    /// Applies `change` to an entry, if it exists, and updates the weight. The caller is
    /// responsible for the undo log.
    fn with<R>(&mut self, key: &[u8], change: impl FnOnce(&mut Entry) -> R) -> Option<R> {
        let entry = self.buckets[bucket(key)].get_mut(key)?;
        let before = entry.weight_bytes();
        let result = change(entry);
        self.weight_bytes = self.weight_bytes + entry.weight_bytes() - before;
        Some(result)
    }

    /// Sets or removes an entry and returns the old one. Updates only the indexes and totals.
    fn replace(&mut self, key: &[u8], new: Option<Entry>) -> Option<Entry> {
        let deadline = new.as_ref().and_then(Entry::deadline);
        self.weight_bytes += new.as_ref().map_or(0, Entry::weight_bytes);
        self.len += usize::from(new.is_some());
        let bucket = &mut self.buckets[bucket(key)];
        let old = match new {
            Some(new) => bucket.insert(new),
            None => bucket.remove(key),
        };
        self.weight_bytes -= old.as_ref().map_or(0, Entry::weight_bytes);
        self.len -= usize::from(old.is_some());
        self.index_deadline(key, old.as_ref().and_then(Entry::deadline), deadline);
        old
    }
}

fn bucket(key: &[u8]) -> usize {
    let hash = super::hash(key);
    (hash ^ (hash >> 32)) as usize % BUCKETS
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A keyspace in which "b" is a copy of "a", a long string that was built in place.
    fn with_copy(version: ClusterVersion) -> Keyspace {
        let mut keys = Keyspace::default();
        keys.set_version(version);
        let fill = |text: &mut Vec<u8>| {
            text.resize(OWNED_BYTES_MIN, 7);
            Ok(())
        };
        keys.change_text(b"a", fill).unwrap();
        keys.copy(b"a", b"b");
        keys
    }

    #[test]
    fn copy_shares_long_string_until_it_changes() {
        let mut keys = with_copy(ClusterVersion::new(5));
        let [a, b] = [b"a", b"b"].map(|key| keys.text(key).unwrap().unwrap());
        assert!(std::ptr::eq(a, b));

        keys.change_text(b"b", |text| Ok(text.pop())).unwrap();
        let lengths = [b"a", b"b"].map(|key| keys.text(key).unwrap().unwrap().len());
        assert_eq!(lengths, [OWNED_BYTES_MIN, OWNED_BYTES_MIN - 1]);
    }

    #[test]
    fn old_script_is_not_charged_for_new_strings() {
        let mut keys = with_copy(ClusterVersion::new(4));
        keys.begin_undoable();
        assert!(keys.remove(b"a").and(keys.remove(b"b")).is_some());
        assert_eq!(keys.copied_bytes(), 0);
    }
}
