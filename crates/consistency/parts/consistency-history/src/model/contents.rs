//! Persistent collection for the state of a set, a queue, a stack or a priority queue. A search
//! stores thousands of such states.
//!
//! Values are stored in shared chunks of at most [`CHUNK_MAX`], and chunks in shared groups of at
//! most as many. A modified copy shares all but one chunk and one group, so a state of n values
//! costs O(n / 1,024) additional words. An incremental digest makes hashing O(1), and distinguishes
//! unequal states without comparing values.
//!
//! An object uses one of two modes: *sequence* (push at the back, pop at either end; the digest is
//! a polynomial in the positions) or *sorted* (insert and remove by order; the digest is a sum).

use alloc::{sync::Arc, vec::Vec};
use core::{
    fmt,
    hash::{Hash, Hasher},
    ops::Range,
};

use super::ALLOCATION_BYTES;
use crate::{Value, intern::Mixer};

const CHUNK_MAX: usize = 32;
/// Odd, so that it has an inverse modulo 2^64.
const BASE: u64 = 0x9e37_79b9_7f4a_7c15;
const BASE_INVERSE: u64 = inverse(BASE);

type Chunk = Arc<[Value]>;
type Group = Arc<[Chunk]>;

/// An ordered collection of values, the state of [`FifoQueue`](crate::FifoQueue),
/// [`Stack`](crate::Stack), [`PriorityQueue`](crate::PriorityQueue) and [`Set`](crate::Set). Clones
/// share their memory. A change copies O(n / 1,024) words.
///
/// ```
/// use consistency::Model;
/// use consistency::model::{PoolInput, Stack};
///
/// let empty = Stack.initial(&None);
/// let full = Stack.step(&empty, &PoolInput::put(7), None).ok_or("a push is always allowed")?;
/// assert_eq!(full.iter().collect::<Vec<_>>(), [&7.into()]);
/// assert!(empty.is_empty() && full.len() == 1);
/// # Ok::<(), &str>(())
/// ```
#[derive(Clone)]
pub struct Contents {
    /// No group and no chunk is empty.
    groups: Arc<[Group]>,
    len: usize,
    digest: u64,
}

