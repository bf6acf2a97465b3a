//! Tombstone repair: every tombstone is purged, whichever member missed whichever message.

use std::time::Duration;

use stores::strong::{Config, Message, Record, Request, Standing, Store, Timestamp, Version};
use transport::cluster::Cluster;
use transport::network::Envelope;
use transport::{NodeId, RequestId};

use super::harness::{TestCluster, majority, value};

const INTERVAL: Duration = Duration::from_millis(10);
const NODES: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

fn purging(config: Config) -> Config {
    config.purge_interval(INTERVAL).unwrap()
}

/// A cluster whose nodes start with these records.
fn with_disks(keys_max: usize, disk: impl Fn(NodeId) -> Vec<Record>) -> Cluster<Store> {
    let config = |id| purging(Config::new(id, majority(3)).unwrap()).replaces_lost_disk(true);
    let mut cluster = Cluster::new(NODES, |id| config(id).keys_max(keys_max).unwrap());
    for node in NODES {
        let start = Record::Incarnation { number: 1 };
        cluster.replace_disk(node, [start].into_iter().chain(disk(node))).unwrap();
    }
    cluster.with_steps_max(10_000_000).start().unwrap()
}

fn record(key: &str, counter: u64, node: NodeId, text: Option<&str>) -> Record {
    let version = Version { timestamp: Timestamp { counter, node }, value: text.map(Into::into) };
    Record::Version { key: key.into(), version }
}

/// Tombstones that only this node holds.
fn tombstones(node: NodeId, count: usize) -> Vec<Record> {
    (0..count).map(|number| record(&format!("{node}-{number}"), 1, node, None)).collect()
}

const fn is_write_back(packet: &Envelope<Message>) -> bool {
    matches!(packet.message, Message::WriteBack { .. })
}

fn keys(cluster: &Cluster<Store>) -> [usize; 3] {
    NODES.map(|node| cluster.running(node).unwrap().versions().len())
}

/// Each replica has nothing, or one of four versions: a value, a tombstone, a value, a tombstone.
#[test]
fn any_difference_ends_without_tombstones() {
    for code in 0..125_u64 {
        let counter = |node: NodeId| code / 5_u64.pow(node.0) % 5;
        let writer = NODES.into_iter().max_by_key(|&node| counter(node)).unwrap();
        let mut cluster = with_disks(10, |node| match counter(node) {
            0 => vec![],
            counter => vec![record("x", counter, writer, (counter % 2 == 1).then_some("a"))],
        });
        cluster.run(30 * INTERVAL).unwrap();

        let versions = NODES.map(|node| cluster.running(node).unwrap().version(b"x").cloned());
        assert!(versions.iter().flatten().all(|it| it.value.is_some()), "{code}: {versions:?}");
        let newest = versions.iter().flatten().map(|it| it.timestamp.counter).max();
        assert_eq!(newest, Some(counter(writer)).filter(|counter| counter % 2 == 1), "{code}");

        for _ in 0..20 {
            cluster.tick().unwrap();
            assert!(cluster.wire.is_empty(), "{code}: the idle cluster sends {:?}", cluster.wire);
        }
    }
}

#[test]
fn missed_end_of_purge_is_repaired() {
    let mut cluster = TestCluster::with(&majority(3), 1, purging);
    cluster.delete(0, "x");
    cluster.settle();
    cluster.advance_ms(10);
    cluster.deliver_where(|packet| !matches!(packet.message, Message::PurgeEnd { .. }));
    assert_eq!(cluster.hold_where(|_| true).len(), 2);

    cluster.run(20 * INTERVAL).unwrap();
    assert!((0..3).all(|id| cluster.store(id).versions().len() == 0));
    cluster.assert_linearizable();
}

#[test]
fn only_leader_repeats_end_of_completed_purge() {
    let mut cluster = with_disks(10, |_| tombstones(NODES[0], 1));
    let request = || Message::PurgeEndRequest { purge: 1 };
    cluster.wake(NODES[0]).unwrap();
    assert_eq!(cluster.inject(NODES[0], NODES[1], request()).unwrap(), []);

    cluster.settle().unwrap();
    let end = Message::PurgeEnd { purge: 1, places: vec![0] };
    assert_eq!(cluster.inject(NODES[0], NODES[1], request()).unwrap(), [end]);
    assert_eq!(cluster.inject(NODES[2], NODES[1], request()).unwrap(), []);
}

