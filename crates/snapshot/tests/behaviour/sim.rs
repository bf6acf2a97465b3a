//! The test harness: a discrete-event simulation of a [`Cluster`] with configurable message and
//! disk delays.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use snapshot::bank::{Bank, Transfer, total};
use snapshot::trace::{Clocked, Stamped, Timed, Traced, TracedConfig};
use snapshot::verify::{
    InvariantViolation, Journaled, NodeCut, Page, Paged, verify_channels, verify_cut,
};
use snapshot::{
    Cloned, GlobalSnapshot, SnapshotConfig, SnapshotEvent, SnapshotRequest, Snapshotting,
};
use transport::cluster::{self, Cluster, ClusterError};
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;
use transport::{Input, NodeId, Process, Recover, RequestId};

/// A snapshotting process with the vector clocks and journals that the verifier needs.
pub(crate) type Instrumented<P> = Snapshotting<Journaled<Traced<P>>, Paged<Clocked<Cloned>>>;
pub(crate) type SnapshotOf<P> = GlobalSnapshot<Page<Timed<P>>, Stamped<<P as Process>::Message>>;
pub(crate) type Node = Instrumented<Bank>;
pub(crate) type Snapshot = SnapshotOf<Bank>;
pub(crate) type Config = SnapshotConfig<TracedConfig<u64>>;

pub(crate) fn node_ids(nodes: u32) -> Vec<NodeId> {
    (0..nodes).map(NodeId).collect()
}

/// Configures a full mesh of accounts with a balance of 1,000 each.
pub(crate) fn mesh(nodes: u32) -> Vec<Config> {
    let config = |node| {
        let traced = TracedConfig::new(node, node_ids(nodes), 1_000);
        SnapshotConfig::new(node, node_ids(nodes), traced)
    };
    node_ids(nodes).into_iter().map(config).collect()
}

/// Like `mesh`, but as a directed ring.
pub(crate) fn ring(nodes: u32) -> Vec<Config> {
    let mut configs = mesh(nodes);
    for (config, node) in configs.iter_mut().zip(0..) {
        config.senders = vec![NodeId((node + nodes - 1) % nodes)];
        config.receivers = vec![NodeId((node + 1) % nodes)];
    }
    configs
}

pub(crate) const fn take(id: u64) -> SnapshotRequest<Transfer> {
    SnapshotRequest::Take { id: RequestId(id) }
}

pub(crate) const fn send(id: u64, to: u32, amount: u64) -> SnapshotRequest<Transfer> {
    SnapshotRequest::Process(Transfer { id: RequestId(id), to: NodeId(to), amount })
}

/// A network model. Maps a link, the send time and a message to the arrival time of each copy.
pub(crate) type Route<M> = Box<dyn FnMut((NodeId, NodeId), u64, &M) -> Vec<u64>>;

/// FIFO links with random delays of up to `delay_max`.
pub(crate) fn in_order<M>(seed: u64, delay_max: u64) -> Route<M> {
    let mut random = Seeded::new(seed);
    let mut latest = BTreeMap::new();
    Box::new(move |link, now, _| {
        let at = now + 1 + random.choose(delay_max);
        let latest = latest.entry(link).or_insert(0);
        *latest = at.max(*latest);
        vec![*latest]
    })
}

/// Links with independent random delays, which reorder messages.
pub(crate) fn out_of_order<M>(seed: u64, delay_max: u64) -> Route<M> {
    let mut random = Seeded::new(seed);
    Box::new(move |_, now, _| vec![now + 1 + random.choose(delay_max)])
}

enum Action<P: Process> {
    Arrival(Envelope<P::Message>),
    Request(P::Request),
    /// The oldest buffered record becomes durable.
    Sync,
    Wake,
    Crash,
    Restart,
}

pub(crate) struct Sim<P: Recover> {
    cluster: Cluster<P>,
    /// The scheduled actions and their nodes, keyed by time and insertion order.
    queue: BTreeMap<(u64, u64), (NodeId, Action<P>)>,
    /// The number of queued fsyncs of each node.
    syncs: BTreeMap<NodeId, usize>,
    route: Route<P::Message>,
    next: u64,
    /// The duration of an fsync.
    pub(crate) sync_delay: u64,
    pub(crate) events: Vec<(NodeId, P::Event)>,
    pub(crate) messages: u64,
}

const fn node_id(node: usize) -> NodeId {
    NodeId(node as u32)
}

