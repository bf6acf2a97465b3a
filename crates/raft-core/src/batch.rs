//! Batches: runs of entries of one term that share one allocation, and chains of them.
//!
//! A batch is what a leader appends at once. The log, every message and every record hold the same
//! memory; a part of a batch is a narrower view of it.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::mem::size_of_val;

use crate::{Index, Position, Term};

/// The most bytes of a message besides its entries: numbers of variable length and the tag.
pub(crate) const MESSAGE_BYTES: usize = 64;
/// The most bytes of a batch besides its commands.
const BATCH_BYTES: usize = 28;
/// The bytes that a command may need besides its weight, for a length or the width of a number.
const COMMAND_BYTES: usize = 5;

/// How many of the commands fit into one append or record of this size; at least one.
pub(crate) fn count_within<T: Command>(
    commands: &[T],
    entries_max: usize,
    bytes_max: usize,
) -> usize {
    let bytes_max = bytes_max.saturating_sub(MESSAGE_BYTES + BATCH_BYTES);
    prefix(commands, entries_max, bytes_max, COMMAND_BYTES)
}

/// The length of the longest beginning within both limits, where each command costs `each` bytes
/// besides its weight; at least 1.
fn prefix<T: Command>(commands: &[T], entries_max: usize, bytes_max: usize, each: usize) -> usize {
    let mut bytes = 0_usize;
    let fits = |command: &&T| {
        bytes = bytes.saturating_add(command.weight_bytes().saturating_add(each));
        bytes <= bytes_max
    };
    let commands = commands.iter().take(entries_max);
    commands.take_while(fits).count().max(1)
}

/// The payload of a log entry.
///
/// Raft only asks for its weight, to bound the size of messages and records. A type with text, bytes or
/// lists should say how long they are: the default is the size of the value itself. An environment that can
/// measure records, such as the crate `runtime`, corrects a weight that is too low, at the price of smaller batches.
///
/// ```
/// use raft_core::Command;
/// struct Deposit(u64);
/// impl Command for Deposit {}
/// assert_eq!(Deposit(7).weight_bytes(), 8);
/// assert_eq!((String::from("x = 1").weight_bytes(), 7_i64.weight_bytes()), (5, 8));
/// ```
pub trait Command: Sized {
    /// Whether each command is encoded and decoded once before it enters the log or a snapshot. A command that fails is
    /// rejected with [`Refusal::Undecodable`](crate::Refusal::Undecodable); in the log it would prevent every restart.
    ///
    /// Set it to `false` only for a type of which every value is known to decode. The check needs an environment that encodes,
    /// such as the crate `runtime`.
    const VERIFY_ENCODING: bool = true;

    /// At least how many bytes its fields take on a wire. Raft adds some for the length of one text.
    fn weight_bytes(&self) -> usize {
        size_of_val(self)
    }

    /// Whether applying it can take long. A page of committed entries then ends with it, so that the node hears its peers before it
    /// applies the next one.
    fn is_slow(&self) -> bool {
        false
    }
}

impl Command for () {
    const VERIFY_ENCODING: bool = false;
}

impl Command for u8 {
    const VERIFY_ENCODING: bool = false;
}

impl Command for u32 {
    const VERIFY_ENCODING: bool = false;
}

impl Command for u64 {
    const VERIFY_ENCODING: bool = false;
}

impl Command for i32 {
    const VERIFY_ENCODING: bool = false;
}

impl Command for i64 {
    const VERIFY_ENCODING: bool = false;
}

impl Command for String {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        self.len()
    }
}

impl Command for transport::Bytes {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        self.len()
    }
}

impl Command for Vec<u8> {
    const VERIFY_ENCODING: bool = false;

    fn weight_bytes(&self) -> usize {
        self.len()
    }
}

/// Consecutive entries of one term: commands, or the one blank entry with which a leader begins.
///
/// Never empty. Cloning and slicing share the commands.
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
    /// None: the blank entry, which counts as one.
    shared: Option<Arc<[T]>>,
    /// The part of the commands that the batch shows. Narrow numbers keep a message within 128 bytes,
    /// which compilers copy without a call.
    start: u32,
    end: u32,
    weight_bytes: usize,
}

