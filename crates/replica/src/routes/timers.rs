//! The timers of open requests: their deadlines, their retransmissions, and the sweep that checks
//! both.
//!
//! A *long step* is one in which a node is busy, for example with a slow command. Timers do not run
//! meanwhile: each remembers [`Replica::stalled`](crate::Replica::stalled), the total time of such
//! steps, and is postponed by its increase. For a deadline, that extension is limited to twice the
//! step limit, and ends once the request waits for a former leader.
//!
//! # State
//!
//! Owns [`Sweep`], and changes nothing else.

use core::time::Duration;

use transport::Time;

use super::RETRY_DELAY;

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
pub(crate) enum Deadline {
    /// Long steps postpone `at`. `stalled` is their total when the request arrived, because earlier
    /// ones have not delayed it.
    Extensible { at: Time, stalled: Duration },
    /// Nothing postpones it: the request waits for a former leader.
    Fixed(Time),
}

/// The timer that repeats a forwarded request. It runs only while the request is forwarded.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Resend {
    /// The time between two copies, at least [`RETRY_DELAY`].
    interval: Duration,
    /// When the latest copy was sent.
    sent: Time,
    /// The total of long steps at that time.
    stalled: Duration,
}

/// The long steps so far, as one sweep sees them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stall {
    pub(super) total: Duration,
    /// How far they may postpone one deadline.
    pub(super) extension_max: Duration,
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
    pub(super) const fn begin(&mut self) {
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
    /// The deadline, with the extension for the long steps so far.
    pub(super) fn due(self, stall: Stall) -> Time {
        match self {
            Self::Extensible { at, stalled } => {
                at + stall.total.saturating_sub(stalled).min(stall.extension_max)
            }
            Self::Fixed(at) => at,
        }
    }
}

impl Resend {
    /// Creates a timer, which must be [restarted](Self::restart) with each copy, also the first.
    pub(crate) fn new(interval: Duration) -> Self {
        Self { interval: interval.max(RETRY_DELAY), sent: Time::ZERO, stalled: Duration::ZERO }
    }

    /// Records that a copy is sent. `stalled` is the total of long steps.
    pub(super) const fn restart(&mut self, now: Time, stalled: Duration) {
        self.sent = now;
        self.stalled = stalled;
    }

    /// When to send the next copy. `stalled` is the total of long steps.
    pub(super) fn due(self, stalled: Duration) -> Time {
        self.sent + self.interval + stalled.saturating_sub(self.stalled)
    }
}
