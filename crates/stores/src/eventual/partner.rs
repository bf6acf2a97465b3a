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
//! | set, or timed out and not replaced | the partner announces a large page, even after its turn | keeps the partner until its next message, or until the page would have crossed a slow link |
//!
//! If two replicas start exchanges with each other at once, only the exchange started by the lower
//! node ID continues.
//!
//! A round trip may exceed the interval, so the partner's timeout is at least twice its slowest
//! response. Responses slower than eight intervals are not counted: they indicate a pause or
//! partition, and would delay the next repair.
//!
//! On a slow link, one page can take many intervals, and the replica would meanwhile request the
//! same keys from every peer. So a large page is announced by one empty page per 16 KiB. The peers
//! keep starting exchanges, which queue behind the pages. The replica ignores those.
//!
//! Writes can prolong an exchange forever, for example if they fill a range as fast as it is
//! narrowed. So a partner's *turn* ends after [`TURN_TIMEOUTS`] timeouts. After every third
//! exchange that is interrupted in this way, the comparison jumps to a random key, so that the end
//! of the key range is compared too.
//!
//! If a peer holds versions that exceed a local limit, every exchange would resend them
//! (freenet/river#485). The replica then suspends anti-entropy with exponential backoff, from 1 to
//! 64 intervals. Only versions from the partner suspend it; otherwise a stream of oversized writes
//! would keep it suspended.

use core::mem;

use transport::{NodeId, Time};

const BACKOFF_DOUBLINGS_MAX: u32 = 6;
const RESPONSE_INTERVALS_MAX: u64 = 8;
const TURN_TIMEOUTS: u64 = 16;
/// More than two, so that some exchanges compare the first keys even if both partners jump.
const INTERRUPTIONS_PER_JUMP: u32 = 3;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Partner {
    node: Option<NodeId>,
    /// The start of the partner's turn.
    since: Time,
    /// Whether the end of a turn has interrupted an exchange since this replica's last response.
    is_interrupted: bool,
    /// The interrupted exchanges since the last jump to a random key.
    interruptions: u32,
    /// The time of the last message from or to the partner.
    last: Time,
    /// When to give up on a large page that the partner has announced.
    page_due: Option<Time>,
    /// Until this time, a new exchange of any peer may have been queued behind a large page.
    backlog_end: Time,
    /// The longest time that a partner took for a response.
    response_ns: u64,
    /// The fingerprint of the last comparison that this replica responded to.
    last_fingerprint: u64,
    /// The last exchange that this replica opened, until the peer responds.
    opened: Option<(NodeId, Time)>,
    /// The number of consecutive exchanges with oversized versions, and the end of the current
    /// backoff.
    backoffs: u32,
    backoff_end: Time,
    /// Anti-entropy is suspended until this time.
    pause_end: Time,
}

/// A received comparison.
#[derive(Clone, Copy, Debug)]
pub(super) struct Comparison {
    pub(super) from: NodeId,
    pub(super) fingerprint: u64,
    /// Whether the comparison covers all keys, as the first one in an exchange does.
    pub(super) is_opening: bool,
}

impl Partner {
    /// Whether the replica must not start an exchange now.
    pub(super) fn is_busy(&self, now: Time, interval_ns: u64) -> bool {
        now < self.pause_end || self.is_set(now, interval_ns)
    }

    /// Backs off because a peer's versions exceed a limit. Returns `false` if a backoff is already
    /// running.
    pub(super) fn back_off(&mut self, peer: NodeId, now: Time, interval_ns: u64) -> bool {
        let is_new = now >= self.backoff_end;
        if is_new {
            let longest_ns = interval_ns.saturating_mul(1 << BACKOFF_DOUBLINGS_MAX);
            if now >= self.backoff_end.plus_nanos(longest_ns) {
                self.backoffs = 0;
            }
            let pause_ns =
                interval_ns.saturating_mul(1 << self.backoffs.min(BACKOFF_DOUBLINGS_MAX));
            self.backoffs = self.backoffs.saturating_add(1);
            self.backoff_end = now.plus_nanos(pause_ns);
        }

        if self.node == Some(peer) && self.is_set(now, interval_ns) {
            self.pause_end = self.backoff_end;
        }
        is_new
    }

    /// Whether there is a partner at this time.
    fn is_set(&self, now: Time, interval_ns: u64) -> bool {
        let last = self.page_due.unwrap_or(self.last).max(self.last);
        self.node.is_some() && now < last.plus_nanos(self.timeout_ns(interval_ns))
    }

    fn is_turn_over(&self, now: Time, interval_ns: u64) -> bool {
        now >= self.since.plus_nanos(self.timeout_ns(interval_ns).saturating_mul(TURN_TIMEOUTS))
    }

    /// Whether the response that this replica sends now should jump to a random key.
    pub(super) fn should_jump(&mut self) -> bool {
        self.interruptions += u32::from(mem::take(&mut self.is_interrupted));
        let is_due = self.interruptions == INTERRUPTIONS_PER_JUMP;
        self.interruptions %= INTERRUPTIONS_PER_JUMP;
        is_due
    }

