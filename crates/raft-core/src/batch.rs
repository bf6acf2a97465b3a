//! Log entries: batches of one term that share an allocation, and contiguous sequences of batches.
//!
//! The leader appends one batch at a time. The log, messages and records all reference the same
//! commands, so replication copies none; slicing a batch narrows the view.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};

use crate::{Command, Index, Position, Term};

/// Upper bound on a message's overhead: its tag and variable-length integers.
pub(crate) const MESSAGE_BYTES: usize = 64;
/// Upper bound on a batch's overhead.
const BATCH_BYTES: usize = 28;
/// Upper bound on a command's overhead: a length prefix or a wider integer.
const COMMAND_BYTES: usize = 5;

/// The number of commands that fit into one append or record; at least 1.
pub(crate) fn count_within<T: Command>(
    commands: &[T],
    entries_max: usize,
    bytes_max: usize,
) -> usize {
    let bytes_max = bytes_max.saturating_sub(MESSAGE_BYTES + BATCH_BYTES);
    prefix(commands, entries_max, bytes_max, COMMAND_BYTES)
}

/// The length of the longest prefix within both limits; at least 1. Each command costs its weight
/// (estimated encoded size) plus `overhead` bytes.
fn prefix<T: Command>(
    commands: &[T],
    entries_max: usize,
    bytes_max: usize,
    overhead: usize,
) -> usize {
    let mut bytes = 0_usize;
    let fits = |command: &&T| {
        bytes = bytes.saturating_add(command.weight_bytes().saturating_add(overhead));
        bytes <= bytes_max
    };
    let commands = commands.iter().take(entries_max);
    commands.take_while(fits).count().max(1)
}

/// Consecutive log entries of one term: commands, or a single no-op entry (§8).
///
/// A batch is never empty. Clones and slices share the commands.
///
/// ```
/// use raft_core::{Batch, Index, Term};
/// let batch = Batch::commands(Term(2), Index(5), vec![10_u64, 11, 12]).unwrap();
/// assert_eq!((batch.first(), batch.last(), batch.len()), (Index(5), Index(7), 3));
/// assert_eq!(batch.slice(Index(6), Index(9)).unwrap().entries(), &[11, 12]);
/// assert!(Batch::<u64>::commands(Term(2), Index(5), vec![]).is_none());
/// ```
pub struct Batch<T> {
    term: Term,
    first: Index,
    /// `None` for a no-op entry, which occupies one index.
    shared: Option<Arc<[T]>>,
    /// The visible range of `shared`. With `u32` a message stays within 128 bytes, which the
    /// compiler copies inline.
    start: u32,
    end: u32,
    weight_bytes: usize,
}

impl<T: Command> Batch<T> {
    /// Creates the no-op entry that a leader appends at the start of its term (§8).
    #[must_use]
    pub const fn blank(term: Term, index: Index) -> Self {
        Self { term, first: index, shared: None, start: 0, end: 1, weight_bytes: 0 }
    }

    /// Creates a batch of `commands` that starts at index `first`.
    ///
    /// Returns `None` if there are no commands or more than `u32::MAX`, if `first` is 0, or if the
    /// indexes would overflow.
    pub fn commands(
        term: Term,
        first: Index,
        commands: impl IntoIterator<Item = T>,
    ) -> Option<Self> {
        let shared: Arc<[T]> = commands.into_iter().collect();
        let end = u32::try_from(shared.len()).ok()?;
        if end == 0 || first == Index(0) || first.0.checked_add(u64::from(end)).is_none() {
            return None;
        }

        let weight_bytes = weight(&shared);
        Some(Self { term, first, shared: Some(shared), start: 0, end, weight_bytes })
    }

