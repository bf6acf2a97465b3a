//! The test whether a peer keeps up with a growing log, which a learner must pass to be promoted.
//!
//! Under load, a distant peer always lacks the entries of a round trip. So the leader times
//! *catch-up rounds* (dissertation §4.2.1): each lasts until the peer has the log as it was when
//! the round began. A peer keeps up if its last round took at most an election timeout, and the
//! current one advances and is no older than that.

use transport::Time;

use crate::Index;

/// The current catch-up round of one peer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct CatchUpRound {
    /// The leader's last index when the round began.
    target: Index,
    /// An election timeout after the round began. `None` before the first round.
    due: Option<Time>,
    /// When the round began, and when the match index last grew.
    began: Time,
    advanced: Time,
    /// Whether the previous round ended in time.
    follows_timely_round: bool,
}

impl CatchUpRound {
    /// Notes that the peer's match index has grown, which may end the round. `last` is the leader's
    /// last index.
    #[inline]
    pub(super) fn on_advance(&mut self, matched: Index, last: Index, now: Time, timeout_ns: u64) {
        self.advanced = now;
        if matched >= self.target {
            self.follows_timely_round = self.is_timely(now);
            self.target = last;
            self.began = now;
            self.due = Some(now.plus_nanos(timeout_ns));
        }
    }

    /// Whether the peer lacks only entries that are in flight.
    pub(super) fn keeps_up(&self, now: Time) -> bool {
        self.follows_timely_round && self.advanced > self.began && self.is_timely(now)
    }

    #[inline]
    fn is_timely(&self, now: Time) -> bool {
        self.due.is_some_and(|due| now <= due)
    }
}
