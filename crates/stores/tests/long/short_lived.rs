//! Short-lived keys: memory does not grow with the number of keys written and deleted.
//!
//! The long runs print the resident memory. `cargo test --release -p stores --all-features --test
//! long -- --ignored --nocapture ten_million`

use std::time::{Duration, Instant};

use quorum::QuorumSystem;
use stores::{eventual, strong};
use transport::cluster::Cluster;
use transport::{Bytes, NodeId, Recover, RequestId};

const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
/// The number of keys that are written and deleted in each round.
const KEYS_PER_ROUND: u64 = 1_000;
const PURGE_INTERVAL: Duration = Duration::from_millis(10);

fn key(number: u64) -> Bytes {
    format!("session{number}").as_str().into()
}

/// The memory of this process in MiB, on Linux.
fn resident_mib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find(|line| line.starts_with("VmRSS:"))?;
    let kib: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kib / 1024)
}

/// In each round, calls `churn` with the first key number to write and delete. Then checks the
/// table size, log length and memory.
fn run<P: Recover<Record: Clone>>(
    mut cluster: Cluster<P>,
    keys: u64,
    mut churn: impl FnMut(&mut Cluster<P>, u64),
    keys_held: impl Fn(&P) -> usize,
) {
    let (start, mut first_mib) = (Instant::now(), None);
    let rounds = keys / KEYS_PER_ROUND;
    for round in 0..rounds {
        churn(&mut cluster, round * KEYS_PER_ROUND);
        cluster.run(5 * PURGE_INTERVAL).unwrap();

        for (id, node) in cluster.nodes() {
            let held = keys_held(node.process().unwrap());
            assert!(held <= 2 * KEYS_PER_ROUND as usize, "{id} holds {held} keys");
            let records = node.disk().durable().len();
            assert!(records < 100_000, "the log of {id} has {records} records");
        }

        if round % (rounds / 10).max(1) == 0 {
            let (done, mib) = ((round + 1) * KEYS_PER_ROUND, resident_mib());
            println!("{done} keys, {:?}, {mib:?} MiB", start.elapsed());
            let first = *first_mib.get_or_insert(mib);
            assert!(mib <= first.map(|first| first + 64), "resident memory is growing");
        }
    }
    println!("{keys} keys, {:?}, {:?} MiB", start.elapsed(), resident_mib());
}

fn strong(keys: u64) {
    let quorums = QuorumSystem::majority(NODES).unwrap();
    let config = |id| {
        let config = strong::Config::new(id, quorums.clone()).unwrap();
        config.purge_interval(PURGE_INTERVAL).unwrap()
    };
    let cluster = Cluster::<strong::Store>::new(NODES, config).with_steps_max(u64::MAX);

    let churn = |cluster: &mut Cluster<strong::Store>, first: u64| {
        for value in [Some("x".into()), None] {
            for number in first..first + KEYS_PER_ROUND {
                let (id, key, value) = (RequestId(number), key(number), value.clone());
                let node = NODES[(number % 3) as usize];
                let request = strong::Request::Write { id, key, value };
                cluster.request(node, request).unwrap();
            }
            cluster.settle().unwrap();

            let events = NODES.map(|node| cluster.take_events(node));
            let mut written = events.iter().flatten();
            assert!(written.all(|event| matches!(event, strong::Event::Written { .. })));
            assert_eq!(events.iter().flatten().count() as u64, KEYS_PER_ROUND);
        }
    };

    run(cluster.start().unwrap(), keys, churn, |store| store.versions().len());
}

fn eventual(keys: u64) {
    let config = |id| {
        let config = eventual::Config::new(id, NODES).unwrap();
        config.purge_interval(PURGE_INTERVAL).unwrap()
    };
    let cluster = Cluster::<eventual::EventualStore>::new(NODES, config).with_steps_max(u64::MAX);

    let churn = |cluster: &mut Cluster<eventual::EventualStore>, first: u64| {
        for number in first..first + KEYS_PER_ROUND {
            let node = NODES[(number % 3) as usize];
            let (id, key) = (RequestId(number), key(number));
            let put = eventual::Request::Put {
                id,
                key: key.clone(),
                value: "x".into(),
                context: eventual::CausalContext::default(),
            };
            cluster.request(node, put).unwrap();
            let [eventual::Event::Done { reply, .. }] = &cluster.take_events(node)[..] else {
                panic!("{key:?} is not written")
            };

            let context = reply.context();
            let delete = eventual::Request::Delete { id, key, context };
            cluster.request(node, delete).unwrap();
            assert_eq!(cluster.take_events(node).len(), 1);
        }
        cluster.settle().unwrap();
    };

    run(cluster.start().unwrap(), keys, churn, |store| store.keys_len());
}

#[test]
fn strong_store_memory_stays_bounded() {
    strong(20_000);
}

/// More keys than `keys_max`, at 100 per second and at 10,000.
#[test]
fn default_store_accepts_any_number_of_keys() {
    for pause in [Duration::from_millis(5), Duration::from_micros(50)] {
        let quorums = QuorumSystem::majority(NODES).unwrap();
        let config = |id| strong::Config::new(id, quorums.clone()).unwrap();
        let mut cluster = Cluster::<strong::Store>::new(NODES, config).start().unwrap();

        for number in 0..70_000 {
            for value in [Some("x".into()), None] {
                let write =
                    strong::Request::Write { id: RequestId(number), key: key(number), value };
                cluster.request(NODES[1], write).unwrap();
                cluster.run(pause).unwrap();
                let events = cluster.take_events(NODES[1]);
                assert!(matches!(events[..], [strong::Event::Written { .. }]), "{events:?}");
            }
        }
    }
}

#[test]
fn eventual_store_memory_stays_bounded() {
    eventual(20_000);
}

#[test]
#[ignore = "takes minutes in a release build"]
fn strong_store_purges_ten_million_keys() {
    strong(10_000_000);
}

#[test]
#[ignore = "takes minutes in a release build"]
fn eventual_store_purges_ten_million_keys() {
    eventual(10_000_000);
}
