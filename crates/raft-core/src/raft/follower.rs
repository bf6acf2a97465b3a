//! Following: storing what the leader appends. §5.3, figure 2 "AppendEntries RPC".
//!
//! | an append | is answered | with |
//! |---|---|---|
//! | stores something new | once that is durable | its last index |
//! | stores nothing, a heartbeat for one | at once | the same, but at most what is durable |
//! | does not fit | at once | a hint |
//!
//! So a slow disk costs a healthy leader neither its office nor its reads.

use alloc::boxed::Box;

use transport::{Context, NodeId, weakness};

use super::loan::Loan;
use super::{Raft, RoleState};
use crate::message::LOAN;
use crate::{Batch, Command, Entries, Index, Members, Message, Position, Record, Term, Verdict};

/// The new part of an append.
pub(super) enum Addition<T> {
    Entries(Entries<T>),
    /// One entry of this term, which names members.
    Members(Term, Box<Members>),
}

impl<T> Addition<T> {
    /// The first and the last position, if it follows `previous`.
    pub(super) fn span(&self, previous: Position) -> Option<(Position, Position)> {
        match self {
            Self::Entries(entries) => Some((entries.start()?, entries.end()?)),
            Self::Members(term, _) => {
                let index = previous.index.next();
                let position = Position { term: *term, index };
                Some((position, position))
            }
        }
    }
}

impl<T: Command> Raft<T> {
    #[expect(clippy::too_many_arguments, reason = "the fields of one message")]
    pub(super) fn on_append(
        &mut self,
        from: NodeId,
        term: Term,
        previous: Position,
        addition: Addition<T>,
        commit: Index,
        round: u64,
        cx: &mut Context<'_, Self>,
    ) {
        if round == LOAN {
            return self.borrow(from, term, previous, addition, cx);
        }
        if term < self.term {
            // A deposed leader learns the newer term from the answer, and steps down.
            return self.answer_at_once(from, round, self.conflict(previous), cx);
        }
        let span = addition.span(previous);
        if matches!(self.role, RoleState::Leader(_)) || !is_well_formed(term, previous, span) {
            return self.ignore();
        }
        let changes_marks = self.leader() != Some(from) && !cx.step_limit().is_zero();
        self.follow(from, cx);
        if !self.follows(previous) {
            if previous.index <= self.commit {
                return self.ignore();
            }
            return self.answer_at_once(from, round, self.conflict(previous), cx);
        }
        let matched = span.map_or(previous.index, |(_, end)| end.index);
        let token = cx.last_token();
        if !self.add(previous, addition, cx) {
            return self.ignore();
        }
        let matched_or_held =
            if weakness("commit-beyond-what-matches") { self.log.last().index } else { matched };
        let commit = commit.min(matched_or_held);
        if commit > self.commit && changes_marks {
            // The next step hands the entries over, when the keepalive for this leader is in force.
            self.commit = commit;
        } else if commit > self.commit {
            self.commit_to(commit, cx);
        }
        if cx.last_token() > token {
            self.answer(from, round, Verdict::Matched { index: matched }, cx);
        } else {
            let index = matched.min(self.durability.index());
            self.answer_at_once(from, round, Verdict::Matched { index }, cx);
        }
    }

    /// Accepts `from` as the leader of this term.
    pub(super) fn follow(&mut self, from: NodeId, cx: &mut Context<'_, Self>) {
        if self.leader() != Some(from) {
            let known = (self.term, self.leader());
            self.role = RoleState::Follower { leader: Some(from) };
            self.loan = Loan::Unwanted;
            self.announce_leader(known, cx);
        }
        self.leader_heard = Some(cx.now());
        self.bound_from = Some(cx.now());
        self.reset_election(cx);
        self.check_question(cx);
    }

    /// Whether entries after `previous` join this log.
    pub(super) fn follows(&self, previous: Position) -> bool {
        // Below the base everything is committed, and so equal.
        let is_compacted = previous.index < self.log.base().index;
        is_compacted || self.log.term_at(previous.index) == Some(previous.term)
    }

    /// The first entry after `previous` that this log does not have yet.
    pub(super) fn first_new(&self, previous: Position, addition: &Addition<T>) -> Option<Index> {
        match addition {
            Addition::Entries(entries) => entries
                .batches()
                .find_map(|it| self.first_difference(it.term(), it.first(), it.last())),
            Addition::Members(term, _) => {
                let index = previous.index.next();
                self.first_difference(*term, index, index)
            }
        }
    }

    /// Stores what follows `previous`.
    pub(super) fn add(
        &mut self,
        previous: Position,
        addition: Addition<T>,
        cx: &mut Context<'_, Self>,
    ) -> bool {
        match addition {
            Addition::Entries(entries) => self.store(entries, cx),
            Addition::Members(term, members) => {
                let index = previous.index.next();
                self.store_change(Position { term, index }, *members, cx)
            }
        }
    }

