//! Progress of an import on standard error: a bar on a terminal, and occasional lines otherwise.

use std::time::{Duration, Instant};

use indicatif::ProgressBar;

use crate::say::{log, say};

const LINE_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Progress {
    bar: ProgressBar,
    verb: &'static str,
    last_line: Instant,
}

impl Progress {
    pub(super) fn new() -> Self {
        Self { bar: ProgressBar::hidden(), verb: "", last_line: Instant::now() }
    }

    /// Starts a pass over about `total` keys.
    pub(super) fn begin(&mut self, verb: &'static str, total: u64) {
        self.clear();
        log!("{verb}: {total} keys");
        *self = Self { bar: ProgressBar::new(total), verb, last_line: Instant::now() };
    }

    /// Adds to the count of finished keys. Call it with zero to keep reporting progress during a
    /// large key.
    pub(super) fn advance(&mut self, keys: usize) {
        self.bar.inc(keys as u64);
        if self.bar.is_hidden() && self.last_line.elapsed() >= LINE_INTERVAL {
            log!("{}: {} of {} keys", self.verb, self.bar.position(), self.total());
            self.last_line = Instant::now();
        }
    }

    /// Prints a result, without breaking the bar.
    pub(super) fn print(&self, line: &str) {
        self.bar.suspend(|| say!("{line}"));
    }

    pub(super) fn clear(&self) {
        self.bar.finish_and_clear();
    }

    pub(super) fn total(&self) -> u64 {
        self.bar.length().unwrap_or(0)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.clear();
    }
}
