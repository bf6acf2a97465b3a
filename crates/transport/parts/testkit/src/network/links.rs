//! FIFO links with limited bandwidth.
//!
//! A link transmits one message at a time, and queues the others without a limit, so a protocol
//! that sends too much delays itself. With a send queue, it has the priorities and limits of
//! `runtime` instead, and a socket buffer in which no message overtakes another. Messages only
//! declare their size.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use std::{fmt, mem};

use transport::network::Envelope;
use transport::{NodeId, Time};

use super::queue::{Frame, Queue};

/// The unsent bytes that `runtime` allows in a socket's buffer, on Linux.
const SOCKET_BYTES_MAX: usize = 128 << 10;

/// Which messages share a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sharing {
    /// Each ordered pair of nodes has a link.
    Separate,
    /// Each node has one link for all that it sends.
    Sender,
    /// Each node has one link for all that it receives.
    Receiver,
    /// One link carries all messages.
    All,
}

/// The topology and speed of a network.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// Which messages share a link.
    pub sharing: Sharing,
    /// The rate of each link.
    pub mbit_per_second: u64,
    /// The time from the end of a transmission to the arrival.
    pub latency: Duration,
}

impl Shape {
    /// Links with a latency of 1 ms.
    #[must_use]
    pub const fn new(sharing: Sharing, mbit_per_second: u64) -> Self {
        Self { sharing, mbit_per_second, latency: Duration::from_millis(1) }
    }

    /// Every kind of sharing, at 5, 20 and 100 Mbit/s.
    pub fn matrix() -> impl Iterator<Item = Self> {
        [Sharing::Separate, Sharing::Sender, Sharing::Receiver, Sharing::All]
            .into_iter()
            .flat_map(|sharing| [5, 20, 100].map(|rate| Self::new(sharing, rate)))
    }

    /// How long one link takes to transmit this many bytes.
    #[must_use]
    pub const fn time_for(self, bytes: usize) -> Duration {
        Duration::from_nanos((bytes as u64 * 8_000).div_ceil(self.mbit_per_second))
    }

    const fn link(self, source: NodeId, target: NodeId) -> LinkId {
        match self.sharing {
            Sharing::Separate => LinkId::Between(source, target),
            Sharing::Sender => LinkId::From(source),
            Sharing::Receiver => LinkId::To(target),
            Sharing::All => LinkId::Only,
        }
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {} Mbit/s", self.sharing, self.mbit_per_second)
    }
}

/// The links of a network, and the messages that wait for them.
pub(super) struct Links<T> {
    shape: Shape,
    size: Box<dyn Fn(&T) -> usize>,
    /// Present if the links have send queues.
    is_bulk: Option<fn(&T) -> bool>,
    /// The links that have another rate than that of the shape, in Mbit/s.
    rates: BTreeMap<LinkId, u64>,
    /// The unsent bytes below which a socket takes another message from its send queue.
    pub(super) socket_bytes_max: usize,
    /// The number of messages that a full send queue has dropped.
    pub(super) overflows: u64,
    /// The links that are transmitting.
    busy: BTreeMap<LinkId, Link<T>>,
    /// By source and target.
    pub(super) sent_bytes: BTreeMap<(NodeId, NodeId), usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LinkId {
    Between(NodeId, NodeId),
    From(NodeId),
    To(NodeId),
    Only,
}

struct Link<T> {
    /// The message in transmission.
    first: Frame<T>,
    waiting: Waiting<T>,
    /// When the transmission of the first message ends.
    first_ends: Time,
}

/// The messages behind the one in transmission.
struct Waiting<T> {
    /// Those whose order is final.
    socket: VecDeque<Frame<T>>,
    socket_bytes: usize,
    queue: Queue<T>,
}

impl<T> Waiting<T> {
    const fn new() -> Self {
        Self { socket: VecDeque::new(), socket_bytes: 0, queue: Queue::new() }
    }

    /// Moves messages into the socket until it has `bytes`.
    fn fill_socket(&mut self, bytes: usize) {
        while self.socket_bytes < bytes
            && let Some(frame) = self.queue.pop()
        {
            self.socket_bytes += frame.bytes;
            self.socket.push_back(frame);
        }
    }

    fn pop(&mut self) -> Option<Frame<T>> {
        let Some(frame) = self.socket.pop_front() else {
            return self.queue.pop();
        };
        self.socket_bytes -= frame.bytes;
        Some(frame)
    }

    fn retain(&mut self, is_kept: impl Fn(&Envelope<T>) -> bool) {
        self.socket.retain(|frame| is_kept(&frame.envelope));
        self.socket_bytes = self.socket.iter().map(|frame| frame.bytes).sum();
        self.queue.retain(is_kept);
    }

    const fn bytes(&self) -> usize {
        self.socket_bytes + self.queue.bytes()
    }
}

impl<T> Links<T> {
    pub(super) fn new(shape: Shape, size: impl Fn(&T) -> usize + 'static) -> Self {
        Self {
            shape,
            size: Box::new(size),
            is_bulk: None,
            rates: BTreeMap::new(),
            socket_bytes_max: 0,
            overflows: 0,
            busy: BTreeMap::new(),
            sent_bytes: BTreeMap::new(),
        }
    }

