//! The test cluster: `transport`'s [`Cluster`] with nodes 0 to n - 1 and helpers for Paxos.
//! [`Observer`] checks every step.
#![allow(dead_code, reason = "each test binary uses a subset of the helpers")]

pub(crate) mod clients;
pub(crate) mod observer;

use std::ops::{Deref, DerefMut, Range};
use std::time::Duration;

use paxos_core::invariants::decided_is_durable;
use paxos_core::{Ballot, Config, Event, Message, Paxos, Proposal, Record, Request};
use quorum::QuorumSystem;
use transport::cluster::{Cluster, Monitor};
use transport::founding::{self, Membership, Stage};
use transport::{Input, NodeId, Recover, RequestId, Stored, Token};

use clients::Outcome;
use observer::Observer;

pub(crate) type Node = Paxos<u64>;

pub(crate) struct Net(Cluster<Node, Observer>);

impl Deref for Net {
    type Target = Cluster<Node, Observer>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Net {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

pub(crate) fn ballot(round: u64, node: u32) -> Ballot {
    let node = NodeId(node);
    Ballot { round, node }
}

pub(crate) fn proposal(round: u64, node: u32, value: u64) -> Proposal<u64> {
    let ballot = ballot(round, node);
    Proposal { ballot, value }
}

pub(crate) fn majority(n: u32) -> QuorumSystem<NodeId> {
    QuorumSystem::majority((0..n).map(NodeId)).unwrap()
}

/// The record of a stage in the founding of three nodes.
pub(crate) fn founding_record<V>(stage: Stage) -> Record<V> {
    let quorums = majority(3);
    let membership = Membership::new(quorums.members().copied(), quorums.fingerprint());
    Record::Founding(founding::Record { stage, membership })
}

// Construction.
impl Net {
    /// Creates `n` nodes with IDs 0 to `n - 1`.
    pub(crate) fn new(n: u32) -> Self {
        Self::seeded(majority(n), 1, |config| config)
    }

    pub(crate) fn seeded(
        quorums: QuorumSystem<NodeId>,
        seed: u64,
        configure: impl Fn(Config) -> Config,
    ) -> Self {
        let config = |id| configure(Config::new(id, quorums.clone()).unwrap());
        let cluster = Cluster::new(quorums.members().copied(), config).with_seed(seed);
        let cluster = cluster.with_monitor(Observer::new(quorums));
        Self(cluster.start().unwrap())
    }
}

// Storage loss.
impl Net {
    /// Creates nodes that can rejoin after storage loss. Each starts with a promise in its log,
    /// because an empty log would count as lost.
    pub(crate) fn with_rejoin(
        quorums: QuorumSystem<NodeId>,
        seed: u64,
        configure: impl Fn(Config) -> Config,
        initial_promise: impl Fn(u32) -> Ballot,
    ) -> Self {
        let mut net =
            Self::seeded(quorums, seed, |config| configure(config).replaces_lost_disk(true));

        for id in net.ids() {
            let (node, record) = (NodeId(id), Record::Promised(initial_promise(id)));
            net.replace_disk(node, [record.clone()]).unwrap();
            let token = Token(1);
            net.monitor.synced(node, &Stored { token, record });
        }

        net.wire.clear();
        net.ids().for_each(|id| net.restart(id));
        net
    }

    /// Crashes the node and erases its disk.
    pub(crate) fn lose_disk(&mut self, id: u32) {
        self.0.replace_disk(NodeId(id), []).unwrap();
        self.take_events(NodeId(id));
        self.monitor.lose_disk(NodeId(id));
    }
}

// Inspection.
impl Net {
    pub(crate) fn ids(&self) -> Range<u32> {
        0..self.nodes().len() as u32
    }

    pub(crate) fn node(&self, id: u32) -> &Node {
        self.process(NodeId(id)).expect("node is down")
    }

    pub(crate) fn is_up(&self, id: u32) -> bool {
        self.process(NodeId(id)).is_some()
    }

    /// The events of the node since its last start.
    pub(crate) fn events(&self, id: u32) -> &[Event<u64>] {
        self.0.events(NodeId(id))
    }

    pub(crate) fn outcome(&self, id: RequestId) -> Option<Outcome> {
        self.monitor.clients.outcome(id)
    }

    /// The value that a write quorum has durably accepted in one ballot.
    pub(crate) fn chosen(&self) -> Option<u64> {
        self.monitor.chosen
    }

    /// Checks that no rejected value was accepted, and that the decision is durable.
    pub(crate) fn check_final_state(&self) {
        let offered = self.monitor.offered();
        for value in self.monitor.clients.refused() {
            assert!(!offered.contains(&value), "rejected value {value} reached an acceptor");
        }

        let recovered = self.nodes().values().map(|node| {
            let records = node.disk().durable().to_vec();
            Paxos::recover(node.config(), records).unwrap()
        });
        let recovered: Vec<Node> = recovered.collect();
        if let Some(value) = self.monitor.checker.decided() {
            assert_eq!(Some(*value), self.chosen());
            decided_is_durable(value, &recovered).unwrap();
        }
    }
}

// Time.
impl Net {
    /// Advances time to this node's deadline, and wakes only this node.
    pub(crate) fn time_out(&mut self, id: u32) {
        self.0.wake(NodeId(id)).unwrap();
    }

    /// Advances time to the next deadline, and wakes every node that is due.
    pub(crate) fn tick(&mut self) {
        self.0.tick().unwrap();
    }

    /// Runs the cluster for `millis` milliseconds with instant message delivery.
    pub(crate) fn run_ms(&mut self, millis: u64) {
        self.0.run(Duration::from_millis(millis)).unwrap();
    }
}

// The network.
impl Net {
    /// Delivers the in-flight message with this index, unless its link is cut.
    pub(crate) fn deliver(&mut self, index: usize) {
        self.0.deliver(index).unwrap();
    }

    /// Delivers messages in order until none is in flight, without firing timers.
    pub(crate) fn deliver_all(&mut self) {
        self.0.deliver_all().unwrap();
    }

    /// Delivers all in-flight messages on the link from `from` to `to`.
    pub(crate) fn deliver_link(&mut self, from: u32, to: u32) {
        for message in self.take(from, to) {
            let from = NodeId(from);
            self.step(to, Input::Message { from, message });
        }
    }

    /// Removes and returns all in-flight messages on the link from `from` to `to`.
    pub(crate) fn take(&mut self, from: u32, to: u32) -> Vec<Message<u64>> {
        self.0.take(NodeId(from), NodeId(to))
    }

    /// Injects a message, and returns the responses addressed to its sender.
    pub(crate) fn inject(
        &mut self,
        to: u32,
        from: u32,
        message: Message<u64>,
    ) -> Vec<Message<u64>> {
        self.0.inject(NodeId(to), NodeId(from), message).unwrap()
    }

    /// Cuts one direction of a link, so that its messages are dropped.
    pub(crate) fn cut_one_way(&mut self, from: u32, to: u32) {
        self.0.cut_one_way(NodeId(from), NodeId(to));
    }

    /// Cuts every link between this node and the others.
    pub(crate) fn isolate(&mut self, id: u32) {
        self.0.partition(&[NodeId(id)]);
    }
}

// Disks and crashes.
impl Net {
    pub(crate) fn sync(&mut self, id: u32) {
        self.0.sync(NodeId(id)).unwrap();
    }

    /// Makes the first `count` unsynced records durable.
    pub(crate) fn sync_first(&mut self, id: u32, count: usize) {
        self.0.sync_first(NodeId(id), count).unwrap();
    }

    /// Crashes the node. The first `keep` unsynced records survive.
    pub(crate) fn crash(&mut self, id: u32, keep: usize) {
        self.0.crash(NodeId(id), keep).unwrap();
        self.take_events(NodeId(id));
    }

    /// Restarts the node from its durable records.
    pub(crate) fn restart(&mut self, id: u32) {
        self.0.restart(NodeId(id)).unwrap();
    }
}

// Requests, and any other input.
impl Net {
    pub(crate) fn propose(&mut self, id: u32) -> RequestId {
        let request = self.register(id, false);
        let value = request.0;
        self.monitor.checker.propose(value);
        let propose = Request::Propose { id: request, value };
        self.0.request(NodeId(id), propose).unwrap();
        request
    }

    pub(crate) fn learn(&mut self, id: u32) -> RequestId {
        let request = self.register(id, true);
        let learn = Request::Learn { id: request };
        self.0.request(NodeId(id), learn).unwrap();
        request
    }

    fn register(&mut self, id: u32, is_learn: bool) -> RequestId {
        let was_chosen = self.chosen().is_some();
        self.monitor.clients.register(NodeId(id), is_learn, was_chosen)
    }

    pub(crate) fn step(&mut self, id: u32, input: Input<Node>) {
        self.0.step(NodeId(id), input).unwrap();
    }
}
