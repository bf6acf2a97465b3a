//! Successive lost disks, with delayed messages of earlier rejoins and purges.

use std::time::Duration;

use quorum::QuorumSystem;
use stores::strong::{Config, Event, Message, Purges, Record, Request, Standing, Store, Timestamp};
use transport::cluster::Cluster;
use transport::network::Envelope;
use transport::{NodeId, Process, RequestId};

use super::harness::{Packet, TestCluster, majority, value};

fn is_copy(packet: &Envelope<Message>) -> bool {
    matches!(packet.message, Message::Copy { .. })
}

fn is_purge(packet: &Envelope<Message>) -> bool {
    matches!(packet.message, Message::Purge { .. })
}

fn purging(config: Config) -> Config {
    config.purge_interval(Duration::from_millis(10)).unwrap()
}

/// The node loses its disk during a write, rejoins, and writes again before the first write
/// arrives.
fn write_across_a_loss(cluster: &mut TestCluster, id: u32) {
    cluster.write(id, "x", "lost");
    cluster.deliver_where(|packet| !packet.is_update());
    let late = cluster.hold_where(|_| true);
    let used = cluster.store(id).version(b"x").unwrap().timestamp;

    cluster.lose_disk(id);
    cluster.settle();
    cluster.write(id, "x", "new");
    cluster.settle();
    assert!(cluster.store(id).version(b"x").unwrap().timestamp > used);

    cluster.wire.extend(late);
    cluster.settle();
    assert_eq!(cluster.holders("new").len(), cluster.nodes().len());
}

#[test]
fn delayed_copies_cause_no_timestamp_reuse() {
    let nodes = [0, 1, 2, 3].map(NodeId);
    let mut systems = Vec::from([2, 3, 4, 5, 7].map(majority));
    systems.push(QuorumSystem::flexible(nodes, 1, 4).unwrap());
    systems.push(QuorumSystem::flexible(nodes, 3, 2).unwrap());
    systems.push(QuorumSystem::weighted(nodes.into_iter().zip([2, 1, 1, 1])).unwrap());

    for quorums in systems {
        let mut cluster = TestCluster::with_old_disks(&quorums, 1, |config| config);
        let mut copies = Vec::new();
        for _ in 0..3 {
            cluster.lose_disk(0);
            cluster.deliver_where(|packet| !is_copy(packet));
            copies.extend(cluster.wire.iter().filter(|it| it.target == NodeId(1)).cloned());
            cluster.settle();

            // After a restart, node 1 mistakes each duplicate for a new rejoin.
            cluster.crash(1, 0);
            cluster.restart(1);
            cluster.wire.extend(copies.clone());
            cluster.settle();
            write_across_a_loss(&mut cluster, 1);
        }
        cluster.assert_linearizable();
    }
}

#[test]
fn reservations_survive_restarts_and_checkpoints() {
    for bytes_min in [0, 1 << 20] {
        let change = |config: Config| config.checkpoint_bytes_min(bytes_min);
        let mut cluster = TestCluster::with_old_disks(&majority(2), 1, change);
        cluster.lose_disk(1);
        cluster.settle();

        cluster.crash(0, 0);
        cluster.restart(0);
        write_across_a_loss(&mut cluster, 1);
        cluster.assert_linearizable();
    }
}

#[test]
fn purge_ignores_report_of_lost_disk() {
    let mut cluster = TestCluster::with_old_disks(&majority(3), 1, purging);
    cluster.write(0, "x", "a");
    cluster.settle();

    // Node 2 reports the tombstone. The delete and the purge are still in flight to node 1.
    cluster.delete(0, "x");
    cluster.settle_among(&[0, 2]);
    cluster.advance_ms(10);
    cluster.settle_among(&[0, 2]);
    let late = cluster.hold_where(|_| true);
    assert!(late.iter().any(is_purge));

    // Node 2 copies the value from node 1, and from node 0 only after the purge.
    cluster.lose_disk(2);
    cluster.deliver_where(|packet| !is_copy(packet));
    cluster.settle_among(&[1, 2]);
    cluster.wire.extend(late);
    cluster.settle_among(&[0, 1]);
    cluster.settle();

    let read = cluster.read(2, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, None);
    cluster.assert_linearizable();
}

