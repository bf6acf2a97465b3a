//! Log rewrite: persists the whole state again, after the storage has lost records.
//!
//! The node holds its snapshot and its entries in memory, so it needs neither a quorum nor the
//! application. It writes the ballot, the chunks, the entries and a checkpoint, in one step. Without
//! a snapshot, a repetition of the ballot serves as the checkpoint.
//!
//! # Invariants
//!
//! - Neither this checkpoint nor a later one refers to a record from before the rewrite.
//! - The term, the vote and the entries do not change, so peers notice nothing.

use alloc::boxed::Box;

use transport::{Context, Token};

use super::Raft;
use super::durability::Marks;
use crate::parts::Checkpoint;
use crate::{Command, Index, Record};

impl<T: Command> Raft<T> {
    /// Persists the whole state again. The storage must not recover a part of these records
    /// together with older ones, because a repeated entry truncates the log.
    #[doc(hidden)]
    #[cold]
    pub fn rewrite_log(&mut self, cx: &mut Context<'_, Self>) {
        let ballot = Record::Ballot { term: self.term, vote: self.vote };
        let keep_from = cx.persist(ballot);

        let record = if let Some(snapshot) = self.snapshots.newest.clone() {
            snapshot.persist_chunks(cx);
            let count = snapshot.commands.last().index;
            // A database may still be loading an ordinary snapshot.
            let is_external = self.config.has_external_snapshots() && count == Index(0);
            Record::Checkpoint(Box::new(Checkpoint {
                position: snapshot.position,
                members: snapshot.members.clone(),
                commands: if is_external { Checkpoint::EXTERNAL } else { count },
                term: self.term,
                vote: self.vote,
                log_from: self.rewrite_entries(snapshot.position.index.next(), cx),
            }))
        } else {
            self.rewrite_entries(Index(1), cx);
            Record::Ballot { term: self.term, vote: self.vote }
        };

        cx.checkpoint(record, keep_from);
        self.snapshots.rewrite_partial(cx);
    }

    /// Persists the entries from `first` on, and returns the token at which they begin.
    fn rewrite_entries(&mut self, first: Index, cx: &mut Context<'_, Self>) -> Token {
        let log_from = cx.last_token().next();
        let mut marks = Marks::default();
        marks.appended(log_from, first);

        for batch in self.log.range(first, self.log.last().index) {
            let index = batch.first();
            let record = match self.members.changes(index, index).next() {
                Some((_, members)) => {
                    Record::Members { position: batch.end(), members: Box::new(members.clone()) }
                }
                None => Record::Append(batch),
            };
            marks.appended(cx.persist(record), index);
        }

        self.durability.rewritten(marks);
        log_from
    }
}
