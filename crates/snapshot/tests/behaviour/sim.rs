//! The test harness: scheduled requests and crashes on a [`Network`]. Times are in nanoseconds.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use snapshot::bank::{Bank, Transfer, total};
use snapshot::trace::{Clocked, Stamped, Timed, Traced, TracedConfig};
use snapshot::verify::{
    InvariantViolation, Journaled, NodeCut, Page, Paged, verify_channels, verify_cut,
};
use snapshot::{
    Cloned, GlobalSnapshot, SnapshotConfig, SnapshotEvent, SnapshotRequest, Snapshotting,
};
use testkit::network::Network;
use transport::cluster::{self, Cluster, ClusterError};
use transport::environment::{Choose, Seeded};
use transport::{Input, NodeId, Process, Recover, RequestId, Time};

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
    Request(P::Request),
    Crash,
    Restart,
}

pub(crate) struct Sim<P: Recover> {
    network: Network<P>,
    /// The scheduled actions and their nodes, keyed by time and insertion order.
    script: BTreeMap<(u64, u64), (NodeId, Action<P>)>,
    actions_scheduled: u64,
    messages: Rc<Cell<u64>>,
    pub(crate) events: Vec<(NodeId, P::Event)>,
}

const fn node_id(node: usize) -> NodeId {
    NodeId(node as u32)
}

const fn time(nanos: u64) -> Time {
    Time::ZERO.plus_nanos(nanos)
}

impl<P> Sim<P>
where
    P: Recover<Message: Clone, Record: Clone, Config: Clone>,
{
    pub(crate) fn new(configs: &[P::Config], mut route: Route<P::Message>) -> Self
    where
        P::Message: 'static,
    {
        let config = |node: NodeId| configs[node.0 as usize].clone();
        let mut cluster = Cluster::new(node_ids(configs.len() as u32), config);
        cluster.sync_at_once(false);
        let cluster = cluster.start().expect("valid configurations");

        let messages = Rc::new(Cell::new(0));
        let counter = Rc::clone(&messages);
        let network = Network::routed(cluster, move |envelope, now| {
            counter.set(counter.get() + 1);
            let link = (envelope.source, envelope.target);
            route(link, now.as_nanos(), &envelope.message).into_iter().map(time).collect()
        });

        let mut sim = Self {
            network,
            script: BTreeMap::new(),
            actions_scheduled: 0,
            messages,
            events: Vec::new(),
        };
        sim.network.syncs_each_record = true;
        sim.set_sync_delay(0);
        sim.act(|_| Ok(()));
        sim
    }

    /// Sets the duration of the fsyncs that begin from now on.
    pub(crate) fn set_sync_delay(&mut self, delay: u64) {
        self.network.sync_after = Some(Duration::from_nanos(delay));
    }

    pub(crate) fn request_at(&mut self, at: u64, node: usize, request: P::Request) {
        self.schedule(at, node, Action::Request(request));
    }

    pub(crate) fn crash_at(&mut self, at: u64, node: usize, until: u64) {
        self.schedule(at, node, Action::Crash);
        self.schedule(until, node, Action::Restart);
    }

    /// Runs up to time `until`. A scheduled action precedes the network's events of the same time.
    pub(crate) fn run(&mut self, until: u64) {
        while let Some(entry) = self.script.first_entry()
            && entry.key().0 <= until
        {
            let ((at, _), (node, action)) = entry.remove_entry();
            if at > self.network.now().as_nanos() {
                self.run_network(at - 1);
                self.network.advance(Duration::from_nanos(1));
            }

            self.act(|cluster| match action {
                // A request to a crashed node is lost.
                Action::Request(_) if cluster.process(node).is_none() => Ok(()),
                Action::Request(request) => cluster.request(node, request),
                Action::Crash => cluster.crash(node, 0),
                Action::Restart => cluster.restart(node),
            });
        }
        self.run_network(until);
    }

    /// Gives the node an input immediately.
    pub(crate) fn step(&mut self, node: usize, input: Input<P>) {
        self.act(|cluster| cluster.step(node_id(node), input));
    }

    fn schedule(&mut self, at: u64, node: usize, action: Action<P>) {
        self.actions_scheduled += 1;
        self.script.insert((at, self.actions_scheduled), (node_id(node), action));
    }

    fn run_network(&mut self, until: u64) {
        while self.network.execute_next(time(until)) {
            self.collect_events();
        }
    }

    fn act(&mut self, action: impl FnOnce(&mut Cluster<P>) -> Result<(), ClusterError>) {
        self.network.act(action);
        self.collect_events();
    }

    fn collect_events(&mut self) {
        for node in self.network.ids() {
            let events = self.network.take_events(node).into_iter();
            self.events.extend(events.map(|event| (node, event)));
        }
    }

    /// The number of messages sent, including the lost ones.
    pub(crate) fn messages(&self) -> u64 {
        self.messages.get()
    }

    pub(crate) fn node(&self, node: usize) -> &P {
        self.network.process(node_id(node)).expect("node is up")
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &P> {
        let nodes = self.network.nodes().values();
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
