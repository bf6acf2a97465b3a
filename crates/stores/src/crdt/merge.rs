//! The `Merge` trait, and its implementations for maps and tuples.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use clocks::VersionVector;

/// A state that can absorb the state of another replica: a join-semilattice.
///
/// An implementation must be commutative, associative and idempotent, and each update of the type
/// must be inflationary: merging the old state into the new one changes nothing.
///
/// ```
/// use std::collections::BTreeMap;
/// use stores::crdt::{Counter, Merge, OrSet};
///
/// // For each page: the number of views, and its tags.
/// type Pages = BTreeMap<&'static str, (Counter<u8>, OrSet<&'static str, u8>)>;
/// let (mut here, mut there) = (Pages::new(), Pages::new());
/// here.entry("home").or_default().0.add(&1, 10)?;
/// there.entry("home").or_default().1.insert(&2, "new")?;
///
/// assert!(Merge::merge(&mut here, &there));
/// let (views, tags) = &here["home"];
/// assert!(views.value() == 10 && tags.contains("new"));
/// # Ok::<(), clocks::ClockError>(())
/// ```
pub trait Merge {
    /// Merges `other` into `self`. Returns whether `self` changed.
    #[doc(alias = "join")]
    fn merge(&mut self, other: &Self) -> bool;
}

/// The union of the keys, with the values of common keys merged. O(keys of both maps).
///
/// Call it as `Merge::merge(&mut ours, &theirs)`: the standard library has an unstable method of
/// the same name.
///
/// A key cannot be removed: the next merge would restore it. Keep the live keys in an
/// [`OrSet`](super::OrSet) beside the map, or use one key of a store for each entry.
impl<K: Ord + Clone, V: Merge + Clone> Merge for BTreeMap<K, V> {
    fn merge(&mut self, other: &Self) -> bool {
        let (mut has_changed, mut missing) = (false, Vec::new());
        let mut ours = self.iter_mut().peekable();
        for (key, theirs) in other {
            while ours.next_if(|(our_key, _)| *our_key < key).is_some() {}
            match ours.next_if(|(our_key, _)| *our_key == key) {
                Some((_, value)) => has_changed |= value.merge(theirs),
                None => missing.push((key.clone(), theirs.clone())),
            }
        }
        has_changed |= !missing.is_empty();
        insert_sorted(self, missing);
        has_changed
    }
}

/// Inserts entries with ascending keys: one by one if they are few, else by rebuilding the tree in
/// linear time.
pub(super) fn insert_sorted<K: Ord, V>(map: &mut BTreeMap<K, V>, entries: Vec<(K, V)>) {
    if entries.len() <= map.len() / 8 {
        map.extend(entries);
    } else {
        map.append(&mut entries.into_iter().collect());
    }
}

/// The maximum of each entry.
impl<A: Ord + Clone> Merge for VersionVector<A> {
    fn merge(&mut self, other: &Self) -> bool {
        Self::merge(self, other)
    }
}

macro_rules! merge_fields {
    ($($field:ident $index:tt),+) => {
        /// Merges field by field.
        impl<$($field: Merge),+> Merge for ($($field,)+) {
            fn merge(&mut self, other: &Self) -> bool {
                $(self.$index.merge(&other.$index))|+
            }
        }
    };
}

merge_fields!(A 0, B 1);
merge_fields!(A 0, B 1, C 2);
merge_fields!(A 0, B 1, C 2, D 3);
merge_fields!(A 0, B 1, C 2, D 3, E 4);
merge_fields!(A 0, B 1, C 2, D 3, E 4, F 5);
