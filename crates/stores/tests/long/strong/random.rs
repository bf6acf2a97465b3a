//! Random schedules with loss, duplication, reordering, slow disks, and crashes that keep a prefix
//! of the unsynced records. After the faults stop, every operation must complete. Each history is
//! checked for linearizability.

use quorum::QuorumSystem;
use std::time::Duration;
use stores::strong::{Config, Event};
use transport::{NodeId, Seeded};

use transport::testing::times;

use super::world::{Draw, World, majority};

/// What the schedules of a test reached, summed.
#[derive(Default)]
struct Reached {
    read: usize,
    written: usize,
    refused: usize,
    unknown: usize,
    crashes: usize,
    purges: u64,
}

const KEYS: [&str; 2] = ["x", "y"];

fn quick(random: &mut Seeded, config: Config) -> Config {
    config
        .patience(Duration::from_millis(400))
        .unwrap()
        .operations_max(4)
        .unwrap()
        .checkpoint_bytes_min(100 + random.below(400) as u64)
        .always_write_back(random.below(4) == 0)
}

fn disturb(world: &mut World, random: &mut Seeded, asked: &mut usize, reached: &mut Reached) {
    let id = random.below(world.nodes().len()) as u32;
    let key = KEYS[random.below(KEYS.len())];
    let packets = world.wire.len();
    match random.below(64) {
        0..=2 if *asked < 24 && world.is_up(id) => {
            *asked += 1;
            world.write(id, key, &asked.to_string());
        }
        3 if *asked < 24 && world.is_up(id) => {
            *asked += 1;
            world.delete(id, key);
        }
        4..=7 if *asked < 24 && world.is_up(id) => {
            *asked += 1;
            world.read(id, key);
        }
        8 if world.is_up(id) => {
            reached.crashes += 1;
            world.crash(id, random.below(4));
        }
        9..=11 => world.restart(id),
        12 => world.pass_ms(1 + random.below(120) as u64),
        13 => drop(world.wire.drain(..random.below(packets + 1))),
        14..=15 if packets > 0 => {
            let packet = world.wire[random.below(packets)].clone();
            world.wire.push_back(packet);
        }
        16..=23 => world.sync(id),
        24 => world.sync_first(NodeId(id), 1).unwrap(),
        25 if packets > 0 => {
            world.wire.remove(random.below(packets));
        }
        _ if packets > 0 => world.deliver(random.below(packets)),
        _ => {}
    }
}

/// Faults stop: every request ends, and new ones are answered with a value.
fn recovers(world: &mut World) {
    world.sync_at_once(true);
    for id in 0..world.size() {
        world.restart(id);
        world.sync(id);
    }
    for _ in 0..20 {
        world.settle();
        world.pass_ms(50);
    }
    world.wire.clear();
    assert!(world.monitor.open.is_empty(), "{:?}", world.monitor.open);
    for id in 0..world.size() {
        for key in KEYS {
            let (write, read) = (world.write(id, key, "healed"), world.read(id, key));
            world.settle();
            assert!(world.is_written(write));
            let _ = world.found(read);
        }
    }
}

fn run(quorums: &QuorumSystem<NodeId>, seed: u64, purges: bool, reached: &mut Reached) -> World {
    let mut random = Seeded::new(seed);
    let salt = Seeded::new(seed ^ 0xABCD);
    let mut world = World::with(quorums, seed, |config| {
        let config = quick(&mut salt.clone(), config);
        match purges {
            true => config.purge_interval(Duration::from_millis(5)).unwrap(),
            false => config,
        }
    });
    world.sync_at_once(false);
    let mut asked = 0;
    for _ in 0..600 {
        disturb(&mut world, &mut random, &mut asked, reached);
    }
    recovers(&mut world);
    for event in world.monitor.events.values() {
        match event {
            Event::Read { .. } => reached.read += 1,
            Event::Written { .. } => reached.written += 1,
            Event::Refused { .. } => reached.refused += 1,
            Event::Unknown { .. } => reached.unknown += 1,
            Event::DiskLost { .. } => panic!("no disk was lost"),
        }
    }
    reached.purges += world.store(0).purges().dropped;
    world
}

fn check(quorums: &QuorumSystem<NodeId>, seeds: u64) {
    check_with(quorums, seeds, false);
}

fn check_with(quorums: &QuorumSystem<NodeId>, seeds: u64, purges: bool) {
    let mut reached = Reached::default();
    let seeds = times(seeds);
    for seed in 0..seeds {
        let judged =
            std::panic::AssertUnwindSafe(|| run(quorums, seed, purges, &mut reached).judge());
        if let Err(panic) = std::panic::catch_unwind(judged) {
            eprintln!("seed {seed} of {quorums:?}");
            std::panic::resume_unwind(panic);
        }
    }
    let seeds = seeds as usize;
    let Reached { read, written, refused, unknown, crashes, purges: dropped } = reached;
    assert!(!purges || dropped > seeds as u64 / 10, "{dropped} purges");
    eprintln!("{seeds}: {read} {written} {refused} {unknown} {crashes}");
    assert!(read > 4 * seeds && written > 4 * seeds, "too tame");
    assert!(refused > seeds / 4 && crashes > seeds, "too tame");
    assert!(quorums.size() == 1 || unknown > seeds / 50, "too tame");
}

#[test]
fn purges_of_deleted_keys_are_linearizable_under_faults() {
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
