//! Requests to a healed cluster that never get a final event.
//!
//! This is no stall, because a retry may succeed. But a client without a timeout would hang.

use std::time::Duration;

use transport::{NodeId, RequestId, Time};

use super::stalls::PROBE_TIMER;
use crate::{Simulated, Violation, WorkloadContext};

pub(super) const GIVE_UP_TIMER: u64 = PROBE_TIMER - 1;

/// Timeouts are tracked for this long after healing.
const TRACKED_FOR: Duration = Duration::from_secs(20);

/// The wait for their responses ends this long before the time limit of `progress`.
const MARGIN: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Unanswered {
    requests: Vec<Request>,
    /// The time of healing, if responses are required.
    tracked_from: Option<Time>,
    is_waiting: bool,
}

struct Request {
    id: RequestId,
    node: NodeId,
    input: String,
}

impl Unanswered {
    /// Begins to track requests. `limit` is the time limit of `progress`.
    pub(super) fn start<P: Simulated>(&mut self, limit: Duration, cx: &mut WorkloadContext<'_, P>) {
        self.tracked_from = Some(cx.now());
        self.is_waiting = true;
        self.on_timer(limit, cx);
    }

    pub(super) fn on_timeout(&mut self, id: RequestId, node: NodeId, input: &str, now: Time) {
        if self.tracked_from.is_some_and(|from| now < from + TRACKED_FOR) {
            self.requests.push(Request { id, node, input: input.to_owned() });
        }
    }

    pub(super) fn on_final_event(&mut self, id: RequestId) {
        self.requests.retain(|request| request.id != id);
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.requests.retain(|request| request.node != node);
    }

    /// Gives up, unless the limit has yet to pass.
    pub(super) fn on_timer<P: Simulated>(
        &mut self,
        limit: Duration,
        cx: &mut WorkloadContext<'_, P>,
    ) {
        let wait = (limit * (1 << cx.sim.engine.patience_doublings())).saturating_sub(MARGIN);
        match self.tracked_from.map(|from| from + wait).filter(|until| cx.now() < *until) {
            Some(until) => cx.set_timer(until.since(cx.now()), GIVE_UP_TIMER),
            None => self.is_waiting = false,
        }
    }

    pub(super) const fn is_done(&self) -> bool {
        !self.is_waiting || self.requests.is_empty()
    }

    pub(super) fn violation(&self) -> Option<Violation> {
        let Request { id, node, input } = self.requests.first().filter(|_| self.is_done())?;
        let detail = format!(
            "{node} never responds to request {}, {input}, which it received after the faults. If it \
             may ignore requests, declare that with `Test::may_drop_requests`",
            id.0
        );
        Some(Violation::new("unanswered", detail))
    }
}
