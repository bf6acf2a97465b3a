//! A [`Cluster`] with delayed, lost and duplicated messages, and slow disks.
//!
//! Time jumps from event to event. An event is a message arrival, an fsync completion or a timer.
//! Simultaneous events are executed in that order.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::time::Duration;
use std::{fmt, mem};

use transport::cluster::{Cluster, ClusterError, Monitor};
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;
use transport::{NodeId, Recover, Time};

/// How long a message for a paused node waits before the next attempt to deliver it.
const PAUSED_RETRY_NS: u64 = 1_000_000;

/// A cluster on a faulty network. Tests may change the public fields at any time.
pub struct Network<P: Recover, M> {
    cluster: Cluster<P, M>,
    /// The messages in flight, by arrival time and sequence number.
    pub in_flight: BTreeMap<(Time, u64), Envelope<P::Message>>,
    messages_sent: u64,
    /// When the fsyncs in progress end.
    syncs: BTreeMap<NodeId, Time>,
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
    /// The duration of an fsync. With `None`, disks hang.
    pub sync_after: Option<Duration>,
}

#[derive(Clone, Copy)]
enum Event {
    Message,
    Sync(NodeId),
    Timer(NodeId),
}

impl<P: Recover<Message: Clone, Record: Clone>, M: Monitor<P>> Network<P, M> {
    /// Starts all nodes of the cluster, on a network that only delays messages.
    pub fn start(mut cluster: Cluster<P, M>, seed: u64) -> Self {
        cluster.sync_at_once(false);
        let mut network = Self {
            cluster: cluster.with_seed(seed),
            in_flight: BTreeMap::new(),
            messages_sent: 0,
            syncs: BTreeMap::new(),
            random: Seeded::new(seed),
            paused: BTreeSet::new(),
            delay_max_ns: 2_000_000,
            loss_per_mille: 0,
            repeat_per_mille: 0,
            sync_after: Some(Duration::from_micros(100)),
        };
        for id in network.ids() {
            network.restart(id);
        }
        network
    }

    /// Applies an action to the cluster, and schedules the messages and fsyncs that it causes.
    pub fn act(&mut self, action: impl FnOnce(&mut Cluster<P, M>) -> Result<(), ClusterError>) {
        action(&mut self.cluster).unwrap();
        self.schedule_messages();
        self.schedule_syncs();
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

    /// Makes a node's records durable, and releases the outputs that waited for them.
    pub fn sync(&mut self, id: NodeId) {
        self.syncs.remove(&id);
        self.act(|cluster| cluster.sync(id));
    }

    /// Executes the next event. If there is none until `end`, advances to `end` and returns false.
    pub fn execute_next(&mut self, end: Time) -> bool {
        let Some((time, event)) = self.next_event().filter(|&(time, _)| time <= end) else {
            self.advance_to(end);
            return false;
        };

        self.advance_to(time);
        match event {
            Event::Message => self.deliver_first(),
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

    fn schedule_messages(&mut self) {
        for envelope in mem::take(&mut self.cluster.wire) {
            let copies = if self.happens(self.repeat_per_mille) { 2 } else { 1 };
            for _ in 0..copies {
                if self.happens(self.loss_per_mille) {
                    continue;
                }
                let arrival = self.now().plus_nanos(1 + self.random.choose(self.delay_max_ns));
                self.messages_sent += 1;
                self.in_flight.insert((arrival, self.messages_sent), envelope.clone());
            }
        }
    }

    fn schedule_syncs(&mut self) {
        let Some(duration) = self.sync_after else {
            return;
        };
        for (&id, node) in self.cluster.nodes() {
            if node.disk().unsynced() > 0 {
                self.syncs.entry(id).or_insert(self.cluster.now() + duration);
            }
        }
    }

    fn deliver_first(&mut self) {
        let ((arrival, number), envelope) = self.in_flight.pop_first().unwrap();
        if self.paused.contains(&envelope.target) {
            self.in_flight.insert((arrival.plus_nanos(PAUSED_RETRY_NS), number), envelope);
        } else {
            self.wire.push_back(envelope);
            self.act(|cluster| cluster.deliver(0));
        }
    }

    fn advance_to(&mut self, time: Time) {
        let duration = time.since(self.now());
        self.advance(duration);
    }

    fn next_event(&self) -> Option<(Time, Event)> {
        let is_active = |id: &NodeId| !self.paused.contains(id);
        let message = self.in_flight.keys().next().map(|&(time, _)| (time, Event::Message));
        let syncs = self.syncs.iter().filter(|(id, _)| is_active(id));
        let syncs = syncs.map(|(&id, &time)| (time, Event::Sync(id)));
        let nodes = self.nodes().iter().filter(|(id, _)| is_active(id));
        let timers = nodes
            .filter_map(|(&id, node)| Some((node.deadline()?.max(self.now()), Event::Timer(id))));

        // `min_by_key` returns the first minimum, so ties are broken in this order.
        message.into_iter().chain(syncs).chain(timers).min_by_key(|&(time, _)| time)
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
