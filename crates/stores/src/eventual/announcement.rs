//! Page announcements: how a replica tells a peer the size of a large page before it sends it.
//!
//! On a slow link, one page can take many exchange intervals. Without a warning, the receiver would
//! give up on its partner, and request the same keys from every other peer (`partner.rs`).
//!
//! Announcements affect only timing. If one is lost, the receiver may give up too early, and
//! receive some keys twice.

use transport::{Context, NodeId, Time};

use super::page::Page;
use super::{EventualStore, Message};
use crate::flow::transmission_ns;

/// The size below which a second copy of a page costs too little to be worth an announcement.
const ANNOUNCED_BYTES_MIN: usize = 16 << 10;

impl EventualStore {
    /// Announces a page that may take more than a quarter of the exchange interval, which is its
    /// receiver's shortest timeout.
    pub(super) fn announce_page(&self, to: NodeId, page: &Page, cx: &mut Context<'_, Self>) {
        let is_slow = transmission_ns(page.bytes()) > self.config.exchange_interval_ns / 4;
        if is_slow && page.bytes() >= ANNOUNCED_BYTES_MIN {
            cx.send_after(to, Message::PageFollows { bytes: page.bytes() as u64 }, self.newest);
        }
    }

    /// Waits for the sender as much longer as its page takes on the slowest supported link.
    pub(super) fn on_announcement(&mut self, from: NodeId, bytes: u64, now: Time) {
        // One corrupt size would otherwise suspend anti-entropy for as long as its sender is down.
        let bytes = usize::try_from(bytes).unwrap_or(usize::MAX).min(self.config.frame_bytes_max());
        self.partner.expect_page(from, now, transmission_ns(bytes));
    }
}
