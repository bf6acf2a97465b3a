//! The lag that a learner may have at its promotion, because those entries are only in flight.
//!
//! Under load, a distant peer always lacks the entries of a round trip. So the leader times
//! *catch-up rounds* (dissertation §4.2.1): each lasts until the peer has the log as it was when
//! the round began. A peer that has finished its last round within an election timeout may lack
//! twice that round's entries, until the current round has taken twice as long.

use transport::Time;

use crate::Index;

/// The current catch-up round of one peer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CatchUpRound {
    /// The leader's last index when the round began, and how many entries the peer lacked then.
    target: Index,
    entries: u64,
    began: Time,
    /// When the round has taken twice as long as the previous one.
    due: Time,
    /// The entries of the previous round, or 0 if it ended late.
    timely_entries: u64,
}

impl CatchUpRound {
    /// Notes that the peer's match index has grown, which may end the round. `last` is the leader's
    /// last index.
    #[inline]
    pub(super) fn on_advance(&mut self, matched: Index, last: Index, now: Time, timeout_ns: u64) {
        if matched >= self.target {
            let duration_ns = now.as_nanos().saturating_sub(self.began.as_nanos());
            self.timely_entries = if duration_ns <= timeout_ns { self.entries } else { 0 };
            self.due = now.plus_nanos(duration_ns.saturating_mul(2));

            self.began = now;
            self.target = last;
            self.entries = last.0 - matched.0;
        }
    }

    /// How many entries count as in flight, and not as lag.
    pub(super) fn in_flight_max(&self, now: Time) -> u64 {
        if now >= self.due { 0 } else { self.timely_entries.saturating_mul(2) }
    }
}
