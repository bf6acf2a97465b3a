//! Regression tests for bugs of other implementations, each with its source.

use std::time::Duration;

use stores::eventual::Versions;
use transport::NodeId;
use transport::environment::Choose;

use super::harness::{TestCluster, empty, put, values};

fn fresh() -> Versions {
    Versions::new(3).unwrap()
}

// riak_test pull request 383 and riak_kv pull request 746: with one clock per value and server-side
// counters, interleaved read-modify-write cycles grew siblings without bound.
#[test]
fn interleaved_writers_cause_no_sibling_explosion() {
    let mut versions = fresh();
    let (mut alice, mut bob) = (empty(), empty());
    for round in 0..200 {
        versions.put(0, &alice, format!("a{round}").as_str().into()).unwrap();
        alice = versions.context().clone();
        versions.put(0, &bob, format!("b{round}").as_str().into()).unwrap();
        bob = versions.context().clone();
        assert!(versions.siblings().len() <= 2, "round {round}: {versions:?}");
    }
}

#[test]
fn stale_context_keeps_unseen_siblings() {
    let mut versions = fresh();
    versions.put(0, &empty(), "first".into()).unwrap();
    let stale = versions.context().clone();
    versions.put(0, &stale, "second".into()).unwrap();
    versions.put(0, &stale, "third".into()).unwrap();
    assert_eq!(values(&versions), ["second", "third"]);
    versions.delete(&stale).unwrap();
    assert_eq!(values(&versions), ["second", "third"]);
}

#[test]
fn blind_write_adds_sibling() {
    let mut versions = fresh();
    versions.put(0, &empty(), "first".into()).unwrap();
    versions.put(0, &empty(), "second".into()).unwrap();
    versions.put(1, &empty(), "third".into()).unwrap();
    assert_eq!(values(&versions), ["first", "second", "third"]);
}

// riak_dt pull request 82: an item that is present on both sides of a merge, under different dots,
// must be removed if each side removed the dot that the other kept.
#[test]
fn merge_removes_mutually_deleted_item() {
    let (mut a, mut b) = (fresh(), fresh());
    a.put(0, &empty(), "item".into()).unwrap();
    b.put(1, &empty(), "item".into()).unwrap();
    let (of_a, of_b) = (a.clone(), b.clone());

    // Each side sees the item of the other and removes that one only.
    a.merge(&of_b).unwrap();
    a.delete(of_b.context()).unwrap();
    b.merge(&of_a).unwrap();
    b.delete(of_a.context()).unwrap();
    assert_eq!((values(&a), values(&b)), (vec!["item".into()], vec!["item".into()]));

    a.merge(&b).unwrap();
    assert!(a.is_tombstone(), "each dot was removed on one side: {a:?}");
}

// rust-crdt#35: a merge compared against a clock that it had already advanced, and dropped the
// other side's additions. Its unit tests used unreachable states, and missed the bug.
#[test]
fn merge_compares_with_original_clock() {
    let (mut a, mut b) = (fresh(), fresh());
    a.put(0, &empty(), "here".into()).unwrap();
    b.put(1, &empty(), "there".into()).unwrap();
    a.merge(&b).unwrap();
    assert_eq!(values(&a), ["here", "there"]);
}

// topgun pull request 54: a remove dropped values that were written at the same time elsewhere.
#[test]
fn delete_keeps_concurrent_value() {
    let mut cluster = TestCluster::new(3, 1);
    let seen = cluster.put(0, "fruit", "apple", &empty());
    cluster.run_until(TestCluster::converged);

    cluster.isolate(2);
    cluster.put(2, "fruit", "pear", seen.context());
    let left = cluster.delete(0, "fruit", seen.context());
    assert!(left.is_tombstone());

    cluster.heal();
    cluster.run_until(TestCluster::converged);
    assert_eq!(cluster.values_at(0, "fruit"), ["pear"]);
}

// topgun pull request 54 and scylladb#3561: repair compared live rows only, so a delete that one
// replica missed was never found.
#[test]
fn anti_entropy_repairs_missed_delete() {
    let mut cluster = TestCluster::new(2, 1);
    let seen = cluster.put(0, "fruit", "apple", &empty());
    cluster.run_until(TestCluster::converged);

    cluster.isolate(1);
    cluster.delete(0, "fruit", seen.context());
    cluster.run_for(Duration::from_secs(1));
    assert_eq!(cluster.values_at(1, "fruit"), ["apple"], "node 1 has missed the delete");

    cluster.heal();
    cluster.run_until(TestCluster::converged);
    assert!(cluster.values_at(1, "fruit").is_empty());
    assert!(cluster.store(1).versions(b"fruit").unwrap().is_tombstone());
}

