//! Clock offsets: how far each peer's wall clock is from this node's.
//!
//! A heartbeat carries its send time, so a delay looks like a clock that is behind. Three rules
//! filter out delays:
//!
//! - The estimate is the smallest offset among the last three samples.
//! - Heartbeats that arrive in a burst were queued, for example while this node was paused. Only
//!   the last one is kept as a sample.
//! - Heartbeats that were queued behind a long step are ignored.

use std::time::Duration;

use transport::sorted::SortedMap;
use transport::{NodeId, Time};

/// Heartbeats closer together than this, half the heartbeat interval, form a burst.
const BURST_WINDOW: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, Default)]
pub(super) struct Clocks {
    /// Each peer's offset samples, and the arrival time of its last heartbeat.
    peers: SortedMap<NodeId, ([i64; 3], Time)>,
    pub(super) has_backlog: bool,
}

impl Clocks {
    pub(super) fn record(&mut self, peer: NodeId, sent_ms: u64, (now_ms, now): (u64, Time)) {
        if self.has_backlog {
            return;
        }

        let ahead = sent_ms.cast_signed().saturating_sub(now_ms.cast_signed());
        let (samples, last_arrival) = self.peers.entry(peer).or_insert(([ahead; 3], now));
        if now.since(*last_arrival) >= BURST_WINDOW {
            samples.rotate_left(1);
        }
        (samples[2], *last_arrival) = (ahead, now);
    }

    /// How far the peer's clock is ahead, in milliseconds. Negative if it is behind.
    pub(super) fn ahead_ms(&self, peer: NodeId) -> Option<i64> {
        self.peers.get(&peer)?.0.iter().copied().min_by_key(|ahead| ahead.unsigned_abs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    /// Maps milliseconds to readings of the wall clock and the monotonic clock.
    fn clock() -> impl Fn(u64) -> (u64, Time) {
        |ms| (ms, Time::from_millis(ms))
    }

    #[test]
    fn delayed_heartbeat_does_not_skew_offset() {
        let (mut clocks, at) = (Clocks::default(), clock());
        assert_eq!(clocks.ahead_ms(PEER), None);
        for (sent, now, ahead) in [(1, 9_001, -9_000), (9_000, 9_002, -2), (9_100, 9_900, -2)] {
            clocks.record(PEER, sent, at(now));
            assert_eq!(clocks.ahead_ms(PEER), Some(ahead));
        }

        (1..4).for_each(|second| {
            clocks.record(PEER, 70_000 + second * 1_000, at(10_000 + second * 1_000))
        });
        assert_eq!(clocks.ahead_ms(PEER), Some(60_000));
    }

    #[test]
    fn queued_heartbeats_do_not_skew_offset() {
        let (mut clocks, at) = (Clocks::default(), clock());
        clocks.record(PEER, 0, at(0));
        for second in 1..10 {
            clocks.record(PEER, second * 1_000, at(40_000 + second));
            assert_eq!(clocks.ahead_ms(PEER), Some(0), "after a pause");
        }

        clocks.has_backlog = true;
        (10..20).for_each(|second| clocks.record(PEER, second * 1_000, at(second * 5_000)));
        assert_eq!(clocks.ahead_ms(PEER), Some(0), "between long steps");
    }
}
