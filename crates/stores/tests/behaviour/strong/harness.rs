//! The test cluster of the strong store. It checks the invariants after every step, and
//! [`World::assert_linearizable`] checks the history for linearizability.
#![allow(dead_code, reason = "each test binary uses a subset")]

use std::collections::{BTreeSet, VecDeque};

use consistency_linearizable::{KeyValue, Limits, Value, Verdict, check_linearizable, replay};
use quorum::QuorumSystem;
use stores::strong::invariants::{InvariantChecker, InvariantViolation, one_value_per_timestamp};
use stores::strong::{Answer, Config, Event, Message, Record, Store};
use transport::cluster::{Monitor, Node, Nodes};
use transport::network::Envelope;
use transport::{NodeId, Recover};

use crate::registers;
pub(crate) use crate::registers::{Generate, value};

pub(crate) type TestCluster = registers::TestCluster<Store, Invariants>;

#[derive(Default)]
pub(crate) struct Invariants {
    checker: InvariantChecker,
    /// The first invariant violation.
    violation: Option<InvariantViolation>,
}

impl Invariants {
    fn record(&mut self, verdict: Result<(), InvariantViolation>) {
        self.violation = self.violation.take().or(verdict.err());
    }
}

impl Monitor<Store> for Invariants {
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<Store>) {
        let store = nodes[&node].process().unwrap();
        let verdict = self.checker.observe(store);
        self.record(verdict);
        self.record(one_value_per_timestamp(nodes.values().filter_map(Node::process)));
    }

    fn emitted(&mut self, _: NodeId, event: &Event, nodes: &Nodes<Store>) {
        let recover = |node: &Node<Store>| {
            let records = node.disk().durable().to_vec();
            Store::recover(node.config(), records).unwrap()
        };
        let durable: Vec<Store> = nodes.values().map(recover).collect();
        let verdict = self.checker.acknowledge(event);
        self.record(verdict);
        let verdict = self.checker.acknowledged_is_durable(&durable);
        self.record(verdict);
    }

    fn crashed(&mut self, node: NodeId, _: &Nodes<Store>) {
        self.checker.forget(node);
    }
}

/// Predicates on messages in flight.
pub(crate) trait Packet {
    fn is_query(&self) -> bool;
    fn is_update(&self) -> bool;
    fn is_stored(&self) -> bool;
}

impl Packet for Envelope<Message> {
    fn is_query(&self) -> bool {
        matches!(self.message, Message::Query { .. })
    }

    fn is_update(&self) -> bool {
        matches!(self.message, Message::Update { .. } | Message::UpdateSince { .. })
    }

    fn is_stored(&self) -> bool {
        let Message::Reply { answer, .. } = &self.message else {
            return false;
        };
        *answer == Answer::Stored
    }
}

pub(crate) fn majority(n: u32) -> QuorumSystem<NodeId> {
    QuorumSystem::majority((0..n).map(NodeId)).unwrap()
}

impl TestCluster {
    pub(crate) fn new(n: u32) -> Self {
        Self::with(&majority(n), 0, |config| config)
    }

    pub(crate) fn with(
        quorums: &QuorumSystem<NodeId>,
        seed: u64,
        change: impl Fn(Config) -> Config,
    ) -> Self {
        let config = |id| change(Config::new(id, quorums.clone()).unwrap());
        Self::with_config(quorums.size() as u32, seed, config)
    }

    /// Nodes that have run before, and may lose their disks.
    pub(crate) fn with_old_disks(
        quorums: &QuorumSystem<NodeId>,
        seed: u64,
        change: impl Fn(Config) -> Config,
    ) -> Self {
        let config = |id| {
            let config = Config::new(id, quorums.clone()).unwrap();
            change(config.replaces_lost_disk(true))
        };
        let records = [Record::Incarnation { number: 1 }];
        Self::with_disks(quorums.size() as u32, seed, config, &records)
    }

    /// Restarts the node with an empty disk.
    pub(crate) fn lose_disk(&mut self, id: u32) {
        self.replace_disk(NodeId(id), []).unwrap();
        self.restart(id);
    }

    /// Whether the replica holds this value of the key "x".
    pub(crate) fn holds(&self, id: u32, text: &str) -> bool {
        let version = self.store(id).version(b"x");
        version.is_some_and(|version| version.value == value(text))
    }

    /// The nodes that hold this value of the key "x".
    pub(crate) fn holders(&self, text: &str) -> BTreeSet<u32> {
        let ids = 0..self.size();
        ids.filter(|&id| self.is_up(id) && self.holds(id, text)).collect()
    }

    /// Removes and returns the matching in-flight messages, so that a test can deliver them later.
    pub(crate) fn hold_where(
        &mut self,
        wanted: impl Fn(&Envelope<Message>) -> bool,
    ) -> VecDeque<Envelope<Message>> {
        let (held, rest) = std::mem::take(&mut self.wire).into_iter().partition(wanted);
        self.wire = rest;
        held
    }

    /// Delivers between these nodes only, until nothing is left between them.
    pub(crate) fn settle_among(&mut self, ids: &[u32]) {
        let among = |id: NodeId| ids.contains(&id.0);
        self.deliver_where(|packet| among(packet.source) && among(packet.target));
    }

    /// Checks that every invariant held, and that the history is linearizable.
    pub(crate) fn assert_linearizable(&self) {
        assert_eq!(self.monitor.checks.violation, None);

        let model = KeyValue::new(Value::Nil);
        let operations = self.monitor.recorder.operations();
        let mut budget = 3_000_000_u64;
        let mut should_continue = || {
            budget -= 1;
            budget > 0
        };
        match check_linearizable(&model, operations, &Limits::default(), &mut should_continue) {
            Verdict::Holds(witness) => replay(&model, operations, &witness).unwrap(),
            verdict => panic!("not linearizable: {verdict:?}"),
        }
    }

    /// Whether the history so far violates linearizability.
    pub(crate) fn is_violated(&self) -> bool {
        let model = KeyValue::new(Value::Nil);
        let operations = self.monitor.recorder.operations();
        let verdict = check_linearizable(&model, operations, &Limits::default(), &mut || true);
        matches!(verdict, Verdict::Violated(_))
    }
}
