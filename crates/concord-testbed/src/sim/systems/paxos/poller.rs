//! A polling client for Paxos, active in half of the runs, which tests that reads do not starve
//! proposals.
//!
//! It starts with the other clients, and queries a random node after each response until it learns
//! the decision.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::answers::Answers;
use concord_harness::clients::{Clients, SETTLED, any_node};
use paxos_core::invariants::InvariantChecker;
use paxos_core::{Config, Event, Paxos, Request};
use simulator::{Cluster, Violation, Workload, WorkloadContext};
use transport::{Ends, NodeId, RequestId};

use super::clients::Proposals;

/// The timer of the asker and the first of its requests: other clients name theirs below.
const TURN: u64 = 1 << 63;
/// The pause after an answer. A lone node answers at once.
const PAUSE: Duration = Duration::from_micros(100);

type Cx<'a> = WorkloadContext<'a, Paxos<u64>>;

/// The clients, and the polling client.
pub(crate) struct Asked {
    clients: Clients<Proposals>,
    /// The first decision that any node knows.
    ledger: Rc<RefCell<InvariantChecker<u64>>>,
    answers: Answers,
    has_begun: bool,
    /// The decision that preceded the open question.
    decided: Option<u64>,
    questions: u64,
}

impl Asked {
    pub(super) fn new(
        clients: Clients<Proposals>,
        ledger: Rc<RefCell<InvariantChecker<u64>>>,
    ) -> Self {
        Self {
            clients,
            ledger,
            answers: Answers::default(),
            has_begun: false,
            decided: None,
            questions: 0,
        }
    }

    /// The other clients, and the number of questions.
    pub(super) fn finish(self) -> (Clients<Proposals>, u64) {
        (self.clients, self.questions)
    }

    fn ask(&mut self, cx: &mut Cx<'_>) {
        let (id, node) = (RequestId(TURN + self.questions + 1), any_node(cx));
        if !cx.request(node, Request::Learn { id }) {
            return cx.set_timer(PAUSE, TURN);
        }
        self.questions += 1;
        self.decided = self.ledger.borrow().decided().copied();
        self.answers.asked(id, node);
    }

    fn answered(
        &mut self,
        node: NodeId,
        event: &Event<u64>,
        cx: &mut Cx<'_>,
    ) -> Result<(), Violation> {
        self.answers.heard(node, event.ends(), event)?;
        match (event, self.decided) {
            (Event::Decided { .. }, _) => return Ok(()),
            (Event::Undecided { .. }, Some(value)) => {
                let detail = format!("{node} reports no decision, but {value} preceded the query");
                return Err(Violation::new("linearizability", detail));
            }
            (Event::Undecided { .. } | Event::Refused { .. }, _) => {}
            _ => {
                let detail = format!("{node} answered {event:?} to a question");
                return Err(Violation::new("answers", detail));
            }
        }
        cx.set_timer(PAUSE, TURN);
        Ok(())
    }
}

impl Workload<Paxos<u64>> for Asked {
    fn start(&mut self, cx: &mut Cx<'_>) {
        self.clients.start(cx);
    }

    fn on_event(&mut self, node: NodeId, event: Event<u64>, cx: &mut Cx<'_>) {
        if event.ends().is_none_or(|id| id.0 < TURN) {
            return self.clients.on_event(node, event, cx);
        }
        if let Err(violation) = self.answered(node, &event, cx) {
            cx.violate(violation);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        if timer == TURN {
            return self.ask(cx);
        }
        self.clients.on_timer(timer, cx);
        if !self.has_begun && timer != SETTLED {
            self.has_begun = true;
            if cx.choose(2) == 1 {
                self.ask(cx);
            }
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut Cx<'_>) {
        let was_asked = self.answers.none_open().is_err();
        self.answers.crashed(node);
        if was_asked && self.answers.none_open().is_ok() {
            cx.set_timer(PAUSE, TURN);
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
        self.clients.is_done() && self.answers.none_open().is_ok()
    }
}
