//! Typical bugs of quorum registers, each as a scenario that would expose it.

use stores::strong::{Event, Timestamp};
use transport::{NodeId, RequestId};

use super::harness::{Packet, TestCluster, value};

fn timestamp(cluster: &TestCluster, request: RequestId) -> Timestamp {
    match cluster.event(request) {
        Event::Written { timestamp, .. } => *timestamp,
        other => panic!("not written: {other:?}"),
    }
}

/// The reason for the write-back (ABD §1; Lamport 1986: regular versus atomic). A write has reached
/// one replica. One reader sees it, and a later reader must not miss it.
#[test]
fn reads_have_no_new_old_inversion() {
    let mut cluster = TestCluster::new(3);
    cluster.write(0, "x", "old");
    cluster.settle();

    let write = cluster.write(0, "x", "new");
    cluster.deliver_where(|packet| !packet.is_update());
    // Hold back the writer's updates.
    let held = cluster.hold_where(|packet| packet.is_update());

    let first = cluster.read(1, "x");
    cluster.settle_among(&[0, 1]);
    assert_eq!(cluster.read_result(first).value, value("new"));
    cluster.wire.clear();

    // The quorum of the second reader leaves out the only replica that the writer had reached.
    let second = cluster.read(2, "x");
    cluster.settle_among(&[1, 2]);
    assert_eq!(cluster.read_result(second).value, value("new"));
    assert!(cluster.is_pending(write));

    cluster.wire = held;
    cluster.settle();
    cluster.assert_linearizable();
}

/// Two clients of one node write at once.
#[test]
fn concurrent_local_writes_get_distinct_timestamps() {
    for auto_sync in [true, false] {
        let mut cluster = TestCluster::new(3);
        cluster.sync_at_once(auto_sync);
        for id in 0..3 {
            cluster.sync(id);
        }

        let writes = ["a", "b", "c"].map(|text| cluster.write(0, "x", text));
        for _ in 0..20 {
            cluster.settle();
            for id in 0..3 {
                cluster.sync(id);
            }
        }

        let timestamps = writes.map(|write| timestamp(&cluster, write).counter);
        assert_eq!(timestamps, [1, 2, 3]);
        cluster.assert_linearizable();
    }
}

/// A writer crashes while its update is on the wire, restarts and writes another value.
#[test]
fn sent_timestamp_is_not_reused_after_restart() {
    for keep in [0, 1] {
        let mut cluster = TestCluster::new(3);
        cluster.sync_at_once(false);
        for id in 0..3 {
            cluster.sync(id);
        }

        cluster.write(0, "x", "a");
        cluster.deliver_where(|packet| !packet.is_update());
        // Updates that were already sent may arrive at any later time.
        let late = cluster.hold_where(|packet| packet.is_update());

        cluster.crash(0, keep);
        cluster.sync_at_once(true);
        for id in 1..3 {
            cluster.sync(id);
        }
        cluster.restart(0);
        cluster.wire.clear();
        let again = cluster.write(0, "x", "b");
        cluster.settle_among(&[0, 1]);
        assert!(cluster.is_written(again));

        cluster.wire.clear();
        cluster.wire = late;
        cluster.settle();
        let read = cluster.read(2, "x");
        cluster.settle();
        assert_eq!(cluster.read_result(read).value, value("b"));
        cluster.assert_linearizable();
    }
}

/// The timestamp was durable and had been sent when the writer crashed.
#[test]
fn restarted_writer_exceeds_stored_timestamp() {
    let mut cluster = TestCluster::new(3);
    cluster.write(0, "x", "a");
    cluster.deliver_where(|packet| !packet.is_update());
    let late = cluster.hold_where(|packet| packet.is_update());
    assert_eq!(late.len(), 2);

    cluster.crash(0, 0);
    cluster.restart(0);
    // Only the local replica of node 0 has the earlier timestamp.
    let again = cluster.write(0, "x", "b");
    cluster.settle_among(&[0, 1]);
    assert_eq!(timestamp(&cluster, again).counter, 2);

    cluster.wire = late;
    cluster.settle();
    cluster.assert_linearizable();
}

