//! The data that may still be on its way to each peer, and must not be sent again yet.
//!
//! A peer's comparison or fetch shows what it lacked when it sent that message. On a busy link,
//! most of that is merely queued. `src/flow.rs` explains how probes tell the difference, and
//! `probe.rs` sends them.
//!
//! | item, for one peer | event | next state |
//! |---|---|---|
//! | any | this node sends it | in flight |
//! | settled | this node receives it, so its writer has sent it to that peer too | in flight |
//! | in flight | the peer replies to a later probe | settled: it has arrived, or is lost |
//! | in flight | the slowest supported link would have carried everything | settled |
//!
//! A probe precedes each comparison while anything is in flight. Its reply then precedes the peer's
//! response, unless it is lost or reordered, so the same exchange can repair earlier losses.
//!
//! Traffic that the slowest link carries without a backlog is not tracked, and needs no probes.
//! Neither is anything beyond [`ITEMS_MAX`].

use alloc::collections::BTreeMap;

use transport::{Bytes, NodeId, Time};

use super::page::estimated_bytes;
use super::{Config, KeyVersions};
use crate::flow::transmission_ns;

/// The backlog from which items are tracked: half a second on the slowest supported link.
const BACKLOG_BYTES_MIN: usize = 32 << 10;
/// The maximum number of tracked items, which is divided by the number of members.
const ITEMS_MAX: usize = 1 << 17;

/// Something that is sent to a peer, and that a timeout would otherwise repeat.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(super) enum Item {
    /// The versions of a key.
    Versions(Bytes),
    /// The CRDT store's query whether the peer holds a write.
    #[cfg(feature = "codec")]
    Query(Bytes, clocks::Dot<NodeId>),
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct InFlight {
    /// One link for each peer.
    links: BTreeMap<NodeId, Link>,
}

/// The traffic to one peer.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Link {
    /// Each item, with the number of the first probe that follows it. From `idle_at` on, they are
    /// all settled, even if they have not been removed yet.
    items: BTreeMap<Item, u64>,
    /// This link's share of [`ITEMS_MAX`].
    items_max: usize,
    /// The number of the next probe. It starts at zero again after a restart.
    probe_next: u64,
    /// The time at which the slowest supported link would be idle.
    idle_at: Time,
}

impl InFlight {
    pub(super) fn new(config: &Config) -> Self {
        let link = Link { items_max: ITEMS_MAX / config.members().len(), ..Link::default() };
        Self { links: config.peers().map(|peer| (peer, link.clone())).collect() }
    }

    /// Records an item that this node sends.
    pub(super) fn insert(&mut self, peer: NodeId, item: Item, bytes: usize, now: Time) {
        if let Some(link) = self.links.get_mut(&peer)
            && link.enqueue(bytes, now)
        {
            link.items.insert(item, link.probe_next);
        }
    }

    pub(super) fn insert_versions(&mut self, peer: NodeId, item: &KeyVersions, now: Time) {
        self.insert(peer, Item::Versions(item.key.clone()), estimated_bytes(item), now);
    }

    /// Records new versions that this node has received. Their writer has sent them to the other
    /// peers too.
    pub(super) fn insert_received(&mut self, key: &Bytes, bytes: usize, now: Time) {
        for link in self.links.values_mut() {
            // Further writes do not wait for a later probe, because their node may not reach this
            // peer.
            if link.enqueue(bytes, now) {
                link.items.entry(Item::Versions(key.clone())).or_insert(link.probe_next);
            }
        }
    }

    /// The number of a new probe for the peer, if anything is in flight to it.
    pub(super) fn begin_probe(&mut self, peer: NodeId, now: Time) -> Option<u64> {
        let link = self.links.get_mut(&peer)?;
        link.expire(now);
        if link.items.is_empty() {
            return None;
        }

        let number = link.probe_next;
        link.probe_next += 1;
        Some(number)
    }

    /// Settles the items that were sent before the probe with this number.
    pub(super) fn on_probe_reply(&mut self, peer: NodeId, number: u64, now: Time) {
        // A number that has not been used yet predates a restart.
        if let Some(link) = self.links.get_mut(&peer)
            && number < link.probe_next
        {
            link.items.retain(|_, probe| *probe > number);
            if link.items.is_empty() {
                // The reply shows that the link has drained, sooner than the slowest link would.
                link.idle_at = now;
            }
        }
    }

    /// Whether the item is in flight to `peer`, which must be another member.
    pub(super) fn contains(&self, peer: NodeId, item: &Item, now: Time) -> bool {
        let link = &self.links[&peer];
        now < link.idle_at && link.items.contains_key(item)
    }

    pub(super) fn contains_versions(&self, peer: NodeId, key: &Bytes, now: Time) -> bool {
        self.contains(peer, &Item::Versions(key.clone()), now)
    }
}

impl Link {
    /// Adds an item's size to the backlog, and returns whether to track it.
    fn enqueue(&mut self, bytes: usize, now: Time) -> bool {
        self.expire(now);
        self.idle_at = self.idle_at.max(now).plus_nanos(transmission_ns(bytes));
        self.idle_at > now.plus_nanos(transmission_ns(BACKLOG_BYTES_MIN))
            && self.items.len() < self.items_max
    }

    /// Settles all items once the slowest supported link would have carried them.
    fn expire(&mut self, now: Time) {
        if self.idle_at <= now {
            self.items.clear();
        }
    }
}
