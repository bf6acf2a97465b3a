//! Anti-entropy scheduling: a replica reconciles with one peer at a time.
//!
//! Otherwise every peer could send a lagging replica all its missing keys, repeatedly. The
//! *partner* is the peer with which the replica last found a difference.
//!
//! | partner | event | action |
//! |---|---|---|
//! | none | the exchange timer expires | starts an exchange with a random peer |
//! | none | a comparison shows a difference | responds; the sender becomes the partner |
//! | set | the exchange timer expires | none |
//! | set | a comparison from the partner | responds, unless it duplicates the last one |
//! | set | a comparison from another peer | none; one of the two retries later |
//! | set, its turn is over | any comparison or page | none, so the partner times out |
//! | set | the partner is silent for an exchange interval | clears the partner |
//!
//! If two replicas start exchanges with each other at once, that of the lower node ID continues.
//!
//! A round trip may exceed the interval, so the partner's timeout is at least twice its slowest
//! response. Responses slower than eight intervals are not counted: they indicate a pause or
//! partition, and would delay the next repair.
//!
//! Writes can prolong an exchange forever, for example if they fill a range as fast as it is
//! narrowed. So a partner's *turn* ends after [`TURN_TIMEOUTS`] timeouts. If that interrupts
//! exchanges, every third one jumps to a random key, so that the last keys are compared too.
//!
//! If a peer holds versions that exceed a local limit, every exchange would resend them
//! (freenet/river#485). The replica then suspends anti-entropy with exponential backoff, from 1 to
//! 64 intervals. Only the partner's versions suspend it, or a stream of oversized writes would leave
//! no time between two pauses.

use core::mem;

use transport::{NodeId, Time};

const PAUSES_DOUBLED: u32 = 6;
const ANSWER_INTERVALS_MAX: u64 = 8;
const TURN_TIMEOUTS: u64 = 16;
/// More than two, so that some exchanges compare the first keys even if both partners jump.
const INTERRUPTIONS_PER_JUMP: u32 = 3;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Partner {
    node: Option<NodeId>,
    /// The start of the partner's turn.
    since: Time,
    /// The end of a turn has interrupted an exchange since this replica last responded in one.
    is_interrupted: bool,
    /// The interrupted exchanges since the last jump to a random key.
    interruptions: u32,
    /// The time of the last message from or to the partner.
    last: Time,
    /// The longest time that a partner took for a response.
    answer_ns: u64,
    /// The fingerprint of the last comparison that was answered.
    answered: u64,
    /// The last exchange that this replica opened, until it is answered.
    opened: Option<(NodeId, Time)>,
    /// The number of consecutive exchanges with oversized versions, and the end of the current
    /// backoff.
    refusals: u32,
    backoff_end: Time,
    /// Anti-entropy is suspended until this time.
    pause_end: Time,
}

/// A comparison that arrived.
#[derive(Clone, Copy, Debug)]
pub(super) struct Comparison {
    pub(super) from: NodeId,
    pub(super) fingerprint: u64,
    /// It covers all keys, like the first comparison of an exchange.
    pub(super) is_opening: bool,
}

impl Partner {
    /// Whether the replica opens no exchange at this time.
    pub(super) fn is_busy(&self, now: Time, interval_ns: u64) -> bool {
        now < self.pause_end || self.is_set(now, interval_ns)
    }

    /// Backs off because a peer's versions exceed a limit. Returns `false` if a backoff is already
    /// running.
    pub(super) fn refuse(&mut self, peer: NodeId, now: Time, interval_ns: u64) -> bool {
        let is_new = now >= self.backoff_end;
        if is_new {
            let longest_ns = interval_ns.saturating_mul(1 << PAUSES_DOUBLED);
            if now >= self.backoff_end.plus_nanos(longest_ns) {
                self.refusals = 0;
            }
            let pause_ns = interval_ns.saturating_mul(1 << self.refusals.min(PAUSES_DOUBLED));
            self.refusals = self.refusals.saturating_add(1);
            self.backoff_end = now.plus_nanos(pause_ns);
        }

        if self.node == Some(peer) && self.is_set(now, interval_ns) {
            self.pause_end = self.backoff_end;
        }
        is_new
    }

