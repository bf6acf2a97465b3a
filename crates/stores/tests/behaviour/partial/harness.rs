//! The test cluster of the partial store. After every step it checks that versions only increase,
//! and that a timestamp has one value.

use std::collections::BTreeMap;

use stores::partial::{Config, Event, Message, Record, Store, Timestamp, Version};
use transport::cluster::{Monitor, Nodes};
use transport::network::Envelope;
use transport::{Bytes, NodeId, Stored};

use crate::registers;
pub(crate) use crate::registers::{Generate, value};

pub(crate) type TestCluster = registers::TestCluster<Store, Invariants>;

#[derive(Default)]
pub(crate) struct Invariants {
    /// The last observed timestamp of each key at each replica. Cleared when the replica crashes.
    held: BTreeMap<(NodeId, Bytes), Timestamp>,
    /// The checkpoints that became durable.
    pub(crate) checkpoints: BTreeMap<NodeId, usize>,
    /// Whether to allow two values for one timestamp, for tests that forge messages.
    pub(crate) allows_two_values: bool,
    /// Every version that was sent to a peer or returned to a client.
    exposed: BTreeMap<(Bytes, Timestamp), Option<Bytes>>,
}

impl Invariants {
    /// Asserts that the version's timestamp has only one value.
    fn check_unique_value(&mut self, key: &Bytes, version: &Version) {
        let name = (key.clone(), version.timestamp);
        let exposed = self.exposed.entry(name);
        let exposed = exposed.or_insert_with(|| version.value.clone());
        assert!(
            self.allows_two_values || *exposed == version.value,
            "two values of {key:?}: {version:?}"
        );
    }
}

impl Monitor<Store> for Invariants {
    /// Checks that versions only increase.
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<Store>) {
        let store = nodes[&node].process().unwrap();
        assert!(store.operations_len() <= 1_024);
        for (key, version) in store.versions() {
            let held = self.held.entry((node, key.clone())).or_default();
            assert!(version.timestamp >= *held, "the version of {key:?} regressed at {node}");
            *held = version.timestamp;
        }
    }

    fn emitted(&mut self, _: NodeId, event: &Event, _: &Nodes<Store>) {
        if let Event::Read { key, version, .. } = event {
            self.check_unique_value(key, version);
        }
    }

    fn sent(&mut self, envelope: &Envelope<Message>, _: &Nodes<Store>) {
        if let Message::Write { key, version, .. } = &envelope.message {
            self.check_unique_value(key, version);
        }
    }

    fn synced(&mut self, node: NodeId, stored: &Stored<Record>) {
        if matches!(stored.record, Record::Checkpoint { .. }) {
            *self.checkpoints.entry(node).or_default() += 1;
        }
    }

    fn crashed(&mut self, node: NodeId, _: &Nodes<Store>) {
        self.held.retain(|(holder, _), _| *holder != node);
    }
}

pub(crate) const fn is_write(packet: &Envelope<Message>) -> bool {
    matches!(packet.message, Message::Write { .. })
}

impl TestCluster {
    /// A cluster with these values of N, R and W.
    pub(crate) fn new(n: u32, read: usize, write: usize) -> Self {
        Self::with(n, read, write, 0, |config| config)
    }

    pub(crate) fn with(
        n: u32,
        read: usize,
        write: usize,
        seed: u64,
        change: impl Fn(Config) -> Config,
    ) -> Self {
        let members = (0..n).map(NodeId);
        let config = |id| change(Config::new(id, members.clone(), read, write).unwrap());
        Self::with_config(n, seed, config)
    }

    /// The replica's value of the key "x".
    pub(crate) fn value_at(&self, id: u32) -> Option<Bytes> {
        let version = self.store(id).version(b"x");
        version.and_then(|version| version.value.clone())
    }

    /// Delivers all messages in order, except those that match `keep`.
    pub(crate) fn deliver_except(&mut self, keep: impl Fn(&Envelope<Message>) -> bool) {
        self.deliver_where(|packet| !keep(packet));
    }
}
