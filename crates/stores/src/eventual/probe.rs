//! Probes: small requests whose reply shows that earlier messages to a peer are no longer queued.
//!
//! `in_flight.rs` explains their use. [`Message`] has no variant for them, so both a probe and its
//! reply are comparisons of one range, in which no key is expected:
//!
//! | field | value |
//! |---|---|
//! | `from` | [`PREFIX`], the probe's number as a big-endian `u64`, and the fetched key, if any |
//! | `to` | `from` and a zero byte, so that the range contains only the key `from` |
//! | content of a probe | [`CLAIMED_SUM`] |
//! | content of a reply | an empty list of keys |
//!
//! The peer only echoes the number. A *timed* probe measures the round trip for
//! `response_times.rs`: its number is [`TIMED`] plus the time at which it was sent.
//!
//! A node of release 0.1.3 or earlier takes a probe for a range that differs. It therefore gives
//! the same reply, unless it is busy with another partner.
//!
//! Nothing reserves [`PREFIX`]. A real comparison looks like a reply only if clients have stored
//! keys with it, and those bound its only range. It is then ignored like a lost message, and may
//! settle items early, which only causes a redundant repair.

use alloc::vec;

use transport::{Context, NodeId, Time};

use super::{Content, EventualStore, Message, Part, Span};

const PREFIX: &[u8] = b"\xff\0probe";
/// Differs from the sum of a range without keys, which is zero.
const CLAIMED_SUM: u64 = 1;
/// The lowest number of a timed probe. The others are counted from zero, and never reach it.
const TIMED: u64 = 1 << 63;

/// A received probe, or the reply to one.
pub(super) struct Probe<'a> {
    /// The range that encodes the number and the fetched key. The reply echoes it.
    span: &'a Span,
    number: u64,
    kind: Kind,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Kind {
    Request,
    Reply,
}

impl<'a> Probe<'a> {
    /// Decodes a message. Returns `None` if it is neither a probe nor a reply.
    pub(super) fn of(message: &'a Message) -> Option<Self> {
        let Message::Compare { parts } = message else {
            return None;
        };
        let [Part { span, content }] = parts.as_slice() else {
            return None;
        };

        let number = u64::from_be_bytes(*span.from.strip_prefix(PREFIX)?.first_chunk()?);
        let kind = match content {
            Content::Sum(CLAIMED_SUM) => Kind::Request,
            Content::Keys(keys) if keys.is_empty() => Kind::Reply,
            _ => return None,
        };
        let is_single_key = span.to.as_ref()?.strip_suffix(&[0])? == &*span.from;
        is_single_key.then_some(Self { span, number, kind })
    }

    /// The key whose fetch the sender has answered with this probe; `None` for a reply. A probe
    /// that answers no fetch, or omits a key that is too long, gives the empty key, because the
    /// encoding is the same. The CRDT store then repeats its fetch.
    #[cfg(feature = "codec")]
    pub(super) fn fetched_key(&self) -> Option<transport::Bytes> {
        let key = &self.span.from[PREFIX.len() + size_of::<u64>()..];
        (self.kind == Kind::Request).then(|| key.into())
    }
}

impl EventualStore {
    /// Probes a peer if anything is in flight to it. `fetched_key` is set if the probe answers the
    /// peer's fetch of a key that is in flight.
    pub(super) fn probe(
        &mut self,
        peer: NodeId,
        fetched_key: Option<&[u8]>,
        cx: &mut Context<'_, Self>,
    ) {
        let Some(number) = self.in_flight.begin_probe(peer, cx.now()) else {
            return;
        };

        // A key from before the limits were lowered might not fit into the message twice.
        let key = match fetched_key {
            Some(key) if key.len() <= self.config.write_limits().key_bytes_max => key,
            _ => &[],
        };
        self.send_probe(peer, number, key, cx);
    }

    pub(super) fn send_timed_probe(&self, peer: NodeId, cx: &mut Context<'_, Self>) {
        self.send_probe(peer, TIMED.saturating_add(cx.now().as_nanos()), &[], cx);
    }

    fn send_probe(&self, peer: NodeId, number: u64, key: &[u8], cx: &mut Context<'_, Self>) {
        let from = [PREFIX, &number.to_be_bytes(), key].concat();
        let to = [from.as_slice(), &[0]].concat();

        let span = Span { from: from.into(), to: Some(to.into()) };
        let parts = vec![Part { span, content: Content::Sum(CLAIMED_SUM) }];
        cx.send_after(peer, Message::Compare { parts }, self.newest);
    }

    pub(super) fn on_probe(&mut self, from: NodeId, probe: &Probe<'_>, cx: &mut Context<'_, Self>) {
        match probe.kind {
            Kind::Request => {
                // The reply must not overtake an outdated comparison that waits for the disk.
                let parts = vec![Part { span: probe.span.clone(), content: Content::Keys(vec![]) }];
                cx.send_after(from, Message::Compare { parts }, self.newest);
            }
            Kind::Reply if probe.number >= TIMED => {
                let sent_at = Time::from_nanos(probe.number - TIMED);
                self.partner.record_probe(sent_at, cx.now(), self.config.exchange_interval_ns);
            }
            Kind::Reply => self.in_flight.on_probe_reply(from, probe.number, cx.now()),
        }
    }
}
