//! A simulated write-ahead log: tracks which records are buffered, durable or lost in a crash.
//!
//! 1. A persisted record is buffered. At most one sync is in progress. It covers the records that
//!    were buffered when it started, and makes them durable when it finishes.
//! 2. A crash preserves every durable record and a prefix of the buffered ones.
//! 3. A durable checkpoint is stored first, followed by the records from its `keep_from` on. Older
//!    records and checkpoints are deleted.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use crate::environment::GateError;
use crate::{Stored, Token};

/// An in-memory write-ahead log for one node, with simulated syncs, crashes and checkpoints.
///
/// ```
/// use transport::environment::Disk;
/// use transport::Token;
///
/// let mut disk = Disk::new();
/// disk.append(Token(1), 'a', None)?;
/// disk.start_sync();
/// disk.append(Token(2), 'b', None)?;
/// disk.append(Token(3), 'c', None)?;
/// assert_eq!(disk.finish_sync(), Token(1));
///
/// disk.crash(1); // loses one of the two that are not durable
/// let survivors: Vec<char> = disk.durable().iter().map(|stored| stored.record).collect();
/// assert_eq!(survivors, ['a', 'b']);
/// # Ok::<(), transport::environment::GateError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Disk<R> {
    durable: Vec<Stored<R>>,
    /// The `keep_from` of the durable checkpoint, which is stored first.
    checkpoint: Option<Token>,
    durable_to: Token,
    buffered: VecDeque<Buffered<R>>,
    sync_to: Option<Token>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Buffered<R> {
    stored: Stored<R>,
    keep_from: Option<Token>,
}

impl<R> Disk<R> {
    /// An empty disk.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            durable: Vec::new(),
            checkpoint: None,
            durable_to: Token::NONE,
            buffered: VecDeque::new(),
            sync_to: None,
        }
    }

    /// Buffers a record. For a checkpoint, `keep_from` is the oldest token that is still needed.
    ///
    /// # Errors
    ///
    /// [`GateError::TokenTaken`] if the token does not exceed the previous one. Nothing is
    /// buffered.
    pub fn append(
        &mut self,
        token: Token,
        record: R,
        keep_from: Option<Token>,
    ) -> Result<(), GateError> {
        let last = self.buffered.back();
        let newest = last.map_or(self.durable_to, |last| last.stored.token);
        if token <= newest {
            return Err(GateError::TokenTaken { token, newest });
        }
        let stored = Stored { token, record };
        self.buffered.push_back(Buffered { stored, keep_from });
        Ok(())
    }

    /// Starts a sync of all buffered records. Returns `false` if there are none, or if a sync is in
    /// progress.
    pub fn start_sync(&mut self) -> bool {
        let Some(last) = self.buffered.back() else {
            return false;
        };
        if self.sync_to.is_some() {
            return false;
        }
        self.sync_to = Some(last.stored.token);
        true
    }

    /// Completes the current sync, and returns the token up to which all records are durable.
    pub fn finish_sync(&mut self) -> Token {
        if let Some(sync_to) = self.sync_to.take() {
            while self.buffered.front().is_some_and(|next| next.stored.token <= sync_to) {
                self.make_next_durable();
            }
        }
        self.durable_to
    }

    /// Makes the oldest buffered record durable and returns it, whether or not a sync is in
    /// progress.
    pub fn sync_next(&mut self) -> Option<&Stored<R>> {
        if self.buffered.is_empty() {
            return None;
        }
        self.make_next_durable();
        // A checkpoint is stored first, any other record last.
        let newest = self.durable.last();
        newest.filter(|stored| stored.token == self.durable_to).or(self.durable.first())
    }

    /// Simulates a crash that loses the last `lost` buffered records.
    pub fn crash(&mut self, lost: usize) {
        self.sync_to = None;
        while self.buffered.len() > lost {
            self.make_next_durable();
        }
        self.buffered.clear();
    }

    /// The number of records that are not durable.
    #[must_use]
    pub fn unsynced(&self) -> usize {
        self.buffered.len()
    }

    /// The token up to which all records are durable.
    #[must_use]
    #[inline]
    pub const fn durable_to(&self) -> Token {
        self.durable_to
    }

    /// Whether any record up to `token` is still buffered. It inspects the buffer, independently of
    /// [`durable_to`](Self::durable_to).
    #[must_use]
    #[inline]
    pub fn has_unsynced_up_to(&self, token: Token) -> bool {
        self.buffered.front().is_some_and(|next| next.stored.token <= token)
    }

    /// The log as [`Recover`](crate::Recover) reads it: the newest durable checkpoint, if there is
    /// one, then the durable records from its `keep_from` on.
    #[must_use]
    pub fn durable(&self) -> &[Stored<R>] {
        &self.durable
    }

    /// The oldest record that the durable checkpoint retains.
    pub(crate) fn keep_from(&self) -> Token {
        self.checkpoint.unwrap_or_default()
    }

    /// Finds a durable record that is still needed, with its `keep_from` if it is the checkpoint.
    pub(crate) fn find(&self, token: Token) -> Option<(&R, Option<Token>)> {
        let (first, rest) = self.durable.split_first()?;
        if first.token == token {
            return Some((&first.record, self.checkpoint));
        }
        let index = rest.binary_search_by_key(&token, |stored| stored.token);
        Some((&rest.get(index.ok()?)?.record, None))
    }

    /// Deletes those `records` that are durable, except the checkpoint, and leaves the later ones in
    /// the set.
    pub(crate) fn discard(&mut self, records: &mut BTreeSet<Token>) {
        if records.first().is_none_or(|first| *first > self.durable_to) {
            return;
        }

        let checkpoint = self.checkpoint.map(|_| self.durable[0].token);
        self.durable.retain(|it| Some(it.token) == checkpoint || !records.contains(&it.token));
        *records = records.split_off(&self.durable_to.next());
    }

    /// Makes the first buffered record durable.
    fn make_next_durable(&mut self) {
        let Some(Buffered { stored, keep_from }) = self.buffered.pop_front() else {
            return;
        };

        self.durable_to = stored.token;
        let Some(keep_from) = keep_from else {
            self.durable.push(stored);
            return;
        };

        // A checkpoint replaces the previous one, and all records before `keep_from`.
        if self.checkpoint.is_some() {
            self.durable.remove(0);
        }
        self.durable.retain(|record| record.token >= keep_from);
        self.durable.insert(0, stored);
        self.checkpoint = Some(keep_from);
    }
}