    /// Passes the command to `inspect` as a batch, then returns it with the result. `None` if
    /// `inspect` kept a clone of the batch.
    pub(crate) fn inspect<A>(command: T, inspect: impl FnOnce(Self) -> A) -> Option<(T, A)> {
        // A command need not be `Clone`, and a rejected one goes back to the client. So the batch
        // only shares it: an `Arc` of a sized array can be unwrapped again.
        let weight_bytes = command.weight_bytes();
        let one = Arc::new([command]);
        let shared: Arc<[T]> = one.clone();

        let batch = Self {
            term: Term(0),
            first: Index(1),
            shared: Some(shared),
            start: 0,
            end: 1,
            weight_bytes,
        };
        let result = inspect(batch);

        let [command] = Arc::into_inner(one)?;
        Some((command, result))
    }

    /// Raises the weight to match the measured size, if the commands underestimate it.
    pub(crate) fn with_message_bytes(mut self, bytes: usize) -> Self {
        // A record has one more byte, for its tag.
        let shortfall = bytes.saturating_sub(self.message_bytes().saturating_add(1));
        self.weight_bytes = self.weight_bytes.saturating_add(shortfall);
        self
    }

    /// Returns the entries in `from..=to`, or `None` if the batch has none of them.
    #[must_use]
    #[inline]
    pub fn slice(&self, from: Index, to: Index) -> Option<Self> {
        if from <= self.first && to >= self.last() {
            return Some(self.clone());
        }
        self.part(from, to)
    }

    /// Whether this is a slice of a larger batch, whose measured size does not apply to the slice.
    pub(crate) fn is_slice(&self) -> bool {
        self.shared.as_ref().is_some_and(|shared| self.len() < shared.len())
    }

    /// The suffix that starts at `from`.
    #[inline]
    pub(crate) fn into_suffix(self, from: Index) -> Option<Self> {
        if from <= self.first {
            return Some(self);
        }
        self.part(from, self.last())
    }

    fn part(&self, from: Index, to: Index) -> Option<Self> {
        let from = from.max(self.first);
        let to = to.min(self.last());
        if from > to {
            return None;
        }

        let shared = self.shared.as_ref()?;
        let start = self.start.checked_add(u32::try_from(from.0 - self.first.0).ok()?)?;
        let count = u32::try_from(to.0 - from.0).ok()?.checked_add(1)?;
        let end = start.checked_add(count)?;
        let weight_bytes = weight(shared.get(start as usize..end as usize)?);

        Some(Self {
            term: self.term,
            first: from,
            shared: Some(Arc::clone(shared)),
            start,
            end,
            weight_bytes,
        })
    }

    /// Returns the longest prefix within both limits. It always includes the first entry, because
    /// an oversized entry must still be replicated.
    #[doc(hidden)]
    #[must_use]
    pub fn beginning(&self, entries_max: usize, bytes_max: usize) -> Self {
        self.clone().cut(entries_max, bytes_max, 0)
    }

    /// Like [`beginning`](Self::beginning), without a clone.
    #[inline]
    pub(crate) fn into_prefix(self, entries_max: usize, bytes_max: usize) -> Self {
        self.cut(entries_max, bytes_max, 0)
    }

    /// Whether the batch is within both limits, and has no slow command.
    #[inline]
    pub(crate) fn fits_page(&self, entries_max: usize, bytes_max: usize) -> bool {
        self.len() <= entries_max
            && self.weight_bytes <= bytes_max
            && !self.entries().iter().any(Command::is_slow)
    }

    /// The prefix up to and including the first slow command.
    #[inline]
    pub(crate) fn through_first_slow(self) -> Self {
        let slow = self.entries().iter().position(Command::is_slow);
        let quick = slow.and_then(|at| self.slice(self.first, self.first.plus(at as u64)));
        quick.unwrap_or(self)
    }

    /// Whether one message can carry the whole batch, even with the longest header.
    #[inline]
    pub(crate) fn fits_message(&self, entries_max: usize, bytes_max: usize) -> bool {
        let bytes_max = bytes_max.saturating_sub(MESSAGE_BYTES + BATCH_BYTES);
        self.len() <= entries_max && self.weight_with(COMMAND_BYTES) <= bytes_max
    }

