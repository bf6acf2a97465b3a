//! A fixed-size bit set of 1,024 member indexes.

use crate::MEMBERS_MAX;

const WORD_BITS: usize = 64;
const WORDS: usize = MEMBERS_MAX / WORD_BITS;

#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(crate) struct NodeSet([u64; WORDS]);

impl NodeSet {
    pub(crate) const CAPACITY: usize = MEMBERS_MAX;

    pub(crate) const fn empty() -> Self {
        Self([0; WORDS])
    }

    pub(crate) fn singleton(index: usize) -> Self {
        let mut indexes = Self::empty();
        indexes.insert(index);
        indexes
    }

    pub(crate) fn contains(&self, index: usize) -> bool {
        let word = self.0.get(index / WORD_BITS);
        word.is_some_and(|word| word >> (index % WORD_BITS) & 1 == 1)
    }

    /// Returns whether the index was newly inserted.
    pub(crate) fn insert(&mut self, index: usize) -> bool {
        let is_new = !self.contains(index);
        self.set(index, true);
        is_new
    }

    pub(crate) fn set(&mut self, index: usize, is_in: bool) {
        if let Some(word) = self.0.get_mut(index / WORD_BITS) {
            let bit = 1 << (index % WORD_BITS);
            *word = if is_in { *word | bit } else { *word & !bit };
        }
    }

    pub(crate) fn extend(&mut self, other: &Self) {
        for (word, added) in self.0.iter_mut().zip(&other.0) {
            *word |= added;
        }
    }

    pub(crate) fn union(&self, other: &Self) -> Self {
        let mut result = *self;
        result.extend(other);
        result
    }

    pub(crate) fn remove(&mut self, other: &Self) {
        for (word, removed) in self.0.iter_mut().zip(&other.0) {
            *word &= !removed;
        }
    }

    pub(crate) fn intersects(&self, other: &Self) -> bool {
        let mut words = self.0.iter().zip(&other.0);
        words.any(|(one, other)| one & other != 0)
    }

    pub(crate) fn is_subset(&self, other: &Self) -> bool {
        let mut words = self.0.iter().zip(&other.0);
        words.all(|(one, other)| one & !other == 0)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// The indexes in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = usize> {
        (0..Self::CAPACITY).filter(|&index| self.contains(index))
    }
}

impl FromIterator<usize> for NodeSet {
    fn from_iter<I: IntoIterator<Item = usize>>(indexes: I) -> Self {
        let mut set = Self::empty();
        for index in indexes {
            set.insert(index);
        }
        set
    }
}
