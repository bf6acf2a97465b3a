//! The test cluster of the register stores: a [`Cluster`] that records its clients' history.
//!
//! It checks that every request completes once, on the node that received it. Each store's monitor
//! checks its other guarantees.
#![allow(dead_code, reason = "each test binary uses a subset")]

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use consistency_linearizable::{KvInput, KvOutput, OperationId, ProcessId, Recorder, Value};
use stores::registers::{Event, OperationName, Record, Request, Timestamp, Version};
use transport::cluster::{Cluster, Monitor, Nodes};
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;
use transport::{Bytes, FinalEvent, Input, NodeId, Recover, RequestId, Stored};

/// Generators of random test input.
pub(crate) trait Generate: Choose {
    fn below(&mut self, n: usize) -> usize {
        self.choose(n as u64) as usize
    }

    /// A boundary value for a counter, which may be out of range.
    fn counter(&mut self) -> u64 {
        let last = Timestamp::COUNTER_MAX;
        [0, 1, 2, last - 1, last, last + 1, u64::MAX][self.below(7)]
    }

    /// A version that may be invalid.
    fn version(&mut self) -> Version {
        let timestamp =
            Timestamp { counter: self.counter(), node: NodeId([0, 1, 2, 7][self.below(4)]) };
        let value = [None, value("a"), value("b")][self.below(3)].clone();
        Version { timestamp, value }
    }

    /// An operation ID and a key, either of which may be invalid.
    fn operation_and_key(&mut self) -> (OperationName, Bytes) {
        let operation = OperationName { incarnation: self.counter(), number: self.counter() };
        let long = Bytes::from(vec![b'k'; 2_000]);
        (operation, ["x".into(), "y".into(), long][self.below(3)].clone())
    }
}

impl Generate for Seeded {}

/// The clients, and the store's monitor.
pub(crate) struct Clients<P> {
    /// Pending requests, each with the node that received it.
    pub(crate) open: BTreeMap<RequestId, (NodeId, OperationId)>,
    pub(crate) events: BTreeMap<RequestId, Event>,
    /// Events that do not complete a request.
    pub(crate) warnings: Vec<(NodeId, Event)>,
    pub(crate) recorder: Recorder<KvInput, KvOutput>,
    pub(crate) messages_sent: usize,
    pub(crate) checks: P,
}

impl<S, P> Monitor<S> for Clients<P>
where
    S: Recover<Request = Request, Event = Event, Record = Record>,
    P: Monitor<S>,
{
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<S>) {
        self.checks.stepped(node, nodes);
    }

    fn sent(&mut self, envelope: &Envelope<S::Message>, nodes: &Nodes<S>) {
        self.messages_sent += 1;
        self.checks.sent(envelope, nodes);
    }

    fn emitted(&mut self, node: NodeId, event: &Event, nodes: &Nodes<S>) {
        self.checks.emitted(node, event, nodes);
        let Some(request) = event.ends() else {
            self.warnings.push((node, event.clone()));
            return;
        };

        let (holder, operation) =
            self.open.remove(&request).expect("a request completes only once");
        assert_eq!(holder, node, "a request completes on the node that received it");
        match event {
            Event::Read { version, .. } => {
                let value = version.value.as_ref();
                let value = value.map_or(Value::Nil, |bytes| Value::from_bytes(bytes));
                let output = KvOutput::Value(value);
                self.recorder.ok(operation, output, 0).unwrap();
            }
            Event::Written { .. } => self.recorder.ok(operation, KvOutput::Done, 0).unwrap(),
            Event::Refused { .. } => self.recorder.fail(operation, 0).unwrap(),
            Event::Unknown { .. } => self.recorder.info(operation, 0).unwrap(),
            Event::DiskLost { .. } => unreachable!("this event completes no request"),
        }
        self.events.insert(request, event.clone());
    }

    fn synced(&mut self, node: NodeId, stored: &Stored<Record>) {
        self.checks.synced(node, stored);
    }

    fn crashed(&mut self, node: NodeId, nodes: &Nodes<S>) {
        self.checks.crashed(node, nodes);
        let recorder = &mut self.recorder;
        self.open.retain(|_, &mut (holder, operation)| {
            if holder == node {
                recorder.info(operation, 0).unwrap();
            }
            holder != node
        });
    }
}

pub(crate) fn value(text: &str) -> Option<Bytes> {
    Some(text.into())
}

pub(crate) fn version(counter: u64, node: u32, text: &[u8]) -> Version {
    let node = NodeId(node);
    Version { timestamp: Timestamp { counter, node }, value: Some(text.into()) }
}

/// A [`Cluster`] with convenience methods that take plain node numbers and panic on errors.
pub(crate) struct TestCluster<S: Recover, P>(Cluster<S, Clients<P>>);