/// The leader never repeats its request, so only the members can complete the purge.
#[test]
fn member_repeats_lost_response_to_purge() {
    let mut cluster = with_disks(10, |_| tombstones(NODES[0], 1));
    cluster.wake(NODES[0]).unwrap();
    while !cluster.wire.is_empty() {
        cluster.wire.retain(|it| !matches!(it.message, Message::PurgeHeld { .. }));
        if !cluster.wire.is_empty() {
            cluster.deliver(0).unwrap();
        }
    }

    for _ in 0..100 {
        cluster.advance(INTERVAL);
        for member in &NODES[1..] {
            cluster.wake(*member).unwrap();
        }
        cluster.settle().unwrap();
    }
    assert_eq!(keys(&cluster), [0; 3]);
}

/// No replica has room for a tombstone of another, and all restart while they are over the limit.
#[test]
fn full_replicas_recover() {
    for lost_disk in [None, Some(NODES[1])] {
        let mut cluster = with_disks(2, |node| tombstones(node, 6));
        if let Some(node) = lost_disk {
            cluster.replace_disk(node, []).unwrap();
            cluster.restart(node).unwrap();
        }
        cluster
            .run_until(|cluster| keys(cluster)[1] > 6 || cluster.now().as_nanos() > 1 << 30)
            .unwrap();
        for node in NODES {
            cluster.crash(node, 0).unwrap();
            cluster.restart(node).unwrap();
        }
        cluster.run(50 * INTERVAL).unwrap();
        assert_eq!(keys(&cluster), [0; 3]);

        let write = Request::Write { id: RequestId(1), key: "new".into(), value: value("a") };
        cluster.request(NODES[1], write).unwrap();
        cluster.settle().unwrap();
        assert_eq!(keys(&cluster), [1; 3]);
    }
}

#[test]
fn write_backs_are_batched_and_back_off() {
    let mut cluster = with_disks(10_000, |node| tombstones(node, [0, 5_000, 0][node.0 as usize]));
    cluster.crash(NODES[0], 0).unwrap();
    let mut batches = Vec::new();
    while cluster.now().since(Default::default()) < 640 * INTERVAL {
        cluster.wake(NODES[1]).unwrap();
        batches.push(cluster.wire.drain(..).count());
    }
    assert!(batches.len() < 16 && batches.iter().max() == Some(&4_096), "{batches:?}");

    cluster.restart(NODES[0]).unwrap();
    cluster.run(80 * INTERVAL).unwrap();
    assert_eq!(keys(&cluster), [0; 3]);
}

#[test]
fn newer_values_return_in_bounded_batches() {
    let large = "a".repeat(600_000);
    let mut cluster = with_disks(10, |node| {
        let version = |key| match node.0 {
            0 => record(key, 1, NODES[1], None),
            _ => record(key, 2, NODES[1], Some(&large)),
        };
        ["a", "b", "c", "d", "e"].map(version).into()
    });
    cluster.wake(NODES[0]).unwrap();
    cluster.deliver(0).unwrap();
    assert_eq!(cluster.wire.iter().filter(|packet| is_write_back(packet)).count(), 2);

    cluster.run(5 * INTERVAL).unwrap();
    assert!(cluster.running(NODES[0]).unwrap().versions().all(|(_, it)| it.value.is_some()));
}

#[test]
fn delayed_write_back_resurrects_nothing() {
    let mut cluster = with_disks(10, |node| match node.0 {
        0 => vec![record("x", 1, NODES[1], None)],
        _ => vec![record("x", 2, NODES[1], Some("a"))],
    });
    cluster.wake(NODES[0]).unwrap();
    cluster.deliver(0).unwrap();
    let late = cluster.wire.iter().find(|packet| is_write_back(packet)).unwrap().clone();

    let delete = Request::Write { id: RequestId(1), key: "x".into(), value: None };
    cluster.request(NODES[1], delete).unwrap();
    cluster.run(5 * INTERVAL).unwrap();
    cluster.wire.push_back(late);
    cluster.settle().unwrap();
    assert_eq!(keys(&cluster), [0; 3]);
}

/// Otherwise a crash could erase the version, and its timestamp would get a second value.
#[test]
fn write_back_waits_for_the_disk() {
    let mut cluster = TestCluster::with(&majority(3), 1, purging);
    cluster.sync_at_once(false);
    cluster.delete(1, "x");
    cluster.run(20 * INTERVAL).unwrap();
    assert!(cluster.store(1).version(b"x").is_some());
    assert_eq!(cluster.store(0).version(b"x"), None);
}

#[test]
fn forgotten_own_tombstone_reveals_disk_loss() {
    let mut cluster = with_disks(10, |node| tombstones(NODES[2], [2, 2, 0][node.0 as usize]));
    cluster.run(20 * INTERVAL).unwrap();
    assert_eq!(cluster.running(NODES[2]).unwrap().standing(), Standing::DiskLost);
    assert_eq!(cluster.running(NODES[2]).unwrap().purges().entered, 0);
    assert_eq!(cluster.events(NODES[2]).len(), 1);
}