impl<P> Sim<P>
where
    P: Recover<Message: Clone, Record: Clone, Config: Clone>,
{
    pub(crate) fn new(configs: &[P::Config], route: Route<P::Message>) -> Self {
        let members = node_ids(configs.len() as u32);
        let config = |node: NodeId| configs[node.0 as usize].clone();
        let mut cluster = Cluster::new(members.iter().copied(), config);
        cluster.sync_at_once(false);

        let mut sim = Self {
            cluster: cluster.start().expect("valid configurations"),
            queue: BTreeMap::new(),
            syncs: BTreeMap::new(),
            route,
            next: 0,
            sync_delay: 0,
            events: Vec::new(),
            messages: 0,
        };

        for node in members {
            sim.schedule(node);
        }
        sim
    }

    fn now(&self) -> u64 {
        self.cluster.now().as_nanos()
    }

    fn enqueue(&mut self, at: u64, node: NodeId, action: Action<P>) {
        self.next += 1;
        self.queue.insert((at, self.next), (node, action));
    }

    pub(crate) fn request_at(&mut self, at: u64, node: usize, request: P::Request) {
        self.enqueue(at, node_id(node), Action::Request(request));
    }

    pub(crate) fn crash_at(&mut self, at: u64, node: usize, until: u64) {
        self.enqueue(at, node_id(node), Action::Crash);
        self.enqueue(until, node_id(node), Action::Restart);
    }

    /// Executes all actions scheduled up to time `until`.
    pub(crate) fn run(&mut self, until: u64) {
        while let Some(entry) = self.queue.first_entry()
            && entry.key().0 <= until
        {
            let ((at, _), (node, action)) = entry.remove_entry();
            let elapsed = at.saturating_sub(self.now());
            self.cluster.advance(Duration::from_nanos(elapsed));

            if matches!(action, Action::Wake) && !self.is_due(node) {
                continue;
            }
            match self.execute(node, action) {
                // Input to a crashed node is lost.
                Ok(()) | Err(ClusterError::Down { .. }) => self.schedule(node),
                Err(error) => panic!("{error}"),
            }
        }
    }

    fn is_due(&self, node: NodeId) -> bool {
        let deadline = self.cluster.nodes()[&node].deadline();
        deadline.is_some_and(|deadline| deadline <= self.cluster.now())
    }

    fn execute(&mut self, node: NodeId, action: Action<P>) -> Result<(), ClusterError> {
        match action {
            Action::Arrival(envelope) => {
                self.cluster.wire.push_back(envelope);
                self.cluster.deliver(0)
            }
            Action::Request(request) => self.cluster.request(node, request),
            Action::Sync => {
                *self.syncs.entry(node).or_default() -= 1;
                self.cluster.sync_first(node, 1)
            }
            Action::Wake => self.cluster.step(node, Input::Wake),
            Action::Crash => {
                self.queue.retain(|_, (at, it)| *at != node || !matches!(it, Action::Sync));
                self.syncs.remove(&node);
                self.cluster.crash(node, 0)
            }
            Action::Restart => self.cluster.restart(node),
        }
    }

    /// Collects the events of the node's last step, and schedules its fsyncs, messages and timer.
    fn schedule(&mut self, node: NodeId) {
        let now = self.now();
        let events = self.cluster.take_events(node).into_iter();
        self.events.extend(events.map(|event| (node, event)));

        let state = &self.cluster.nodes()[&node];
        let (unsynced, deadline) = (state.disk().unsynced(), state.deadline());
        let syncs = self.syncs.insert(node, unsynced).unwrap_or_default();
        for _ in syncs..unsynced {
            self.enqueue(now + self.sync_delay, node, Action::Sync);
        }

        for envelope in mem::take(&mut self.cluster.wire) {
            self.messages += 1;
            let link = (envelope.source, envelope.target);
            for at in (self.route)(link, now, &envelope.message) {
                self.enqueue(at, envelope.target, Action::Arrival(envelope.clone()));
            }
        }

        if let Some(deadline) = deadline {
            self.enqueue(deadline.as_nanos().max(now), node, Action::Wake);
        }
    }

    /// Gives the node an input immediately, bypassing the queue.
    pub(crate) fn step(&mut self, node: usize, input: Input<P>) {
        self.cluster.step(node_id(node), input).expect("node is up");
        self.schedule(node_id(node));
    }

    pub(crate) fn node(&self, node: usize) -> &P {
        self.cluster.process(node_id(node)).expect("node is up")
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &P> {
        let nodes = self.cluster.nodes().values();
        nodes.filter_map(cluster::Node::process)
    }
}

/// The completed snapshots, in order.
pub(crate) fn taken<P>(sim: &Sim<Instrumented<P>>) -> Vec<&SnapshotOf<P>>
where
    P: Recover<Message: Clone> + Clone,
{
    let taken = sim.events.iter().filter_map(|(_, event)| match event {
        SnapshotEvent::Taken { snapshot, .. } => Some(&**snapshot),
        _ => None,
    });
    taken.collect()
}

/// Checks a snapshot against all rules of the verifier. Every node must be up.
pub(crate) fn verify<'a, P>(
    nodes: impl Iterator<Item = &'a Journaled<Traced<P>>>,
    snapshot: &SnapshotOf<P>,
) -> Result<(), InvariantViolation>
where
    P: Process<Message: Clone + PartialEq> + 'a,
{
    let clocks = snapshot.states.iter();
    let clocks = clocks.map(|(&node, page)| (node, page.state.clock.clone()));
    let members: Vec<&_> = nodes.collect();
    let node_ids = node_ids(u32::try_from(members.len()).expect("node count fits in u32"));
    verify_cut(&node_ids, &clocks.collect())?;

    let mut cuts = BTreeMap::new();
    for (process, (&node, page)) in members.into_iter().zip(&snapshot.states) {
        let journal = process.journal();
        let entries = page.entries;
        cuts.insert(node, NodeCut { journal, entries });
    }
    verify_channels(&snapshot.channels, &cuts)
}

/// The total money in a snapshot, including transfers in transit.
pub(crate) fn money(snapshot: &Snapshot) -> u64 {
    let states = snapshot.states.iter();
    total(&GlobalSnapshot {
        id: snapshot.id,
        states: states.map(|(&node, page)| (node, page.state.clone())).collect(),
        channels: snapshot.channels.clone(),
    })
}

/// Asserts that every completed snapshot is consistent and conserves money.
pub(crate) fn verify_all(sim: &Sim<Node>) {
    for snapshot in taken(sim) {
        let nodes = sim.nodes().map(Snapshotting::process);
        assert_eq!(verify(nodes, snapshot), Ok(()), "{}", snapshot.id);
        assert_eq!(money(snapshot), 1_000 * snapshot.states.len() as u64);
    }
}
