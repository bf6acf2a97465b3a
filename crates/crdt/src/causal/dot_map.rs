//! The inner node of a dot store, which maps each key to a nested store.
//!
//! Invariants:
//! - no key has an empty store;
//! - the index, if present, contains exactly the dots in the map, at any depth, and counts the keys
//!   without a value;
//! - a map gets an index when it has more than [`UNINDEXED_MAX`] dots, and keeps it. So an
//!   unindexed map never contains an indexed one.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;
use core::fmt::{self, Debug, Formatter};
use core::hash::{Hash, Hasher};

use clocks::Dot;

use super::{DotIndex, DotRuns, DotStore, Sides};
use crate::merge::{LOOKUP_RATIO, insert_sorted};

/// Up to this many dots, a linear search for a removed dot costs about as much as maintaining an
/// index. An overwrite names its key, and needs neither.
const UNINDEXED_MAX: usize = 64;

/// A map from keys to dot stores.
#[derive(Clone)]
pub struct DotMap<K, S, A> {
    entries: BTreeMap<K, S>,
    index: Option<Box<DotIndex<A, K>>>,
}

impl<K, S, A> DotMap<K, S, A> {
    pub(crate) const fn new() -> Self {
        Self::unindexed(BTreeMap::new())
    }

    /// Creates a map of leaves without an index, so the keys need not be `Clone`. A later merge
    /// builds the index.
    pub(crate) const fn unindexed(entries: BTreeMap<K, S>) -> Self {
        Self { entries, index: None }
    }

    pub(crate) const fn entries(&self) -> &BTreeMap<K, S> {
        &self.entries
    }

    pub(super) fn index(&self) -> Option<&DotIndex<A, K>> {
        self.index.as_deref()
    }
}

impl<K: Ord + Clone, S: DotStore<A>, A: Ord + Clone> DotMap<K, S, A> {
    pub(crate) fn of(entries: BTreeMap<K, S>) -> Self {
        let mut map = Self::unindexed(entries);
        map.index_if_large();
        map
    }

    /// Creates a map with a single entry, or an empty map if `store` is empty.
    pub(crate) fn single(key: K, store: S) -> Self {
        // `BTreeMap::from` would sort the entry, and build the tree in bulk.
        let mut entries = BTreeMap::new();
        if !store.is_empty() {
            entries.insert(key, store);
        }
        Self::of(entries)
    }

    /// Builds an index for this unindexed map, if it has more than [`UNINDEXED_MAX`] dots.
    pub(super) fn index_if_large(&mut self) {
        let count = self.dots_len();
        if count > UNINDEXED_MAX {
            self.index = Some(Box::new(DotIndex::of(&self.entries)));
        }
    }

    fn dots_len(&self) -> usize {
        let mut count = 0;
        self.for_each_dot(&mut |_| count += 1);
        count
    }

    /// The number of keys that have a value.
    pub(crate) fn values_len(&self) -> usize {
        match self.index() {
            _ if !S::HAS_MARKERS => self.entries.len(),
            Some(index) => self.entries.len() - index.hidden_len(),
            None => self.entries.values().filter(|store| store.has_value()).count(),
        }
    }

