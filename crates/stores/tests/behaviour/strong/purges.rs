//! Tombstone garbage collection: it removes deleted keys, and resurrects nothing.

use std::time::Duration;

use stores::strong::{Config, Message};
use transport::NodeId;

use super::harness::{Packet, TestCluster, majority, value};

fn new_cluster() -> TestCluster {
    let purging = |config: Config| config.purge_interval(Duration::from_millis(10)).unwrap();
    TestCluster::with(&majority(3), 1, purging)
}

fn keys(cluster: &TestCluster) -> usize {
    (0..3).map(|id| cluster.store(id).versions().len()).sum()
}

fn run_ms(cluster: &mut TestCluster, millis: u64) {
    for _ in 0..millis / 5 {
        cluster.settle();
        cluster.advance_ms(5);
    }
    cluster.settle();
}

#[test]
fn purged_key_can_be_written_again() {
    let mut cluster = new_cluster();
    cluster.write(0, "x", "a");
    run_ms(&mut cluster, 20);

    cluster.delete(1, "x");
    run_ms(&mut cluster, 100);
    assert_eq!(keys(&cluster), 0);
    let read = cluster.read(2, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, None);

    cluster.write(2, "x", "b");
    run_ms(&mut cluster, 100);
    let read = cluster.read(0, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, value("b"));
    cluster.assert_linearizable();
}

#[test]
fn purge_waits_for_crashed_member() {
    let mut cluster = new_cluster();
    cluster.write(0, "x", "a");
    run_ms(&mut cluster, 20);

    cluster.crash(2, 0);
    cluster.delete(0, "x");
    run_ms(&mut cluster, 1_000);
    assert_eq!(cluster.store(0).versions().len(), 1);

    cluster.restart(2);
    run_ms(&mut cluster, 2_000);
    assert_eq!(keys(&cluster), 0);
    let read = cluster.read(2, "x");
    cluster.settle();
    assert_eq!(cluster.read_result(read).value, None);
}

#[test]
fn delayed_update_after_purge_is_ignored() {
    let mut cluster = new_cluster();
    cluster.write(0, "x", "a");
    let to_2 = |packet: &transport::network::Envelope<Message>| packet.target == NodeId(2);
    cluster.deliver_where(|packet| !packet.is_update() || !to_2(packet));
    let late = cluster.hold_where(|packet| packet.is_update());
    assert_eq!(late.len(), 1);

    run_ms(&mut cluster, 20);
    cluster.delete(1, "x");
    run_ms(&mut cluster, 100);
    assert_eq!(keys(&cluster), 0);

    cluster.wire.extend(late);
    cluster.settle();
    assert_eq!(keys(&cluster), 0);
    cluster.assert_linearizable();
}

/// One member misses `PurgeEnd`. Its tombstone must not hide a later write.
#[test]
fn later_write_wins_over_leftover_tombstone() {
    let mut cluster = new_cluster();
    for text in ["a", "b", "c"] {
        cluster.write(0, "x", text);
        run_ms(&mut cluster, 20);
    }

    cluster.delete(0, "x");
    for _ in 0..20 {
        cluster.deliver_where(|packet| !matches!(packet.message, Message::PurgeEnd { .. }));
        cluster.advance_ms(5);
        drop(cluster.hold_where(|packet| {
            matches!(packet.message, Message::PurgeEnd { .. }) && packet.target == NodeId(2)
        }));
    }
    assert_eq!(cluster.store(0).versions().len(), 0);
    assert_eq!(cluster.store(2).versions().len(), 1);

    let write = cluster.write(0, "x", "new");
    cluster.settle_among(&[0, 1]);
    assert!(cluster.is_written(write));

    cluster.wire.clear();
    let read = cluster.read(1, "x");
    cluster.settle_among(&[1, 2]);
    assert_eq!(cluster.read_result(read).value, value("new"));
    cluster.assert_linearizable();
}
