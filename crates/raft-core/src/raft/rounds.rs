//! Start times of heartbeat rounds, from which leases are measured (dissertation §6.4.1).
//!
//! Reads can start any number of rounds per round trip, so the times are sampled.
//!
//! # Invariants
//!
//! - The start time reported for a round is never later than its true start, so sampling can only
//!   shorten a lease. The error is less than the sample spacing.
//! - A sample is dropped only after a lease that began with it has expired.

use alloc::collections::VecDeque;

use transport::Time;

const SAMPLES_MAX: usize = 64;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct RoundStarts {
    /// Oldest first.
    samples: VecDeque<Sample>,
    /// The minimum time between samples. `None` if leases are disabled, so no samples are taken.
    spacing_ns: Option<u64>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Sample {
    round: u64,
    began: Time,
}

impl RoundStarts {
    pub(super) fn new(lease_ns: Option<u64>) -> Self {
        let spacing_ns = lease_ns.map(|lease_ns| lease_ns.div_ceil(SAMPLES_MAX as u64));
        Self { samples: VecDeque::new(), spacing_ns }
    }

    /// Notes that `round` begins now.
    pub(super) fn note(&mut self, round: u64, now: Time) {
        let Some(spacing_ns) = self.spacing_ns else {
            return;
        };
        if self.samples.back().is_some_and(|last| now < last.began.plus_nanos(spacing_ns)) {
            return;
        }

        if self.samples.len() == SAMPLES_MAX {
            debug_assert!(
                self.samples[0].began.plus_nanos(spacing_ns.saturating_mul(SAMPLES_MAX as u64))
                    <= now,
                "a sample is dropped only after its lease has expired"
            );
            self.samples.pop_front();
        }
        self.samples.push_back(Sample { round, began: now });
    }

    /// The start of the latest sampled round that is not after `round`.
    pub(super) fn at_or_before(&self, round: u64) -> Option<Time> {
        let sample = self.samples.iter().rfind(|sample| sample.round <= round)?;
        Some(sample.began)
    }
}
