//! Leaves of the key table: sorted entries, with abbreviated keys for fast search.
//!
//! A key is stored in the command that wrote it, so in a large store each key comparison is a cache
//! miss. Abbreviations are stored inline and decide most comparisons without changing the order.
//!
//! # Invariants
//!
//! - *Separator*: a leaf's [`Head`] lies between the heads of the previous leaf's last key and its
//!   own first key, inclusive. The first leaf's head is unused.
//! - *Prefix*: all keys of a leaf begin with the same `prefix_len` bytes.
//! - *Abbreviations*: each is the next four bytes of its entry's key, so they are sorted too.

use std::cmp::Ordering;
use std::sync::Arc;

use super::{Entry, LEAF_MAX, REVISION_MAX, tag};

/// The first bytes of a key, zero-padded. Unequal heads compare like their keys.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Head([u64; 3]);

/// Entries in the order of their keys. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Leaf {
    head: Head,
    content: Arc<Content>,
}

#[derive(Clone, Debug)]
struct Content {
    entries: Vec<Entry>,
    prefix_len: usize,
    abbreviations: [u32; LEAF_MAX + 1],
}

impl Head {
    pub(super) fn of(key: &[u8]) -> Self {
        Self([0, 8, 16].map(|start| u64::from_be_bytes(padded(key, start))))
    }
}

impl Leaf {
    pub(super) fn entry_mut(&mut self, at: usize) -> &mut Entry {
        &mut Arc::make_mut(&mut self.content).entries[at]
    }

    /// Inserts an entry at the index returned by [`find`](Self::find). If the leaf splits, returns
    /// the upper part.
    pub(super) fn insert(&mut self, at: usize, entry: Entry) -> Option<Self> {
        let content = Arc::make_mut(&mut self.content);
        let len = content.entries.len();
        if len == content.entries.capacity() {
            // Grow slowly: for small keys, this vector accounts for most of the memory.
            content.entries.reserve_exact(4);
        }
        content.abbreviations.copy_within(at..len, at + 1);
        content.abbreviations[at] = abbreviation(entry.key(), content.prefix_len);
        content.entries.insert(at, entry);
        if len == LEAF_MAX {
            // A snapshot is loaded in key order, so even splits would leave all leaves half empty.
            let kept = if at == len { LEAF_MAX / 4 * 3 } else { LEAF_MAX / 2 };
            let mut second = Content { entries: content.entries.split_off(kept), ..*content };
            content.entries.shrink_to_fit();
            content.abbreviate();
            second.abbreviate();
            return Some(Self { head: Head::of(second.entries[0].key()), content: second.into() });
        }
        // A key between two others shares their prefix.
        if (at == 0 || at == len) && content.common_len() != content.prefix_len {
            content.abbreviate();
        }
        None
    }

    pub(super) fn remove(&mut self, at: usize) -> Entry {
        let content = Arc::make_mut(&mut self.content);
        content.abbreviations.copy_within(at + 1..content.entries.len(), at);
        content.entries.remove(at)
    }

    /// Appends the entries of the next leaf, which must fit.
    pub(super) fn append(&mut self, next: &Self) {
        let content = Arc::make_mut(&mut self.content);
        content.entries.extend_from_slice(next.entries());
        content.abbreviate();
    }

    pub(super) fn entries(&self) -> &[Entry] {
        &self.content.entries
    }

    /// Whether a key with this head belongs to this leaf or a later one.
    pub(super) fn begins_by(&self, head: Head, key: &[u8]) -> bool {
        match self.head.cmp(&head) {
            Ordering::Equal => self.entries().first().is_some_and(|first| first.key() <= key),
            order => order.is_lt(),
        }
    }

    /// Returns the index of a key, or `Err` with the insertion point.
    pub(super) fn find(&self, key: &[u8]) -> Result<usize, usize> {
        let Content { entries, prefix_len, abbreviations } = &*self.content;
        let (wanted, known) = (abbreviation(key, *prefix_len), &abbreviations[..entries.len()]);
        let begin = known.iter().filter(|&&it| it < wanted).count();
        let end = known.iter().filter(|&&it| it <= wanted).count();
        let (tied, tag) = (&entries[begin..end], tag(key));
        let is_match = |entry: &Entry| entry.revision & !REVISION_MAX == tag && entry.key() == key;
        if let Some(at) = tied.iter().position(is_match) {
            return Ok(begin + at);
        }
        let Some(near) = entries.get(begin).or(entries.last()) else {
            return Err(0);
        };
        Err(match key[..key.len().min(*prefix_len)].cmp(&near.key()[..*prefix_len]) {
            Ordering::Less => 0,
            Ordering::Equal => begin + tied.partition_point(|entry| entry.key() < key),
            Ordering::Greater => entries.len(),
        })
    }

    #[cfg(test)]
    pub(super) fn is_shared_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.content, &other.content)
    }
}

impl Default for Content {
    fn default() -> Self {
        Self { entries: Vec::new(), prefix_len: 0, abbreviations: [0; LEAF_MAX + 1] }
    }
}

impl Content {
    /// Recomputes the common prefix and all abbreviations.
    fn abbreviate(&mut self) {
        self.prefix_len = self.common_len();
        for (short, entry) in self.abbreviations.iter_mut().zip(&self.entries) {
            *short = abbreviation(entry.key(), self.prefix_len);
        }
    }

    /// The length of the prefix that all keys share.
    fn common_len(&self) -> usize {
        // A key may have megabytes, so it is not compared with itself.
        if let [only] = &self.entries[..] {
            return only.key().len();
        }

        let [first, last] = [self.entries.first(), self.entries.last()];
        let [first, last] = [first, last].map(|entry| entry.map_or(&[][..], Entry::key));
        first.iter().zip(last).take_while(|(first, last)| first == last).count()
    }
}

fn abbreviation(key: &[u8], prefix_len: usize) -> u32 {
    u32::from_be_bytes(padded(key, prefix_len))
}

/// Returns `N` bytes of a key from `start`, zero-padded.
#[inline]
fn padded<const N: usize>(key: &[u8], start: usize) -> [u8; N] {
    let rest = key.get(start..).unwrap_or_default();
    let short = || std::array::from_fn(|at| rest.get(at).copied().unwrap_or(0));
    rest.first_chunk().copied().unwrap_or_else(short)
}