    /// The longest prefix that fits into `bytes_max` bytes of a message; at least one entry.
    #[inline]
    pub(crate) fn into_fitting(self, entries_max: usize, bytes_max: usize) -> Self {
        let bytes_max = bytes_max.saturating_sub(self.head_bytes());
        self.cut(entries_max, bytes_max, COMMAND_BYTES)
    }

    /// Upper bound on the encoded size of the batch.
    pub(crate) fn message_bytes(&self) -> usize {
        self.weight_with(COMMAND_BYTES).saturating_add(self.head_bytes())
    }

    #[inline]
    fn cut(self, entries_max: usize, bytes_max: usize, overhead: usize) -> Self {
        if self.len() <= entries_max && self.weight_with(overhead) <= bytes_max {
            return self;
        }
        self.shorten(entries_max, bytes_max, overhead)
    }

    #[inline(never)]
    fn shorten(self, entries_max: usize, bytes_max: usize, overhead: usize) -> Self {
        let count = prefix(self.entries(), entries_max, bytes_max, overhead);
        let beginning = self.slice(self.first, self.first.plus(count as u64 - 1));
        beginning.unwrap_or(self)
    }

    fn weight_with(&self, overhead: usize) -> usize {
        let commands = if self.is_blank() { 0 } else { self.len() };
        self.weight_bytes.saturating_add(commands.saturating_mul(overhead))
    }

    /// The encoded size of the term, first index, count and tag.
    fn head_bytes(&self) -> usize {
        let count = match &self.shared {
            None => 0,
            Some(_) => integer_bytes(u64::from(self.end - self.start)),
        };
        integer_bytes(self.term.0) + integer_bytes(self.first.0) + 1 + count
    }
}

/// The size of an integer in [`Bincode`](transport::codec::Bincode).
const fn integer_bytes(value: u64) -> usize {
    match value {
        0..=250 => 1,
        251..=0xffff => 3,
        0x1_0000..=0xffff_ffff => 5,
        _ => 9,
    }
}

pub(crate) fn weight<T: Command>(commands: &[T]) -> usize {
    commands.iter().fold(0, |sum, command| sum.saturating_add(command.weight_bytes()))
}

impl<T> Batch<T> {
    /// The term of the entries.
    #[must_use]
    pub const fn term(&self) -> Term {
        self.term
    }

    /// The index of the first entry.
    #[must_use]
    pub const fn first(&self) -> Index {
        self.first
    }

    /// The index of the last entry.
    #[must_use]
    pub const fn last(&self) -> Index {
        self.first.plus(self.len() as u64 - 1)
    }

    /// The position of the last entry.
    pub(crate) const fn end(&self) -> Position {
        Position { term: self.term, index: self.last() }
    }

    /// The number of entries; at least 1.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "a batch is never empty")]
    pub const fn len(&self) -> usize {
        (self.end - self.start) as usize
    }

    /// The commands in log order. Empty for a no-op entry, which still occupies one index.
    #[must_use]
    pub fn entries(&self) -> &[T] {
        let shared = self.shared.as_deref().unwrap_or_default();
        let part = self.start as usize..self.end as usize;
        shared.get(part).unwrap_or_default()
    }

    /// The command at `index`, or `None` outside the batch and for a no-op entry.
    #[must_use]
    pub fn command(&self, index: Index) -> Option<&T> {
        let offset = index.0.checked_sub(self.first.0)?;
        self.entries().get(usize::try_from(offset).ok()?)
    }

    /// Whether this is an entry without a command: a no-op or a configuration entry.
    #[must_use]
    pub const fn is_blank(&self) -> bool {
        self.shared.is_none()
    }

    /// The sum of the commands' weights.
    #[must_use]
    pub const fn weight_bytes(&self) -> usize {
        self.weight_bytes
    }
}

impl<T> Clone for Batch<T> {
    #[inline]
    fn clone(&self) -> Self {
        Self {
            term: self.term,
            first: self.first,
            shared: self.shared.clone(),
            start: self.start,
            end: self.end,
            weight_bytes: self.weight_bytes,
        }
    }
}

