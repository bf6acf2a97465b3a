//! The in-memory log: contiguous batches with non-decreasing terms.
//!
//! It starts at index 1, or after the last compacted entry. It stores batches, not entries, so a
//! lookup searches fewer elements.

use alloc::vec::Vec;

use crate::batch::MESSAGE_BYTES;
use crate::parts::Entries;
use crate::{Batch, Command, Index, Position, Term};

/// The size of a batch without its commands, on a 64-bit target. It is a constant, so that a node
/// retains the same entries on every platform.
const BATCH_MEMORY_BYTES: usize = 48;

/// The replicated log in memory. A lookup by index costs O(log batches); the last position costs
/// O(1).
///
/// [`Raft::log`](crate::Raft::log) returns it for inspection. Its entries may be uncommitted, so an
/// application applies those of [`Event::Committed`](crate::Event::Committed) instead.
///
/// ```
/// use raft_core::transport::NodeId;
/// use raft_core::transport::cluster::Cluster;
/// use raft_core::{Config, Index, Raft, Term};
/// let id = NodeId(1);
/// let config = Config::new(id, [id])?;
/// let mut cluster = Cluster::<Raft<u64>>::new([id], |_| config.clone()).start()?;
/// cluster.wake(id)?;
/// cluster.settle()?;
///
/// // The leader begins its term with one entry.
/// let log = cluster.running(id)?.log();
/// assert_eq!(log.last().index, Index(1));
/// assert_eq!(log.term_at(Index(1)), Some(Term(1)));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Eq, Hash, PartialEq)]
pub struct Log<T> {
    /// The last compacted entry; index 0 and term 0 before any compaction.
    base: Position,
    /// The last entry, or `base`. Cached, because every step reads it several times.
    last: Position,
    batches: Vec<Batch<T>>,
}

impl<T> Log<T> {
    /// Creates an empty log.
    #[must_use]
    pub const fn new() -> Self {
        Self::after(Position { term: Term(0), index: Index(0) })
    }

    /// Creates an empty log that starts after `base`.
    #[must_use]
    pub const fn after(base: Position) -> Self {
        Self { base, last: base, batches: Vec::new() }
    }

    /// The position just before the first entry: the last compacted entry, or index 0.
    #[must_use]
    pub const fn base(&self) -> Position {
        self.base
    }

    /// The position of the last entry; the [`base`](Self::base) when there is none.
    #[must_use]
    pub const fn last(&self) -> Position {
        self.last
    }

    /// The batches in order.
    #[must_use]
    pub fn batches(&self) -> &[Batch<T>] {
        &self.batches
    }

    /// The term of the entry at `index`.
    ///
    /// Index 0 has term 0. Returns `None` past the end, and for compacted entries other than the
    /// [`base`](Self::base).
    #[must_use]
    #[inline]
    pub fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.last.index {
            return Some(self.last.term);
        }
        self.older_term_at(index)
    }

    fn older_term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        if index == Index(0) {
            return Some(Term(0));
        }
        self.find(index).map(Batch::term)
    }

    /// The command at `index`: `None` outside the log, and `Some(None)` for an entry without a
    /// command.
    #[must_use]
    pub fn command(&self, index: Index) -> Option<Option<&T>> {
        self.find(index).map(|batch| batch.command(index))
    }

    /// The greatest index, at most `limit`, whose term is at most `term`. Index 0 always qualifies.
    /// O(log batches).
    ///
    /// ```
    /// use raft_core::{Batch, Index, Log, Term};
    /// let mut log = Log::new();
    /// log.append(Batch::commands(Term(1), Index(1), [7_u64, 8]).unwrap());
    /// log.append(Batch::blank(Term(4), Index(3)));
    /// assert_eq!(log.last_index_at_most(Term(3), Index(9)), Index(2));
    /// assert_eq!(log.last_index_at_most(Term(4), Index(1)), Index(1));
    /// ```
    #[doc(hidden)]
    #[must_use]
    pub fn last_index_at_most(&self, term: Term, limit: Index) -> Index {
        let low_terms = self.batches.partition_point(|batch| batch.term() <= term);
        let end = low_terms.checked_sub(1).and_then(|last| self.batches.get(last)).map(Batch::last);
        // Terms never decrease, so if no batch qualifies, only the base can.
        let base = (self.base.term <= term).then_some(self.base.index);
        end.or(base).unwrap_or_default().min(limit)
    }

    /// Maps each batch through `replace`, which must preserve its entries.
    pub(crate) fn replace_batches(&mut self, replace: impl Fn(Batch<T>) -> Batch<T>) {
        for batch in &mut self.batches {
            *batch = replace(batch.clone());
        }
    }

    /// The batch that contains `index`.
    #[inline]
    pub(crate) fn find(&self, index: Index) -> Option<&Batch<T>> {
        // Nearly every lookup is near the end.
        if let Some(last) = self.batches.last()
            && index >= last.first()
        {
            return (index <= last.last()).then_some(last);
        }
        self.batches.get(self.slot(index)?)
    }

    /// The offset in `batches` of the batch that contains `index`.
    #[inline]
    fn slot(&self, index: Index) -> Option<usize> {
        // Nearly every lookup is in one of the last two batches.
        let last = self.batches.len().checked_sub(1)?;
        let begins = |slot: &usize| self.batches.get(*slot).is_some_and(|it| it.first() <= index);
        let near = [Some(last), last.checked_sub(1)].into_iter().flatten().find(begins);
        near.or_else(|| self.search_from_end(index))
    }

    /// Exponential search from the end: the first probes hit the cache, and an old index still
    /// costs O(log batches).
    #[cold]
    fn search_from_end(&self, index: Index) -> Option<usize> {
        let mut end = self.batches.len();
        let mut width = 1_usize;
        loop {
            let start = end.saturating_sub(width);
            let window = self.batches.get(start..end)?;
            let reached = window.first().is_some_and(|batch| batch.first() <= index);
            if reached || start == 0 {
                let inside = window.partition_point(|batch| batch.first() <= index);
                return start.checked_add(inside)?.checked_sub(1);
            }

            end = start;
            width = width.saturating_mul(2);
        }
    }
}