/// An acknowledgement from before a restart arrives when a new operation has the same number.
#[test]
fn response_to_earlier_incarnation_is_ignored() {
    let mut cluster = TestCluster::new(3);
    cluster.write(0, "x", "a");
    cluster.settle();
    cluster.write(0, "x", "b");
    cluster.deliver_where(|packet| !packet.is_stored());
    let stale = cluster.hold_where(|packet| packet.is_stored());
    assert_eq!(stale.len(), 2);

    cluster.crash(0, 0);
    cluster.restart(0);
    // Operation 1 of this incarnation is also a write.
    cluster.read(0, "x");
    let write = cluster.write(0, "x", "c");
    cluster.deliver_where(|packet| !packet.is_update());
    cluster.wire.clear();
    assert!(cluster.is_pending(write));

    cluster.wire = stale;
    cluster.settle();
    assert!(cluster.is_pending(write), "no peer has stored the write");
    cluster.assert_linearizable();
}

/// All replicas respond to a write's query. Late responses must not count as acknowledgements of
/// the update.
#[test]
fn query_response_does_not_acknowledge_update() {
    let mut cluster = TestCluster::new(3);
    let write = cluster.write(0, "x", "a");
    cluster.deliver_where(|packet| packet.is_query());
    cluster.deliver(0);

    // Phase 2 has begun, while the third node's phase 1 response is still in flight.
    cluster.deliver_where(|packet| !packet.is_update());
    assert!(cluster.is_pending(write));
    assert_eq!(cluster.holders("a"), [0].into());
    cluster.settle();
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}

#[test]
fn duplicate_response_counts_once() {
    let mut cluster = TestCluster::new(5);
    let write = cluster.write(0, "x", "a");
    let only = [0, 1];
    let duplicate_all = |cluster: &mut TestCluster| {
        let copies = cluster.wire.clone();
        cluster.wire.extend(copies);
    };

    duplicate_all(&mut cluster);
    cluster.deliver_where(|packet| only.contains(&packet.target.0) && packet.is_query());
    duplicate_all(&mut cluster);
    cluster.settle_among(&only);
    assert!(
        cluster.wire.iter().all(|packet| packet.is_query()),
        "two of five are not a read quorum"
    );

    cluster.deliver_where(|packet| !packet.is_update());
    duplicate_all(&mut cluster);
    cluster.deliver_where(|packet| packet.is_update() && packet.target == NodeId(1));
    duplicate_all(&mut cluster);
    cluster.deliver_where(|packet| packet.is_stored());
    assert!(cluster.is_pending(write), "two of five have stored it");

    cluster.settle();
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}

/// Otherwise a replica could acknowledge a version and then lose it in a crash.
#[test]
fn update_is_acknowledged_after_fsync() {
    let mut cluster = TestCluster::new(3);
    cluster.sync_at_once(false);
    for id in 0..3 {
        cluster.sync(id);
    }

    let write = cluster.write(0, "x", "a");
    for _ in 0..4 {
        cluster.settle();
        cluster.sync(0);
    }
    assert!(cluster.holds(1, "a") && cluster.holds(2, "a"));
    assert!(cluster.is_pending(write), "no disk but the writer's has synced");

    for id in [1, 2] {
        cluster.crash(id, 0);
        cluster.restart(id);
        cluster.sync(id);
    }
    let read = cluster.read(1, "x");
    cluster.settle_among(&[1, 2]);
    assert_eq!(cluster.read_result(read).value, None);
    cluster.assert_linearizable();
}

/// Otherwise a replica could report a version and then lose it in a crash.
#[test]
fn query_response_waits_for_fsync() {
    let mut cluster = TestCluster::new(3);
    cluster.sync_at_once(false);
    for id in 0..3 {
        cluster.sync(id);
    }

    cluster.write(0, "x", "a");
    for _ in 0..2 {
        cluster.deliver_where(|packet| !packet.is_update());
        cluster.sync(0);
    }

    // Node 1 has the version in memory only.
    cluster.deliver_where(|packet| packet.is_update() && packet.target == NodeId(1));
    assert!(cluster.holds(1, "a"));

    cluster.wire.clear();
    let read = cluster.read(2, "x");
    cluster.deliver_where(|packet| packet.target == NodeId(1));
    assert!(cluster.wire.iter().all(|packet| packet.source != NodeId(1)));

    cluster.sync(1);
    assert!(cluster.wire.iter().any(|packet| packet.source == NodeId(1)));
    cluster.deliver_where(|packet| packet.source == NodeId(1) && packet.target == NodeId(2));
    assert!(cluster.is_pending(read), "the write-back must be durable");
    cluster.sync(2);
    assert_eq!(cluster.read_result(read).value, value("a"));
    cluster.assert_linearizable();
}

