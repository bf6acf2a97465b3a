//! Clock offsets: how far each peer's wall clock is from this node's.
//!
//! A heartbeat carries its send time, so a delay looks like a clock that is behind. Three rules
//! limit the effect of delays:
//!
//! - The estimate is the offset nearest zero among the last three samples. One delayed heartbeat
//!   thus cannot enlarge it, but can make a clock that is ahead look closer than it is.
//! - Heartbeats that arrive in a burst were queued, for example while this node was paused. Only
//!   the last one is kept as a sample.
//! - Heartbeats that were queued behind a long step are ignored.

use std::time::Duration;

use transport::internal::SortedMap;
use transport::{NodeId, Time};

/// Heartbeats closer together than this, half the heartbeat interval, form a burst.
const BURST_WINDOW: Duration = Duration::from_millis(500);
/// The number of samples for each peer.
const SAMPLES: usize = 3;

/// The estimated clock offsets of the peers.
#[derive(Clone, Debug, Default)]
pub(super) struct Clocks {
    peers: SortedMap<NodeId, Samples>,
    /// Whether messages are queued behind slow work. No sample is taken meanwhile.
    pub(super) has_backlog: bool,
}

/// This node's two clocks when a heartbeat arrived.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub(super) wall_ms: u64,
    pub(super) monotonic: Time,
}

#[derive(Clone, Copy, Debug)]
struct Samples {
    /// How far the peer's clock was ahead, oldest first. The first sample fills all positions.
    ahead_ms: [i64; SAMPLES],
    /// When the newest sample arrived, by the monotonic clock.
    last_arrival: Time,
}

impl Clocks {
    /// Takes a sample from a heartbeat that was sent at `sent_ms` by the peer's wall clock.
    pub(super) fn record(&mut self, peer: NodeId, sent_ms: u64, arrival: Arrival) {
        if self.has_backlog {
            return;
        }

        let ahead_ms = sent_ms.cast_signed().saturating_sub(arrival.wall_ms.cast_signed());
        let first = Samples { ahead_ms: [ahead_ms; SAMPLES], last_arrival: arrival.monotonic };
        let samples = self.peers.entry(peer).or_insert(first);

        // The sample replaces the oldest one, or the newest one within a burst.
        if arrival.monotonic.since(samples.last_arrival) >= BURST_WINDOW {
            samples.ahead_ms.rotate_left(1);
        }
        samples.ahead_ms[SAMPLES - 1] = ahead_ms;
        samples.last_arrival = arrival.monotonic;
    }

    /// How far the peer's clock is ahead, in milliseconds. Negative if it is behind.
    pub(super) fn ahead_ms(&self, peer: NodeId) -> Option<i64> {
        self.peers.get(&peer)?.ahead_ms.into_iter().min_by_key(|ahead| ahead.unsigned_abs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    /// Maps milliseconds to readings of the wall clock and the monotonic clock.
    fn clock() -> impl Fn(u64) -> Arrival {
        |ms| Arrival { wall_ms: ms, monotonic: Time::from_millis(ms) }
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
