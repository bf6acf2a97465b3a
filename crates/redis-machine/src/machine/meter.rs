//! Work meter: the cost of the command that a script is calling, in steps.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::{Done, Fault};

/// The error of a command that would exceed the rest of its script's budget. No client sees it: the script is rolled back.
pub(super) const EXHAUSTED: Fault = "ERR script budget exhausted";

/// Counts the steps of one command. Read commands charge through a shared reference.
#[derive(Debug)]
pub(super) struct Meter {
    used: AtomicU64,
    limit: u64,
}

impl Default for Meter {
    fn default() -> Self {
        Self { used: AtomicU64::new(0), limit: u64::MAX }
    }
}

impl Clone for Meter {
    fn clone(&self) -> Self {
        Self { used: self.used.load(Relaxed).into(), limit: self.limit }
    }
}

impl Meter {
    /// Starts a command that may take `limit` steps.
    pub(super) fn start(&mut self, limit: u64) {
        *self = Self { used: AtomicU64::new(0), limit };
    }

    /// Ends the command and returns its steps. More than the limit means that it was cut short and must be rolled back.
    pub(super) fn finish(&mut self) -> u64 {
        std::mem::take(self).used.into_inner()
    }

    /// Charges for work that is about to be done.
    pub(super) fn charge(&self, steps: u64) -> Done {
        let used = self.used.load(Relaxed).saturating_add(steps);
        self.used.store(used, Relaxed);
        if used > self.limit { Err(EXHAUSTED) } else { Ok(()) }
    }
}
