//! Polling: an idle node asks its peers for a decision that it may have missed.
//!
//! A node with one instance for each key can have thousands of undecided ones. They share a budget,
//! so each waits for a multiple of the configured time, its *stretch*.
//!
//! | state of the instance | stretch |
//! |---|---|
//! | it has promised nothing, so it knows of no proposer | the number of the node's instances with a timer, divided by [`POLLERS_MAX`] |
//! | it has just promised or accepted a ballot | 1 |
//! | it has polled since | four times the previous stretch, up to that of the first row |
//!
//! # Invariants
//!
//! - With at most [`POLLERS_MAX`] instances, the stretch is 1.
//! - An accepted proposal is completed after the configured time.

use transport::{Context, Time};

use super::{Activity, Paxos};
use crate::{Message, Value};

/// Many idle instances together poll about as often as this number of them would.
const POLLERS_MAX: usize = 64;

impl<V: Value> Paxos<V> {
    /// Stops proposing until a request arrives or the poll timer expires.
    pub(super) fn become_quiet(&mut self, cx: &mut Context<'_, Self>) {
        self.failures = 0;

        let stretch_max = cx.groups_with_deadline().div_ceil(POLLERS_MAX).max(1);
        let stretch_max = u32::try_from(stretch_max).unwrap_or(u32::MAX);
        self.poll_stretch = match self.acceptor.promised() {
            Some(_) => self.poll_stretch.min(stretch_max),
            None => stretch_max,
        };

        // A single node has no peer to poll. In a cluster, the random delay keeps the acceptors of
        // an unfinished proposal from all starting a ballot at once.
        let interval_ns = self.config.poll_interval_ns.saturating_mul(self.poll_stretch.into());
        let poll_due = if self.config.quorums().size() == 1 && self.acceptor.accepted().is_none() {
            Time::MAX
        } else {
            let jitter_ns = cx.choose(interval_ns);
            cx.now().plus_nanos(interval_ns).plus_nanos(jitter_ns)
        };
        self.activity = Activity::Quiet { poll_due };
    }

    /// Handles the poll timer. A node that has accepted a value completes that proposal, because
    /// its proposer may have crashed. Any other node polls a random peer.
    pub(super) fn on_poll_timeout(&mut self, cx: &mut Context<'_, Self>) {
        if self.acceptor.accepted().is_some() && self.next_ballot().is_some() {
            return self.begin_ballot(cx);
        }

        // The announcement of the decision is never retransmitted, so a node that missed it has to
        // poll.
        self.poll_random_peer(cx);
        self.poll_stretch = self.poll_stretch.saturating_mul(4);
        self.become_quiet(cx);
    }

    pub(super) fn poll_random_peer(&self, cx: &mut Context<'_, Self>) {
        let id = self.config.id();
        let quorums = self.config.quorums();
        let index = cx.choose(quorums.size().saturating_sub(1) as u64);
        let mut peers = quorums.members().copied().filter(|&node| node != id);
        if let Ok(index) = usize::try_from(index)
            && let Some(peer) = peers.nth(index)
        {
            cx.send_early(peer, Message::Ask);
        }
    }

    /// Returns to the configured wait, because a new ballot makes a decision likely.
    pub(super) fn hasten_poll(&mut self, cx: &mut Context<'_, Self>) {
        let was_stretched = self.poll_stretch > 1;
        self.poll_stretch = 1;
        if was_stretched && matches!(self.activity, Activity::Quiet { .. }) {
            self.become_quiet(cx);
        }
    }
}