// Equality compares contents, not allocations.
impl<T: PartialEq> PartialEq for Batch<T> {
    fn eq(&self, other: &Self) -> bool {
        self.term == other.term
            && self.first == other.first
            && self.is_blank() == other.is_blank()
            && self.entries() == other.entries()
    }
}

impl<T: Eq> Eq for Batch<T> {}

impl<T: Hash> Hash for Batch<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.term.hash(state);
        self.first.hash(state);
        self.entries().hash(state);
    }
}

impl<T: fmt::Debug> fmt::Debug for Batch<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..={}@{}", self.first, self.last(), self.term.0)?;
        if self.is_blank() { f.write_str(" blank") } else { write!(f, " {:?}", self.entries()) }
    }
}

/// The entries of an AppendEntries request: contiguous batches with non-decreasing terms.
///
/// Construction and deserialization both enforce this. A sequence of one batch, the common case,
/// does not allocate.
///
/// ```
/// use raft_core::parts::{Entries, EntriesError};
/// use raft_core::{Batch, Index, Term};
/// let first = Batch::commands(Term(1), Index(1), [7_u64, 8]).unwrap();
/// let blank = Batch::blank(Term(2), Index(3));
/// let chain = Entries::new([first.clone(), blank.clone()]).unwrap();
/// assert_eq!((chain.len(), chain.last().unwrap()), (3, Index(3)));
/// assert_eq!(Entries::new([blank, first]), Err(EntriesError::Gap));
/// ```
#[derive(Eq, Hash, PartialEq)]
pub struct Entries<T> {
    head: Option<Batch<T>>,
    /// The batches after the first.
    #[expect(
        clippy::box_collection,
        reason = "usually `None`, and one word instead of three keeps messages small"
    )]
    tail: Option<Box<Vec<Batch<T>>>>,
}

/// The reason why batches do not form valid [`Entries`].
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum EntriesError {
    /// A batch does not start right after the previous one.
    #[error("a batch does not begin where the previous batch ends")]
    Gap,
    /// A batch has a lower term than the previous one.
    #[error("a batch has a lower term than the previous batch")]
    TermFalls,
    /// A batch is empty, begins at index 0, or overflows the index space.
    #[error("a batch is empty, begins at index 0, or overflows the index space")]
    BadBatch,
}

impl<T> Entries<T> {
    /// Creates an empty sequence, as in a heartbeat.
    #[must_use]
    pub const fn none() -> Self {
        Self { head: None, tail: None }
    }

    /// Creates a sequence from batches.
    ///
    /// # Errors
    ///
    /// The batches have a gap, or their terms decrease.
    pub fn new(batches: impl IntoIterator<Item = Batch<T>>) -> Result<Self, EntriesError> {
        let mut chain = Self::none();
        for batch in batches {
            chain.push(batch)?;
        }
        Ok(chain)
    }

    /// Appends a batch.
    ///
    /// # Errors
    ///
    /// The batch leaves a gap or has a lower term. The sequence is unchanged.
    pub fn push(&mut self, batch: Batch<T>) -> Result<(), EntriesError> {
        if let Some(before) = self.last_batch() {
            if before.last().0.checked_add(1) != Some(batch.first().0) {
                return Err(EntriesError::Gap);
            }
            if batch.term() < before.term() {
                return Err(EntriesError::TermFalls);
            }
            self.tail.get_or_insert_default().push(batch);
        } else {
            self.head = Some(batch);
        }
        Ok(())
    }

    /// The batches in order.
    pub fn batches(&self) -> impl Iterator<Item = &Batch<T>> + Clone {
        self.head.iter().chain(self.tail.iter().flat_map(|tail| tail.iter()))
    }

    /// Passes the batches to `take` in order, and stops at the first `false`.
    #[inline]
    pub(crate) fn consume_while(self, mut take: impl FnMut(Batch<T>) -> bool) -> bool {
        self.head.is_none_or(&mut take)
            && self.tail.is_none_or(|tail| tail.into_iter().all(&mut take))
    }

