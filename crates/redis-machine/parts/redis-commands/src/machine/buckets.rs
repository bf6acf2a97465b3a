//! The buckets of the key table: copy-on-write, and shared with snapshots.
//!
//! A bucket holds its entries sorted by key, in leaves of at most [`LEAF_MAX`] entries. A full leaf
//! splits in two, so the table never pauses to rehash. While a snapshot is held, a write copies one
//! leaf and its bucket's list of leaves, regardless of the number of keys.
//!
//! # Memory
//!
//! Raft keeps a command in memory until a snapshot replaces it. So an entry does not copy its key
//! and string value, but points into that command. When a snapshot is written, the entry is
//! [redirected](Entry::adopt) to the snapshot's command, and the older commands can be freed.

mod leaf;

use std::borrow::Cow;
use std::num::NonZeroU64;
use std::sync::Arc;

use transport::Bytes;

use super::number;
use super::values::{Elements, Typed};
use leaf::{Head, Leaf};

/// The maximum number of entries in a leaf, which bounds how much a write copies.
const LEAF_MAX: usize = 32;

/// The weight (estimated memory usage) of an [`Entry`] itself. Weights affect replicated results,
/// so this cannot be `size_of`, which depends on the platform and the build.
const ENTRY_BYTES: usize = 56;

/// The approximate size of a command, excluding its key and value.
const COMMAND_BYTES: usize = 24;

/// The largest revision. No entry reaches it.
const REVISION_MAX: u64 = (1 << 56) - 1;

/// The maximum length of a string with Redis' `embstr` encoding.
const EMBEDDED_MAX: usize = 44;

/// A list of leaves. An empty bucket is `None`, so a scan skips it without following a pointer.
#[derive(Clone, Debug, Default)]
pub(super) struct Bucket(Option<Arc<Vec<Leaf>>>);

/// A key with its value.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The command that holds the key, and also the value if it is a [`Value::Text`].
    source: Bytes,
    key: Span,
    pub(super) value: Value,
    deadline: Option<NonZeroU64>,
    /// The index of the log entry that last changed the key. The top byte holds the key's [`tag`],
    /// which lets a search skip most keys without a cache miss.
    revision: u64,
}

#[derive(Clone, Debug)]
pub(super) enum Value {
    /// An unmodified string, stored in the command that wrote it.
    Text(Span),
    /// A string that was modified in place. Clones of the entry share it.
    Changed(Arc<Vec<u8>>),
    /// A value of another type.
    Elements(Elements),
}

/// A byte range within a command.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Span {
    start: u32,
    len: u32,
}

impl Span {
    /// Returns the range of `part` within `source`, or `None` if it is not a subslice.
    fn of(source: &Bytes, part: &[u8]) -> Option<Self> {
        let start = part.as_ptr().addr().checked_sub(source.as_ptr().addr())?;
        let is_inside = start.checked_add(part.len())? <= source.len();
        let (start, len) = (start.try_into().ok()?, part.len().try_into().ok()?);
        is_inside.then_some(Self { start, len })
    }

    fn bytes(self, source: &[u8]) -> &[u8] {
        &source[self.start as usize..][..self.len as usize]
    }
}

impl Entry {
    /// Creates a string entry, without copying if `key` and `text` are subslices of `command`.
    pub(super) fn text(command: &Bytes, key: &[u8], text: &[u8]) -> Self {
        let spans = Span::of(command, key).zip(Span::of(command, text));
        let (source, (key, text)) = match spans {
            Some(spans) => (command.clone(), spans),
            None => {
                let (start, len) = (key.len() as u32, text.len() as u32);
                let spans = (Span { start: 0, len: start }, Span { start, len });
                (Bytes::from([key, text].concat()), spans)
            }
        };
        let revision = tag(key.bytes(&source));
        Self { source, key, value: Value::Text(text), deadline: None, revision }
    }

    /// Creates a string entry that owns its value.
    pub(super) fn changed(command: &Bytes, key: &[u8], text: Vec<u8>) -> Self {
        Self { value: Value::Changed(Arc::new(text)), ..Self::text(command, key, &[]) }
    }

    pub(super) fn elements(command: &Bytes, key: &[u8], elements: Elements) -> Self {
        Self { value: Value::Elements(elements), ..Self::text(command, key, &[]) }
    }

    pub(super) fn key(&self) -> &[u8] {
        self.key.bytes(&self.source)
    }

    /// The value, if it has this type.
    pub(super) fn of<T: Typed>(&self) -> Option<&T> {
        if let Value::Elements(elements) = &self.value { T::of(elements) } else { None }
    }

    /// Returns the value mutably, if it has this type.
    pub(super) fn of_mut<T: Typed>(&mut self) -> Option<&mut T> {
        if let Value::Elements(elements) = &mut self.value { T::of_mut(elements) } else { None }
    }

