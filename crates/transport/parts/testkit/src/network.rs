//! A [`Cluster`] on a timed network: delayed, lost and duplicated messages, limited bandwidth, and
//! slow disks.
//!
//! | state of a message | until | lost if |
//! |---|---|---|
//! | sent | the next event, or [`Network::act`] | [`Network::drop_if`] selects it. On links also if its target is down, or the send queue is full |
//! | queued, only [on links](Network::on_links) | its last byte is transmitted | [`Network::stop`] stops its source or target |
//! | in flight | its delay has passed | the faults or the route lose it; on arrival, its route is cut or its target is down |
//!
//! Time jumps from event to event. An event is the end of a transmission, an arrival, the end of an
//! fsync, or a timer. Simultaneous events are executed in that order.

mod links;
mod queue;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{Deref, DerefMut};
use std::time::Duration;
use std::{fmt, iter};

use transport::cluster::{Cluster, ClusterError, Monitor};
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;
use transport::{NodeId, Recover, Time};

use links::{LinkId, Links};
pub use links::{Shape, Sharing};

/// More consecutive events at one instant mean that a timer never stops firing.
const SIMULTANEOUS_EVENTS_MAX: u32 = 1_000_000;

/// How long a message for a paused node waits before the next attempt to deliver it.
const PAUSED_RETRY_NS: u64 = 1_000_000;

/// A cluster on a timed network. Tests may change the public fields at any time.
///
/// It dereferences to the [`Cluster`] for requests, events, processes, disks and cuts. The
/// cluster's own ways to deliver messages, such as `settle` and `run`, bypass the network.
pub struct Network<P: Recover, M = ()> {
    cluster: Cluster<P, M>,
    is_dropped: Filter<P::Message>,
    links: Option<Links<P::Message>>,
    /// Replaces the random delays, losses and duplicates.
    route: Option<Route<P::Message>>,
    /// The messages in flight, by arrival time and sequence number.
    pub in_flight: BTreeMap<(Time, u64), Envelope<P::Message>>,
    messages_sent: u64,
    /// When the fsyncs in progress end, earliest first.
    syncs: BTreeMap<NodeId, VecDeque<Time>>,
    /// The random number generator that drives all faults.
    pub random: Seeded,
    /// Nodes that take no step. Messages to them are queued.
    pub paused: BTreeSet<NodeId>,
    /// The maximum message delay.
    pub delay_max_ns: u64,
    /// The probability that a message is lost.
    pub loss_per_mille: u64,
    /// The probability that a message is duplicated.
    pub repeat_per_mille: u64,
    /// The duration of an fsync, if the cluster does not sync at once. With `None`, disks hang.
    pub sync_after: Option<Duration>,
    /// Whether each record has its own fsync. Otherwise an fsync also covers the records that are
    /// written while it runs.
    pub syncs_each_record: bool,
    simultaneous_events: u32,
}

type Filter<T> = Box<dyn FnMut(&Envelope<T>) -> bool>;
type Route<T> = Box<dyn FnMut(&Envelope<T>, Time) -> Vec<Time>>;

#[derive(Clone, Copy)]
enum Event {
    Transmitted(LinkId),
    Arrival,
    Sync(NodeId),
    Timer(NodeId),
}

impl<P: Recover<Message: Clone, Record: Clone>, M: Monitor<P>> Network<P, M> {
    /// Starts all nodes of the cluster, with slow disks, on a network that only delays messages.
    pub fn start(mut cluster: Cluster<P, M>, seed: u64) -> Self {
        cluster.sync_at_once(false);
        let cluster = cluster.with_seed(seed).start().unwrap();
        let mut network = Self {
            random: Seeded::new(seed),
            sync_after: Some(Duration::from_micros(100)),
            ..Self::new(cluster)
        };
        network.schedule();
        network
    }

    /// Connects a cluster in any state, and starts no node. `route` gives the arrival time of each
    /// copy of a message that is sent at the given time.
    pub fn routed(
        cluster: Cluster<P, M>,
        route: impl FnMut(&Envelope<P::Message>, Time) -> Vec<Time> + 'static,
    ) -> Self {
        Self { route: Some(Box::new(route)), ..Self::new(cluster) }
    }

    /// Connects a cluster in any state by FIFO links with limited bandwidth, and starts no node.
    /// `size` gives the bytes of a message, including its headers.
    pub fn on_links(
        cluster: Cluster<P, M>,
        shape: Shape,
        size: impl Fn(&P::Message) -> usize + 'static,
    ) -> Self {
        let network = Self::routed(cluster, move |_, now| vec![now + shape.latency]);
        Self { links: Some(Links::new(shape, size)), ..network }
    }

    /// Gives each link the send queue of `runtime` and a socket buffer, with their default limits.
    #[must_use]
    pub fn with_send_queue(mut self) -> Self {
        self.links_mut().set_send_queue(P::is_bulk);
        self
    }

