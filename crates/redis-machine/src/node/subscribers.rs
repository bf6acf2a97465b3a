//! Subscriber counts: each node streams the counts of its own subscriptions to the other members,
//! so that `PUBSUB` and `PUBLISH` report cluster-wide counts without a round trip. The counts are
//! soft state, and appear in neither the log nor snapshots.
//!
//! A stream is a *session* of numbered updates, with one in flight at a time. The first updates
//! carry the sender's whole table; later updates carry changes, or are empty. Time is counted in
//! ticks of [`TICK`], so a long step of this node counts as a single tick.
//!
//! | sender state | input | result |
//! |---|---|---|
//! | probing: it repeats update 0 | `Reject` with a challenge | streaming, in a new session |
//! | streaming | `Ack` of the update in flight | the next update; with an empty table the session ends |
//! | streaming | `Reject` of that update | streaming, in a new session |
//! | streaming | nothing for [`TIMEOUT_TICKS`] | probing, and requests do not wait for this peer until it responds |
//! | any | `Poll` of a session that it does not have | it responds `Gone` |
//!
//! | input at the receiver | result |
//! |---|---|
//! | update 1 with its current challenge | the session replaces the earlier one, and the challenge changes |
//! | the next update of the session, or a duplicate | it reports the counts if they are new, and responds `Ack` |
//! | any other update | `Reject` |
//! | no update for [`TIMEOUT_TICKS`] | `Poll`: the sender may have restarted, or be in a long step |
//! | `Gone`; no message at all for [`LEASE_TICKS`]; no update for [`SILENCE_TICKS_MAX`]; the sender's removal | it drops the counts |
//!
//! Invariants:
//!
//! 1. A request ends only after each responsive peer has reported its counts as
//!    [`Event::Subscribers`].
//! 2. A challenge starts at most one session, so a delayed or duplicated message never restores
//!    stale counts.
//! 3. A node sends nothing if it has no subscribers and its peers hold no counts for it.
//!
//! The messages travel as [notes](super::Forward::note).

mod note;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use transport::internal::SortedMap;
use transport::{Bytes, Context, NodeId, RequestId, Time, Warning};

use super::{Event, Node, Refusal, Request};
use crate::Calls;
use note::{Note, Verb};

const TICK: Duration = Duration::from_millis(100);
const TIMEOUT_TICKS: u32 = 10;
const LEASE_TICKS: u32 = 30;
const SILENCE_TICKS_MAX: u32 = 300;

/// A name is not shared with peers if it is longer than this, or if the table is full.
const NAME_BYTES_MAX: usize = 64 << 10;
const TABLE_BYTES_MAX: usize = 64 << 20;
/// Counts are added to an update until it reaches this size.
const UPDATE_BYTES: usize = 32 << 10;
/// The size that is charged for a count, in addition to its name.
const COUNT_BYTES: usize = 64;
const REQUESTS_MAX: usize = 1_024;

/// The kind of a Pub/Sub subscription.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[non_exhaustive]
pub enum SubscriptionKind {
    /// A channel: `SUBSCRIBE`.
    Channel,
    /// A pattern of channels: `PSUBSCRIBE`.
    Pattern,
    /// A shard channel: `SSUBSCRIBE`. There is one shard.
    Shard,
}

/// The number of one node's subscribers to a channel or pattern. [`Request::subscribers`] has an
/// example.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct SubscriberCount {
    /// The kind of subscription.
    pub kind: SubscriptionKind,
    /// The channel or pattern.
    pub name: Bytes,
    /// The number of clients, or zero if the last one has unsubscribed.
    pub count: u32,
}

impl Request {
    /// Reports new counts of this node's subscribers. The request is done, without replies, when
    /// each other member has reported them as [`Event::Subscribers`] or has not responded for a
    /// second. It needs no leader and no log entry.
    ///
    /// ```
    /// use redis_machine::{Request, SubscriberCount, SubscriptionKind};
    /// use transport::RequestId;
    /// let count = SubscriberCount { kind: SubscriptionKind::Channel, name: "news".into(), count: 2 };
    /// assert_eq!(Request::subscribers(RequestId(1), &[count]).id, RequestId(1));
    /// ```
    #[must_use]
    pub fn subscribers(id: RequestId, counts: &[SubscriberCount]) -> Self {
        Self { id, calls: Note::new(Verb::Update, 0, 0).encode(counts), is_read: true }
    }
}