/// Otherwise peers could spread a version that its writer then loses in a crash.
#[test]
fn update_is_sent_after_local_fsync() {
    let mut cluster = TestCluster::new(3);
    cluster.sync_at_once(false);
    let write = cluster.write(0, "x", "a");
    cluster.settle_among(&[0, 1]);
    assert!(cluster.holds(0, "a"));
    assert!(cluster.wire.iter().all(|packet| !packet.is_update()));

    cluster.sync(0);
    assert!(cluster.wire.iter().any(|packet| packet.is_update()));
    cluster.settle();
    cluster.sync(1);
    cluster.settle();
    assert!(cluster.is_written(write));
    cluster.assert_linearizable();
}

#[test]
fn local_replica_counts_after_fsync() {
    let mut cluster = TestCluster::new(5);
    cluster.write(0, "x", "a");
    cluster.deliver_where(|packet| !packet.is_update());
    cluster.wire.clear();

    // Node 1 finds the version at node 0 alone and writes it back: to itself, and to node 2.
    cluster.sync_at_once(false);
    let read = cluster.read(1, "x");
    cluster.settle_among(&[0, 1, 2]);
    cluster.sync(2);
    cluster.settle_among(&[1, 2]);
    assert_eq!(cluster.holders("a"), [0, 1, 2].into());
    assert!(cluster.is_pending(read), "two of five disks hold it");

    cluster.sync(1);
    assert_eq!(cluster.read_result(read).value, value("a"));
    cluster.assert_linearizable();
}

/// Otherwise a crash could cause the incarnation number in an operation ID to be reused.
#[test]
fn queries_wait_for_durable_incarnation() {
    let mut cluster = TestCluster::new(3);
    cluster.crash(0, 0);
    cluster.sync_at_once(false);
    cluster.restart(0);
    let (read, write) = (cluster.read(0, "x"), cluster.write(0, "x", "a"));
    assert_eq!(cluster.wire.len(), 0);

    cluster.sync(0);
    assert_eq!(cluster.wire.len(), 4);
    cluster.sync_at_once(true);
    cluster.settle();
    assert!(!cluster.is_pending(read) && cluster.is_written(write));
    cluster.assert_linearizable();
}

/// A deleted key does not come back from a replica that missed the delete.
#[test]
fn tombstone_wins_over_stale_value() {
    let mut cluster = TestCluster::new(3);
    cluster.write(0, "x", "a");
    cluster.settle();

    let delete = cluster.delete(1, "x");
    cluster.settle_among(&[0, 1]);
    assert!(cluster.is_written(delete));

    cluster.wire.clear();
    let read = cluster.read(2, "x");
    cluster.settle_among(&[0, 2]);
    let version = cluster.read_result(read);
    assert_eq!((version.value, version.timestamp.node), (None, NodeId(1)));
    cluster.assert_linearizable();
}

/// Verifies that the linearizability check used by these tests can fail.
#[test]
fn checker_detects_new_old_inversion() {
    use consistency_linearizable::{KvInput, KvOutput, ProcessId};
    let mut cluster = TestCluster::new(1);
    let invoke = |cluster: &mut TestCluster, process, input| {
        cluster.monitor.recorder.invoke(ProcessId(process), input, 0).unwrap()
    };

    invoke(&mut cluster, 0, KvInput::put("x", "new"));
    for (process, seen) in [(1, "new".into()), (2, consistency_linearizable::Value::Nil)] {
        let read = invoke(&mut cluster, process, KvInput::get("x"));
        cluster.monitor.recorder.ok(read, KvOutput::Value(seen), 0).unwrap();
    }
    assert!(cluster.is_violated());
}
