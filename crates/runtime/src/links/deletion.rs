//! Detection of a data directory that is deleted or moved while its node runs.
//!
//! Writes to an open file still succeed then, so the node would acknowledge records that no restart can find.

use std::io::ErrorKind;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::log::Folder;

const CHECK_PAUSE: Duration = Duration::from_secs(1);

/// A periodic search for the write-ahead log. It has a thread of its own, because the loop waits for no disk.
#[derive(Debug)]
pub(crate) struct DeletionCheck {
    due: Instant,
    running: Option<JoinHandle<bool>>,
}

impl DeletionCheck {
    pub(crate) fn new(now: Instant) -> Self {
        Self { due: now + CHECK_PAUSE, running: None }
    }

    /// Starts a search if one is due, and returns whether the last one has found the log to be gone.
    pub(crate) fn poll(&mut self, folder: &Arc<dyn Folder>, now: Instant) -> bool {
        if let Some(finished) = self.running.take_if(|running| running.is_finished()) {
            return finished.join().unwrap_or(false);
        }
        if self.running.is_none() && now >= self.due {
            self.due = now + CHECK_PAUSE;
            let folder = Arc::clone(folder);
            // A listing can miss a segment that is being renamed.
            let search = move || lacks_log(&*folder) && lacks_log(&*folder);
            self.running = thread::Builder::new().name("identity".into()).spawn(search).ok();
        }
        false
    }
}

/// Other errors, such as a lack of file descriptors, say nothing about the log.
fn lacks_log(folder: &dyn Folder) -> bool {
    match folder.names() {
        Ok(names) => !names.iter().any(|name| name.strip_suffix(".log").is_some()),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}
