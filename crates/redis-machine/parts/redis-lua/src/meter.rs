//! Metering of the steps and the memory of a run.
//!
//! Both affect replicated results, so memory is counted in fixed sizes, independent of the
//! allocator and of collection capacities.

use super::vm::{Run, Stop};
use super::{Dialect, STEP_BYTES};

/// The limits of one run.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Allowance {
    /// The number of steps.
    pub steps: u64,
    /// The memory in bytes.
    pub bytes: u64,
}

/// The steps and the memory that a run has left.
#[derive(Debug)]
pub struct Meter {
    pub(super) left: Allowance,
    pub(super) dialect: Dialect,
    /// Whether the memory is exhausted. No steps are left then.
    is_full: bool,
    /// Whether a call to `surcharge` has exceeded the remaining steps.
    is_overdrawn: bool,
}

impl Meter {
    pub(super) const fn new(left: Allowance, dialect: Dialect) -> Self {
        Self { left, dialect, is_full: false, is_overdrawn: false }
    }

    pub(super) const fn unlimited(dialect: Dialect) -> Self {
        Self::new(Allowance { steps: u64::MAX, bytes: u64::MAX }, dialect)
    }

    /// Charges steps in both dialects.
    #[inline]
    pub(super) const fn spend(&mut self, steps: usize) -> Run<()> {
        self.spend_long(steps as u64)
    }

    #[inline]
    const fn spend_long(&mut self, steps: u64) -> Run<()> {
        match self.left.steps.checked_sub(steps) {
            Some(left) => {
                self.left.steps = left;
                Ok(())
            }
            None => {
                self.left.steps = 0;
                Err(Stop::Limit)
            }
        }
    }

    /// Charges for work that the legacy dialect does not count. An overrun ends the run at its next
    /// charge.
    #[inline]
    pub(super) const fn surcharge(&mut self, steps: usize) {
        if !self.is_legacy() && self.spend(steps).is_err() {
            self.is_overdrawn = true;
        }
    }

    /// Counts memory. An overrun ends the run at its next charge.
    #[inline]
    pub(super) const fn allocate(&mut self, bytes: usize) {
        match self.left.bytes.checked_sub(bytes as u64) {
            Some(left) => self.left.bytes = left,
            None => (self.left.steps, self.left.bytes, self.is_full) = (0, 0, true),
        }
    }

    /// Releases the memory of a temporary buffer.
    pub(super) const fn release(&mut self, bytes: usize) {
        self.left.bytes = self.left.bytes.saturating_add(bytes as u64);
    }

    /// Ends the run unless a buffer of this size fits.
    pub(super) const fn reserve(&mut self, bytes: usize) -> Run<()> {
        if bytes as u64 > self.left.bytes {
            self.allocate(bytes);
        }
        self.check()
    }

    /// Ends the run if a surcharge or an allocation has exceeded its limit.
    #[inline]
    pub const fn check(&self) -> Run<()> {
        if self.is_full || self.is_overdrawn { Err(Stop::Limit) } else { Ok(()) }
    }

    #[inline]
    pub(super) const fn is_legacy(&self) -> bool {
        matches!(self.dialect, Dialect::Legacy)
    }

    /// Returns `true` if the memory is exhausted.
    #[inline]
    pub const fn is_full(&self) -> bool {
        self.is_full
    }
}

impl super::Vm<'_> {
    /// Charges for work that takes longer than an instruction.
    #[inline]
    pub const fn spend(&mut self, steps: usize) -> Run<()> {
        self.heap.meter.spend(steps)
    }

    /// As [`spend`](Self::spend), for a count that may exceed 32 bits.
    #[inline]
    pub const fn spend_long(&mut self, steps: u64) -> Run<()> {
        self.heap.meter.spend_long(steps)
    }

    /// Charges for bytes that are read or written.
    #[inline]
    pub const fn spend_bytes(&mut self, bytes: usize) -> Run<()> {
        self.spend(bytes / STEP_BYTES)
    }

    /// Charges for work that the legacy dialect does not count.
    #[inline]
    pub const fn surcharge(&mut self, steps: usize) -> Run<()> {
        self.heap.meter.surcharge(steps);
        self.heap.meter.check()
    }

    /// Charges for memory that is held until the run ends. Call it before allocating.
    #[inline]
    pub const fn allocate(&mut self, bytes: usize) -> Run<()> {
        self.heap.meter.allocate(bytes);
        self.heap.meter.check()
    }

    /// Ends the run unless a temporary buffer of this size fits.
    pub(crate) const fn reserve(&mut self, bytes: usize) -> Run<()> {
        self.heap.meter.reserve(bytes)
    }

    /// Counts a temporary buffer of `bytes` as allocated while `body` runs.
    pub fn holding<T>(&mut self, bytes: usize, body: impl FnOnce(&mut Self) -> Run<T>) -> Run<T> {
        self.allocate(bytes)?;
        let outcome = body(self);
        self.heap.meter.release(bytes);
        outcome
    }

    /// Returns the remaining steps.
    #[inline]
    pub const fn steps_left(&self) -> u64 {
        self.heap.meter.left.steps
    }

    /// Returns `true` in the legacy dialect.
    #[inline]
    pub const fn is_legacy(&self) -> bool {
        self.heap.meter.is_legacy()
    }
}
