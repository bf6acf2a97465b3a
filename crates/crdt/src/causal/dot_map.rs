//! The inner node of a dot store: a store for each key.
//!
//! Invariant: no key has an empty store.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::borrow::Borrow;

use clocks::Dot;

use super::{DotRuns, DotStore, Sides};
use crate::UpdateError;
use crate::merge::{FEW, insert_sorted};

/// A map from keys to dot stores.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct DotMap<K, S>(pub(crate) BTreeMap<K, S>);

impl<K, S> DotMap<K, S> {
    pub(crate) const fn new() -> Self {
        Self(BTreeMap::new())
    }
}

// In these methods a closure changes the store of a key, and returns a store of its new dots. The
// result has those under the same key.
impl<K: Ord + Clone, S> DotMap<K, S> {
    /// Changes the store of a key, which may be new.
    pub(crate) fn change<A>(
        &mut self,
        key: K,
        change: impl FnOnce(&mut S) -> Result<S, UpdateError>,
    ) -> Result<Self, UpdateError>
    where
        S: DotStore<A>,
    {
        let store = self.0.entry(key.clone()).or_default();
        let created = change(store);
        if store.is_empty() {
            self.0.remove(&key);
        }

        let mut delta = Self::new();
        delta.insert_unless_empty(&key, created?);
        Ok(delta)
    }

    /// Changes the store of a key if there is one.
    pub(crate) fn change_held<Q: Ord + ?Sized, A>(
        &mut self,
        key: &Q,
        change: impl FnOnce(&mut S) -> S,
    ) -> Self
    where
        K: Borrow<Q>,
        S: DotStore<A>,
    {
        let mut delta = Self::new();
        if let Some((key, mut store)) = self.0.remove_entry(key) {
            delta.insert_unless_empty(&key, change(&mut store));
            if !store.is_empty() {
                self.0.insert(key, store);
            }
        }
        delta
    }

    /// Changes the store of every key.
    pub(crate) fn change_all<A>(&mut self, mut change: impl FnMut(&mut S) -> S) -> Self
    where
        S: DotStore<A>,
    {
        let mut delta = Self::new();
        self.0.retain(|key, store| {
            delta.insert_unless_empty(key, change(store));
            !store.is_empty()
        });
        delta
    }

    fn insert_unless_empty<A>(&mut self, key: &K, store: S)
    where
        S: DotStore<A>,
    {
        if !store.is_empty() {
            self.0.insert(key.clone(), store);
        }
    }
}

impl<K: Ord + Clone, S: DotStore<A>, A: Ord + Clone> DotStore<A> for DotMap<K, S> {
    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn for_each_dot<'a>(&'a self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        self.0.values().for_each(|store| store.for_each_dot(visit));
    }

    fn for_each_unmatched<'a>(&'a self, other: &Self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        for (key, ours) in &self.0 {
            match other.0.get(key) {
                Some(theirs) => ours.for_each_unmatched(theirs, visit),
                None => ours.for_each_dot(visit),
            }
        }
    }

    fn count_beside(&self, other: &Self, dots: &DotRuns<A>) -> u64 {
        let common = other.0.iter().filter_map(|(key, theirs)| Some((self.0.get(key)?, theirs)));
        common.map(|(ours, theirs)| ours.count_beside(theirs, dots)).sum()
    }

    fn unseen(&self, seen: &DotRuns<A>) -> Self {
        Self(self.0.iter().filter_map(|entry| unseen_entry(entry, seen)).collect())
    }

    fn cancel(&mut self, is_cancelled: &mut impl FnMut(&Dot<A>) -> bool) -> bool {
        let mut has_changed = false;
        self.0.retain(|_, store| {
            has_changed |= store.cancel(is_cancelled);
            !store.is_empty()
        });
        has_changed
    }

    fn join(&mut self, other: &Self, sides: &Sides<'_, A>) -> bool {
        let mut has_changed = false;
        let mut adopted = Vec::new();
        let mut adopt = |entry| adopted.extend(unseen_entry(entry, sides.we_saw));

        if sides.needs_scan || other.0.len() > self.0.len() / FEW {
            // One pass over both maps.
            let mut theirs = other.0.iter().peekable();
            self.0.retain(|key, ours| {
                while let Some(entry) = theirs.next_if(|(their_key, _)| *their_key < key) {
                    adopt(entry);
                }
                has_changed |= match theirs.next_if(|(their_key, _)| *their_key == key) {
                    Some((_, theirs)) => ours.join(theirs, sides),
                    None => {
                        sides.needs_scan && ours.cancel(&mut |dot| sides.they_saw.contains(dot))
                    }
                };
                !ours.is_empty()
            });
            theirs.for_each(adopt);
        } else {
            for (key, theirs) in &other.0 {
                let Some(ours) = self.0.get_mut(key) else {
                    adopt((key, theirs));
                    continue;
                };
                has_changed |= ours.join(theirs, sides);
                if ours.is_empty() {
                    self.0.remove(key);
                }
            }
        }

        has_changed |= !adopted.is_empty();
        insert_sorted(&mut self.0, adopted);
        has_changed
    }
}

fn unseen_entry<K: Clone, S: DotStore<A>, A>(
    (key, store): (&K, &S),
    seen: &DotRuns<A>,
) -> Option<(K, S)> {
    let unseen = store.unseen(seen);
    (!unseen.is_empty()).then(|| (key.clone(), unseen))
}

impl<K, S> Default for DotMap<K, S> {
    fn default() -> Self {
        Self::new()
    }
}
