//! Log time: the clock that timestamps commands and drives the machine's timers.
//!
//! Each node extrapolates from the last command with its monotonic clock. A lease never expires
//! early because of one invariant: *the timestamps of two commands differ by at most the real time
//! between them*.
//!
//! | a node applies | its clock | because |
//! |---|---|---|
//! | commands that it stamped in its current term | continues | it stamped them by this clock |
//! | other commands, or a snapshot | restarts from the machine's time | their leader's clock may be behind this one, for example after a restart |
//! | a blank entry, or version reports | continues | they start no lease. Every new leader writes them, so resetting the clock would extend leases at every leader change |
//!
//! A new leader stamps nothing before it has applied all earlier entries. `pause` stops the clock
//! while requests wait behind long steps.

use raft_core::Batch;
use transport::{Context, Input, Process, RequestId, Time};

use super::{ALARM, ALARM_INTERVAL, Replica, ReplicaProcess};
use crate::message::Wire;
use crate::{Machine, Rule};

impl<M: Machine, W> Replica<M, W> {
    /// The time at which the machine's next timer or clock correction is due.
    pub(super) fn next_alarm<P: Process>(&self, cx: &Context<'_, P>) -> Option<Time> {
        if !self.leads() || self.is_behind() {
            return None;
        }

        // A timer or correction stays due until its command is applied, which may take long.
        if self.open_alarms > 0 {
            return None;
        }

        let now = self.time(cx);
        let due = match self.correction(now, cx) {
            Some(_) => now,
            None if self.awaits_wall_clock(now, cx) => return None,
            None => self.machine.due()?,
        };
        Some(self.alarm_from.max(cx.now() + due.since(now)))
    }

    pub(super) fn fire_alarm<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>)
    where
        W: Wire<M>,
    {
        if self.alarm_at.is_none_or(|due| due > cx.now()) {
            return;
        }
        self.alarm_from = cx.now() + ALARM_INTERVAL;

        // The log time may have paused since the alarm was set.
        let now = self.time(cx);
        let is_due = || self.clock.is_none() || self.machine.due().is_some_and(|due| due <= now);
        let alarm = || if is_due() { self.machine.alarm(now) } else { None };
        if let Some(command) = self.correction(now, cx).or_else(alarm) {
            self.note_stamp(now, cx);
            let propose = raft_core::Request::Propose { id: ALARM, command };
            self.open_alarms += 1;
            self.step_raft(Input::Request(propose), cx);
        }
    }

    /// Records that a Raft request has completed.
    pub(super) fn note_ended(&mut self, id: RequestId) {
        if id == ALARM {
            self.open_alarms -= 1;
        }
    }

    /// The timestamp for new commands.
    pub(crate) fn time<P: Process>(&self, cx: &Context<'_, P>) -> Time {
        self.clock.map_or(cx.wall(), |(time, at)| time + cx.now().since(at))
    }

    /// Restarts the clock from the machine's time.
    pub(super) fn reset_clock<P: Process>(&mut self, cx: &Context<'_, P>) {
        if let Some(time) = self.machine.time() {
            self.clock = Some((time, cx.now()));
        }
    }

    /// Sets the clock after a batch was applied: see the table above.
    pub(super) fn follow_clock<P: Process>(
        &mut self,
        batch: &Batch<M::Command>,
        cx: &Context<'_, P>,
    ) {
        let Some(time) = self.machine.time() else {
            return;
        };
        let is_own = self.leads() && batch.term() == self.raft.term();
        let is_version_report = |command| matches!(M::said(command), Some(Rule::Known { .. }));
        let continues = is_own || batch.entries().iter().all(is_version_report);
        let own = self.clock.filter(|_| continues).map(|_| self.time(cx));
        self.clock = Some((own.map_or(time, |own| own.max(time)), cx.now()));
    }

    /// Whether a new leader's cluster version and log time may be stale, because it has not yet
    /// applied an entry of its own term.
    pub(super) fn is_behind(&self) -> bool {
        self.applied_term != self.raft.term()
            && (self.machine.known_rules() > 0 || self.machine.time().is_some())
    }
}
