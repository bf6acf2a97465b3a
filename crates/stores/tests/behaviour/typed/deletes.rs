//! Interaction of deletes and purges with concurrent updates and sessions.

use std::time::Duration;

use stores::crdt::Counter;
use stores::eventual;
use stores::eventual::typed::{Message, Request, Session};
use transport::NodeId;

use super::harness::{ID, TestCluster};

#[test]
fn deleted_counter_restarts_from_zero() {
    let mut cluster = TestCluster::<Counter>::new();
    cluster.update(0, "x", 10);
    cluster.0.settle().unwrap();
    cluster.delete(1, "x");
    assert_eq!(cluster.converged("x"), None);
    cluster.update(0, "x", 1);
    assert_eq!(cluster.converged("x").unwrap().value(), 1);
}

#[test]
fn update_after_delete_survives_old_state() {
    // Node 2 keeps the first 10 alive. Node 0 updates before, or after, it receives that state.
    for is_received in [false, true] {
        let mut cluster = TestCluster::<Counter>::new();
        cluster.update(0, "x", 10);
        cluster.0.settle().unwrap();

        cluster.update(0, "x", 20);
        cluster.deliver_only(0, 1);
        cluster.delete(0, "x");
        cluster.0.wire.clear();

        cluster.update(2, "x", 100);
        if is_received {
            cluster.deliver_only(2, 0);
        }
        cluster.update(1, "x", 1_000); // Keeps the 20 alive.
        cluster.update(0, "x", 1);
        assert_eq!(cluster.converged("x").unwrap().value(), 1_131);
    }
}

#[test]
fn session_reads_its_own_delete() {
    let (mut cluster, mut session) = (TestCluster::<Counter>::new(), Session::new());
    cluster.update(0, "x", 1);
    cluster.0.settle().unwrap();
    cluster.run(1, Request::delete(ID, "x"), &mut session);
    assert_eq!(cluster.send(2, Request::get(ID, "x").in_session(session)), None);
    cluster.0.settle().unwrap();
    assert_eq!(cluster.outcome(2).unwrap().unwrap().0, None);
}

#[test]
fn purged_dependency_is_satisfied_and_dropped() {
    let (mut cluster, mut session) = (TestCluster::<Counter>::new(), Session::new());
    cluster.run(1, Request::update(ID, "x", 1), &mut session);
    cluster.delete(1, "x");
    cluster.run_secs(30);

    for node in 0..3 {
        cluster.0.crash(NodeId(node), 0).unwrap();
        cluster.0.restart(NodeId(node)).unwrap();
        assert_eq!(cluster.store(node).store().keys_len(), 0);
    }

    for node in 0..3 {
        cluster.0.request(NodeId(node), Request::get(ID, "x").in_session(session.clone())).unwrap();
        cluster.0.settle().unwrap();
        let (value, next) = cluster.outcome(node).unwrap().unwrap();
        assert_eq!((value, next.unwrap().keys().len()), (None, 0));
    }
}

/// Node 1 deletes a key in a session, and is the only one to miss the end of its purge.
fn after_lost_purge_end() -> (TestCluster<Counter>, Session) {
    let mut cluster = TestCluster::<Counter>::new();
    let mut session = Session::new();
    cluster.run(1, Request::update(ID, "x", 1), &mut session);
    cluster.run(1, Request::delete(ID, "x"), &mut session);
    cluster.0.settle().unwrap();

    cluster.0.advance(Duration::from_secs(10));
    cluster.0.wake(NodeId(0)).unwrap();
    while !cluster.0.wire.is_empty() {
        cluster.0.deliver(0).unwrap();
        cluster.0.wire.retain(|it| {
            let is_end = matches!(it.message, Message::Store(eventual::Message::PurgeEnd { .. }));
            // A session would not wait for a write that is confirmed as stable.
            let is_query = matches!(it.message, Message::Confirm { .. });
            !is_query && (!is_end || it.target != NodeId(1))
        });
    }
    assert_eq!(keys(&cluster), [0, 1, 0]);
    (cluster, session)
}

fn keys(cluster: &TestCluster<Counter>) -> [usize; 3] {
    [0, 1, 2].map(|node| cluster.store(node).store().keys_len())
}

#[test]
fn lost_purge_end_costs_one_more_purge() {
    let (mut cluster, _) = after_lost_purge_end();
    cluster.run_secs(11);
    assert_eq!(keys(&cluster), [0; 3]);
}

#[test]
fn lost_purge_end_blocks_no_session() {
    let (mut cluster, session) = after_lost_purge_end();
    assert_eq!(cluster.send(2, Request::get(ID, "x").in_session(session)), None);
    cluster.0.settle().unwrap();
    assert_eq!(cluster.outcome(2).unwrap().unwrap().0, None);
}

#[test]
fn lost_purge_end_is_repaired_without_the_leader() {
    let (mut cluster, _) = after_lost_purge_end();
    cluster.0.partition(&[NodeId(0)]);
    cluster.run_secs(70);
    assert_eq!(keys(&cluster), [0, 1, 1]);
}

#[test]
fn unrelated_purge_does_not_satisfy_token() {
    let (mut cluster, mut session) = (TestCluster::<Counter>::new(), Session::new());
    for node in [1, 2] {
        (0..5).for_each(|_| cluster.update(node, "gone", 1));
    }
    cluster.0.settle().unwrap();
    cluster.delete(1, "gone");
    cluster.run_secs(30);

    cluster.run(0, Request::update(ID, "x", 7), &mut session);
    cluster.0.wire.clear();
    cluster.0.partition(&[NodeId(0)]);
    assert_eq!(cluster.send(2, Request::get(ID, "x").in_session(session)), None);
    cluster.run_secs(1);
    assert_eq!(cluster.outcome(2), None);
}
