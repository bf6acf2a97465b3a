//! Random schedules with loss, duplication, reordering, slow disks, and crashes that keep a prefix
//! of the unsynced records. After the faults stop, every operation must complete. Each history is
//! checked for linearizability.

use quorum::QuorumSystem;
use std::time::Duration;
use stores::strong::{Config, Event};
use transport::NodeId;
use transport::environment::Seeded;

use testkit::times;

use super::harness::{Generate, TestCluster, majority};

/// Coverage counters, summed over the schedules of a test.
#[derive(Default)]
struct Coverage {
    read: usize,
    written: usize,
    refused: usize,
    unknown: usize,
    crashes: usize,
    purges: u64,
}

const KEYS: [&str; 2] = ["x", "y"];

fn randomize_config(random: &mut Seeded, config: Config) -> Config {
    config
        .request_timeout(Duration::from_millis(400))
        .unwrap()
        .operations_max(4)
        .unwrap()
        .checkpoint_bytes_min(100 + random.below(400) as u64)
        .always_write_back(random.below(4) == 0)
}

fn random_step(
    cluster: &mut TestCluster,
    random: &mut Seeded,
    requests: &mut usize,
    coverage: &mut Coverage,
) {
    let id = random.below(cluster.nodes().len()) as u32;
    let key = KEYS[random.below(KEYS.len())];
    let packets = cluster.wire.len();

    match random.below(64) {
        0..=2 if *requests < 24 && cluster.is_up(id) => {
            *requests += 1;
            cluster.write(id, key, &requests.to_string());
        }
        3 if *requests < 24 && cluster.is_up(id) => {
            *requests += 1;
            cluster.delete(id, key);
        }
        4..=7 if *requests < 24 && cluster.is_up(id) => {
            *requests += 1;
            cluster.read(id, key);
        }
        8 if cluster.is_up(id) => {
            coverage.crashes += 1;
            cluster.crash(id, random.below(4));
        }
        9..=11 => cluster.restart(id),
        12 => cluster.advance_ms(1 + random.below(120) as u64),
        13 => drop(cluster.wire.drain(..random.below(packets + 1))),
        14..=15 if packets > 0 => {
            let packet = cluster.wire[random.below(packets)].clone();
            cluster.wire.push_back(packet);
        }
        16..=23 => cluster.sync(id),
        24 => cluster.sync_first(NodeId(id), 1).unwrap(),
        25 if packets > 0 => {
            cluster.wire.remove(random.below(packets));
        }
        _ if packets > 0 => cluster.deliver(random.below(packets)),
        _ => {}
    }
}

/// Stops the faults. Every pending request must complete, and new ones must succeed.
fn heal_and_check_progress(cluster: &mut TestCluster) {
    cluster.sync_at_once(true);
    for id in 0..cluster.size() {
        cluster.restart(id);
        cluster.sync(id);
    }
    for _ in 0..20 {
        cluster.settle();
        cluster.advance_ms(50);
    }
    cluster.wire.clear();
    assert!(cluster.monitor.open.is_empty(), "{:?}", cluster.monitor.open);

    for id in 0..cluster.size() {
        for key in KEYS {
            let (write, read) = (cluster.write(id, key, "healed"), cluster.read(id, key));
            cluster.settle();
            assert!(cluster.is_written(write));
            let _ = cluster.read_result(read);
        }
    }
}

fn run(
    quorums: &QuorumSystem<NodeId>,
    seed: u64,
    purges: bool,
    coverage: &mut Coverage,
) -> TestCluster {
    let mut random = Seeded::new(seed);
    let salt = Seeded::new(seed ^ 0xABCD);
    let mut cluster = TestCluster::with(quorums, seed, |config| {
        let config = randomize_config(&mut salt.clone(), config);
        match purges {
            true => config.purge_interval(Duration::from_millis(5)).unwrap(),
            false => config,
        }
    });

    cluster.sync_at_once(false);
    let mut requests = 0;
    for _ in 0..600 {
        random_step(&mut cluster, &mut random, &mut requests, coverage);
    }
    heal_and_check_progress(&mut cluster);

    for event in cluster.monitor.events.values() {
        match event {
            Event::Read { .. } => coverage.read += 1,
            Event::Written { .. } => coverage.written += 1,
            Event::Refused { .. } => coverage.refused += 1,
            Event::Unknown { .. } => coverage.unknown += 1,
            Event::DiskLost { .. } => panic!("no disk was lost"),
        }
    }
    coverage.purges += cluster.store(0).purges().dropped;
    cluster
}

fn check(quorums: &QuorumSystem<NodeId>, seeds: u64) {
    check_with(quorums, seeds, false);
}

fn check_with(quorums: &QuorumSystem<NodeId>, seeds: u64, purges: bool) {
    let mut coverage = Coverage::default();
    let seeds = times(seeds);
    for seed in 0..seeds {
        let checked_run = std::panic::AssertUnwindSafe(|| {
            run(quorums, seed, purges, &mut coverage).assert_linearizable()
        });
        if let Err(panic) = std::panic::catch_unwind(checked_run) {
            eprintln!("seed {seed} of {quorums:?}");
            std::panic::resume_unwind(panic);
        }
    }

    // Check that the schedules were demanding enough.
    let seeds = seeds as usize;
    let Coverage { read, written, refused, unknown, crashes, purges: dropped } = coverage;
    assert!(!purges || dropped > seeds as u64 / 10, "{dropped} purges");
    eprintln!("{seeds}: {read} {written} {refused} {unknown} {crashes}");
    assert!(read > 4 * seeds && written > 4 * seeds, "too few operations succeeded");
    assert!(refused > seeds / 4 && crashes > seeds, "too few rejections or crashes");
    assert!(quorums.size() == 1 || unknown > seeds / 50, "too few unknown outcomes");
}

#[test]
fn purges_are_linearizable_under_faults() {
    for (members, seeds) in [(1, 200), (2, 1_000), (3, 3_000), (5, 500)] {
        check_with(&majority(members), seeds, true);
    }
}

#[test]
fn one_node_is_linearizable_under_faults() {
    check(&majority(1), 500);
}

#[test]
fn two_nodes_are_linearizable_under_faults() {
    check(&majority(2), 1_000);
}

#[test]
fn three_nodes_are_linearizable_under_faults() {
    check(&majority(3), 3_000);
}

#[test]
fn four_nodes_are_linearizable_under_faults() {
    check(&majority(4), 1_000);
}

#[test]
fn five_nodes_are_linearizable_under_faults() {
    check(&majority(5), 1_000);
}

#[test]
fn flexible_quorums_are_linearizable_under_faults() {
    let nodes = || (0..4).map(NodeId);
    check(&QuorumSystem::flexible(nodes(), 3, 2).unwrap(), 1_000);
    check(&QuorumSystem::flexible(nodes(), 1, 4).unwrap(), 300);
    check(&QuorumSystem::flexible(nodes(), 4, 1).unwrap(), 300);
}

#[test]
fn weighted_quorums_are_linearizable_under_faults() {
    let weights = [(NodeId(0), 2), (NodeId(1), 1), (NodeId(2), 1)];
    check(&QuorumSystem::weighted(weights).unwrap(), 1_000);
}
