//! Test clients: track requests and check their responses.

use std::collections::BTreeMap;

use raft_core::invariants::InvariantChecker;
use raft_core::{Event, Index, Outcome, Refusal, Request};
use transport::{NodeId, RequestId};

/// The result of a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Completion {
    Committed(Index),
    Lost,
    Unknown,
    Readable(Index),
    Refused(Refusal, Option<NodeId>),
    /// A snapshot chunk is stored, or leadership is transferred.
    Done,
    /// The node crashed while the request was pending.
    Crashed,
}

#[derive(Clone, Copy, Debug)]
struct PendingRequest {
    node: u32,
    /// The highest index acknowledged to any client when the request was submitted.
    floor: Index,
}

/// The clients of a cluster. A proposal's command is the number of its request, so that every
/// command is unique.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    newest: u64,
    open: BTreeMap<RequestId, PendingRequest>,
    ended: BTreeMap<RequestId, Completion>,
    /// The highest index acknowledged to any client.
    acknowledged: Index,
}

impl Clients {
    pub(crate) fn begin(&mut self, node: u32) -> RequestId {
        self.newest += 1;
        let id = RequestId(self.newest);
        let floor = self.acknowledged;
        self.open.insert(id, PendingRequest { node, floor });
        id
    }

    pub(crate) fn completion(&self, id: RequestId) -> Option<Completion> {
        self.ended.get(&id).copied()
    }

    pub(crate) fn open_count(&self) -> usize {
        self.open.len()
    }

    pub(crate) fn crashed(&mut self, node: u32) {
        let aborted: Vec<RequestId> =
            self.open.iter().filter(|(_, open)| open.node == node).map(|(id, _)| *id).collect();
        for id in aborted {
            self.end(node, id, Completion::Crashed);
        }
    }

    fn end(&mut self, node: u32, id: RequestId, completion: Completion) -> PendingRequest {
        let before = self.ended.insert(id, completion);
        assert_eq!(before, None, "{id} completed twice, now as {completion:?}");
        let open = self.open.remove(&id).expect("response matches a pending request");
        assert_eq!(open.node, node, "{id} completed on a different node");
        open
    }

    /// Checks one event of a node that has delivered the entries up to `applied`.
    pub(crate) fn on_event(
        &mut self,
        node: u32,
        event: &Event<u64>,
        applied: Index,
        checker: &InvariantChecker<u64>,
    ) {
        match event {
            Event::Proposed { id, outcome } => {
                let completion = match outcome {
                    Outcome::Committed { index, term } => {
                        assert!(*index <= applied, "response precedes delivery of the entry");
                        let log = checker.committed();
                        assert_eq!(log.term_at(*index), Some(*term), "{id} at {index}");
                        // A configuration entry has no command.
                        let command = log.command(*index).expect("a committed entry");
                        assert!(command.is_none_or(|&command| command == id.0), "{id}");
                        self.acknowledged = self.acknowledged.max(*index);
                        Completion::Committed(*index)
                    }
                    Outcome::Lost { .. } => Completion::Lost,
                    Outcome::Unknown { .. } => Completion::Unknown,
                };
                self.end(node, *id, completion);
            }
            Event::Readable { id, index } => {
                let open = self.end(node, *id, Completion::Readable(*index));
                assert_eq!(*index, applied, "read index must equal the applied index");
                assert!(
                    *index >= open.floor,
                    "stale read: {id} saw {index}, but {} was acknowledged before the request",
                    open.floor
                );
            }
            Event::Refused { request, leader, refusal } => {
                if let Request::Propose { id, command } = request {
                    assert_eq!(*command, id.0, "rejected command must be returned");
                }
                self.end(node, request.id(), Completion::Refused(*refusal, *leader));
            }
            Event::Snapshotted { id } | Event::Transferred { id } => {
                self.end(node, *id, Completion::Done);
            }
            Event::Committed(_)
            | Event::Leader { .. }
            | Event::Restore { .. }
            | Event::Members { .. } => {}
        }
    }

    /// A rejected or lost proposal must never be committed.
    pub(crate) fn check_never_executed(&self, checker: &InvariantChecker<u64>) {
        for batch in checker.committed().batches() {
            for command in batch.entries() {
                let completion = self.completion(RequestId(*command));
                let has_failed =
                    matches!(completion, Some(Completion::Lost | Completion::Refused(..)));
                assert!(!has_failed, "r{command} is committed, but was reported as {completion:?}");
            }
        }
    }
}
