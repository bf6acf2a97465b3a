//! Random schedules with fault injection, followed by a fault-free phase in which the cluster must
//! make progress. A failure prints the schedule's number. `PAXOS_SEED=17` offsets all seeds.

use std::time::Duration;

use crate::common::{Net, ballot, majority};
use paxos_core::{Config, Message};
use quorum::QuorumSystem;
use transport::testing::times;
use transport::{Choose, Envelope, NodeId, Seeded};

/// Short waits and tight limits, so that every bound is met.
fn quick(config: Config, seed: u64) -> Config {
    config
        .patience(Duration::from_millis(200 + 200 * (seed % 3)))
        .backoff(Duration::from_millis(2), Duration::from_millis(100))
        .unwrap()
        .resend_interval(Duration::from_millis(10))
        .unwrap()
        .ask_interval(Duration::from_millis(100))
        .unwrap()
        .requests_max(4)
        .unwrap()
        .records_max(1 + (seed % 5) as usize)
        .unwrap()
}

/// One move of the adversary. How often it makes trouble is drawn for each schedule.
fn play(net: &mut Net, random: &mut Seeded, trouble: u64) {
    let n = net.ids().end;
    let id = random.choose(u64::from(n)) as u32;
    let packets = net.wire.len() as u64;
    let place = random.choose(packets) as usize;
    if random.choose(16) < trouble {
        match random.choose(12) {
            0 => net.crash(id, random.choose(4) as usize),
            1..=3 => net.restart(id),
            4 => net.isolate(id),
            5 => net.cut_one_way(id, random.choose(u64::from(n)) as u32),
            6 => net.heal(),
            7 => net.wire.clear(),
            8..=9 if packets > 0 => drop(net.wire.remove(place)),
            10..=11 if packets > 0 => {
                let packet = net.wire[place].clone();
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
        15..=21 if packets > 0 => net.deliver(place),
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

/// A node loses its disk, unless another node has no records either: then neither could rejoin. The
/// messages in flight arrive once more at any later time.
fn lose_disk(net: &mut Net, random: &mut Seeded, late: &mut Vec<Envelope<Message<u64>>>) -> bool {
    let id = random.choose(u64::from(net.ids().end)) as u32;
    let mut others = net.nodes().iter().filter(|(node, _)| node.0 != id);
    if others.any(|(_, node)| node.disk().durable().is_empty()) {
        return false;
    }
    late.extend(net.wire.iter().cloned());
    net.lose_disk(id);
    true
}

#[derive(Default)]
struct Reached {
    decided_amid_faults: u64,
    contested: u64,
    lost_disks: u64,
}

fn survive(quorums: &QuorumSystem<NodeId>, seed: u64, may_lose_disks: bool, reached: &mut Reached) {
    let change = |config| quick(config, seed);
    let mut random = Seeded::new(seed ^ 0x5EED);
    let mut net = if may_lose_disks {
        // Some nodes have begun ballots that no other node received.
        let firsts: Vec<u64> = (0..16).map(|_| ((seed % 2) << 30) + random.choose(4)).collect();
        let first = |id| ballot(firsts[id as usize], id);
        Net::replaceable(quorums.clone(), seed, change, first)
    } else {
        Net::seeded(quorums.clone(), seed, change)
    };
    net.sync_at_once(false);
    let trouble = 1 + random.choose(8);
    let mut late = Vec::new();
    for _ in 0..(50 + random.choose(350)) {
        if may_lose_disks && random.choose(32) == 0 {
            reached.lost_disks += u64::from(lose_disk(&mut net, &mut random, &mut late));
        }
        if !late.is_empty() && random.choose(8) == 0 {
            let place = random.choose(late.len() as u64) as usize;
            net.wire.push_front(late.swap_remove(place));
        }
        play(&mut net, &mut random, trouble);
    }
    net.wire.extend(late);
    reached.decided_amid_faults += u64::from(net.chosen().is_some());
    reached.contested += u64::from(net.monitor.offered().len() > 1);
    recover(&mut net);
}

/// Faults stop. Within bounded time every request has ended; what anybody had accepted is decided
/// and everybody knows; and a new proposal is answered.
fn recover(net: &mut Net) {
    net.heal();
    net.sync_at_once(true);
    for id in net.ids() {
        net.restart(id);
        net.sync(id);
    }
    net.run_ms(3_000);
    assert_eq!(net.monitor.clients.open_count(), 0, "every request ended");
    let is_held = net.ids().any(|id| net.node(id).acceptor().accepted().is_some());
    assert!(!is_held, "what was accepted is decided and known");
    let last = net.propose(net.ids().end - 1);
    net.run_ms(1_000);
    let chosen = net.chosen().expect("a value is chosen");
    match net.ending(last) {
        Some(crate::common::clients::Ending::Decided(value, _)) => assert_eq!(value, chosen),
        other => panic!("the proposal ended as {other:?}"),
    }
    for id in net.ids() {
        assert_eq!(net.node(id).decided(), Some(&chosen), "node {id} knows");
    }
    net.check_end();
}

fn survive_all(quorums: &QuorumSystem<NodeId>, schedules: u64, may_lose_disks: bool) -> Reached {
    let base = std::env::var("PAXOS_SEED").map_or(0, |text| text.parse().unwrap());
    let mut reached = Reached::default();
    for seed in base..base + times(schedules) {
        let run =
            std::panic::AssertUnwindSafe(|| survive(quorums, seed, may_lose_disks, &mut reached));
        if let Err(panic) = std::panic::catch_unwind(run) {
            eprintln!("schedule {seed}");
            std::panic::resume_unwind(panic);
        }
    }
    reached
}

fn check(quorums: &QuorumSystem<NodeId>, schedules: u64) {
    let reached = survive_all(quorums, schedules, false);
    assert!(
        reached.decided_amid_faults > schedules / 5,
        "too tame or too wild: {} of {schedules} decided before the healing",
        reached.decided_amid_faults
    );
    assert!(
        quorums.size() < 3 || reached.contested > schedules / 100,
        "too tame: values met in {} of {schedules} schedules",
        reached.contested
    );
}

/// Promises and acceptances of a lost disk arrive at any later time.
fn check_lost_disks(quorums: &QuorumSystem<NodeId>, schedules: u64) {
    let reached = survive_all(quorums, schedules, true);
    assert!(
        reached.decided_amid_faults > schedules / 20 && reached.lost_disks > 2 * schedules,
        "too tame or too wild: {} disks lost in {schedules} schedules, {} decided",
        reached.lost_disks,
        reached.decided_amid_faults
    );
}

#[test]
fn one_node_keeps_every_invariant_and_recovers() {
    check(&majority(1), 1_000);
}

#[test]
fn two_nodes_keep_every_invariant_and_recover() {
    check(&majority(2), 3_000);
}

#[test]
fn three_nodes_keep_every_invariant_and_recover() {
    check(&majority(3), 8_000);
}

#[test]
fn four_nodes_keep_every_invariant_and_recover() {
    check(&majority(4), 3_000);
}

#[test]
fn five_nodes_keep_every_invariant_and_recover() {
    check(&majority(5), 4_000);
}

/// Any two of five accept, any four promise; and the other way round.
#[test]
fn flexible_quorums_keep_every_invariant_and_recover() {
    let members = || (0..5).map(NodeId);
    check(&QuorumSystem::flexible(members(), 4, 2).unwrap(), 2_000);
    check(&QuorumSystem::flexible(members(), 2, 4).unwrap(), 2_000);
}

/// One heavy node and three light ones; the heavy one and any other decide.
#[test]
fn weighted_quorums_keep_every_invariant_and_recover() {
    let members = [(0, 3), (1, 1), (2, 1), (3, 1)].map(|(id, weight)| (NodeId(id), weight));
    check(&QuorumSystem::weighted(members).unwrap(), 2_000);
    check(&QuorumSystem::weighted_flexible(members, 3, 4).unwrap(), 2_000);
}

#[test]
fn nodes_that_lose_their_disks_keep_every_invariant_and_recover() {
    check_lost_disks(&majority(2), 1_000);
    check_lost_disks(&majority(3), 4_000);
    check_lost_disks(&majority(5), 2_000);
}

#[test]
fn disks_are_replaced_under_flexible_and_weighted_quorums() {
    let members = || (0..4).map(NodeId);
    check_lost_disks(&QuorumSystem::flexible(members(), 1, 4).unwrap(), 1_000);
    check_lost_disks(&QuorumSystem::flexible(members(), 3, 2).unwrap(), 1_000);
    let weights = [(0, 2), (1, 1), (2, 1), (3, 1)].map(|(id, weight)| (NodeId(id), weight));
    check_lost_disks(&QuorumSystem::weighted(weights).unwrap(), 1_000);
}