impl<S: Recover, P> Deref for TestCluster<S, P> {
    type Target = Cluster<S, Clients<P>>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<S: Recover, P> DerefMut for TestCluster<S, P> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl<S, P> TestCluster<S, P>
where
    S: Recover<Request = Request, Event = Event, Record = Record>,
    P: Default + Monitor<S>,
{
    /// Starts the nodes `0..size`.
    pub(crate) fn with_config(
        size: u32,
        seed: u64,
        config: impl FnMut(NodeId) -> S::Config,
    ) -> Self {
        Self::with_disks(size, seed, config, &[])
    }

    /// Starts the nodes `0..size`, with these records on each disk.
    pub(crate) fn with_disks(
        size: u32,
        seed: u64,
        config: impl FnMut(NodeId) -> S::Config,
        records: &[Record],
    ) -> Self {
        let clients = Clients {
            open: BTreeMap::new(),
            events: BTreeMap::new(),
            warnings: Vec::new(),
            recorder: Recorder::new(),
            messages_sent: 0,
            checks: P::default(),
        };

        let cluster = Cluster::new((0..size).map(NodeId), config).with_seed(seed);
        let mut cluster = cluster.with_monitor(clients);
        for id in (0..size).filter(|_| !records.is_empty()) {
            cluster.replace_disk(NodeId(id), records.to_vec()).unwrap();
        }
        Self(cluster.start().unwrap())
    }

    pub(crate) fn size(&self) -> u32 {
        self.nodes().len() as u32
    }

    pub(crate) fn store(&self, id: u32) -> &S {
        self.process(NodeId(id)).unwrap()
    }

    pub(crate) fn is_up(&self, id: u32) -> bool {
        self.process(NodeId(id)).is_some()
    }

    pub(crate) fn restart(&mut self, id: u32) {
        self.0.restart(NodeId(id)).unwrap();
    }

    /// Crashes a node. Its disk keeps the durable records, and the first `keep` unsynced ones.
    pub(crate) fn crash(&mut self, id: u32, keep: usize) {
        self.0.crash(NodeId(id), keep).unwrap();
    }

    pub(crate) fn sync(&mut self, id: u32) {
        self.0.sync(NodeId(id)).unwrap();
    }

    pub(crate) fn read(&mut self, id: u32, key: &str) -> RequestId {
        let request = |request| Request::Read { id: request, key: key.into() };
        self.submit(id, KvInput::get(key), request)
    }

    pub(crate) fn write(&mut self, id: u32, key: &str, text: &str) -> RequestId {
        let request = |request| Request::Write { id: request, key: key.into(), value: value(text) };
        self.submit(id, KvInput::put(key, text), request)
    }

    pub(crate) fn delete(&mut self, id: u32, key: &str) -> RequestId {
        let request = |request| Request::Write { id: request, key: key.into(), value: None };
        self.submit(id, KvInput::delete(key), request)
    }

    fn submit(
        &mut self,
        id: u32,
        input: KvInput,
        request: impl FnOnce(RequestId) -> Request,
    ) -> RequestId {
        let clients = &mut self.monitor;
        let number = clients.recorder.operations().len() as u64;
        // Each request is a separate process in the history.
        let operation = clients.recorder.invoke(ProcessId(number), input, 0);
        let (request_id, node) = (RequestId(number), NodeId(id));
        clients.open.insert(request_id, (node, operation.unwrap()));
        self.request(node, request(request_id)).unwrap();
        request_id
    }

    pub(crate) fn deliver(&mut self, index: usize) {
        self.0.deliver(index).unwrap();
    }

    /// Delivers a forged message.
    pub(crate) fn inject(&mut self, from: u32, to: u32, message: S::Message) {
        let from = NodeId(from);
        let input = Input::Message { from, message };
        self.step(NodeId(to), input).unwrap();
    }

    /// Takes one random step at node 0: a client request, a clock advance, or a forged message.
    pub(crate) fn fuzz_step(&mut self, random: &mut Seeded, any: fn(&mut Seeded) -> S::Message) {
        match random.below(6) {
            0 => drop(self.read(0, "x")),
            1 => drop(self.write(0, "x", "w")),
            2 => self.advance_ms(1_000),
            _ => {
                let from = random.below(5) as u32;
                self.inject(from, 0, any(random));
            }
        }
    }

    /// Delivers all matching messages, including those sent as a result.
    pub(crate) fn deliver_where(&mut self, wanted: impl Fn(&Envelope<S::Message>) -> bool) {
        while let Some(index) = self.wire.iter().position(&wanted) {
            self.deliver(index);
        }
    }

    pub(crate) fn settle(&mut self) {
        self.deliver_all().unwrap();
    }

    /// Advances the clock and fires the due timers, without delivering messages.
    pub(crate) fn advance_ms(&mut self, millis: u64) {
        let end = self.now() + Duration::from_millis(millis);
        loop {
            let nodes = self.nodes().iter();
            let due = nodes.filter_map(|(&id, node)| Some((node.deadline()?, id)));
            let Some((_, id)) = due.min().filter(|&(at, _)| at <= end) else {
                break;
            };
            self.wake(id).unwrap();
        }

        let rest = end.since(self.now());
        self.advance(rest);
    }

    pub(crate) fn event(&self, request: RequestId) -> &Event {
        self.monitor.events.get(&request).expect("the request has completed")
    }

    pub(crate) fn is_pending(&self, request: RequestId) -> bool {
        self.monitor.open.contains_key(&request)
    }

    pub(crate) fn is_written(&self, request: RequestId) -> bool {
        matches!(self.monitor.events.get(&request), Some(Event::Written { .. }))
    }

    /// The version that a completed read returned.
    pub(crate) fn read_result(&self, request: RequestId) -> Version {
        match self.event(request) {
            Event::Read { version, .. } => version.clone(),
            other => panic!("not a read value: {other:?}"),
        }
    }
}
