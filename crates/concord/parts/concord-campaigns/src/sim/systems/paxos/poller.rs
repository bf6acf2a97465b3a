//! A polling client for Paxos, active in half of the runs, which tests that reads do not starve
//! proposals.
//!
//! It starts with the other clients, and queries a random node after each response until it learns
//! the decision.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::answers::Answers;
use concord_harness::clients::{Clients, LoadedClients, SETTLED, any_node, paced};
use paxos_core::invariants::InvariantChecker;
use paxos_core::{Config, Event, Paxos, Request};
use simulator::{Cluster, Violation, Workload, WorkloadContext};
use transport::{FinalEvent, NodeId, RequestId};

use super::clients::Proposals;

/// The poller's timer ID, and the base of its request IDs. Other clients use lower IDs.
const POLLER_ID: u64 = 1 << 63;
/// The pause after a response, needed because a single node responds immediately.
const PAUSE: Duration = Duration::from_micros(100);

type Cx<'a> = WorkloadContext<'a, Paxos<u64>>;

/// The regular clients, plus the polling client.
pub(crate) struct PollingClients {
    clients: LoadedClients<Proposals>,
    /// Provides the first decision that any node has learned.
    checker: Rc<RefCell<InvariantChecker<u64>>>,
    pending: Answers,
    has_begun: bool,
    /// The decision, if any, at the time when the pending query was sent.
    decided: Option<u64>,
    queries: u64,
}

impl PollingClients {
    pub(super) fn new(
        clients: LoadedClients<Proposals>,
        checker: Rc<RefCell<InvariantChecker<u64>>>,
    ) -> Self {
        Self {
            clients,
            checker,
            pending: Answers::default(),
            has_begun: false,
            decided: None,
            queries: 0,
        }
    }

    /// Returns the regular clients, and the number of queries.
    pub(super) fn finish(self) -> (Clients<Proposals>, u64) {
        (self.clients.inner, self.queries)
    }

    fn send_query(&mut self, cx: &mut Cx<'_>) {
        let (id, node) = (RequestId(POLLER_ID + self.queries + 1), any_node(cx));
        if !cx.request(node, Request::Learn { id }) {
            return cx.set_timer(paced(PAUSE, cx), POLLER_ID);
        }
        self.queries += 1;
        self.decided = self.checker.borrow().decided().copied();
        self.pending.asked(id, node);
    }

    fn on_response(
        &mut self,
        node: NodeId,
        event: &Event<u64>,
        cx: &mut Cx<'_>,
    ) -> Result<(), Violation> {
        self.pending.heard(node, event.ends(), event)?;
        match (event, self.decided) {
            (Event::Decided { .. }, _) => return Ok(()),
            (Event::Undecided { .. }, Some(value)) => {
                let detail = format!("{node} reports no decision, but {value} preceded the query");
                return Err(Violation::new("linearizability", detail));
            }
            (Event::Undecided { .. } | Event::Refused { .. }, _) => {}
            _ => {
                let detail = format!("{node} returned {event:?} for a query");
                return Err(Violation::new("answers", detail));
            }
        }
        cx.set_timer(paced(PAUSE, cx), POLLER_ID);
        Ok(())
    }
}

impl Workload<Paxos<u64>> for PollingClients {
    fn start(&mut self, cx: &mut Cx<'_>) {
        self.clients.start(cx);
    }

    fn on_event(&mut self, node: NodeId, event: Event<u64>, cx: &mut Cx<'_>) {
        if event.ends().is_none_or(|id| id.0 < POLLER_ID) {
            return self.clients.on_event(node, event, cx);
        }
        if let Err(violation) = self.on_response(node, &event, cx) {
            cx.violate(violation);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        if timer == POLLER_ID {
            return self.send_query(cx);
        }
        self.clients.on_timer(timer, cx);
        if !self.has_begun && timer != SETTLED {
            self.has_begun = true;
            if cx.choose(2) == 1 {
                self.send_query(cx);
            }
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut Cx<'_>) {
        let was_pending = self.pending.none_open().is_err();
        self.pending.crashed(node);
        if was_pending && self.pending.none_open().is_ok() {
            cx.set_timer(paced(PAUSE, cx), POLLER_ID);
        }
        self.clients.on_crash(node, cx);
    }

    fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, Paxos<u64>>) -> Option<Config> {
        self.clients.replace_disk(node, cluster)
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        self.clients.on_heal(cx);
    }

    fn is_done(&self) -> bool {
        self.clients.is_done() && self.pending.none_open().is_ok()
    }
}
