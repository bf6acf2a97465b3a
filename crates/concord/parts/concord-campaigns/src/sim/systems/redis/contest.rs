//! The rule `expired-grant`: a lease must not have expired by the time its client receives the
//! grant, even if a slow step delays the reply.
//!
//! In a healthy cluster, clients at all members compete for a new lock, and some members begin a
//! slow step that outlasts the lease. Log time (the replicated clock by which keys expire) must
//! pause meanwhile, so that the second grant comes well after the first. The guarantee does not
//! hold if keepalives are lost, so this check runs after the faults have ended.

use std::time::Duration;

use raft_core::Term;
use redis_machine::Node;
use simulator::{Violation, WorkloadContext};
use transport::{NodeId, Time};

use super::commands::{Call, call};
use super::model::Model;

const LEASE_MS: u64 = 1_200;

/// The minimum duration of a slow step. Up to 20% is added at random, which stays below the step
/// limit.
const STEP_MS: u64 = 1_600;

/// The minimum time between two grants of the lock. It is shorter than the lease, to allow for the
/// server's timing tolerances, clock drift, and slow steps of different lengths.
const REMAINING_MIN: Duration = Duration::from_millis(350);

/// The interval between two attempts to acquire the lock, and the number of attempts.
pub(super) const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(200);
pub(super) const LOCK_ATTEMPTS: u32 = 12;

pub(super) struct LockContention {
    started_at: Time,
    term: Term,
    pub(super) lock_requests: Vec<usize>,
    grants: Vec<(NodeId, Time)>,
}

impl LockContention {
    /// Starts the check. Returns `None` if a member lags, and so may reply late.
    pub(super) fn begin(model: &Model, now: Time) -> Option<Self> {
        let is_current =
            |node| model.progress.get(node).is_some_and(|it| it.applied == model.index);
        let check = Self {
            started_at: now,
            term: model.reads.term(),
            lock_requests: vec![],
            grants: vec![],
        };
        model.members.iter().all(is_current).then_some(check)
    }

    pub(super) fn lock_command() -> Call {
        call(&["SET", "contested", "1", "NX", "PX", &LEASE_MS.to_string()])
    }

    /// The delay from the first lock request to the slow steps. It varies, to hit every stage of
    /// the request.
    pub(super) fn delay(cx: &mut WorkloadContext<'_, Node>) -> Duration {
        Duration::from_micros(10 << cx.choose(10))
    }

    /// Begins a slow step at the node that received the first lock request, or at random members.
    pub(super) fn slow_down(&self, model: &Model, cx: &mut WorkloadContext<'_, Node>) {
        let first = self.lock_requests.first().filter(|_| cx.choose(2) == 0);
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
        if !self.lock_requests.contains(&request) || !reply.starts_with(b"+OK") {
            return Ok(());
        }
        self.grants.push((model.requests[request].node, now));

        // Check only the first two grants. Later ones may be delayed at a member that lags after
        // its slow step.
        let [(first_node, first), (second_node, second)] = self.grants[..] else { return Ok(()) };
        let is_undisturbed = model.reads.term() == self.term && model.last_flush < self.started_at;
        if is_undisturbed && second.since(first) < REMAINING_MIN {
            let detail = format!(
                "{first_node} grants a lock of {LEASE_MS} ms at {first}, {second_node} at {second}"
            );
            return Err(Violation::new("expired-grant", detail));
        }
        Ok(())
    }
}
