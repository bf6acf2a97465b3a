//! Random schedules with fault injection, followed by a fault-free phase in which the cluster must
//! make progress. A failure prints the schedule's seed. `PAXOS_SEED=17` offsets all seeds.
//!
//! The faults are loss, duplication, reordering, one-way partitions, crashes and slow disks. The
//! invariants are checked after every step, also against an independent reading of the disks.

use std::time::Duration;

use crate::common::{Net, ballot, majority};
use paxos_core::{Config, Message, Record};
use quorum::QuorumSystem;
use testkit::times;
use transport::environment::{Choose, Seeded};
use transport::network::Envelope;
use transport::{NodeId, Stored};

/// Sets short timeouts and low limits, so that schedules reach every limit.
fn tight_config(config: Config, seed: u64) -> Config {
    config
        .request_timeout(Duration::from_millis(200 + 200 * (seed % 3)))
        .backoff(Duration::from_millis(2), Duration::from_millis(100))
        .unwrap()
        .resend_interval(Duration::from_millis(10))
        .unwrap()
        .poll_interval(Duration::from_millis(100))
        .unwrap()
        .requests_max(4)
        .unwrap()
        .records_max(1 + (seed % 5) as usize)
        .unwrap()
}

/// Performs one random action, which is a fault with probability `fault_rate / 16`.
fn random_step(net: &mut Net, random: &mut Seeded, fault_rate: u64) {
    let n = net.ids().end;
    let id = random.choose(u64::from(n)) as u32;
    let packets = net.wire.len() as u64;
    let index = random.choose(packets) as usize;

    if random.choose(16) < fault_rate {
        match random.choose(12) {
            0 => net.crash(id, random.choose(4) as usize),
            1..=3 => net.restart(id),
            4 => net.isolate(id),
            5 => net.cut_one_way(id, random.choose(u64::from(n)) as u32),
            6 => net.heal(),
            7 => net.wire.clear(),
            8..=9 if packets > 0 => drop(net.wire.remove(index)),
            10..=11 if packets > 0 => {
                let packet = net.wire[index].clone();
                net.wire.push_back(packet);
            }
            _ => {}
        }
        return;
    }

    match random.choose(32) {
        0..=1 if net.is_up(id) => drop(net.propose(id)),
        2 if net.is_up(id) => drop(net.learn(id)),
        3 => net.heal(),
        4 => net.tick(),
        5..=8 if net.is_up(id) => net.time_out(id),
        9 => net.sync_first(id, 1),
        10..=14 => net.sync(id),
        15..=21 if packets > 0 => net.deliver(index),
        22..=28 if packets > 0 => net.deliver(0),
        29..=31 => {
            for _ in 0..random.choose(12) {
                net.ids().for_each(|id| net.sync(id));
                if !net.wire.is_empty() {
                    net.deliver(0);
                }
            }
        }
        _ => {}
    }
}

/// Erases the disk of a random node, unless another node has no state, in which case neither
/// could rejoin. Copies the in-flight messages to `delayed`, for redelivery at a later time.
fn lose_disk(
    net: &mut Net,
    random: &mut Seeded,
    delayed: &mut Vec<Envelope<Message<u64>>>,
) -> bool {
    let id = random.choose(u64::from(net.ids().end)) as u32;
    let mut others = net.nodes().iter().filter(|(node, _)| node.0 != id);
    // A crash during a rejoin can keep the members, and lose the state behind them.
    let is_members = |stored: &Stored<Record<u64>>| matches!(stored.record, Record::Members(_));
    if others.any(|(_, node)| node.disk().durable().iter().all(is_members)) {
        return false;
    }
    delayed.extend(net.wire.iter().cloned());
    net.lose_disk(id);
    true
}

#[derive(Default)]
struct Coverage {
    decided_during_faults: u64,
    contested: u64,
    lost_disks: u64,
}

fn run_schedule(
    quorums: &QuorumSystem<NodeId>,
    seed: u64,
    may_lose_disks: bool,
    coverage: &mut Coverage,
) {
    let change = |config| tight_config(config, seed);
    let mut random = Seeded::new(seed ^ 0x5EED);
    let mut net = if may_lose_disks {
        // Some nodes have begun ballots that no other node received.
        let initial_rounds: Vec<u64> =
            (0..16).map(|_| ((seed % 2) << 30) + random.choose(4)).collect();
        let first = |id| ballot(initial_rounds[id as usize], id);
        Net::with_rejoin(quorums.clone(), seed, change, first)
    } else {
        Net::seeded(quorums.clone(), seed, change)
    };
    net.sync_at_once(false);

    let fault_rate = 1 + random.choose(8);
    let mut delayed = Vec::new();
    for _ in 0..(50 + random.choose(350)) {
        if may_lose_disks && random.choose(32) == 0 {
            coverage.lost_disks += u64::from(lose_disk(&mut net, &mut random, &mut delayed));
        }
        if !delayed.is_empty() && random.choose(8) == 0 {
            let index = random.choose(delayed.len() as u64) as usize;
            net.wire.push_front(delayed.swap_remove(index));
        }
        random_step(&mut net, &mut random, fault_rate);
    }

    net.wire.extend(delayed);
    coverage.decided_during_faults += u64::from(net.chosen().is_some());
    coverage.contested += u64::from(net.monitor.offered().len() > 1);
    heal_and_check_liveness(&mut net);
}