    /// Returns the value, if it is a string.
    pub(super) fn as_text(&self) -> Option<&[u8]> {
        match &self.value {
            Value::Text(text) => Some(text.bytes(&self.source)),
            Value::Changed(text) => Some(text),
            Value::Elements(_) => None,
        }
    }

    /// Returns a string value mutably, first copying it if it is shared.
    pub(super) fn text_mut(&mut self) -> Option<&mut Vec<u8>> {
        if let Value::Text(text) = &self.value {
            self.value = Value::Changed(Arc::new(text.bytes(&self.source).to_vec()));
        }
        match &mut self.value {
            Value::Changed(text) => Some(Arc::make_mut(text)),
            _ => None,
        }
    }

    /// The entry's memory, including its share of the commands that Raft retains: the snapshot, and
    /// a log of the same size.
    pub(super) fn weight_bytes(&self) -> usize {
        let (value, own) = match &self.value {
            Value::Text(text) => (text.len as usize, 0),
            Value::Changed(text) => (text.len(), 0),
            Value::Elements(value) => (value.weight_bytes(), value.weight_bytes()),
        };
        ENTRY_BYTES + own + 2 * (COMMAND_BYTES + self.key.len as usize + value)
    }

    pub(super) const fn type_name(&self) -> &'static str {
        if let Value::Elements(elements) = &self.value { elements.type_name() } else { "string" }
    }

    /// The input of `SORT`, if the type is sortable.
    pub(super) fn sortable(&self) -> Option<Vec<Cow<'_, [u8]>>> {
        if let Value::Elements(elements) = &self.value { elements.sortable() } else { None }
    }

    /// Returns the arguments of the command that recreates the elements, and the element count.
    pub(super) fn arguments(&self) -> (Vec<Cow<'_, [u8]>>, usize) {
        let mut arguments = Vec::new();
        let len = match &self.value {
            Value::Elements(elements) => elements.part(0, usize::MAX, &mut arguments),
            _ => 0,
        };
        (arguments, len)
    }

    /// Returns the element count (0 for a string) and the size in bytes: see [`Elements::bytes`].
    pub(super) fn size(&self) -> (usize, usize) {
        match &self.value {
            Value::Elements(elements) => (elements.len(), elements.bytes()),
            _ => (0, self.as_text().map_or(0, <[u8]>::len)),
        }
    }

    /// The reply to `MEMORY USAGE`.
    pub(super) fn own_bytes(&self) -> usize {
        let value = match &self.value {
            Value::Elements(elements) => elements.weight_bytes(),
            _ => self.as_text().map_or(0, <[u8]>::len),
        };
        ENTRY_BYTES + self.key.len as usize + value
    }

    /// The reply to `OBJECT ENCODING`.
    pub(super) fn encoding(&self) -> &'static str {
        match (&self.value, self.as_text()) {
            (Value::Elements(elements), _) => elements.encoding(),
            (_, Some(text)) if number(text).is_ok() => "int",
            (_, Some(text)) if text.len() <= EMBEDDED_MAX => "embstr",
            _ => "raw",
        }
    }

    pub(super) const fn revision(&self) -> u64 {
        self.revision & REVISION_MAX
    }

    pub(super) const fn set_revision(&mut self, revision: u64) {
        self.revision = self.revision & !REVISION_MAX | revision & REVISION_MAX;
    }

    pub(super) fn deadline(&self) -> Option<u64> {
        self.deadline.map(NonZeroU64::get)
    }

    pub(super) fn set_deadline(&mut self, deadline: Option<u64>) {
        // A deadline of 0 is stored as 1. Both are in the past.
        self.deadline =
            deadline.map(|deadline| NonZeroU64::MIN.saturating_add(deadline.saturating_sub(1)));
    }

    /// Points the entry at the copies of its key and value in `command`.
    pub(super) fn adopt(&mut self, command: &Bytes, key: &[u8], text: &[u8]) {
        let copy = Self::text(command, key, text);
        (self.source, self.key) = (copy.source, copy.key);
        // Collections own their memory.
        if !matches!(self.value, Value::Elements(_)) {
            self.value = copy.value;
        }
    }

    /// The same value under another key. With `shares`, a [`Value::Changed`] is not copied.
    pub(super) fn renamed(self, command: &Bytes, key: &[u8], shares: bool) -> Self {
        let (deadline, revision) = (self.deadline, self.revision());
        let is_shared = shares && matches!(self.value, Value::Changed(_));
        let mut new = match self.as_text().filter(|_| !is_shared) {
            Some(text) => Self::text(command, key, text),
            None => Self { value: self.value, ..Self::text(command, key, &[]) },
        };
        new.deadline = deadline;
        new.set_revision(revision);
        new
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        let is_equal = match (&self.value, &other.value) {
            (Value::Elements(own), Value::Elements(others)) => own == others,
            _ => self.as_text() == other.as_text(),
        };
        let rest = |entry: &Self| (entry.deadline, entry.revision());
        is_equal && self.key() == other.key() && rest(self) == rest(other)
    }
}