    /// Stores the entries this log does not have yet. It truncates only where an entry conflicts:
    /// a late, shorter append must not erase what came after it. `false`: the entries contradict a
    /// committed one, which no correct leader sends; nothing is stored.
    fn store(&mut self, entries: Entries<T>, cx: &mut Context<'_, Self>) -> bool {
        entries.all_taken(|batch| {
            let Some(from) = self.first_difference(batch.term(), batch.first(), batch.last())
            else {
                return true;
            };
            if from <= self.commit {
                return false;
            }
            // An append from before a snapshot may claim an entry after it with an older term.
            let previous = self.log.term_at(from.previous());
            if previous.is_none_or(|term| term > batch.term()) {
                return false;
            }
            if let Some(fresh) = batch.into_end(from) {
                self.truncate(from);
                self.append_durably(self.scale.weigh(fresh), cx);
            }
            true
        })
    }

    /// As [`store`](Self::store), for an entry that names members.
    fn store_change(
        &mut self,
        position: Position,
        members: Members,
        cx: &mut Context<'_, Self>,
    ) -> bool {
        let Position { term, index } = position;
        if self.first_difference(term, index, index).is_none() {
            return true;
        }
        if index <= self.commit {
            return false;
        }
        self.truncate(index);
        self.store_members(position, members, cx);
        true
    }

    /// Forgets the entries from `from` on, if there are any: they conflict with the leader's.
    fn truncate(&mut self, from: Index) {
        if from <= self.log.last().index {
            self.log.truncate(from);
            self.members.truncate(from);
            self.durability.truncated(from.previous());
        }
    }

    /// Appends a batch to the log in memory and on disk.
    pub(super) fn append_durably(&mut self, batch: Batch<T>, cx: &mut Context<'_, Self>) {
        self.persist_ballot(cx);
        let (first, last, bytes) = (batch.first(), batch.last(), batch.weight_bytes());
        if self.log.append(batch.clone()) {
            self.note_disk(cx);
            let token = cx.persist(Record::Append(batch));
            self.durability.appended(token, first, last, bytes);
        } else {
            self.ignore();
        }
    }

    /// The first index of a batch at which this log holds nothing, or an entry of another term.
    fn first_difference(&self, term: Term, first: Index, last: Index) -> Option<Index> {
        let end = self.log.last().index;
        // Compacted entries are committed, and so equal.
        let first = first.max(self.log.base().index.next());
        if first > last {
            return None;
        }
        if first > end {
            return Some(first);
        }
        // Equal terms at an index mean equal logs up to it (log matching), so a look at the last
        // shared index usually settles the whole batch.
        let shared = last.min(end);
        if self.log.term_at(shared) == Some(term) {
            return (shared < last).then(|| shared.next());
        }
        let mut index = first;
        while index < shared && self.log.term_at(index) == Some(term) {
            index = index.next();
        }
        Some(index)
    }

    fn conflict(&self, previous: Position) -> Verdict {
        Verdict::Conflict { previous: previous.index, hint: self.shared_with(previous) }
    }

    /// The best guess at the last position that a log with `previous` shares with this one. It skips a whole term
    /// per round trip (end of §5.3).
    pub(super) fn shared_with(&self, previous: Position) -> Position {
        let index = self.log.last_index_at_most(previous.term, previous.index);
        Position { term: self.log.term_at(index).unwrap_or_default(), index }
    }

    /// Answers once everything this node has written is durable.
    pub(super) fn answer(
        &mut self,
        to: NodeId,
        round: u64,
        verdict: Verdict,
        cx: &mut Context<'_, Self>,
    ) {
        let term = self.term;
        let message = Message::AppendReply { term, round, verdict };
        self.reply(to, message, cx);
    }

    /// Answers as soon as the term is durable. The answer must claim nothing that is not.
    pub(super) fn answer_at_once(
        &mut self,
        to: NodeId,
        round: u64,
        verdict: Verdict,
        cx: &mut Context<'_, Self>,
    ) {
        let term = self.term;
        let message = Message::AppendReply { term, round, verdict };
        self.persist_ballot(cx);
        cx.send_after(to, message, self.ballot);
    }
}

/// Whether a leader of `term` could have sent this after that position.
pub(super) fn is_well_formed(
    term: Term,
    previous: Position,
    span: Option<(Position, Position)>,
) -> bool {
    let joined = span.is_none_or(|(start, _)| {
        start.index == previous.index.next()
            && start.term >= previous.term
            && previous.index < Index(u64::MAX)
    });
    let past = span.map_or(previous.term, |(_, end)| end.term) <= term;
    joined && past && (previous.index != Index(0) || previous.term == Term(0))
}