/// Removes all faults. Within a bounded time, every request must complete, all nodes must learn a
/// decision if any value was accepted, and a new proposal must complete.
fn heal_and_check_liveness(net: &mut Net) {
    net.heal();
    net.sync_at_once(true);
    for id in net.ids() {
        net.restart(id);
        net.sync(id);
    }

    net.run_ms(3_000);
    assert_eq!(net.monitor.clients.pending_count(), 0, "requests are still pending");
    let is_held = net.ids().any(|id| net.node(id).acceptor().accepted().is_some());
    assert!(!is_held, "an accepted proposal was not completed");

    let last = net.propose(net.ids().end - 1);
    net.run_ms(1_000);
    let chosen = net.chosen().expect("a value is chosen");
    match net.outcome(last) {
        Some(crate::common::clients::Outcome::Decided(value, _)) => assert_eq!(value, chosen),
        other => panic!("unexpected outcome: {other:?}"),
    }
    for id in net.ids() {
        assert_eq!(net.node(id).decided(), Some(&chosen), "node {id} has not learned the decision");
    }
    net.check_final_state();
}

fn run_schedules(quorums: &QuorumSystem<NodeId>, schedules: u64, may_lose_disks: bool) -> Coverage {
    let base = std::env::var("PAXOS_SEED").map_or(0, |text| text.parse().unwrap());
    let mut coverage = Coverage::default();
    for seed in base..base + times(schedules) {
        let run = std::panic::AssertUnwindSafe(|| {
            run_schedule(quorums, seed, may_lose_disks, &mut coverage)
        });
        if let Err(panic) = std::panic::catch_unwind(run) {
            eprintln!("schedule {seed}");
            std::panic::resume_unwind(panic);
        }
    }
    coverage
}

fn check(quorums: &QuorumSystem<NodeId>, schedules: u64) {
    let coverage = run_schedules(quorums, schedules, false);
    assert!(
        coverage.decided_during_faults > schedules / 5,
        "low coverage: {} of {schedules} schedules decided during the faults",
        coverage.decided_during_faults
    );
    assert!(
        quorums.size() < 3 || coverage.contested > schedules / 100,
        "low coverage: {} of {schedules} schedules had competing values",
        coverage.contested
    );
}

/// Like `check`, with storage loss. Messages sent before a loss can arrive at any later time.
fn check_lost_disks(quorums: &QuorumSystem<NodeId>, schedules: u64) {
    let coverage = run_schedules(quorums, schedules, true);
    assert!(
        coverage.decided_during_faults > schedules / 20 && coverage.lost_disks > 2 * schedules,
        "low coverage: {} disks lost in {schedules} schedules, {} decided",
        coverage.lost_disks,
        coverage.decided_during_faults
    );
}

#[test]
fn one_node_is_safe_and_live() {
    check(&majority(1), 1_000);
}

#[test]
fn two_nodes_are_safe_and_live() {
    check(&majority(2), 3_000);
}

#[test]
fn three_nodes_are_safe_and_live() {
    check(&majority(3), 8_000);
}

#[test]
fn four_nodes_are_safe_and_live() {
    check(&majority(4), 3_000);
}

#[test]
fn five_nodes_are_safe_and_live() {
    check(&majority(5), 4_000);
}

/// Phase 1 needs four of five nodes and phase 2 needs two, and vice versa.
#[test]
fn flexible_quorums_are_safe_and_live() {
    let members = || (0..5).map(NodeId);
    check(&QuorumSystem::flexible(members(), 4, 2).unwrap(), 2_000);
    check(&QuorumSystem::flexible(members(), 2, 4).unwrap(), 2_000);
}

/// The node of weight 3 forms a write quorum with any other node.
#[test]
fn weighted_quorums_are_safe_and_live() {
    let members = [(0, 3), (1, 1), (2, 1), (3, 1)].map(|(id, weight)| (NodeId(id), weight));
    check(&QuorumSystem::weighted(members).unwrap(), 2_000);
    check(&QuorumSystem::weighted_flexible(members, 3, 4).unwrap(), 2_000);
}

#[test]
fn majority_quorums_tolerate_disk_loss() {
    check_lost_disks(&majority(2), 1_000);
    check_lost_disks(&majority(3), 4_000);
    check_lost_disks(&majority(5), 2_000);
}

#[test]
fn flexible_and_weighted_quorums_tolerate_disk_loss() {
    let members = || (0..4).map(NodeId);
    check_lost_disks(&QuorumSystem::flexible(members(), 1, 4).unwrap(), 1_000);
    check_lost_disks(&QuorumSystem::flexible(members(), 3, 2).unwrap(), 1_000);
    let weights = [(0, 2), (1, 1), (2, 1), (3, 1)].map(|(id, weight)| (NodeId(id), weight));
    check_lost_disks(&QuorumSystem::weighted(weights).unwrap(), 1_000);
}
