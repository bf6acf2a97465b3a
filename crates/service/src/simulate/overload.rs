//! The rule `overload`: in a healthy cluster that keeps its leader, no write ends as unknown.
//!
//! It covers the clients of a run without faults. Runs with a tiny window also end with a *flood*:
//! more writes at once than the leader, which is slowed down, can apply within the timeout. Each of
//! them must be served, or be rejected as overloaded. They never reach the user's service.

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::Term;
use simulator::Violation;
use transport::{Bytes, NodeId, RequestId};

use super::operator::Cx;
use super::probes;
use crate::server::Request;
use crate::{Error, Reason};

/// With a shorter timeout, ordinary delays of the simulated network and disks can exceed it.
pub(super) const TIMEOUT_MIN: Duration = Duration::from_millis(300);

/// The number of writes in a flood, and how many of them the leader applies in one timeout.
const WRITES: usize = 45;
const WRITES_PER_TIMEOUT: u32 = 20;
/// The longest that the leader takes for a write. It is below the step limit.
const STEP_MAX: Duration = Duration::from_millis(150);

pub(super) struct Flood {
    open: BTreeSet<RequestId>,
    /// The leader and its term, unless the members disagreed at the beginning.
    leader: Option<(NodeId, Term)>,
    step: Duration,
}

impl Flood {
    /// Sends the writes to the `members`, in turn.
    pub(super) fn begin(
        members: &[NodeId],
        timeout: Duration,
        mut next_id: impl FnMut() -> RequestId,
        cx: &mut Cx<'_>,
    ) -> Self {
        let leader = common_leader(members, cx);
        let mut open = BTreeSet::new();
        for &node in members.iter().cycle().take(WRITES).filter(|_| leader.is_some()) {
            let id = next_id();
            if cx.request(node, Request { id, operation: probes::rejected_write() }) {
                open.insert(id);
            }
        }
        Self { open, leader, step: STEP_MAX.min(timeout / WRITES_PER_TIMEOUT) }
    }

    /// Handles the result of any request. Returns whether a write of the flood was rejected.
    pub(super) fn on_ended(
        &mut self,
        node: NodeId,
        id: RequestId,
        result: &Result<Bytes, Error>,
        cx: &mut Cx<'_>,
    ) -> bool {
        let Some((leader, _)) = self.leader.filter(|_| self.open.remove(&id)) else {
            return false;
        };
        if *result == Err(Error::NotExecuted(Reason::Overloaded)) {
            return true;
        }

        match probes::outcome(result) {
            Ok(()) => drop(cx.slow_step(leader, self.step)),
            Err(error) if common_leader(&[node, leader], cx) == self.leader => {
                let detail =
                    format!("under a flood, {node} keeps its leader, but reports: {error}");
                cx.violate(Violation::new("overload", detail));
            }
            Err(_) => {}
        }
        false
    }

    /// Ends the flood, because a node has lost its requests.
    pub(super) fn on_crash(&mut self) {
        self.open.clear();
    }

    pub(super) fn is_over(&self) -> bool {
        self.open.is_empty()
    }
}

/// The leader that all of `nodes` follow, and its term.
fn common_leader(nodes: &[NodeId], cx: &Cx<'_>) -> Option<(NodeId, Term)> {
    let view = |node: &NodeId| {
        let raft = cx.process(*node)?.raft();
        Some((raft.leader()?, raft.term()))
    };
    let first = view(nodes.first()?);
    first.filter(|_| nodes.iter().all(|node| view(node) == first))
}

/// Watches a run without faults for a write that times out as unknown under the first leader.
#[derive(Default)]
pub(super) struct Stability {
    /// The first leader that any node has known, and its term.
    leader: Option<(u32, u64)>,
    has_leader_changed: bool,
    pub(super) has_unknown_outcome: bool,
}

impl Stability {
    pub(super) fn on_status(&mut self, status: &crate::Status) {
        let Some((leader, term)) = self.leader else {
            self.leader = status.leader.map(|leader| (leader, status.term));
            return;
        };
        let has_stepped_down = status.id == leader && status.leader != Some(leader);
        self.has_leader_changed |= status.term > term || has_stepped_down;
    }

    pub(super) const fn on_unknown(&mut self, reason: &Reason) {
        self.has_unknown_outcome |= !self.has_leader_changed && matches!(reason, Reason::Timeout);
    }
}
