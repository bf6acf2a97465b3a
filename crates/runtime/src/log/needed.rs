//! The segments that a restart needs, shared with the thread that checks their presence.
//!
//! A segment is added after it has its name, and removed before it loses it.

use std::sync::Mutex;

use super::{Dir, segment_name};
use crate::sockets::lock;

#[derive(Debug)]
pub(crate) struct NeededSegments(Mutex<SegmentRange>);

/// The sequence numbers from `oldest` up to and including `open`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SegmentRange {
    pub(crate) oldest: u64,
    pub(crate) open: u64,
    /// Distinguishes the open file from a copy that has taken its name.
    pub(crate) open_inode: Option<u64>,
}

impl NeededSegments {
    pub(crate) fn new(dir: &dyn Dir, oldest: u64, open: u64) -> Self {
        let open_inode = dir.inode(&segment_name(open));
        Self(Mutex::new(SegmentRange { oldest, open, open_inode }))
    }

    pub(crate) fn range(&self) -> SegmentRange {
        *lock(&self.0)
    }

    pub(super) fn begin(&self, dir: &dyn Dir, open: u64) {
        let open_inode = dir.inode(&segment_name(open));
        let mut range = lock(&self.0);
        *range = SegmentRange { open, open_inode, ..*range };
    }

    pub(super) fn free(&self, oldest: u64) {
        lock(&self.0).oldest = oldest + 1;
    }
}
