//! A [`Cluster`] on FIFO links with limited bandwidth.
//!
//! A link transmits one message at a time, and queues the others without a limit, so a protocol
//! that sends too much delays itself. With [`Links::with_send_queue`], it has the priorities and
//! limits of `runtime` instead. Messages only declare their size.
//!
//! | state of a message | until | lost if |
//! |---|---|---|
//! | sent | the next event | its target is down, [`Links::drop_if`] selects it, or the send queue is full |
//! | queued | its last byte is transmitted | [`Links::stop`] stops its source or target |
//! | propagating | the latency has passed | on arrival, its route is cut or its target is down |
//!
//! Time jumps from event to event. An event is the end of a transmission, an arrival or a timer.
//! Simultaneous events are executed in that order. Disks sync immediately.

mod queue;

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Deref, DerefMut};
use std::time::Duration;
use std::{fmt, mem};

use transport::cluster::{Cluster, Monitor};
use transport::network::Envelope;
use transport::{NodeId, Recover, Time};

pub use queue::SendQueue;
use queue::{Frame, Queue, has_reserve};

/// More consecutive events at one instant mean that a timer never stops firing.
const SIMULTANEOUS_EVENTS_MAX: u32 = 1_000_000;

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

/// A cluster on slow links.
///
/// It dereferences to the [`Cluster`] for requests, events, processes, disks, cuts and restarts.
/// The cluster's own ways to deliver messages, such as `settle` and `run`, bypass the links.
pub struct Links<P: Recover, M = ()> {
    cluster: Cluster<P, M>,
    shape: Shape,
    size: Size<P::Message>,
    is_dropped: Filter<P::Message>,
    send_queue: Option<SendQueue<P::Message>>,
    /// The number of messages that a full send queue has dropped.
    overflows: u64,
    /// The links that are transmitting.
    busy: BTreeMap<LinkId, Link<P::Message>>,
    /// Ordered by arrival time, because the latency is constant.
    propagating: VecDeque<(Time, Envelope<P::Message>)>,
    /// By source and target.
    sent_bytes: BTreeMap<(NodeId, NodeId), usize>,
    simultaneous_events: u32,
}

type Size<T> = Box<dyn Fn(&T) -> usize>;
type Filter<T> = Box<dyn FnMut(&Envelope<T>) -> bool>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LinkId {
    Between(NodeId, NodeId),
    From(NodeId),
    To(NodeId),
    Only,
}

struct Link<T> {
    /// The message in transmission.
    first: Frame<T>,
    queue: Queue<T>,
    /// When the transmission of the first message ends.
    first_ends: Time,
}

#[derive(Clone, Copy)]
enum Event {
    Transmitted(LinkId),
    Arrival,
    Timer(NodeId),
}

impl<P: Recover<Record: Clone>, M: Monitor<P>> Links<P, M> {
    /// Connects a cluster in any state, and starts no node. `size` gives the bytes of a message,
    /// including its headers.
    pub fn new(
        cluster: Cluster<P, M>,
        shape: Shape,
        size: impl Fn(&P::Message) -> usize + 'static,
    ) -> Self {
        Self {
            cluster,
            shape,
            size: Box::new(size),
            is_dropped: Box::new(|_| false),
            send_queue: None,
            overflows: 0,
            busy: BTreeMap::new(),
            propagating: VecDeque::new(),
            sent_bytes: BTreeMap::new(),
            simultaneous_events: 0,
        }
    }

    /// Gives each link the send queue of `runtime`, with its default limit.
    #[must_use]
    pub fn with_send_queue(self, send_queue: SendQueue<P::Message>) -> Self {
        assert_eq!(self.shape.sharing, Sharing::Separate, "each peer has its own send queue");
        Self { send_queue: Some(send_queue), ..self }
    }

    /// Drops the messages sent from now on that `filter` selects, before they use any bandwidth.
    /// The filter sees each message once, and replaces the previous filter.
    pub fn drop_if(&mut self, filter: impl FnMut(&Envelope<P::Message>) -> bool + 'static) {
        self.enqueue_sent();
        self.is_dropped = Box::new(filter);
    }

    /// Changes the rate of all links, also for the bytes that are already queued.
    pub fn set_rate(&mut self, mbit_per_second: u64) {
        let now = self.now();
        for link in self.busy.values_mut() {
            let left_ns = link.first_ends.since(now).as_nanos() as u64;
            link.first_ends =
                now.plus_nanos(left_ns * self.shape.mbit_per_second / mbit_per_second);
        }
        self.shape.mbit_per_second = mbit_per_second;
    }

    /// Crashes a node, and discards the queued messages from and to it, as closed connections do.
    pub fn stop(&mut self, id: NodeId) {
        self.enqueue_sent();
        self.cluster.crash(id, usize::MAX).unwrap();

        let survives = |it: &Envelope<P::Message>| it.source != id && it.target != id;
        for (link_id, mut link) in mem::take(&mut self.busy) {
            let first_survives = survives(&link.first.envelope);
            link.queue.retain(survives);
            if first_survives {
                self.busy.insert(link_id, link);
            } else {
                self.transmit(link_id, link.queue);
            }
        }
    }

    /// Executes the next event. If there is none until `end`, advances to `end` and returns false.
    pub fn execute_next(&mut self, end: Time) -> bool {
        self.enqueue_sent();
        let Some((time, event)) = self.next_event().filter(|&(time, _)| time <= end) else {
            self.advance_to(end);
            return false;
        };

        self.advance_to(time);
        match event {
            Event::Transmitted(id) => {
                let Link { first, queue, .. } = self.busy.remove(&id).unwrap();
                self.propagating.push_back((time + self.shape.latency, first.envelope));
                self.transmit(id, queue);
            }
            Event::Arrival => {
                let (_, envelope) = self.propagating.pop_front().unwrap();
                self.cluster.wire.push_front(envelope);
                self.cluster.deliver(0).unwrap();
            }
            Event::Timer(id) => self.cluster.wake(id).unwrap(),
        }
        self.enqueue_sent();
        true
    }