    /// A sequence of one batch.
    #[inline]
    pub(crate) const fn one(batch: Batch<T>) -> Self {
        Self { head: Some(batch), tail: None }
    }

    fn last_batch(&self) -> Option<&Batch<T>> {
        let last = self.tail.as_ref().and_then(|tail| tail.last());
        last.or(self.head.as_ref())
    }

    /// The position of the last entry.
    #[must_use]
    pub fn end(&self) -> Option<Position> {
        self.last_batch().map(Batch::end)
    }

    /// The position of the first entry.
    #[must_use]
    pub fn start(&self) -> Option<Position> {
        self.head.as_ref().map(|batch| Position { term: batch.term(), index: batch.first() })
    }

    /// The index of the last entry.
    #[must_use]
    pub fn last(&self) -> Option<Index> {
        self.end().map(|end| end.index)
    }

    /// The number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.batches().map(Batch::len).sum()
    }

    /// The sum of the commands' weights.
    #[must_use]
    pub fn weight_bytes(&self) -> usize {
        let weights = self.batches().map(Batch::weight_bytes);
        weights.fold(0, usize::saturating_add)
    }

    /// Whether there are no entries.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.head.is_none()
    }
}

// Not derived: a clone shares the commands, so `T` need not be `Clone`.
impl<T> Clone for Entries<T> {
    #[inline]
    fn clone(&self) -> Self {
        Self { head: self.head.clone(), tail: self.tail.clone() }
    }
}

impl<T> Default for Entries<T> {
    fn default() -> Self {
        Self::none()
    }
}

impl<T: fmt::Debug> fmt::Debug for Entries<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.batches()).finish()
    }
}

#[cfg(feature = "serde")]
mod with_serde {
    use super::{Batch, Command, Entries, EntriesError, Index, Term, Vec};
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use transport::internal::Separate;

    #[derive(Serialize)]
    #[serde(rename = "Batch")]
    struct BatchView<'a, T> {
        term: Term,
        first: Index,
        commands: Option<&'a [T]>,
    }

    #[derive(Deserialize)]
    #[serde(rename = "Batch")]
    struct BatchParts<T> {
        term: Term,
        first: Index,
        /// Each command has been verified alone, so the codec's limits must apply to each.
        commands: Option<Vec<Separate<T>>>,
    }

    impl<T: Serialize> Serialize for Batch<T> {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            BatchView {
                term: self.term,
                first: self.first,
                commands: (!self.is_blank()).then(|| self.entries()),
            }
            .serialize(serializer)
        }
    }

    impl<'de, T: Command + Deserialize<'de>> Deserialize<'de> for Batch<T> {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            let BatchParts { term, first, commands } = BatchParts::deserialize(deserializer)?;
            let bad = || D::Error::custom(EntriesError::BadBatch);
            match commands {
                Some(commands) => {
                    Self::commands(term, first, commands.into_iter().map(|it| it.0)).ok_or_else(bad)
                }
                None if first == Index(0) || first == Index(u64::MAX) => Err(bad()),
                None => Ok(Self::blank(term, first)),
            }
        }
    }

    impl<T: Serialize> Serialize for Entries<T> {
        fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            let count = usize::from(self.head.is_some())
                .saturating_add(self.tail.as_ref().map_or(0, |tail| tail.len()));
            let mut sequence = serializer.serialize_seq(Some(count))?;
            for batch in self.batches() {
                serde::ser::SerializeSeq::serialize_element(&mut sequence, batch)?;
            }
            serde::ser::SerializeSeq::end(sequence)
        }
    }

    impl<'de, T: Command + Deserialize<'de>> Deserialize<'de> for Entries<T> {
        fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
            let batches = Vec::<Batch<T>>::deserialize(deserializer)?;
            Self::new(batches).map_err(D::Error::custom)
        }
    }
}
