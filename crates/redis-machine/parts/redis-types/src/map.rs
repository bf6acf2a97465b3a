//! A copy-on-write map of byte strings, for the members of hashes, sets and sorted sets.
//!
//! A small map keeps insertion order, as in Redis. A large one is sorted by the hashes of its keys,
//! so a lookup is logarithmic and a scan can resume from any hash despite concurrent changes. The
//! hash depends only on the key, so a scan can continue at another node.
//!
//! Each element of the underlying sequence is a 4-byte hash, the key's length, the key and the
//! value.

use super::packed::Packed;
use crate::varint::{read_number, write_number};

/// A map from byte strings to byte strings, in insertion order or in hash order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Map {
    elements: Packed,
    is_sorted: bool,
}

/// A key and its value.
pub type Pair<'a> = (&'a [u8], &'a [u8]);

impl Map {
    /// Creates an empty map in hash order.
    pub fn sorted() -> Self {
        Self { is_sorted: true, ..Self::default() }
    }

    /// Returns `true` if the map is in hash order.
    #[inline]
    pub const fn is_sorted(&self) -> bool {
        self.is_sorted
    }

    /// Returns the number of pairs.
    #[inline]
    pub const fn len(&self) -> usize {
        self.elements.len()
    }

    /// Returns the encoded size: see [`Packed::bytes`].
    #[inline]
    pub const fn bytes(&self) -> usize {
        self.elements.bytes()
    }

    /// Returns an estimate of the memory in use.
    #[inline]
    pub const fn weight_bytes(&self) -> usize {
        self.elements.weight_bytes()
    }

    /// The value of a key.
    pub fn get(&self, key: &[u8]) -> Option<&[u8]> {
        let head = head(key);
        self.find(&head).1.map(|element| &element[head.len()..])
    }

    /// Returns the pair at an index.
    pub fn at(&self, index: usize) -> Option<Pair<'_>> {
        self.elements.get(index).map(split)
    }

    /// Iterates over all pairs.
    pub fn iter(&self) -> impl Iterator<Item = Pair<'_>> {
        self.elements.iter().map(split)
    }

    /// Iterates from index `first` until `bytes_max` is reached, but yields at least one pair.
    pub fn part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = Pair<'_>> {
        self.elements.part(first, bytes_max).map(split)
    }

    /// Sets the value of a key, and returns whether the key is new.
    pub fn insert(&mut self, key: &[u8], value: &[u8]) -> bool {
        let mut element = head(key);
        let (index, old) = self.find(&element);
        let is_new = old.is_none();
        element.extend_from_slice(value);
        if is_new {
            self.elements.insert(index, &element);
        } else {
            self.elements.replace(index, &element);
        }
        is_new
    }

    /// Removes a key, and returns whether it existed.
    pub fn remove(&mut self, key: &[u8]) -> bool {
        let (index, found) = self.find(&head(key));
        let is_found = found.is_some();
        if is_found {
            self.elements.remove(index);
        }
        is_found
    }

    /// Removes the pair at an index.
    pub fn remove_at(&mut self, index: usize) {
        self.elements.remove(index);
    }

    /// Switches from insertion order to hash order.
    pub fn sort(&mut self) {
        if !self.is_sorted {
            let unsorted = std::mem::take(&mut self.elements);
            self.is_sorted = true;
            for element in unsorted.iter() {
                let (index, _) = self.elements.search(element);
                self.elements.insert(index, element);
            }
        }
    }

    /// Returns at least `count` pairs from `cursor` on, if that many are left, and the next cursor.
    /// A small map is returned whole.
    pub fn scan(&self, cursor: u64, count: usize) -> (Vec<Pair<'_>>, u64) {
        if !self.is_sorted {
            return (self.iter().collect(), 0);
        }
        let Ok(cursor) = u32::try_from(cursor) else {
            return (Vec::new(), 0);
        };

        let (first, _) = self.elements.search(&cursor.to_be_bytes());
        let (mut found, mut last) = (Vec::new(), None);
        for element in self.elements.iter_from(first) {
            let hash = element.first_chunk().map_or(0, |hash| u32::from_be_bytes(*hash));
            // The cursor is a hash, so keys with equal hashes must be in the same batch.
            if found.len() >= count && last != Some(hash) {
                return (found, hash.into());
            }
            last = Some(hash);
            found.push(split(element));
        }
        (found, 0)
    }

    /// Finds the element that starts with `head`. If it is absent, the index is the insertion
    /// point.
    fn find(&self, head: &[u8]) -> (usize, Option<&[u8]>) {
        let is_match = |element: &&[u8]| element.starts_with(head);
        if self.is_sorted {
            let (index, found) = self.elements.search(head);
            return (index, found.filter(is_match));
        }
        let mut elements = self.elements.iter().enumerate();
        let found = elements.find(|(_, element)| is_match(element));
        found.map_or((self.elements.len(), None), |(index, element)| (index, Some(element)))
    }
}

fn head(key: &[u8]) -> Vec<u8> {
    let mut head = Vec::with_capacity(key.len() + 24);
    let hash = crate::hash(key);
    head.extend_from_slice(&((hash ^ (hash >> 32)) as u32).to_be_bytes());
    write_number(key.len(), &mut head);
    head.extend_from_slice(key);
    head
}

fn split(element: &[u8]) -> Pair<'_> {
    let mut rest = element.get(4..).unwrap_or_default();
    let len = read_number(&mut rest).unwrap_or_default();
    rest.split_at_checked(len).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use quickcheck::quickcheck;

    use super::*;

    quickcheck! {
        fn both_orders_match_btree_map(changes: Vec<(u8, u8)>, sorts: bool) -> bool {
            let (mut map, mut expected) = (Map::default(), BTreeMap::new());
            if sorts {
                map.sort();
            }
            for &(key, value) in &changes {
                let key = vec![b'k'; usize::from(key % 16)];
                let is_same = if value % 4 == 0 {
                    map.remove(&key) == expected.remove(&key).is_some()
                } else {
                    let text = vec![b'v'; usize::from(value)];
                    map.insert(&key, &text) == expected.insert(key, text).is_none()
                };
                if !is_same {
                    return false;
                }
            }
            map.sort();
            let found: BTreeMap<_, _> = map.iter().map(|(key, value)| (key.to_vec(), value.to_vec())).collect();
            found == expected && expected.iter().all(|(key, value)| map.get(key) == Some(value))
        }
    }

    #[test]
    fn scan_returns_stable_keys_despite_changes() {
        let mut map = Map::sorted();
        for key in 0..2_000_u32 {
            map.insert(&key.to_be_bytes(), b"");
        }

        let (mut cursor, mut found) = (0, BTreeSet::new());
        for round in 0.. {
            let (part, next) = map.scan(cursor, 100);
            found.extend(part.iter().map(|(key, _)| key.to_vec()));
            assert!(
                (100..110).contains(&part.len()) || next == 0,
                "batch has {} pairs",
                part.len()
            );
            if next == 0 {
                assert!(round > 10, "scan ended after only {round} rounds");
                break;
            }
            cursor = next;
            // Remove odd keys and add new ones.
            for key in 0..50 {
                map.remove(&(100 * round + 2 * key + 1_u32).to_be_bytes());
                map.insert(&(1_000_000 + 100 * round + key).to_be_bytes(), b"");
            }
        }

        assert!((0..2_000_u32).step_by(2).all(|key| found.contains(&key.to_be_bytes()[..])));
    }
}