    /// Cancels `dots`, and adopts all of `delta`, which shares no dot with this map. `seen` has both.
    /// Returns whether the map has changed.
    pub(super) fn replace<'a>(
        &mut self,
        dots: impl Iterator<Item = Dot<&'a A>> + Clone,
        delta: &Self,
        seen: &DotRuns<A>,
    ) -> bool
    where
        A: 'a,
    {
        let sides = &Sides { unseen: seen, their_seen: &DotRuns::new() };
        if self.index.is_none() {
            return self.replace_unindexed(dots, delta, sides);
        }

        let mut dots = dots.peekable();
        let only = delta
            .entries
            .first_key_value()
            .filter(|_| delta.entries.len() == 1 && dots.peek().is_some());
        let overwritten =
            only.and_then(|(key, theirs)| Some((key, theirs, self.entries.get_mut(key)?)));
        let (Some((key, theirs, ours)), Some(index)) = (overwritten, &mut self.index) else {
            let has_cancelled = dots.fold(false, |any, dot| self.cancel_at(dot, seen) | any);
            return self.join(delta, sides) || has_cancelled;
        };

        // An overwrite looks its key up once, and moves the index's copy of it to the new dot.
        let was_hidden = ours.is_hidden();
        let mut copy = None;
        let mut elsewhere = Vec::new();
        for dot in dots {
            match index.remove(dot) {
                Some(indexed) if indexed == *key => {
                    ours.cancel_at(dot, seen);
                    copy = Some(indexed);
                }
                Some(indexed) => elsewhere.push((indexed, dot)),
                None => {}
            }
        }

        ours.join(theirs, sides);
        index.update_hidden(was_hidden, ours);
        theirs
            .for_each_dot(&mut |dot| index.insert(dot, copy.take().unwrap_or_else(|| key.clone())));
        for (key, dot) in elsewhere {
            self.cancel_under(key, dot, seen);
        }
        true
    }

    /// [`replace`](Self::replace) without an index. An overwrite visits only its own key.
    fn replace_unindexed<'a>(
        &mut self,
        dots: impl Iterator<Item = Dot<&'a A>> + Clone,
        delta: &Self,
        sides: &Sides<'_, A>,
    ) -> bool
    where
        A: 'a,
    {
        // Only a map that gains dots can need an index. But a set that was converted from an `OrSet`
        // has none yet, even if it is large.
        let lacks_index = self.entries.len() > UNINDEXED_MAX;
        let may_grow = delta.dots_len() > dots.clone().count();
        if !lacks_index && !may_grow && self.overwrite(dots.clone(), delta, sides) {
            return true;
        }

        let mut has_changed = false;
        for dot in dots {
            if let Some((key, store)) = self.entries.iter_mut().find(|(_, it)| it.holds(dot)) {
                has_changed |= store.cancel(sides.unseen);
                if store.is_empty() {
                    let key = key.clone();
                    self.entries.remove(&key);
                }
            }
        }

        has_changed |= self.join(delta, sides);
        if lacks_index && self.index.is_none() {
            self.index_if_large();
        }
        has_changed
    }

    /// [`cancel`](DotStore::cancel), and then [`join`](DotStore::join).
    pub(super) fn cancel_and_join(
        &mut self,
        cancelled: &DotRuns<A>,
        other: &Self,
        sides: &Sides<'_, A>,
    ) {
        let visits_all_keys = self.joins_in_one_pass(other);
        if let Some(index) = self.index.as_mut().filter(|_| visits_all_keys) {
            // Most cancelled dots were overwritten, so their keys stay. The pass drops the empty ones.
            let dots: Vec<Dot<&A>> = index.within(cancelled).map(|(dot, _)| dot).collect();
            for dot in dots {
                if let Some(key) = index.remove(dot)
                    && let Some(store) = self.entries.get_mut(&key)
                {
                    cancel_in(store, dot, cancelled, index);
                }
            }
        } else {
            self.cancel(cancelled);
        }
        self.join(other, sides);
    }

    /// Whether `other` is so large that a pass over both maps is faster than a lookup of each key.
    fn joins_in_one_pass(&self, other: &Self) -> bool {
        other.entries.len() > self.entries.len() / LOOKUP_RATIO
    }

    /// Continues [`cancel_at`](DotStore::cancel_at) for a dot that was removed from the index.
    fn cancel_under(&mut self, key: K, dot: Dot<&A>, cancelled: &DotRuns<A>) -> bool {
        let (Entry::Occupied(mut entry), Some(index)) = (self.entries.entry(key), &mut self.index)
        else {
            return false;
        };
        if !cancel_in(entry.get_mut(), dot, cancelled, index) {
            return false;
        }

        if entry.get().is_empty() {
            entry.remove();
        }
        true
    }
}

impl<K: Ord + Clone, S: DotStore<A>, A: Ord + Clone> DotStore<A> for DotMap<K, S, A> {
    const HAS_MARKERS: bool = S::HAS_MARKERS;

    fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    fn has_value(&self) -> bool {
        if self.index.is_some() {
            self.values_len() > 0
        } else {
            self.entries.values().any(S::has_value)
        }
    }

    fn holds(&self, dot: Dot<&A>) -> bool {
        match self.index() {
            Some(index) => index.contains(dot),
            None => self.entries.values().any(|store| store.holds(dot)),
        }
    }