    /// Whether there is a partner at this time.
    fn is_set(&self, now: Time, interval_ns: u64) -> bool {
        self.node.is_some() && now < self.last.plus_nanos(self.patience_ns(interval_ns))
    }

    fn is_turn_over(&self, now: Time, interval_ns: u64) -> bool {
        now >= self.since.plus_nanos(self.patience_ns(interval_ns).saturating_mul(TURN_TIMEOUTS))
    }

    /// Whether the response that this replica sends now should jump to a random key.
    pub(super) fn takes_jump(&mut self) -> bool {
        self.interruptions += u32::from(mem::take(&mut self.is_interrupted));
        let is_due = self.interruptions == INTERRUPTIONS_PER_JUMP;
        self.interruptions %= INTERRUPTIONS_PER_JUMP;
        is_due
    }

    const fn patience_ns(&self, interval_ns: u64) -> u64 {
        let answer_ns = self.answer_ns.saturating_mul(2);
        if answer_ns > interval_ns { answer_ns } else { interval_ns }
    }

    pub(super) const fn open(&mut self, peer: NodeId, now: Time) {
        self.opened = Some((peer, now));
    }

    /// Whether this replica should respond to the comparison if it shows a difference.
    pub(super) fn takes(
        &mut self,
        heard: Comparison,
        node: NodeId,
        now: Time,
        interval_ns: u64,
    ) -> bool {
        if now < self.pause_end {
            return false;
        }
        if self.is_set(now, interval_ns) {
            if self.is_turn_over(now, interval_ns) {
                self.is_interrupted |= self.node == Some(heard.from) && !heard.is_opening;
                return false;
            }
            return self.node == Some(heard.from) && self.answered != heard.fingerprint;
        }
        let has_crossed = self.opened.is_some_and(|(peer, at)| {
            let is_waiting = now < at.plus_nanos(self.patience_ns(interval_ns));
            heard.is_opening && peer == heard.from && node < peer && is_waiting
        });
        !has_crossed
    }

    /// The comparison showed a difference, and is answered now.
    pub(super) fn answer(&mut self, heard: Comparison, now: Time, interval_ns: u64) {
        if !self.is_set(now, interval_ns) {
            self.since = now;
        }
        if !heard.is_opening {
            let asked = match self.opened {
                Some((peer, at)) if peer == heard.from => at,
                _ => self.last,
            };
            let taken_ns = u64::try_from(now.since(asked).as_nanos()).unwrap_or(u64::MAX);
            let longest_ns = interval_ns.saturating_mul(ANSWER_INTERVALS_MAX);
            if taken_ns <= longest_ns {
                self.answer_ns = self.answer_ns.max(taken_ns);
            }
        }
        (self.node, self.last, self.answered) = (Some(heard.from), now, heard.fingerprint);
        self.opened = None;
    }

    /// A page of the exchange arrived.
    pub(super) fn hear_page(&mut self, from: NodeId, now: Time, interval_ns: u64) {
        if self.node == Some(from) && !self.is_turn_over(now, interval_ns) {
            self.last = self.last.max(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL_NS: u64 = 100;

    /// Whether a replica still has its partner so many intervals after a response that took
    /// `taken`.
    fn is_busy_after(taken: u64, later: u64) -> bool {
        let at = |intervals: u64| Time::ZERO.plus_nanos(intervals * INTERVAL_NS);
        let heard = Comparison { from: NodeId(1), fingerprint: 7, is_opening: false };
        let mut partner = Partner::default();
        partner.open(NodeId(1), at(0));
        partner.answer(heard, at(taken), INTERVAL_NS);
        partner.is_busy(at(taken + later), INTERVAL_NS)
    }

    #[test]
    fn a_slow_partner_has_time_and_a_silent_one_does_not_delay_the_others() {
        assert!(is_busy_after(8, 15) && !is_busy_after(8, 16));
        assert!(!is_busy_after(9, 1), "the silence was a pause or a partition");
    }
}
