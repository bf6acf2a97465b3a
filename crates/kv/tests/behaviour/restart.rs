//! Benchmark: restart time after many puts on a small set of keys.

use std::time::{Duration, Instant};

use kv::{Ask, Config, Event, Kv, Operation, Reply, Request};
use raft_core::Role;
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

const KEYS: u64 = 10_000;
const NODE: NodeId = NodeId(1);

/// Writes `puts` values, crashes the node, and measures the time until it serves a read.
fn restart(puts: u64, snapshots: bool) -> Duration {
    let config = |id| {
        let config = Config::new(raft_core::Config::new(id, [id]).unwrap());
        if snapshots {
            return config;
        }
        let config = config.snapshot_entries(u64::MAX).unwrap();
        config.snapshot_bytes(usize::MAX).unwrap()
    };
    let mut cluster = Cluster::<Kv>::new([NODE], config).start().unwrap();
    cluster.wake(NODE).unwrap();
    cluster.settle().unwrap();

    let call = |cluster: &mut Cluster<Kv>, ask| {
        let id = RequestId(1);
        cluster.request(NODE, Request { id, ask }).unwrap();
        cluster.settle().unwrap();
        match cluster.take_events(NODE).pop() {
            Some(Event::Done { reply, .. }) => reply,
            other => panic!("unexpected response without faults: {other:?}"),
        }
    };

    let Reply::Opened { session } = call(&mut cluster, Ask::Open) else {
        panic!("no session");
    };
    for sequence in 1..=puts {
        let key = (sequence % KEYS).to_be_bytes().to_vec().into();
        let value = sequence.to_be_bytes().to_vec().into();
        let operation = Operation::Put { key, value };
        let put = Ask::Execute { session, sequence, operation };
        assert_eq!(call(&mut cluster, put), Reply::Written);
    }

    cluster.crash(NODE, usize::MAX).unwrap();
    let start = Instant::now();
    cluster.restart(NODE).unwrap();
    let is_leader =
        |cluster: &Cluster<Kv>| cluster.process(NODE).unwrap().raft().role() == Role::Leader;
    while !is_leader(&cluster) {
        cluster.wake(NODE).unwrap();
        cluster.settle().unwrap();
    }

    let key = (puts % KEYS).to_be_bytes().to_vec().into();
    let value = Some(puts.to_be_bytes().to_vec().into());
    cluster.take_events(NODE);
    assert_eq!(call(&mut cluster, Ask::Get { key }), Reply::Value { value });
    start.elapsed()
}

/// `cargo test --release -p kv --test behaviour two_million -- --ignored --nocapture`
#[test]
#[ignore = "a benchmark, for a release build"]
fn snapshots_speed_restart_after_two_million_puts() {
    let [full_replay, from_snapshot] = [false, true].map(|snapshots| restart(2_000_000, snapshots));
    println!("without snapshots {full_replay:?}, with snapshots {from_snapshot:?}");
    assert!(20 * from_snapshot <= full_replay);
}