impl Contents {
    /// The number of values.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether it is empty.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The values: the oldest first in a queue or stack, the smallest first in a set or priority
    /// queue.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Value> {
        let chunks = self.groups.iter().flat_map(|group| group.iter());
        chunks.flat_map(|chunk| chunk.iter())
    }

    /// The memory not shared with the previous state: the list of groups, one group and one chunk.
    pub(super) fn bytes(&self) -> usize {
        let groups = self.groups.len().saturating_mul(size_of::<Group>());
        let chunks = self.len.div_ceil(CHUNK_MAX).min(CHUNK_MAX);
        let group = chunks.saturating_mul(size_of::<Chunk>());
        let chunk = self.len.min(CHUNK_MAX).saturating_mul(size_of::<Value>());
        let lists = groups.saturating_add(group).saturating_add(chunk);
        lists.saturating_add(3 * ALLOCATION_BYTES)
    }

    pub(super) fn new() -> Self {
        Self { groups: Arc::new([]), len: 0, digest: 0 }
    }

    pub(super) fn front(&self) -> Option<&Value> {
        self.groups.first()?.first()?.first()
    }

    pub(super) fn back(&self) -> Option<&Value> {
        self.groups.last()?.last()?.last()
    }

    /// Sequence: a copy with `value` at the back.
    pub(super) fn push_back(&self, value: &Value) -> Self {
        let at = self.groups.len().saturating_sub(1);
        let chunks = self.group(at);
        let last = chunks.last().filter(|last| last.len() < CHUNK_MAX);
        let kept = chunks.len().saturating_sub(usize::from(last.is_some()));
        let grown = last.into_iter().flat_map(|last| last.iter());
        let grown: Chunk = grown.chain([value]).cloned().collect();

        Self {
            groups: self.replaced(at, kept..chunks.len(), [grown]),
            len: self.len.saturating_add(1),
            digest: self.digest.wrapping_mul(BASE).wrapping_add(digest_of(value)),
        }
    }

    /// Sequence: a copy without the last value.
    pub(super) fn pop_back(&self) -> Option<Self> {
        let at = self.groups.len().checked_sub(1)?;
        let (last, rest) = self.group(at).split_last()?;
        let (value, shrunk) = last.split_last()?;
        let digest = self.digest.wrapping_sub(digest_of(value));
        Some(Self {
            groups: self.replaced(at, rest.len()..rest.len().saturating_add(1), chunk(shrunk)),
            len: self.len.saturating_sub(1),
            digest: digest.wrapping_mul(BASE_INVERSE),
        })
    }

    /// Sequence: a copy without the first value.
    pub(super) fn pop_front(&self) -> Option<Self> {
        let (value, shrunk) = self.group(0).first()?.split_first()?;
        let len = self.len.saturating_sub(1);
        let weight = power(BASE, len as u64);
        Some(Self {
            groups: self.replaced(0, 0..1, chunk(shrunk)),
            len,
            digest: self.digest.wrapping_sub(digest_of(value).wrapping_mul(weight)),
        })
    }

    /// Sorted: whether `value` is present.
    pub(super) fn contains(&self, value: &Value) -> bool {
        let (group, index) = self.locate(value);
        let chunk = self.group(group).get(index);
        chunk.is_some_and(|chunk| chunk.binary_search(value).is_ok())
    }

    /// Sorted: a copy with `value` inserted before any equal values.
    pub(super) fn insert(&self, value: &Value) -> Self {
        let (group, index) = self.locate(value);
        let old = self.group(group).get(index);
        let until = index.saturating_add(usize::from(old.is_some()));
        let old = old.map_or(&[][..], |old| old.as_ref());

        let at = old.partition_point(|other| other < value);
        let mut grown: Vec<Value> = Vec::with_capacity(old.len().saturating_add(1));
        grown.extend_from_slice(old.get(..at).unwrap_or_default());
        grown.push(value.clone());
        grown.extend_from_slice(old.get(at..).unwrap_or_default());

        let half = if grown.len() > CHUNK_MAX { CHUNK_MAX / 2 + 1 } else { grown.len() };
        let grown = grown.chunks(half.max(1)).map(Arc::from);
        Self {
            groups: self.replaced(group, index..until, grown),
            len: self.len.saturating_add(1),
            digest: self.digest.wrapping_add(digest_of(value)),
        }
    }

    /// Sorted: a copy without one occurrence of `value`; `None` if it is absent.
    pub(super) fn remove(&self, value: &Value) -> Option<Self> {
        let (group, index) = self.locate(value);
        let old = self.group(group).get(index)?;
        let at = old.binary_search(value).ok()?;
        let head = old.get(..at)?;
        let shrunk: Vec<Value> =
            head.iter().chain(old.get(at..)?.iter().skip(1)).cloned().collect();
        let until = index.saturating_add(1);

        Some(Self {
            groups: self.replaced(group, index..until, chunk(&shrunk)),
            len: self.len.saturating_sub(1),
            digest: self.digest.wrapping_sub(digest_of(value)),
        })
    }

    /// The chunks of a group; empty if there is no such group.
    fn group(&self, at: usize) -> &[Chunk] {
        self.groups.get(at).map_or(&[], |group| group.as_ref())
    }

    /// Finds the first chunk whose last value is at least `value`, or else the last chunk. Returns
    /// the index of its group and its index in that group.
    fn locate(&self, value: &Value) -> (usize, usize) {
        let is_smaller = |chunk: &Chunk| chunk.last().is_some_and(|last| last < value);
        let ends_smaller = |group: &Group| group.last().is_some_and(is_smaller);
        let last = self.groups.len().saturating_sub(1);
        let group = self.groups.partition_point(ends_smaller).min(last);
        let chunks = self.group(group);
        let index = chunks.partition_point(is_smaller);
        (group, index.min(chunks.len().saturating_sub(1)))
    }

    /// A copy of the groups in which `fresh` replaces a range of chunks in group `at`.
    fn replaced(
        &self,
        at: usize,
        indices: Range<usize>,
        fresh: impl IntoIterator<Item = Chunk>,
    ) -> Arc<[Group]> {
        let old = self.group(at);
        let mut chunks: Vec<Chunk> = Vec::with_capacity(old.len().saturating_add(1));
        chunks.extend_from_slice(old.get(..indices.start).unwrap_or_default());
        chunks.extend(fresh);
        chunks.extend_from_slice(old.get(indices.end..).unwrap_or_default());

        // Split an overfull group in half, unless it grew at the end, as a sequence does.
        let is_split = chunks.len() > CHUNK_MAX && indices.start < CHUNK_MAX;
        let group_len = if is_split { CHUNK_MAX / 2 + 1 } else { CHUNK_MAX };

        let before = self.groups.get(..at).unwrap_or_default();
        let after = self.groups.get(at.saturating_add(1)..).unwrap_or_default();
        let changed = chunks.chunks(group_len).map(Group::from);
        let groups = before.iter().cloned().chain(changed);
        groups.chain(after.iter().cloned()).collect()
    }
}

