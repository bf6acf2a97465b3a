//! What a script has changed, so that one that takes too many steps has changed nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::{BUCKETS, Bucket, Entry, Keyspace, Value, bucket};

/// The entries as they were before the script.
#[derive(Clone, Debug, Default)]
pub(super) struct Undo {
    /// Of each key that was changed. `None`: it was not there.
    entries: BTreeMap<Box<[u8]>, Option<Entry>>,
    /// All keys, if they were removed together.
    all: Option<Box<All>>,
    copied_bytes: usize,
    /// How much news there was.
    news_len: usize,
    /// How many keys had their receipts voided.
    voided_len: usize,
}

#[derive(Clone, Debug)]
struct All {
    buckets: Vec<Bucket>,
    deadlines: BTreeSet<(u64, Box<[u8]>)>,
    len: usize,
    weight_bytes: usize,
}

impl Keyspace {
    /// From here on, changes can be taken back.
    pub(in crate::machine) fn begin_undoable(&mut self) {
        let news_len = self.listening.news.len();
        let voided_len = self.receipts.voided.len();
        self.undo = Some(Box::new(Undo { news_len, voided_len, ..Undo::default() }));
    }

    /// Keeps the changes since then, or takes them back.
    pub(in crate::machine) fn end_undoable(&mut self, takes_back: bool) {
        let Some(undo) = self.undo.take() else {
            return;
        };
        if !takes_back {
            return;
        }
        if let Some(all) = undo.all {
            self.buckets = all.buckets;
            self.deadlines = all.deadlines;
            (self.len, self.weight_bytes) = (all.len, all.weight_bytes);
        }
        self.put_back(undo.entries);
        self.listening.news.truncate(undo.news_len);
        self.receipts.voided.truncate(undo.voided_len);
    }

    /// How many bytes of texts were copied since then.
    pub(in crate::machine) fn copied_bytes(&self) -> usize {
        self.undo.as_ref().map_or(0, |undo| undo.copied_bytes)
    }

    /// Takes note of an entry before its first change.
    pub(super) fn save(&mut self, key: &[u8]) {
        let Some(undo) = &mut self.undo else {
            return;
        };
        if undo.all.is_some() || undo.entries.contains_key(key) {
            return;
        }
        let entry = self.buckets[bucket(key)].get(key).cloned();
        // The copies of other values share their elements.
        if let Some(Value::Changed(text)) = entry.as_ref().map(|entry| &entry.value) {
            undo.copied_bytes += text.len();
        }
        undo.entries.insert(key.into(), entry);
    }

    /// Takes note of all keys before they are removed.
    pub(super) fn save_all(&mut self) {
        let Some(mut undo) = self.undo.take() else {
            return;
        };
        if undo.all.is_none() {
            self.put_back(std::mem::take(&mut undo.entries));
            undo.all = Some(Box::new(All {
                buckets: std::mem::replace(&mut self.buckets, vec![Bucket::default(); BUCKETS]),
                deadlines: std::mem::take(&mut self.deadlines),
                len: self.len,
                weight_bytes: self.weight_bytes,
            }));
        }
        self.undo = Some(undo);
    }

    fn put_back(&mut self, entries: BTreeMap<Box<[u8]>, Option<Entry>>) {
        let touched = std::mem::take(&mut self.touched);
        for (key, entry) in entries {
            self.remove(&key);
            if let Some(entry) = entry {
                let (deadline, revision) = (entry.deadline(), entry.revision());
                self.put(&key, entry, deadline);
                self.with(&key, |entry| entry.set_revision(revision));
            }
        }
        self.touched = touched;
    }
}
