//! Time jumps: a run of a few seconds reaches timers that are days away.
//!
//! The service sees the log time plus an offset. The offset is part of the replicated state, and
//! grows by a function of the log, so all replicas jump at the same entry. Raft, sessions and
//! idempotency keys keep the plain log time.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use transport::Time;

use crate::Context;
use crate::machine::TIMER_STUCK;

const JUMPS_MAX: u32 = 16;

/// A timer that is due sooner than this fires without a time jump.
const DISTANCE_MIN: Duration = Duration::from_millis(500);

/// A jump ends this long before the timer, so that a command can still come first.
const JUMP_MARGIN: Duration = Duration::from_millis(1);

/// The average number of commands, and of fired timers, per time jump.
const COMMANDS_PER_JUMP: u64 = 8;
const TIMERS_PER_JUMP: u64 = 2;

/// The offset of a service's time, and statistics of its timers.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(super) struct Timers {
    offset: Duration,
    jumps: u32,
    pub(super) fired: u64,
    pub(super) was_set: bool,
}

impl Timers {
    /// The context that the service sees.
    pub(super) fn shift(&self, context: Context) -> Context {
        Context { time: context.time + self.offset, ..context }
    }

    /// The log time at which a timer of the service is due.
    pub(super) fn log_time(&self, due: Option<Duration>) -> Option<Duration> {
        due.map(|due| due.saturating_sub(self.offset))
    }

    /// Records the next timer after command number `count`. `context` has the unshifted log time.
    pub(super) fn after_command(&mut self, count: u64, context: Context, due: Option<Duration>) {
        self.was_set |= due.is_some();

        // The first jump is not left to chance, so that a single seed reaches a timer.
        let is_overdue = self.fired == 0 && count >= COMMANDS_PER_JUMP / 2;
        if is_overdue || is_chosen(context, COMMANDS_PER_JUMP) {
            self.jump(context, due);
        }
    }

    /// Records the next timer, after one has fired.
    pub(super) fn after_timer(&mut self, context: Context, due: Option<Duration>) {
        assert!(due.is_none_or(|due| due > self.shift(context).time), "{TIMER_STUCK}");
        self.fired += 1;
        if is_chosen(context, TIMERS_PER_JUMP) {
            self.jump(context, due);
        }
    }

    fn jump(&mut self, context: Context, due: Option<Duration>) {
        // No real node reaches a time that the log cannot represent.
        let Some(due) = due.filter(|due| *due < Time::MAX.since(Time::ZERO)) else {
            return;
        };
        let distance = due.saturating_sub(self.shift(context).time);
        if distance >= DISTANCE_MIN && self.jumps < JUMPS_MAX {
            self.offset += distance - JUMP_MARGIN;
            self.jumps += 1;
        }
    }
}

/// Selects one in `period` entries. The nanoseconds of their timestamps are random.
fn is_chosen(context: Context, period: u64) -> bool {
    (u64::from(context.time.subsec_nanos()) + context.index).is_multiple_of(period)
}
