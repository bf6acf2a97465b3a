//! Cancellation of the O(n log n) checkers: periodic calls of the caller's `keep_going` closure.

use crate::UnknownReason;

/// Cheap steps between two calls of `keep_going`.
const STEPS_PER_QUESTION: u32 = 4_096;

/// Calls `keep_going` once in [`STEPS_PER_QUESTION`] steps.
pub(super) struct Pace<'a> {
    keep_going: &'a mut dyn FnMut() -> bool,
    steps: u32,
}

impl<'a> Pace<'a> {
    pub(super) fn new(keep_going: &'a mut dyn FnMut() -> bool) -> Self {
        Self { keep_going, steps: 0 }
    }

    pub(super) fn step(&mut self) -> Result<(), UnknownReason> {
        self.steps = self.steps.wrapping_add(1);
        if self.steps.is_multiple_of(STEPS_PER_QUESTION) && !(self.keep_going)() {
            return Err(UnknownReason::Interrupted);
        }
        Ok(())
    }
}
