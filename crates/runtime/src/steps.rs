//! Step timing: how long the loop has worked since its last flush, and on which log entry.
//!
//! | the loop is | until | then |
//! |---|---|---|
//! | idle | its poll returns | working |
//! | working | it flushes and polls | idle |
//! | working | the watchdog finds that it has worked for one of its pauses | slow: the process is asked to yield |
//! | slow | it flushes and polls, after the present step | idle, with a backlog |
//!
//! A *backlog* lasts until the loop has stepped all messages that arrived during its slow work. Until then, the silence of a peer
//! means nothing. The loop reads no clock for any of this while it is fast.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use transport::{StepMonitor, Time};

use crate::entry_file::EntryFile;

/// How long fast work may leave a backlog standing: a flood of messages must not hide a dead peer.
const BACKLOG_MAX: Duration = Duration::from_secs(1);
const NONE: u64 = u64::MAX;

/// The part that other threads see.
pub(crate) struct Steps {
    pub(crate) limit: Duration,
    /// The origin of the process's clock.
    origin: Instant,
    /// When the loop last flushed, in nanoseconds of that clock; `NONE` while it is idle.
    began_ns: AtomicU64,
    is_slow: AtomicBool,
    /// The log entry that is being applied. It stays after a panic.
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

    /// Call it with the sockets locked, so that the loop cannot become idle meanwhile.
    pub(crate) fn mark_slow(&self) {
        self.is_slow.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.is_slow.load(Ordering::Relaxed)
    }

    /// Since when the loop has been working.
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

/// The loop's own part, which answers the questions of the process.
pub(crate) struct Monitor {
    pub(crate) steps: Arc<Steps>,
    pub(crate) entry_file: EntryFile,
    busy: Duration,
    /// Up to when all messages were stepped, and when the last slow work ended.
    backlog: Option<(Time, Time)>,
}

impl Monitor {
    pub(crate) const fn new(steps: Arc<Steps>, entry_file: EntryFile) -> Self {
        Self { steps, entry_file, busy: Duration::ZERO, backlog: None }
    }

    pub(crate) fn begin_work(&self, now: Instant) {
        self.steps.began_ns.store(self.steps.time(now).as_nanos(), Ordering::Relaxed);
    }

    /// Whether the work was slow. Call it with the sockets locked.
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

    /// The loop has stepped some of the messages of its last poll, or all. Whether that has ended a backlog.
    pub(crate) fn catch_up(&mut self, has_all: bool) -> bool {
        let steps = &self.steps;
        let is_over = |&mut (_, ended): &mut (Time, Time)| {
            !steps.is_slow() && (has_all || steps.now().since(ended) > BACKLOG_MAX)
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
        // Work can turn slow between two looks of the loop.
        let present = || self.steps.began().filter(|_| self.steps.is_slow());
        self.backlog.map(|(since, _)| since).or_else(present)
    }

    fn should_yield(&self) -> bool {
        self.steps.is_slow()
    }

    fn applying(&self, index: Option<u64>, is_recovered: bool) {
        self.steps.entry.store(index.unwrap_or(NONE), Ordering::Relaxed);
        self.entry_file.note(index, is_recovered);
    }
}
