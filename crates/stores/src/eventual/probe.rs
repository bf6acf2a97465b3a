//! Probes: small requests that a peer only echoes.
//!
//! | message | what its reply shows | used by |
//! |---|---|---|
//! | `Probe` | earlier messages to the peer are no longer queued | `in_flight.rs` |
//! | `TimedProbe` | the round-trip time | `response_times.rs` |
//!
//! Probes and replies wait for the disk like all other messages. Otherwise a reply could overtake
//! an outdated comparison.

use transport::{Bytes, Context, NodeId};

use super::{EventualStore, Message};

impl EventualStore {
    /// Probes a peer if anything is in flight to it. `fetched_key` is set if the probe answers the
    /// peer's fetch of a key that is in flight.
    pub(super) fn probe(
        &mut self,
        peer: NodeId,
        fetched_key: Option<Bytes>,
        cx: &mut Context<'_, Self>,
    ) {
        if let Some(number) = self.in_flight.begin_probe(peer, cx.now()) {
            cx.send_after(peer, Message::Probe { number, fetched_key }, self.newest);
        }
    }

    pub(super) fn send_timed_probe(&self, peer: NodeId, cx: &mut Context<'_, Self>) {
        cx.send_after(peer, Message::TimedProbe { sent_at: cx.now() }, self.newest);
    }
}
