//! Failure detection for `SENTINEL`: the announcements that each member has missed.

use std::time::{Duration, Instant};

use transport::NodeId;
use transport::sorted::SortedMap;

const MISSED_MAX: u32 = 5;
/// Own announcements that end closer together have waited behind a long step, and count as one.
const ROUND_MIN: Duration = Duration::from_millis(500);

/// How many announcements each member has missed. They are counted by this node's own, so that its long steps blame nobody.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    missed: SortedMap<NodeId, u32>,
    last_round: Option<Instant>,
}

impl Liveness {
    pub(super) fn hear(&mut self, member: NodeId) {
        self.missed.insert(member, 0);
    }

    /// This node has sent an announcement.
    pub(super) fn count_round(&mut self, now: Instant) {
        if self.last_round.replace(now).is_none_or(|last| last + ROUND_MIN <= now) {
            self.missed.values_mut().for_each(|missed| *missed = missed.saturating_add(1));
        }
    }

    /// For a member that has never announced itself, only the state of its link counts.
    pub(super) fn is_silent(&self, member: NodeId) -> bool {
        self.missed.get(&member).is_some_and(|&missed| missed > MISSED_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_silent_after_five_missed_rounds_but_not_after_a_long_step_of_this_node() {
        let (mut liveness, member, begin) = (Liveness::default(), NodeId(2), Instant::now());
        liveness.hear(member);
        (0..10).for_each(|_| liveness.count_round(begin));
        for second in 1..=5 {
            assert!(!liveness.is_silent(member));
            liveness.count_round(begin + Duration::from_secs(second));
        }
        assert!(liveness.is_silent(member) && !liveness.is_silent(NodeId(3)));
        liveness.hear(member);
        assert!(!liveness.is_silent(member));
    }
}
