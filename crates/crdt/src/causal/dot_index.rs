//! The reverse index of a large `DotMap`, which maps each dot (update ID) to its key.
//!
//! A cancelled dot does not name its key, so without the index each removal would search the whole
//! store. The index is derived state: it is neither serialized nor compared.
//!
//! Each level of a nested map has its own index. A single index of full paths would need an
//! associated type, which generic code could not require to be `Send`.
//!
//! Invariants: each indexed actor has at least one dot, and the `edges` of a row describe exactly
//! the sequence numbers in its `keys`.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Included};

use clocks::Dot;

use super::DotStore;
use super::dot_runs::{DotRuns, Run};

#[derive(Clone)]
pub(super) struct DotIndex<A, K> {
    rows: BTreeMap<A, Row<K>>,
    /// The number of keys that hold only markers. Without it, a reader would have to search for a value.
    hidden_len: usize,
}

/// The dots of one actor.
#[derive(Clone)]
struct Row<K> {
    keys: BTreeMap<u64, K>,
    edges: Edges,
}

/// The boundaries of the runs of consecutive sequence numbers, as a sparse bitmap that stores only
/// non-zero words. Unlike a list of runs, it is updated in logarithmic time. Unlike `Row::keys`, it
/// can be read in O(runs).
#[derive(Clone, Default)]
struct Edges(BTreeMap<u64, u64>);

impl<A: Ord + Clone, K> DotIndex<A, K> {
    /// Indexes the entries of a map. Building the trees in bulk is faster than inserting each dot.
    pub(super) fn of<S: DotStore<A>>(entries: &BTreeMap<K, S>) -> Self
    where
        K: Clone,
    {
        let mut by_actor = BTreeMap::<&A, Vec<(u64, K)>>::new();
        let mut hidden_len = 0;
        for (key, store) in entries {
            store.for_each_dot(&mut |dot| {
                by_actor.entry(&dot.actor).or_default().push((dot.number(), key.clone()));
            });
            hidden_len += usize::from(store.is_hidden());
        }

        let rows = by_actor.into_iter().map(|(actor, keys)| {
            let keys = BTreeMap::from_iter(keys);
            let mut edges = Edges::default();
            keys.keys().for_each(|number| edges.toggle(*number));
            (actor.clone(), Row { keys, edges })
        });
        Self { rows: rows.collect(), hidden_len }
    }

    pub(super) const fn hidden_len(&self) -> usize {
        self.hidden_len
    }

    /// Updates the number of hidden keys, after a change of one key's store.
    pub(super) fn update_hidden(&mut self, was_hidden: bool, store: &impl DotStore<A>) {
        self.hidden_len -= usize::from(was_hidden);
        self.hidden_len += usize::from(store.is_hidden());
    }

    pub(super) fn insert(&mut self, dot: &Dot<A>, key: K) {
        let row = match self.rows.get_mut(&dot.actor) {
            Some(row) => row,
            None => {
                let empty = Row { keys: BTreeMap::new(), edges: Edges::default() };
                self.rows.entry(dot.actor.clone()).or_insert(empty)
            }
        };
        if row.keys.insert(dot.number(), key).is_none() {
            row.edges.toggle(dot.number());
        }
    }

    /// Removes a dot, and returns its key.
    pub(super) fn remove(&mut self, dot: Dot<&A>) -> Option<K> {
        let row = self.rows.get_mut(dot.actor)?;
        let key = row.keys.remove(&dot.number())?;
        row.edges.toggle(dot.counter.get());
        if row.keys.is_empty() {
            self.rows.remove(dot.actor);
        }
        Some(key)
    }

    /// The indexed dots that are in `dots`, each with its key.
    pub(super) fn within<'a>(
        &self,
        dots: &'a DotRuns<A>,
    ) -> impl Iterator<Item = (Dot<&'a A>, &K)> {
        let rows =
            dots.rows.iter().filter_map(|(actor, runs)| Some((actor, runs, self.rows.get(actor)?)));
        rows.flat_map(|(actor, runs, row)| {
            let range = |run: &Run| row.keys.range((Excluded(run.start), Included(run.end)));
            let entries = runs.iter().flat_map(range);
            entries.filter_map(move |(number, key)| Some((Dot::new(actor, *number)?, key)))
        })
    }

    pub(super) fn contains(&self, dot: Dot<&A>) -> bool {
        self.rows.get(dot.actor).is_some_and(|row| row.keys.contains_key(&dot.number()))
    }

    /// All indexed dots. O(runs).
    pub(super) fn dots(&self) -> DotRuns<A> {
        let rows = self.rows.iter().map(|(actor, row)| (actor.clone(), row.edges.runs()));
        DotRuns { rows: rows.collect() }
    }
}

impl Edges {
    /// Adds an absent number, or removes a present one, by flipping the edges on both sides of it.
    fn toggle(&mut self, number: u64) {
        let word = number / 64;
        match number % 64 {
            0 => {
                self.flip(word - 1, 1 << 63);
                self.flip(word, 1);
            }
            bit => self.flip(word, 0b11 << (bit - 1)),
        }
    }

    fn flip(&mut self, word: u64, bits: u64) {
        // New dots are in the last word, which needs no search.
        let entry = match self.0.last_entry() {
            Some(last) if *last.key() == word => Entry::Occupied(last),
            _ => self.0.entry(word),
        };
        match entry {
            Entry::Vacant(entry) => _ = entry.insert(bits),
            Entry::Occupied(entry) if *entry.get() == bits => _ = entry.remove(),
            Entry::Occupied(mut entry) => *entry.get_mut() ^= bits,
        }
    }

    fn runs(&self) -> Vec<Run> {
        let mut runs = Vec::new();
        let mut start = None;
        for (word, bits) in &self.0 {
            let mut rest = *bits;
            while rest != 0 {
                let edge = word * 64 + u64::from(rest.trailing_zeros());
                match start.take() {
                    Some(start) => runs.push(start..edge),
                    None => start = Some(edge),
                }
                rest &= rest - 1;
            }
        }
        runs
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use quickcheck::{Gen, QuickCheck};

    use super::*;

    #[test]
    fn edges_agree_with_a_sorted_set() {
        fn property(offsets: Vec<u8>, is_high: bool) {
            let first = if is_high { u64::MAX - 255 } else { 1 };
            let mut edges = Edges::default();
            let mut numbers = BTreeSet::new();
            for number in offsets.into_iter().map(|offset| first + u64::from(offset)) {
                edges.toggle(number);
                if !numbers.remove(&number) {
                    numbers.insert(number);
                }
            }

            assert!(edges.0.values().all(|bits| *bits != 0));
            assert!(edges.runs().into_iter().flat_map(|run| run.start + 1..=run.end).eq(numbers));
        }
        let mut check = QuickCheck::new().rng(Gen::from_size_and_seed(400, 1));
        check.quickcheck(property as fn(Vec<u8>, bool));
    }
}