    /// Executes events for `duration` of simulated time.
    pub fn run_for(&mut self, duration: Duration) {
        let end = self.now() + duration;
        while self.execute_next(end) {}
    }

    /// Executes events until `holds`, which may also act as a client. Returns the time taken, or
    /// `None` after `limit`.
    #[must_use]
    pub fn time_until(
        &mut self,
        limit: Duration,
        mut holds: impl FnMut(&mut Self) -> bool,
    ) -> Option<Duration> {
        let start = self.now();
        while !holds(self) {
            if !self.execute_next(start + limit) {
                return None;
            }
        }
        Some(self.now().since(start))
    }

    /// The bytes of all messages sent up to the last event, including the lost ones.
    #[must_use]
    pub fn sent_bytes(&self) -> usize {
        self.sent_bytes_where(|_, _| true)
    }

    /// The part of [`sent_bytes`](Self::sent_bytes) with a selected source and target.
    pub fn sent_bytes_where(&self, selects: impl Fn(NodeId, NodeId) -> bool) -> usize {
        let routes = self.sent_bytes.iter();
        routes.filter(|&(&(source, target), _)| selects(source, target)).map(|(_, it)| it).sum()
    }

    /// The bytes of the messages that are not yet completely transmitted.
    #[must_use]
    pub fn queued_bytes(&self) -> usize {
        self.busy.values().map(|link| link.first.bytes + link.queue.bytes()).sum()
    }

    /// The number of messages that a full [send queue](Self::with_send_queue) has dropped.
    #[must_use]
    pub const fn overflows(&self) -> u64 {
        self.overflows
    }

    fn enqueue_sent(&mut self) {
        while let Some(envelope) = self.cluster.wire.pop_front() {
            let Envelope { source, target, .. } = envelope;
            let bytes = (self.size)(&envelope.message);
            *self.sent_bytes.entry((source, target)).or_default() += bytes;
            if (self.is_dropped)(&envelope) || self.process(target).is_none() {
                continue;
            }

            let id = self.shape.link(source, target);
            let Some((frame, is_bulk)) = self.admit(id, Frame { envelope, bytes }) else {
                self.overflows += 1;
                continue;
            };
            match self.busy.get_mut(&id) {
                Some(link) => link.queue.push(frame, is_bulk),
                None => self.begin_frame(id, frame, Queue::new()),
            }
        }
    }

    /// What the send queue of a link accepts for a frame, if anything, and whether that is bulk.
    fn admit(&self, id: LinkId, mut frame: Frame<P::Message>) -> Option<(Frame<P::Message>, bool)> {
        let (Some(send_queue), Some(link)) = (&self.send_queue, self.busy.get(&id)) else {
            return Some((frame, false));
        };
        let Envelope { source, message, .. } = &mut frame.envelope;
        let is_bulk = (send_queue.is_bulk)(message);
        if link.queue.has_room(is_bulk, frame.bytes) {
            return Some((frame, is_bulk));
        }

        if let Some(substitute) = (send_queue.substitute)(message) {
            frame.bytes = (self.size)(&substitute);
            *message = substitute;
            return self.admit(id, frame);
        }
        let own = self.busy.values().filter(|it| it.first.envelope.source == *source);
        let is_kept = (send_queue.is_response)(message) && has_reserve(own.map(|it| &it.queue));
        is_kept.then_some((frame, is_bulk))
    }

    /// Begins to transmit `queue` on an idle link.
    fn transmit(&mut self, id: LinkId, mut queue: Queue<P::Message>) {
        if let Some(first) = queue.pop() {
            self.begin_frame(id, first, queue);
        }
    }

    fn begin_frame(&mut self, id: LinkId, first: Frame<P::Message>, queue: Queue<P::Message>) {
        let first_ends = self.now() + self.shape.time_for(first.bytes);
        self.busy.insert(id, Link { first, queue, first_ends });
    }

    fn advance_to(&mut self, time: Time) {
        let duration = time.since(self.now());
        self.simultaneous_events =
            if duration.is_zero() { self.simultaneous_events + 1 } else { 0 };
        assert!(self.simultaneous_events < SIMULTANEOUS_EVENTS_MAX, "a livelock at {time:?}");
        self.cluster.advance(duration);
    }

    fn next_event(&self) -> Option<(Time, Event)> {
        let ends = self.busy.iter().map(|(&id, link)| (link.first_ends, Event::Transmitted(id)));
        let arrival = self.propagating.front().map(|&(time, _)| (time, Event::Arrival));
        let nodes = self.nodes().iter();
        let timers = nodes
            .filter_map(|(&id, node)| Some((node.deadline()?.max(self.now()), Event::Timer(id))));

        // `min_by_key` returns the first minimum, so ties are broken in this order.
        ends.chain(arrival).chain(timers).min_by_key(|&(time, _)| time)
    }
}

impl<P: Recover, M> Deref for Links<P, M> {
    type Target = Cluster<P, M>;

    fn deref(&self) -> &Self::Target {
        &self.cluster
    }
}

impl<P: Recover, M> DerefMut for Links<P, M> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.cluster
    }
}

impl<P: Recover, M> fmt::Debug for Links<P, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Links").field("shape", &self.shape).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
