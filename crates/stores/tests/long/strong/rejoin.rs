//! Nodes lose their storage or return with an old copy, and rejoin one at a time under load.

use std::time::Duration;

use stores::strong::{Event, Record, Standing, Store};
use transport::environment::Seeded;
use transport::{NodeId, Recover};

use super::harness::{Generate, TestCluster, majority};
use testkit::times;

#[test]
fn disk_losses_preserve_linearizability() {
    let (mut losses, mut done) = (0, 0);
    for seed in 0..times(1_500) {
        let mut random = Seeded::new(seed);
        let members = [3, 3, 5][random.below(3)];
        let mut cluster = TestCluster::with_old_disks(&majority(members), seed, |config| {
            let config = config.request_timeout(Duration::from_millis(400)).unwrap();
            match seed % 2 {
                0 => config,
                _ => config.purge_interval(Duration::from_millis(10)).unwrap(),
            }
        });

        cluster.sync_at_once(false);
        for turn in 0..400 {
            let (id, key) = (random.below(members as usize) as u32, ["x", "y"][random.below(2)]);
            let packets = cluster.wire.len();
            match random.below(40) {
                0..=1 if cluster.is_up(id) => drop(cluster.write(id, key, &turn.to_string())),
                2 if cluster.is_up(id) => drop(cluster.delete(id, key)),
                3..=5 if cluster.is_up(id) => drop(cluster.read(id, key)),
                6 => cluster.crash(id, random.below(4)),
                7..=9 => cluster.restart(id),
                10 => cluster.advance_ms(1 + random.below(100) as u64),
                // Lose one disk at a time: the previous rejoin must have completed.
                11 if losses_are_repaired(&cluster) => {
                    losses += 1;
                    let copy = old_copy(&cluster, id, &mut random);
                    cluster.replace_disk(NodeId(id), copy).unwrap();
                    cluster.restart(id);
                }
                12..=20 => cluster.sync(id),
                21 if packets > 0 => drop(cluster.wire.remove(random.below(packets))),
                _ if packets > 0 => cluster.deliver(random.below(packets)),
                _ => {}
            }
        }

        // Stop the faults. Every node must then serve reads.
        cluster.sync_at_once(true);
        for _ in 0..10 {
            (0..members).for_each(|id| cluster.restart(id));
            cluster.settle();
            cluster.advance_ms(100);
        }
        for id in 0..members {
            let read = cluster.read(id, "x");
            cluster.settle();
            let _ = cluster.read_result(read);
        }

        let events = cluster.monitor.events.values();
        done += events.filter(|event| !matches!(event, Event::Refused { .. })).count();
        cluster.assert_linearizable();
    }

    assert!(losses > 1_500 && done > 15_000, "{losses} lost disks, {done} requests done");
}

/// An empty log, or a prefix of the node's log with which it has detected the loss of the rest.
fn old_copy(cluster: &TestCluster, id: u32, random: &mut Seeded) -> Vec<Record> {
    if random.below(2) == 0 {
        return Vec::new();
    }
    let log = cluster.nodes()[&NodeId(id)].disk().durable();
    let prefix = log[..=random.below(log.len())].iter().map(|stored| stored.record.clone());
    prefix.chain([Record::Standing(Standing::DiskLost)]).collect()
}

/// Whether every node is a member, durably.
fn losses_are_repaired(cluster: &TestCluster) -> bool {
    (cluster.nodes().values()).all(|node| {
        let records = node.disk().durable().to_vec();
        let is_member = match Store::recover(node.config(), records) {
            Ok(store) => store.standing() == Standing::Member,
            Err(_) => false,
        };
        is_member && !node.disk().durable().is_empty()
    })
}