impl<T: Command> Batch<T> {
    /// The blank entry of a new leader.
    #[must_use]
    pub const fn blank(term: Term, index: Index) -> Self {
        Self { term, first: index, shared: None, start: 0, end: 1, weight_bytes: 0 }
    }

    /// A batch of `commands` from index `first` on; `None` when there are none or more than `u32::MAX`,
    /// when `first` is 0, or when the indexes would overflow.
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

    /// Shows a command as a batch, and gives it back with the answer; `None` if a copy of the batch is left.
    pub(crate) fn lend<A>(command: T, look: impl FnOnce(Self) -> A) -> Option<(T, A)> {
        let weight_bytes = command.weight_bytes();
        let one = Arc::new([command]);
        let shared: Arc<[T]> = one.clone();
        let (term, first) = (Term(0), Index(1));
        let answer =
            look(Self { term, first, shared: Some(shared), start: 0, end: 1, weight_bytes });
        let [command] = Arc::into_inner(one)?;
        Some((command, answer))
    }

    /// The same batch, which is heavier than its commands say if it takes more bytes in a message.
    pub(crate) fn with_message_bytes(mut self, bytes: usize) -> Self {
        // A record has a tag besides.
        let lacking = bytes.saturating_sub(self.message_bytes().saturating_add(1));
        self.weight_bytes = self.weight_bytes.saturating_add(lacking);
        self
    }

    /// The part between `from` and `to`, both included; `None` when nothing lies there.
    #[must_use]
    #[inline]
    pub fn slice(&self, from: Index, to: Index) -> Option<Self> {
        if from <= self.first && to >= self.last() {
            return Some(self.clone());
        }
        self.part(from, to)
    }

    /// The part from `from` on.
    #[inline]
    pub(crate) fn into_end(self, from: Index) -> Option<Self> {
        if from <= self.first {
            return Some(self);
        }
        self.part(from, self.last())
    }

    fn part(&self, from: Index, to: Index) -> Option<Self> {
        let (from, to) = (from.max(self.first), to.min(self.last()));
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

    /// The longest beginning of the batch within both limits, but at least its first entry: an
    /// entry heavier than the limit still has to travel.
    #[must_use]
    pub fn beginning(&self, entries_max: usize, bytes_max: usize) -> Self {
        self.clone().cut(entries_max, bytes_max, 0)
    }

    /// As [`beginning`](Self::beginning), without another view of the same memory.
    #[inline]
    pub(crate) fn into_beginning(self, entries_max: usize, bytes_max: usize) -> Self {
        self.cut(entries_max, bytes_max, 0)
    }

    /// The beginning up to the first slow command.
    #[inline]
    pub(crate) fn into_quick(self) -> Self {
        let slow = self.entries().iter().position(Command::is_slow);
        let beginning = slow.and_then(|at| self.slice(self.first, self.first.plus(at as u64)));
        beginning.unwrap_or(self)
    }

    /// The longest beginning that fits into a message with `bytes_max` bytes left, at least one entry.
    #[inline]
    pub(crate) fn into_fitting(self, entries_max: usize, bytes_max: usize) -> Self {
        let bytes_max = bytes_max.saturating_sub(self.head_bytes());
        self.cut(entries_max, bytes_max, COMMAND_BYTES)
    }

    /// At most how many bytes the batch takes in a message.
    pub(crate) fn message_bytes(&self) -> usize {
        self.weight_with(COMMAND_BYTES).saturating_add(self.head_bytes())
    }

    #[inline]
    fn cut(self, entries_max: usize, bytes_max: usize, each: usize) -> Self {
        if self.len() <= entries_max && self.weight_with(each) <= bytes_max {
            return self;
        }
        self.shorten(entries_max, bytes_max, each)
    }

    #[inline(never)]
    fn shorten(self, entries_max: usize, bytes_max: usize, each: usize) -> Self {
        let count = prefix(self.entries(), entries_max, bytes_max, each);
        let beginning = self.slice(self.first, self.first.plus(count as u64 - 1));
        beginning.unwrap_or(self)
    }

    fn weight_with(&self, each: usize) -> usize {
        let commands = if self.is_blank() { 0 } else { self.len() };
        self.weight_bytes.saturating_add(commands.saturating_mul(each))
    }

    /// The size of term, first index, count and tag: integers of variable length.
    fn head_bytes(&self) -> usize {
        let count = match &self.shared {
            None => 0,
            Some(_) => integer_bytes(u64::from(self.end - self.start)),
        };
        integer_bytes(self.term.0) + integer_bytes(self.first.0) + 1 + count
    }
}

/// The size of an integer in [`Bincode`](transport::Bincode).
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
    /// The term of all its entries.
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

