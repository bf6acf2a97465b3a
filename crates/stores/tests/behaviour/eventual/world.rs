//! The test cluster: clients and invariants on a faulty [`Network`].
//!
//! After every step it checks the store's invariants, and that no request completes twice. After
//! every crash it checks that acknowledged writes are durable.
#![allow(dead_code, reason = "each test program uses its own part")]

use std::collections::BTreeMap;
use std::mem;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use clocks::VectorClock;
use stores::eventual::invariants::{InvariantChecker, converged};
use stores::eventual::{
    CausalContext, Config, Event, EventualStore, KeyVersions, Message, Record, Refusal, Request,
    Versions,
};
use testkit::network::Network;
use transport::cluster::{Cluster, Monitor, Node, Nodes};
use transport::{Ends, Envelope, Input, NodeId, Recover, RequestId};

/// The clients, the invariants, and what was sent.
#[derive(Default)]
pub(crate) struct Watch {
    /// Requests without an answer, with the node that holds each.
    pub(crate) open: BTreeMap<RequestId, (NodeId, Request)>,
    answers: BTreeMap<RequestId, Event>,
    /// The events that end no request.
    pub(crate) reports: Vec<(NodeId, Event)>,
    ledger: InvariantChecker,
    /// Every message ever released, by kind.
    pub(crate) versions_sent: u64,
    pub(crate) compares_sent: u64,
    pub(crate) purges_sent: u64,
    /// The keys in them.
    pub(crate) items_sent: usize,
    /// The most parts, keys and versions one message had.
    pub(crate) parts_max: usize,
    pub(crate) items_max: usize,
}

impl Watch {
    /// If every node crashed now, nothing acknowledged would be lost.
    fn check_disks(&mut self, nodes: &Nodes<EventualStore>) {
        let recover = |node: &Node<EventualStore>| {
            let records = node.disk().durable().to_vec();
            EventualStore::recover(node.config(), records).unwrap()
        };
        let recovered: Vec<EventualStore> = nodes.values().map(recover).collect();
        self.ledger.acknowledged_is_durable(&recovered).unwrap();
    }
}

impl Monitor<EventualStore> for Watch {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<EventualStore>) {
        let store = nodes[&node].process().unwrap();
        self.ledger.observe(store).unwrap();
    }

    fn sent(&mut self, envelope: &Envelope<Message>, _: &Nodes<EventualStore>) {
        match &envelope.message {
            Message::Versions { items, .. } | Message::VersionsSince { items, .. } => {
                self.versions_sent += 1;
                self.items_sent += items.len();
                self.items_max = self.items_max.max(items.len());
            }
            Message::Compare { parts } => {
                self.compares_sent += 1;
                self.parts_max = self.parts_max.max(parts.len());
            }
            Message::Purge { .. } | Message::PurgeHeld { .. } | Message::PurgeEnd { .. } => {
                self.purges_sent += 1;
            }
        }
    }

    fn emitted(&mut self, node: NodeId, event: &Event, _: &Nodes<EventualStore>) {
        let Some(request) = event.ends() else {
            self.reports.push((node, event.clone()));
            return;
        };
        let (holder, asked) = self.open.remove(&request).expect("it ends once");
        assert_eq!(holder, node, "where it was asked");
        self.ledger.answered(&asked, event);
        self.answers.insert(request, event.clone());
    }

    fn crashed(&mut self, node: NodeId, nodes: &Nodes<EventualStore>) {
        self.ledger.forget(node);
        self.open.retain(|_, (holder, _)| *holder != node);
        self.check_disks(nodes);
    }
}

pub(crate) struct World {
    network: Network<EventualStore, Watch>,
    requests: u64,
}

impl Deref for World {
    type Target = Network<EventualStore, Watch>;

    fn deref(&self) -> &Self::Target {
        &self.network
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.network
    }
}

pub(crate) fn config(id: u32, count: u32) -> Config {
    Config::new(NodeId(id), (0..count).map(NodeId))
        .unwrap()
        .exchange_interval(Duration::from_millis(100))
        .unwrap()
}

pub(crate) fn empty() -> VectorClock {
    VectorClock::default()
}

pub(crate) fn context(counters: &[u64]) -> VectorClock {
    VectorClock::from_counters(counters).unwrap()
}

/// A context for this key.
pub(crate) fn of(key: &str, clock: &VectorClock) -> CausalContext {
    CausalContext::new(key.into(), clock.clone())
}

/// The checkpoint of a node of `count` that knows these keys, all from others.
pub(crate) fn checkpoint(count: u32, learned: Vec<KeyVersions>) -> Record {
    let members = (0..count).map(NodeId).collect();
    let written = vec![];
    Record::Checkpoint { members, written, learned }
}

