//! The node as a proposer: phases 1a and 2a, backoff and retransmission.

use transport::{Context, NodeId, Time, weakness};

use super::{Activity, Attempt, Offer, Paxos};
use crate::{
    Acceptor, Ballot, Change, Mandate, Message, Proposal, Proposer, Record, Refusal, Value,
};

/// The maximum number of rounds by which one nack advances this node, so that a faulty peer cannot
/// exhaust the rounds with a few messages. An acceptor with a higher promise simply nacks again.
const ROUNDS_PER_NACK_MAX: u64 = 1 << 20;

impl<V: Value> Paxos<V> {
    /// Phase 1a: starts a ballot higher than all known ones. The node first persists its own
    /// promise.
    pub(super) fn begin_ballot(&mut self, cx: &mut Context<'_, Self>) {
        let Some(ballot) = self.next_ballot() else {
            return self.stop_proposing(cx);
        };

        if self.defer_ballot(cx) {
            return;
        }

        // Rule 5 of `rejoin.rs`: after a storage loss, this node could reuse a ballot that is far
        // above the promises of all peers. Repeating the last one lets them catch up.
        if let Some(ballot) = self.acceptor.promised().filter(|_| self.is_too_far_ahead()) {
            self.broadcast(&Message::Prepare { ballot }, cx);
            return self.back_off(cx);
        }

        // The durable promise doubles as the record that this ballot is used. The prepare requests
        // wait for it, so a restart cannot reuse the ballot for another value.
        self.unconfirmed = self.unconfirmed.saturating_add(1);
        if self.acceptor.prepare(ballot) != Ok(Change::New) {
            debug_assert!(false, "the acceptor rejected a ballot above its promise");
            return;
        }
        let own_promise = Some(if weakness("ballot-used-again-after-restart") {
            cx.last_token()
        } else {
            self.persist(Record::Promised(ballot), cx)
        });

        self.expect_value(cx);
        self.attempts = self.attempts.saturating_add(1);
        let sequence = self.next_sequence();
        let resend_wait_ns = self.config.resend_interval_ns;
        self.activity = Activity::Attempting(Attempt {
            proposer: Proposer::new(ballot),
            sequence,
            own_promise,
            resend_due: cx.now().plus_nanos(resend_wait_ns),
            resend_wait_ns,
        });
        self.broadcast(&Message::Prepare { ballot }, cx);
    }

    pub(super) fn next_ballot(&self) -> Option<Ballot> {
        let highest = self.acceptor.promised().max(self.preempted_by);
        Ballot::above(highest, self.config.id())
    }

    /// Fails all pending requests, because the rounds are exhausted.
    fn stop_proposing(&mut self, cx: &mut Context<'_, Self>) {
        self.become_quiet(cx);
        self.fail_all(Refusal::NoBallotLeft, cx);
    }

