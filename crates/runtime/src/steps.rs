//! Step timing: how long the loop has worked since its last flush, and on which log entry.
//!
//! | state | event | next state |
//! |---|---|---|
//! | idle | the poll returns | working |
//! | working | the loop flushes and polls | idle |
//! | working | the watchdog detects that the work has lasted one watchdog interval | slow: the process should yield |
//! | slow | the loop flushes and polls, after the current step | idle, with a backlog |
//!
//! A *backlog* lasts until the loop has processed all messages that arrived during the slow work.
//! Until then, missing messages do not indicate a failed peer. The fast path needs no additional
//! clock reads.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use transport::environment::StepMonitor;
use transport::{Time, Token};

use crate::entry_file::EntryFile;
use crate::log::Progress;

/// How long a backlog may last after slow work ends, so that a flood of messages cannot hide a dead
/// peer.
const BACKLOG_MAX: Duration = Duration::from_secs(1);
const NONE: u64 = u64::MAX;

/// The timing state that is shared with other threads.
pub(crate) struct Steps {
    pub(crate) limit: Duration,
    /// The origin of the process's clock.
    origin: Instant,
    /// When the loop last flushed, in nanoseconds of that clock; `NONE` while it is idle.
    began_ns: AtomicU64,
    is_slow: AtomicBool,
    /// The log entry that is being applied. It remains set after a panic.
    entry: AtomicU64,
}

impl Steps {
    pub(crate) fn new(limit: Duration) -> Self {
        Self {
            limit,
            origin: Instant::now(),
            began_ns: AtomicU64::new(NONE),
            is_slow: AtomicBool::new(false),
            entry: AtomicU64::new(NONE),
        }
    }

    /// Marks the current work as slow. Call it with the sockets locked, so that the loop cannot
    /// become idle meanwhile.
    pub(crate) fn mark_slow(&self) {
        self.is_slow.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.is_slow.load(Ordering::Relaxed)
    }

    /// The time at which the loop started its current work.
    pub(crate) fn began(&self) -> Option<Time> {
        Some(self.began_ns.load(Ordering::Relaxed)).filter(|&ns| ns != NONE).map(Time::from_nanos)
    }

    pub(crate) fn is_beyond_limit(&self) -> bool {
        let is_beyond = |began| self.now().since(began) > self.limit;
        !self.limit.is_zero() && self.began().is_some_and(is_beyond)
    }

    pub(crate) fn entry(&self) -> Option<u64> {
        Some(self.entry.load(Ordering::Relaxed)).filter(|&index| index != NONE)
    }

    pub(crate) fn now(&self) -> Time {
        self.time(Instant::now())
    }

    pub(crate) fn time(&self, instant: Instant) -> Time {
        Time::ZERO + instant.saturating_duration_since(self.origin)
    }
}

/// The timing state that is private to the loop. The process queries it as a `StepMonitor`.
pub(crate) struct Monitor {
    pub(crate) steps: Arc<Steps>,
    pub(crate) entry_file: EntryFile,
    /// Whether the process has yet to take the request to rewrite its log.
    pub(crate) requests_rewrite: Cell<bool>,
    /// The records that the process has discarded in the current round.
    pub(crate) discarded: RefCell<Vec<Token>>,
    log: Arc<Progress>,
    busy: Duration,
    /// The time up to which all messages were processed, and the end of the last slow work.
    backlog: Option<(Time, Time)>,
}

impl Monitor {
    pub(crate) const fn new(steps: Arc<Steps>, entry_file: EntryFile, log: Arc<Progress>) -> Self {
        Self {
            steps,
            entry_file,
            requests_rewrite: Cell::new(false),
            discarded: RefCell::new(Vec::new()),
            log,
            busy: Duration::ZERO,
            backlog: None,
        }
    }

    pub(crate) fn begin_work(&self, now: Instant) {
        self.steps.began_ns.store(self.steps.time(now).as_nanos(), Ordering::Relaxed);
    }

    /// Marks the loop as idle, and returns whether its work was slow. Call it with the sockets
    /// locked.
    pub(crate) fn end_work(&mut self) -> bool {
        let began = self.steps.began().filter(|_| self.steps.is_slow());
        self.steps.began_ns.store(NONE, Ordering::Relaxed);
        let Some(began) = began else {
            return false;
        };
        self.steps.is_slow.store(false, Ordering::Relaxed);
        let now = self.steps.now();
        self.busy += now.since(began);
        self.backlog = Some((self.backlog_since().unwrap_or(began), now));
        true
    }

    /// Called after a batch of messages. `is_drained` means that none are left from the last poll.
    /// Returns whether a backlog has ended.
    pub(crate) fn catch_up(&mut self, is_drained: bool) -> bool {
        let steps = &self.steps;
        let is_over = |&mut (_, ended): &mut (Time, Time)| {
            !steps.is_slow() && (is_drained || steps.now().since(ended) > BACKLOG_MAX)
        };
        self.backlog.take_if(is_over).is_some()
    }
}

impl StepMonitor for Monitor {
    fn step_limit(&self) -> Duration {
        self.steps.limit
    }

    fn busy_time(&self) -> Duration {
        self.busy
    }

    fn backlog_since(&self) -> Option<Time> {
        // The work may have become slow since the loop last checked.
        let current = || self.steps.began().filter(|_| self.steps.is_slow());
        self.backlog.map(|(since, _)| since).or_else(current)
    }

    fn should_yield(&self) -> bool {
        self.steps.is_slow()
    }

    fn is_disk_full(&self) -> bool {
        self.log.is_disk_full()
    }

    fn has_rejected_write(&self) -> bool {
        self.log.has_rejected_write()
    }

    fn has_rewrite_request(&self) -> bool {
        self.requests_rewrite.get()
    }

    fn take_rewrite_request(&self) -> bool {
        self.requests_rewrite.take()
    }

    fn discard(&self, records: &[Token]) {
        self.discarded.borrow_mut().extend_from_slice(records);
    }

    fn applying(&self, index: Option<u64>, is_recovered: bool) {
        self.steps.entry.store(index.unwrap_or(NONE), Ordering::Relaxed);
        self.entry_file.note(index, is_recovered);
    }
}
