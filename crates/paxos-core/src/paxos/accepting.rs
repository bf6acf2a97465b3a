//! The node as an acceptor: handling of prepare and accept requests (phases 1b and 2b).

use transport::{Context, NodeId, weakness};

use super::Paxos;
use crate::{AcceptError, Ballot, Change, Message, Preempted, Proposal, Record, Value};

impl<V: Value> Paxos<V> {
    pub(super) fn on_prepare(&mut self, from: NodeId, ballot: Ballot, cx: &mut Context<'_, Self>) {
        // Ballots are unique only if each is used by its owner alone.
        if ballot.node != from {
            return self.ignore();
        }

        // A node that knows the decision has discarded its acceptor state, so it must not promise.
        if self.send_decision(from, cx) {
            return;
        }

        match self.acceptor.prepare(ballot) {
            Ok(change) => {
                if change == Change::New {
                    if !weakness("promise-not-recorded") {
                        self.persist(Record::Promised(ballot), cx);
                    }
                    self.expect_value(cx);
                    self.yield_to(ballot, cx);
                } else {
                    self.on_repetition(from, cx);
                }

                // `send` holds the response until the record is durable. A promise that a crash
                // could erase would let this acceptor accept a lower ballot (Paxos Made Simple,
                // §2.5).
                let accepted = self.acceptor.accepted().cloned();
                if weakness("promise-told-before-durable") {
                    return cx.send_early(from, Message::Promise { ballot, accepted });
                }
                self.pacing.send(from, Message::Promise { ballot, accepted }, cx);
            }
            Err(Preempted { promised }) => cx.send(from, Message::Refused { ballot, promised }),
        }
    }

    pub(super) fn on_accept(
        &mut self,
        from: NodeId,
        proposal: Proposal<V>,
        cx: &mut Context<'_, Self>,
    ) {
        let ballot = proposal.ballot;
        if ballot.node != from {
            return self.ignore();
        }
        if self.send_decision(from, cx) {
            return;
        }

        match self.accept(proposal, cx) {
            Ok(change) => {
                if change == Change::New {
                    self.yield_to(ballot, cx);
                }

                // The proposer counts this response towards a decision, so it too waits for the
                // disk. A duplicate is acknowledged again, because the first response may be lost.
                if weakness("acceptance-told-before-durable") {
                    return cx.send_early(from, Message::Accepted { ballot });
                }
                cx.send(from, Message::Accepted { ballot });
            }
            Err(AcceptError::Outbid(Preempted { promised })) => {
                cx.send(from, Message::Refused { ballot, promised });
            }
            Err(AcceptError::SecondValue { .. }) => self.ignore(),
        }
    }

    /// Accepts a proposal of a peer or of this node, and persists it.
    pub(super) fn accept(
        &mut self,
        proposal: Proposal<V>,
        cx: &mut Context<'_, Self>,
    ) -> Result<Change, AcceptError> {
        let record = Record::Accepted(proposal.clone());
        let change = self.acceptor.accept(proposal)?;
        if change == Change::New {
            self.persist(record, cx);
        }
        Ok(change)
    }
}
