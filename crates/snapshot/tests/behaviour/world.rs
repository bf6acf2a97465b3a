//! A [`Cluster`] with configurable message and disk delays.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use snapshot::bank::{Bank, Transfer, total};
use snapshot::{
    Clocked, Cloned, GlobalSnapshot, InvariantViolation, Journaled, NodeCut, Page, Paged,
    SnapshotConfig, SnapshotEvent, SnapshotRequest, Snapshotting, Stamped, Timed, Traced,
    TracedConfig, verify_channels, verify_cut,
};
use transport::cluster::{self, Cluster, ClusterError};
use transport::{Choose, Envelope, Input, NodeId, Process, Recover, RequestId, Seeded};

/// A process with all the evidence: clocks and journals.
pub(crate) type Watched<P> = Snapshotting<Journaled<Traced<P>>, Paged<Clocked<Cloned>>>;
pub(crate) type SnapshotOf<P> = GlobalSnapshot<Page<Timed<P>>, Stamped<<P as Process>::Message>>;
pub(crate) type Node = Watched<Bank>;
pub(crate) type Snapshot = SnapshotOf<Bank>;
pub(crate) type Config = SnapshotConfig<TracedConfig<u64>>;

pub(crate) fn names(nodes: u32) -> Vec<NodeId> {
    (0..nodes).map(NodeId).collect()
}

/// A full mesh of banks with 1,000 each.
pub(crate) fn mesh(nodes: u32) -> Vec<Config> {
    let config = |node| {
        let traced = TracedConfig::new(node, names(nodes), 1_000);
        SnapshotConfig::new(node, names(nodes), traced)
    };
    names(nodes).into_iter().map(config).collect()
}

/// The same, each with a channel to the next one only.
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

/// When the copies of a message sent now arrive: its link, the time, the message.
pub(crate) type Route<M> = Box<dyn FnMut((NodeId, NodeId), u64, &M) -> Vec<u64>>;

/// Each message takes up to `delay_max`, and none overtakes another of its link.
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

/// Each message takes its own time.
pub(crate) fn out_of_order<M>(seed: u64, delay_max: u64) -> Route<M> {
    let mut random = Seeded::new(seed);
    Box::new(move |_, now, _| vec![now + 1 + random.choose(delay_max)])
}

enum Happening<P: Process> {
    Arrival(Envelope<P::Message>),
    Request(P::Request),
    /// The oldest buffered record becomes durable.
    Sync,
    Wake,
    Crash,
    Restart,
}

pub(crate) struct World<P: Recover> {
    cluster: Cluster<P>,
    /// By time and order: the node, and what happens there.
    queue: BTreeMap<(u64, u64), (NodeId, Happening<P>)>,
    /// How many syncs of each node are in the queue.
    syncs: BTreeMap<NodeId, usize>,
    route: Route<P::Message>,
    next: u64,
    /// How long a sync takes.
    pub(crate) sync: u64,
    pub(crate) events: Vec<(NodeId, P::Event)>,
    pub(crate) messages: u64,
}

const fn name(node: usize) -> NodeId {
    NodeId(node as u32)
}

