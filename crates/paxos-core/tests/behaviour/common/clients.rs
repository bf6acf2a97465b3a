//! Test clients: track pending requests and check their responses.

use std::collections::BTreeMap;

use paxos_core::{Event, Refusal, Request};
use transport::{NodeId, RequestId};

/// The outcome of a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Outcome {
    Decided(u64, bool),
    Undecided,
    Unknown,
    Refused(Refusal),
    /// The node crashed while the request was pending.
    Crashed,
}

#[derive(Clone, Copy, Debug)]
struct Pending {
    node: NodeId,
    is_learn: bool,
    /// Whether a value was already chosen when the request was submitted.
    was_chosen: bool,
}

/// The clients of a cluster. Each proposal uses its request ID as its value, so a value identifies
/// its proposal.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    last_id: u64,
    pending: BTreeMap<RequestId, Pending>,
    completed: BTreeMap<RequestId, Outcome>,
}

impl Clients {
    pub(crate) fn register(&mut self, node: NodeId, is_learn: bool, was_chosen: bool) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        let pending = Pending { node, is_learn, was_chosen };
        self.pending.insert(id, pending);
        id
    }

    pub(crate) fn outcome(&self, id: RequestId) -> Option<Outcome> {
        self.completed.get(&id).copied()
    }

    pub(crate) fn pending_count(&self) -> usize {
        self.pending.len()
    }

    pub(crate) fn crashed(&mut self, node: NodeId) {
        let lost: Vec<RequestId> = self
            .pending
            .iter()
            .filter(|(_, pending)| pending.node == node)
            .map(|(id, _)| *id)
            .collect();
        for id in lost {
            self.complete(node, id, Outcome::Crashed);
        }
    }

    fn complete(&mut self, node: NodeId, id: RequestId, outcome: Outcome) -> Pending {
        let before = self.completed.insert(id, outcome);
        assert_eq!(before, None, "{id} completed again, with {outcome:?}");
        let pending = self.pending.remove(&id).expect("response without a pending request");
        assert_eq!(pending.node, node, "{id} completed on a different node");
        pending
    }

    /// Checks one event of a node against the chosen value, if there is one.
    pub(crate) fn check_event(&mut self, node: NodeId, event: &Event<u64>, chosen: Option<u64>) {
        match event {
            Event::Learned { value } => assert_eq!(Some(*value), chosen),
            Event::Decided { id, value, is_own } => {
                assert_eq!(Some(*value), chosen, "{id} returned a value that is not chosen");
                let pending = self.complete(node, *id, Outcome::Decided(*value, *is_own));
                assert_eq!(*is_own, !pending.is_learn && id.0 == *value);
            }
            Event::Undecided { id } => {
                let pending = self.complete(node, *id, Outcome::Undecided);
                assert!(pending.is_learn);
                assert!(
                    !pending.was_chosen,
                    "{id} returned Undecided, but a value was chosen before it was submitted"
                );
            }
            Event::Unknown { id } => {
                let pending = self.complete(node, *id, Outcome::Unknown);
                assert!(!pending.is_learn, "only a proposal can have an unknown outcome");
            }
            Event::Refused { request, refusal } => {
                if let Request::Propose { id, value } = request {
                    assert_eq!(*value, id.0, "the rejection must return the original value");
                }
                self.complete(node, request.id(), Outcome::Refused(*refusal));
            }
            Event::RecordsLost { ballot } => assert_eq!(ballot.node, node),
        }
    }

    /// The values of proposals that were rejected.
    pub(crate) fn refused(&self) -> impl Iterator<Item = u64> + '_ {
        let refused = |outcome: &Outcome| matches!(outcome, Outcome::Refused(_));
        let completed = self.completed.iter();
        completed.filter(move |(_, outcome)| refused(outcome)).map(|(id, _)| id.0)
    }
}