impl<T: Command> Log<T> {
    /// Appends a batch. Returns `false` and changes nothing if the batch does not start right after
    /// the last entry, or has a lower term.
    #[inline]
    #[doc(hidden)]
    pub fn append(&mut self, batch: Batch<T>) -> bool {
        let last = self.last;
        let follows = batch.first() == last.index.next() && batch.term() >= last.term;
        if follows {
            self.last = batch.end();
            // `push` is not inlined here, and would copy the batch through the stack.
            self.batches.extend([batch]);
        }
        follows
    }

    /// Deletes the entry at `from` and all that follow it.
    #[doc(hidden)]
    pub fn truncate(&mut self, from: Index) {
        // `from` may lie inside a batch, whose earlier entries must survive.
        let keep = self.batches.partition_point(|batch| batch.last() < from);
        let cut =
            self.batches.get(keep).and_then(|batch| batch.slice(batch.first(), from.previous()));

        self.batches.truncate(keep);
        // Truncating at index 0 or 1 leaves nothing of the first batch.
        if from > Index(1) {
            self.batches.extend(cut);
        }
        self.last = self.batches.last().map_or(self.base, Batch::end);
    }

    /// Discards the entries up to and including `to`, which becomes the [`base`](Self::base). An
    /// index outside the log has no effect.
    ///
    /// ```
    /// use raft_core::{Batch, Index, Log, Term};
    /// let mut log = Log::new();
    /// log.append(Batch::commands(Term(1), Index(1), [7_u64, 8, 9]).unwrap());
    /// log.compact(Index(2));
    /// assert_eq!((log.base().index, log.last().index), (Index(2), Index(3)));
    /// assert_eq!((log.term_at(Index(1)), log.term_at(Index(2))), (None, Some(Term(1))));
    /// assert_eq!(log.command(Index(3)), Some(Some(&9)));
    /// ```
    #[doc(hidden)]
    pub fn compact(&mut self, to: Index) {
        let Some(term) = self.term_at(to).filter(|_| to > self.base.index) else {
            return;
        };

        let gone = self.batches.partition_point(|batch| batch.last() <= to);
        self.batches.drain(..gone);
        if let Some(first) = self.batches.first_mut()
            && let Some(rest) = first.slice(to.next(), first.last())
        {
            *first = rest;
        }

        // The term of the last compacted entry is kept for the consistency check of the entry that
        // follows it (§7).
        self.base = Position { term, index: to };
        self.last = self.batches.last().map_or(self.base, Batch::end);
    }

    /// The index just before the longest run of batches that ends at `to` and fits into `bytes_max`
    /// bytes of memory.
    pub(crate) fn retention_start(&self, to: Index, bytes_max: usize) -> Index {
        let end = self.batches.partition_point(|batch| batch.first() <= to);
        let mut bytes_left = bytes_max;
        let mut start = to;
        for batch in self.batches.iter().take(end).rev() {
            let bytes = batch.weight_bytes().saturating_add(BATCH_MEMORY_BYTES);
            let Some(left) = bytes_left.checked_sub(bytes) else {
                break;
            };
            bytes_left = left;
            start = batch.first().previous();
        }
        start.min(to)
    }

