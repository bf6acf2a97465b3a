//! Response times: the slowest recent round trip, from which `partner.rs` derives its timeout.
//!
//! The estimate is a maximum over a sliding window, in which a round trip counts for six to nine
//! minutes. Fast responses do not lower it: on an uneven link the next slow one would time out, and
//! another peer would send the same pages.
//!
//! Equal replicas send no responses, so a link that is still slow would look like one that has
//! recovered. Therefore a replica times probes while its estimate is *unconfirmed*: no round trip
//! of the current period has reached it. A probe counts for at most the current estimate.
//! Otherwise a stall that delays no repair would raise the timeout, and cause further probes.
//!
//! The window does not scale with the exchange interval, because it describes the network.

use transport::Time;

/// Three minutes.
const PERIOD_NS: u64 = 180_000_000_000;
/// The length of the window, including the current period.
const PERIODS: usize = 3;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct ResponseTimes {
    /// The period of the latest measurement, on the monotonic clock.
    latest_period: u64,
    /// The slowest round trip of that period, and of each one before it. Zero if there was none.
    slowest_ns: [u64; PERIODS],
}

impl ResponseTimes {
    pub(super) fn record(&mut self, elapsed_ns: u64, now: Time) {
        let periods = self.periods_since_latest(now);
        self.slowest_ns.rotate_right(periods);
        self.slowest_ns[..periods].fill(0);
        self.latest_period = period_of(now);

        self.slowest_ns[0] = self.slowest_ns[0].max(elapsed_ns);
    }

    /// The slowest round trip in the window, or zero.
    pub(super) fn slowest_ns(&self, now: Time) -> u64 {
        let recent = &self.slowest_ns[..PERIODS - self.periods_since_latest(now)];
        recent.iter().copied().max().unwrap_or(0)
    }

    pub(super) fn is_confirmed(&self, now: Time) -> bool {
        self.periods_since_latest(now) == 0 && self.slowest_ns[0] == self.slowest_ns(now)
    }

    /// At most [`PERIODS`].
    fn periods_since_latest(&self, now: Time) -> usize {
        period_of(now).saturating_sub(self.latest_period).min(PERIODS as u64) as usize
    }
}

const fn period_of(time: Time) -> u64 {
    time.as_nanos() / PERIOD_NS
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(seconds: u64) -> Time {
        Time::from_millis(1_000 * seconds)
    }

    #[test]
    fn slow_response_expires_without_further_ones() {
        let mut times = ResponseTimes::default();
        times.record(700, at(180));
        assert_eq!([719, 720, 100_000].map(|seconds| times.slowest_ns(at(seconds))), [700, 0, 0]);

        times.record(5, at(100_000));
        assert_eq!(times.slowest_ns(at(100_000)), 5);
    }

    #[test]
    fn estimate_falls_to_next_slowest_response() {
        let mut times = ResponseTimes::default();
        for second in 0..1_000 {
            let elapsed_ns = match second {
                0 => 700,
                300 => 400,
                _ => 5,
            };
            times.record(elapsed_ns, at(second));

            let expected_ns = match second {
                ..540 => 700,
                540..720 => 400,
                720.. => 5,
            };
            assert_eq!(times.slowest_ns(at(second)), expected_ns, "{second}");
            assert_eq!(times.is_confirmed(at(second)), !(180..720).contains(&second), "{second}");
        }
    }
}
