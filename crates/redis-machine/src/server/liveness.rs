//! Failure detection for `SENTINEL`: counts each member's missed address announcements, which serve
//! as heartbeats.

use std::time::{Duration, Instant};

use transport::NodeId;
use transport::internal::SortedMap;

const MISSED_MAX: u32 = 5;
/// Local announcements that complete within this interval were queued behind a long step, and count
/// as one round.
const ROUND_MIN: Duration = Duration::from_millis(500);

/// The number of announcements that each member has missed. Rounds are counted by this node's own
/// announcements, so that a long local step does not make peers appear down.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    missed: SortedMap<NodeId, u32>,
    last_round: Option<Instant>,
}

impl Liveness {
    pub(super) fn on_announcement(&mut self, member: NodeId) {
        self.missed.insert(member, 0);
    }

    /// Records that this node has sent an announcement.
    pub(super) fn count_round(&mut self, now: Instant) {
        if self.last_round.replace(now).is_none_or(|last| last + ROUND_MIN <= now) {
            self.missed.values_mut().for_each(|missed| *missed = missed.saturating_add(1));
        }
    }

    /// Whether a member has missed too many announcements. Returns `false` if it has never sent
    /// one; only its link state counts then.
    pub(super) fn is_silent(&self, member: NodeId) -> bool {
        self.missed.get(&member).is_some_and(|&missed| missed > MISSED_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_is_silent_after_five_missed_rounds() {
        let (mut liveness, member, begin) = (Liveness::default(), NodeId(2), Instant::now());
        liveness.on_announcement(member);

        // A burst of rounds after a long local step counts as one.
        (0..10).for_each(|_| liveness.count_round(begin));
        for second in 1..=5 {
            assert!(!liveness.is_silent(member));
            liveness.count_round(begin + Duration::from_secs(second));
        }
        assert!(liveness.is_silent(member) && !liveness.is_silent(NodeId(3)));

        liveness.on_announcement(member);
        assert!(!liveness.is_silent(member));
    }
}
