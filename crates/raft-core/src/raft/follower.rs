//! The follower's side of log replication: the AppendEntries receiver (§5.3, figure 2).
//!
//! | request | response is sent | response contains |
//! |---|---|---|
//! | has new entries | when they are durable | the index of its last entry |
//! | has no new entries, such as a heartbeat | immediately | the matched index, capped at the durable index |
//! | fails the consistency check | immediately | a hint for backtracking |
//!
//! Heartbeats do not wait for log writes, so a follower's slow disk neither fails CheckQuorum nor
//! delays reads.

use alloc::boxed::Box;

use transport::{Context, NodeId, weakness};

use super::link_delay::LinkDelay;
use super::{Raft, RoleState};
use crate::parts::{AppendResult, Entries};
use crate::{Batch, Command, Index, Members, Message, Position, Record, Term};

/// The payload of an AppendEntries request.
pub(super) enum Payload<T> {
    Entries(Entries<T>),
    /// One configuration entry, with its term.
    Members(Term, Box<Members>),
}

impl<T> Payload<T> {
    /// The estimated size of the commands.
    pub(super) fn weight_bytes(&self) -> usize {
        match self {
            Self::Entries(entries) => entries.weight_bytes(),
            Self::Members(..) => 0,
        }
    }

    /// The first and last position of the payload, given the `previous` of the request.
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
        payload: Payload<T>,
        commit: Index,
        round: u64,
        cx: &mut Context<'_, Self>,
    ) {
        // Only a lagging node allows for a slow link. Any other detects a dead leader on time.
        // The silence before an append that leaves a gap was a loss.
        let last = self.log.last();
        if last.term == self.term && last.index >= commit {
            self.link_delay = LinkDelay::default();
        } else if previous.index <= last.index {
            self.measure_leader_link(term, payload.weight_bytes(), cx.now());
        }

        if term < self.term {
            return self.reject_stale_leader(from, self.conflict(previous), cx);
        }

        // A term has one leader (§5.2), so a leader never receives a valid request of its own term.
        let span = payload.span(previous);
        if matches!(self.role, RoleState::Leader(_)) || !is_well_formed(term, previous, span) {
            return self.ignore();
        }

        // Even a request that fails the consistency check proves that the leader is alive.
        let changes_keepalives = self.leader() != Some(from) && !cx.step_limit().is_zero();
        self.follow(from, cx);

        // The consistency check is the induction step of Log Matching (§5.3). Every leader has all
        // committed entries, so a conflict with one cannot come from a correct leader.
        if !self.follows(previous) {
            if previous.index <= self.commit {
                return self.ignore();
            }
            return self.respond_now(from, round, self.conflict(previous), cx);
        }

        let matched = span.map_or(previous.index, |(_, end)| end.index);
        let token = cx.last_token();
        if !self.add(previous, payload, cx) {
            return self.ignore();
        }

        // Entries beyond this request may be left over from an older leader, so the leader's commit
        // index does not apply to them (figure 2, AppendEntries, step 5).
        let matched_or_held =
            if weakness("commit-beyond-what-matches") { self.log.last().index } else { matched };
        let commit = commit.min(matched_or_held);
        if commit > self.commit && changes_keepalives {
            // Deliver the entries in the next step, when the keepalive for this leader is
            // registered.
            self.commit = commit;
        } else if commit > self.commit {
            self.commit_to(commit, cx);
        }

        // The leader counts this response towards a commit, so it may acknowledge only durable
        // entries. If there are new entries, wait for their write. Otherwise report the durable
        // prefix immediately.
        if cx.last_token() > token {
            self.respond(from, round, AppendResult::Matched { index: matched }, cx);
        } else {
            let index = matched.min(self.durability.index());
            self.respond_now(from, round, AppendResult::Matched { index }, cx);
        }
    }

    /// Rejects a request of an older term. The response carries the current term, so that the
    /// sender steps down.
    pub(super) fn reject_stale_leader(
        &mut self,
        to: NodeId,
        verdict: AppendResult,
        cx: &mut Context<'_, Self>,
    ) {
        // The sender may lead the current term too, and rounds restart in each term. If the
        // response repeated the old round, it could confirm a read or a lease that began later.
        const NO_ROUND: u64 = 0;
        self.respond_now(to, NO_ROUND, verdict, cx);
    }

    /// Accepts `from` as the leader of this term.
    #[inline]
    pub(super) fn follow(&mut self, from: NodeId, cx: &mut Context<'_, Self>) {
        if self.leader() != Some(from) {
            let known = self.known_leader();
            self.role = RoleState::Follower { leader: Some(from) };
            self.catch_up = None;
            self.announce_leader(known, cx);
        }

        if self.congestion.is_some() {
            self.expire_congestion(cx.now());
        }

        self.leader_contact = Some(cx.now());
        self.leader_acked_at = Some(cx.now());
        self.await_next_message(cx);
        self.check_read_index(cx);
    }

    /// The consistency check: whether this log contains `previous`.
    pub(super) fn follows(&self, previous: Position) -> bool {
        // Compacted entries are committed, so they match.
        let is_compacted = previous.index < self.log.base().index;
        is_compacted || self.log.term_at(previous.index) == Some(previous.term)
    }

    /// The first entry after `previous` that this log does not have yet.
    pub(super) fn first_new(&self, previous: Position, payload: &Payload<T>) -> Option<Index> {
        match payload {
            Payload::Entries(entries) => entries
                .batches()
                .find_map(|it| self.first_difference(it.term(), it.first(), it.last())),
            Payload::Members(term, _) => {
                let index = previous.index.next();
                self.first_difference(*term, index, index)
            }
        }
    }

    /// Stores the payload. Returns `false` if no correct leader could have sent it.
    #[inline(always)]
    pub(super) fn add(
        &mut self,
        previous: Position,
        payload: Payload<T>,
        cx: &mut Context<'_, Self>,
    ) -> bool {
        match payload {
            Payload::Entries(entries) => self.store(entries, cx),
            Payload::Members(term, members) => {
                let index = previous.index.next();
                self.store_change(Position { term, index }, *members, cx)
            }
        }
    }

    /// Appends the entries that are not in the log yet. It truncates only at a conflict, because a
    /// delayed, shorter request must not delete later entries. Returns `false` if the entries
    /// contradict a committed one, which no correct leader sends.
    fn store(&mut self, entries: Entries<T>, cx: &mut Context<'_, Self>) -> bool {
        entries.consume_while(|batch| {
            let Some(from) = self.first_difference(batch.term(), batch.first(), batch.last())
            else {
                return true;
            };
            if from <= self.commit {
                return false;
            }

            // A request older than the snapshot may have a lower term than the snapshot's last
            // entry.
            let previous = self.log.term_at(from.previous());
            if previous.is_none_or(|term| term > batch.term()) {
                return false;
            }

            // The leader's log wins a conflict. The deleted entries cannot be committed, because
            // the leader has all of those (§5.3, §5.4).
            if let Some(fresh) = batch.into_suffix(from) {
                self.truncate(from, cx);
                self.append_durably(self.sizer.weigh(fresh), cx);
            }
            true
        })
    }

    /// Like [`store`](Self::store), for a configuration entry.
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

        self.truncate(index, cx);
        self.store_members(position, members, cx);
        true
    }

    /// Deletes the conflicting entry at `from`, if there is one, and all that follow it. The caller
    /// appends its replacement next.
    fn truncate(&mut self, from: Index, cx: &mut Context<'_, Self>) {
        if from <= self.log.last().index {
            self.warn_if_applied(from, cx);
            self.log.truncate(from);
            // A configuration is in effect only while its entry is in the log.
            self.members.truncate(from);
            self.durability.truncated(from.previous());

            self.persist_ballot(cx);
            self.await_overwrite(cx.last_token().next());
        }
    }

    /// Appends a batch to the log in memory and on disk.
    #[inline(always)]
    pub(super) fn append_durably(&mut self, batch: Batch<T>, cx: &mut Context<'_, Self>) {
        // The term precedes its entries on disk: recovery rejects an entry of a later term.
        self.persist_ballot(cx);

        let first = batch.first();
        let last = batch.last();
        let bytes = batch.weight_bytes();
        if self.log.append(batch.clone()) {
            self.start_disk_timer(cx);
            let token = cx.persist(Record::Append(batch));
            self.durability.appended(token, first, last, bytes);
        } else {
            self.ignore();
        }
    }

    /// The first index of a batch at which this log holds nothing, or an entry of another term.
    #[inline]
    fn first_difference(&self, term: Term, first: Index, last: Index) -> Option<Index> {
        let end = self.log.last().index;
        // Compacted entries are committed, so they match.
        let first = first.max(self.log.base().index.next());
        if first > last {
            return None;
        }
        if first > end {
            return Some(first);
        }

        // By Log Matching, equal terms at the last common index imply that all earlier entries
        // match.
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

    fn conflict(&self, previous: Position) -> AppendResult {
        AppendResult::Conflict { previous: previous.index, hint: self.conflict_hint(previous) }
    }

    /// The last position at which this log may match a log that contains `previous`. Backtracking
    /// with this hint skips a whole term per round trip (end of §5.3).
    pub(super) fn conflict_hint(&self, previous: Position) -> Position {
        let index = self.log.last_index_at_most(previous.term, previous.index);
        // The term of a compacted entry is unknown. Term 0 only makes the sender go further back.
        Position { term: self.log.term_at(index).unwrap_or_default(), index }
    }

    /// Responds once everything that this node has written is durable.
    pub(super) fn respond(
        &mut self,
        to: NodeId,
        round: u64,
        verdict: AppendResult,
        cx: &mut Context<'_, Self>,
    ) {
        let term = self.term;
        let message = Message::AppendReply { term, round, verdict };
        self.reply(to, message, cx);
    }

    /// Responds as soon as the term is durable. The response must acknowledge only durable entries.
    pub(super) fn respond_now(
        &mut self,
        to: NodeId,
        round: u64,
        verdict: AppendResult,
        cx: &mut Context<'_, Self>,
    ) {
        let term = self.term;
        let message = Message::AppendReply { term, round, verdict };
        self.persist_ballot(cx);
        cx.send_after(to, message, self.ballot);
    }
}

/// Whether a leader of `term` could have sent entries with this span after `previous`.
pub(super) fn is_well_formed(
    term: Term,
    previous: Position,
    span: Option<(Position, Position)>,
) -> bool {
    let is_contiguous = span.is_none_or(|(start, _)| {
        start.index == previous.index.next()
            && start.term >= previous.term
            && previous.index < Index(u64::MAX)
    });
    let has_no_future_term = span.map_or(previous.term, |(_, end)| end.term) <= term;
    is_contiguous && has_no_future_term && (previous.index != Index(0) || previous.term == Term(0))
}