/// The streams of one node, in both directions.
#[derive(Debug, Default)]
pub(super) struct Subscribers {
    table: BTreeMap<(SubscriptionKind, Bytes), u32>,
    table_bytes: usize,
    has_warned: bool,
    /// The number of the last request.
    version: u64,
    requests: VecDeque<(u64, RequestId)>,
    senders: SortedMap<NodeId, Sender>,
    receivers: SortedMap<NodeId, Receiver>,
    tick_at: Option<Time>,
}

/// The stream to one peer.
#[derive(Debug)]
struct Sender {
    /// The header of the last update.
    update: Note,
    /// The unacknowledged counts, each with the number of its request.
    queue: VecDeque<(u64, SubscriberCount)>,
    /// The number of queued counts in the in-flight update, or `None` once it is acknowledged.
    in_flight: Option<usize>,
    silent_ticks: u32,
}

/// The stream from one peer.
#[derive(Debug)]
struct Receiver {
    challenge: u64,
    session: Option<Session>,
}

#[derive(Debug)]
struct Session {
    id: u64,
    sequence: u64,
    ticks_since_update: u32,
    ticks_since_message: u32,
}

impl Subscribers {
    /// Whether these calls are a request or a message of this protocol.
    pub(super) fn owns(calls: &Calls) -> bool {
        calls.first_name() == Some(note::NAME)
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.tick_at
    }

    /// Handles a [`Request::subscribers`].
    pub(super) fn on_request(
        &mut self,
        request: &Request,
        peers: &[NodeId],
        cx: &mut Context<'_, Node>,
    ) {
        if self.requests.len() == REQUESTS_MAX {
            return cx.emit_early(Event::Refused { id: request.id, refusal: Refusal::Overloaded });
        }

        self.version += 1;
        self.requests.push_back((self.version, request.id));
        for count in note::counts(&request.calls) {
            if self.store(&count, cx) {
                let streams = self.senders.values_mut().filter(|sender| !sender.is_probing());
                streams.for_each(|sender| sender.queue.push_back((self.version, count.clone())));
            }
        }

        for (&peer, sender) in self.senders.iter_mut() {
            if sender.in_flight.is_none() && !sender.queue.is_empty() {
                sender.send_next(peer, cx);
            }
        }
        self.follow_members(peers, cx);
        self.end_step(cx);
    }

    /// Handles a message from a peer.
    pub(super) fn on_note(&mut self, peer: NodeId, calls: &Calls, cx: &mut Context<'_, Node>) {
        let Some(note) = Note::decode(calls) else { return };
        match note.verb {
            Verb::Update => self.on_update(peer, note, calls, cx),
            Verb::Ack | Verb::Reject => self.on_response(peer, note, cx),
            Verb::Poll => {
                if self.senders.get(&peer).is_none_or(|it| it.update.session != note.session) {
                    Note { verb: Verb::Gone, ..note }.send(peer, [], cx);
                }
            }
            Verb::Gone => {
                if let Some(receiver) = self.receivers.get_mut(&peer)
                    && receiver.session.as_ref().is_some_and(|session| session.id == note.session)
                {
                    receiver.drop_counts(peer, cx);
                }
            }
        }
        self.end_step(cx);
    }

    /// Records that a peer is alive. During a long step, a peer resends only Raft messages.
    pub(super) fn on_other_message(&mut self, peer: NodeId) {
        if let Some(session) = self.receivers.get_mut(&peer).and_then(|it| it.session.as_mut()) {
            session.ticks_since_message = 0;
        }
    }

