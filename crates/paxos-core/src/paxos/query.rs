//! Quorum reads: serve `Learn` requests without a ballot or a disk write.
//!
//! A *query* sends `Question` to every acceptor, to ask whether it has accepted a value.
//!
//! | event | action |
//! |---|---|
//! | a `Learn` request arrives, and no query is open | starts a query |
//! | a read quorum has accepted nothing | requests older than the query complete as `Undecided` |
//! | an acceptor has accepted a value | waits one to two retransmission intervals for its proposer to finish |
//! | that wait expires | starts a ballot to complete the proposal, which may be chosen |
//! | timeout, and no acceptor has reported a value | retransmits to the acceptors that have not responded |
//!
//! A proposal in progress normally finishes within the wait, so queries do not preempt it. If every
//! read ran a ballot, a polling client could starve all proposals (palantir/atlasdb#5816).
//!
//! # Invariants
//!
//! - `Undecided` is correct. If a value was chosen before the query started, a write quorum had
//!   accepted it durably. Every read quorum includes one of those acceptors, which reports an
//!   accepted value or the decision.
//! - A response counts only for its own query. Query numbers have a new random base after each
//!   restart, so this also holds across restarts.

use alloc::vec::Vec;

use transport::{Context, NodeId, Time};

use super::{Activity, Paxos};
use crate::{Message, Value};

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Query {
    number: u64,
    /// The sequence number of this query. Ballots and queries share one sequence.
    sequence: u64,
    /// The acceptors that reported no accepted value, sorted.
    empty: Vec<NodeId>,
    /// Whether an acceptor reported an accepted value.
    has_found_value: bool,
    pub(super) due: Time,
    wait_ns: u64,
}

impl<V: Value> Paxos<V> {
    /// Starts a query, unless one is open.
    pub(super) fn begin_query(&mut self, cx: &mut Context<'_, Self>) {
        if self.query.is_some() {
            return;
        }

        // The sequence starts again after a restart. The random base keeps a delayed response to a
        // query of the previous run from counting for this one.
        let first = self.first_query.unwrap_or_else(|| Self::random_nonce(cx));
        self.first_query = Some(first);
        let sequence = self.next_sequence();
        let number = first.wrapping_add(sequence);

        let wait_ns = self.config.resend_interval_ns;
        self.query = Some(Query {
            number,
            sequence,
            empty: Vec::new(),
            has_found_value: false,
            due: cx.now().plus_nanos(wait_ns),
            wait_ns,
        });
        self.send_query(cx);

        // The local acceptor counts towards the read quorum too.
        let has_accepted = self.acceptor.accepted().is_some();
        self.on_answer(self.config.id(), number, has_accepted, cx);
    }

    /// A random number that is very unlikely to repeat across restarts.
    pub(super) fn random_nonce(cx: &mut Context<'_, Self>) -> u64 {
        let random = cx.choose(u64::MAX);
        random.wrapping_add(cx.now().as_nanos())
    }

    /// Sends the query to the acceptors that have not responded. It reports no state, so it does
    /// not wait for the disk.
    fn send_query(&self, cx: &mut Context<'_, Self>) {
        let Some(query) = &self.query else {
            return;
        };

        let number = query.number;
        for &node in self.config.quorums().members() {
            if node != self.config.id() && query.empty.binary_search(&node).is_err() {
                cx.send_early(node, Message::Question { number });
            }
        }
    }

    pub(super) fn on_question(&mut self, from: NodeId, number: u64, cx: &mut Context<'_, Self>) {
        if self.send_decision(from, cx) {
            return;
        }

        // No need to wait for the disk: `false` reports no state, and `true` is only a hint.
        let has_accepted = self.acceptor.accepted().is_some();
        let response = Message::Answer { number, has_accepted };
        cx.send_early(from, response);
    }

    pub(super) fn on_answer(
        &mut self,
        from: NodeId,
        number: u64,
        has_accepted: bool,
        cx: &mut Context<'_, Self>,
    ) {
        let query = self.query.as_mut();
        let Some(query) = query.filter(|query| query.number == number) else {
            return;
        };

        // The value may or may not be chosen, and only a ballot can settle that. Its proposer gets
        // time to finish first, because a new ballot would preempt it.
        if has_accepted {
            if !query.has_found_value {
                query.has_found_value = true;
                let wait_ns = self.config.resend_interval_ns;
                let jitter_ns = cx.choose(wait_ns);
                query.due = cx.now().plus_nanos(wait_ns).plus_nanos(jitter_ns);
            }
            return;
        }

        // Every read quorum intersects every write quorum, so a read quorum that has accepted
        // nothing proves that no value was chosen when the query started.
        if let Err(index) = query.empty.binary_search(&from) {
            query.empty.insert(index, from);
        }
        let is_empty = |node: &NodeId| query.empty.binary_search(node).is_ok();
        if self.config.quorums().is_read_quorum(is_empty) {
            let sequence = query.sequence;
            self.query = None;
            self.complete_undecided(sequence, cx);
            self.query_for_remaining(cx);
        }
    }

    /// Starts another query for `Learn` requests that arrived after the last query or ballot
    /// started.
    pub(super) fn query_for_remaining(&mut self, cx: &mut Context<'_, Self>) {
        if self.has_learn_requests() {
            self.begin_query(cx);
        }
    }

    /// Handles the query's timeout.
    pub(super) fn continue_query(&mut self, cx: &mut Context<'_, Self>) {
        let wait_max_ns = self.resend_wait_max_ns();
        let has_learn_requests = self.has_learn_requests();
        let Some(query) = &mut self.query else {
            return;
        };
        if cx.now() < query.due {
            return;
        }

        // Either no request needs the result any more, or the proposer of the reported value did
        // not finish in time and this node takes over.
        if !has_learn_requests || query.has_found_value {
            self.query = None;
            if has_learn_requests && matches!(self.activity, Activity::Quiet { .. }) {
                self.begin_ballot(cx);
            }
            return;
        }

        query.wait_ns = query.wait_ns.saturating_mul(2).min(wait_max_ns);
        query.due = cx.now().plus_nanos(query.wait_ns);
        self.send_query(cx);
    }
}
