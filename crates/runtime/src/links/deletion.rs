//! Detection of log segments that are deleted, moved or replaced while their node runs.
//!
//! | missing | consequence | the node |
//! |---|---|---|
//! | the open segment, or the directory | writes to the deleted file still succeed, but are lost at the next restart | exits |
//! | a closed segment that is still needed | the state is complete only in memory, and a checkpoint can save it | warns, and keeps running |

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::log::{Dir, NeededSegments, segment_name};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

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
    /// The name of the oldest missing segment.
    LacksClosed(String),
    LacksOpen,
}

impl DeletionCheck {
    pub(crate) fn new(needed: Arc<NeededSegments>, now: Instant) -> Self {
        Self { needed, due: now + CHECK_INTERVAL, running: None }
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
    let before = needed.range();
    let names: BTreeSet<String> = match dir.names() {
        Ok(names) => names.into_iter().collect(),
        Err(error) => return (error.kind() == ErrorKind::NotFound).then_some(Presence::LacksOpen),
    };
    let inodes = before.open_inode.zip(dir.inode(&segment_name(before.open)));
    let is_replaced = inodes.is_some_and(|(open, named)| open != named);
    let after = needed.range();

    // The log keeps changing, so only the segments that were needed throughout must be listed.
    let is_missing = |sequence: &u64| !names.contains(&segment_name(*sequence));
    if before.open == after.open && (is_replaced || is_missing(&before.open)) {
        return Some(Presence::LacksOpen);
    }
    let missing = (after.oldest..=before.open).find(is_missing);
    Some(missing.map(segment_name).map_or(Presence::Complete, Presence::LacksClosed))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::OsDir;

    #[test]
    #[cfg(unix)]
    fn copy_does_not_replace_open_segment() {
        let directory = tempfile::tempdir().unwrap();
        let dir = OsDir::new(directory.path());
        let _open = dir.open(&segment_name(1)).unwrap();
        let needed = NeededSegments::new(&dir, 1, 1);

        dir.open("copy").unwrap();
        dir.rename("copy", &segment_name(1)).unwrap();
        assert_eq!(check(&dir, &needed), Some(Presence::LacksOpen));
    }

    #[test]
    fn check_distinguishes_open_and_closed_segments() {
        let presence = |sequences: &[u64]| {
            let directory = tempfile::tempdir().unwrap();
            let dir = OsDir::new(directory.path());
            for &sequence in sequences {
                dir.open(&segment_name(sequence)).unwrap();
            }
            check(&dir, &NeededSegments::new(&dir, 2, 4)).unwrap()
        };
        assert_eq!(presence(&[2, 3, 4]), Presence::Complete);
        assert_eq!(presence(&[1, 2, 4]), Presence::LacksClosed(segment_name(3)));
        assert_eq!(presence(&[2, 3]), Presence::LacksOpen);
        assert_eq!(presence(&[]), Presence::LacksOpen);
    }
}