pub(crate) fn values(versions: &Versions) -> Vec<String> {
    let text = |value: &transport::Bytes| String::from_utf8(value.to_vec()).unwrap();
    versions.values().map(text).collect()
}

impl World {
    pub(crate) fn new(count: u32, seed: u64) -> Self {
        Self::with(count, seed, |config| config)
    }

    /// Nodes numbered from 0, all started, with this change to their configurations.
    pub(crate) fn with(count: u32, seed: u64, change: impl Fn(Config) -> Config) -> Self {
        let cluster = Cluster::new((0..count).map(NodeId), |id| change(config(id.0, count)));
        let network = Network::start(cluster.with_monitor(Watch::default()), seed);
        Self { network, requests: 0 }
    }

    pub(crate) fn store(&self, id: u32) -> &EventualStore {
        self.process(NodeId(id)).unwrap()
    }

    pub(crate) fn disk_len(&self, id: u32) -> usize {
        let disk = self.nodes()[&NodeId(id)].disk();
        disk.durable().len() + disk.unsynced()
    }

    /// The values of a key at a node, without asking.
    pub(crate) fn shown(&self, id: u32, key: &str) -> Vec<String> {
        self.store(id).versions(key.as_bytes()).map_or(vec![], values)
    }

    pub(crate) fn answers(&self) -> &BTreeMap<RequestId, Event> {
        &self.monitor.answers
    }

    pub(crate) fn check_disks(&mut self) {
        let mut monitor = mem::take(&mut self.monitor);
        monitor.check_disks(self.nodes());
        self.monitor = monitor;
    }

    pub(crate) fn isolate(&mut self, id: u32) {
        self.partition(&[NodeId(id)]);
    }

    pub(crate) fn converged(&self) -> bool {
        converged(self.nodes().values().filter_map(Node::process)).is_ok()
    }

    pub(crate) fn step(&mut self, id: NodeId, input: Input<EventualStore>) {
        self.act(|cluster| cluster.step(id, input));
    }

    /// Asks a node; the answer will be found in `answers`.
    pub(crate) fn ask(
        &mut self,
        node: NodeId,
        make: impl FnOnce(RequestId) -> Request,
    ) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        let request = make(id);
        self.monitor.ledger.asked(&request);
        self.monitor.open.insert(id, (node, request.clone()));
        self.act(|cluster| cluster.request(node, request));
        id
    }

    /// Asks a node and runs until it answers.
    pub(crate) fn answer(&mut self, node: u32, make: impl FnOnce(RequestId) -> Request) -> Event {
        let id = self.ask(NodeId(node), make);
        self.run_until(|world| world.answers().contains_key(&id));
        self.answers()[&id].clone()
    }

    pub(crate) fn get(&mut self, node: u32, key: &str) -> Versions {
        let key = key.into();
        done(self.answer(node, |id| Request::Get { id, key }))
    }

    pub(crate) fn put(
        &mut self,
        node: u32,
        key: &str,
        value: &str,
        context: &VectorClock,
    ) -> Versions {
        done(self.answer(node, put(key, value, context)))
    }

    pub(crate) fn delete(&mut self, node: u32, key: &str, context: &VectorClock) -> Versions {
        let (key, context) = (key.into(), of(key, context));
        done(self.answer(node, |id| Request::Delete { id, key, context }))
    }

    pub(crate) fn refused(
        &mut self,
        node: u32,
        make: impl FnOnce(RequestId) -> Request,
    ) -> Refusal {
        match self.answer(node, make) {
            Event::Refused { refusal, .. } => refusal,
            other => panic!("not refused: {other:?}"),
        }
    }

    pub(crate) fn run_until(&mut self, holds: impl Fn(&Self) -> bool) {
        self.run_while(Duration::from_secs(60), |world| !holds(world));
        assert!(holds(self), "not within a minute");
    }

    /// Runs while the condition holds, for at most `duration`.
    pub(crate) fn run_while(&mut self, duration: Duration, condition: impl Fn(&Self) -> bool) {
        let end = self.now() + duration;
        while condition(self) && self.execute_next(end) {}
    }
}

fn done(event: Event) -> Versions {
    match event {
        Event::Done { reply, .. } => reply.versions().clone(),
        other => panic!("not done: {other:?}"),
    }
}

pub(crate) fn put(
    key: &str,
    value: &str,
    context: &VectorClock,
) -> impl FnOnce(RequestId) -> Request {
    let (key, value, context) = (key.into(), value.into(), of(key, context));
    move |id| Request::Put { id, key, value, context }
}
