//! Cancellation of the O(n log n) checkers: periodic calls of the caller's `keep_going` closure.

use crate::UnknownReason;

/// The number of steps between calls to `keep_going`.
const STEPS_PER_POLL: u32 = 4_096;

/// Polls `keep_going` every [`STEPS_PER_POLL`] steps.
pub(super) struct Cancellation<'a> {
    keep_going: &'a mut dyn FnMut() -> bool,
    steps: u32,
}

impl<'a> Cancellation<'a> {
    pub(super) fn new(keep_going: &'a mut dyn FnMut() -> bool) -> Self {
        Self { keep_going, steps: 0 }
    }

    pub(super) fn step(&mut self) -> Result<(), UnknownReason> {
        self.steps = self.steps.wrapping_add(1);
        if self.steps.is_multiple_of(STEPS_PER_POLL) && !(self.keep_going)() {
            return Err(UnknownReason::Interrupted);
        }
        Ok(())
    }
}
