//! A session's read contexts: the updates that it has read from each of its most recently used
//! keys.
//!
//! Invariants:
//! - A key's context covers every update to that key that the session has read and that still
//!   exists.
//! - If the session has read a key but no longer has its context, the eviction log records that.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::hash::{Hash, Hasher};

use transport::Bytes;

use super::evictions::{Eviction, Evictions};
use crate::crdt::{Merge, ReadContext};

/// The maximum total size of a session's contexts, in entries of a few bytes each. A map's context
/// has one entry per counter and node.
const SIZE_MAX: usize = 4_096;

/// A key and its context.
pub(super) type Entry = (Bytes, ReadContext);

#[derive(Clone, Debug, Default)]
pub(super) struct Contexts {
    /// One entry per key, oldest first. The order only affects eviction, so `Eq` and `Hash` ignore
    /// it.
    pub(super) entries: Vec<Entry>,
    /// The contexts that have been dropped from `entries`.
    pub(super) evictions: Evictions,
}

impl Contexts {
    pub(super) const fn new() -> Self {
        Self { entries: Vec::new(), evictions: Evictions::new() }
    }

    /// Builds the contexts from deserialized entries, merging entries that have the same key.
    pub(super) fn from_parts(entries: &[Entry], evictions: Evictions) -> Self {
        Self { entries: union(entries, &[]), evictions }
    }

    /// Replaces the context of `key`, and evicts the oldest contexts if a limit is exceeded.
    pub(super) fn record(&mut self, key: &Bytes, context: ReadContext, keys_max: usize) {
        // Concurrent requests that share a token should log the same evictions, regardless of which
        // keys they access. So first shrink the token to the limit, which it may exceed after a
        // merge. For the same reason, the oldest context is evicted even if it is about to be
        // replaced.
        self.evict(keys_max);
        if self.entries.first().is_some_and(|(oldest, _)| oldest == key) {
            self.evict(keys_max.saturating_sub(1));
        }

        self.entries.retain(|(other, _)| other != key);
        self.entries.push((key.clone(), context));
        self.evict(keys_max);
        self.evictions.truncate();
    }

    /// Evicts the oldest contexts until the rest fit `keys_max` and [`SIZE_MAX`]. The newest
    /// context is kept regardless of its size, because it is smaller than the value sent in the
    /// same response. With a `keys_max` of zero, none is kept.
    fn evict(&mut self, keys_max: usize) {
        let mut size = 0;
        let fitting = self.entries.iter().rev().take_while(|(_, context)| {
            size += context.size();
            size <= SIZE_MAX
        });
        let kept = fitting.count().max(1).min(keys_max);

        // An empty context covers no updates, so its eviction need not be logged.
        let evicted = self.entries.drain(..self.entries.len().saturating_sub(kept));
        let evicted = evicted.filter(|(_, context)| !context.is_empty());
        self.evictions.extend(evicted.map(|(key, context)| Eviction::of(&key, &context)));
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&ReadContext> {
        self.entries.iter().find(|(other, _)| **other == *key).map(|(_, context)| context)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.evictions.is_empty()
    }

    /// Returns the contexts that may be stale, because `other` may have evicted a newer context for
    /// the same key.
    fn stale_relative_to(&self, other: &Self) -> BTreeMap<&Bytes, Eviction> {
        let unknown = other.evictions.unknown_to(&self.evictions);
        if unknown.is_empty() {
            return BTreeMap::new();
        }

        // If `other` has a context for the key, that covers all its reads, and the two are merged.
        let theirs = other.by_key();
        let mut stale = BTreeMap::new();
        for (key, context) in self.entries.iter().filter(|(key, _)| !theirs.contains_key(key)) {
            let ours = Eviction::of(key, context);
            if unknown.iter().any(|eviction| eviction.may_supersede(ours)) {
                stale.insert(key, ours);
            }
        }
        stale
    }

    fn by_key(&self) -> BTreeMap<&Bytes, &ReadContext> {
        self.entries.iter().map(|(key, context)| (key, context)).collect()
    }
}

/// Merges two context lists by key, oldest first. A key that is in both lists takes the more recent
/// of its two positions.
fn union(ours: &[Entry], theirs: &[Entry]) -> Vec<Entry> {
    struct Merged {
        /// The number of newer entries, in the list that has fewer of them.
        age: usize,
        context: ReadContext,
    }

    let mut by_key = BTreeMap::new();
    for entries in [ours, theirs] {
        for (age, (key, context)) in entries.iter().rev().enumerate() {
            let merged = by_key.entry(key).or_insert(Merged { age, context: ReadContext::new() });
            merged.age = merged.age.min(age);
            merged.context.merge(context);
        }
    }

    let mut entries = Vec::from_iter(by_key);
    entries.sort_by_key(|(_, merged)| Reverse(merged.age));
    entries.into_iter().map(|(key, merged)| (key.clone(), merged.context)).collect()
}

impl Merge for Contexts {
    fn merge(&mut self, other: &Self) -> bool {
        if other.is_empty() {
            return false;
        }

        // With a stale context, a remove would miss updates that the session has read. Without one,
        // it is rejected, and the client reads again.
        let mut stale = self.stale_relative_to(other);
        stale.append(&mut other.stale_relative_to(self));

        let mut entries = union(&self.entries, &other.entries);
        entries.retain(|(key, _)| !stale.contains_key(key));
        let mut evictions = self.evictions.union(&other.evictions);
        evictions.extend(stale.into_values());

        let merged = Self { entries, evictions };
        let has_changed = merged != *self;
        *self = merged;
        has_changed
    }
}

impl PartialEq for Contexts {
    fn eq(&self, other: &Self) -> bool {
        self.evictions.digest() == other.evictions.digest() && self.by_key() == other.by_key()
    }
}

impl Eq for Contexts {}

impl Hash for Contexts {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.by_key().hash(state);
    }
}
