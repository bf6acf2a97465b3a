//! Conflict edges: pairs of writes whose order is implied by a read.

use alloc::vec::Vec;

use crate::order::Arrange;

/// `older` and `newer` write the same key. `reader` saw `newer` although `older` precedes the read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Conflict {
    pub(super) newer: u32,
    pub(super) older: u32,
    pub(super) reader: u32,
}

/// Sorts the conflicts by `newer` and keeps one for each pair.
pub(super) fn compact(conflicts: &mut Vec<Conflict>) {
    conflicts.arrange();
    conflicts.dedup_by_key(|it| (it.newer, it.older));
}
