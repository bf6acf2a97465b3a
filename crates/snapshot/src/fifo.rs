//! Reliable FIFO channels over an unreliable network, using sequence numbers, acknowledgements and
//! retransmission.
//!
//! [`Fifo`] wraps a process, and keeps these rules:
//!
//! 1. *Messages keep their send order*, whichever records they wait for. The receiver restores the
//!    order by sequence number.
//! 2. *Durability dependencies are preserved*: a message is neither sent nor retransmitted before
//!    the records that it depends on are durable.
//! 3. *An incarnation number is durable before its first frame is sent*, and is partly random. So
//!    incarnations do not share a number, even if the node lost its disk in between.
//! 4. *A node that lost its disk can reconnect.* Its new incarnation number may be lower than the
//!    one that a peer knows. The peer then replies `Outdated` with the higher number, and the node
//!    starts an incarnation above it.

mod config;
pub use config::{FRAME_BYTES, FifoConfig};

mod frame;
pub use frame::{FifoCounts, FifoEvent, FifoRecord, Frame, FrameBody, SessionEnd};

mod retransmit;

mod session;

mod weigh;
pub use weigh::{Shallow, Weigh};

use alloc::vec::Vec;
use core::marker::PhantomData;
use core::{fmt, mem};

use transport::{
    Context, Effect, Effects, Input, LimitError, Limits, NodeId, Process, Recover, Rules, Stored,
    Time, Token,
};

use self::session::{Arrival, Outgoing, Session};
use crate::SnapshotError;
use crate::config::sorted;
use crate::incarnation::{
    DRAWN, Incarnation, NUMBER_MAX, WRAP_BYTES_MAX, count_of, drawn_after, is_number,
};

/// A wrapper that provides reliable FIFO channels over a network that loses, duplicates, delays and
/// reorders messages.
///
/// Messages are delivered once and in order within a *session*, which connects one incarnation
/// (run) of a node with one incarnation of its peer. All messages arrive, provided that both ends
/// stay up and the network delivers some frames. If an end restarts, or too many messages are
/// unacknowledged, a new session starts. It delivers nothing from the old one, and the client
/// receives [`FifoEvent::SessionEnded`]. Messages sent before the peer's first reply are queued
/// until that reply.
///
/// Each message costs a frame, an acknowledgement, and a copy that is kept until it is
/// acknowledged. An acknowledgement waits for the receiver's disk, unless
/// [`FifoConfig::acknowledges_durable`] is `false`.
///
/// `W` estimates message sizes for the byte limits of [`FifoConfig`].
///
/// ```
/// use core::time::Duration;
/// use snapshot::bank::{Bank, Transfer};
/// use snapshot::fifo::{Fifo, FifoConfig};
/// use transport::cluster::Cluster;
/// use transport::{NodeId, RequestId};
///
/// let members = [NodeId(0), NodeId(1)];
/// let config = |node| FifoConfig::new(node, members, 100);
/// let mut cluster = Cluster::<Fifo<Bank>>::new(members, config).start()?;
/// cluster.settle()?;
/// cluster.request(NodeId(0), Transfer { id: RequestId(1), to: NodeId(1), amount: 30 })?;
/// cluster.wire.clear(); // the network loses the message
/// cluster.run(Duration::from_secs(1))?;
/// assert_eq!(cluster.process(NodeId(1)).map(|node| node.process().balance()), Some(130));
/// # Ok::<(), transport::cluster::ClusterError>(())
/// ```
#[derive(Clone, Eq, Hash, PartialEq)]
pub struct Fifo<P: Process, W = Shallow> {
    process: P,
    effects: Effects<P>,
    incarnation: Incarnation,
    /// Indexed by peer.
    sessions: Vec<Session<P::Message>>,
    window: usize,
    unacknowledged_max: usize,
    unacknowledged_bytes_max: usize,
    message_bytes_max: usize,
    repeat_ns: u64,
    acknowledges_durable: bool,
    counts: FifoCounts,
    weigh: PhantomData<fn() -> W>,
}

impl<P: Process<Message: Clone>> Fifo<P> {
    /// Wraps a new process. Use [`Recover`] for one that may have records.
    ///
    /// # Errors
    ///
    /// The same as for [`FifoConfig::check`].
    pub fn new<C>(process: P, config: &FifoConfig<C>) -> Result<Self, SnapshotError> {
        Self::begin_incarnation(process, config, Incarnation::first())
    }
}