    fn new(cluster: Cluster<P, M>) -> Self {
        Self {
            cluster,
            is_dropped: Box::new(|_| false),
            links: None,
            route: None,
            in_flight: BTreeMap::new(),
            messages_sent: 0,
            syncs: BTreeMap::new(),
            random: Seeded::new(0),
            paused: BTreeSet::new(),
            delay_max_ns: 2_000_000,
            loss_per_mille: 0,
            repeat_per_mille: 0,
            sync_after: None,
            syncs_each_record: false,
            simultaneous_events: 0,
        }
    }

    /// Applies an action to the cluster, and schedules the messages and fsyncs that it causes.
    pub fn act(&mut self, action: impl FnOnce(&mut Cluster<P, M>) -> Result<(), ClusterError>) {
        action(&mut self.cluster).unwrap();
        self.schedule();
    }

    /// Drops the messages sent from now on that `filter` selects, before they use any bandwidth.
    /// The filter sees each message once, and replaces the previous filter.
    pub fn drop_if(&mut self, filter: impl FnMut(&Envelope<P::Message>) -> bool + 'static) {
        self.schedule();
        self.is_dropped = Box::new(filter);
    }

    /// Changes the rate of all links, also for the bytes that are already queued.
    pub fn set_rate(&mut self, mbit_per_second: u64) {
        let now = self.now();
        self.links_mut().set_rate(mbit_per_second, now);
    }

    /// Gives the links to and from one node a rate of their own, from their next messages on.
    pub fn set_rate_of(&mut self, node: NodeId, mbit_per_second: u64) {
        for peer in self.nodes().keys().copied().collect::<Vec<_>>() {
            self.links_mut().set_rate_between(node, peer, mbit_per_second);
            self.links_mut().set_rate_between(peer, node, mbit_per_second);
        }
    }

    /// Changes how many unsent bytes a socket takes from its [send queue](Self::with_send_queue).
    pub fn set_socket_buffer(&mut self, bytes_max: usize) {
        self.links_mut().socket_bytes_max = bytes_max;
    }

    /// Returns `true` with probability `per_mille / 1000`.
    pub fn happens(&mut self, per_mille: u64) -> bool {
        self.random.choose(1_000) < per_mille
    }

    /// Starts a node from its disk.
    pub fn restart(&mut self, id: NodeId) {
        self.act(|cluster| cluster.restart(id));
    }

    /// Crashes a node. Its disk keeps the durable records, and a random prefix of the others.
    pub fn crash(&mut self, id: NodeId) {
        let unsynced = self.nodes()[&id].disk().unsynced() as u64;
        let kept = self.random.choose(unsynced + 1) as usize;
        self.syncs.remove(&id);
        self.act(|cluster| cluster.crash(id, kept));
    }

    /// Crashes a node without losing a record, and discards the queued messages from and to it, as
    /// closed connections do.
    pub fn stop(&mut self, id: NodeId) {
        self.schedule();
        self.cluster.crash(id, usize::MAX).unwrap();

        let now = self.now();
        self.links_mut().disconnect(id, now);
    }

    /// Starts a [stopped](Self::stop) node. Its first messages stay on the cluster's wire until the
    /// next event, so that a test can inspect them.
    pub fn start_again(&mut self, id: NodeId) {
        self.cluster.restart(id).unwrap();
    }

    /// Makes a node's records durable, and releases the outputs that waited for them.
    pub fn sync(&mut self, id: NodeId) {
        self.syncs.remove(&id);
        self.act(|cluster| cluster.sync(id));
    }

