//! Loans: a node that was refused a pre-vote because its log is older gets the missing entries from the refuser.
//!
//! A voter elects no log older than its own (§5.4.1). Where links fail in part, the only node that reaches a quorum may lack
//! an entry that its voters have. Without loans nobody could lead then.
//!
//! | `loan` | the node | ends when |
//! |---|---|---|
//! | `Unwanted` | follows, leads, counts votes, or has just begun to ask for pre-votes: a node with a newer log will probably lead | an election timeout has passed without a leader → `Wanted` |
//! | `Wanted` | asks each voter that refuses a pre-vote for the log after its own last entry | the first entries arrive → `From` that voter |
//! | `From(voter)` | stores what this voter sends, and asks for more | the voter would elect it → `Wanted`, with new pre-votes to all; an election timeout without progress → `Wanted` |
//!
//! A lender keeps no state. It sends an append, or a part of its snapshot, as the leader of its last entry could have sent
//! it. The round [`LOAN`] marks all these messages, the questions too. No leader reaches it, so a version without loans
//! ignores the question.
//!
//! # Why figure 3 still holds
//!
//! A follower *confirms* an entry when it answers an append of the entry's own term. Leaders count these answers only.
//!
//! - *Log matching*: every log is a beginning of the log that the leader of its last term wrote. A loan passes on a piece of
//!   such a log, and is stored like an append.
//! - *Leader completeness*: a node that confirmed a committed entry still has it when it votes in a later term. A loan has at
//!   least the term of the borrower's last entry, and so of the committed one. If the terms are equal, both logs begin the
//!   same leader's log, and the borrower's only grows. If the loan is newer, its leader had the committed entry, by
//!   induction, and the loan contains it.
//! - *Election safety*, *leader append-only*: nothing is borrowed while votes are counted, or by a leader.
//! - *State machine safety*: a loan commits nothing, and never overwrites a committed entry.
//!
//! # Rules
//!
//! | rule | otherwise |
//! |---|---|
//! | the borrower confirms nothing | a leader of an older term could commit an entry that a newer leader lacks |
//! | no loan is older than the borrower's last entry | it could remove a committed entry |
//! | a loan carries the term of the lender's last entry, not the lender's own | the rule before would compare the wrong term |
//! | a borrower that gives up entries enters a new term, unless the loan is of its own | a leader of this term may count on them, and would never send them again; a snapshot needs none, because a leader counts on no entry that it replaces |
//! | one lender at a time | two of them could undo each other's loans for ever |
//! | the question carries the term of the refuser | it would depose a leader that pre-votes protect |

use transport::{Context, NodeId};

use super::appends::{Sender, next_part};
use super::follower::{Addition, is_well_formed};
use super::snapshots::{Arriving, Received};
use super::{Raft, RoleState};
use crate::message::LOAN;
use crate::{Command, Index, Message, Position, Term, Verdict};

/// What a node without a leader does about newer logs of others.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum Loan {
    Unwanted,
    Wanted,
    From(NodeId),
}

/// Lending.
impl<T: Command> Raft<T> {
    /// A node asks for the log after `last`.
    #[cold]
    pub(super) fn lend(&mut self, to: NodeId, last: Position, cx: &mut Context<'_, Self>) {
        if last >= self.log.last() || self.leader_is_alive_besides(to, cx) {
            return;
        }
        let shared = self.log.last_index_at_most(last.term, last.index);
        if shared < self.log.base().index {
            return self.lend_part(to, Index(0), cx);
        }
        let sender = Sender {
            log: &self.log,
            members: &self.members,
            config: &self.config,
            term: self.log.last().term,
            commit: Index(0),
            round: LOAN,
        };
        if let Some(next) = sender.append(shared.next(), &mut None, false) {
            self.reply(to, next.message, cx);
        }
    }

