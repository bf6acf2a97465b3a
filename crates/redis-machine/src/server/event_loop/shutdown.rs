//! Graceful shutdown: the server responds to what it has accepted, and accepts nothing new.
//!
//! | phase | a started request | a request that waits at the node | the rest of a pipeline | ends |
//! |---|---|---|---|---|
//! | finishing | continues | may start | is submitted | after [`FINISH_TIMEOUT`] |
//! | rejecting | continues | is withdrawn | is rejected | [`READ_TIMEOUT`] after the last open request, or at the deadline |
//!
//! The drain also ends as soon as no connection has work left, or the node has exited.
//!
//! # Invariant
//!
//! Clients resend what has no reply when the connection closes. So each submitted request gets a
//! reply, if only `UNKNOWN` at the deadline.

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use runtime::Runtime;
use transport::RequestId;

use super::EventLoop;
use crate::server::commands::cluster;
use crate::server::connection::{Pop, Stage};
use crate::server::counters::Failure;

/// How long requests may still start. It covers a change of leader, and an ordinary burst.
pub(super) const FINISH_TIMEOUT: Duration = Duration::from_secs(2);
/// How long clients have to read their last replies.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The least time until the deadline: twice the default request timeout. The node normally ends
/// each request by itself before that, except behind a slow command.
const DRAIN_TIMEOUT_MIN: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Phase {
    Serving,
    Finishing,
    Rejecting,
}

/// The timers of a shutdown.
#[derive(Debug)]
pub(super) struct Drain {
    begin: Instant,
    /// The time from `begin` to the deadline.
    timeout: Duration,
    /// When a request was last open.
    busy_at: Instant,
}

/// The time until the deadline. The handover and the drain share their allowance for slow commands,
/// so that a stop takes at most twice the step limit plus 10 s.
fn drain_timeout(step_limit: Duration, handover: Duration) -> Duration {
    let slow = step_limit.saturating_mul(2);
    let remaining = slow.saturating_add(DRAIN_TIMEOUT_MIN).saturating_sub(handover);
    DRAIN_TIMEOUT_MIN.max(slow).min(remaining).max(FINISH_TIMEOUT)
}

impl EventLoop {
    pub(super) fn begin_drain(&mut self, now: Instant) -> Drain {
        self.phase = Phase::Finishing;
        let step_limit = self.shared.runtime.runtime().map_or(Duration::ZERO, Runtime::step_limit);
        let began = self.shared.mailbox.stop_began.get().copied().unwrap_or(now);
        Drain { begin: now, timeout: drain_timeout(step_limit, now - began), busy_at: now }
    }

    /// Runs one round of a shutdown.
    pub(super) fn drain(&mut self, drain: &mut Drain, now: Instant) -> ControlFlow<()> {
        // An exiting node emits its last events first, so this check precedes their dispatch.
        let is_last = now - drain.begin > drain.timeout || !self.shared.runtime.is_running();
        if self.phase == Phase::Finishing && (is_last || now - drain.begin >= FINISH_TIMEOUT) {
            self.phase = Phase::Rejecting;
            let open = self.connections.iter().flatten().filter(|it| it.has_open_request());
            self.withdrawn.extend(open.map(|connection| RequestId(connection.id)));
        }
        self.send_withdrawals();
        self.send_unsent();

        let node_events = std::mem::take(&mut *self.node_events());
        for event in node_events {
            self.dispatch_event(event);
        }
        for id in self.startup_queue.clear() {
            if let Some(slot) = self.slot_of(id.0) {
                self.refuse(slot, Failure::Stopping, None);
            }
        }
        self.expire_relays(now);
        self.check_stalls(now);

        // Every connection is visited anyway.
        self.woken.clear();
        self.unread.clear();
        for slot in 0..self.connections.len() {
            self.drain_connection(slot);
        }

        let connections = || self.connections.iter().flatten();
        if connections().any(|connection| connection.has_open_request()) {
            drain.busy_at = now;
        }
        let is_open = connections().any(|connection| {
            connection.is_open()
                || connection.is_mid_pipeline && matches!(connection.stage, Stage::Ready)
        });
        let is_over = is_last || !is_open || now - drain.busy_at > READ_TIMEOUT;
        if is_over { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn drain_connection(&mut self, slot: usize) {
        self.end_wait(slot, Pop::Stopping);
        let Some(connection) = &mut self.connections[slot] else { return };
        connection.is_writable = true;
        connection.awaits_report = false;

        // Without the remaining replies, the client would resend the executed part too.
        if connection.is_mid_pipeline {
            self.advance(slot);
        } else if connection.write().is_err() {
            self.close(slot);
        }
    }

    /// Closes all connections. The outcome of a request that is still open is unknown.
    pub(super) fn close_all(&mut self) {
        let text = cluster::shutdown_error(&self.shared);
        for connection in self.connections.iter_mut().flatten() {
            if connection.has_open_request() {
                connection.refuse(&text);
                self.shared.mailbox.counts.failed(Failure::Unknown);
            }
            let _ = connection.write();
            connection.stream.close();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drain_is_shorter_after_a_long_handover() {
        for (step_limit, handover, drain) in [(10, 0, 20), (10, 26, 2), (0, 0, 8), (0, 6, 2)] {
            let [step_limit, handover] = [step_limit, handover].map(Duration::from_secs);
            assert_eq!(drain_timeout(step_limit, handover).as_secs(), drain);
        }
    }
}
