//! How the clients' operations ended.

use serde::{Deserialize, Serialize};

/// A count for each ending.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Tally {
    /// Answered.
    pub ok: u64,
    /// Certainly not executed.
    pub failed: u64,
    /// Perhaps executed, now or later.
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
