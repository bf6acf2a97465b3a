//! The timers of open requests: their deadlines, their retransmissions, and the sweep that checks
//! both.
//!
//! A *long step* is one in which a node is busy, for example with a slow command. Timers do not run
//! meanwhile: each remembers [`Replica::stalled`](crate::Replica::stalled), the total time of such
//! steps, and is postponed by its increase. For a deadline, that extension is limited to twice the
//! step limit, and ends once the request waits for a former leader. A request that waits for room
//! gets none for long steps in which other requests keep completing, or a slow machine would never
//! reject its excess. Nor does it get any while its node catches up: its client would resend it.
//!
//! A request in flight also has a *grace period* of half its timeout: from its start, and from each
//! move of the `backlog` ahead of it. That ends if its leader is lost. If that leader is replaced, as
//! by a transfer, the `sweep` shortens each grace period to a second.
//!
//! # State
//!
//! Owns [`Sweep`], and changes nothing else.

use core::time::Duration;

use transport::Time;

use crate::requests::RETRY_DELAY;

/// When to check all open requests next. Requests have no wake-ups of their own.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Sweep {
    /// The earliest time that was requested since the last sweep began.
    due: Option<Time>,
    /// Whether the leader has left requests parked for the next sweep, which is then scheduled.
    /// Later requests are held with them, so that none overtakes another.
    holds_requests: bool,
}

/// The time at which a request times out.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Deadline {
    at: Time,
    timeout_ns: u64,
    /// The long steps before the request arrived, which have not delayed it.
    earlier: Stall,
    /// The end of the grace period after the latest move ahead of the request.
    grace_end: Time,
    /// Whether long steps do not postpone `at`, because the request waits for a former leader.
    is_fixed: bool,
}

/// The timer that repeats a forwarded request. It runs only while the request is forwarded.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Resend {
    /// The time between two copies, at least [`RETRY_DELAY`].
    interval_ns: u64,
    /// When the latest copy was sent, or the backlog ahead of it last moved.
    since: Time,
    /// The total of long steps when that copy was sent.
    stalled_ns: u64,
}

/// The long steps so far.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Stall {
    pub(crate) total_ns: u64,
    /// The part of them in which requests kept completing.
    pub(crate) worked_ns: u64,
}

impl Sweep {
    /// Makes sure that a sweep runs no later than `at`.
    pub(crate) fn schedule_by(&mut self, at: Time) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    /// Makes a sweep run in this step, or in one that follows immediately.
    pub(crate) const fn schedule_now(&mut self) {
        self.due = Some(Time::ZERO);
    }

    /// Holds all new requests until the next sweep, which runs no later than `at`.
    pub(crate) fn hold_requests_until(&mut self, at: Time) {
        self.holds_requests = true;
        self.schedule_by(at);
    }

    /// Records that a sweep begins. It plans the held requests, which may be held again.
    pub(crate) const fn begin(&mut self) {
        self.due = None;
        self.holds_requests = false;
    }

    pub(crate) const fn due(&self) -> Option<Time> {
        self.due
    }

    pub(crate) const fn holds_requests(&self) -> bool {
        self.holds_requests
    }
}

impl Deadline {
    pub(crate) fn new(now: Time, timeout: Duration, earlier: Stall) -> Self {
        let timeout_ns = nanos(timeout);
        let at = now.plus_nanos(timeout_ns);
        Self { at, timeout_ns, earlier, grace_end: Time::ZERO, is_fixed: false }
    }

    /// Counts the timeout from `start`, unless the deadline is fixed.
    pub(crate) const fn restart_at(&mut self, start: Time) {
        if !self.is_fixed {
            self.at = start.plus_nanos(self.timeout_ns);
        }
    }

    /// Sets the deadline, and ends the grace period. Only a later move begins another.
    pub(crate) const fn fix(&mut self, at: Time) {
        self.at = at;
        self.grace_end = Time::ZERO;
        self.is_fixed = true;
    }

    /// Begins a grace period.
    pub(crate) fn grant_grace(&mut self, from: Time) {
        self.grace_end = self.grace_end.max(from.plus_nanos(self.half_timeout_ns()));
    }

    /// The deadline without any extension.
    pub(crate) const fn at(self) -> Time {
        self.at
    }

    /// Whether more than half of the timeout is left.
    pub(crate) fn is_fresh(self, now: Time) -> bool {
        now.plus_nanos(self.half_timeout_ns()) < self.at
    }

    /// The length of a grace period.
    pub(crate) const fn half_timeout_ns(self) -> u64 {
        self.timeout_ns / 2
    }

    pub(crate) const fn grace_end(self) -> Time {
        self.grace_end
    }

    /// The deadline, with the extension for the long steps so far.
    pub(crate) fn due(self, stall: Stall, extension_max: Duration) -> Time {
        self.extended(stall.total_ns.saturating_sub(self.earlier.total_ns), extension_max)
    }

    /// As [`due`](Self::due), for a request that waits for room.
    pub(crate) fn due_in_queue(self, stall: Stall, extension_max: Duration) -> Time {
        let stalled_ns = stall.total_ns.saturating_sub(self.earlier.total_ns);
        let worked_ns = stall.worked_ns - self.earlier.worked_ns;
        self.extended(stalled_ns.saturating_sub(worked_ns), extension_max)
    }

    fn extended(self, extension_ns: u64, extension_max: Duration) -> Time {
        if self.is_fixed {
            self.at
        } else {
            self.at.plus_nanos(extension_ns.min(nanos(extension_max)))
        }
    }
}

impl Resend {
    /// Creates a timer, which must be [restarted](Self::restart) with each copy, also the first.
    pub(crate) fn new(interval: Duration) -> Self {
        Self { interval_ns: nanos(interval.max(RETRY_DELAY)), since: Time::ZERO, stalled_ns: 0 }
    }

    /// Records that a copy is sent.
    pub(crate) const fn restart(&mut self, now: Time, stall: Stall) {
        self.since = now;
        self.stalled_ns = stall.total_ns;
    }

    /// Records that the backlog ahead of the request has moved, so that a copy would only add to it.
    pub(crate) fn postpone(&mut self, moved: Time) {
        self.since = self.since.max(moved);
    }

    /// When to send the next copy.
    pub(crate) const fn due(self, stall: Stall) -> Time {
        let stalled_ns = stall.total_ns.saturating_sub(self.stalled_ns);
        self.since.plus_nanos(self.interval_ns).plus_nanos(stalled_ns)
    }
}

/// A duration in nanoseconds, at most 584 years.
#[inline]
pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
