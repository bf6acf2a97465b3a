//! Epochs: detect a peer whose log was rolled back, even if the log has since regained its length.
//!
//! Tokens (record sequence numbers) alone cannot show this, because a rolled-back node reuses them
//! for different records. Each start of a node therefore begins an *epoch* with a random ID, which
//! is persisted before the epoch's first record. A token and its epoch identify a record and all
//! its predecessors, like an index and a term in Raft.
//!
//! | role | stores | at each handshake |
//! |---|---|---|
//! | a node | the token after which each of its epochs began | reports its newest epochs, and the one that the peer has requested |
//! | its peer | a [`Mark`]: the newest token received from the node, with its epoch | checks that the report assigns the same epoch to that token |
//!
//! An epoch without records is dropped at the next start, so a complete copy of a data directory
//! passes the check.
//!
//! A rollback goes unnoticed once the log has regained its length within the same epoch. That
//! happens if a virtual machine resumes with its memory, if a node starts on a full disk, or after
//! [`EPOCHS_MAX`] further epochs. Link versions 2 to 4 compare only tokens, and version 1 nothing.

use serde::{Deserialize, Serialize};
use transport::Token;

/// The epoch of records written by an earlier release, and of marks received over an older link
/// version.
const NONE: u64 = 0;
/// The epoch into which the oldest epochs are merged. It matches any epoch.
const MERGED: u64 = u64::MAX;
/// At up to 18 bytes each, this many epochs fit into the `identity` file along with the peers.
const EPOCHS_MAX: usize = 32_768;
/// The number of recent epochs in a report. Five spans fit into a handshake frame.
const RECENT_EPOCHS: usize = 4;

/// The epochs of this node, oldest first: the ID of each, and the token after which it began.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Epochs(Vec<(u64, u64)>);

/// The newest durable record that a peer is known to have had.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Mark {
    pub(super) token: u64,
    pub(super) epoch: u64,
}

/// The subset of its epochs that a node reports to a peer.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Report(Vec<Span>);

/// The tokens above `after`, up to `last`, belong to this epoch.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Span {
    epoch: u64,
    after: u64,
    last: u64,
}

impl Epochs {
    /// Begins an epoch after the token `newest`.
    pub(super) fn begin(&mut self, random: u64, newest: u64) {
        if self.0.is_empty() {
            self.0.push((NONE, 0));
        }
        self.0.retain(|&(_, after)| after < newest);
        if self.0.len() >= EPOCHS_MAX {
            self.0.splice(..2, [(MERGED, 0)]);
        }
        self.0.push((random.clamp(NONE + 1, MERGED - 1), newest));
    }

    /// The token up to which the log was durable when the newest epoch began.
    pub(super) fn durable(&self) -> Token {
        Token(self.0.last().map_or(0, |&(_, after)| after))
    }

    /// Reports the newest epochs, and the epoch of the token `requested`.
    pub(super) fn report(&self, requested: u64) -> Report {
        let span = |index: usize| Span {
            epoch: self.0[index].0,
            after: self.0[index].1,
            last: self.0.get(index + 1).map_or(u64::MAX, |&(_, after)| after),
        };
        if self.0.is_empty() {
            return Report(vec![Span { epoch: NONE, after: 0, last: u64::MAX }]);
        }

        let recent = self.0.len().saturating_sub(RECENT_EPOCHS);
        let requested = self.0.partition_point(|&(_, after)| after < requested).checked_sub(1);
        let older = requested.filter(|&index| index < recent);
        let spans: Vec<_> = older.into_iter().chain(recent..self.0.len()).map(span).collect();
        debug_assert!(spans.len() <= RECENT_EPOCHS + 1, "a report fits into a handshake frame");
        Report(spans)
    }
}

impl Report {
    /// Pairs a token in the node's current log with its epoch.
    pub(super) fn mark(&self, token: u64) -> Mark {
        Mark { token, epoch: self.epoch_of(token).filter(|&epoch| epoch != MERGED).unwrap_or(NONE) }
    }

    /// Whether the node has a different record at the token of `mark`, or `None` if the report does
    /// not cover that token.
    pub(super) fn contradicts(&self, mark: Mark) -> Option<bool> {
        if mark.epoch == NONE {
            return Some(false);
        }
        self.epoch_of(mark.token).map(|epoch| epoch != mark.epoch && epoch != MERGED)
    }

    fn epoch_of(&self, token: u64) -> Option<u64> {
        let span = self.0.iter().find(|span| span.after < token && token <= span.last);
        span.map(|span| span.epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn started(starts: &[(u64, u64)]) -> Epochs {
        let mut epochs = Epochs::default();
        starts.iter().for_each(|&(random, newest)| epochs.begin(random, newest));
        epochs
    }

    #[test]
    fn rewritten_token_has_different_epoch() {
        let mark = started(&[(7, 0), (8, 10)]).report(0).mark(15);
        let contradicts = |starts: &[(u64, u64)]| started(starts).report(15).contradicts(mark);
        assert_eq!(contradicts(&[(7, 0), (8, 10), (9, 15)]), Some(false), "a restart");
        assert_eq!(contradicts(&[(7, 0), (9, 10)]), Some(true), "a copy of the stopped node");
        assert_eq!(
            contradicts(&[(7, 0), (8, 10), (9, 14)]),
            Some(true),
            "a copy of the running one"
        );
        assert_eq!(contradicts(&[(9, 20)]), Some(true), "a copy that an earlier release continued");
    }

    #[test]
    fn empty_epoch_is_dropped_at_restart() {
        let mark = started(&[(7, 0), (8, 10)]).report(0).mark(10);
        assert_eq!(started(&[(7, 0), (9, 10)]).report(0).contradicts(mark), Some(false));
        assert_eq!(started(&[(7, 0), (8, 10), (9, 10)]), started(&[(7, 0), (9, 10)]));
    }

    #[test]
    fn old_epoch_is_reported_until_merged() {
        let mut epochs = started(&[(7, 0)]);
        let mark = epochs.report(0).mark(1);
        let other = Mark { epoch: 8, ..mark };

        (1..100).for_each(|start| epochs.begin(100 + start, start));
        assert_eq!(epochs.report(0).contradicts(mark), None);
        assert_eq!(epochs.report(1).contradicts(mark), Some(false));
        assert_eq!(epochs.report(1).contradicts(other), Some(true));

        epochs.0.extend((100..EPOCHS_MAX as u64).map(|start| (100 + start, start)));
        epochs.begin(9, 1 << 20);
        assert_eq!(epochs.0.len(), EPOCHS_MAX);
        assert_eq!(epochs.report(1).contradicts(other), Some(false));
    }
}
