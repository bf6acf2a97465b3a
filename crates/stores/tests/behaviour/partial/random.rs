//! Random schedules with loss, reordering, crashes and slow disks, checked against the guarantees
//! of the `partial` module.

use std::collections::BTreeMap;

use quorum::{Expression, QuorumSystem};
use stores::partial::{Config, Event, ReadFanout};
use transport::environment::Seeded;
use transport::{Bytes, NodeId, RequestId};

use super::harness::{Generate, TestCluster};

/// A pending client operation.
#[derive(Clone, Copy, Debug)]
enum Pending {
    Write(RequestId),
    Read(RequestId),
}

fn number(value: Option<&Bytes>) -> usize {
    value.map_or(0, |value| std::str::from_utf8(value).unwrap().parse().unwrap())
}

/// A read quorum is the first two nodes, or the third. A write quorum is the third and one other.
fn uneven() -> QuorumSystem<NodeId> {
    let [first, second, third] = [0, 1, 2].map(|id| Expression::node(NodeId(id)));
    let pair = Expression::all([first, second]).unwrap();
    QuorumSystem::from_reads(Expression::any([pair, third]).unwrap()).unwrap()
}

/// With one writer, each read returns the last write that completed before it began, or a
/// concurrent write.
#[test]
fn intersecting_quorums_give_regular_reads() {
    let mut checked = 0;
    for seed in 0..600 {
        let (read, write) = [(2, 2), (1, 3), (3, 1), (3, 2)][seed as usize % 4];
        let asks = [ReadFanout::All, ReadFanout::Quorum][(seed / 4) as usize % 2];
        let mut cluster = TestCluster::with(3, read, write, seed, |config| {
            let config = match seed / 8 % 4 {
                3 => Config::on(config.id(), uneven()).unwrap(),
                _ => config,
            };
            config.read_fanout(asks).read_repair(seed % 3 == 0)
        });
        cluster.sync_at_once(seed % 5 == 0);

        let mut random = Seeded::new(!seed);
        let mut open: Vec<Pending> = vec![];
        let (mut begun, mut ended) = (0, 0);
        let mut least: BTreeMap<RequestId, usize> = BTreeMap::new();

        for _ in 0..400 {
            match random.below(16) {
                0 if !open.iter().any(|operation| matches!(operation, Pending::Write(_)))
                    && cluster.is_up(0) =>
                {
                    begun += 1;
                    open.push(Pending::Write(cluster.write(0, "x", &begun.to_string())));
                }
                1 => {
                    let id = random.below(3) as u32;
                    if cluster.is_up(id) {
                        let read = cluster.read(id, "x");
                        least.insert(read, ended);
                        open.push(Pending::Read(read));
                    }
                }
                2 => cluster.advance_ms(random.below(100) as u64),
                3 if random.below(8) == 0 => {
                    let id = random.below(3) as u32;
                    if cluster.is_up(id) {
                        cluster.crash(id, random.below(3));
                    }
                }
                4 => cluster.restart(random.below(3) as u32),
                5 if !cluster.wire.is_empty() => {
                    let index = random.below(cluster.wire.len());
                    cluster.wire.remove(index);
                }
                6..=9 => cluster.sync(random.below(3) as u32),
                _ if !cluster.wire.is_empty() => {
                    let index = random.below(cluster.wire.len());
                    cluster.deliver(index);
                }
                _ => {}
            }

            // Check the operations that have completed.
            open.retain(|operation| {
                let (Pending::Write(id) | Pending::Read(id)) = *operation;
                let Some(event) = cluster.monitor.events.get(&id) else {
                    return cluster.monitor.open.contains_key(&id);
                };
                match event {
                    Event::Written { .. } => ended = begun,
                    Event::Read { version, .. } => {
                        let found = number(version.value.as_ref());
                        let least = least[&id];
                        assert!(
                            (least..=begun).contains(&found),
                            "seed {seed}: {found} is not in {least}..={begun}"
                        );
                        checked += 1;
                    }
                    _ => {}
                }
                false
            });
        }
    }

    assert!(checked > 2_000, "{checked}");
}

/// This holds for any number of writers and any quorums, if all writes arrive before their timeout.
#[test]
fn replicas_converge_when_all_writes_arrive() {
    for seed in 0..200 {
        let (read, write) = (1 + seed as usize % 3, 1 + (seed / 3) as usize % 3);
        let mut cluster = TestCluster::with(3, read, write, seed, |config| config);
        let mut random = Seeded::new(!seed);
        for text in 0..30 {
            let id = random.below(3) as u32;
            let key = ["x", "y", "z"][random.below(3)];
            if random.below(2) == 0 {
                cluster.write(id, key, &text.to_string());
            } else {
                cluster.read(id, key);
            }

            for _ in 0..random.below(8) {
                if !cluster.wire.is_empty() {
                    let index = random.below(cluster.wire.len());
                    // Lost messages are retransmitted.
                    match random.below(4) {
                        0 => drop(cluster.wire.remove(index)),
                        _ => cluster.deliver(index),
                    }
                }
            }
        }

        for _ in 0..4 {
            cluster.settle();
            cluster.advance_ms(1_000);
        }

        assert!(cluster.monitor.open.is_empty());
        let states: Vec<Vec<_>> = (0..3).map(|id| cluster.store(id).versions().collect()).collect();
        assert_eq!(states[0], states[1]);
        assert_eq!(states[1], states[2]);
    }
}
