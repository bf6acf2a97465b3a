//! Checkpoints: when one is due, and its pages if the state does not fit into one record.
//!
//! Each page is written after the previous one is durable, and a closing record follows the last.
//! Writes continue in between. Every key is in a page or a later record, or was dropped, so the
//! records from the first page on contain the whole state. The closing record allows older ones to
//! be deleted.
//!
//! At one page per fsync, clients could add keys faster than the checkpoint writes them. The next
//! page is therefore written without waiting whenever the pages so far are smaller than twice the
//! changes logged since the first page. The pages cannot exceed the initial state plus those
//! changes, so the checkpoint completes before the changes exceed the size of the initial state.
//!
//! An environment may keep the older records, so recovery skips those that the latest complete
//! checkpoint replaces.

use transport::{Bytes, Token};

/// The size of a log, in the unit in which the store measures it.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct LogSize {
    /// The latest checkpoint, as far as it is written. After a restart, this includes the pages of
    /// abandoned ones.
    checkpoint: u64,
    /// The other records since that checkpoint began.
    pub(crate) changes: u64,
}

impl LogSize {
    pub(crate) const fn add_page(&mut self, size: u64) {
        self.checkpoint = self.checkpoint.saturating_add(size);
    }

    pub(crate) const fn add_change(&mut self, size: u64) {
        self.changes = self.changes.saturating_add(size);
    }

    /// Whether a checkpoint is due for a state of this size. Otherwise the log is at most three
    /// times as large.
    ///
    /// The new checkpoint is smaller than the changes that it replaces or, if the state has shrunk,
    /// than half of its predecessor. So all checkpoints together cost at most twice the changes.
    pub(crate) const fn exceeds(self, state: u64) -> bool {
        self.changes > state || self.checkpoint > state.saturating_mul(2)
    }
}

/// A checkpoint that is being written.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Pages {
    pub(crate) first: Token,
    pub(crate) newest: Token,
    /// The last key of the newest page.
    pub(crate) last: Bytes,
}

impl Pages {
    /// Whether the next page should be written.
    pub(crate) fn is_due(&self, durable: Token, log: LogSize) -> bool {
        self.newest <= durable || log.checkpoint < log.changes.saturating_mul(2)
    }
}

/// A record's role in checkpointing.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Role {
    /// A checkpoint in one record.
    Whole,
    Page,
    Closing,
    /// Not part of a checkpoint.
    Change,
}

/// The number of leading records that a later checkpoint replaces. It is zero if the environment
/// has deleted them, and passes the checkpoint first.
pub(crate) fn replaced_len(roles: impl Iterator<Item = Role>) -> usize {
    let mut replaced = 0;
    // After a crash this is a page of an abandoned checkpoint, which only repeats other records.
    let mut first_page = None;
    for (index, role) in roles.enumerate() {
        match role {
            Role::Whole => {
                replaced = index;
                first_page = None;
            }
            Role::Page => first_page = first_page.or(Some(index)),
            Role::Closing => replaced = first_page.take().unwrap_or(replaced),
            Role::Change => {}
        }
    }
    replaced
}
