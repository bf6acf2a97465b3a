//! Preallocation of the next segment file.
//!
//! Overwriting zeros that are already on disk costs one data write. Appending also changes the file
//! system's metadata, and fsync waits for that.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::files::{Folder, Storage};

pub(super) const NAME: &str = "spare";

/// How long a full disk is left alone.
const PATIENCE: Duration = Duration::from_secs(1);

pub(super) struct Spare {
    folder: Arc<dyn Folder>,
    bytes: u64,
    state: State,
    /// When there was no room for the file, until there is.
    full_since: Option<Instant>,
    has_thread: bool,
}

enum State {
    Absent,
    Making(JoinHandle<io::Result<()>>),
    Ready,
}

impl Spare {
    pub(super) fn new(folder: Arc<dyn Folder>, bytes: u64) -> Self {
        Self { folder, bytes, state: State::Absent, full_since: None, has_thread: true }
    }

    /// Makes `prepare` do its work at once, so that a simulation is deterministic.
    pub(super) const fn forgo_thread(&mut self) {
        self.has_thread = false;
    }

    /// Begins to make the file, unless it is there.
    pub(super) fn prepare(&mut self) {
        let is_early = self.full_since.is_some_and(|at| at.elapsed() < PATIENCE);
        if is_early || !matches!(self.state, State::Absent) {
            return;
        }
        if !self.has_thread {
            return self.note(fill(&*self.folder, self.bytes));
        }

        let (folder, bytes) = (Arc::clone(&self.folder), self.bytes);
        let making = thread::Builder::new().name("log spare".into());
        // Without a thread the file is made when it is needed.
        if let Ok(making) = making.spawn(move || fill(&*folder, bytes)) {
            self.state = State::Making(making);
        }
    }

    /// The file, of full length. An error of a full disk may be tried again.
    pub(super) fn take(&mut self) -> io::Result<Box<dyn Storage>> {
        self.settle(true);
        let outcome = match self.state {
            State::Ready => Ok(()),
            _ => fill(&*self.folder, self.bytes),
        };
        if let Err(error) = outcome {
            self.failed(&error);
            return Err(error);
        }
        self.state = State::Absent;
        self.full_since = None;
        self.folder.open(NAME)
    }

    /// Takes over the file of a segment that is not needed any more, or removes it.
    pub(super) fn recycle(&mut self, name: &str) -> io::Result<()> {
        self.settle(false);
        let fits = self.folder.open(name)?.len()? == self.bytes;
        match self.state {
            State::Absent if fits => {
                self.folder.rename(name, NAME)?;
                self.full_since = None;
            }
            _ => self.folder.remove(name)?,
        }
        Ok(())
    }

    pub(super) fn is_disk_full(&mut self) -> bool {
        self.settle(false);
        self.full_since.is_some()
    }

    /// Takes note of a file that is finished; waits for it if `wait`.
    fn settle(&mut self, wait: bool) {
        let is_done = matches!(&self.state, State::Making(making) if wait || making.is_finished());
        if !is_done {
            return;
        }
        if let State::Making(making) = std::mem::replace(&mut self.state, State::Absent)
            && let Ok(outcome) = making.join()
        {
            self.note(outcome);
        }
    }

    fn note(&mut self, outcome: io::Result<()>) {
        match outcome {
            Ok(()) => {
                self.state = State::Ready;
                self.full_since = None;
            }
            Err(error) => self.failed(&error),
        }
    }

    /// Other errors come again when the file is needed, and end the log there.
    fn failed(&mut self, error: &io::Error) {
        if is_full(error) {
            self.full_since = Some(Instant::now());
        }
    }
}

/// Whether an error goes away when somebody makes room.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

fn fill(folder: &dyn Folder, bytes: u64) -> io::Result<()> {
    const ZEROS: &[u8] = &[0; 1 << 16];
    let mut file = folder.open(NAME)?;
    if file.len()? == bytes {
        // It was a segment. After a loss of power that name must not return to a file with the header of a later one.
        return folder.sync();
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
