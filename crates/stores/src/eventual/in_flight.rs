//! The data that may still be on its way to each peer, and must not be sent again yet.
//!
//! A peer's comparison or fetch shows what it lacked when it sent that message. On a busy link,
//! most of that is merely queued. `src/flow.rs` explains how probes tell the difference.
//!
//! | item, for one peer | event | next state |
//! |---|---|---|
//! | any | this node sends it | in flight |
//! | settled | this node receives it, so its writer has sent it to that peer too | in flight |
//! | in flight | the peer replies to a later probe | settled: it has arrived, or is lost |
//! | in flight | the slowest supported link would have carried everything | settled |
//!
//! A probe precedes each comparison while anything is in flight. Its reply then precedes the
//! peer's response, so the same exchange repairs every earlier loss.
//!
//! Traffic that the slowest link carries without a backlog is not tracked, and needs no probes.
//! Neither is anything beyond [`ITEMS_MAX`].

use alloc::collections::BTreeMap;
use alloc::vec;

use transport::{Bytes, Context, NodeId, Time};

use super::exchange::estimated_bytes;
use super::{Config, Content, EventualStore, KeyVersions, Message, Part, Span};
use crate::flow::transmission_ns;

/// The backlog from which items are tracked: half a second on the slowest supported link.
const BACKLOG_BYTES_MIN: usize = 32 << 10;
/// The maximum number of tracked items, of which each peer has an equal share.
const ITEMS_MAX: usize = 1 << 17;
/// The start of the range of a probe.
const PROBE_PREFIX: &[u8] = b"\xff\0probe";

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
    links: BTreeMap<NodeId, Link>,
}

/// The traffic to one peer.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
struct Link {
    /// Each item, with the number of the first probe that follows it.
    items: BTreeMap<Item, u64>,
    items_max: usize,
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

    /// Records new versions that this node has received.
    pub(super) fn insert_received(&mut self, key: &Bytes, bytes: usize, now: Time) {
        for link in self.links.values_mut() {
            // Further writes do not prolong the wait, because their node may not reach this peer.
            if link.enqueue(bytes, now) {
                link.items.entry(Item::Versions(key.clone())).or_insert(link.probe_next);
            }
        }
    }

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

    fn expire(&mut self, now: Time) {
        if self.idle_at <= now {
            self.items.clear();
        }
    }

    /// The number of a new probe, if anything is in flight.
    fn begin_probe(&mut self, now: Time) -> Option<u64> {
        self.expire(now);
        if self.items.is_empty() {
            return None;
        }
        self.probe_next += 1;
        Some(self.probe_next - 1)
    }

    fn on_probe_reply(&mut self, number: u64, now: Time) {
        // A higher number predates a restart.
        if number < self.probe_next {
            self.items.retain(|_, probe| *probe > number);
            if self.items.is_empty() {
                self.idle_at = now;
            }
        }
    }
}

/// A probe or its reply, encoded as the comparison of a range in which no key is expected.
///
/// The probe claims a sum for the range, and the reply lists no keys. A node of release 0.1.3 or
/// earlier gives that reply too, unless it is busy with another partner.
pub(super) struct Probe<'a> {
    span: &'a Span,
    number: u64,
    is_reply: bool,
}

impl<'a> Probe<'a> {
    pub(super) fn of(message: &'a Message) -> Option<Self> {
        let Message::Compare { parts } = message else {
            return None;
        };
        let [Part { span, content }] = parts.as_slice() else {
            return None;
        };

        let number = u64::from_be_bytes(*span.from.strip_prefix(PROBE_PREFIX)?.first_chunk()?);
        let is_reply = match content {
            Content::Sum(1) => false,
            Content::Keys(keys) if keys.is_empty() => true,
            _ => return None,
        };
        let is_narrow = span.to.as_ref()?.strip_suffix(&[0])? == &*span.from;
        is_narrow.then_some(Self { span, number, is_reply })
    }

    /// The key whose fetch the sender has answered with this probe.
    #[cfg(feature = "codec")]
    pub(super) fn fetched_key(&self) -> Option<Bytes> {
        let key = &self.span.from[PROBE_PREFIX.len() + size_of::<u64>()..];
        (!self.is_reply).then(|| key.into())
    }
}

impl EventualStore {
    /// Probes a peer if anything is in flight to it. `fetched_key` is empty except after a fetch.
    pub(super) fn probe(&mut self, peer: NodeId, fetched_key: &[u8], cx: &mut Context<'_, Self>) {
        let link = self.in_flight.links.get_mut(&peer);
        let Some(number) = link.and_then(|link| link.begin_probe(cx.now())) else {
            return;
        };

        // A key from before the limits were lowered might not fit into the message twice.
        let fits = fetched_key.len() <= self.config.write_limits().key_bytes_max;
        let key = if fits { fetched_key } else { &[] };
        let from = [PROBE_PREFIX, &number.to_be_bytes(), key].concat();
        let to = [from.as_slice(), &[0]].concat();

        let span = Span { from: from.into(), to: Some(to.into()) };
        let parts = vec![Part { span, content: Content::Sum(1) }];
        cx.send_after(peer, Message::Compare { parts }, self.newest);
    }

    pub(super) fn on_probe(&mut self, from: NodeId, probe: &Probe<'_>, cx: &mut Context<'_, Self>) {
        if !probe.is_reply {
            // The reply must not overtake an outdated comparison that waits for the disk.
            let parts = vec![Part { span: probe.span.clone(), content: Content::Keys(vec![]) }];
            cx.send_after(from, Message::Compare { parts }, self.newest);
        } else if let Some(link) = self.in_flight.links.get_mut(&from) {
            link.on_probe_reply(probe.number, cx.now());
        }
    }
}
