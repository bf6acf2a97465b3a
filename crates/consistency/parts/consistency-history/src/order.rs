//! Sorting with a small code size.
//!
//! The standard library instantiates a sort of about 9 KiB for each item type and closure, and
//! another for each iterator that is collected into a `BTreeMap`. These would be over a quarter of
//! the machine code of the checkers. Here, one sort of indices serves every type. It costs an
//! indirect call for each comparison, so lists of plain numbers use the standard library directly.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use core::cmp::Ordering;

/// Stable sorts of a slice.
pub trait Arrange<T> {
    fn arrange_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    fn arrange_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.arrange_by(|one, other| key(one).cmp(&key(other)));
    }

    fn arrange(&mut self)
    where
        T: Ord,
    {
        self.arrange_by(T::cmp);
    }
}

impl<T> Arrange<T> for [T] {
    fn arrange_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let mut sources: Vec<usize> = (0..self.len()).collect();
        sort(&mut sources, &mut |one, other| match (self.get(one), self.get(other)) {
            (Some(one), Some(other)) => compare(one, other),
            _ => Ordering::Equal,
        });

        // Apply the permutation cycle by cycle. An item in its final position is marked as its own
        // source.
        for start in 0..self.len() {
            let mut index = start;
            while let Some(source) = sources.get_mut(index) {
                let from = core::mem::replace(source, index);
                if from == start {
                    break;
                }
                self.swap(index, from);
                index = from;
            }
        }
    }
}

#[inline(never)]
fn sort(indices: &mut [usize], compare: &mut dyn FnMut(usize, usize) -> Ordering) {
    indices.sort_by(|one, other| compare(*one, *other));
}

/// The map of these entries. For a duplicate key the last entry wins, as with `collect`.
pub fn map_of<K: Ord, V>(entries: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, V> {
    let mut map = BTreeMap::new();
    map.extend(entries);
    map
}

/// The set of these values.
pub fn set_of<T: Ord>(values: impl IntoIterator<Item = T>) -> BTreeSet<T> {
    let mut set = BTreeSet::new();
    set.extend(values);
    set
}

#[cfg(test)]
mod tests {
    use super::*;
    use quickcheck::quickcheck;

    quickcheck! {
        fn arrange_matches_std_stable_sort(items: Vec<(u8, u8)>) -> bool {
            let (mut expected, mut arranged) = (items.clone(), items);
            expected.sort_by_key(|item| item.0);
            arranged.arrange_by_key(|item| item.0);
            let by_key = expected == arranged;

            expected.sort();
            arranged.arrange();
            by_key && expected == arranged
        }
    }
}
