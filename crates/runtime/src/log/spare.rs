//! Preallocation of the next segment file.
//!
//! Overwriting zeros that are already on disk costs one data write. Appending also changes the file
//! system's metadata, and fsync waits for that.
//!
//! | state | the file `spare` |
//! |---|---|
//! | `Absent` | is missing, incomplete, or a recycled segment whose rename may not be durable |
//! | `Allocating` | is being filled by another thread |
//! | `Ready` | is durable, and has its full length |
//! | `Blocked` | also has a durable header, but is in use and could not be renamed |

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::files::{Dir, Storage};
use super::format::SegmentHeader;
use crate::data_directory::FileId;

pub(super) const NAME: &str = "spare";

/// The delay before an allocation is retried on a full disk.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Spare {
    dir: Arc<dyn Dir>,
    bytes: u64,
    state: State,
    /// When an allocation last failed for lack of space. Cleared once there is space.
    full_since: Option<Instant>,
    has_thread: bool,
}

enum State {
    Absent,
    Allocating(JoinHandle<io::Result<()>>),
    Ready,
    Blocked(Box<Blocked>),
}

/// The file stays open and unchanged. Writing it again would cost two fsyncs for each attempt, and
/// make a virus scanner open it again.
struct Blocked {
    file: Box<dyn Storage>,
    header: SegmentHeader,
    id: Option<FileId>,
}

impl Spare {
    pub(super) fn new(dir: Arc<dyn Dir>, bytes: u64) -> Self {
        Self { dir, bytes, state: State::Absent, full_since: None, has_thread: true }
    }

    /// Makes `prepare` synchronous, so that a simulation is deterministic.
    pub(super) const fn disable_thread(&mut self) {
        self.has_thread = false;
    }

    /// Starts to allocate the file, unless it already exists.
    pub(super) fn prepare(&mut self) {
        let is_early = self.full_since.is_some_and(|at| at.elapsed() < RETRY_INTERVAL);
        if is_early || !matches!(self.state, State::Absent) {
            return;
        }
        if !self.has_thread {
            return self.record_outcome(fill(&*self.dir, self.bytes));
        }

        let (dir, bytes) = (Arc::clone(&self.dir), self.bytes);
        let builder = thread::Builder::new().name("log spare".into());
        // If no thread can be spawned, the file is allocated on demand.
        if let Ok(handle) = builder.spawn(move || fill(&*dir, bytes)) {
            self.state = State::Allocating(handle);
        }
    }

    /// Returns the fully allocated file, once this header is durable in it. The call can be retried
    /// if the disk was full or the file in use.
    pub(super) fn take(&mut self, header: &SegmentHeader) -> io::Result<Box<dyn Storage>> {
        if let Some(file) = self.take_blocked(header) {
            return Ok(file);
        }

        let mut file = self.take_allocated()?;
        if header.file_bytes > self.bytes {
            file.set_len(header.file_bytes)?;
        }
        file.write_at(0, &header.encode())?;
        file.sync()?;
        Ok(file)
    }

    /// Keeps the result of `take` for the next call, because its rename was blocked.
    pub(super) fn put_back(&mut self, file: Box<dyn Storage>, header: SegmentHeader) {
        let id = self.dir.file_id(NAME);
        self.state = State::Blocked(Box::new(Blocked { file, header, id }));
    }

    /// Leaves the state `Blocked`. Returns its file, if that still fits `header`.
    fn take_blocked(&mut self, header: &SegmentHeader) -> Option<Box<dyn Storage>> {
        match std::mem::replace(&mut self.state, State::Absent) {
            State::Blocked(blocked) => {
                // An operator may have reacted to the warning by deleting the file.
                let is_intact = self.dir.file_id(NAME) == blocked.id
                    && !self.dir.is_shorter(NAME, header.file_bytes);
                (is_intact && blocked.header == *header).then_some(blocked.file)
            }
            other => {
                self.state = other;
                None
            }
        }
    }

    fn take_allocated(&mut self) -> io::Result<Box<dyn Storage>> {
        self.join_allocation(true);
        let outcome = match self.state {
            State::Ready if !self.dir.is_shorter(NAME, self.bytes) => Ok(()),
            _ => fill(&*self.dir, self.bytes),
        };
        if let Err(error) = outcome {
            self.record_error(&error);
            return Err(error);
        }

        self.state = State::Absent;
        self.full_since = None;
        self.dir.open(NAME)
    }

    /// Reuses the file of an obsolete segment as the spare, or removes it.
    pub(super) fn recycle(&mut self, name: &str) -> io::Result<()> {
        self.join_allocation(false);
        let fits = match self.dir.open(name) {
            // An operator has put back a read-only copy.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => false,
            file => file?.len()? == self.bytes,
        };
        match self.state {
            State::Absent if fits => {
                self.dir.rename(name, NAME)?;
                self.full_since = None;
            }
            _ => self.dir.remove(name)?,
        }
        Ok(())
    }

    /// Removes the file, to make room for a smaller one.
    pub(super) fn release(&mut self) -> io::Result<()> {
        self.join_allocation(true);
        self.state = State::Absent;
        self.dir.remove_if_present(NAME)
    }

    pub(super) fn is_disk_full(&mut self) -> bool {
        self.join_allocation(false);
        self.full_since.is_some()
    }

    /// Collects the result of a finished background allocation. Blocks for it if `wait` is set.
    fn join_allocation(&mut self, wait: bool) {
        let is_done =
            matches!(&self.state, State::Allocating(handle) if wait || handle.is_finished());
        if !is_done {
            return;
        }
        if let State::Allocating(handle) = std::mem::replace(&mut self.state, State::Absent)
            && let Ok(outcome) = handle.join()
        {
            self.record_outcome(outcome);
        }
    }

    fn record_outcome(&mut self, outcome: io::Result<()>) {
        match outcome {
            Ok(()) => {
                self.state = State::Ready;
                self.full_since = None;
            }
            Err(error) => self.record_error(&error),
        }
    }

    /// Records a disk-full error. Other errors lose nothing, since the file has no records yet.
    /// They close the log if they recur when the file is needed.
    fn record_error(&mut self, error: &io::Error) {
        if is_full(error) {
            self.full_since = Some(Instant::now());
        }
    }
}

impl Drop for Spare {
    /// Waits for the allocation. The next owner of the directory may turn the same file into a
    /// segment, whose records a late write would overwrite with zeros.
    fn drop(&mut self) {
        self.join_allocation(true);
    }
}

/// Whether an error can be resolved by freeing disk space.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

fn fill(dir: &dyn Dir, bytes: u64) -> io::Result<()> {
    const ZEROS: &[u8] = &[0; 1 << 16];
    let mut file = dir.open(NAME)?;
    if file.len()? == bytes {
        // This is a recycled segment. Make the rename durable, or a power loss could restore the
        // old name on a file that has a newer segment's header.
        return dir.sync_rename(&mut *file);
    }

    file.set_len(0)?;
    let mut offset = 0;
    while offset < bytes {
        let count = (bytes - offset).min(ZEROS.len() as u64);
        file.write_at(offset, &ZEROS[..count as usize])?;
        offset += count;
    }
    file.sync()
}
