//! Early snapshots: after the store has shrunk, near the memory limit, and on request.

use std::time::Duration;

use raft_core::Index;
use redis_machine::{Calls, Compacting, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::environment::Seeded;
use transport::{Context, Effects, Input, Limits, NodeId, Process, Recover, RequestId, Time};

const ONE: NodeId = NodeId(1);
const VALUE_BYTES: usize = 100_000;

struct Nodes {
    cluster: Cluster<Node>,
    requests: u64,
}

impl Nodes {
    fn start(count: u32, limit_bytes: usize) -> Self {
        let ids = || (1..=count).map(NodeId);
        let config = move |id| {
            NodeConfig::new(raft_core::Config::new(id, ids()).unwrap()).memory_max(limit_bytes)
        };
        let mut cluster = Cluster::<Node>::new(ids(), config).start().unwrap();
        cluster.run(Duration::from_secs(3)).unwrap();
        Self { cluster, requests: 0 }
    }

    fn node(&self) -> &Node {
        self.cluster.process(ONE).unwrap()
    }

    fn send(&mut self, call: &[&str]) {
        self.requests += 1;
        let (id, calls) = (RequestId(self.requests), Calls::new([call]));
        self.cluster.request(ONE, Request { id, calls, is_read: false }).unwrap();
    }

    fn set(&mut self, key: usize) {
        self.send(&["SET", &key.to_string(), &"x".repeat(VALUE_BYTES)]);
    }

    fn fill(&mut self, keys: usize) {
        for key in 0..keys {
            self.set(key);
            self.cluster.settle().unwrap();
        }
        self.idle();
    }

    fn idle(&mut self) {
        self.cluster.run(Duration::from_secs(1)).unwrap();
    }

    /// The total size of the commands on the node's disk.
    fn disk_bytes(&self) -> usize {
        let records = self.cluster.nodes()[&ONE].disk().durable().iter();
        records.map(|stored| stored.record.weight_bytes()).sum()
    }
}

#[test]
fn shrinking_store_triggers_compaction() {
    let mut nodes = Nodes::start(1, 0);
    nodes.fill(200);
    let (taken, _) = nodes.node().snapshots();
    assert!(nodes.disk_bytes() > 200 * VALUE_BYTES);

    // Deleting a tenth of the keys triggers no snapshot.
    (0..20).for_each(|key| nodes.send(&["DEL", &key.to_string()]));
    nodes.idle();
    assert_eq!(nodes.node().snapshots().0, taken);

    nodes.send(&["FLUSHALL"]);
    nodes.idle();
    nodes.send(&["SET", "later", "x"]);
    nodes.idle();
    assert_eq!(nodes.node().snapshots().0, taken + 1);
    assert!(nodes.disk_bytes() < 20 * VALUE_BYTES, "{} bytes", nodes.disk_bytes());

    nodes.cluster.crash(ONE, 0).unwrap();
    nodes.cluster.restart(ONE).unwrap();
    nodes.cluster.run(Duration::from_secs(3)).unwrap();
    assert_eq!((nodes.node().machine().keys_len(), nodes.node().snapshots()), (1, (0, 1)));
}

#[test]
fn memory_limit_bounds_log_with_slow_disk() {
    const KEYS: usize = 120;
    let limit_bytes = 2 * KEYS * (VALUE_BYTES + 1_000);
    let mut nodes = Nodes::start(1, limit_bytes);
    nodes.fill(KEYS);
    let (taken, _) = nodes.node().snapshots();

    nodes.cluster.sync_at_once(false);
    let mut longest = 0;
    for round in 0..100 {
        (0..4).for_each(|at| nodes.set((4 * round + at) % KEYS));
        nodes.cluster.wake(ONE).unwrap();
        nodes.cluster.sync(ONE).unwrap();
        let raft = nodes.node().raft();
        let covered = raft.snapshot().map_or(0, |it| it.position().index.0);
        longest = longest.max((raft.log().last().index.0 - covered) as usize * VALUE_BYTES);
    }

    assert!(longest < limit_bytes / 3, "{longest} bytes of {limit_bytes}");
    let taken = nodes.node().snapshots().0 - taken;
    assert!((5..=10).contains(&taken), "{taken} snapshots");
}

#[test]
fn compact_takes_one_local_snapshot() {
    for count in [1, 3] {
        let mut nodes = Nodes::start(count, 0);
        nodes.fill(3);
        let index = nodes.node().machine().applied();
        assert_eq!(nodes.node().compact(Index(u64::MAX)), Compacting::Pending);
        nodes.idle();
        nodes.fill(1);
        assert_eq!(nodes.node().compact(index), Compacting::Done);
        nodes.idle();
        let all = nodes.cluster.nodes().values();
        let taken: u64 = all.map(|node| node.process().unwrap().snapshots().0).sum();
        assert_eq!((nodes.node().snapshots().0, taken), (1, 1));
    }
}

#[test]
fn value_above_frame_limit_does_not_block_snapshots() {
    let config = NodeConfig::new(raft_core::Config::new(ONE, [ONE]).unwrap());
    let config = config.snapshots(10, 1_000).snapshot_layout(2_000, 1_500, 0);
    let mut node = Node::recover(&config, Vec::new()).unwrap();
    node.fit(Limits::new(8_000).chosen().measured_by(raft_core::Record::weight_bytes)).unwrap();

    let mut effects = Effects::new();
    let mut choices = Seeded::new(1);
    let mut now = Time::ZERO;
    let mut step = |input| {
        now = now + Duration::from_millis(100);
        let mut cx = Context::new(now, now, &mut choices, &mut effects);
        node.step(input, &mut cx);
        node.step(Input::Durable(cx.last_token()), &mut cx);
    };

    step(Input::Start);
    for id in (0..100).map(RequestId) {
        let calls = Calls::new([&["SETRANGE", "large", "10000", "x"][..]]);
        step(Input::Request(Request { id, calls, is_read: false }));
        (0..10).for_each(|_| step(Input::Wake));
    }

    let raft = node.raft();
    let log_len = raft.commit_index().0 - raft.snapshot().map_or(0, |it| it.position().index.0);
    assert!(raft.commit_index().0 > 100 && log_len < 30, "{log_len} entries");
}
