//! Catch-up over a slow link without loss: a rejoin or a repair must not flood its own link.
//!
//! With `--nocapture`, each case prints its time and traffic.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorum::QuorumSystem;
use serde::Serialize;
use stores::eventual::{self, EventualStore, KeyVersions, Versions};
use stores::strong::{self, Standing, Store, Timestamp, Version};
use transport::cluster::Cluster;
use transport::codec::{Bincode, Codec};
use transport::network::Envelope;
use transport::{Bytes, Input, NodeId, Recover};

const SLOW: NodeId = NodeId(0);
const TICK: Duration = Duration::from_millis(10);
/// The bytes per tick at 1 Mbit/s.
const MBIT_BYTES: usize = 1_250;
const STATE_BYTES: usize = 10_000_000;

/// How the peers share the link into the slow node. Its queues have no limit.
#[derive(Clone, Copy, Debug)]
enum Sharing {
    /// One queue for all peers.
    InOrder,
    /// An equal rate for each peer that is sending, as with TCP.
    Fair,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    nodes: u32,
    mbit: usize,
    sharing: Sharing,
    value_bytes: usize,
}

/// The traffic into the slow node, and the capacity of the link in the time taken, both in copies
/// of the state.
struct Cost {
    sent: f64,
    time: f64,
}

impl Case {
    fn all() -> impl Iterator<Item = Self> {
        let sizes = [
            (2, 1, 50_000),
            (3, 1, 1_000),
            (3, 10, 500_000),
            (9, 4, 50_000),
            (30, 1, 50_000),
            (30, 100, 50_000),
        ];
        sizes.into_iter().flat_map(|(nodes, mbit, value_bytes)| {
            [Sharing::InOrder, Sharing::Fair].map(|sharing| Self {
                nodes,
                mbit,
                sharing,
                value_bytes,
            })
        })
    }

    fn members(self) -> impl Iterator<Item = NodeId> {
        (0..self.nodes).map(NodeId)
    }

    fn items(self) -> impl ExactSizeIterator<Item = (Bytes, Bytes)> {
        let value = Bytes::from(vec![7; self.value_bytes]);
        (0..STATE_BYTES / self.value_bytes).map(move |key| (key.to_string().into(), value.clone()))
    }

    /// Starts the slow node with `own` and the others with `records`, and runs until it has
    /// caught up, or the link could have carried 100 copies.
    fn catch_up<P: Recover<Message: Serialize, Record: Clone>>(
        self,
        config: impl Fn(NodeId) -> P::Config,
        own: Option<P::Record>,
        records: &[P::Record],
        has_caught_up: impl Fn(&P) -> bool,
    ) -> Cost {
        let mut cluster = Cluster::<P>::new(self.members(), config);
        cluster.replace_disk(SLOW, own).unwrap();
        for peer in self.members().skip(1) {
            cluster.replace_disk(peer, records.iter().cloned()).unwrap();
        }
        let mut cluster = cluster.start().unwrap();
        let mut link = Link { sharing: self.sharing, queues: BTreeMap::new(), sent_bytes: 0 };

        let mut capacity = 0;
        while !has_caught_up(cluster.running(SLOW).unwrap()) && capacity < 100 * STATE_BYTES {
            cluster.advance(TICK);
            capacity += self.mbit * MBIT_BYTES;
            for Envelope { source, message, .. } in link.transmit(self.mbit * MBIT_BYTES) {
                cluster.step(SLOW, Input::Message { from: source, message }).unwrap();
            }
            for node in self.members() {
                if cluster.nodes()[&node].deadline().is_some_and(|due| due <= cluster.now()) {
                    cluster.wake(node).unwrap();
                }
            }

            // All other links are instantaneous.
            while let Some(next) = cluster.wire.front() {
                match next.target {
                    SLOW => link.send(cluster.wire.pop_front().unwrap()),
                    _ => cluster.deliver(0).unwrap(),
                }
            }
        }

        let copies = |bytes| bytes as f64 / STATE_BYTES as f64;
        let cost = Cost { sent: copies(link.sent_bytes), time: copies(capacity) };
        println!("{self:?}: {:.2} copies, in the time of {:.2}", cost.sent, cost.time);
        cost
    }
}

struct Link<M> {
    sharing: Sharing,
    /// The non-empty queues. Each message has the number of bytes that have yet to arrive.
    queues: BTreeMap<NodeId, VecDeque<(usize, Envelope<M>)>>,
    sent_bytes: usize,
}

impl<M: Serialize> Link<M> {
    fn send(&mut self, envelope: Envelope<M>) {
        let mut encoded = Vec::new();
        Bincode.encode(&envelope.message, &mut encoded, usize::MAX).unwrap();
        self.sent_bytes += encoded.len();

        let queue = match self.sharing {
            Sharing::InOrder => SLOW,
            Sharing::Fair => envelope.source,
        };
        self.queues.entry(queue).or_default().push_back((encoded.len(), envelope));
    }

    /// Carries this many bytes, and returns the messages that are then complete.
    fn transmit(&mut self, bytes: usize) -> Vec<Envelope<M>> {
        let share = bytes / self.queues.len().max(1);
        let mut arrived = Vec::new();
        for queue in self.queues.values_mut() {
            let mut credit = share;
            while let Some((left, _)) = queue.front_mut() {
                if *left > credit {
                    *left -= credit;
                    break;
                }
                credit -= *left;
                arrived.extend(queue.pop_front().map(|(_, envelope)| envelope));
            }
        }
        self.queues.retain(|_, queue| !queue.is_empty());
        arrived
    }
}

#[test]
fn rejoin_copies_each_page_once() {
    for case in Case::all() {
        let quorums = QuorumSystem::majority(case.members()).unwrap();
        let config =
            |id| strong::Config::new(id, quorums.clone()).unwrap().replaces_lost_disk(true);
        let timestamp = Timestamp { counter: 1, node: NodeId(1) };
        let mut records = vec![strong::Record::Incarnation { number: 1 }];
        records.extend(case.items().map(|(key, value)| strong::Record::Version {
            key,
            version: Version { timestamp, value: Some(value) },
        }));

        let cost = case.catch_up(config, None, &records, |store: &Store| {
            store.standing() == Standing::Member && store.versions().len() == records.len() - 1
        });
        let peers = f64::from(case.nodes - 1);
        assert!((peers..1.05 * peers).contains(&cost.sent), "{case:?}");
        assert!(cost.time < 1.1 * peers, "{case:?}");
    }
}

#[test]
fn repair_sends_one_copy() {
    for case in Case::all() {
        // The size of a page decides how long it is awaited, and not the limit on values.
        let config = |id| {
            eventual::Config::new(id, case.members()).unwrap().value_bytes_max(64 << 20).unwrap()
        };
        let records = Vec::from_iter(case.items().map(|(key, value)| {
            let mut versions = Versions::new(case.nodes as usize).unwrap();
            versions.put(1, &Default::default(), value).unwrap();
            eventual::Record::Changed(vec![KeyVersions { key, versions }])
        }));

        // A node without any record would stay out.
        let own = Some(eventual::Record::Changed(Vec::new()));
        let cost = case.catch_up(config, own, &records, |store: &EventualStore| {
            store.keys_len() == records.len()
        });
        assert!((1.0..1.3).contains(&cost.sent), "{case:?}");
        // On a fast link, the wait for the first exchange dominates.
        assert!(cost.time < 1.5 + 0.03 * case.mbit as f64, "{case:?}");
    }
}
