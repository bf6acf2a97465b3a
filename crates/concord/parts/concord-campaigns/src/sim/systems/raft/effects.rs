//! The rule `request-effect`: an operator's request that succeeds has its documented effect.
//!
//! | request | a success means |
//! |---|---|
//! | membership change | the node has committed exactly the requested membership, so no joint one |
//! | leadership transfer | the leader's term has ended, and a named successor had received its log |
//!
//! Faults can keep the successor from winning. `load` checks that it wins in a healthy cluster.

use kv::{Ask, Event, Request};
use raft_core::{Members, Position, Term};
use simulator::Violation;
use transport::internal::SortedMap;
use transport::{FinalEvent, NodeId, RequestId};

use super::KvNode;
use super::workload::Cx;

#[derive(Default)]
pub(super) struct RequestEffects {
    expected: SortedMap<RequestId, Expected>,
    /// The membership that each node has last reported as committed.
    committed: SortedMap<NodeId, Members>,
}

enum Expected {
    Members(Box<Members>),
    /// The term and the last entry are those of the leader when the request was sent.
    Transfer {
        to: Option<NodeId>,
        term: Term,
        last: Position,
    },
}

impl RequestEffects {
    pub(super) fn on_request(&mut self, node: NodeId, request: &Request, cx: &Cx<'_>) {
        let expected = match (&request.ask, cx.process(node).map(KvNode::raft)) {
            (Ask::Change { members }, _) => Expected::Members(members.clone()),
            (&Ask::Transfer { to }, Some(raft)) => {
                Expected::Transfer { to, term: raft.term(), last: raft.log().last() }
            }
            _ => return,
        };
        self.expected.insert(request.id, expected);
    }

    /// Expects no log of a successor that has lost its disk.
    pub(super) fn on_lost_disk(&mut self, node: NodeId) {
        for expected in self.expected.values_mut() {
            if let Expected::Transfer { to, .. } = expected {
                to.take_if(|to| *to == node);
            }
        }
    }

    pub(super) fn on_event(
        &mut self,
        node: NodeId,
        event: &Event,
        cx: &Cx<'_>,
    ) -> Result<(), Violation> {
        if let Event::Members { members, .. } = event {
            self.committed.insert(node, (**members).clone());
        }

        let expected = event.ends().and_then(|id| self.expected.remove(&id));
        let succeeded = expected.filter(|_| matches!(event, Event::Done { .. }));
        match succeeded.and_then(|expected| self.missing_effect(node, expected, cx)) {
            Some(detail) => Err(Violation::new("request-effect", detail)),
            None => Ok(()),
        }
    }

    fn missing_effect(&self, node: NodeId, expected: Expected, cx: &Cx<'_>) -> Option<String> {
        match expected {
            Expected::Members(members) => {
                (self.committed.get(&node) != Some(&members)).then(|| {
                    format!("{node} reports a change to {members}, which it has not committed")
                })
            }
            Expected::Transfer { to, term, last } => {
                if cx.process(node)?.raft().term() == term {
                    return Some(format!("{node} reports a transfer, but is still in {term}"));
                }

                // In a later term, another leader may have truncated the successor's log.
                let to = to?;
                let successor = cx.process(to)?.raft();
                (successor.term() <= term && successor.log().last().index < last.index).then(|| {
                    format!("{node} reports a transfer to {to}, which lacks entry {}", last.index)
                })
            }
        }
    }
}
