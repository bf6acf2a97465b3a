//! Requests to a healed cluster that never get a final event.
//!
//! This is no stall if a retry succeeds, and some protocols drop requests by design. So it is a
//! note, unless responses are required. Only then does a run wait for them.

use std::time::Duration;

use transport::{NodeId, RequestId, Time};

use super::stalls::PROBE_TIMER;
use crate::{Simulated, Violation, WorkloadContext};

pub(super) const GIVE_UP_TIMER: u64 = PROBE_TIMER - 1;

/// Timeouts are tracked for this long after healing. With the wait that follows, that is within the
/// time limit of `progress`.
const TRACKED_FOR: Duration = Duration::from_secs(20);
const WAIT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Unanswered {
    requests: Vec<Request>,
    tracked_until: Time,
    is_waiting: bool,
}

struct Request {
    id: RequestId,
    node: NodeId,
    input: String,
}

impl Unanswered {
    pub(super) fn on_heal<P: Simulated>(&mut self, waits: bool, cx: &mut WorkloadContext<'_, P>) {
        self.tracked_until = cx.now() + TRACKED_FOR;
        self.is_waiting = waits;
        if waits {
            cx.set_timer(TRACKED_FOR + WAIT, GIVE_UP_TIMER);
        }
    }

    pub(super) fn on_timeout(&mut self, id: RequestId, node: NodeId, input: &str, now: Time) {
        if now < self.tracked_until {
            self.requests.push(Request { id, node, input: input.to_owned() });
        }
    }

    pub(super) fn on_final_event(&mut self, id: RequestId) {
        self.requests.retain(|request| request.id != id);
    }

    pub(super) fn on_crash(&mut self, node: NodeId) {
        self.requests.retain(|request| request.node != node);
    }

    pub(super) const fn give_up(&mut self) {
        self.is_waiting = false;
    }

    pub(super) const fn is_done(&self) -> bool {
        !self.is_waiting || self.requests.is_empty()
    }

    pub(super) fn violation(&self) -> Option<Violation> {
        let Request { id, node, input } = self.requests.first().filter(|_| self.is_done())?;
        let detail = format!(
            "{node} never responds to request {}, {input}, which it received after the faults",
            id.0
        );
        Some(Violation::new("unanswered", detail))
    }
}