impl<R> Default for Disk<R> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quickcheck::quickcheck;

    /// The reference model: a log that is never compacted, and the length of its durable prefix.
    #[derive(Default)]
    struct Model {
        log: Vec<(Token, Option<Token>)>,
        durable: usize,
        sync_to: Option<usize>,
    }

    impl Model {
        fn tokens(&self) -> Vec<Token> {
            let durable = &self.log[..self.durable];
            let newest = durable.iter().rev().find_map(|&(token, keep)| Some((token, keep?)));
            let plain = durable.iter().filter(|(_, keep)| keep.is_none()).map(|&(token, _)| token);
            match newest {
                // A record written after the checkpoint is retained, regardless of `keep_from`.
                Some((checkpoint, keep)) => core::iter::once(checkpoint)
                    .chain(plain.filter(|&token| token >= keep || token > checkpoint))
                    .collect(),
                None => plain.collect(),
            }
        }
    }

    quickcheck! {
        fn random_operations_match_reference_model(steps: Vec<(u8, u8)>) -> bool {
            let (mut disk, mut model) = (Disk::new(), Model::default());
            let mut next = Token::NONE;
            for (step, amount) in steps {
                match step % 6 {
                    0 | 1 => {
                        next = next.next();
                        model.log.push((next, None));
                        if disk.append(next, (), None).is_err() {
                            return false;
                        }
                    }
                    2 => {
                        next = next.next();
                        // `keep_from` never decreases.
                        let least = model.log.iter().filter_map(|&(_, keep)| keep).max();
                        let keep = Token(next.0.saturating_sub(u64::from(amount % 8)));
                        let keep = keep.max(least.unwrap_or_default());
                        model.log.push((next, Some(keep)));
                        if disk.append(next, (), Some(keep)).is_err() {
                            return false;
                        }
                    }
                    3 => {
                        let can_start = model.sync_to.is_none() && model.log.len() > model.durable;
                        if disk.start_sync() != can_start {
                            return false;
                        }
                        if can_start {
                            model.sync_to = Some(model.log.len());
                        }
                    }
                    4 => {
                        disk.finish_sync();
                        model.durable = model.sync_to.take().unwrap_or(model.durable);
                    }
                    _ => {
                        let lost = usize::from(amount) % (disk.unsynced() + 1);
                        disk.crash(lost);
                        let kept = model.log.len() - lost;
                        model.log.truncate(kept);
                        model.durable = kept;
                        model.sync_to = None;
                        next = model.log.last().map_or(Token::NONE, |&(token, _)| token);
                    }
                }

                let tokens: Vec<Token> = disk.durable().iter().map(|stored| stored.token).collect();
                let last = model.log[..model.durable].last();
                if tokens != model.tokens()
                    || disk.unsynced() != model.log.len() - model.durable
                    || disk.durable_to() != last.map_or(Token::NONE, |&(token, _)| token)
                {
                    return false;
                }
            }
            true
        }
    }

    #[test]
    fn sync_excludes_later_records() {
        let mut disk = Disk::new();
        assert_eq!(disk.append(Token(1), 'a', None), Ok(()));
        assert!(disk.start_sync());
        assert_eq!(disk.append(Token(2), 'b', None), Ok(()));
        assert!(!disk.start_sync());
        assert_eq!(disk.finish_sync(), Token(1));
        assert!(disk.has_unsynced_up_to(Token(2)) && !disk.has_unsynced_up_to(Token(1)));
        assert!(disk.start_sync());
        assert_eq!(disk.finish_sync(), Token(2));
    }

    #[test]
    fn tokens_must_increase_but_may_skip() {
        let mut disk = Disk::new();
        assert_eq!(disk.append(Token(3), 'a', None), Ok(()));
        assert_eq!(disk.append(Token(9), 'b', None), Ok(()));
        let newest = Token(9);
        for token in [Token(9), Token(8)] {
            let taken = GateError::TokenTaken { token, newest };
            assert_eq!(disk.append(token, 'c', None), Err(taken));
        }
        assert_eq!(disk.unsynced(), 2);
    }

    #[test]
    fn sync_next_returns_each_record() {
        let mut disk = Disk::new();
        for (token, keep_from) in [(1, None), (2, None), (3, Some(Token(2))), (4, None)] {
            assert_eq!(disk.append(Token(token), (), keep_from), Ok(()));
        }
        for token in 1..=4 {
            assert_eq!(disk.sync_next().map(|stored| stored.token), Some(Token(token)));
        }
        assert_eq!(disk.sync_next(), None);
        let tokens: Vec<u64> = disk.durable().iter().map(|stored| stored.token.0).collect();
        assert_eq!(tokens, [3, 2, 4]);
    }
}
