//! Detection of a data directory or of log segments that are lost while their node runs.
//!
//! `log::needed` defines when a segment is *lost*, and when its file is *foreign*.
//!
//! | lost | a node that can rewrite its log, and has its lock file | any other node |
//! |---|---|---|
//! | the directory | exits | exits |
//! | the open segment | warns, and rewrites the log | exits, because its writes would be lost |
//! | a closed segment that is still needed | warns, and rewrites the log | warns; a checkpoint can save its state |
//!
//! A node exits if a foreign file replaces an intact segment: the operator wants that log, and a
//! rewrite would supersede it. While a loss is reported, a foreign file only counts as lost, because
//! an exit would discard the only complete state.
//!
//! A loss is noticed within about a second, and when the node is stopped. A rewrite needs no
//! quorum. If another directory takes the node's path, one file operation may still reach that
//! directory.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::in_use::InUse;
use crate::log::{Condition, Dir, NeededSegments};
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
    LacksSegments {
        oldest: u64,
        lacks_open: bool,
        has_lock: bool,
        /// The oldest of them whose file is foreign.
        foreign: Option<u64>,
    },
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

    /// Takes the number of a foreign file that the log has left alone.
    pub(crate) fn take_spared(&self) -> Option<u64> {
        self.needed.take_spared()
    }

    /// Takes the file in use that the log has waited for.
    pub(crate) fn take_blocker(&self) -> Option<InUse> {
        self.needed.take_blocker()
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
    let mut lost = BTreeMap::new();
    for sequence in needed.sequences() {
        // An I/O error must not end the report of a loss.
        match needed.inspect(dir, sequence).or_else(|| needed.condition(sequence)) {
            Some(Condition::Intact) | None => {}
            Some(condition) => drop(lost.insert(sequence, condition)),
        }
    }

    // The directory comes last, so that its loss is not mistaken for that of a segment.
    let has_lock = match dir.names() {
        Ok(names) => names.iter().any(|name| name == LOCK),
        Err(error) => {
            return (error.kind() == ErrorKind::NotFound).then_some(Presence::LacksDirectory);
        }
    };

    // The log keeps changing, so only the segments that were needed throughout count.
    let after = needed.sequences();
    lost.retain(|sequence, _| after.binary_search(sequence).is_ok());
    let lacks_open = after.last().is_some_and(|open| lost.contains_key(open));
    let foreign = lost.keys().copied().find(|sequence| lost[sequence] == Condition::Foreign);
    Some(lost.keys().next().map_or(Presence::Complete, |&oldest| Presence::LacksSegments {
        oldest,
        lacks_open,
        has_lock,
        foreign,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{Frames, Log, OsDir, Owner, segment_name};
    use transport::{NodeId, Token};

    /// A log with the segments 1 to `count`.
    fn log(directory: &std::path::Path, count: u64) -> Log {
        let owner = Owner { cluster: "test".into(), node: NodeId(1) };
        let (mut log, _) = Log::open(Arc::new(OsDir::new(directory)), owner, 1_024).unwrap();
        let mut frames = Frames::default();
        for token in 1..=count {
            frames
                .push(Token(token), None, |out| std::io::Write::write_all(out, &[7; 600]))
                .unwrap();
        }
        log.append(&mut frames).unwrap();
        log
    }

    fn lacks(oldest: u64, lacks_open: bool) -> Presence {
        Presence::LacksSegments { oldest, lacks_open, has_lock: false, foreign: None }
    }

    #[test]
    #[cfg(unix)]
    fn copy_does_not_replace_open_segment() {
        let directory = tempfile::tempdir().unwrap();
        let dir = OsDir::new(directory.path());
        let log = log(directory.path(), 1);

        dir.open("copy").unwrap().write_at(0, &dir.read(&segment_name(1)).unwrap()).unwrap();
        dir.rename("copy", &segment_name(1)).unwrap();
        assert_eq!(check(&dir, &log.needed), Some(lacks(1, true)));
    }

    #[test]
    fn segment_without_its_zeros_is_lost() {
        let directory = tempfile::tempdir().unwrap();
        let dir = OsDir::new(directory.path());
        let log = log(directory.path(), 2);
        dir.open(&segment_name(1)).unwrap().set_len(1_000).unwrap();
        assert_eq!(check(&dir, &log.needed), Some(lacks(1, false)));
    }

    #[test]
    fn check_distinguishes_open_and_closed_segments() {
        let presence = |sequences: &[u64]| {
            let directory = tempfile::tempdir().unwrap();
            let dir = OsDir::new(directory.path());
            let needed = Arc::clone(&log(directory.path(), 3).needed);
            for sequence in (1..=3).filter(|sequence| !sequences.contains(sequence)) {
                dir.remove(&segment_name(sequence)).unwrap();
            }
            check(&dir, &needed).unwrap()
        };
        assert_eq!(presence(&[1, 2, 3]), Presence::Complete);
        assert_eq!(presence(&[1, 3]), lacks(2, false));
        assert_eq!(presence(&[1, 2]), lacks(3, true));
        assert_eq!(presence(&[]), lacks(1, true));
    }
}