    /// Executes the next event. If there is none until `end`, advances to `end` and returns false.
    pub fn execute_next(&mut self, end: Time) -> bool {
        self.schedule();
        let Some((time, event)) = self.next_event().filter(|&(time, _)| time <= end) else {
            self.advance_to(end);
            return false;
        };

        self.advance_to(time);
        match event {
            Event::Transmitted(id) => {
                let envelope = self.links_mut().finish(id, time);
                self.propagate(envelope);
            }
            Event::Arrival => self.deliver_first(),
            Event::Sync(id) if self.syncs_each_record => {
                self.syncs.entry(id).or_default().pop_front();
                self.act(|cluster| cluster.sync_first(id, 1));
            }
            Event::Sync(id) => self.sync(id),
            Event::Timer(id) => self.act(|cluster| cluster.wake(id)),
        }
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

    /// The bytes of all messages sent on links up to the last event, including the lost ones.
    #[must_use]
    pub fn sent_bytes(&self) -> usize {
        self.sent_bytes_where(|_, _| true)
    }

    /// The part of [`sent_bytes`](Self::sent_bytes) with a selected source and target.
    pub fn sent_bytes_where(&self, selects: impl Fn(NodeId, NodeId) -> bool) -> usize {
        let routes = self.links().sent_bytes.iter();
        routes.filter(|&(&(source, target), _)| selects(source, target)).map(|(_, it)| it).sum()
    }

    /// The bytes of the messages that are not yet completely transmitted.
    #[must_use]
    pub fn queued_bytes(&self) -> usize {
        self.links().queued_bytes()
    }

    /// The number of messages that a full [send queue](Self::with_send_queue) has dropped.
    #[must_use]
    pub fn overflows(&self) -> u64 {
        self.links().overflows
    }

    /// All nodes, including those that are down.
    #[must_use]
    pub fn ids(&self) -> Vec<NodeId> {
        self.nodes().keys().copied().collect()
    }

    /// Whether a node is running or paused.
    #[must_use]
    pub fn is_up(&self, id: NodeId) -> bool {
        self.process(id).is_some()
    }

    fn links(&self) -> &Links<P::Message> {
        self.links.as_ref().expect("a network on links")
    }

    fn links_mut(&mut self) -> &mut Links<P::Message> {
        self.links.as_mut().expect("a network on links")
    }

    fn schedule(&mut self) {
        while let Some(envelope) = self.cluster.wire.pop_front() {
            let is_dropped = (self.is_dropped)(&envelope);
            if let Some(links) = &mut self.links {
                let is_refused = self.cluster.process(envelope.target).is_none();
                links.send(envelope, is_dropped || is_refused, self.cluster.now());
            } else if !is_dropped {
                self.propagate(envelope);
            }
        }
        self.schedule_syncs();
    }

    /// Puts the copies of a message in flight.
    fn propagate(&mut self, envelope: Envelope<P::Message>) {
        let arrivals = match &mut self.route {
            Some(route) => route(&envelope, self.cluster.now()),
            None => self.random_arrivals(),
        };
        for (copy, arrival) in iter::repeat_n(envelope, arrivals.len()).zip(arrivals) {
            self.messages_sent += 1;
            self.in_flight.insert((arrival, self.messages_sent), copy);
        }
    }

    fn random_arrivals(&mut self) -> Vec<Time> {
        let copies = if self.happens(self.repeat_per_mille) { 2 } else { 1 };
        let mut arrivals = Vec::new();
        for _ in 0..copies {
            if !self.happens(self.loss_per_mille) {
                arrivals.push(self.now().plus_nanos(1 + self.random.choose(self.delay_max_ns)));
            }
        }
        arrivals
    }

    fn schedule_syncs(&mut self) {
        let Some(duration) = self.sync_after else {
            return;
        };
        for (&id, node) in self.cluster.nodes() {
            let ends = self.syncs.entry(id).or_default();
            let unsynced = node.disk().unsynced();
            if self.syncs_each_record {
                ends.resize(unsynced, self.cluster.now() + duration);
            } else if unsynced > 0 && ends.is_empty() {
                ends.push_back(self.cluster.now() + duration);
            }
        }
    }

    fn deliver_first(&mut self) {
        let ((arrival, number), envelope) = self.in_flight.pop_first().unwrap();
        if self.paused.contains(&envelope.target) {
            self.in_flight.insert((arrival.plus_nanos(PAUSED_RETRY_NS), number), envelope);
        } else {
            self.wire.push_front(envelope);
            self.act(|cluster| cluster.deliver(0));
        }
    }

    fn advance_to(&mut self, time: Time) {
        let duration = time.since(self.now());
        self.simultaneous_events =
            if duration.is_zero() { self.simultaneous_events + 1 } else { 0 };
        assert!(self.simultaneous_events < SIMULTANEOUS_EVENTS_MAX, "a livelock at {time:?}");
        self.advance(duration);
    }

    fn next_event(&self) -> Option<(Time, Event)> {
        let is_active = |id: &NodeId| !self.paused.contains(id);
        let ends = self.links.iter().flat_map(Links::ends);
        let ends = ends.map(|(time, id)| (time, Event::Transmitted(id)));
        let arrival = self.in_flight.keys().next().map(|&(time, _)| (time, Event::Arrival));
        let syncs = self.syncs.iter().filter(|(id, _)| is_active(id));
        let syncs = syncs.filter_map(|(&id, ends)| Some((*ends.front()?, Event::Sync(id))));
        let nodes = self.nodes().iter().filter(|(id, _)| is_active(id));
        let timers = nodes
            .filter_map(|(&id, node)| Some((node.deadline()?.max(self.now()), Event::Timer(id))));

        // `min_by_key` returns the first minimum, so ties are broken in this order.
        ends.chain(arrival).chain(syncs).chain(timers).min_by_key(|&(time, _)| time)
    }
}

impl<P: Recover, M> Deref for Network<P, M> {
    type Target = Cluster<P, M>;

    fn deref(&self) -> &Self::Target {
        &self.cluster
    }
}

impl<P: Recover, M> DerefMut for Network<P, M> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.cluster
    }
}

impl<P: Recover, M> fmt::Debug for Network<P, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Network").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
