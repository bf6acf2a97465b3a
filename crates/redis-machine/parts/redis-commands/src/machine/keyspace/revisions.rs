//! Revisions: the index of a log entry plus an offset, which keeps fencing tokens rising when a
//! restore or a forced recovery has lost entries.
//!
//! A restore raises the offset with `BEGINLOAD`. A forced recovery appends the entry `REVISION
//! minimum skipped`. That call is valid under every cluster version, because it can be the last
//! entry of an old log, and no earlier release has written it.
//!
//! # Invariants
//!
//! - *Rising*: the offset never falls, and an existing key keeps its revision.

use super::Keyspace;

/// A higher revision is not accepted as a minimum, so that revisions keep fitting into an entry.
const MINIMUM_MAX: u64 = 1 << 53;

impl Keyspace {
    /// Skips `skipped` revisions, and more if that of the current entry is still below `minimum`.
    pub(in crate::machine) fn raise_revision(&mut self, minimum: u64, skipped: u64) {
        let index = self.entry();
        let wanted = self.revision.saturating_add(skipped).max(minimum).min(MINIMUM_MAX);
        self.revision = self.revision.max(wanted);
        self.revision_offset = self.revision - index;
    }

    /// Sets the index of the current entry.
    pub(in crate::machine) const fn set_entry(&mut self, index: u64) {
        self.revision = index + self.revision_offset;
    }

    /// Restores the offset from a snapshot.
    pub(in crate::machine) const fn load_revision_offset(&mut self, offset: u64) {
        self.revision_offset = offset;
        self.revision = offset;
    }

    /// The index of the log entry being applied.
    pub(in crate::machine) const fn entry(&self) -> u64 {
        self.revision - self.revision_offset
    }

    pub(in crate::machine) const fn revision_offset(&self) -> u64 {
        self.revision_offset
    }
}
