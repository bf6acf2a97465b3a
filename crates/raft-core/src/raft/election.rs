//! Elections: timers, pre-votes and votes. §5.2, §5.4.1; dissertation §9.6.

use transport::{Context, NodeId, Time, Warning, weakness};

use super::loan::Loan;
use super::{Raft, RoleState, Votes};
use crate::{Command, Message, Position, Refusal, Term};

impl<T: Command> Raft<T> {
    /// Draws the next election timeout, between the configured one and twice it (§5.2).
    pub(super) fn reset_election(&mut self, cx: &mut Context<'_, Self>) {
        let least_ns = self.config.election_timeout_ns;
        let extra_ns = cx.choose(least_ns);
        let wait_ns = least_ns.saturating_add(extra_ns);
        self.election_due =
            cx.now().plus_nanos(wait_ns.saturating_add(self.config.election_delay_ns));
    }

    /// The election timeout has passed: ask whether a candidacy would succeed.
    #[cold]
    pub(super) fn begin_election(&mut self, cx: &mut Context<'_, Self>) {
        let known = (self.term, self.leader());
        self.reset_election(cx);
        if self.awaits_own_ballot() {
            return;
        }
        if !self.may_campaign() {
            self.role = RoleState::Follower { leader: None };
            return self.announce_leader(known, cx);
        }
        let Some(term) = self.term.next() else {
            return self.ignore();
        };
        if known.1.is_none() {
            self.loan = Loan::Wanted;
        }
        // It asks for pre-votes all the same: a rejection is what begins a loan.
        self.warn_if_ahead_of_log(cx);
        let mut granted = Votes::default();
        if let Some(slot) = self.members.roll().slot(self.config.id()) {
            granted.add(slot);
        }
        self.role = RoleState::PreCandidate { granted, answered: granted };
        self.announce_leader(known, cx);
        // A voter that is a quorum by itself asks nobody.
        if self.would_lead(granted, granted) {
            return self.campaign(false, cx);
        }
        let last = self.log.last();
        self.ask_peers(|| Message::PreVote { term, last }, cx);
    }

    /// Whether this node is a candidate whose vote for itself is not on disk yet. Nobody has been
    /// asked then, and another ballot would only queue behind the first: a disk slower than the
    /// election timeout would never let anyone win.
    fn awaits_own_ballot(&self) -> bool {
        let own = self.members.roll().slot(self.config.id());
        match &self.role {
            RoleState::Candidate { granted, .. } => own.is_some_and(|slot| !granted.has(slot)),
            _ => false,
        }
    }

    /// Enters the next term, votes for itself and asks for the others' votes, on behalf of the present
    /// leader if this is a transfer.
    #[cold]
    pub(super) fn campaign(&mut self, is_transfer: bool, cx: &mut Context<'_, Self>) {
        let Some(term) = self.term.next() else {
            return self.ignore();
        };
        if self.lacks_applied(self.log.last()) {
            return;
        }
        let known = (self.term, self.leader());
        (self.term, self.vote, self.ballot_dirty) = (term, Some(self.config.id()), true);
        self.persist_ballot(cx);
        self.loan = Loan::Unwanted;
        // The own vote counts when it is durable, like everybody's (`on_durable`).
        self.role = RoleState::Candidate { granted: Votes::default(), ballot: cx.last_token() };
        self.announce_leader(known, cx);
        self.reset_election(cx);
        let last = self.log.last();
        let question = || match is_transfer {
            true => Message::TransferVote { term, last },
            false => Message::Vote { term, last },
        };
        self.ask_peers(question, cx);
    }

    /// Whether a log that ends at `last` lacks entries that the application has applied. These were committed, so such a log
    /// must not lead: its new entries would take their indexes, and the application would skip them. After a crash the election
    /// restriction ensures the same; after a restore of the application's database alone, only this check does.
    fn lacks_applied(&self, last: Position) -> bool {
        last.index < self.config.last_applied
    }

    /// Says once why this node cannot win an election.
    fn warn_if_ahead_of_log(&mut self, cx: &mut Context<'_, Self>) {
        let last = self.log.last();
        if self.lacks_applied(last) && !core::mem::replace(&mut self.has_withheld_election, true) {
            let (applied, last) = (self.config.last_applied, last.index);
            cx.warn(Warning::new("state-ahead-of-log", Refusal::StateAheadOfLog { applied, last }));
        }
    }

    /// Whether a candidate whose log ends at `last` may get this node's vote (§5.4.1).
    fn is_up_to_date(&self, last: Position) -> bool {
        last >= self.log.last() && !self.lacks_applied(last)
    }

    fn ask_peers(&self, message: impl Fn() -> Message<T>, cx: &mut Context<'_, Self>) {
        let Some(members) = self.members.current() else {
            return;
        };
        for &peer in self.members.roll().ids() {
            if peer != self.config.id() && members.is_voter(peer) {
                cx.send(peer, message());
            }
        }
    }

