//! Memoization of visited search configurations.
//!
//! A configuration consists of the linearized *required* (completed) operations, the number of
//! linearized *optional* (indeterminate) operations with each input, and the object's state.
//!
//! The required operations are stored as an index `next`, from which none is linearized, and the
//! `missing` ones below it. Those were pending when the last linearized one was called, so an entry
//! takes O(pending operations) space, not O(history).
//!
//! A configuration *covers* another if both have the same required operations and state, and it has
//! used fewer optional operations. It then allows every continuation that the other allows.

use alloc::vec::Vec;

use crate::intern::{Mixer, Slots};
use core::hash::Hasher;

/// The set of visited configurations, stored in one arena of words.
///
/// An entry is `[link, state, next, missing count, missing.., class count, (class,
/// taken)..]`. `link` is one plus the offset of an older entry with the same required operations
/// and state, or zero at the end of the list.
#[derive(Debug)]
pub(crate) struct Memo {
    words: Vec<u32>,
    slots: Slots,
    heads: Vec<Head>,
    entries: usize,
}

#[derive(Debug)]
struct Head {
    hash: u64,
    entry: u32,
}

/// A borrowed view of the search's current configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Configuration<'a> {
    pub(crate) state: u32,
    pub(crate) next: u32,
    pub(crate) missing: &'a [u32],
    /// See [`ClassCounts::as_slice`].
    pub(crate) taken: &'a [(u32, u32)],
}

/// The number of linearized operations in each class of optional operations.
#[derive(Debug, Default)]
pub(crate) struct ClassCounts(Vec<(u32, u32)>);

impl ClassCounts {
    #[inline]
    pub(crate) fn set(&mut self, class: u32, count: u32) {
        match self.0.binary_search_by_key(&class, |entry| entry.0) {
            Ok(index) if count == 0 => drop(self.0.remove(index)),
            Ok(index) => self.0[index].1 = count,
            Err(index) => self.0.insert(index, (class, count)),
        }
    }

    #[inline]
    pub(crate) fn get(&self, class: u32) -> u32 {
        self.0.binary_search_by_key(&class, |entry| entry.0).map_or(0, |index| self.0[index].1)
    }

    /// The `(class, count)` pairs with a non-zero count, sorted by class.
    #[inline]
    pub(crate) fn as_slice(&self) -> &[(u32, u32)] {
        &self.0
    }
}

impl Memo {
    pub(crate) fn new() -> Self {
        Self { words: Vec::new(), slots: Slots::new(), heads: Vec::new(), entries: 0 }
    }

    /// Records the configuration and returns `true`, unless a visited one covers it.
    pub(crate) fn visit(&mut self, configuration: Configuration<'_>) -> bool {
        let mut mixer = Mixer::default();
        mixer.add(u64::from(configuration.state) << 32 | u64::from(configuration.next));
        for index in configuration.missing {
            mixer.add(u64::from(*index));
        }
        let hash = mixer.finish();

        let head = self.slots.find(hash, |head| {
            self.heads.get(head as usize).is_some_and(|head| {
                head.hash == hash && self.has_same_key(head.entry, configuration)
            })
        });
        let Some(head) = head else {
            let number = self.heads.len() as u32;
            let entry = self.push(0, configuration);
            self.heads.push(Head { hash, entry });
            let heads = &self.heads;
            self.slots.insert(hash, number, |other| {
                heads.get(other as usize).map_or(0, |head| head.hash)
            });
            return true;
        };

        let first = self.heads.get(head as usize).map_or(0, |head| head.entry);
        let mut link = first.wrapping_add(1);
        while link != 0 {
            let entry = link.wrapping_sub(1);
            if self.covers(entry, configuration.taken) {
                return false;
            }
            link = self.word(entry, 0);
        }

        let entry = self.push(first.wrapping_add(1), configuration);
        if let Some(head) = self.heads.get_mut(head as usize) {
            head.entry = entry;
        }
        true
    }

    pub(crate) const fn entries(&self) -> usize {
        self.entries
    }

    pub(crate) fn bytes(&self) -> usize {
        let words = self.words.len().saturating_mul(4);
        let heads = self.heads.len().saturating_mul(size_of::<Head>());
        words.saturating_add(heads).saturating_add(self.slots.bytes())
    }

    /// Whether the arena is about to outgrow 32-bit offsets.
    pub(crate) const fn is_full(&self) -> bool {
        self.words.len() > (u32::MAX / 2) as usize
    }

    fn push(&mut self, link: u32, configuration: Configuration<'_>) -> u32 {
        let entry = self.words.len() as u32;
        self.words.extend([
            link,
            configuration.state,
            configuration.next,
            configuration.missing.len() as u32,
        ]);
        self.words.extend(configuration.missing);
        self.words.push(configuration.taken.len() as u32);
        for (class, count) in configuration.taken {
            self.words.extend([*class, *count]);
        }

        self.entries = self.entries.saturating_add(1);
        entry
    }

    fn word(&self, entry: u32, offset: usize) -> u32 {
        self.words.get((entry as usize).saturating_add(offset)).copied().unwrap_or(0)
    }

    fn has_same_key(&self, entry: u32, configuration: Configuration<'_>) -> bool {
        let start = entry as usize;
        let Some([_, state, next, count]) = self.words.get(start..start.saturating_add(4)) else {
            return false;
        };
        let from = start.saturating_add(4);
        *state == configuration.state
            && *next == configuration.next
            && *count as usize == configuration.missing.len()
            && self.words.get(from..from.saturating_add(*count as usize))
                == Some(configuration.missing)
    }

    /// Whether the entry linearized no more optional operations than `taken`, in every class (group
    /// with equal inputs).
    fn covers(&self, entry: u32, taken: &[(u32, u32)]) -> bool {
        let missing = self.word(entry, 3) as usize;
        let from = (entry as usize).saturating_add(5).saturating_add(missing);
        let classes = self.word(entry, missing.saturating_add(4)) as usize;
        let until = from.saturating_add(classes.saturating_mul(2));
        let Some(pairs) = self.words.get(from..until) else {
            return false;
        };

        let mut have = taken.iter();
        pairs.as_chunks().0.iter().all(|[class, count]| {
            have.find(|(other, _)| other >= class)
                .is_some_and(|(other, have)| other == class && have >= count)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configuration_with<'a>(
        state: u32,
        missing: &'a [u32],
        taken: &'a [(u32, u32)],
    ) -> Configuration<'a> {
        Configuration { state, next: 9, missing, taken }
    }

    #[test]
    fn fewer_optional_operations_cover_more() {
        let mut memo = Memo::new();
        assert!(memo.visit(configuration_with(0, &[3], &[(1, 1)])));
        assert!(!memo.visit(configuration_with(0, &[3], &[(1, 1)])), "identical configuration");
        assert!(
            !memo.visit(configuration_with(0, &[3], &[(0, 2), (1, 1), (7, 1)])),
            "more optional operations"
        );
        assert!(memo.visit(configuration_with(0, &[3], &[(0, 1)])), "not comparable");
        assert!(memo.visit(configuration_with(2, &[3], &[(0, 2)])));
        assert!(memo.visit(configuration_with(2, &[3], &[(0, 1)])), "fewer of one class");
        assert!(memo.visit(configuration_with(0, &[3], &[])), "no optional operations");
        assert!(!memo.visit(configuration_with(0, &[3], &[(0, 5)])));
        assert!(memo.visit(configuration_with(1, &[3], &[(1, 1)])), "different state");
        assert!(memo.visit(configuration_with(0, &[4], &[(1, 1)])), "different missing operation");
    }
}