// The replica needs the tombstone in case a delayed message delivers the value later.
#[test]
fn tombstone_reaches_replica_without_value() {
    let mut cluster = TestCluster::new(2, 1);
    cluster.isolate(1);
    let seen = cluster.put(0, "fruit", "apple", &empty());
    cluster.delete(0, "fruit", seen.context());
    cluster.run_for(Duration::from_millis(10));

    cluster.heal();
    cluster.run_for(Duration::from_secs(1));
    assert!(cluster.converged());
    let versions = cluster.store(1).versions(b"fruit");
    assert!(versions.is_some_and(Versions::is_tombstone));
}

// riak_kv#311, scylladb#8970: a late message brings a deleted value back.
#[test]
fn delayed_write_does_not_resurrect_value() {
    let mut cluster = TestCluster::new(2, 1);
    let seen = cluster.put(0, "fruit", "apple", &empty());

    // Delay the write, so that the delete overtakes it.
    let late: Vec<_> = std::mem::take(&mut cluster.in_flight).into_values().collect();
    assert_eq!(late.len(), 1);
    cluster.delete(0, "fruit", seen.context());
    cluster.run_until(TestCluster::converged);

    for envelope in late {
        let (from, message) = (envelope.source, envelope.message);
        cluster.step(envelope.target, transport::Input::Message { from, message });
    }
    assert!(cluster.values_at(1, "fruit").is_empty());
    assert!(cluster.converged());
}

// A client reads at one node and writes at another that is behind.
#[test]
fn put_replaces_write_not_yet_received() {
    let mut cluster = TestCluster::new(2, 1);
    cluster.isolate(1);
    let seen = cluster.put(0, "fruit", "apple", &empty());
    let written = cluster.put(1, "fruit", "pear", seen.context());
    assert_eq!(values(&written), ["pear"]);
    cluster.heal();
    cluster.run_until(TestCluster::converged);
    assert_eq!(cluster.values_at(0, "fruit"), ["pear"], "the apple was replaced before it arrived");
}

#[test]
fn delete_covers_write_not_yet_received() {
    let mut cluster = TestCluster::new(2, 1);
    cluster.isolate(1);
    let seen = cluster.put(0, "fruit", "apple", &empty());
    assert!(cluster.delete(1, "fruit", seen.context()).is_tombstone());
    cluster.heal();
    cluster.run_until(TestCluster::converged);
    assert!(cluster.values_at(0, "fruit").is_empty());
}

#[test]
fn delete_covers_overwrite_not_yet_received() {
    let mut cluster = TestCluster::new(2, 1);
    let first = cluster.put(0, "fruit", "apple", &empty());
    cluster.run_until(TestCluster::converged);
    cluster.isolate(1);
    let second = cluster.put(0, "fruit", "pear", first.context());
    assert!(cluster.delete(1, "fruit", second.context()).is_tombstone());
    cluster.heal();
    cluster.run_until(TestCluster::converged);
    assert!(cluster.values_at(0, "fruit").is_empty(), "the pear was deleted before it arrived");
}

// A replica that resumes from an older counter after a restart assigns one dot to two writes, and
// the merge loses one of them.
#[test]
fn dots_are_not_reused_after_crash() {
    let mut cluster = TestCluster::new(2, 1);
    let first = cluster.put(0, "fruit", "apple", &empty());
    cluster.run_until(TestCluster::converged);
    cluster.crash(NodeId(0));
    cluster.restart(NodeId(0));
    let second = cluster.put(0, "fruit", "pear", &empty());
    assert_ne!(first.siblings()[0].dot, second.siblings()[1].dot);
    cluster.run_until(TestCluster::converged);
    assert_eq!(cluster.values_at(1, "fruit"), ["apple", "pear"]);
}

// The dot of a write that is lost in a crash is reused. That is safe, because all responses and
// messages wait for the disk.
#[test]
fn unsynced_dot_is_never_exposed() {
    let mut cluster = TestCluster::new(2, 1);
    cluster.sync_after = None;
    cluster.submit(NodeId(0), put("fruit", "lost", &empty()));
    let read =
        cluster.submit(NodeId(0), |id| stores::eventual::Request::Get { id, key: "fruit".into() });

    cluster.run_for(Duration::from_secs(1));
    assert!(!cluster.responses().contains_key(&read), "a read must not return unsynced state");
    assert_eq!(cluster.monitor.versions_sent, 0);
    assert!(cluster.responses().is_empty());

    // Crash so that the record is lost.
    while cluster.disk_len(0) > 0 {
        cluster.crash(NodeId(0));
        cluster.restart(NodeId(0));
        if cluster.disk_len(0) > 0 {
            // The record survived the crash, so retry with another seed.
            cluster = TestCluster::new(2, cluster.random.choose(u64::MAX));
            cluster.sync_after = None;
            cluster.submit(NodeId(0), put("fruit", "lost", &empty()));
        }
    }

    cluster.sync_after = Some(Duration::from_micros(100));
    let found = cluster.put(0, "fruit", "kept", &empty());
    assert_eq!((found.siblings()[0].dot.number(), values(&found)), (1, vec!["kept".into()]));
    cluster.run_until(TestCluster::converged);
    assert_eq!(cluster.values_at(1, "fruit"), ["kept"]);
}
