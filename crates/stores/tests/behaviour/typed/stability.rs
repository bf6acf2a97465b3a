//! Stable writes: a dependency is dropped from a token once every member holds it durably.
//!
//! <https://github.com/Azure/azure-sdk-for-python/issues/47256>

use std::time::Duration;

use stores::crdt::{Counter, LwwRegister};
use stores::eventual::typed::{Config, CrdtStore, Event, Message, Refusal, Request, Session};
use transport::NodeId;
use transport::cluster::Cluster;

use super::harness::{ID, TestCluster};

type Register = LwwRegister<u8>;

/// Runs a request without letting time pass, and returns the next token.
fn settled(cluster: &mut TestCluster<Register>, node: u32, request: Request<u8>) -> Session {
    let immediate = cluster.send(node, request);
    cluster.0.settle().unwrap();
    immediate.or_else(|| cluster.outcome(node)).unwrap().unwrap().1.unwrap()
}

fn write(key: usize, session: &Session) -> Request<u8> {
    Request::update(ID, key.to_string(), 1).in_session(session.clone())
}

#[test]
fn causal_chain_keeps_tokens_and_values_small() {
    let mut cluster = TestCluster::<Register>::new();
    for post in 1..=600 {
        let node = post as u32 % 3;
        let read = Request::get(ID, (post - 1).to_string()).in_session(Session::new());
        let session = settled(&mut cluster, node, read);
        let session = settled(&mut cluster, node, write(post, &session));
        assert!(session.keys().len() <= 32, "post {post}: {}", session.keys().len());
    }
    let values = cluster.store(0).store().iter().flat_map(|(_, versions)| versions.values());
    assert!(values.map(|value| value.len()).max() < Some(300));
}

#[test]
fn single_node_needs_no_confirmation() {
    let node = NodeId(0);
    let config = |id| Config::new(id, [node]).unwrap().session_keys_max(2);
    let mut cluster = Cluster::<CrdtStore<Register>>::new([node], config).start().unwrap();
    let mut session = Session::new();
    for key in 0..20 {
        cluster.request(node, write(key, &session)).unwrap();
        let Some(Event::Done { session: Some(next), .. }) = cluster.take_events(node).pop() else {
            panic!("write {key} is rejected");
        };
        session = next;
    }
}

#[test]
fn dependency_remains_until_durable_everywhere() {
    let mut cluster = TestCluster::<Register>::new();
    cluster.0.sync_at_once(false);
    cluster.send(0, write(0, &Session::new()));
    cluster.0.sync(NodeId(0)).unwrap();
    let mut session = cluster.outcome(0).unwrap().unwrap().1.unwrap();

    for (node, keys) in [(1, 1), (2, 0)] {
        cluster.run_secs(1);
        cluster.0.sync(NodeId(node)).unwrap();
        cluster.0.deliver_all().unwrap();
        cluster.run(0, Request::get(ID, "absent"), &mut session);
        assert_eq!(session.keys().len(), keys, "after node {node} has synced");
    }
}

#[test]
fn dependency_missing_locally_is_kept() {
    let mut cluster = TestCluster::<Register>::new();
    let mut session = Session::new();
    cluster.run(0, Request::update(ID, "x", 1), &mut session);
    cluster.deliver_only(0, 1);
    cluster.run(2, Request::get(ID, "absent"), &mut session);

    // The stability query is sent before the first anti-entropy exchange.
    cluster.0.run(Duration::from_millis(500)).unwrap();
    cluster.run(2, Request::get(ID, "absent"), &mut session);
    assert_eq!(
        cluster.send(2, Request::get(ID, "x").in_session(session)),
        None,
        "the read must wait"
    );
}

#[test]
fn session_at_limit_resumes_when_member_returns() {
    let mut cluster = TestCluster::<Register>::with(|it| Config::from(it).session_keys_max(20));
    cluster.0.crash(NodeId(2), 0).unwrap();
    let mut session = Session::new();
    for key in 0..20 {
        session = settled(&mut cluster, 0, write(key, &session));
    }

    assert_eq!(cluster.send(1, write(20, &session)), None);
    cluster.run_secs(2);
    assert_eq!(cluster.outcome(1), Some(Err(Refusal::SessionTooLarge { keys: 21, keys_max: 20 })));
    assert_eq!(cluster.store(1).value(b"20"), Ok(None));
    session = settled(&mut cluster, 1, write(3, &session));

    cluster.0.restart(NodeId(2)).unwrap();
    cluster.run_secs(5);
    session = settled(&mut cluster, 1, write(20, &session));
    assert_eq!(session.keys().len(), 1);
}

#[test]
fn restarted_node_reconfirms_large_token() {
    let mut cluster = TestCluster::<Register>::with(|it| Config::from(it).session_keys_max(4));
    let mut merged = Session::new();
    for key in 0..10 {
        let session = settled(&mut cluster, 0, write(key, &Session::new()));
        stores::crdt::Merge::merge(&mut merged, &session);
    }
    cluster.0.crash(NodeId(1), 0).unwrap();
    cluster.0.restart(NodeId(1)).unwrap();
    assert_eq!(settled(&mut cluster, 1, write(10, &merged)).keys().len(), 1);
}

#[test]
fn counter_drops_purged_dependencies() {
    let mut cluster = TestCluster::<Counter>::with(|it| Config::from(it).session_keys_max(4));
    for order in 0..12 {
        let (mut session, key) = (Session::new(), format!("order {order}"));
        cluster.run(1, Request::update(ID, key.as_str(), 1), &mut session);
        cluster.run(1, Request::delete(ID, key.as_str()), &mut session);

        // Only the node that accepted the purged writes can still confirm them.
        cluster.0.advance(Duration::from_secs(1));
        cluster.0.wake(NodeId(1)).unwrap();
        cluster.0.wire.retain(|it| !matches!(it.message, Message::Confirm { .. }));
        cluster.run_secs(20);
        assert_eq!(cluster.store(0).store().keys_deleted(), 0);

        cluster.run(order % 3, Request::update(ID, "orders", 1), &mut session);
        cluster.run_secs(1);
        assert!(session.keys().len() <= 2, "order {order}: {session:?}");
    }
    assert_eq!(cluster.converged("orders").unwrap().value(), 12);
}

#[test]
fn purged_dependencies_are_confirmed_without_waiting() {
    let mut cluster = TestCluster::<Counter>::with(|it| Config::from(it).waiting_max(0));
    let mut session = Session::new();
    for node in [0, 1] {
        cluster.run(node, Request::update(ID, "x", 1), &mut session);
        cluster.0.settle().unwrap();
    }
    cluster.delete(0, "x");
    cluster.run_secs(30);
    cluster.0.crash(NodeId(2), 0).unwrap();
    cluster.0.restart(NodeId(2)).unwrap();

    let read = Request::get(ID, "x").in_session(session.clone());
    assert_eq!(cluster.send(2, read), Some(Err(Refusal::Behind { origin: NodeId(0) })));
    cluster.run_secs(1);
    assert_eq!(cluster.run(2, Request::get(ID, "x"), &mut session), None);
}