/// A chunk of these values, or `None` if there are none.
fn chunk(values: &[Value]) -> Option<Chunk> {
    (!values.is_empty()).then(|| values.into())
}

fn digest_of(value: &Value) -> u64 {
    let mut mixer = Mixer::default();
    value.hash(&mut mixer);
    mixer.finish()
}

const fn power(base: u64, mut exponent: u64) -> u64 {
    let (mut square, mut product) = (base, 1_u64);
    while exponent > 0 {
        if exponent & 1 == 1 {
            product = product.wrapping_mul(square);
        }
        square = square.wrapping_mul(square);
        exponent >>= 1;
    }
    product
}

/// The inverse by Newton's method. Each round doubles the number of correct bits, and an odd number
/// starts with three.
const fn inverse(odd: u64) -> u64 {
    let mut guess = odd;
    let mut round = 0;
    while round < 5 {
        guess = guess.wrapping_mul(2_u64.wrapping_sub(odd.wrapping_mul(guess)));
        round += 1;
    }
    guess
}

impl PartialEq for Contents {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len
            && self.digest == other.digest
            && (Arc::ptr_eq(&self.groups, &other.groups) || self.iter().eq(other.iter()))
    }
}

impl Eq for Contents {}

impl Hash for Contents {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

impl fmt::Debug for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

/// Formats the values as a JSON array.
impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Value::list(self.iter().cloned()).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::collections::VecDeque;

    /// Deterministic pseudorandom numbers from a linear congruential generator.
    fn numbers(count: u32) -> impl Iterator<Item = i64> {
        let mut word = 7_u64;
        (0..count).map(move |_| {
            word = word.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (word >> 40) as i64
        })
    }

    #[test]
    fn sequence_matches_vec_deque() {
        let (mut contents, mut expected) = (Contents::new(), VecDeque::new());
        for number in numbers(3_000) {
            match number % 5 {
                0 => {
                    contents = contents.pop_front().unwrap_or(contents);
                    expected.pop_front();
                }
                1 => {
                    contents = contents.pop_back().unwrap_or(contents);
                    expected.pop_back();
                }
                _ => {
                    contents = contents.push_back(&number.into());
                    expected.push_back(Value::from(number));
                }
            }

            assert!(contents.iter().eq(expected.iter()));
            assert_eq!(contents.front(), expected.front());
            assert_eq!(contents.back(), expected.back());

            // Equality and the digest must not depend on how the contents were built.
            if number % 16 == 0 {
                let rebuilt =
                    expected.iter().fold(Contents::new(), |it, value| it.push_back(value));
                assert_eq!(contents, rebuilt);
                assert_eq!(contents.digest, rebuilt.digest);
            }
        }

        assert!(contents.len() > 100);
    }

    #[test]
    fn sorted_mode_matches_sorted_vec() {
        let (mut contents, mut expected) = (Contents::new(), Vec::new());
        for number in numbers(3_000) {
            let value = Value::from(number / 8 % 400);
            if number % 3 == 0 {
                let index = expected.iter().position(|other| *other == value);
                assert_eq!(contents.contains(&value), index.is_some());
                match (contents.remove(&value), index) {
                    (Some(shrunk), Some(index)) => {
                        contents = shrunk;
                        expected.remove(index);
                    }
                    (removed, index) => assert!(removed.is_none() && index.is_none()),
                }
            } else {
                contents = contents.insert(&value);
                expected.push(value);
                expected.sort();
            }

            assert!(contents.iter().eq(expected.iter()));
            let sizes = contents.groups.iter().flat_map(|group| {
                let chunks = group.iter().map(|chunk| chunk.len());
                chunks.chain([group.len()])
            });
            assert!(sizes.into_iter().all(|size| (1..=CHUNK_MAX).contains(&size)));
        }

        // Equality and the digest must not depend on the insertion order.
        let rebuilt = expected.iter().rev().fold(Contents::new(), |it, value| it.insert(value));
        assert_eq!((contents.len(), contents.digest), (rebuilt.len(), rebuilt.digest));
        assert_eq!(contents, rebuilt);
        assert!(contents.len() > 100);
    }
}
