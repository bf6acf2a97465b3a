//! Page announcements: how a replica tells a peer the size of a large page before it sends it.
//!
//! On a slow link, one page can take many exchange intervals. Without a warning, the receiver would
//! give up on its partner, and request the same keys from every other peer (`partner.rs`).
//!
//! # Encoding
//!
//! [`Message`] has no field for a size, and adding one would change the wire format. So the size is
//! sent in unary. An *announcement* is a `Versions` or `VersionsSince` message without keys, and
//! stands for [`UNIT_BYTES`] of the page that follows. The count is rounded down: a page of 40 KiB
//! follows two announcements. No real page is empty, so the two cannot be confused.
//!
//! Announcements affect only timing. If one is lost, the receiver may give up too early, and
//! receive some keys twice.

use alloc::vec::Vec;

use transport::{Context, NodeId, Time};

use super::page::Page;
use super::repair::Transfer;
use super::{EventualStore, Message};
use crate::flow::transmission_ns;

/// The number of bytes that one announcement stands for.
const UNIT_BYTES: usize = 16 << 10;

impl EventualStore {
    /// Announces a page that may take more than a quarter of the exchange interval, which is its
    /// receiver's shortest timeout. A page smaller than one unit gets no announcement.
    pub(super) fn announce_page(&self, to: NodeId, page: &Page, cx: &mut Context<'_, Self>) {
        let is_slow = transmission_ns(page.bytes()) > self.config.exchange_interval_ns / 4;
        if is_slow {
            for _ in 0..page.bytes() / UNIT_BYTES {
                cx.send_after(to, self.announcement(), self.newest);
            }
        }
    }

    /// Waits for the sender as much longer as one unit takes on the slowest supported link.
    pub(super) fn on_announcement(&mut self, from: NodeId, now: Time) {
        self.partner.expect_page(from, now, transmission_ns(UNIT_BYTES));
    }

    fn announcement(&self) -> Message {
        self.versions_message(Vec::new(), Transfer::Push)
    }
}

pub(super) const fn is_announcement(message: &Message) -> bool {
    match message {
        Message::Versions { items, .. } | Message::VersionsSince { items, .. } => items.is_empty(),
        _ => false,
    }
}
