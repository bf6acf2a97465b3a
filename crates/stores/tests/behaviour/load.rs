//! Background work under sustained writes: checkpoints complete, and anti-entropy reaches every
//! key.

use std::time::Duration;

use quorum::QuorumSystem;
use stores::eventual::{self, CausalContext, Config, EventualStore, Message};
use stores::strong;
use transport::cluster::Cluster;
use transport::{NodeId, Recover, RequestId};

/// The latency of every message.
const HOP: Duration = Duration::from_millis(10);

fn put(number: u64, key: &str, value: &str) -> eventual::Request {
    let context = CausalContext::default();
    eventual::Request::Put { id: RequestId(number), key: key.into(), value: value.into(), context }
}

/// Replicas whose messages advance in lockstep.
struct Replicas(Cluster<EventualStore>);

impl Replicas {
    fn new(count: u32, change: impl Fn(Config) -> Config) -> Self {
        let nodes = || (0..count).map(NodeId);
        let config = |id| Config::new(id, nodes()).unwrap().exchange_interval(3 * HOP).unwrap();
        Self(Cluster::new(nodes(), |id| change(config(id))).start().unwrap())
    }

    fn put(&mut self, node: u32, key: &str, value: &str) {
        self.0.request(NodeId(node), put(0, key, value)).unwrap();
    }

    /// A write that only anti-entropy can replicate.
    fn put_unsent(&mut self, node: u32, key: &str) {
        let in_flight = self.0.wire.len();
        self.put(node, key, "x");
        self.0.wire.truncate(in_flight);
    }

    /// Delivers the messages in flight, but not their responses, and fires the due timers.
    fn hop(&mut self, load: impl FnOnce(&mut Self)) {
        let in_flight = self.0.wire.len();
        self.0.advance(HOP);
        load(self);
        for _ in 0..in_flight {
            self.0.deliver(0).unwrap();
        }

        for node in Vec::from_iter(self.0.nodes().keys().copied()) {
            if self.0.nodes()[&node].deadline().is_some_and(|due| due <= self.0.now()) {
                self.0.wake(node).unwrap();
            }
        }
    }

    fn holds(&self, node: u32, key: &str) -> bool {
        self.0.running(NodeId(node)).unwrap().versions(key.as_bytes()).is_some()
    }
}

/// Both nodes fill the last range faster than the exchange narrows it.
#[test]
fn ascending_writes_do_not_starve_repair() {
    let mut replicas = Replicas::new(2, |config| config);
    for round in 0..200 {
        if round == 20 {
            replicas.put_unsent(0, "early");
        }

        replicas.hop(|replicas| {
            for index in 0..40 {
                replicas.put(index % 2, &format!("log {round:03} {index:02}"), "x");
            }
        });
        if replicas.holds(1, "early") {
            return;
        }
    }
    panic!("the lost write was never repaired");
}

/// The first keys always differ, and comparing them takes longer than a partner's turn.
#[test]
fn interrupted_exchanges_reach_last_key() {
    let mut replicas = Replicas::new(2, |config| config.page_bytes_max(1).unwrap());
    (0..100).for_each(|index| replicas.put_unsent(0, &format!("busy {index:02}")));
    replicas.put_unsent(0, "last");

    for _ in 0..3_000 {
        replicas.hop(|_| {});
        replicas.0.wire.retain(|packet| match &packet.message {
            Message::Versions { items, .. } => items.iter().all(|item| *item.key == *b"last"),
            _ => true,
        });
        if replicas.holds(1, "last") {
            return;
        }
    }
    panic!("no exchange reached the last key");
}

#[test]
fn oversized_writes_do_not_starve_repair() {
    let mut replicas = Replicas::new(3, |config| match config.id() {
        NodeId(1) => config.value_bytes_max(3).unwrap(),
        _ => config,
    });
    for round in 0..400 {
        if round == 5 {
            replicas.put_unsent(2, "early");
        }

        // The write arrives before anything else, also when a pause has just ended.
        replicas.put(0, &format!("log {round:03}"), "too long");
        replicas.0.wire.rotate_right(2);
        replicas.hop(|_| {});
        if replicas.holds(1, "early") {
            return;
        }
    }
    panic!("the lost write was never repaired");
}

/// Writes 400 ascending keys, eight for each fsync, and checks that checkpoints keep completing.
fn check_checkpoints<P: Recover>(config: &P::Config, write: impl Fn(u64, &str) -> P::Request)
where
    P::Config: Clone,
    P::Record: Clone,
{
    let node = NodeId(0);
    let mut cluster = Cluster::<P>::new([node], |_| config.clone()).start().unwrap();
    cluster.sync_at_once(false);
    for number in 0..400 {
        // Overwrites make the next checkpoint due.
        cluster.request(node, write(2 * number, &format!("{number:03}"))).unwrap();
        cluster.request(node, write(2 * number + 1, &format!("{number:03}"))).unwrap();
        if number % 8 == 0 {
            let unsynced = cluster.nodes()[&node].disk().unsynced();
            cluster.sync_first(node, unsynced).unwrap();
        }
    }

    let records = cluster.nodes()[&node].disk().durable();
    let oldest = records.iter().map(|stored| stored.token.0).min().unwrap();
    assert!(oldest > 100, "the log still has record {oldest}");
}

#[test]
fn eventual_checkpoints_overtake_ascending_writes() {
    let config = Config::new(NodeId(0), [NodeId(0)]).unwrap();
    let config = config.page_bytes_max(1).unwrap().checkpoint_changes(16).unwrap();
    check_checkpoints::<EventualStore>(&config, |number, key| put(number, key, "x"));
}

#[test]
fn register_checkpoints_overtake_ascending_writes() {
    let quorums = QuorumSystem::majority([NodeId(0)]).unwrap();
    let config = strong::Config::new(NodeId(0), quorums).unwrap().checkpoint_bytes_min(500);
    let config = config.key_bytes_max(3).unwrap().value_bytes_max(1).unwrap();
    check_checkpoints::<strong::Store>(&config, |number, key| strong::Request::Write {
        id: RequestId(number),
        key: key.into(),
        value: Some("x".into()),
    });
}
