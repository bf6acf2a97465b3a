//! Clock offsets: how far each peer's wall clock is from this node's.
//!
//! A pulse has the time at which it was sent, so a delay looks like a clock that is behind. Three rules keep delays out:
//!
//! - The least difference of the last three readings counts.
//! - Pulses that arrive together have waited, for example for a paused node. They are one reading: the last.
//! - Pulses that have waited behind a long step are no reading.

use std::time::Duration;

use transport::sorted::SortedMap;
use transport::{NodeId, Time};

/// Half the interval of pulses.
const BURST: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, Default)]
pub(super) struct Clocks {
    /// The readings of each peer, and when its last pulse came.
    peers: SortedMap<NodeId, ([i64; 3], Time)>,
    pub(super) has_backlog: bool,
}

impl Clocks {
    pub(super) fn hear(&mut self, peer: NodeId, sent_ms: u64, (now_ms, now): (u64, Time)) {
        if self.has_backlog {
            return;
        }
        let ahead = sent_ms.cast_signed().saturating_sub(now_ms.cast_signed());
        let (last, heard) = self.peers.entry(peer).or_insert(([ahead; 3], now));
        if now.since(*heard) >= BURST {
            last.rotate_left(1);
        }
        (last[2], *heard) = (ahead, now);
    }

    /// How far the clock of the peer is ahead, in milliseconds; less than 0: behind.
    pub(super) fn ahead_ms(&self, peer: NodeId) -> Option<i64> {
        self.peers.get(&peer)?.0.iter().copied().min_by_key(|ahead| ahead.unsigned_abs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    /// Both clocks of this node at so many milliseconds.
    fn clock() -> impl Fn(u64) -> (u64, Time) {
        |ms| (ms, Time::from_millis(ms))
    }

    #[test]
    fn a_pulse_that_took_long_is_no_wrong_clock() {
        let (mut clocks, at) = (Clocks::default(), clock());
        assert_eq!(clocks.ahead_ms(PEER), None);
        for (sent, now, ahead) in [(1, 9_001, -9_000), (9_000, 9_002, -2), (9_100, 9_900, -2)] {
            clocks.hear(PEER, sent, at(now));
            assert_eq!(clocks.ahead_ms(PEER), Some(ahead));
        }
        (1..4).for_each(|second| {
            clocks.hear(PEER, 70_000 + second * 1_000, at(10_000 + second * 1_000))
        });
        assert_eq!(clocks.ahead_ms(PEER), Some(60_000));
    }

    #[test]
    fn pulses_that_waited_for_a_stalled_node_are_no_wrong_clock() {
        let (mut clocks, at) = (Clocks::default(), clock());
        clocks.hear(PEER, 0, at(0));
        for second in 1..10 {
            clocks.hear(PEER, second * 1_000, at(40_000 + second));
            assert_eq!(clocks.ahead_ms(PEER), Some(0), "after a pause");
        }
        clocks.has_backlog = true;
        (10..20).for_each(|second| clocks.hear(PEER, second * 1_000, at(second * 5_000)));
        assert_eq!(clocks.ahead_ms(PEER), Some(0), "between long steps");
    }
}
