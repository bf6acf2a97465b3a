//! Durability tracking: which prefix of the in-memory log is on disk, and in which records.
//!
//! Writes are asynchronous, so a truncation can overtake a pending write. Its late acknowledgement
//! must not count for the entries that replaced the truncated ones. A truncation therefore also
//! shortens every pending write.

use alloc::collections::VecDeque;

use transport::Token;

use crate::Index;

/// The maximum number of pending writes. At the limit a leader stops appending, and a follower
/// merges further writes into the last one, which delays their acknowledgement.
const PENDING_MAX: usize = 1_024;
/// The distance between marks (the samples in the [`Marks`] index), in entries. A checkpoint
/// retains at most this many obsolete entries.
const MARK_EVERY: u64 = 1_024;
/// The distance between marks in records, which bounds the retained bytes if entries are large.
const MARK_EVERY_RECORDS: u64 = 16;

/// Tracks the durable index and the pending writes.
///
/// Invariant: the tokens (record sequence numbers) of the pending writes increase, and neither the
/// writes nor `index` extend past the end of the log.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Durability {
    index: Index,
    pending: VecDeque<PendingWrite>,
    /// The total size of the pending writes.
    unwritten_bytes: usize,
    marks: Marks,
    /// The checkpoint of a log rewrite, until it is durable.
    pub(super) rewrite: Option<Token>,
}

/// A pending write: once `token` is durable, the log is durable up to `last`.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct PendingWrite {
    token: Token,
    last: Index,
    bytes: usize,
}

impl Durability {
    /// The state after recovery, when the whole log is durable.
    pub(super) const fn recovered(last: Index, marks: Marks) -> Self {
        Self { index: last, pending: VecDeque::new(), unwritten_bytes: 0, marks, rewrite: None }
    }

    pub(super) const fn index(&self) -> Index {
        self.index
    }

    /// Notes that the record `token` appends the entries `first..=last`.
    pub(super) fn appended(&mut self, token: Token, first: Index, last: Index, bytes: usize) {
        self.marks.appended(token, first);
        self.push_pending(token, last, bytes);
    }

    /// Notes that a snapshot replaces the whole log. Only entries up to `committed` are known to be
    /// in it.
    pub(super) fn on_log_reset(&mut self, committed: Index) {
        self.truncated(committed);
        self.marks = Marks::default();
    }

    /// Notes that the record `token` completes a snapshot whose last included index is `last`.
    pub(super) fn replaced(&mut self, token: Token, last: Index) {
        self.push_pending(token, last, 0);
    }

    fn push_pending(&mut self, token: Token, last: Index, bytes: usize) {
        self.unwritten_bytes = self.unwritten_bytes.saturating_add(bytes);
        if self.pending.len() < PENDING_MAX {
            self.pending.push_back(PendingWrite { token, last, bytes });
        } else if let Some(newest) = self.pending.back_mut() {
            let bytes = newest.bytes.saturating_add(bytes);
            *newest = PendingWrite { token, last, bytes };
        }
    }

    /// Notes that the log was truncated after `last`.
    pub(super) fn truncated(&mut self, last: Index) {
        self.index = self.index.min(last);
        for write in &mut self.pending {
            write.last = write.last.min(last);
        }
    }

    /// Notes that every record up to `token` is durable.
    #[inline]
    pub(super) fn advance(&mut self, token: Token) {
        self.rewrite.take_if(|checkpoint| *checkpoint <= token);
        while let Some(&write) = self.pending.front()
            && write.token <= token
        {
            self.index = self.index.max(write.last);
            self.unwritten_bytes = self.unwritten_bytes.saturating_sub(write.bytes);
            self.pending.pop_front();
        }
    }

    /// Whether no write is pending.
    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// The bytes of entries that are not on disk yet.
    pub(super) const fn unwritten_bytes(&self) -> usize {
        self.unwritten_bytes
    }

    /// Whether the pending writes are within their limits.
    pub(super) fn has_room(&self, bytes_max: usize) -> bool {
        self.pending.len() < PENDING_MAX && self.unwritten_bytes < bytes_max
    }

    /// A record at or before the one that holds the entry at `index`, or `None` if no record holds
    /// it.
    pub(super) fn first_record(&self, index: Index) -> Option<Token> {
        self.marks.first_record(index)
    }

    /// Notes that the entries from `first` on, which do not exist yet, will follow the record
    /// `token`.
    pub(super) fn expect(&mut self, token: Token, first: Index) {
        self.marks.forget(first);
        self.marks.0.push_back(Mark { first, token });
    }

    /// Notes that all entries were written again, into the records that `marks` describes.
    pub(super) fn rewritten(&mut self, marks: Marks) {
        self.marks = marks;
    }

