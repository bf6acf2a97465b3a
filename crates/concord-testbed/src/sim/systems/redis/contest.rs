//! The rule `expired-grant`: a lease must not have expired by the time its client receives the
//! grant, even if a slow step delays the reply.
//!
//! In a healthy cluster, clients at all members compete for a new lock, and some members begin a
//! slow step that outlasts the lease. Log time must pause, so the second grant comes well after the
//! first. Lost keepalives void that guarantee, so the contest takes place after the faults.

use std::time::Duration;

use raft_core::Term;
use redis_machine::Node;
use simulator::{Violation, WorkloadContext};
use transport::{NodeId, Time};

use super::commands::{Call, call};
use super::entry::EXACT_VERSION;
use super::model::Model;

const LEASE_MS: u64 = 1_200;

/// The slow steps last up to a fifth longer, which is within the limit of a step.
const STEP_MS: u64 = 1_600;

/// The minimum remaining lease time. The rest of the lease covers the documented allowances, clock
/// drift, and the variation between slow steps.
const REMAINING_MIN: Duration = Duration::from_millis(350);

/// The interval between two attempts to acquire the lock (bids), and the number of attempts.
pub(super) const BID_PAUSE: Duration = Duration::from_millis(200);
pub(super) const BIDS: u32 = 12;

pub(super) struct Contest {
    begin: Time,
    term: Term,
    pub(super) bids: Vec<usize>,
    grants: Vec<(NodeId, Time)>,
}

impl Contest {
    /// Starts a contest. Returns `None` if the cluster version is too old, or if a member lags and
    /// so may reply late.
    pub(super) fn begin(model: &Model, now: Time) -> Option<Self> {
        let is_current =
            |node| model.progress.get(node).is_some_and(|it| it.applied == model.index);
        let contest = Self { begin: now, term: model.reads.term(), bids: vec![], grants: vec![] };
        let is_ready =
            model.machine.rules().0 >= EXACT_VERSION && model.members.iter().all(is_current);
        is_ready.then_some(contest)
    }

    pub(super) fn bid() -> Call {
        call(&["SET", "contested", "1", "NX", "PX", &LEASE_MS.to_string()])
    }

    /// The delay from the first bid to the slow steps. It varies, to hit every stage of the
    /// request.
    pub(super) fn delay(cx: &mut WorkloadContext<'_, Node>) -> Duration {
        Duration::from_micros(10 << cx.choose(10))
    }

    /// Begins a slow step at the node of the first bid, or at random members.
    pub(super) fn slow_down(&self, model: &Model, cx: &mut WorkloadContext<'_, Node>) {
        let first = self.bids.first().filter(|_| cx.choose(2) == 0);
        let only = first.map(|&request| model.requests[request].node);
        for &node in &model.members {
            if only.map_or_else(|| cx.choose(3) > 0, |only| only == node) {
                let length = Duration::from_millis(STEP_MS + cx.choose(STEP_MS / 5));
                cx.slow_step(node, length);
            }
        }
    }

    pub(super) fn on_reply(
        &mut self,
        request: usize,
        reply: &[u8],
        model: &Model,
        now: Time,
    ) -> Result<(), Violation> {
        if !self.bids.contains(&request) || !reply.starts_with(b"+OK") {
            return Ok(());
        }
        self.grants.push((model.requests[request].node, now));

        // Later grants may wait for a member that the slow steps have left behind.
        let [(one, first), (other, second)] = self.grants[..] else { return Ok(()) };
        let is_undisturbed = model.reads.term() == self.term && model.last_flush < self.begin;
        if is_undisturbed && second.since(first) < REMAINING_MIN {
            let detail =
                format!("{one} grants a lock of {LEASE_MS} ms at {first}, {other} at {second}");
            return Err(Violation::new("expired-grant", detail));
        }
        Ok(())
    }
}