impl Bucket {
    pub(super) const EMPTY: Self = Self(None);

    pub(super) fn get(&self, key: &[u8]) -> Option<&Entry> {
        let (leaf, at) = self.find(key).ok()?;
        Some(&self.leaves()[leaf].entries()[at])
    }

    /// Returns an entry mutably. Snapshots keep the old version.
    pub(super) fn get_mut(&mut self, key: &[u8]) -> Option<&mut Entry> {
        let (leaf, at) = self.find(key).ok()?;
        Some(Arc::make_mut(self.0.get_or_insert_default())[leaf].entry_mut(at))
    }

    /// Inserts an entry, and returns the one that it replaces.
    pub(super) fn insert(&mut self, entry: Entry) -> Option<Entry> {
        let position = self.find(entry.key());
        let leaves = Arc::make_mut(self.0.get_or_insert_default());
        let (at_leaf, at) = match position {
            Ok((leaf, at)) => return Some(std::mem::replace(leaves[leaf].entry_mut(at), entry)),
            Err(position) => position,
        };
        if leaves.is_empty() {
            *leaves = vec![Leaf::default()];
        }
        if let Some(second) = leaves[at_leaf].insert(at, entry) {
            leaves.insert(at_leaf + 1, second);
        }
        None
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Option<Entry> {
        let (at_leaf, at) = self.find(key).ok()?;
        let leaves = Arc::make_mut(self.0.get_or_insert_default());
        let removed = leaves[at_leaf].remove(at);
        let len = |leaf: usize| leaves[leaf].entries().len();
        if len(at_leaf) == 0 {
            leaves.remove(at_leaf);
        } else if at_leaf > 0 && len(at_leaf - 1) + len(at_leaf) <= LEAF_MAX / 2 {
            // Merge two nearly empty leaves.
            let second = leaves.remove(at_leaf);
            leaves[at_leaf - 1].append(&second);
        }
        if leaves.is_empty() {
            self.0 = None;
        }
        Some(removed)
    }

    #[inline]
    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn len(&self) -> usize {
        self.leaves().iter().map(|leaf| leaf.entries().len()).sum()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.leaves().iter().flat_map(Leaf::entries)
    }

    /// Iterates over the entries, starting at the key `first`.
    pub(super) fn range(&self, first: &[u8]) -> impl Iterator<Item = &Entry> {
        let (leaf, at) = self.find(first).unwrap_or_else(|position| position);
        let rest = self.leaves().get(leaf..).unwrap_or_default();
        rest.iter().flat_map(Leaf::entries).skip(at)
    }

    fn leaves(&self) -> &[Leaf] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Returns a key's leaf and its index there, or `Err` with the insertion point.
    fn find(&self, key: &[u8]) -> Result<(usize, usize), (usize, usize)> {
        let leaf = match self.leaves() {
            [] => return Err((0, 0)),
            [_] => 0,
            [_, later @ ..] => {
                let head = Head::of(key);
                later.partition_point(|leaf| leaf.begins_by(head, key))
            }
        };
        self.leaves()[leaf].find(key).map(|at| (leaf, at)).map_err(|at| (leaf, at))
    }
}

/// An 8-bit hash of a key, in the top byte. Keys often differ only in their last bytes.
fn tag(key: &[u8]) -> u64 {
    let last = key.last_chunk::<8>().map_or(key.len() as u64, |last| u64::from_le_bytes(*last));
    let short = if key.len() < 8 { key } else { &[] };
    let bits = short.iter().fold(last, |bits, &byte| bits << 8 | u64::from(byte));
    bits.wrapping_mul(0x9e37_79b9_7f4a_7c15) & !REVISION_MAX
}

impl PartialEq for Bucket {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.is_empty() && other.is_empty() || self.iter().eq(other.iter())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use quickcheck::quickcheck;

    use super::*;

    fn entry(key: u16, text: &[u8]) -> Entry {
        Entry::text(&Bytes::default(), &key.to_be_bytes(), text)
    }

    #[test]
    fn set_revision_preserves_key_tag() {
        let mut bucket = Bucket::default();
        for key in 0..200 {
            bucket.insert(entry(key, b"text"));
        }
        bucket.get_mut(&[0, 7]).unwrap().set_revision(u64::MAX);
        assert_eq!(bucket.get(&[0, 7]).unwrap().revision(), REVISION_MAX);
        let renamed =
            bucket.remove(&[0, 7]).unwrap().renamed(&Bytes::default(), b"a long name", true);
        bucket.insert(renamed);
        assert_eq!(bucket.get(b"a long name").unwrap().revision(), REVISION_MAX);
        assert_eq!(bucket.iter().count(), 200);
    }

