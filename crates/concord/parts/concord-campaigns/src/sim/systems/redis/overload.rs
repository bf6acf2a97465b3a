//! The rule `overload`: in a healthy cluster that keeps its leader, no request ends as unknown.
//!
//! It covers every request of a run without faults, restarts or removals. Runs with a tiny window
//! also end with a *flood*: more writes at once than the leader, which is slowed down, can apply
//! within the timeout. Each of them must succeed, or be rejected as overloaded.

use std::ops::Range;
use std::time::Duration;

use raft_core::Term;
use redis_machine::{Event, Node, Refusal};
use simulator::{Violation, WorkloadContext};
use transport::{FinalEvent, NodeId};

/// The number of writes in a flood, and how long the leader takes for each.
pub(super) const FLOOD_WRITES: usize = 60;
const FLOOD_STEP: Duration = Duration::from_millis(150);

/// The least time after which a queue rejects a request: half of a leader's timeout for a forwarded
/// one, less the drift of its clock.
pub(super) const QUEUE_WAIT_MIN: Duration = Duration::from_millis(1_500);

pub(super) struct Flood {
    /// The numbers of its requests.
    requests: Range<u64>,
    open: u64,
    leader: NodeId,
    term: Term,
}

impl Flood {
    /// The leader of a healthy cluster, whom all `members` follow, and its term.
    pub(super) fn target(
        members: &[NodeId],
        cx: &WorkloadContext<'_, Node>,
    ) -> Option<(NodeId, Term)> {
        let view = |id: &NodeId| {
            let raft = cx.process(*id)?.raft();
            Some((raft.leader()?, raft.term()))
        };
        let first = view(members.first()?);
        first.filter(|_| members.iter().all(|id| view(id) == first))
    }

    pub(super) fn new(requests: Range<usize>, (leader, term): (NodeId, Term)) -> Self {
        let requests = requests.start as u64..requests.end as u64;
        Self { open: requests.end - requests.start, requests, leader, term }
    }

    pub(super) fn on_event(
        &mut self,
        node: NodeId,
        event: &Event,
        cx: &mut WorkloadContext<'_, Node>,
    ) -> Result<(), Violation> {
        if !event.ends().is_some_and(|id| self.requests.contains(&id.0)) {
            return Ok(());
        }
        self.open -= 1;

        match event {
            Event::Done { .. } => drop(cx.slow_step(self.leader, FLOOD_STEP)),
            Event::Refused { refusal: Refusal::Overloaded, .. } => {}
            _ if Self::target(&[node, self.leader], cx) != Some((self.leader, self.term)) => {}
            _ => {
                let detail =
                    format!("under a flood, {node} keeps its leader, but reports {event:?}");
                return Err(Violation::new("overload", detail));
            }
        }
        Ok(())
    }

    pub(super) const fn is_over(&self) -> bool {
        self.open == 0
    }
}

/// The facts that decide whether a run without faults may have an unknown outcome.
#[derive(Default)]
pub(super) struct Stability {
    /// The first leader that any node has known.
    leader: Option<(NodeId, Term)>,
    /// Whether the leader has changed, a node has restarted, or a member was removed.
    is_disturbed: bool,
    /// The first request that ended as unknown before any of that.
    unknown: Option<Violation>,
}

impl Stability {
    pub(super) fn after_step(&mut self, node: &Node) {
        let raft = node.raft();
        let Some((leader, term)) = self.leader else {
            self.leader = raft.leader().map(|leader| (leader, raft.term()));
            return;
        };
        let has_stepped_down = raft.config().id() == leader && raft.leader() != Some(leader);
        self.is_disturbed |= raft.term() > term || has_stepped_down;
    }

    pub(super) const fn note_disturbance(&mut self) {
        self.is_disturbed = true;
    }

    pub(super) fn note_unknown(&mut self, violation: impl FnOnce() -> Violation) {
        if !self.is_disturbed {
            self.unknown.get_or_insert_with(violation);
        }
    }

    /// The violation of a run that has had no fault.
    pub(super) const fn take_violation(&mut self) -> Option<Violation> {
        self.unknown.take()
    }
}