    fn for_each_dot<'a>(&'a self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        self.entries.values().for_each(|store| store.for_each_dot(visit));
    }

    fn for_each_unmatched(&self, other: &Self, visit: &mut impl FnMut(&Dot<A>)) {
        for (key, ours) in &self.entries {
            match other.entries.get(key) {
                Some(theirs) => ours.for_each_unmatched(theirs, visit),
                None => ours.for_each_dot(visit),
            }
        }
    }

    fn only(&self, dots: &DotRuns<A>) -> Self {
        let has_few_runs = || dots.runs().nth(self.entries.len()).is_none();
        let Some(index) = self.index().filter(|_| has_few_runs()) else {
            return Self::of(
                self.entries.iter().filter_map(|it| restrict_entry(it, dots)).collect(),
            );
        };

        let mut keys: Vec<&K> = index.within(dots).map(|(_, key)| key).collect();
        keys.sort_unstable();
        keys.dedup();
        let entries = keys.into_iter().filter_map(|key| self.entries.get_key_value(key));
        Self::of(entries.filter_map(|entry| restrict_entry(entry, dots)).collect())
    }

    fn cancel(&mut self, cancelled: &DotRuns<A>) -> bool {
        if let Some(index) = self.index() {
            let dots: Vec<Dot<&A>> = index.within(cancelled).map(|(dot, _)| dot).collect();
            dots.iter().for_each(|dot| _ = self.cancel_at(*dot, cancelled));
            return !dots.is_empty();
        }

        let mut has_changed = false;
        self.entries.retain(|_, store| {
            has_changed |= store.cancel(cancelled);
            !store.is_empty()
        });
        has_changed
    }

    fn cancel_at(&mut self, dot: Dot<&A>, cancelled: &DotRuns<A>) -> bool {
        match &mut self.index {
            Some(index) => {
                index.remove(dot).is_some_and(|key| self.cancel_under(key, dot, cancelled))
            }
            None => self.cancel(cancelled),
        }
    }

    fn overwrite<'a>(
        &mut self,
        dots: impl Iterator<Item = Dot<&'a A>>,
        other: &Self,
        sides: &Sides<'_, A>,
    ) -> bool
    where
        A: 'a,
    {
        debug_assert!(self.index.is_none(), "an overwrite updates no index");
        let mut entries = other.entries.iter();
        let (Some((key, theirs)), None) = (entries.next(), entries.next()) else {
            return false;
        };
        self.entries.get_mut(key).is_some_and(|ours| ours.overwrite(dots, theirs, sides))
    }

    fn join(&mut self, other: &Self, sides: &Sides<'_, A>) -> bool {
        let may_cancel = !sides.their_seen.is_empty();
        debug_assert!(!may_cancel || self.index.is_none(), "only `cancel` updates an index");

        let visits_all_keys = may_cancel || self.joins_in_one_pass(other);
        let mut has_changed = false;
        let mut adopted =
            Vec::with_capacity(other.entries.len().saturating_sub(self.entries.len()));
        let mut join_entry = |ours: Option<&mut S>, key: &K, theirs: &S| {
            let was_hidden = self.index.is_some() && ours.as_deref().is_some_and(S::is_hidden);
            let changed: Option<&S> = match ours {
                Some(ours) => ours.join(theirs, sides).then_some(ours),
                None => restrict_entry((key, theirs), sides.unseen).and_then(|entry| {
                    adopted.push(entry);
                    adopted.last().map(|(_, store)| store)
                }),
            };
            if let (Some(index), Some(store)) = (&mut self.index, changed) {
                index.update_hidden(was_hidden, store);
                theirs.for_each_dot(&mut |dot| {
                    if sides.unseen.contains(dot) {
                        index.insert(dot, key.clone());
                    }
                });
            }
            changed.is_some()
        };

        let mut theirs = other.entries.iter().peekable();
        if visits_all_keys {
            self.entries.retain(|our_key, ours| {
                while let Some((key, store)) = theirs.next_if(|(key, _)| *key < our_key) {
                    has_changed |= join_entry(None, key, store);
                }
                has_changed |= match theirs.next_if(|(key, _)| *key == our_key) {
                    Some((_, store)) if ours.is_same_leaf(store) => false,
                    Some((key, store)) => join_entry(Some(ours), key, store),
                    None => may_cancel && ours.cancel(sides.their_seen),
                };
                !ours.is_empty()
            });
        }
        for (key, store) in theirs {
            has_changed |= join_entry(self.entries.get_mut(key), key, store);
        }

        insert_sorted(&mut self.entries, adopted);
        if has_changed && self.index.is_none() {
            self.index_if_large();
        }
        has_changed
    }
}

/// [`cancel_at`](DotStore::cancel_at) in the store of one key, which also updates the hidden keys.
fn cancel_in<K, S: DotStore<A>, A: Ord + Clone>(
    nested: &mut S,
    dot: Dot<&A>,
    cancelled: &DotRuns<A>,
    index: &mut DotIndex<A, K>,
) -> bool {
    // A leaf drops all its cancelled dots at once. Scanning it for each would take quadratic time.
    if S::HAS_MARKERS && !nested.holds(dot) {
        return false;
    }

    let was_hidden = nested.is_hidden();
    let has_changed = nested.cancel_at(dot, cancelled);
    index.update_hidden(was_hidden, nested);
    has_changed
}

/// Returns a copy of a map entry restricted to `dots`, or `None` if the copy would be empty.
fn restrict_entry<K: Clone, S: DotStore<A>, A>(
    (key, store): (&K, &S),
    dots: &DotRuns<A>,
) -> Option<(K, S)> {
    let part = store.only(dots);
    (!part.is_empty()).then(|| (key.clone(), part))
}

impl<K, S, A> Default for DotMap<K, S, A> {
    fn default() -> Self {
        Self::new()
    }
}

// The following impls ignore the index, because equal maps can differ in whether they have one: a
// map keeps its index when it shrinks.

impl<K: PartialEq, S: PartialEq, A> PartialEq for DotMap<K, S, A> {
    fn eq(&self, other: &Self) -> bool {
        self.entries == other.entries
    }
}

impl<K: Eq, S: Eq, A> Eq for DotMap<K, S, A> {}

impl<K: Hash, S: Hash, A> Hash for DotMap<K, S, A> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.entries.hash(state);
    }
}

impl<K: Debug, S: Debug, A> Debug for DotMap<K, S, A> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_tuple("DotMap").field(&self.entries).finish()
    }
}
