//! Loss detection for the requests of one phase of an operation.
//!
//! | request to a peer | event | action |
//! |---|---|---|
//! | in flight | the timer expires | probes the peer, and doubles the timeout |
//! | in flight, and [`Cost::Negligible`] | the timer expires | sends it again, and doubles the timeout |
//! | in flight | the peer replies to a later probe | the request counts as lost |
//! | lost | the reordering window ends | sends it again, and resets the timeout |
//!
//! The *reordering window* is a quarter of the probe's round trip, and at most `resend_after`. It
//! lets a response arrive that the probe's reply has narrowly overtaken.
//!
//! Invariant: on a link that keeps the order, at most one copy of a costly request or its response
//! is in flight.

use alloc::collections::BTreeMap;

use transport::Time;

use super::config::OVERHEAD_BYTES;
use super::{Config, Members, Probe, Request};
use crate::flow::transmission_ns;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Retransmission {
    /// The time of the latest transmission to all peers.
    broadcast_at: Time,
    /// The time of the next probes, and the timeout that ends then.
    probe_at: Time,
    wait_ns: u64,
    /// The requests that were ever lost, by member index. Without loss, nothing is allocated.
    losses: BTreeMap<usize, Loss>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Loss {
    /// The number of copies sent, and the time of the latest.
    copies: u64,
    sent_at: Time,
    /// The time of the next copy, if the latest is lost.
    resend_at: Option<Time>,
}

/// The members that get a message when the timer expires.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Retry {
    /// Those that get the request again.
    pub(crate) lost: Members,
    /// Those that get a probe.
    pub(crate) silent: Members,
}

/// The cost of a needless copy of a request and its response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Cost {
    /// The slowest link carries such a copy for every pending operation within `resend_after`. A
    /// probe would only add a round trip.
    Negligible,
    Significant,
}

impl Cost {
    pub(super) fn of<Q>(request: &Request, operations: usize, config: &Config<Q>) -> Self {
        // The response to a read may have any size, whatever the local replica holds.
        let Request::Write { key, value, .. } = request else {
            return Self::Significant;
        };

        let bytes = OVERHEAD_BYTES + key.len() + value.as_ref().map_or(0, |value| value.len());
        let copies = operations.saturating_mul(config.members().len() - 1);
        match transmission_ns(bytes.saturating_mul(copies)) <= config.resend_after_ns {
            true => Self::Negligible,
            false => Self::Significant,
        }
    }
}

impl Retransmission {
    pub(super) fn new<Q>(now: Time, config: &Config<Q>) -> Self {
        let wait_ns = config.resend_after_ns;
        Self {
            broadcast_at: now,
            probe_at: now.plus_nanos(wait_ns),
            wait_ns,
            losses: BTreeMap::new(),
        }
    }

    /// Handles the reply to a probe, from a member that has not responded to the request.
    pub(super) fn on_probe_reply<Q>(
        &mut self,
        index: usize,
        probe: Probe,
        now: Time,
        config: &Config<Q>,
    ) {
        let sent_at = self.sent_at(index);
        if !probe.follows(sent_at, now) {
            return;
        }

        let loss = self.losses.entry(index).or_insert(Loss { copies: 1, sent_at, resend_at: None });
        let round_trip_ns = now.as_nanos() - probe.sent_at.as_nanos();
        let window_end = now.plus_nanos((round_trip_ns / 4).min(config.resend_after_ns));

        // A peer with lower limits answers every probe, but ignores every copy.
        let pause_ns = config.capped_wait_ns(config.resend_after_ns.saturating_mul(loss.copies));
        loss.resend_at.get_or_insert(window_end.max(sent_at.plus_nanos(pause_ns)));
    }

    /// Returns the messages that are due to the `missing` members, and advances the deadline.
    pub(super) fn retry<Q>(
        &mut self,
        missing: Members,
        cost: Cost,
        now: Time,
        config: &Config<Q>,
    ) -> Retry {
        let mut lost = Members::NONE;
        for (&index, loss) in &mut self.losses {
            if loss.resend_at.take_if(|at| *at <= now).is_some() && missing.contains(index) {
                loss.copies += 1;
                loss.sent_at = now;
                lost.insert(index);
            }
        }

        let mut silent = Members::NONE;
        if self.probe_at <= now {
            silent = missing.without(lost);
            self.wait_ns = config.capped_wait_ns(self.wait_ns.saturating_mul(2));
            self.probe_at = now.plus_nanos(self.wait_ns);
        }

        // The peer is reachable, so a second loss should cost no more than the first.
        if lost != Members::NONE {
            self.wait_ns = config.resend_after_ns;
            self.probe_at = self.probe_at.min(now.plus_nanos(self.wait_ns));
        }

        if cost == Cost::Negligible && silent != Members::NONE {
            self.broadcast_at = now;
            return Retry { lost: missing, silent: Members::NONE };
        }
        Retry { lost, silent }
    }

    /// The time of the latest copy to a member.
    pub(super) fn sent_at(&self, index: usize) -> Time {
        self.losses
            .get(&index)
            .map_or(self.broadcast_at, |loss| loss.sent_at.max(self.broadcast_at))
    }

    pub(super) fn deadline(&self) -> Time {
        self.losses.values().filter_map(|loss| loss.resend_at).fold(self.probe_at, Time::min)
    }
}