    /// How many entries it holds, at least 1.
    #[must_use]
    #[expect(clippy::len_without_is_empty, reason = "a batch is never empty")]
    pub const fn len(&self) -> usize {
        (self.end - self.start) as usize
    }

    /// The commands in order; none for a blank entry, which still takes one index.
    #[must_use]
    pub fn entries(&self) -> &[T] {
        let shared = self.shared.as_deref().unwrap_or_default();
        let part = self.start as usize..self.end as usize;
        shared.get(part).unwrap_or_default()
    }

    /// The command at `index`; `None` outside the batch and for a blank entry.
    #[must_use]
    pub fn command(&self, index: Index) -> Option<&T> {
        let offset = index.0.checked_sub(self.first.0)?;
        self.entries().get(usize::try_from(offset).ok()?)
    }

    /// Whether it is the blank entry of a new leader.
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

// Two batches are equal when they say the same, whatever memory they view.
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

/// A gapless chain of batches with terms that never fall: the payload of an append.
///
/// It can only be built valid, from a wire too. The common chain of one batch allocates nothing.
///
/// ```
/// use raft_core::{Batch, Entries, EntriesError, Index, Term};
/// let first = Batch::commands(Term(1), Index(1), [7_u64, 8]).unwrap();
/// let blank = Batch::blank(Term(2), Index(3));
/// let chain = Entries::new([first.clone(), blank.clone()]).unwrap();
/// assert_eq!((chain.len(), chain.last().unwrap()), (3, Index(3)));
/// assert_eq!(Entries::new([blank, first]), Err(EntriesError::Gap));
/// ```
#[derive(Eq, Hash, PartialEq)]
pub struct Entries<T> {
    head: Option<Batch<T>>,
    /// The others, if there are any.
    #[expect(
        clippy::box_collection,
        reason = "rarely there: one word instead of three keeps messages small"
    )]
    tail: Option<Box<Vec<Batch<T>>>>,
}

/// Why batches are not a chain.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum EntriesError {
    /// A batch does not begin where the one before it ends.
    #[error("a batch does not begin where the one before it ends")]
    Gap,
    /// A term is lower than the one before it.
    #[error("a term is lower than the one before it")]
    TermFalls,
    /// A batch is empty, begins at index 0, or overflows the index space.
    #[error("a batch is empty, begins at index 0, or overflows the index space")]
    BadBatch,
}

impl<T> Entries<T> {
    /// No entries: a heartbeat.
    #[must_use]
    pub const fn none() -> Self {
        Self { head: None, tail: None }
    }

    /// Chains batches.
    ///
    /// # Errors
    ///
    /// The batches have a gap, or their terms fall.
    pub fn new(batches: impl IntoIterator<Item = Batch<T>>) -> Result<Self, EntriesError> {
        let mut chain = Self::none();
        for batch in batches {
            chain.push(batch)?;
        }
        Ok(chain)
    }

    /// Adds a batch at the end.
    ///
    /// # Errors
    ///
    /// The batch does not follow; the chain stays as it was.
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

    /// Whether `take` accepts the batches, in order and up to the first that it does not.
    #[inline]
    pub(crate) fn all_taken(self, mut take: impl FnMut(Batch<T>) -> bool) -> bool {
        self.head.is_none_or(&mut take)
            && self.tail.is_none_or(|tail| tail.into_iter().all(&mut take))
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

    /// How many entries it holds.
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

    /// Whether it holds none.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.head.is_none()
    }
}

// A copy shares the commands, which need not be cloned.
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
        commands: Option<Vec<T>>,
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
                Some(commands) => Self::commands(term, first, commands).ok_or_else(bad),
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