#[test]
fn rejoined_leader_reuses_no_purge_number() {
    let mut cluster = TestCluster::with_old_disks(&majority(3), 1, purging);
    cluster.write(0, "x", "a");
    cluster.delete(0, "y");
    cluster.settle();
    cluster.advance_ms(10);
    let purge_of_y = cluster.hold_where(is_purge);
    assert_eq!(purge_of_y.len(), 2);

    // The next purge lists "x" in the position of "y". Node 2 has missed that delete.
    cluster.lose_disk(0);
    cluster.settle();
    cluster.delete(0, "x");
    cluster.settle_among(&[0, 1]);
    cluster.advance_ms(10);
    cluster.settle_among(&[0, 1]);
    cluster.wire = purge_of_y;
    cluster.settle();

    let read = cluster.read(2, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, None);
    cluster.assert_linearizable();
}

#[test]
fn rejoin_skips_no_oversized_version() {
    let mut cluster = TestCluster::with_old_disks(&majority(3), 1, |config| config);
    cluster.write(0, "x", "long");
    cluster.settle();

    let config = cluster.store(2).config().clone();
    cluster.configure(NodeId(2), config.clone().value_bytes_max(3).unwrap()).unwrap();
    cluster.lose_disk(2);
    cluster.settle();
    assert_eq!(cluster.store(2).standing(), Standing::Rejoining);

    cluster.crash(2, 0);
    cluster.configure(NodeId(2), config).unwrap();
    cluster.restart(2);
    cluster.settle();
    assert_eq!(cluster.store(2).standing(), Standing::Member);
    assert!(cluster.holds(2, "long"));
}

/// The second floor is what release 0.1.1 has on disk after a peer's rejoin.
#[test]
fn cluster_without_node_zero_writes_after_rejoin() {
    for counter in [0, 1 << 32] {
        let nodes @ [member, _] = [1, 2].map(NodeId);
        let quorums = QuorumSystem::majority(nodes).unwrap();
        let config = |id| Config::new(id, quorums.clone()).unwrap().replaces_lost_disk(true);
        let purges =
            Purges { floor: Timestamp { counter, ..Timestamp::ZERO }, ..Purges::default() };
        let records = [Record::Incarnation { number: 1 }, Record::Purged { purges, keys: vec![] }];

        let mut cluster = Cluster::<Store>::new(nodes, config);
        cluster.replace_disk(member, records).unwrap();
        let mut cluster = cluster.start().unwrap();
        cluster.settle().unwrap();

        let write = Request::Write { id: RequestId(1), key: "x".into(), value: value("a") };
        cluster.request(member, write).unwrap();
        cluster.settle().unwrap();
        assert!(matches!(cluster.events(member), [Event::Written { .. }]));
    }
}

/// A deadline that no step clears would make the event loop spin.
#[test]
fn detected_loss_stops_the_purge_timer() {
    // The timer runs only while the node holds a tombstone.
    let mut cluster = TestCluster::with(&majority(3), 1, purging);
    cluster.delete(1, "y");
    cluster.settle();
    let durable = cluster.nodes()[&NodeId(0)].disk().durable();
    let old_copy: Vec<_> = durable.iter().map(|it| it.record.clone()).collect();
    cluster.write(0, "x", "a");
    cluster.settle();

    cluster.replace_disk(NodeId(0), old_copy).unwrap();
    cluster.restart(0);
    cluster.settle();
    assert!(cluster.store(0).deadline().is_some());

    cluster.read(0, "x");
    cluster.settle();
    assert_eq!(cluster.store(0).standing(), Standing::DiskLost);
    assert_eq!(cluster.store(0).deadline(), None);
}