impl<P, W> Fifo<P, W>
where
    P: Process<Message: Clone>,
    W: Weigh<P::Message>,
{
    fn begin_incarnation<C, E>(
        process: P,
        config: &FifoConfig<C>,
        incarnation: Incarnation,
    ) -> Result<Self, SnapshotError<E>> {
        config.check()?;
        let peers = sorted(&config.peers);
        Ok(Self {
            process,
            effects: Effects::new(),
            incarnation,
            sessions: peers.into_iter().map(Session::new).collect(),
            window: config.window,
            unacknowledged_max: config.unacknowledged_max,
            unacknowledged_bytes_max: config.unacknowledged_bytes_max,
            message_bytes_max: config.message_bytes_max,
            repeat_ns: config.repeat_ns,
            acknowledges_durable: config.acknowledges_durable,
            counts: FifoCounts::default(),
            weigh: PhantomData,
        })
    }

    /// The inner process.
    #[must_use]
    pub const fn process(&self) -> &P {
        &self.process
    }

    /// Unwraps the inner process.
    #[must_use]
    pub fn into_process(self) -> P {
        self.process
    }

    /// The incarnation of the node, counted from 1.
    #[must_use]
    pub const fn incarnation(&self) -> u64 {
        count_of(self.incarnation.number)
    }

    /// The counts of dropped and retransmitted messages.
    #[must_use]
    pub const fn counts(&self) -> FifoCounts {
        self.counts
    }

    /// The number of messages that wait for `peer`'s acknowledgement. It never exceeds
    /// `unacknowledged_max`.
    #[must_use]
    pub fn unacknowledged_len(&self, peer: NodeId) -> usize {
        let place = self.place(peer);
        let session = place.and_then(|place| self.sessions.get(place));
        session.map_or(0, Session::unacknowledged_len)
    }

    fn place(&self, peer: NodeId) -> Option<usize> {
        let places = self.sessions.binary_search_by_key(&peer, |it| it.peer);
        places.ok()
    }

    fn step_process(&mut self, input: Input<P>, cx: &mut Context<'_, Self>) {
        let mut effects = mem::take(&mut self.effects);
        cx.nested(&mut effects, |cx| self.process.step(input, cx));
        let incarnation = self.incarnation.number;
        let stored = |record| FifoRecord { incarnation, record: Some(record) };
        for effect in effects.drain() {
            match effect {
                Effect::Send { to, message, after } => self.send(to, message, after, cx),
                Effect::Emit { event, after } => {
                    cx.emit_after(FifoEvent::Process(event), after);
                }
                Effect::Persist { token, record } => {
                    let record = stored(record);
                    cx.forward(Effect::Persist { token, record });
                }
                Effect::Checkpoint { token, record, keep_from } => {
                    let record = stored(record);
                    cx.forward(Effect::Checkpoint { token, record, keep_from });
                }
            }
        }
        self.effects = effects;
    }

    /// Rules 2 and 3 of a session, for a message of the inner process.
    fn send(&mut self, to: NodeId, message: P::Message, after: Token, cx: &mut Context<'_, Self>) {
        let Some(place) = self.place(to) else {
            add(&mut self.counts.messages_unroutable);
            return;
        };
        let Some(session) = self.sessions.get_mut(place) else {
            return;
        };
        let bytes = W::weight_bytes(&message);
        if bytes > self.message_bytes_max {
            let (peer, end) = (to, SessionEnd::TooLarge);
            return cx.emit_early(FifoEvent::SessionEnded { peer, end, messages_dropped: 1 });
        }
        let (waiting, waiting_bytes) =
            (session.unacknowledged_len(), session.unacknowledged_bytes());
        let is_heavy = waiting_bytes.saturating_add(bytes) > self.unacknowledged_bytes_max;
        if waiting >= self.unacknowledged_max || is_heavy && waiting > 0 {
            let messages_dropped = session.end();
            let (peer, end) = (to, SessionEnd::Full);
            cx.emit_early(FifoEvent::SessionEnded { peer, end, messages_dropped });
        }
        if session.is_over() {
            add(&mut self.counts.messages_after_end);
            return;
        }
        session.push(Outgoing { message, after, bytes });
        self.pump(place, cx);
    }

    /// Sends as many messages as the window allows.
    fn pump(&mut self, place: usize, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(place) else {
            return;
        };
        while let Some((sequence, outgoing)) = session.next_outgoing(self.window) {
            let body = FrameBody::Message {
                session: session.outgoing(),
                sequence,
                message: outgoing.message,
            };
            let (peer, peer_incarnation) = (session.peer, session.peer_incarnation);
            frame(&self.incarnation, peer, peer_incarnation, body, outgoing.after, cx);
        }
        if session.is_waiting() && session.repeat_at.is_none() {
            let wait_ns = session.backoff.wait_ns(self.repeat_ns);
            session.repeat_at = Some(cx.now().plus_nanos(wait_ns));
        }
    }

    fn hear(&mut self, from: NodeId, heard: Frame<P::Message>, cx: &mut Context<'_, Self>) {
        let gate = self.answer_gate(cx);
        let place = self.place(from);
        let session = place.and_then(|place| self.sessions.get_mut(place));
        let (Some(place), Some(session)) = (place, session) else {
            add(&mut self.counts.frames_refused);
            return;
        };
        let Frame { incarnation, peer_incarnation, body } = heard;
        if !is_number(incarnation) {
            add(&mut self.counts.frames_refused);
            return;
        }
        if let FrameBody::Outdated = body {
            return self.hear_outdated(peer_incarnation, cx);
        }
        if incarnation < session.peer_incarnation {
            add(&mut self.counts.frames_stale);
            let known = session.peer_incarnation;
            return frame(&self.incarnation, from, known, FrameBody::Outdated, gate, cx);
        }
        if incarnation > session.peer_incarnation {
            if let Some(messages_dropped) = session.meet(incarnation) {
                cx.emit_early(FifoEvent::SessionEnded {
                    peer: from,
                    end: SessionEnd::PeerRestarted,
                    messages_dropped,
                });
            }
            self.progress(place, cx);
        }
        if peer_incarnation != self.incarnation.number {
            // The peer does not know this incarnation yet, or asks whether it is up.
            let body = FrameBody::Hello;
            frame(&self.incarnation, from, incarnation, body, gate, cx);
            add(&mut self.counts.frames_stale);
            self.pump(place, cx);
            return;
        }
        self.hear_body(place, body, cx);
        self.pump(place, cx);
    }

    /// Processes a frame between the current incarnations.
    fn hear_body(&mut self, place: usize, body: FrameBody<P::Message>, cx: &mut Context<'_, Self>) {
        let Some(session) = self.sessions.get_mut(place) else {
            return;
        };
        if !session.is_known {
            session.is_known = true;
            session.repeat_at = None;
        }
        match body {
            FrameBody::Hello | FrameBody::Outdated => session.backoff.hear_answer(),
            FrameBody::Acknowledge { session: number, sequence } => {
                session.backoff.hear_answer();
                match session.acknowledge(number, sequence) {
                    Some(0) => {}
                    Some(_) => self.progress(place, cx),
                    None => add(&mut self.counts.frames_refused),
                }
            }
            FrameBody::Message { session: number, sequence, message } => {
                self.hear_message(place, (number, sequence), message, cx)
            }
        }
    }

    /// The token that replies to a peer wait for, so that a node with a hung disk does not appear
    /// to reject messages.
    fn answer_gate(&self, cx: &Context<'_, Self>) -> Token {
        if self.acknowledges_durable { cx.last_token() } else { Token::NONE }
    }

    /// A peer knows a later incarnation of this node.
    fn hear_outdated(&mut self, known: u64, cx: &mut Context<'_, Self>) {
        if !is_number(known) || known >= NUMBER_MAX {
            return add(&mut self.counts.frames_refused);
        }
        if known <= self.incarnation.number {
            return add(&mut self.counts.frames_stale);
        }
        let incarnation = drawn_after(known, cx.choose(DRAWN));
        self.incarnation.number = incarnation;
        self.incarnation.token = Some(cx.persist(FifoRecord { incarnation, record: None }));
        for place in 0..self.sessions.len() {
            let Some(session) = self.sessions.get_mut(place) else {
                continue;
            };
            let (peer, peer_incarnation) = (session.peer, session.peer_incarnation);
            let messages_dropped = session.begin_incarnation();
            cx.emit_early(FifoEvent::SessionEnded {
                peer,
                end: SessionEnd::DiskLost,
                messages_dropped,
            });
            frame(&self.incarnation, peer, peer_incarnation, FrameBody::Hello, Token::NONE, cx);
            self.progress(place, cx);
            self.pump(place, cx);
        }
    }

    /// Rules 1 and 4 of a session.
    fn hear_message(
        &mut self,
        place: usize,
        number: (u64, u64),
        message: P::Message,
        cx: &mut Context<'_, Self>,
    ) {
        let Some(session) = self.sessions.get_mut(place) else {
            return;
        };
        let from = session.peer;
        let mut next = None;
        match session.arrive(number, message, self.window) {
            Arrival::InOrder(message) => next = Some(message),
            Arrival::Early => add(&mut self.counts.early),
            Arrival::Duplicate => add(&mut self.counts.duplicates),
            Arrival::Stale => {
                // The sender no longer waits for an acknowledgement of it.
                add(&mut self.counts.frames_stale);
                return;
            }
            Arrival::Refused => add(&mut self.counts.frames_refused),
        }
        while let Some(message) = next {
            self.step_process(Input::Message { from, message }, cx);
            let session = self.sessions.get_mut(place);
            next = session.and_then(Session::next_in_order);
        }
        let gate = self.answer_gate(cx);
        let Some(session) = self.sessions.get(place) else {
            return;
        };
        let (number, sequence) = session.heard();
        let (peer, peer_incarnation) = (session.peer, session.peer_incarnation);
        let body = FrameBody::Acknowledge { session: number, sequence };
        frame(&self.incarnation, peer, peer_incarnation, body, gate, cx);
    }
}

