//! Step and memory budget of the register search.

use crate::{Limits, UnknownReason};

/// This many register-search steps count as one step of [`Limits::steps_per_question`].
const STEPS_PER_MODEL_STEP: u64 = 4;

pub(super) struct Budget<'a> {
    keep_going: &'a mut dyn FnMut() -> bool,
    steps: u64,
    steps_max: u64,
    steps_per_poll: u64,
    next_poll: u64,
    bytes_left: usize,
    entries_left: usize,
}

impl<'a> Budget<'a> {
    pub(super) fn new(
        limits: &Limits,
        steps_max: u64,
        keep_going: &'a mut dyn FnMut() -> bool,
    ) -> Self {
        let (bytes_left, entries_left) = (limits.bytes_max, limits.entries_max);
        let steps_per_poll = u64::from(limits.steps_per_question) * STEPS_PER_MODEL_STEP;
        Self {
            keep_going,
            steps: 0,
            steps_max,
            steps_per_poll,
            next_poll: 0,
            bytes_left,
            entries_left,
        }
    }

    pub(super) fn spend(&mut self, steps: u64) -> Result<(), UnknownReason> {
        self.steps += steps;
        if self.steps >= self.next_poll {
            self.next_poll = self.steps + self.steps_per_poll;
            if !(self.keep_going)() {
                return Err(UnknownReason::Interrupted);
            }
        }
        if self.steps > self.steps_max { Err(UnknownReason::StepBound) } else { Ok(()) }
    }

    pub(super) fn reserve(&mut self, bytes: usize) -> Result<(), UnknownReason> {
        self.bytes_left = self.bytes_left.checked_sub(bytes).ok_or(UnknownReason::MemoryBound)?;
        Ok(())
    }

    /// Charges one entry against [`Limits::entries_max`], and `bytes` against the memory limit.
    pub(super) fn reserve_entry(&mut self, bytes: usize) -> Result<(), UnknownReason> {
        self.entries_left = self.entries_left.checked_sub(1).ok_or(UnknownReason::MemoryBound)?;
        self.reserve(bytes)
    }

    /// Runs `work`, and then releases the memory that it reserved.
    pub(super) fn scoped<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let left = (self.bytes_left, self.entries_left);
        let result = work(self);
        (self.bytes_left, self.entries_left) = left;
        result
    }

    pub(super) const fn bytes_left(&self) -> usize {
        self.bytes_left
    }

    pub(super) const fn steps(&self) -> u64 {
        self.steps
    }
}
