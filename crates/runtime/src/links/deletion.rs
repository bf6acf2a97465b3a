//! Detection of a data directory that is deleted or moved while its node runs.
//!
//! Writes to an open file still succeed after its deletion, so the node would acknowledge records
//! that are lost at the next restart.

use std::io::ErrorKind;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::log::Dir;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A periodic check that the write-ahead log exists. It runs on its own thread, because the event
/// loop must not block on disk I/O.
#[derive(Debug)]
pub(crate) struct DeletionCheck {
    due: Instant,
    running: Option<JoinHandle<bool>>,
}

impl DeletionCheck {
    pub(crate) fn new(now: Instant) -> Self {
        Self { due: now + CHECK_INTERVAL, running: None }
    }

    /// Starts a check if one is due, and returns whether the last check found the log missing.
    pub(crate) fn poll(&mut self, dir: &Arc<dyn Dir>, now: Instant) -> bool {
        if let Some(finished) = self.running.take_if(|running| running.is_finished()) {
            return finished.join().unwrap_or(false);
        }
        if self.running.is_none() && now >= self.due {
            self.due = now + CHECK_INTERVAL;
            let dir = Arc::clone(dir);
            // Check twice, because a directory listing can miss a segment that is being renamed.
            let search = move || lacks_log(&*dir) && lacks_log(&*dir);
            self.running = thread::Builder::new().name("identity".into()).spawn(search).ok();
        }
        false
    }
}

/// Errors other than `NotFound`, such as file descriptor exhaustion, do not count as a missing log.
fn lacks_log(dir: &dyn Dir) -> bool {
    match dir.names() {
        Ok(names) => !names.iter().any(|name| name.strip_suffix(".log").is_some()),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}
