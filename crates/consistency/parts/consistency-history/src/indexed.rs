//! Ordered maps and sets with a small code size.
//!
//! The standard library instantiates its B-tree for each pair of key and value type, and the
//! checkers use about a hundred such pairs. Here the B-tree maps keys to slot numbers and a vector
//! holds the values, so all maps and sets with one key type share one instance, that of
//! `BTreeMap<K, u32>`. A lookup costs one more indirection. The methods behave as those of
//! `BTreeMap` and `BTreeSet`.
//!
//! Invariant: every slot either belongs to exactly one key and holds a value, or is on the free
//! list and holds `None`. Slot numbers fit in 32 bits, because the event count of a history does.

use alloc::{
    collections::{BTreeMap, btree_map},
    vec::Vec,
};
use core::borrow::Borrow;

/// An ordered map.
#[derive(Clone, Debug)]
pub struct IndexedMap<K, V> {
    index: Index<K>,
    values: Vec<Option<V>>,
}

impl<K, V> Default for IndexedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K, V> IndexedMap<K, V> {
    pub const fn new() -> Self {
        Self { index: Index { slots: BTreeMap::new(), free: Vec::new() }, values: Vec::new() }
    }

    pub fn clear(&mut self) {
        self.index.slots.clear();
        self.index.free.clear();
        self.values.clear();
    }

    pub fn len(&self) -> usize {
        self.index.slots.len()
    }

    pub fn is_empty(&self) -> bool {
        self.index.slots.is_empty()
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { slots: self.index.slots.iter(), values: &self.values }
    }

    pub fn keys(&self) -> btree_map::Keys<'_, K, u32> {
        self.index.slots.keys()
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Visits the entries in key order. An `iter_mut` would need unsafe code.
    pub fn for_each_mut(&mut self, mut visit: impl FnMut(&K, &mut V)) {
        for (key, slot) in &self.index.slots {
            if let Some(Some(value)) = self.values.get_mut(*slot as usize) {
                visit(key, value);
            }
        }
    }

    pub fn into_values(self) -> impl Iterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }
}

impl<K: Ord, V> IndexedMap<K, V> {
    pub fn entry(&mut self, key: K) -> Entry<'_, V> {
        let slot = self.index.slot(key);
        if slot == self.values.len() {
            self.values.push(None);
        }
        Entry(&mut self.values[slot])
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.entry(key).0.replace(value)
    }

    pub fn remove<Q: Ord>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.values.get_mut(self.index.release(key)?)?.take()
    }

    pub fn get_mut<Q: Ord>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.values.get_mut(self.index.find(key)?)?.as_mut()
    }

    pub fn get<Q: Ord>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.values.get(self.index.find(key)?)?.as_ref()
    }

    pub fn contains_key<Q: Ord>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.index.find(key).is_some()
    }
}

/// The slot of a key, which is already in the map: call one of the methods to give it a value.
#[derive(Debug)]
#[must_use]
pub struct Entry<'a, V>(&'a mut Option<V>);

impl<'a, V> Entry<'a, V> {
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.0.get_or_insert(value)
    }

    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        self.0.get_or_insert_with(value)
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.0.get_or_insert_default()
    }
}

/// The entries of a map, in key order.
#[derive(Debug)]
pub struct Iter<'a, K, V> {
    slots: btree_map::Iter<'a, K, u32>,
    values: &'a [Option<V>],
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        let (key, slot) = self.slots.next()?;
        Some((key, self.values.get(*slot as usize)?.as_ref()?))
    }
}

impl<'a, K, V> IntoIterator for &'a IndexedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// The owned entries of a map, in key order.
#[derive(Debug)]
pub struct IntoIter<K, V> {
    slots: btree_map::IntoIter<K, u32>,
    values: Vec<Option<V>>,
}

impl<K, V> Iterator for IntoIter<K, V> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        let (key, slot) = self.slots.next()?;
        Some((key, self.values.get_mut(slot as usize)?.take()?))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.slots.size_hint()
    }
}

impl<K, V> IntoIterator for IndexedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        IntoIter { slots: self.index.slots.into_iter(), values: self.values }
    }
}

/// An ordered set. Its slot numbers are unused.
#[derive(Clone, Debug)]
pub struct IndexedSet<K>(BTreeMap<K, u32>);

impl<K> Default for IndexedSet<K> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K> IndexedSet<K> {
    pub const fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> btree_map::Keys<'_, K, u32> {
        self.0.keys()
    }
}

impl<K: Ord> IndexedSet<K> {
    pub fn insert(&mut self, key: K) -> bool {
        self.0.insert(key, 0).is_none()
    }

    pub fn contains<Q: Ord>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.0.contains_key(key)
    }
}

impl<K: Ord> Extend<K> for IndexedSet<K> {
    fn extend<I: IntoIterator<Item = K>>(&mut self, keys: I) {
        for key in keys {
            self.insert(key);
        }
    }
}

impl<K: Ord> FromIterator<K> for IndexedSet<K> {
    fn from_iter<I: IntoIterator<Item = K>>(keys: I) -> Self {
        let mut set = Self::new();
        set.extend(keys);
        set
    }
}

impl<K> IntoIterator for IndexedSet<K> {
    type Item = K;
    type IntoIter = btree_map::IntoKeys<K, u32>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_keys()
    }
}

/// The part of a map that does not depend on the value type.
#[derive(Clone, Debug)]
struct Index<K> {
    slots: BTreeMap<K, u32>,
    free: Vec<u32>,
}

impl<K: Ord> Index<K> {
    /// The slot of `key`. A new key gets a free slot, or else the one after the last.
    fn slot(&mut self, key: K) -> usize {
        let next = self.slots.len() as u32;
        *self.slots.entry(key).or_insert_with(|| self.free.pop().unwrap_or(next)) as usize
    }

    fn release<Q: Ord>(&mut self, key: &Q) -> Option<usize>
    where
        K: Borrow<Q>,
    {
        let slot = self.slots.remove(key)?;
        self.free.push(slot);
        Some(slot as usize)
    }

    fn find<Q: Ord>(&self, key: &Q) -> Option<usize>
    where
        K: Borrow<Q>,
    {
        self.slots.get(key).map(|slot| *slot as usize)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use quickcheck::quickcheck;

    use super::*;

    quickcheck! {
        fn map_matches_btree_map_and_reuses_slots(steps: Vec<(u8, u8, u8)>) -> bool {
            let (mut map, mut expected) = (IndexedMap::new(), BTreeMap::new());
            for (action, key, value) in steps {
                let key = key % 8;
                match action % 3 {
                    0 => assert_eq!(map.insert(key, value), expected.insert(key, value)),
                    1 => assert_eq!(map.remove(&key), expected.remove(&key)),
                    _ => {
                        *map.entry(key).or_default() ^= value;
                        *expected.entry(key).or_default() ^= value;
                    }
                }

                assert_eq!(map.get(&key), expected.get(&key));
                map.for_each_mut(|key, value| *value ^= key);
                expected.iter_mut().for_each(|(key, value)| *value ^= key);
                assert!(map.iter().eq(&expected));
            }

            map.values.len() <= 8 && map.into_iter().eq(expected)
        }

        fn set_matches_btree_set(keys: Vec<u8>) -> bool {
            let (mut set, mut expected) = (IndexedSet::new(), BTreeSet::new());
            keys.iter().all(|key| set.insert(key) == expected.insert(key))
                && set.into_iter().eq(expected)
        }
    }
}