    /// Retransmits, and gives up on silent peers.
    pub(super) fn on_tick(&mut self, peers: &[NodeId], cx: &mut Context<'_, Node>) {
        self.tick_at = None;
        self.senders.retain(|peer, _| peers.contains(peer));
        for (&peer, sender) in self.senders.iter_mut() {
            sender.on_tick(peer, cx);
        }
        self.follow_members(peers, cx);
        for (&peer, receiver) in self.receivers.iter_mut() {
            receiver.on_tick(peer, cx);
        }
        self.end_step(cx);
    }

    /// Ends the open requests of a node that exits.
    pub(super) fn shut_down(&mut self, cx: &mut Context<'_, Node>) {
        self.requests.drain(..).for_each(|(_, id)| cx.emit_early(Event::Unknown { id }));
    }

    /// Puts a count into the table, and returns whether the table has changed.
    fn store(&mut self, count: &SubscriberCount, cx: &mut Context<'_, Node>) -> bool {
        let (key, bytes) = ((count.kind, count.name.clone()), weight_bytes(count));
        if count.count == 0 {
            let was_shared = self.table.remove(&key).is_some();
            self.table_bytes -= if was_shared { bytes } else { 0 };
            self.has_warned &= !self.table.is_empty();
            return was_shared;
        }

        if !self.table.contains_key(&key) {
            if count.name.len() > NAME_BYTES_MAX || self.table_bytes + bytes > TABLE_BYTES_MAX {
                if !std::mem::replace(&mut self.has_warned, true) {
                    let text = "subscriptions of this node exceed what it shares with the other nodes: they get all \
                                messages, but only this node counts them";
                    cx.warn(Warning::new("subscribers-not-shared", text));
                }
                return false;
            }
            self.table_bytes += bytes;
        }
        self.table.insert(key, count.count) != Some(count.count)
    }

    /// Starts a stream to each peer that needs one, and forgets removed members.
    fn follow_members(&mut self, peers: &[NodeId], cx: &mut Context<'_, Node>) {
        self.receivers.retain(|peer, receiver| {
            let is_member = peers.contains(peer);
            if !is_member {
                receiver.drop_counts(*peer, cx);
            }
            is_member
        });
        for &peer in peers.iter().filter(|_| !self.table.is_empty()) {
            self.senders.entry(peer).or_insert_with(|| Sender::probe(peer, 0, cx));
        }
    }

    fn on_update(&mut self, peer: NodeId, note: Note, calls: &Calls, cx: &mut Context<'_, Node>) {
        let new = || Receiver { challenge: cx.choose(u64::MAX), session: None };
        let receiver = self.receivers.entry(peer).or_insert_with(new);
        let is_first = note.sequence == 1 && note.challenge == receiver.challenge;
        if is_first {
            receiver.challenge = receiver.challenge.wrapping_add(1);
            receiver.session = Some(Session::new(note.session, 0));
        }

        let Some(session) = receiver.session.as_mut().filter(|it| it.id == note.session) else {
            let challenge = receiver.challenge;
            return Note { verb: Verb::Reject, challenge, ..note }.send(peer, [], cx);
        };
        if note.sequence > session.sequence {
            *session = Session::new(note.session, note.sequence);
            let counts: Vec<SubscriberCount> = note::counts(calls).collect();
            if is_first || !counts.is_empty() {
                cx.emit_early(Event::Subscribers { node: peer, replaces_all: is_first, counts });
            }
        }
        Note { verb: Verb::Ack, ..note }.send(peer, [], cx);
    }

    fn on_response(&mut self, peer: NodeId, note: Note, cx: &mut Context<'_, Node>) {
        let Some(sender) = self.senders.get_mut(&peer) else { return };
        if (note.session, note.sequence) != (sender.update.session, sender.update.sequence) {
            return;
        }
        let Some(sent) = sender.in_flight.take() else { return };
        sender.silent_ticks = 0;

        if note.verb == Verb::Reject {
            let session = cx.choose(u64::MAX);
            sender.update =
                Note { challenge: note.challenge, ..Note::new(Verb::Update, session, 0) };
            let counts = self.table.iter().map(|((kind, name), &count)| {
                (0, SubscriberCount { kind: *kind, name: name.clone(), count })
            });
            sender.queue = counts.collect();
            return sender.send_next(peer, cx);
        }

        sender.queue.drain(..sent);
        if !sender.queue.is_empty() {
            sender.send_next(peer, cx);
        } else if self.table.is_empty() {
            self.senders.remove(&peer);
        } else {
            sender.queue.shrink_to(64);
        }
    }

