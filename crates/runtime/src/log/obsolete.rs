//! Freeing of obsolete files, which another program may have open.
//!
//! | the file | action |
//! |---|---|
//! | is the intact segment | becomes the spare, or is removed |
//! | is a partial copy of it, or a stray | is removed |
//! | is foreign, or a stray of another log | stays, and is reported |
//! | is in use | is *deferred*: this table applies again a second later |
//! | cannot be inspected, because of an I/O error | is left to the next start |
//!
//! # Invariants
//!
//! - A deferred file delays neither records nor the freeing of other files. Recovery ignores the
//!   gap that this leaves in the sequence numbers, as it does after a crash.
//! - Every attempt inspects the file again, because another one may have taken its name. Only Unix
//!   has the file IDs that show this for a stray.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

use super::format::{SEGMENT_HEADER_BYTES, SegmentHeader};
use super::{Condition, Log, segment_name};
use crate::data_directory::FileId;
use crate::in_use::InUse;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The most files that one retry tries, so that it delays the next records only briefly.
const RETRIED_FILES_MAX: usize = 16;

#[derive(Clone, Copy)]
pub(super) enum Obsolete {
    /// A segment that the newest durable checkpoint does not need.
    Segment { sequence: u64 },
    /// A file that recovery has found before the beginning of the log.
    Stray { sequence: u64, id: Option<FileId> },
}

/// The obsolete files that were in use. Each is listed once.
#[derive(Default)]
pub(super) struct Deferred {
    files: VecDeque<Obsolete>,
    retried_at: Option<Instant>,
}

impl Log {
    /// Frees a file, or defers that if it is in use.
    pub(super) fn free_file(&mut self, file: Obsolete) -> io::Result<()> {
        let result = match file {
            Obsolete::Segment { sequence } => self.free_segment(sequence),
            Obsolete::Stray { sequence, id } => self.remove_stray(sequence, id),
        };
        match result {
            Err(error) if InUse::of(&error).is_some() => self.deferred.files.push_back(file),
            result => result?,
        }
        Ok(())
    }

    /// Tries the deferred files again, if that is due.
    pub(super) fn free_deferred(&mut self, now: Instant) -> io::Result<()> {
        let is_early = self.deferred.retried_at.is_some_and(|at| now < at + RETRY_INTERVAL);
        if is_early || !self.has_deferred_files() {
            return Ok(());
        }

        self.deferred.retried_at = Some(now);
        let count = self.deferred.files.len().min(RETRIED_FILES_MAX);
        let files: Vec<Obsolete> = self.deferred.files.drain(..count).collect();
        files.into_iter().try_for_each(|file| self.free_file(file))
    }

    pub(super) fn has_deferred_files(&self) -> bool {
        !self.deferred.files.is_empty()
    }

    fn free_segment(&mut self, sequence: u64) -> io::Result<()> {
        let name = segment_name(sequence);
        self.needed.mark_obsolete(sequence);
        let condition = match self.needed.try_inspect(&*self.dir, sequence) {
            Err(error) if InUse::of(&error).is_some() => return Err(error),
            result => result.ok().flatten(),
        };

        match condition {
            Some(Condition::Intact) => self.spare.recycle(&name)?,
            // A partial copy may be sparse, or still being written, so it is not reused.
            Some(Condition::Lost) => self.dir.remove_if_present(&name)?,
            Some(Condition::Foreign | Condition::Unreadable) => self.needed.report_spared(sequence),
            // After an I/O error, the file is left to the next start.
            None => {}
        }
        self.needed.forget(sequence);
        Ok(())
    }

    /// The records of a stray are unknown, so only its ID tells it from a file that has replaced it.
    fn remove_stray(&self, sequence: u64, id: Option<FileId>) -> io::Result<()> {
        let name = segment_name(sequence);
        let found = self.dir.file_id(&name);
        let is_replaced = found.is_some() && found != id;
        if is_replaced || self.is_of_other_log(&name)? {
            self.needed.report_spared(sequence);
            return Ok(());
        }
        self.dir.remove_if_present(&name)
    }

    /// Whether the file's header has another owner or log ID. A header that is lost or damaged
    /// proves nothing: a rewrite leaves such segments of this log behind.
    fn is_of_other_log(&self, name: &str) -> io::Result<bool> {
        let is_other = |it: SegmentHeader| it.owner != self.owner || it.log_id != self.tail.log_id;
        let mut header = [0; SEGMENT_HEADER_BYTES];
        match self.dir.read_at(name, 0, &mut header) {
            Ok(()) => Ok(SegmentHeader::decode(&header).is_ok_and(is_other)),
            Err(error) if InUse::of(&error).is_some() => Err(error),
            Err(_) => Ok(false),
        }
    }
}
