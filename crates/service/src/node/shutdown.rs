//! The wait for open requests in a clean stop. New requests are rejected throughout.
//!
//! | phase | open requests | ends |
//! |---|---|---|
//! | serving | all continue | after [`GRACE_PERIOD`] |
//! | draining | those that wait for room are rejected, and started ones continue | when no entry was applied for [`GRACE_PERIOD`], or after [`SHUTDOWN_MAX`] in all |
//!
//! The supervisor ends either phase as soon as no request is open. A handover counts as one, unless
//! the node knows no leader and all its links are down.

use std::time::{Duration, Instant};

const GRACE_PERIOD: Duration = Duration::from_secs(2);

/// With the default timeout of 10 s, it covers a request that is forwarded at the end of the first
/// phase, and waits at an overloaded leader.
const SHUTDOWN_MAX: Duration = Duration::from_secs(15);

/// The timers of a stop.
pub(super) struct Shutdown {
    began: Instant,
    is_draining: bool,
    /// The last applied entry, and when it was first seen.
    applied: u64,
    applied_at: Instant,
}

impl Shutdown {
    pub(super) const fn new(now: Instant) -> Self {
        Self { began: now, is_draining: false, applied: 0, applied_at: now }
    }

    /// Records the last applied entry. Returns `true` once, when the node must begin to drain.
    pub(super) fn advance(&mut self, now: Instant, applied: u64) -> bool {
        if applied != self.applied {
            self.applied = applied;
            self.applied_at = now;
        }

        let begins = !self.is_draining && now >= self.began + GRACE_PERIOD;
        self.is_draining |= begins;
        begins
    }

    /// Whether the node must stop with open requests. `extension` is the time for slow commands.
    pub(super) fn is_over(&self, now: Instant, extension: Duration) -> bool {
        let end = (self.applied_at + GRACE_PERIOD).min(self.began + SHUTDOWN_MAX);
        now >= end && now.duration_since(self.began) >= GRACE_PERIOD.saturating_add(extension)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which the drain begins and the node stops, if it applies entries for `busy`.
    fn timeline(busy: u64, extension: u64) -> (Vec<u64>, u64) {
        let start = Instant::now();
        let mut shutdown = Shutdown::new(start);
        let mut drains = Vec::new();
        let stop = (0..60).find(|&second| {
            let now = start + Duration::from_secs(second);
            drains.extend(shutdown.advance(now, 1 + second.min(busy)).then_some(second));
            shutdown.is_over(now, Duration::from_secs(extension))
        });
        (drains, stop.unwrap())
    }

    #[test]
    fn stop_waits_only_while_entries_are_applied() {
        for (busy, extension, stop) in [(0, 0, 2), (5, 0, 7), (60, 0, 15), (0, 20, 22)] {
            assert_eq!(timeline(busy, extension), (vec![2], stop));
        }
    }
}