    /// A pre-vote changes nothing here: no term, no vote, no timer.
    #[cold]
    pub(super) fn on_pre_vote(
        &mut self,
        from: NodeId,
        term: Term,
        last: Position,
        cx: &mut Context<'_, Self>,
    ) {
        let would_vote = term > self.term && self.is_up_to_date(last);
        let granted = would_vote && !self.leader_is_alive_besides(from, cx);
        let term = if granted { term } else { self.term };
        self.reply(from, Message::PreVoteReply { term, granted }, cx);
    }

    /// Whether this node has heard, within an election timeout, a leader other than the asker. (A
    /// leader that asks for pre-votes has given up leading.)
    pub(super) fn leader_is_alive_besides(&self, asker: NodeId, cx: &Context<'_, Self>) -> bool {
        if matches!(self.role, RoleState::Leader(_)) {
            return true;
        }
        let heard_lately = self.leader_heard.is_some_and(|heard| {
            cx.caught_up_to() < heard.plus_nanos(self.config.election_timeout_ns)
        });
        heard_lately && self.leader() != Some(asker)
    }

    #[cold]
    pub(super) fn on_pre_vote_reply(
        &mut self,
        from: NodeId,
        slot: usize,
        term: Term,
        granted: bool,
        cx: &mut Context<'_, Self>,
    ) {
        let for_this_attempt = granted && Some(term) == self.term.next();
        if let RoleState::PreCandidate { granted, answered } = &mut self.role {
            answered.add(slot);
            if for_this_attempt {
                granted.add(slot);
            }
            let (granted, answered) = (*granted, *answered);
            if self.would_lead(granted, answered) {
                return self.campaign(false, cx);
            }
        }
        if for_this_attempt && self.loan == Loan::From(from) {
            // The lender has nothing newer any more. Others may have.
            self.begin_election(cx);
        } else if !granted && self.loan == Loan::Wanted {
            self.ask_for_log(from, term, self.log.last(), cx);
        }
    }

    /// Whether this node would be elected, and could then commit.
    fn would_lead(&self, granted: Votes, answered: Votes) -> bool {
        let roll = self.members.roll();
        roll.may_elect(|slot| granted.has(slot)) && roll.may_commit(|slot| answered.has(slot))
    }

    /// Whether a lease forbids this node to vote: some leader may count on it until an election timeout
    /// has passed. Dissertation §6.4.1, §4.2.3.
    pub(super) fn is_bound(&self, now: Time) -> bool {
        let timeout_ns = self.config.election_timeout_ns;
        let is_lately = |from: Time| now < from.plus_nanos(timeout_ns);
        self.config.lease_ns.is_some()
            && (self.bound_from.is_some_and(is_lately) || self.hears_quorum(now))
    }

    /// One vote a term, first come first served, and only for a log at least as up to date.
    #[cold]
    pub(super) fn on_vote(
        &mut self,
        from: NodeId,
        term: Term,
        last: Position,
        cx: &mut Context<'_, Self>,
    ) {
        let free = self.vote.is_none() || self.vote == Some(from);
        let granted = term == self.term && free && self.is_up_to_date(last);
        let granted = granted
            || term == self.term && weakness("votes-twice-in-a-term") && last >= self.log.last()
            || term == self.term && weakness("older-log-elected") && free;
        if granted {
            self.ballot_dirty |= self.vote.is_none() && !weakness("vote-not-recorded");
            self.vote = Some(from);
            if matches!(self.role, RoleState::PreCandidate { .. }) {
                self.role = RoleState::Follower { leader: None };
            }
            self.reset_election(cx);
            self.mark_answer(from, cx);
        }
        let term = self.term;
        if weakness("vote-told-before-durable") {
            return cx.send_early(from, Message::VoteReply { term, granted });
        }
        self.reply(from, Message::VoteReply { term, granted }, cx);
    }

    #[cold]
    pub(super) fn on_vote_reply(
        &mut self,
        slot: usize,
        term: Term,
        granted: bool,
        cx: &mut Context<'_, Self>,
    ) {
        let term = if weakness("stale-vote-counted") { self.term } else { term };
        if granted && term == self.term {
            self.count_vote(slot, cx);
        }
    }

    /// The record of this node's own vote is durable.
    #[cold]
    pub(super) fn count_own_vote(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(slot) = self.members.roll().slot(self.config.id()) {
            self.count_vote(slot, cx);
        }
    }

    fn count_vote(&mut self, slot: usize, cx: &mut Context<'_, Self>) {
        if let RoleState::Candidate { granted, .. } = &mut self.role {
            granted.add(slot);
            if self.members.roll().may_elect(|slot| granted.has(slot)) {
                self.become_leader(cx);
            }
        }
    }
}
