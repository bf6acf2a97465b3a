//! The wire format of subscriber counts: calls inside a note (a one-way message between nodes).
//! Numbers are little-endian.
//!
//! | call | arguments |
//! |---|---|
//! | the first | `SUBSCRIBERS`, the verb (1 byte), then session, sequence number and challenge (8 bytes each) |
//! | each further one | the kind (1 byte: channel, pattern, shard channel), the name, the count (4 bytes) |

use transport::{Context, NodeId};

use super::{SubscriberCount, SubscriptionKind};
use crate::node::service::Ask;
use crate::{Calls, CallsBuilder, Forward, Message, Node};

pub(super) const NAME: &[u8] = b"SUBSCRIBERS";

const VERBS: [Verb; 5] = [Verb::Update, Verb::Ack, Verb::Reject, Verb::Poll, Verb::Gone];
const KINDS: [SubscriptionKind; 3] =
    [SubscriptionKind::Channel, SubscriptionKind::Pattern, SubscriptionKind::Shard];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Verb {
    Update,
    Ack,
    Reject,
    Poll,
    Gone,
}

/// The header of a message. A response repeats the session and the sequence number.
#[derive(Clone, Copy, Debug)]
pub(super) struct Note {
    pub(super) verb: Verb,
    pub(super) session: u64,
    pub(super) sequence: u64,
    pub(super) challenge: u64,
}

impl Note {
    pub(super) const fn new(verb: Verb, session: u64, sequence: u64) -> Self {
        Self { verb, session, sequence, challenge: 0 }
    }

    pub(super) fn decode(calls: &Calls) -> Option<Self> {
        let [NAME, &[verb], session, sequence, challenge] = calls.iter().next()?[..] else {
            return None;
        };
        let number = |bytes: &[u8]| bytes.try_into().ok().map(u64::from_le_bytes);
        Some(Self {
            verb: *VERBS.get(usize::from(verb))?,
            session: number(session)?,
            sequence: number(sequence)?,
            challenge: number(challenge)?,
        })
    }

    pub(super) fn encode<'a>(self, counts: impl IntoIterator<Item = &'a SubscriberCount>) -> Calls {
        let [session, sequence, challenge] =
            [self.session, self.sequence, self.challenge].map(u64::to_le_bytes);
        let mut calls = CallsBuilder::default();
        calls.push([NAME, &[self.verb as u8], &session, &sequence, &challenge]);
        for SubscriberCount { kind, name, count } in counts {
            calls.push([&[*kind as u8][..], name, &count.to_le_bytes()]);
        }
        calls.finish(2)
    }

    /// Sends the note without waiting for fsync, because it depends on no durable state.
    pub(super) fn send<'a>(
        self,
        peer: NodeId,
        counts: impl IntoIterator<Item = &'a SubscriberCount>,
        cx: &mut Context<'_, Node>,
    ) {
        let ask = Ask { calls: self.encode(counts), is_read: true };
        cx.send_early(peer, Message::Forward(Forward::note(ask)));
    }
}

/// The counts that follow the header.
pub(super) fn counts(calls: &Calls) -> impl Iterator<Item = SubscriberCount> {
    calls.iter().skip(1).filter_map(|call| {
        let [&[kind], name, count] = call[..] else {
            return None;
        };
        let (kind, count) = (*KINDS.get(usize::from(kind))?, count.try_into().ok()?);
        Some(SubscriberCount { kind, name: name.into(), count: u32::from_le_bytes(count) })
    })
}
