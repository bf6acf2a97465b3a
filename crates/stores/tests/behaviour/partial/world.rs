//! The test cluster of the partial store. After every step it checks that versions only increase,
//! and that a timestamp has one value.

use std::collections::BTreeMap;

use stores::partial::{Config, Event, Message, Record, Store, Timestamp, Version};
use transport::cluster::{Monitor, Nodes};
use transport::{Bytes, Envelope, NodeId, Stored};

use crate::registers;
pub(crate) use crate::registers::{Draw, value};

pub(crate) type World = registers::World<Store, Promises>;

#[derive(Default)]
pub(crate) struct Promises {
    /// What each replica holds; crashes forget.
    held: BTreeMap<(NodeId, Bytes), Timestamp>,
    /// The checkpoints that became durable.
    pub(crate) checkpoints: BTreeMap<NodeId, usize>,
    /// Whether two values of one timestamp are no error: where somebody lies.
    pub(crate) allows_two_values: bool,
    /// Every version that left its writer, or was told to a client.
    settled: BTreeMap<(Bytes, Timestamp), Option<Bytes>>,
}

impl Promises {
    /// A timestamp has one value.
    fn settle(&mut self, key: &Bytes, version: &Version) {
        let name = (key.clone(), version.timestamp);
        let settled = self.settled.entry(name);
        let settled = settled.or_insert_with(|| version.value.clone());
        assert!(
            self.allows_two_values || *settled == version.value,
            "two values of {key:?}: {version:?}"
        );
    }
}

impl Monitor<Store> for Promises {
    /// Versions rise.
    fn stepped(&mut self, node: NodeId, nodes: &Nodes<Store>) {
        let store = nodes[&node].process().unwrap();
        assert!(store.operations_len() <= 1_024);
        for (key, version) in store.versions() {
            let held = self.held.entry((node, key.clone())).or_default();
            assert!(version.timestamp >= *held, "{node} went back on {key:?}");
            *held = version.timestamp;
        }
    }

    fn emitted(&mut self, _: NodeId, event: &Event, _: &Nodes<Store>) {
        if let Event::Read { key, version, .. } = event {
            self.settle(key, version);
        }
    }

    fn sent(&mut self, envelope: &Envelope<Message>, _: &Nodes<Store>) {
        if let Message::Write { key, version, .. } = &envelope.message {
            self.settle(key, version);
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

impl World {
    /// N replicas.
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
        Self::of(n, seed, config)
    }

    /// What the replica holds of the key "x".
    pub(crate) fn holds(&self, id: u32) -> Option<Bytes> {
        let version = self.store(id).version(b"x");
        version.and_then(|version| version.value.clone())
    }

    /// Delivers, in order, until only what the filter keeps is left.
    pub(crate) fn settle_but(&mut self, keep: impl Fn(&Envelope<Message>) -> bool) {
        self.deliver_where(|packet| !keep(packet));
    }
}
