//! A copy-on-write map for incremental snapshots: a point-in-time view stays readable while the map
//! changes.
//!
//! 1. `freeze` starts the view, and copies nothing.
//! 2. Before an unread entry changes, its old value is saved.
//! 3. Reading an entry frees its saved value.
//!
//! A snapshot therefore needs O(changed entries) memory, and each step reads only one chunk.

use alloc::collections::BTreeMap;
use core::hash::{Hash, Hasher};
use core::ops::{Bound, Deref};

/// A map that dereferences to a [`BTreeMap`] for reads. Writes go through its own methods.
#[derive(Clone, Debug)]
pub(crate) struct Frozen<K, V> {
    map: BTreeMap<K, V>,
    view: Option<View<K, V>>,
}

#[derive(Clone, Debug)]
struct View<K, V> {
    /// The last key that was read.
    read_to: Option<K>,
    /// The old values of unread keys that changed after `freeze`; `None` if the key was absent.
    old: BTreeMap<K, Option<V>>,
}

impl<K: Clone + Ord, V: Clone> Frozen<K, V> {
    pub(crate) const fn new() -> Self {
        Self { map: BTreeMap::new(), view: None }
    }

    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        self.save_old_value(&key);
        self.map.insert(key, value)
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.save_old_value(key);
        self.map.remove(key)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.save_old_value(key);
        self.map.get_mut(key)
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new();
    }

    fn save_old_value(&mut self, key: &K) {
        if let Some(view) = &mut self.view
            && view.read_to.as_ref().is_none_or(|read_to| key > read_to)
            && !view.old.contains_key(key)
        {
            view.old.insert(key.clone(), self.map.get(key).cloned());
        }
    }

    /// Starts a point-in-time view of the current state.
    pub(crate) fn freeze(&mut self) {
        self.view = Some(View { read_to: None, old: BTreeMap::new() });
    }

    /// Discards the view.
    pub(crate) fn thaw(&mut self) {
        self.view = None;
    }

    /// Returns the next entry of the view. At the end, returns `None` and discards the view.
    pub(crate) fn read_next(&mut self) -> Option<(K, V)> {
        let view = self.view.as_mut()?;
        let after = view.read_to.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut current = self.map.range((after, Bound::Unbounded));
        let entry = loop {
            let next = current.next();
            let old = view.old.first_key_value().map(|(key, _)| key);
            // A saved value takes precedence, whether or not the key still exists.
            match (next, old) {
                (Some((key, value)), old) if old.is_none_or(|old| key < old) => {
                    break Some((key.clone(), value.clone()));
                }
                (_, None) => break None,
                (_, Some(_)) => {
                    let Some((key, old)) = view.old.pop_first() else {
                        break None;
                    };
                    view.read_to = Some(key.clone());
                    if let Some(value) = old {
                        break Some((key, value));
                    }
                    current = self.map.range((Bound::Excluded(&key), Bound::Unbounded));
                }
            }
        };

        match &entry {
            Some((key, _)) => view.read_to = Some(key.clone()),
            None => self.view = None,
        }
        entry
    }
}

impl<K, V> Deref for Frozen<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &BTreeMap<K, V> {
        &self.map
    }
}

// Equality compares the current contents, and ignores the view.
impl<K: PartialEq, V: PartialEq> PartialEq for Frozen<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.map == other.map
    }
}

impl<K: Eq, V: Eq> Eq for Frozen<K, V> {}

impl<K: Hash, V: Hash> Hash for Frozen<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.map.hash(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quickcheck::quickcheck;
    use std::vec::Vec;

    quickcheck! {
        /// Reads return the state at the time of freezing, whatever changes in between.
        fn view_is_unaffected_by_later_writes(before: Vec<(u8, u8)>, after: Vec<(u8, Option<u8>)>) -> bool {
            let mut map = Frozen::new();
            for (key, value) in before {
                map.insert(key, value);
            }
            let expected: Vec<(u8, u8)> = map.iter().map(|(&key, &value)| (key, value)).collect();

            map.freeze();
            let (mut read, mut current) = (Vec::new(), (*map).clone());
            for (index, (key, value)) in after.into_iter().enumerate() {
                match value {
                    Some(value) if value % 2 == 0 => {
                        map.insert(key, value);
                        current.insert(key, value);
                    }
                    Some(value) => {
                        if let (Some(one), Some(two)) = (map.get_mut(&key), current.get_mut(&key)) {
                            (*one, *two) = (value, value);
                        }
                    }
                    None => {
                        map.remove(&key);
                        current.remove(&key);
                    }
                }
                if index % 2 == 0 {
                    read.extend(map.read_next());
                }
            }

            while let Some(entry) = map.read_next() {
                read.push(entry);
            }
            read == expected && *map == current && map.view.is_none()
        }
    }
}
