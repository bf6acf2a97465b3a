//! Successive lost disks, with delayed messages of earlier rejoins and purges.

use std::time::Duration;

use quorum::QuorumSystem;
use stores::strong::{Config, Event, Message, Purges, Record, Request, Standing, Store, Timestamp};
use transport::cluster::Cluster;
use transport::{Envelope, NodeId, Process, RequestId};

use super::world::{Packet, World, majority, value};

fn is_copy(packet: &Envelope<Message>) -> bool {
    matches!(packet.message, Message::Copy { .. })
}

fn is_purge(packet: &Envelope<Message>) -> bool {
    matches!(packet.message, Message::Purge { .. })
}

fn purging(config: Config) -> Config {
    config.purge_interval(Duration::from_millis(10)).unwrap()
}

/// The node loses its disk during a write, rejoins, and writes again before the first one arrives.
fn write_across_a_loss(world: &mut World, id: u32) {
    world.write(id, "x", "lost");
    world.deliver_where(|packet| !packet.is_update());
    let late = world.hold_where(|_| true);
    let used = world.store(id).version(b"x").unwrap().timestamp;

    world.lose_disk(id);
    world.settle();
    world.write(id, "x", "new");
    world.settle();
    assert!(world.store(id).version(b"x").unwrap().timestamp > used);

    world.wire.extend(late);
    world.settle();
    assert_eq!(world.holders("new").len(), world.nodes().len());
}

#[test]
fn delayed_copies_cause_no_timestamp_reuse() {
    let nodes = [0, 1, 2, 3].map(NodeId);
    let mut systems = Vec::from([2, 3, 4, 5, 7].map(majority));
    systems.push(QuorumSystem::flexible(nodes, 1, 4).unwrap());
    systems.push(QuorumSystem::flexible(nodes, 3, 2).unwrap());
    systems.push(QuorumSystem::weighted(nodes.into_iter().zip([2, 1, 1, 1])).unwrap());

    for quorums in systems {
        let mut world = World::with_old_disks(&quorums, 1, |config| config);
        let mut copies = Vec::new();
        for _ in 0..3 {
            world.lose_disk(0);
            world.deliver_where(|packet| !is_copy(packet));
            copies.extend(world.wire.iter().filter(|it| it.target == NodeId(1)).cloned());
            world.settle();

            // After a restart, node 1 takes each duplicate for a new rejoin.
            world.crash(1, 0);
            world.restart(1);
            world.wire.extend(copies.clone());
            world.settle();
            write_across_a_loss(&mut world, 1);
        }
        world.judge();
    }
}

#[test]
fn reservations_survive_restarts_and_checkpoints() {
    for bytes_min in [0, 1 << 20] {
        let change = |config: Config| config.checkpoint_bytes_min(bytes_min);
        let mut world = World::with_old_disks(&majority(2), 1, change);
        world.lose_disk(1);
        world.settle();

        world.crash(0, 0);
        world.restart(0);
        write_across_a_loss(&mut world, 1);
        world.judge();
    }
}

#[test]
fn purge_ignores_report_of_lost_disk() {
    let mut world = World::with_old_disks(&majority(3), 1, purging);
    world.write(0, "x", "a");
    world.settle();

    // Node 2 reports the tombstone. The delete and the purge are still in flight to node 1.
    world.delete(0, "x");
    world.settle_among(&[0, 2]);
    world.pass_ms(10);
    world.settle_among(&[0, 2]);
    let late = world.hold_where(|_| true);
    assert!(late.iter().any(is_purge));

    // Node 2 copies the value from node 1, and asks node 0 only after the purge.
    world.lose_disk(2);
    world.deliver_where(|packet| !is_copy(packet));
    world.settle_among(&[1, 2]);
    world.wire.extend(late);
    world.settle_among(&[0, 1]);
    world.settle();

    let read = world.read(2, "x");
    world.settle();
    assert_eq!(world.found(read).value, None);
    world.judge();
}

#[test]
fn rejoined_leader_reuses_no_purge_number() {
    let mut world = World::with_old_disks(&majority(3), 1, purging);
    world.write(0, "x", "a");
    world.delete(0, "y");
    world.settle();
    world.pass_ms(10);
    let purge_of_y = world.hold_where(is_purge);
    assert_eq!(purge_of_y.len(), 2);

    // The next purge lists "x" in the position of "y". Node 2 has missed that delete.
    world.lose_disk(0);
    world.settle();
    world.delete(0, "x");
    world.settle_among(&[0, 1]);
    world.pass_ms(10);
    world.settle_among(&[0, 1]);
    world.wire = purge_of_y;
    world.settle();

    let read = world.read(2, "x");
    world.settle();
    assert_eq!(world.found(read).value, None);
    world.judge();
}

#[test]
fn rejoin_skips_no_oversized_version() {
    let mut world = World::with_old_disks(&majority(3), 1, |config| config);
    world.write(0, "x", "long");
    world.settle();

    let config = world.store(2).config().clone();
    world.configure(NodeId(2), config.clone().value_bytes_max(3).unwrap()).unwrap();
    world.lose_disk(2);
    world.settle();
    assert_eq!(world.store(2).standing(), Standing::Rejoining);

    world.crash(2, 0);
    world.configure(NodeId(2), config).unwrap();
    world.restart(2);
    world.settle();
    assert_eq!(world.store(2).standing(), Standing::Member);
    assert!(world.holds(2, "long"));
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
    let mut world = World::with(&majority(3), 1, purging);
    world.write(0, "x", "a");
    world.settle();

    world.lose_disk(0);
    world.read(0, "x");
    world.settle();
    assert_eq!(world.store(0).standing(), Standing::DiskLost);
    assert_eq!(world.store(0).deadline(), None);
}
