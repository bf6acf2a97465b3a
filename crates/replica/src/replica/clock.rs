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
//!
//! # State
//!
//! Owns [`LogClock`], and changes nothing else. Only `pause` also sets that clock.

use raft_core::Batch;
use transport::{Context, Process, Time};

use super::Replica;
use crate::{Machine, VersionStep};

/// The clock that gives the log time.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct LogClock {
    /// The last setting. `None` until the machine [uses log time](Machine::time).
    anchor: Option<Anchor>,
}

/// A log time, and the moment at which the clock showed it. From there, both advance together.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Anchor {
    pub(super) log_time: Time,
    /// The monotonic time of that moment.
    pub(super) set_at: Time,
}

impl LogClock {
    /// Makes the clock continue from `log_time`. `now` is the monotonic time.
    pub(super) const fn set(&mut self, log_time: Time, now: Time) {
        self.anchor = Some(Anchor { log_time, set_at: now });
    }

    pub(super) const fn anchor(&self) -> Option<Anchor> {
        self.anchor
    }

    /// Whether the machine uses log time.
    pub(super) const fn is_in_use(&self) -> bool {
        self.anchor.is_some()
    }

    /// The log time at the monotonic time `now`.
    fn read(&self, now: Time) -> Option<Time> {
        self.anchor.map(|anchor| anchor.log_time + now.since(anchor.set_at))
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// The timestamp for new commands: the log time, or the wall clock for a machine without it.
    pub(crate) fn time<P: Process>(&self, cx: &Context<'_, P>) -> Time {
        self.clock.read(cx.now()).unwrap_or(cx.wall())
    }

    /// Restarts the clock from the machine's time.
    pub(super) fn reset_clock<P: Process>(&mut self, cx: &Context<'_, P>) {
        if let Some(time) = self.machine.time() {
            self.clock.set(time, cx.now());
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

        // A blank entry has no commands, so it passes the second test too.
        let is_own = self.leads() && batch.term() == self.raft.term();
        let is_version_report =
            |command| matches!(M::version_step(command), Some(VersionStep::Supported { .. }));
        let continues = is_own || batch.entries().iter().all(is_version_report);

        let own = if continues { self.clock.read(cx.now()) } else { None };
        self.clock.set(own.map_or(time, |own| own.max(time)), cx.now());
    }

    /// Whether a new leader's cluster version and log time may be stale, because it has not yet
    /// applied an entry of its own term. Valid only on the leader.
    pub(crate) fn is_behind(&self) -> bool {
        !self.applier.has_reached_term(self.raft.term())
            && (self.machine.supported_version() > 0 || self.machine.time().is_some())
    }
}
