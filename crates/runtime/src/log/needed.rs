//! The segments that a restart needs, shared with the thread that checks their presence.
//!
//! A segment is added after it has its name, and removed before it loses it.

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::{Dir, segment_name};
use crate::data_directory::FileId;
use crate::sockets::lock;

#[derive(Debug, Default)]
pub(crate) struct NeededSegments(Mutex<Segments>);

#[derive(Clone, Debug, Default)]
pub(crate) struct Segments {
    /// The length that each file must have, by sequence number.
    pub(crate) lengths: BTreeMap<u64, u64>,
    pub(crate) open: u64,
    /// Distinguishes the open file from a copy that has taken its name.
    pub(crate) open_id: Option<FileId>,
}

impl NeededSegments {
    pub(crate) fn current(&self) -> Segments {
        lock(&self.0).clone()
    }

    /// Adds a segment, which becomes the open one.
    pub(crate) fn begin(&self, dir: &dyn Dir, open: u64, file_bytes: u64) {
        let open_id = dir.file_id(&segment_name(open));
        let mut segments = lock(&self.0);
        segments.lengths.insert(open, file_bytes);
        segments.open = open;
        segments.open_id = open_id;
    }

    /// Remembers a loss of the open segment. Call it before an action that would hide the evidence.
    pub(super) fn verify_open(&self, dir: &dyn Dir) {
        let segments = self.current();
        if segments.is_lost(dir, segments.open) {
            // No file has this length.
            lock(&self.0).lengths.insert(segments.open, u64::MAX);
        }
    }

    pub(super) fn free(&self, oldest: u64) {
        lock(&self.0).lengths.remove(&oldest);
    }
}

impl Segments {
    /// Whether a needed segment is missing or too short, or is open and was replaced.
    pub(crate) fn is_lost(&self, dir: &dyn Dir, sequence: u64) -> bool {
        let name = segment_name(sequence);
        let open_id = self.open_id.filter(|_| sequence == self.open);
        let is_replaced =
            open_id.is_some_and(|open| dir.file_id(&name).is_some_and(|it| it != open));
        is_replaced
            || self.lengths.get(&sequence).is_some_and(|&bytes| dir.is_shorter(&name, bytes))
    }
}
