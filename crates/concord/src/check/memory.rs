//! Memory limit for reading and checking one file.
//!
//! Three mechanisms enforce the limit. Data of known size is charged before it is built
//! (`footprint`). A search counts its own memory against the remainder. The [`Watchdog`] stops the
//! check if these two underestimate.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use crate::memory::MemoryLimit;

/// The default memory limit of a search. A search that needs more seldom finishes in time.
const SEARCH_BYTES: usize = 1 << 30;

/// While an event is parsed, it takes up to this many times the memory of its text.
const EVENT_GROWTH: usize = 48;
const EVENT_BYTES_MIN: usize = 1 << 20;

/// The lowest limit that the watchdog enforces. The program's own footprint may exceed a lower one.
const WATCHED_BYTES_MIN: u64 = 100 << 20;
/// The interval between two measurements.
const POLL_MICROSECONDS: u64 = 2_000;

/// The memory limits for one file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Memory {
    /// The limit for the history and the search together.
    pub(super) bytes_max: usize,
    /// The limit for the search alone.
    pub(super) search_bytes_max: usize,
    pub(super) ceiling: MemoryLimit,
}

impl Memory {
    /// `megabytes` is the value of `--memory`.
    pub(super) fn of(megabytes: Option<u32>) -> Self {
        let ceiling = MemoryLimit::of(megabytes.map(u64::from));
        let bytes_max = usize::try_from(ceiling.bytes).unwrap_or(usize::MAX);
        let search_bytes_max = if megabytes.is_some() { bytes_max } else { SEARCH_BYTES };
        Self { bytes_max, search_bytes_max, ceiling }
    }

    /// The message for reaching this limit.
    pub(super) fn reason(self) -> String {
        format!("memory bound reached ({} MB, --memory)", self.ceiling.megabytes())
    }

    /// The message for reaching the default limit of a search.
    pub(super) fn search_limit_message(self) -> String {
        format!(
            "memory bound reached ({} MB for the search, --memory)",
            self.search_bytes_max >> 20
        )
    }
}

/// The length of the longest event that can be parsed in this much memory.
pub(super) fn event_bytes_max(bytes_max: usize) -> usize {
    (bytes_max / EVENT_GROWTH).max(EVENT_BYTES_MIN)
}

/// Measures the memory of the process while searches run. All threads share it.
pub(super) struct Watchdog {
    ceiling: MemoryLimit,
    start: Instant,
    /// The time of the next measurement, in microseconds since `start`.
    next_poll: AtomicU64,
    has_stopped: AtomicBool,
}

impl Watchdog {
    pub(super) fn new(memory: Memory) -> Self {
        Self {
            ceiling: memory.ceiling,
            start: Instant::now(),
            next_poll: AtomicU64::new(0),
            has_stopped: AtomicBool::new(false),
        }
    }

    /// Whether a search may continue. Once this returns `false`, all later calls return `false`.
    pub(super) fn allows(&self, now: Instant) -> bool {
        let elapsed = now.saturating_duration_since(self.start).as_micros() as u64;
        if elapsed >= self.next_poll.load(Ordering::Relaxed) {
            self.next_poll.store(elapsed + POLL_MICROSECONDS, Ordering::Relaxed);

            // The margin lets a search reach its own bound first, which does not depend on timing.
            let watched = self.ceiling.bytes.max(WATCHED_BYTES_MIN);
            if self.ceiling.is_exceeded(watched - self.ceiling.bytes + watched / 10) {
                self.has_stopped.store(true, Ordering::Relaxed);
            }
        }
        !self.has_stopped()
    }

    pub(super) fn has_stopped(&self) -> bool {
        self.has_stopped.load(Ordering::Relaxed)
    }
}