    quickcheck! {
        fn bucket_matches_btree_map(changes: Vec<(u16, Option<u8>)>) -> bool {
            let (mut bucket, mut map) = (Bucket::default(), BTreeMap::new());
            // Use few distinct keys, so that many are overwritten or removed.
            for (key, change) in changes.iter().chain(&changes).map(|&(key, text)| (key % 300, text)) {
                let (old, expected) = match change {
                    Some(text) => (bucket.insert(entry(key, &[text])), map.insert(key, text)),
                    None => (bucket.remove(&key.to_be_bytes()), map.remove(&key)),
                };
                if old.as_ref().and_then(Entry::as_text) != expected.as_ref().map(std::slice::from_ref) {
                    return false;
                }
            }
            let expected = |first| map.range(first..).map(|(key, text)| entry(*key, &[*text]));
            let leaves = bucket.leaves().iter().map(|leaf| leaf.entries().len());
            bucket.iter().cloned().eq(expected(0))
                && bucket.range(&150_u16.to_be_bytes()).cloned().eq(expected(150))
                && leaves.clone().all(|len| (1..=LEAF_MAX).contains(&len))
        }
    }

    /// Uses keys whose abbreviations collide: prefixes of each other, keys with trailing zeros, and
    /// shared prefixes of various lengths.
    #[test]
    fn abbreviations_preserve_key_order() {
        let mut random = 1_u64;
        let mut draw = |end: u64| {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            ((random >> 33) % end) as usize
        };
        for common in [0, 3, 21, 30] {
            let (mut bucket, mut keys) = (Bucket::default(), BTreeSet::new());
            for turn in 0..6_000 {
                let mut key = vec![7; if draw(20) == 0 { draw(31) } else { common }];
                key.extend((0..draw(8)).map(|_| [0, 1, 255][draw(3)]));
                let from = bucket.range(&key).next().map(Entry::key);
                assert_eq!(from, keys.range(key.clone()..).next().map(Vec::as_slice));
                // The bucket alternately grows and shrinks, so that leaves split and merge.
                if turn / 1_000 % 2 == 0 || draw(8) == 0 {
                    let old = bucket.insert(Entry::text(&Bytes::default(), &key, b""));
                    assert_eq!(old.is_none(), keys.insert(key));
                } else {
                    let key = from.map_or(key, <[u8]>::to_vec);
                    assert_eq!(bucket.remove(&key).is_some(), keys.remove(&key));
                }
            }
            assert!(bucket.iter().map(Entry::key).eq(keys.iter().map(Vec::as_slice)));
        }
    }

    #[test]
    fn write_copies_only_one_leaf() {
        for keys in [100, 10_000] {
            let mut bucket = Bucket::default();
            (0..keys).for_each(|key| drop(bucket.insert(entry(key, b"x"))));
            let snapshot = bucket.clone();
            drop(bucket.insert(entry(50, b"y")));
            let pairs = bucket.leaves().iter().zip(snapshot.leaves());
            let copied = pairs
                .filter(|(new, old)| !new.is_shared_with(old))
                .map(|(new, _)| new.entries().len());
            let copied: Vec<usize> = copied.collect();
            assert!(copied.len() == 1 && copied[0] <= 32, "{copied:?} of {keys}");
            assert_eq!(
                snapshot.get(&50_u16.to_be_bytes()).and_then(Entry::as_text),
                Some(&b"x"[..])
            );
        }
    }

    #[test]
    fn adopt_redirects_entry_to_snapshot_command() {
        let command = Bytes::from(&b"key text"[..]);
        let mut entry = Entry::text(&command, &command[..3], &command[4..]);
        assert_eq!((entry.key(), entry.as_text()), (&b"key"[..], Some(&b"text"[..])));
        assert_eq!(entry.source.as_ptr(), command.as_ptr());
        let copy = Bytes::from(&b"LOAD key text"[..]);
        entry.adopt(&copy, &copy[5..8], &copy[9..]);
        assert_eq!((entry.key(), entry.as_text()), (&b"key"[..], Some(&b"text"[..])));
        assert_eq!(entry.source.as_ptr(), copy.as_ptr());
        // Modifying the string copies it out of the command.
        entry.text_mut().unwrap().push(b's');
        assert_eq!(entry.as_text(), Some(&b"texts"[..]));
        entry.adopt(&copy, &copy[5..8], &copy[9..]);
        assert!(matches!(entry.value, Value::Text(_)));
    }
}