    /// A borrower has the commands up to `held` of the snapshot at `position`.
    #[cold]
    pub(super) fn lend_more(
        &mut self,
        to: NodeId,
        position: Position,
        held: Index,
        cx: &mut Context<'_, Self>,
    ) {
        if !self.leader_is_alive_besides(to, cx) {
            let newest = self.snapshots.newest.as_ref();
            let is_newest = newest.is_some_and(|newest| newest.position == position);
            self.lend_part(to, if is_newest { held } else { Index(0) }, cx);
        }
    }

    /// Sends the commands of the newest snapshot after `previous`, as many as one message holds.
    fn lend_part(&mut self, to: NodeId, previous: Index, cx: &mut Context<'_, Self>) {
        if let Some(snapshot) = &self.snapshots.newest {
            let term = self.log.last().term;
            let (message, ..) = next_part(snapshot, previous, &self.config, term, LOAN);
            self.reply(to, message, cx);
        }
    }
}

/// Borrowing.
impl<T: Command> Raft<T> {
    /// Asks for the log after `last`. `term` is one that the other node has entered.
    pub(super) fn ask_for_log(
        &mut self,
        lender: NodeId,
        term: Term,
        last: Position,
        cx: &mut Context<'_, Self>,
    ) {
        let verdict = Verdict::Conflict { previous: last.index, hint: last };
        self.reply(lender, Message::AppendReply { term, round: LOAN, verdict }, cx);
    }

    /// Whether it takes a loan of this term from this node.
    fn may_borrow(&self, from: NodeId, term: Term) -> bool {
        let is_lender = self.loan == Loan::Wanted || self.loan == Loan::From(from);
        is_lender && term >= self.log.last().term
    }

    /// Stores entries that another node lends, and asks it for the next ones.
    #[cold]
    pub(super) fn borrow(
        &mut self,
        from: NodeId,
        term: Term,
        previous: Position,
        addition: Addition<T>,
        cx: &mut Context<'_, Self>,
    ) {
        if !is_well_formed(term, previous, addition.span(previous)) {
            return self.ignore();
        }
        if !self.may_borrow(from, term) {
            return;
        }
        if !self.follows(previous) {
            if previous.index > self.commit {
                self.wait_for(from, cx);
                self.ask_for_log(from, term, self.shared_with(previous), cx);
            }
            return;
        }
        let fresh = self.first_new(previous, &addition);
        let Some(fresh) = fresh.filter(|&fresh| fresh > self.commit) else {
            return;
        };
        if fresh <= self.log.last().index && term < self.term {
            // Recorded before the entries go, so that no crash parts the two.
            let Some(newer) = self.term.next() else {
                return;
            };
            self.become_follower(newer, cx);
        }
        if self.add(previous, addition, cx) {
            self.ask_again(from, term, cx);
        }
    }

    /// Stores a part of a snapshot that another node lends, and asks it for the next one.
    #[cold]
    pub(super) fn borrow_part(
        &mut self,
        from: NodeId,
        term: Term,
        arriving: Arriving<T>,
        cx: &mut Context<'_, Self>,
    ) {
        let position = arriving.head.position;
        if !self.may_borrow(from, term) || self.has_snapshot(position) {
            return;
        }
        match self.receive(arriving, cx) {
            Received::Whole => self.ask_again(from, term, cx),
            Received::UpTo(held) => {
                self.wait_for(from, cx);
                let reply = Message::SnapshotReply { term, round: LOAN, position, held };
                self.reply(from, reply, cx);
            }
        }
    }

    /// The log has grown: once that is durable, asks the lender for a pre-vote and for more.
    fn ask_again(&mut self, lender: NodeId, lent: Term, cx: &mut Context<'_, Self>) {
        self.wait_for(lender, cx);
        let last = self.log.last();
        if let Some(term) = self.term.next() {
            self.reply(lender, Message::PreVote { term, last }, cx);
        }
        self.ask_for_log(lender, lent, last, cx);
    }

    fn wait_for(&mut self, lender: NodeId, cx: &mut Context<'_, Self>) {
        self.loan = Loan::From(lender);
        // Pre-votes are counted by slot, and a loan may bring other members.
        self.role = RoleState::Follower { leader: None };
        self.reset_election(cx);
    }
}
