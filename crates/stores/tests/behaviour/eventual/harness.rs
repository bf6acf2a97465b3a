//! The test cluster: clients and invariants on a faulty [`Network`].
//!
//! After every step it checks the store's invariants, and that no request completes twice. After
//! every crash it checks that acknowledged writes are durable.
#![allow(dead_code, reason = "each test binary uses a subset")]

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
use transport::network::Envelope;
use transport::{FinalEvent, Input, NodeId, Recover, RequestId};

/// Tracks client requests, checks the invariants, and counts messages.
#[derive(Default)]
pub(crate) struct Observer {
    /// Pending requests, each with the node that received it.
    pub(crate) open: BTreeMap<RequestId, (NodeId, Request)>,
    responses: BTreeMap<RequestId, Event>,
    /// Events that do not complete a request.
    pub(crate) warnings: Vec<(NodeId, Event)>,
    checker: InvariantChecker,
    /// The number of messages sent, by kind.
    pub(crate) versions_sent: u64,
    pub(crate) compares_sent: u64,
    pub(crate) purges_sent: u64,
    /// The total number of keys in the versions messages.
    pub(crate) items_sent: usize,
    /// The largest number of parts, and of keys, in a single message.
    pub(crate) parts_max: usize,
    pub(crate) items_max: usize,
}

impl Observer {
    /// Checks that no acknowledged write would be lost if every node crashed now.
    fn check_disks(&mut self, nodes: &Nodes<EventualStore>) {
        let recover = |node: &Node<EventualStore>| {
            let records = node.disk().durable().to_vec();
            EventualStore::recover(node.config(), records).unwrap()
        };
        let recovered: Vec<EventualStore> = nodes.values().map(recover).collect();
        self.checker.acknowledged_is_durable(&recovered).unwrap();
    }
}

impl Monitor<EventualStore> for Observer {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<EventualStore>) {
        let store = nodes[&node].process().unwrap();
        self.checker.observe(store).unwrap();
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
            _ => {}
        }
    }

    fn emitted(&mut self, node: NodeId, event: &Event, _: &Nodes<EventualStore>) {
        let Some(request) = event.ends() else {
            self.warnings.push((node, event.clone()));
            return;
        };
        let (holder, original) = self.open.remove(&request).expect("a request completes only once");
        assert_eq!(holder, node, "a request completes on the node that received it");
        self.checker.on_response(&original, event);
        self.responses.insert(request, event.clone());
    }

    fn crashed(&mut self, node: NodeId, nodes: &Nodes<EventualStore>) {
        self.checker.forget(node);
        self.open.retain(|_, (holder, _)| *holder != node);
        self.check_disks(nodes);
    }
}

pub(crate) struct TestCluster {
    network: Network<EventualStore, Observer>,
    requests: u64,
}

impl Deref for TestCluster {
    type Target = Network<EventualStore, Observer>;

    fn deref(&self) -> &Self::Target {
        &self.network
    }
}

impl DerefMut for TestCluster {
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
pub(crate) fn context_for(key: &str, clock: &VectorClock) -> CausalContext {
    CausalContext::new(key.into(), clock.clone())
}

/// A checkpoint for a cluster of `count` nodes, with keys that only other nodes have written.
pub(crate) fn checkpoint(count: u32, learned: Vec<KeyVersions>) -> Record {
    let members = (0..count).map(NodeId).collect();
    let written = vec![];
    Record::Checkpoint { members, written, learned }
}

pub(crate) fn values(versions: &Versions) -> Vec<String> {
    let text = |value: &transport::Bytes| String::from_utf8(value.to_vec()).unwrap();
    versions.values().map(text).collect()
}

impl TestCluster {
    pub(crate) fn new(count: u32, seed: u64) -> Self {
        Self::with(count, seed, |config| config)
    }

    /// Nodes numbered from 0, all started, with this change to their configurations.
    pub(crate) fn with(count: u32, seed: u64, change: impl Fn(Config) -> Config) -> Self {
        let cluster = Cluster::new((0..count).map(NodeId), |id| change(config(id.0, count)));
        let network = Network::start(cluster.with_monitor(Observer::default()), seed);
        Self { network, requests: 0 }
    }

    pub(crate) fn store(&self, id: u32) -> &EventualStore {
        self.process(NodeId(id)).unwrap()
    }

    pub(crate) fn disk_len(&self, id: u32) -> usize {
        let disk = self.nodes()[&NodeId(id)].disk();
        disk.durable().len() + disk.unsynced()
    }

    /// The values of a key at a node, read directly from its state.
    pub(crate) fn values_at(&self, id: u32, key: &str) -> Vec<String> {
        self.store(id).versions(key.as_bytes()).map_or(vec![], values)
    }

    pub(crate) fn responses(&self) -> &BTreeMap<RequestId, Event> {
        &self.monitor.responses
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

    /// Submits a request without waiting. Its response will appear in `responses`.
    pub(crate) fn submit(
        &mut self,
        node: NodeId,
        make: impl FnOnce(RequestId) -> Request,
    ) -> RequestId {
        self.requests += 1;
        let id = RequestId(self.requests);
        let request = make(id);
        self.monitor.checker.on_request(&request);
        self.monitor.open.insert(id, (node, request.clone()));
        self.act(|cluster| cluster.request(node, request));
        id
    }

    /// Submits a request, and runs until it completes.
    pub(crate) fn call(&mut self, node: u32, make: impl FnOnce(RequestId) -> Request) -> Event {
        let id = self.submit(NodeId(node), make);
        self.run_until(|cluster| cluster.responses().contains_key(&id));
        self.responses()[&id].clone()
    }

    pub(crate) fn get(&mut self, node: u32, key: &str) -> Versions {
        let key = key.into();
        expect_done(self.call(node, |id| Request::Get { id, key }))
    }

    pub(crate) fn put(
        &mut self,
        node: u32,
        key: &str,
        value: &str,
        context: &VectorClock,
    ) -> Versions {
        expect_done(self.call(node, put(key, value, context)))
    }

    pub(crate) fn delete(&mut self, node: u32, key: &str, context: &VectorClock) -> Versions {
        let (key, context) = (key.into(), context_for(key, context));
        expect_done(self.call(node, |id| Request::Delete { id, key, context }))
    }

    pub(crate) fn expect_rejection(
        &mut self,
        node: u32,
        make: impl FnOnce(RequestId) -> Request,
    ) -> Refusal {
        match self.call(node, make) {
            Event::Refused { refusal, .. } => refusal,
            other => panic!("not rejected: {other:?}"),
        }
    }

    pub(crate) fn run_until(&mut self, holds: impl Fn(&Self) -> bool) {
        self.run_while(Duration::from_secs(60), |cluster| !holds(cluster));
        assert!(holds(self), "the condition did not hold within a minute");
    }

    /// Runs while the condition holds, for at most `duration`.
    pub(crate) fn run_while(&mut self, duration: Duration, condition: impl Fn(&Self) -> bool) {
        let end = self.now() + duration;
        while condition(self) && self.execute_next(end) {}
    }
}

fn expect_done(event: Event) -> Versions {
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
    let (key, value, context) = (key.into(), value.into(), context_for(key, context));
    move |id| Request::Put { id, key, value, context }
}
