//! The limit on a subscriber's unread output: Redis's default for `client-output-buffer-limit
//! pubsub`, which is 32 MiB, or 8 MiB for 60 s.

use std::time::{Duration, Instant};

const HARD_BYTES_MAX: usize = 32 << 20;
pub(super) const SOFT_BYTES_MAX: usize = 8 << 20;
const SOFT_DURATION_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct OutputLimit {
    /// Since when the output has been above the soft limit, without interruption.
    above_since: Option<Instant>,
}

impl OutputLimit {
    /// When the connection must be closed, if its output stays at `unread_bytes`.
    pub(super) fn exceeded_at(&mut self, unread_bytes: usize, now: Instant) -> Option<Instant> {
        if unread_bytes > HARD_BYTES_MAX {
            return Some(now);
        }
        let is_above = unread_bytes > SOFT_BYTES_MAX;
        is_above.then(|| *self.above_since.get_or_insert(now) + SOFT_DURATION_MAX)
    }

    /// Records that the client has read all but `unread_bytes`.
    pub(super) const fn note_read(&mut self, unread_bytes: usize) {
        if unread_bytes <= SOFT_BYTES_MAX {
            self.above_since = None;
        }
    }

    /// Whether the time above the soft limit is being counted.
    pub(super) const fn is_running(&self) -> bool {
        self.above_since.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soft_limit_counts_uninterrupted_time() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut limit = OutputLimit::default();
        assert_eq!(limit.exceeded_at(8 << 20, at(0)), None);
        assert_eq!(limit.exceeded_at(9 << 20, at(1)), Some(at(61)));

        limit.note_read(9 << 20);
        assert_eq!(limit.exceeded_at(32 << 20, at(30)), Some(at(61)));

        limit.note_read(8 << 20);
        assert_eq!(limit.exceeded_at(9 << 20, at(40)), Some(at(100)));
        assert_eq!(limit.exceeded_at(33 << 20, at(41)), Some(at(41)));
    }
}