    /// Completes the requests that no longer wait for any peer, and sets the timer if work remains.
    fn end_step(&mut self, cx: &mut Context<'_, Node>) {
        while let Some(&(version, id)) = self.requests.front()
            && !self.senders.values().any(|sender| sender.holds_up(version))
        {
            self.requests.pop_front();
            cx.emit_early(Event::Done { id, replies: Bytes::default() });
        }

        let is_active = !self.table.is_empty()
            || !self.senders.is_empty()
            || self.receivers.values().any(|receiver| receiver.session.is_some());
        self.tick_at = is_active.then(|| self.tick_at.unwrap_or(cx.now() + TICK));
    }
}

impl Sender {
    /// Requests a challenge from a peer.
    fn probe(peer: NodeId, silent_ticks: u32, cx: &mut Context<'_, Node>) -> Self {
        let update = Note::new(Verb::Update, cx.choose(u64::MAX), 0);
        update.send(peer, [], cx);
        Self { update, queue: VecDeque::new(), in_flight: Some(0), silent_ticks }
    }

    fn on_tick(&mut self, peer: NodeId, cx: &mut Context<'_, Node>) {
        let Some(sent) = self.in_flight else {
            return self.send_next(peer, cx);
        };
        self.silent_ticks = TIMEOUT_TICKS.min(self.silent_ticks + 1);
        if self.silent_ticks == TIMEOUT_TICKS && !self.is_probing() {
            *self = Self::probe(peer, TIMEOUT_TICKS, cx);
        } else {
            self.send(peer, sent, cx);
        }
    }

    fn send_next(&mut self, peer: NodeId, cx: &mut Context<'_, Node>) {
        let mut bytes = 0;
        let has_room = |(_, count): &&(u64, SubscriberCount)| {
            let had_room = bytes < UPDATE_BYTES;
            bytes += weight_bytes(count);
            had_room
        };
        let len = self.queue.iter().take_while(has_room).count();
        self.update.sequence += 1;
        self.in_flight = Some(len);
        self.send(peer, len, cx);
    }

    fn send(&self, peer: NodeId, len: usize, cx: &mut Context<'_, Node>) {
        self.update.send(peer, self.queue.iter().take(len).map(|(_, count)| count), cx);
    }

    const fn is_probing(&self) -> bool {
        self.update.sequence == 0
    }

    /// Whether the peer is responsive, and may still lack the counts of this request.
    fn holds_up(&self, version: u64) -> bool {
        let is_starting = self.update.sequence <= 1 && self.in_flight.is_some();
        let is_behind = self.queue.front().is_some_and(|&(oldest, _)| oldest <= version);
        self.silent_ticks < TIMEOUT_TICKS && (is_starting || is_behind)
    }
}

impl Receiver {
    fn on_tick(&mut self, peer: NodeId, cx: &mut Context<'_, Node>) {
        let Some(session) = &mut self.session else { return };
        session.ticks_since_update += 1;
        session.ticks_since_message += 1;
        if session.ticks_since_message >= LEASE_TICKS
            || session.ticks_since_update >= SILENCE_TICKS_MAX
        {
            self.drop_counts(peer, cx);
        } else if session.ticks_since_update >= TIMEOUT_TICKS {
            Note::new(Verb::Poll, session.id, 0).send(peer, [], cx);
        }
    }

    fn drop_counts(&mut self, peer: NodeId, cx: &mut Context<'_, Node>) {
        if self.session.take().is_some() {
            cx.emit_early(Event::Subscribers {
                node: peer,
                replaces_all: true,
                counts: Vec::new(),
            });
        }
    }
}

impl Session {
    const fn new(id: u64, sequence: u64) -> Self {
        Self { id, sequence, ticks_since_update: 0, ticks_since_message: 0 }
    }
}

fn weight_bytes(count: &SubscriberCount) -> usize {
    count.name.len() + COUNT_BYTES
}