    const fn timeout_ns(&self, interval_ns: u64) -> u64 {
        let response_ns = self.response_ns.saturating_mul(2);
        if response_ns > interval_ns { response_ns } else { interval_ns }
    }

    pub(super) const fn open(&mut self, peer: NodeId, now: Time) {
        self.opened = Some((peer, now));
    }

    /// Whether this replica should respond to the comparison if it shows a difference.
    pub(super) fn should_respond(
        &mut self,
        comparison: Comparison,
        node: NodeId,
        now: Time,
        interval_ns: u64,
    ) -> bool {
        if now < self.pause_end || comparison.is_opening && now < self.backlog_end {
            return false;
        }

        if self.is_set(now, interval_ns) {
            if self.is_turn_over(now, interval_ns) {
                self.is_interrupted |= self.node == Some(comparison.from) && !comparison.is_opening;
                return false;
            }
            return self.node == Some(comparison.from)
                && self.last_fingerprint != comparison.fingerprint;
        }

        // If both replicas opened an exchange at once, the one with the lower node ID takes
        // precedence.
        let has_crossed = self.opened.is_some_and(|(peer, at)| {
            let is_waiting = now < at.plus_nanos(self.timeout_ns(interval_ns));
            comparison.is_opening && peer == comparison.from && node < peer && is_waiting
        });
        !has_crossed
    }

    /// Records a response to a comparison that showed a difference. The sender becomes the partner.
    pub(super) fn record_response(&mut self, comparison: Comparison, now: Time, interval_ns: u64) {
        if !self.is_set(now, interval_ns) {
            self.since = now;
        }

        // Every comparison after the first is a response, so it yields a round-trip time.
        if !comparison.is_opening {
            let sent_at = match self.opened {
                Some((peer, at)) if peer == comparison.from => at,
                _ => self.last,
            };
            let elapsed_ns = u64::try_from(now.since(sent_at).as_nanos()).unwrap_or(u64::MAX);
            let longest_ns = interval_ns.saturating_mul(RESPONSE_INTERVALS_MAX);
            if elapsed_ns <= longest_ns {
                self.response_ns = self.response_ns.max(elapsed_ns);
            }
        }

        (self.node, self.last, self.last_fingerprint) =
            (Some(comparison.from), now, comparison.fingerprint);
        self.opened = None;
        self.page_due = None;
    }

    /// Handles the announcement of a part of a page, which takes up to `transmission_ns`.
    pub(super) fn expect_page(&mut self, from: NodeId, now: Time, transmission_ns: u64) {
        if self.node == Some(from) {
            let start = self.page_due.map_or(now, |due| due.max(now));
            self.page_due = Some(start.plus_nanos(transmission_ns));
        }
    }

    /// Ends the wait for an announced page: this message is that page, or the page is lost.
    pub(super) fn on_message(&mut self, from: NodeId, now: Time, interval_ns: u64) {
        let is_partner = self.node == Some(from) && self.is_set(now, interval_ns);
        if is_partner && self.page_due.take().is_some() {
            self.last = now;
            self.backlog_end = now.plus_nanos(interval_ns);
        }
    }

    /// Extends the partner's timeout when a page of the exchange arrives.
    pub(super) fn on_page(&mut self, from: NodeId, now: Time, interval_ns: u64) {
        if self.node == Some(from) && !self.is_turn_over(now, interval_ns) {
            self.last = self.last.max(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL_NS: u64 = 100;

    /// Whether the partner is still set `later` intervals after a response that took `latency`
    /// intervals.
    fn is_busy_after(latency: u64, later: u64) -> bool {
        let at = |intervals: u64| Time::ZERO.plus_nanos(intervals * INTERVAL_NS);
        let comparison = Comparison { from: NodeId(1), fingerprint: 7, is_opening: false };
        let mut partner = Partner::default();
        partner.open(NodeId(1), at(0));
        partner.record_response(comparison, at(latency), INTERVAL_NS);
        partner.is_busy(at(latency + later), INTERVAL_NS)
    }

    #[test]
    fn lost_page_is_awaited_in_proportion_to_its_size() {
        let at = |intervals: u64| Time::ZERO.plus_nanos(intervals * INTERVAL_NS);
        let opening = Comparison { from: NodeId(1), fingerprint: 7, is_opening: true };

        for parts in [1, 10] {
            let mut partner = Partner::default();
            partner.record_response(opening, at(0), INTERVAL_NS);
            (0..parts).for_each(|_| partner.expect_page(NodeId(1), at(0), INTERVAL_NS));
            assert!(partner.is_busy(at(parts), INTERVAL_NS));

            // A much later message is not that page.
            partner.on_message(NodeId(1), at(parts + 1), INTERVAL_NS);
            assert!(partner.should_respond(opening, NodeId(0), at(parts + 1), INTERVAL_NS));
        }
    }

    #[test]
    fn timeout_adapts_to_latency_but_ignores_outliers() {
        assert!(is_busy_after(8, 15) && !is_busy_after(8, 16));
        assert!(!is_busy_after(9, 1), "a pause or partition must not raise the timeout");
    }
}
