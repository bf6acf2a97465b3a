//! The steps of an anti-entropy exchange: the timer that opens it, and the handling of comparisons.
//!
//! `partner.rs` decides with whom to exchange, and `exchange.rs` computes the responses. This
//! module changes no key: the versions that an exchange sends are merged in `repair.rs`.

use alloc::vec;
use alloc::vec::Vec;

use transport::{Bytes, Context, NodeId};

use super::exchange::{self, Response};
use super::partner::Comparison;
use super::repair::Transfer;
use super::{Content, EventualStore, Message, Part, Span, fingerprint};

impl EventualStore {
    /// Restarts the exchange timer, with a random wait of 1 to 1.5 intervals. A node without peers
    /// has no such timer.
    pub(super) fn schedule(&mut self, cx: &mut Context<'_, Self>) {
        let interval_ns = self.config.exchange_interval_ns;
        let has_peers = self.config.members().len() > 1;
        self.exchange_at = has_peers.then(|| {
            let extra_ns = cx.choose(interval_ns / 2 + 1);
            cx.now().plus_nanos(interval_ns).plus_nanos(extra_ns)
        });
    }

    /// Opens an exchange if the timer has expired: sends the sum of all keys to a random peer. A
    /// replica that has a partner, or has suspended anti-entropy, only restarts the timer.
    pub(super) fn exchange_if_due(&mut self, cx: &mut Context<'_, Self>) {
        if self.exchange_at.is_none_or(|due| cx.now() < due) {
            return;
        }
        self.schedule(cx);
        self.dropped_tombstones.take_if(|dropped| dropped.has_expired(cx.now()));

        if self.partner.is_busy(cx.now(), self.config.exchange_interval_ns) {
            return;
        }

        // The index is below the number of peers, so the cast is exact.
        let peers = self.config.members().len() - 1;
        let index = cx.choose(peers as u64) as usize;
        if let Some(peer) = self.config.peer(index) {
            if self.partner.needs_measurement(cx.now(), self.config.exchange_interval_ns) {
                self.send_timed_probe(peer, cx);
            }
            self.partner.open(peer, cx.now());
            let all_keys = Part { span: Span::all(), content: Content::Sum(self.table.total()) };
            self.send_comparison(peer, vec![all_keys], cx);
        }
    }

    /// Responds to a comparison that shows a difference, unless this replica is busy with another
    /// partner.
    pub(super) fn on_compare(&mut self, from: NodeId, parts: &[Part], cx: &mut Context<'_, Self>) {
        if !exchange::is_well_formed(parts) {
            self.discarded.count_rejected();
            return;
        }

        let now = cx.now();
        let interval_ns = self.config.exchange_interval_ns;
        let comparison = Comparison {
            from,
            fingerprint: fingerprint::of_parts(parts),
            is_opening: exchange::is_opening(parts),
        };
        if !self.partner.should_respond(comparison, self.config.id(), now, interval_ns) {
            return;
        }

        // An empty response ends the exchange: the ranges are equal, apart from keys in flight.
        let is_in_flight = |key: &Bytes| self.in_flight.contains_versions(from, key, now);
        let Response { mut parts, pages, .. } =
            exchange::respond(&self.table, &self.config, parts, is_in_flight);
        if parts.is_empty() && pages.is_empty() {
            return;
        }

        // Jump to a random key as part of a response, not in a separate message, because the peer
        // derives a round-trip time from every comparison except the first.
        if self.partner.should_jump()
            && let Some(suffix) = self.random_suffix(cx)
        {
            parts = vec![suffix];
        }

        self.partner.record_response(comparison, now, interval_ns);
        for page in pages {
            self.send_page(from, page, Transfer::PushPull, cx);
        }
        if !parts.is_empty() {
            self.send_comparison(from, parts, cx);
        }
    }

    /// Sends a comparison behind a probe. The probe's reply then precedes the peer's response, so
    /// that this exchange can repair the keys that were in flight (`in_flight.rs`).
    fn send_comparison(&mut self, to: NodeId, parts: Vec<Part>, cx: &mut Context<'_, Self>) {
        self.probe(to, None, cx);
        cx.send_after(to, Message::Compare { parts }, self.newest);
    }

    /// The sum of the keys from a random key onwards. Never covers all keys, because the peer would
    /// take that for the start of a new exchange.
    fn random_suffix(&self, cx: &mut Context<'_, Self>) -> Option<Part> {
        let index = usize::try_from(cx.choose(self.table.len().max(1) as u64)).ok()?;
        let (key, _) = self.table.nth(index)?;
        let span = Span { from: key.clone(), to: None };
        (!span.is_all()).then(|| self.table.summarize(span))
    }
}