    pub(super) fn set_send_queue(&mut self, is_bulk: fn(&T) -> bool) {
        assert_eq!(self.shape.sharing, Sharing::Separate, "each peer has its own send queue");
        self.is_bulk = Some(is_bulk);
        self.socket_bytes_max = SOCKET_BYTES_MAX;
    }

    pub(super) fn set_rate(&mut self, mbit_per_second: u64, now: Time) {
        for link in self.busy.values_mut() {
            let left_ns = link.first_ends.since(now).as_nanos() as u64;
            link.first_ends =
                now.plus_nanos(left_ns * self.shape.mbit_per_second / mbit_per_second);
        }
        self.shape.mbit_per_second = mbit_per_second;
    }

    /// Counts a message as sent, and queues it unless it is lost.
    pub(super) fn send(&mut self, envelope: Envelope<T>, is_lost: bool, now: Time) {
        let Envelope { source, target, .. } = envelope;
        let bytes = (self.size)(&envelope.message);
        *self.sent_bytes.entry((source, target)).or_default() += bytes;
        if is_lost {
            return;
        }

        let id = self.shape.link(source, target);
        self.fill_socket(id, now);
        let Some((frame, is_bulk)) = self.admit(id, Frame { envelope, bytes }) else {
            self.overflows += 1;
            return;
        };
        match self.busy.get_mut(&id) {
            Some(link) => link.waiting.queue.push(frame, is_bulk),
            None => self.begin_frame(id, frame, Waiting::new(), now),
        }
    }

    /// Ends the transmission on a link, and returns its message.
    pub(super) fn finish(&mut self, id: LinkId, now: Time) -> Envelope<T> {
        let Link { first, waiting, .. } = self.busy.remove(&id).unwrap();
        self.transmit(id, waiting, now);
        first.envelope
    }

    /// Discards the messages from and to a node, as closed connections do.
    pub(super) fn disconnect(&mut self, node: NodeId, now: Time) {
        let survives = |it: &Envelope<T>| it.source != node && it.target != node;
        for (id, mut link) in mem::take(&mut self.busy) {
            let first_survives = survives(&link.first.envelope);
            link.waiting.retain(survives);
            if first_survives {
                self.busy.insert(id, link);
            } else {
                self.transmit(id, link.waiting, now);
            }
        }
    }

    /// When each transmission in progress ends.
    pub(super) fn ends(&self) -> impl Iterator<Item = (Time, LinkId)> {
        self.busy.iter().map(|(&id, link)| (link.first_ends, id))
    }

    pub(super) fn queued_bytes(&self) -> usize {
        self.busy.values().map(|link| link.first.bytes + link.waiting.bytes()).sum()
    }

    /// Moves the messages that a socket has taken by now. Their order changes only when another is
    /// queued, so it is enough to do this before.
    fn fill_socket(&mut self, id: LinkId, now: Time) {
        let Shape { mbit_per_second, .. } = self.shape_of(id);
        if let Some(link) = self.busy.get_mut(&id) {
            let left_ns = link.first_ends.since(now).as_nanos() as u64;
            let left_bytes = (left_ns * mbit_per_second / 8_000) as usize;
            link.waiting.fill_socket(self.socket_bytes_max.saturating_sub(left_bytes));
        }
    }

    /// Returns a frame if the send queue of its link accepts it, and whether it is bulk.
    fn admit(&self, id: LinkId, frame: Frame<T>) -> Option<(Frame<T>, bool)> {
        let (Some(is_bulk), Some(link)) = (self.is_bulk, self.busy.get(&id)) else {
            return Some((frame, false));
        };
        let is_bulk = is_bulk(&frame.envelope.message);
        link.waiting.queue.has_room(is_bulk, frame.bytes).then_some((frame, is_bulk))
    }

    /// Gives one link a rate of its own, from its next message on.
    pub(super) fn set_rate_between(
        &mut self,
        source: NodeId,
        target: NodeId,
        mbit_per_second: u64,
    ) {
        self.rates.insert(self.shape.link(source, target), mbit_per_second);
    }

    fn shape_of(&self, id: LinkId) -> Shape {
        let mbit_per_second = self.rates.get(&id).copied().unwrap_or(self.shape.mbit_per_second);
        Shape { mbit_per_second, ..self.shape }
    }

    /// Begins to transmit on an idle link.
    fn transmit(&mut self, id: LinkId, mut waiting: Waiting<T>, now: Time) {
        if let Some(first) = waiting.pop() {
            self.begin_frame(id, first, waiting, now);
        }
    }

    fn begin_frame(&mut self, id: LinkId, first: Frame<T>, waiting: Waiting<T>, now: Time) {
        let first_ends = now + self.shape_of(id).time_for(first.bytes);
        self.busy.insert(id, Link { first, waiting, first_ends });
    }
}