impl<P> World<P>
where
    P: Recover<Message: Clone, Record: Clone, Config: Clone>,
{
    pub(crate) fn new(configs: &[P::Config], route: Route<P::Message>) -> Self {
        let members = names(configs.len() as u32);
        let config = |node: NodeId| configs[node.0 as usize].clone();
        let mut cluster = Cluster::new(members.iter().copied(), config);
        cluster.sync_at_once(false);
        let mut world = Self {
            cluster: cluster.start().expect("valid configurations"),
            queue: BTreeMap::new(),
            syncs: BTreeMap::new(),
            route,
            next: 0,
            sync: 0,
            events: Vec::new(),
            messages: 0,
        };
        for node in members {
            world.schedule(node);
        }
        world
    }

    fn now(&self) -> u64 {
        self.cluster.now().as_nanos()
    }

    fn at(&mut self, at: u64, node: NodeId, happening: Happening<P>) {
        self.next += 1;
        self.queue.insert((at, self.next), (node, happening));
    }

    pub(crate) fn ask_at(&mut self, at: u64, node: usize, request: P::Request) {
        self.at(at, name(node), Happening::Request(request));
    }

    pub(crate) fn crash_at(&mut self, at: u64, node: usize, until: u64) {
        self.at(at, name(node), Happening::Crash);
        self.at(until, name(node), Happening::Restart);
    }

    /// Until nothing is left to happen, or `until`.
    pub(crate) fn run(&mut self, until: u64) {
        while let Some(entry) = self.queue.first_entry()
            && entry.key().0 <= until
        {
            let ((at, _), (node, happening)) = entry.remove_entry();
            let passed = at.saturating_sub(self.now());
            self.cluster.advance(Duration::from_nanos(passed));
            if matches!(happening, Happening::Wake) && !self.is_due(node) {
                continue;
            }
            match self.happen(node, happening) {
                // What reaches a node that is down is lost.
                Ok(()) | Err(ClusterError::Down { .. }) => self.schedule(node),
                Err(error) => panic!("{error}"),
            }
        }
    }

    fn is_due(&self, node: NodeId) -> bool {
        let deadline = self.cluster.nodes()[&node].deadline();
        deadline.is_some_and(|deadline| deadline <= self.cluster.now())
    }

    fn happen(&mut self, node: NodeId, happening: Happening<P>) -> Result<(), ClusterError> {
        match happening {
            Happening::Arrival(envelope) => {
                self.cluster.wire.push_back(envelope);
                self.cluster.deliver(0)
            }
            Happening::Request(request) => self.cluster.request(node, request),
            Happening::Sync => {
                *self.syncs.entry(node).or_default() -= 1;
                self.cluster.sync_first(node, 1)
            }
            Happening::Wake => self.cluster.step(node, Input::Wake),
            Happening::Crash => {
                self.queue.retain(|_, (at, it)| *at != node || !matches!(it, Happening::Sync));
                self.syncs.remove(&node);
                self.cluster.crash(node, 0)
            }
            Happening::Restart => self.cluster.restart(node),
        }
    }

    /// Schedules what follows from the node's last step.
    fn schedule(&mut self, node: NodeId) {
        let now = self.now();
        let events = self.cluster.take_events(node).into_iter();
        self.events.extend(events.map(|event| (node, event)));
        let state = &self.cluster.nodes()[&node];
        let (unsynced, deadline) = (state.disk().unsynced(), state.deadline());
        let syncs = self.syncs.insert(node, unsynced).unwrap_or_default();
        for _ in syncs..unsynced {
            self.at(now + self.sync, node, Happening::Sync);
        }
        for envelope in mem::take(&mut self.cluster.wire) {
            self.messages += 1;
            let link = (envelope.source, envelope.target);
            for at in (self.route)(link, now, &envelope.message) {
                self.at(at, envelope.target, Happening::Arrival(envelope.clone()));
            }
        }
        if let Some(deadline) = deadline {
            self.at(deadline.as_nanos().max(now), node, Happening::Wake);
        }
    }

    /// The node takes an input that the schedule does not have.
    pub(crate) fn step(&mut self, node: usize, input: Input<P>) {
        self.cluster.step(name(node), input).expect("up");
        self.schedule(name(node));
    }

    pub(crate) fn node(&self, node: usize) -> &P {
        self.cluster.process(name(node)).expect("up")
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = &P> {
        let nodes = self.cluster.nodes().values();
        nodes.filter_map(cluster::Node::process)
    }
}

/// The snapshots taken, in order, with their initiators.
pub(crate) fn taken<P>(world: &World<Watched<P>>) -> Vec<&SnapshotOf<P>>
where
    P: Recover<Message: Clone> + Clone,
{
    let taken = world.events.iter().filter_map(|(_, event)| match event {
        SnapshotEvent::Taken { snapshot, .. } => Some(&**snapshot),
        _ => None,
    });
    taken.collect()
}

/// Every rule of the verifier, for a snapshot of nodes that are all up.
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
    let names = names(u32::try_from(members.len()).expect("a small world"));
    verify_cut(&names, &clocks.collect())?;
    let mut cuts = BTreeMap::new();
    for (process, (&node, page)) in members.into_iter().zip(&snapshot.states) {
        let journal = process.journal();
        let entries = page.entries;
        cuts.insert(node, NodeCut { journal, entries });
    }
    verify_channels(&snapshot.channels, &cuts)
}

/// The money in a snapshot; every bank begins with 1,000.
pub(crate) fn money(snapshot: &Snapshot) -> u64 {
    let states = snapshot.states.iter();
    total(&GlobalSnapshot {
        id: snapshot.id,
        states: states.map(|(&node, page)| (node, page.state.clone())).collect(),
        channels: snapshot.channels.clone(),
    })
}

/// Every snapshot taken is right, whatever else happened.
pub(crate) fn verify_all(world: &World<Node>) {
    for snapshot in taken(world) {
        let nodes = world.nodes().map(Snapshotting::process);
        assert_eq!(verify(nodes, snapshot), Ok(()), "{}", snapshot.id);
        assert_eq!(money(snapshot), 1_000 * snapshot.states.len() as u64);
    }
}
