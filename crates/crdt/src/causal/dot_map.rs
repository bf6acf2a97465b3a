//! The inner node of a dot store: a store for each key.
//!
//! Invariant: no key has an empty store.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;

use clocks::Dot;

use super::{DotRuns, DotStore, Sides};
use crate::merge::{FEW, insert_sorted};

/// A map from keys to dot stores.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct DotMap<K, S>(pub(crate) BTreeMap<K, S>);

impl<K, S> DotMap<K, S> {
    pub(crate) const fn new() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord, S> DotMap<K, S> {
    /// A map with one key, unless its store is empty.
    pub(crate) fn single<A>(key: K, store: S) -> Self
    where
        S: DotStore<A>,
    {
        let mut map = Self::new();
        if !store.is_empty() {
            map.0.insert(key, store);
        }
        map
    }
}

impl<K: Ord + Clone, S: DotStore<A>, A: Ord + Clone> DotStore<A> for DotMap<K, S> {
    type Path = (K, S::Path);

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn for_each_dot<'a>(&'a self, visit: &mut impl FnMut(&'a Dot<A>))
    where
        A: 'a,
    {
        self.0.values().for_each(|store| store.for_each_dot(visit));
    }

    fn for_each_unmatched(&self, other: &Self, visit: &mut impl FnMut(&Dot<A>)) {
        for (key, ours) in &self.0 {
            match other.0.get(key) {
                Some(theirs) => ours.for_each_unmatched(theirs, visit),
                None => ours.for_each_dot(visit),
            }
        }
    }

    fn for_each_unseen(&self, seen: &DotRuns<A>, visit: &mut dyn FnMut(&Dot<A>, Self::Path)) {
        for (key, store) in &self.0 {
            store.for_each_unseen(seen, &mut |dot, rest| visit(dot, (key.clone(), rest)));
        }
    }

    fn unseen(&self, seen: &DotRuns<A>) -> Self {
        Self(self.0.iter().filter_map(|entry| unseen_entry(entry, seen)).collect())
    }

    fn copy_at(&self, (key, rest): &Self::Path, dot: Dot<&A>, target: &mut Self) {
        if let Some(store) = self.0.get(key) {
            store.copy_at(rest, dot, target.0.entry(key.clone()).or_default());
        }
    }

    fn cancel(&mut self, cancelled: &DotRuns<A>) -> bool {
        let mut has_changed = false;
        self.0.retain(|_, store| {
            has_changed |= store.cancel(cancelled);
            !store.is_empty()
        });
        has_changed
    }

    fn cancel_at(&mut self, (key, rest): Self::Path, dot: Dot<&A>, cancelled: &DotRuns<A>) {
        if let Entry::Occupied(mut entry) = self.0.entry(key) {
            entry.get_mut().cancel_at(rest, dot, cancelled);
            if entry.get().is_empty() {
                entry.remove();
            }
        }
    }

    fn join(&mut self, other: &Self, sides: &Sides<'_, A>) -> bool {
        let mut has_changed = false;
        let mut adopted = Vec::new();
        let mut adopt = |entry| adopted.extend(unseen_entry(entry, sides.we_saw));

        let may_cancel = !sides.they_saw.is_empty();
        if may_cancel || other.0.len() > self.0.len() / FEW {
            // One pass over both maps.
            let mut theirs = other.0.iter().peekable();
            self.0.retain(|key, ours| {
                while let Some(entry) = theirs.next_if(|(their_key, _)| *their_key < key) {
                    adopt(entry);
                }
                has_changed |= match theirs.next_if(|(their_key, _)| *their_key == key) {
                    Some((_, theirs)) => ours.join(theirs, sides),
                    None => may_cancel && ours.cancel(sides.they_saw),
                };
                !ours.is_empty()
            });
            theirs.for_each(adopt);
        } else {
            for (key, theirs) in &other.0 {
                match self.0.get_mut(key) {
                    Some(ours) => has_changed |= ours.join(theirs, sides),
                    None => adopt((key, theirs)),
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