    /// Drops the marks of compacted entries.
    pub(super) fn compacted(&mut self, index: Index) {
        self.marks.compacted(index);
    }
}

/// A sparse map from log index to record. The marks are sorted by both index and token.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Marks(VecDeque<Mark>);

/// The entries from `first` on are in the records from `token` on.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Mark {
    first: Index,
    token: Token,
}

impl Marks {
    pub(crate) fn appended(&mut self, token: Token, first: Index) {
        // The record replaced everything from `first` on.
        let is_replacing = self.forget(first);
        let is_far = self.0.back().is_none_or(|mark| {
            first.0 - mark.first.0 >= MARK_EVERY
                || token.0.saturating_sub(mark.token.0) >= MARK_EVERY_RECORDS
        });

        // A dropped mark needs a successor, or a later checkpoint would refer to deleted records.
        if is_replacing || is_far {
            self.0.push_back(Mark { first, token });
        }
    }

    /// Drops the marks from `first` on. Returns whether there were any.
    fn forget(&mut self, first: Index) -> bool {
        let before = self.0.len();
        while self.0.back().is_some_and(|mark| mark.first >= first) {
            self.0.pop_back();
        }
        self.0.len() < before
    }

    fn first_record(&self, index: Index) -> Option<Token> {
        let after = self.0.partition_point(|mark| mark.first <= index);
        let mark = self.0.get(after.checked_sub(1)?)?;
        Some(mark.token)
    }

    fn compacted(&mut self, index: Index) {
        while self.0.get(1).is_some_and(|mark| mark.first <= index) {
            self.0.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn empty() -> Durability {
        Durability::recovered(Index(0), Marks::default())
    }

    #[test]
    fn writes_beyond_pending_limit_are_merged() {
        let mut durability = empty();
        for number in 1..=5_000 {
            assert_eq!(durability.has_room(usize::MAX), number <= 1_024);
            durability.appended(Token(number), Index(number), Index(number), 10);
        }
        assert_eq!(durability.pending.len(), PENDING_MAX);

        durability.advance(Token(4_999));
        assert_eq!(durability.index(), Index(PENDING_MAX as u64 - 1));
        durability.advance(Token(5_000));
        assert_eq!(durability.index(), Index(5_000));
        assert!(durability.is_idle() && durability.unwritten_bytes() == 0);
    }

    #[test]
    fn pending_bytes_are_bounded() {
        let mut durability = empty();
        durability.appended(Token(1), Index(1), Index(1), 60);
        assert!(durability.has_room(100));
        durability.appended(Token(2), Index(2), Index(2), 60);
        assert!(!durability.has_room(100));
        durability.advance(Token(1));
        assert!(durability.has_room(100));
    }

    // etcd `async_storage_writes_append_aba_race`: an acknowledgement of an overwritten append must
    // not count for the entries that replaced it.
    #[test]
    fn late_ack_of_overwritten_append_is_ignored() {
        let mut durability = empty();
        durability.appended(Token(1), Index(1), Index(10), 0);
        durability.truncated(Index(4));
        durability.appended(Token(2), Index(5), Index(7), 0);
        durability.advance(Token(1));
        assert_eq!(durability.index(), Index(4));
        durability.advance(Token(2));
        assert_eq!(durability.index(), Index(7));
    }

    #[test]
    fn first_record_is_recent_and_never_deleted() {
        let mut durability = empty();
        for number in 1..=100 {
            durability.appended(Token(number), Index(number), Index(number), 0);
        }
        assert_eq!(durability.first_record(Index(100)), Some(Token(97)));

        durability.expect(Token(101), Index(101));
        assert_eq!(durability.first_record(Index(101)), Some(Token(101)));
        durability.appended(Token(102), Index(101), Index(103), 0);
        assert_eq!(durability.first_record(Index(102)), Some(Token(102)));
    }

    #[test]
    fn first_record_tracks_truncation_and_compaction() {
        let mut durability = empty();
        assert_eq!(durability.first_record(Index(1)), None);
        for number in 0..4 {
            let first = Index(number * 2_000 + 1);
            durability.appended(Token(number + 1), first, first.plus(1_999), 0);
        }
        assert_eq!(durability.first_record(Index(2_001)), Some(Token(2)));

        // Everything from entry 4,000 on was written again, in record 9.
        durability.truncated(Index(3_999));
        durability.appended(Token(9), Index(4_000), Index(9_000), 0);
        assert_eq!(durability.first_record(Index(3_999)), Some(Token(2)));
        assert_eq!(durability.first_record(Index(9_000)), Some(Token(9)));

        durability.compacted(Index(5_000));
        assert_eq!(durability.first_record(Index(5_001)), Some(Token(9)));
        assert_eq!(durability.first_record(Index(1)), None);
    }
}
