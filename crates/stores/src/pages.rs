//! Paged (fuzzy) checkpoints, for a state that does not fit into one record.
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

/// A checkpoint that is being written.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Pages {
    pub(crate) first: Token,
    pub(crate) newest: Token,
    /// The last key of the newest page.
    pub(crate) last: Bytes,
    /// The size of the pages so far, in the unit in which the store measures its log.
    pub(crate) size: u64,
}

impl Pages {
    /// Whether the next page should be written. `changes` is the size of the changes logged since
    /// the first page.
    pub(crate) fn is_due(&self, durable: Token, changes: u64) -> bool {
        self.newest <= durable || self.size < changes.saturating_mul(2)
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