/// Sends a frame, but not before this incarnation is durable.
fn frame<P, W>(
    incarnation: &Incarnation,
    to: NodeId,
    peer_incarnation: u64,
    body: FrameBody<P::Message>,
    after: Token,
    cx: &mut Context<'_, Fifo<P, W>>,
) where
    P: Process<Message: Clone>,
    W: Weigh<P::Message>,
{
    let message = Frame { incarnation: incarnation.number, peer_incarnation, body };
    let after = after.max(incarnation.gate());
    cx.send_after(to, message, after);
}

fn add(count: &mut u64) {
    *count = count.saturating_add(1);
}

impl<P, W> Process for Fifo<P, W>
where
    P: Process<Message: Clone>,
    W: Weigh<P::Message>,
{
    type Message = Frame<P::Message>;
    type Request = P::Request;
    type Event = FifoEvent<P::Event>;
    type Record = FifoRecord<P::Record>;

    const RULES: u32 = P::RULES;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if self.incarnation.token.is_none() {
            self.incarnation.draw(cx.choose(DRAWN));
            // This record precedes those of the inner process, so that tokens stay in order.
            self.incarnation.token =
                Some(cx.persist(FifoRecord { incarnation: self.incarnation.number, record: None }));
        }
        match input {
            Input::Start => {
                let repeat_at = cx.now().plus_nanos(self.repeat_ns);
                for session in &mut self.sessions {
                    let (peer, peer_incarnation) = (session.peer, session.peer_incarnation);
                    frame(
                        &self.incarnation,
                        peer,
                        peer_incarnation,
                        FrameBody::Hello,
                        Token::NONE,
                        cx,
                    );
                    session.repeat_at = Some(repeat_at);
                }
                self.step_process(Input::Start, cx);
            }
            Input::Message { from, message } => self.hear(from, message, cx),
            Input::Request(request) => self.step_process(Input::Request(request), cx),
            Input::Durable(token) => {
                self.incarnation.hear_durable(token);
                self.step_process(Input::Durable(token), cx);
            }
            Input::Wake => {
                self.repeat(cx);
                if self.process.deadline().is_some_and(|at| at <= cx.now()) {
                    self.step_process(Input::Wake, cx);
                }
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        let own = self.sessions.iter().filter_map(|it| it.repeat_at).min();
        own.into_iter().chain(self.process.deadline()).min()
    }

    fn fit(&mut self, limits: Limits<Self::Record>) -> Result<(), LimitError> {
        let limits = limits.inside(WRAP_BYTES_MAX);
        self.message_bytes_max = self.message_bytes_max.min(limits.bytes_max());
        self.process.fit(limits)
    }

    fn shut_down(&mut self, queued: Vec<Self::Request>, cx: &mut Context<'_, Self>) {
        cx.nested(&mut self.effects, |cx| self.process.shut_down(queued, cx));
        for effect in self.effects.drain() {
            if let Effect::Emit { event, after } = effect {
                cx.emit_after(FifoEvent::Process(event), after);
            }
        }
    }

    fn rules(&self) -> Rules {
        self.process.rules()
    }
}

impl<P, W> Recover for Fifo<P, W>
where
    P: Recover<Message: Clone>,
    W: Weigh<P::Message>,
{
    type Config = FifoConfig<P::Config>;
    type Error = SnapshotError<P::Error>;

    fn recover(
        config: &Self::Config,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, Self::Error> {
        let incarnation = Incarnation::after(&records, |record| record.incarnation)
            .map_err(|token| SnapshotError::ForeignRecord { token })?;
        let own = |Stored { token, record }: Stored<Self::Record>| {
            record.record.map(|record| Stored { token, record })
        };
        let records = records.into_iter().filter_map(own).collect();
        let process = P::recover(&config.process, records).map_err(SnapshotError::Process)?;
        Self::begin_incarnation(process, config, incarnation)
    }
}

impl<P: Process + fmt::Debug, W> fmt::Debug for Fifo<P, W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fifo")
            .field("incarnation", &count_of(self.incarnation.number))
            .field("counts", &self.counts)
            .field("process", &self.process)
            .finish_non_exhaustive()
    }
}
