//! Resource budget of an isolation check, and the reasons for an early exit: a deadline, a memory
//! limit, an anomaly, or a history that cannot be checked.

use alloc::boxed::Box;

use crate::{Anomaly, Judgement, Limits, NotCheckable, UnknownReason};

/// The reason why a check ends early.
#[derive(Debug)]
pub(super) enum Stop {
    Violated(Box<Anomaly>),
    Unknown(UnknownReason),
    NotCheckable(NotCheckable),
}

impl From<Anomaly> for Stop {
    fn from(anomaly: Anomaly) -> Self {
        Self::Violated(Box::new(anomaly))
    }
}

impl From<NotCheckable> for Stop {
    fn from(reason: NotCheckable) -> Self {
        Self::NotCheckable(reason)
    }
}

impl<W> From<Stop> for Judgement<W> {
    fn from(stop: Stop) -> Self {
        match stop {
            Stop::Violated(anomaly) => Self::Violated(anomaly),
            Stop::Unknown(reason) => Self::Unknown(reason),
            Stop::NotCheckable(reason) => Self::NotCheckable(reason),
        }
    }
}

/// Steps between two calls of `keep_going`. A step takes about ten instructions.
const POLL_INTERVAL: usize = 1 << 14;

/// The deadline and the memory bound of one check.
pub(super) struct Budget<'a> {
    keep_going: &'a mut dyn FnMut() -> bool,
    left: usize,
    bytes_max: usize,
}

impl<'a> Budget<'a> {
    /// Calls `keep_going` once before any work.
    pub(super) fn new(
        limits: &Limits,
        keep_going: &'a mut dyn FnMut() -> bool,
    ) -> Result<Self, Stop> {
        let mut budget = Self { keep_going, left: 0, bytes_max: limits.bytes_max };
        budget.spend(1)?;
        Ok(budget)
    }

    pub(super) fn keep_going(&mut self) -> &mut dyn FnMut() -> bool {
        self.keep_going
    }

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), Stop> {
        if let Some(left) = self.left.checked_sub(steps) {
            self.left = left;
            return Ok(());
        }
        self.left = POLL_INTERVAL;
        if (self.keep_going)() { Ok(()) } else { Err(Stop::Unknown(UnknownReason::Interrupted)) }
    }

    pub(super) const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Rejects an allocation above the memory bound.
    pub(super) const fn check_memory(&self, bytes: usize) -> Result<(), Stop> {
        if bytes > self.bytes_max {
            return Err(Stop::Unknown(UnknownReason::MemoryBound));
        }
        Ok(())
    }
}

/// The number of transactions or keys between two calls of `keep_going`.
pub(super) const STRIDE: usize = 4_096;

/// Calls `keep_going` once every [`STRIDE`] transactions or keys.
pub(super) fn poll(done: usize, keep_going: &mut dyn FnMut() -> bool) -> Result<(), Stop> {
    if done.is_multiple_of(STRIDE) && !keep_going() {
        return Err(Stop::Unknown(UnknownReason::Interrupted));
    }
    Ok(())
}
