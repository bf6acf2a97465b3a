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
//! - A leader yields during its rewrite only to followers that can still write. The same clean-up
//!   may have hit them all, and a node cannot vote while its own rewrite waits for space.

use alloc::boxed::Box;

use transport::{Context, Token};

use super::durability::Marks;
use super::leader::Leadership;
use super::{Raft, RoleState};
use crate::parts::Checkpoint;
use crate::{Batch, Command, Index, Record};

impl<T: Command> Raft<T> {
    /// Persists the whole state again, in response to [`Context::take_rewrite_request`]: the
    /// storage has lost records that this node still has in memory.
    ///
    /// The storage must not recover a part of these records together with older ones, because a
    /// repeated entry truncates the log.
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
            self.rewrite_founding(cx);
            self.rewrite_entries(Index(1), cx);
            Record::Ballot { term: self.term, vote: self.vote }
        };

        cx.checkpoint(record, keep_from);
        self.durability.rewrite = Some(cx.last_token());
        self.snapshots.rewrite_partial(cx);

        if let RoleState::Leader(leadership) = &mut self.role {
            leadership.write_check = None;
        }
    }

    /// Whether a [rewrite](Self::rewrite_log) is not durable yet. Until it is, no later record is.
    #[must_use]
    pub const fn is_rewriting_log(&self) -> bool {
        self.durability.rewrite.is_some()
    }

    /// Whether the followers have committed the no-op entry that the first call appends. An older
    /// commit proves nothing, because their rewrites may have begun later than this leader's.
    #[cold]
    pub(super) fn confirm_followers_write(&mut self, cx: &mut Context<'_, Self>) -> bool {
        if let RoleState::Leader(Leadership { write_check: Some(index), .. }) = self.role {
            return index <= self.commit;
        }

        let index = self.append_no_op(cx);
        if let RoleState::Leader(leadership) = &mut self.role {
            leadership.write_check = index;
        }
        false
    }

    /// Replicates a no-op entry, whose acknowledgements show which followers can write. Returns its
    /// index, or `None` if this node cannot append now.
    #[cold]
    pub fn append_no_op(&mut self, cx: &mut Context<'_, Self>) -> Option<Index> {
        // The target of a transfer must keep the whole log.
        if !matches!(self.role, RoleState::Leader(Leadership { transfer: None, .. })) {
            return None;
        }

        let index = self.log.last().index.next();
        let is_idle = self.durability.is_idle() || self.has_only_no_ops_pending();
        if let RoleState::Leader(leadership) = &mut self.role {
            leadership.idle_no_op = is_idle.then_some(index);
        }

        self.append_durably(Batch::blank(self.term, index), cx);
        self.replicate(cx);
        Some(index)
    }

    /// Whether [`append_no_op`](Self::append_no_op) has made all entries that wait for the disk.
    pub(super) fn has_only_no_ops_pending(&self) -> bool {
        let last = self.log.last().index;
        matches!(&self.role, RoleState::Leader(leadership) if leadership.idle_no_op == Some(last))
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