    pub(super) fn on_promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        accepted: Option<Proposal<V>>,
        cx: &mut Context<'_, Self>,
    ) {
        let Activity::Attempting(attempt) = &mut self.activity else {
            return;
        };

        let quorums = self.config.quorums();
        let mandate = attempt.proposer.on_promise(from, ballot, accepted, quorums);
        match mandate {
            None => {}
            Some(Mandate::Bound) => self.offer(cx),
            Some(Mandate::Free) => self.on_free(cx),
        }
    }

    /// A read quorum has accepted nothing: completes `Learn` requests, and proposes the oldest
    /// pending value.
    fn on_free(&mut self, cx: &mut Context<'_, Self>) {
        let Activity::Attempting(attempt) = &self.activity else {
            return;
        };
        let sequence = attempt.sequence;
        self.complete_undecided(sequence, cx);

        let Activity::Attempting(attempt) = &mut self.activity else {
            return;
        };
        let ballot = attempt.proposer.ballot();

        // The local acceptor would reject this ballot, so it has been preempted.
        if self.acceptor.promised() != Some(ballot) {
            return self.back_off(cx);
        }

        if let Some(value) = self.waiting.iter_mut().find_map(super::Waiting::offer_value) {
            let offered = attempt.proposer.offer(value);
            debug_assert!(offered.is_ok(), "the proposer rejected a value after Mandate::Free");
            self.offer(cx);
        } else {
            // There is nothing to propose, but `Learn` requests that arrived during this ballot
            // need a later read.
            self.become_quiet(cx);
            self.query_for_remaining(cx);
        }
    }

    /// Phase 2a: sends the proposal. The node first persists its own acceptance.
    fn offer(&mut self, cx: &mut Context<'_, Self>) {
        let Activity::Attempting(attempt) = &mut self.activity else {
            return;
        };
        let Some(proposal) = attempt.proposer.proposal().cloned() else {
            return;
        };

        // Phase 2 does not inherit the retransmission backoff of phase 1.
        attempt.resend_wait_ns = self.config.resend_interval_ns;
        attempt.resend_due = cx.now().plus_nanos(attempt.resend_wait_ns);

        // The accept requests wait for this record, so a proposer durably holds every proposal that
        // it has sent. The rejoin protocol depends on that.
        if self.accept(proposal.clone(), cx) != Ok(Change::New) {
            return self.back_off(cx);
        }

        let own_acceptance = Some(cx.last_token());
        self.broadcast(&Message::Accept(proposal.clone()), cx);
        self.offer = Some(Offer { proposal, own_acceptance });
    }

    pub(super) fn on_accepted(&mut self, from: NodeId, ballot: Ballot, cx: &mut Context<'_, Self>) {
        let Some(offer) = &self.offer else { return };
        if offer.proposal.ballot != ballot {
            return;
        }

        let value = &offer.proposal.value;
        let quorums = self.config.quorums();
        if self.learner.on_accepted(from, ballot, value, quorums) {
            // The value is durable on a write quorum, so the announcement need not wait for the
            // local disk.
            let value = value.clone();
            let decided = Message::Decided { value: value.clone() };
            for &node in self.config.quorums().members() {
                if node != self.config.id() {
                    cx.send_early(node, decided.clone());
                }
            }
            self.finish(value, cx);
        }
    }

    pub(super) fn on_refused(
        &mut self,
        ballot: Ballot,
        promised: Ballot,
        cx: &mut Context<'_, Self>,
    ) {
        if promised <= ballot || !self.config.quorums().contains(&promised.node) {
            return self.ignore();
        }

        // A delayed nack of an earlier ballot must not end the current one. Safety never depends on
        // nacks: they only tell the proposer which ballot to exceed.
        if self.ballot() == Some(ballot) {
            let round_max = ballot.round.saturating_add(ROUNDS_PER_NACK_MAX);
            let round = promised.round.min(round_max);
            let capped = Ballot { round, ..promised };
            self.preempted_by = self.preempted_by.max(Some(capped));
            self.back_off(cx);
        }
    }

    pub(super) fn on_decided(&mut self, value: V, cx: &mut Context<'_, Self>) {
        match self.learner.on_decided(value.clone()) {
            Ok(Change::New) => self.finish(value, cx),
            Ok(Change::Repeated) => {}
            Err(_) => self.ignore(),
        }
    }

    /// Persists the decision, completes the pending requests, and ends the proposer and acceptor
    /// roles.
    fn finish(&mut self, value: V, cx: &mut Context<'_, Self>) {
        self.checkpoint(Record::Decided(value.clone()), cx);

        self.acceptor = Acceptor::new();
        self.offer = None;
        self.query = None;
        self.activity = Activity::Quiet { poll_due: Time::MAX };

        self.complete_decided(&value, cx);
    }

    /// Backs off if the local acceptor has promised a ballot higher than this node's own.
    pub(super) fn yield_to(&mut self, promised: Ballot, cx: &mut Context<'_, Self>) {
        if self.ballot().is_some_and(|ballot| ballot < promised) {
            self.back_off(cx);
        }
    }

    /// Abandons the current ballot and waits for a random time. Randomization eventually lets one
    /// of several duelling proposers finish both phases.
    pub(super) fn back_off(&mut self, cx: &mut Context<'_, Self>) {
        let min_ns = self.config.backoff_min_ns;
        let max_ns = self.config.backoff_max_ns;

        // The window doubles with each failure, so that it eventually exceeds the duration of both
        // phases, which is unknown.
        let window_ns = 1_u64
            .checked_shl(self.failures)
            .and_then(|factor| min_ns.checked_mul(factor))
            .map_or(max_ns, |window_ns| window_ns.min(max_ns));
        self.failures = self.failures.saturating_add(1);

        let wait_ns = min_ns.saturating_add(cx.choose(window_ns));
        let due = cx.now().plus_nanos(wait_ns);
        self.activity = Activity::BackingOff { due };
    }

    /// Retransmits to the acceptors that have not responded, with exponential backoff.
    pub(super) fn resend(&mut self, cx: &mut Context<'_, Self>) {
        let wait_max_ns = self.resend_wait_max_ns();
        let Activity::Attempting(attempt) = &mut self.activity else {
            return;
        };

        attempt.resend_wait_ns = attempt.resend_wait_ns.saturating_mul(2).min(wait_max_ns);
        attempt.resend_due = cx.now().plus_nanos(attempt.resend_wait_ns);

        let ballot = attempt.proposer.ballot();
        for &node in self.config.quorums().members().filter(|&&node| node != ballot.node) {
            match attempt.proposer.proposal() {
                None if attempt.proposer.awaits(node) => cx.send(node, Message::Prepare { ballot }),
                Some(proposal) if !self.learner.has_accepted(node, ballot) => {
                    self.pacing.send(node, Message::Accept(proposal.clone()), cx);
                }
                _ => {}
            }
        }
    }
}