    /// The weight of the retained entries after `previous`, up to `last`.
    pub(crate) fn weight_after(&self, previous: Index, last: Index) -> usize {
        if previous >= last {
            return 0;
        }
        let weights = self.range(previous.next(), last).map(|batch| batch.weight_bytes());
        weights.fold(0, usize::saturating_add)
    }

    /// The entries in `from..=to`, batch by batch.
    pub fn range(&self, from: Index, to: Index) -> impl Iterator<Item = Batch<T>> + '_ {
        let start = self.slot(from).unwrap_or(0);
        self.batches
            .get(start..)
            .unwrap_or_default()
            .iter()
            .take_while(move |batch| batch.first() <= to)
            .filter_map(move |batch| batch.slice(from, to))
    }

    /// Returns the entries for one AppendEntries request that starts at `from`.
    ///
    /// The result respects both limits, but has at least one entry if the log has any from there.
    /// Commands are shared, not copied.
    ///
    /// ```
    /// use raft_core::{Batch, Index, Log, Term};
    /// let mut log = Log::new();
    /// log.append(Batch::commands(Term(1), Index(1), [7_u64, 8, 9]).unwrap());
    /// log.append(Batch::blank(Term(2), Index(4)));
    /// assert_eq!(log.chain_from(Index(2), 100, 100).len(), 3);
    /// assert_eq!(log.chain_from(Index(2), 100, 8).len(), 1, "at least one");
    /// assert!(log.chain_from(Index(5), 100, 100).is_empty());
    /// ```
    #[doc(hidden)]
    #[must_use]
    pub fn chain_from(&self, from: Index, entries_max: usize, bytes_max: usize) -> Entries<T> {
        self.chain_between(from, self.last().index, entries_max, bytes_max, |slice| slice)
    }

    /// Like [`chain_from`](Self::chain_from), but stops at index `to`. The weight (size in bytes)
    /// of a sliced batch is only an estimate, so `weigh` is called to correct it.
    pub(crate) fn chain_between(
        &self,
        from: Index,
        to: Index,
        entries_max: usize,
        bytes_max: usize,
        weigh: impl Fn(Batch<T>) -> Batch<T>,
    ) -> Entries<T> {
        let mut chain = Entries::none();
        let mut entries_left = entries_max;
        let mut bytes_left = bytes_max.saturating_sub(MESSAGE_BYTES);

        for batch in self.range(from, to) {
            let length = batch.len();
            let mut piece = batch.into_fitting(entries_left, bytes_left);
            if piece.is_slice() {
                piece = weigh(piece);
            }

            // The slice was sized from estimates, and may be too large. A later slice can wait for
            // the next request, but the first one must shrink until it fits.
            while chain.is_empty() && piece.len() > 1 && piece.message_bytes() > bytes_left {
                piece = weigh(piece.beginning(piece.len() / 2, usize::MAX));
            }
            let whole = piece.len() == length;

            // The first entry is sent even if it is too large, or the follower would never get past
            // it.
            let bytes = piece.message_bytes();
            let fits = piece.len() <= entries_left && bytes <= bytes_left;
            if !chain.is_empty() && !fits {
                break;
            }

            entries_left = entries_left.saturating_sub(piece.len());
            bytes_left = bytes_left.saturating_sub(bytes);
            // A range of a log is contiguous by construction.
            if chain.push(piece).is_err() || !whole || entries_left == 0 {
                break;
            }
        }
        chain
    }
}

// Not derived: a clone shares the commands, so `T` need not be `Clone`.
impl<T> Clone for Log<T> {
    fn clone(&self) -> Self {
        Self { base: self.base, last: self.last, batches: self.batches.clone() }
    }
}

impl<T> Default for Log<T> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_is_independent_of_pointer_width() {
        let mut log = Log::<u64>::new();
        for index in 1..=100 {
            assert!(log.append(Batch::blank(Term(1), Index(index))));
        }
        assert_eq!(log.retention_start(Index(100), 960), Index(80));
    }

    #[test]
    fn term_at_handles_uneven_batch_sizes() {
        let mut log = Log::<u64>::new();
        let (mut first, mut terms) = (1, std::vec![0]);
        for length in [1, 3, 1, 7, 2, 1, 1, 5, 64, 1, 2] {
            let term = Term(first);
            let batch = Batch::commands(term, Index(first), 0..length);
            assert!(batch.is_some_and(|batch| log.append(batch)));
            terms.extend((0..length).map(|_| term.0));
            first += length;
        }

        for (index, &term) in (0..).zip(&terms) {
            assert_eq!(log.term_at(Index(index)), Some(Term(term)), "at {index}");
        }
        assert_eq!(log.term_at(Index(first)), None);
        assert_eq!(log.term_at(Index(u64::MAX)), None);
    }
}
