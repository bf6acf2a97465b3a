//! Detection of a data directory or of log segments that are lost while their node runs.
//!
//! A segment is *lost* if it is missing or too short, or if a copy has replaced the open one.
//!
//! | lost | a node that can rewrite its log, and has its lock file | any other node |
//! |---|---|---|
//! | the directory | exits | exits |
//! | the open segment | warns, and rewrites the log | exits, because its writes would be lost |
//! | a closed segment that is still needed | warns, and rewrites the log | warns; a checkpoint can save its state |

use std::io::ErrorKind;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::log::{Dir, NeededSegments};
use crate::stopped::LOCK;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often a running check is polled.
const RESULT_POLL: Duration = Duration::from_millis(20);

/// A periodic check that the needed segments exist. It runs on its own thread, because the event
/// loop must not block on disk I/O.
#[derive(Debug)]
pub(crate) struct DeletionCheck {
    needed: Arc<NeededSegments>,
    due: Instant,
    running: Option<JoinHandle<Option<Presence>>>,
}

/// The result of a check.
#[derive(Debug, Eq, PartialEq)]
pub(crate) enum Presence {
    Complete,
    LacksSegments { oldest: u64, lacks_open: bool, has_lock: bool },
    LacksDirectory,
}

impl DeletionCheck {
    pub(crate) fn new(needed: Arc<NeededSegments>, now: Instant) -> Self {
        Self { needed, due: now + CHECK_INTERVAL, running: None }
    }

    /// The time from `now` until the next call of `poll` is due.
    pub(crate) fn timeout(&self, now: Instant) -> Duration {
        if self.running.is_some() { RESULT_POLL } else { self.due.saturating_duration_since(now) }
    }

    /// Discards the running check, whose result may be outdated, and makes the next one due.
    pub(crate) fn restart(&mut self, now: Instant) {
        self.running = None;
        self.due = now;
    }

    /// Runs a check on the calling thread.
    pub(crate) fn run(&self, dir: &dyn Dir) -> Option<Presence> {
        check(dir, &self.needed)
    }

    /// Starts a check if one is due, and returns the result of one that has finished.
    pub(crate) fn poll(&mut self, dir: &Arc<dyn Dir>, now: Instant) -> Option<Presence> {
        if let Some(finished) = self.running.take_if(|running| running.is_finished()) {
            return finished.join().ok().flatten();
        }
        if self.running.is_none() && now >= self.due {
            self.due = now + CHECK_INTERVAL;
            let dir = Arc::clone(dir);
            let needed = Arc::clone(&self.needed);
            let search = move || check(&*dir, &needed);
            self.running = thread::Builder::new().name("identity".into()).spawn(search).ok();
        }
        None
    }
}

/// Returns `None` after an error other than `NotFound`, such as file descriptor exhaustion.
fn check(dir: &dyn Dir, needed: &NeededSegments) -> Option<Presence> {
    let before = needed.current();
    let mut lost: Vec<u64> = before.lengths.keys().copied().collect();
    lost.retain(|&sequence| before.is_lost(dir, sequence));

    // The directory comes last, so that its loss is not mistaken for that of a segment.
    let has_lock = match dir.names() {
        Ok(names) => names.iter().any(|name| name == LOCK),
        Err(error) => {
            return (error.kind() == ErrorKind::NotFound).then_some(Presence::LacksDirectory);
        }
    };

    // The log keeps changing, so only the segments that were needed throughout count.
    let after = needed.current();
    lost.retain(|sequence| after.lengths.contains_key(sequence));
    let lacks_open = lost.contains(&after.open);
    Some(lost.first().map_or(Presence::Complete, |&oldest| Presence::LacksSegments {
        oldest,
        lacks_open,
        has_lock,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{OsDir, segment_name};

    fn lacks(oldest: u64, lacks_open: bool) -> Presence {
        Presence::LacksSegments { oldest, lacks_open, has_lock: false }
    }

    #[test]
    #[cfg(unix)]
    fn copy_does_not_replace_open_segment() {
        let directory = tempfile::tempdir().unwrap();
        let dir = OsDir::new(directory.path());
        let _open = dir.open(&segment_name(1)).unwrap();
        let needed = NeededSegments::default();
        needed.begin(&dir, 1, 0);

        dir.open("copy").unwrap();
        dir.rename("copy", &segment_name(1)).unwrap();
        assert_eq!(check(&dir, &needed), Some(lacks(1, true)));
    }

    #[test]
    fn check_distinguishes_open_and_closed_segments() {
        let presence = |sequences: &[u64]| {
            let directory = tempfile::tempdir().unwrap();
            let dir = OsDir::new(directory.path());
            for &sequence in sequences {
                dir.open(&segment_name(sequence)).unwrap();
            }
            let needed = NeededSegments::default();
            (2..=4).for_each(|sequence| needed.begin(&dir, sequence, 0));
            check(&dir, &needed).unwrap()
        };
        assert_eq!(presence(&[2, 3, 4]), Presence::Complete);
        assert_eq!(presence(&[1, 2, 4]), lacks(3, false));
        assert_eq!(presence(&[2, 3]), lacks(4, true));
        assert_eq!(presence(&[]), lacks(2, true));
    }
}
