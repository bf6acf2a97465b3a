//! Alarms: the commands that a leader proposes by itself, when a timer of the machine expires,
//! the log's wall clock needs a correction, or the minimum cluster version is not in force.
//!
//! # Invariant
//!
//! No alarm is set while one is in flight. A timer or correction stays due until its command is
//! applied, which may take long, so the log would fill with copies of that command.
//!
//! # State
//!
//! Owns [`Alarms`], and changes nothing else.

use core::time::Duration;

use raft_core::Request;
use transport::{Context, Input, Process, RequestId, Time};

use super::{ALARM, Replica, ReplicaProcess};
use crate::Machine;
use crate::message::Wire;

/// The minimum time between two alarms, which limits the rate of their log entries.
const ALARM_INTERVAL: Duration = Duration::from_millis(5);

/// The leader's timer for alarms. Its times are monotonic, not log time.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Alarms {
    /// When to propose the next command. Recomputed at the end of each step.
    due: Option<Time>,
    /// The earliest time for the next alarm: [`ALARM_INTERVAL`] after the last one.
    not_before: Time,
    /// The number of Raft requests with the ID [`ALARM`] that have not ended. A leadership transfer
    /// because of a wrong wall clock is one too, and may overlap with a command.
    in_flight: usize,
}

impl Alarms {
    /// Records that a Raft request has ended, which may be an alarm.
    pub(crate) fn note_ended(&mut self, id: RequestId) {
        if id == ALARM {
            self.in_flight -= 1;
        }
    }

    /// When the node must be woken for the next alarm.
    pub(super) const fn due(&self) -> Option<Time> {
        self.due
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Sets or clears the timer, at the end of each step.
    pub(super) fn schedule_alarm<P: Process>(&mut self, cx: &Context<'_, P>) {
        self.alarms.due = self.next_alarm(cx);
    }

    /// Proposes the command that is due, if the timer has expired.
    pub(super) fn fire_alarm<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        if self.alarms.due.is_none_or(|due| due > cx.now()) {
            return;
        }
        self.alarms.not_before = cx.now() + ALARM_INTERVAL;

        let now = self.time(cx);
        let command = if self.is_below_minimum_version() {
            self.minimum_version_command(now, cx.choose(u64::MAX))
        } else {
            self.correction(now, cx).or_else(|| self.timer_command(now))
        };
        if let Some(command) = command {
            self.note_stamp(now, cx);
            self.submit_alarm(Request::Propose { id: ALARM, command }, cx);
        }
    }

    /// Submits a request with the ID [`ALARM`]. No alarm is set until it ends.
    pub(super) fn submit_alarm<P: ReplicaProcess<M>>(
        &mut self,
        request: Request<M::Command>,
        cx: &mut Context<'_, P>,
    ) {
        debug_assert!(request.id() == ALARM, "only this ID ends an alarm");
        self.alarms.in_flight += 1;
        self.step_raft(Input::Request(request), cx);
    }

    /// The monotonic time at which the next command is due.
    fn next_alarm<P: Process>(&self, cx: &Context<'_, P>) -> Option<Time> {
        if !self.leads() || self.is_behind() {
            return None;
        }
        if self.alarms.in_flight > 0 {
            return None;
        }

        let now = self.time(cx);
        let due = match self.correction(now, cx) {
            Some(_) => now,
            None if self.is_below_minimum_version() => now,
            None if self.awaits_wall_clock(now, cx) => return None,
            None => self.machine.due()?,
        };
        Some(self.alarms.not_before.max(cx.now() + due.since(now)))
    }

    /// The command for the machine's timer, if that has expired at the log time `now`.
    fn timer_command(&self, now: Time) -> Option<M::Command> {
        // The log time may have paused since the alarm was set.
        let is_due = !self.clock.is_in_use() || self.machine.due().is_some_and(|due| due <= now);
        if is_due { self.machine.alarm(now) } else { None }
    }
}
