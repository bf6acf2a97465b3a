//! Counts of client operations by outcome.

use serde::{Deserialize, Serialize};

/// The number of operations with each outcome.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Tally {
    /// Completed with a response.
    pub ok: u64,
    /// Certainly not executed.
    pub failed: u64,
    /// May have been executed, or may still be.
    pub unknown: u64,
}

impl Tally {
    /// Adds the counts of `other`.
    pub const fn add(&mut self, other: &Self) {
        self.ok += other.ok;
        self.failed += other.failed;
        self.unknown += other.unknown;
    }
}
