//! Dependencies leave a token once every member holds them durably.
//!
//! <https://github.com/Azure/azure-sdk-for-python/issues/47256>

use std::time::Duration;

use stores::crdt::{Counter, LwwRegister};
use stores::eventual::typed::{Config, CrdtStore, Event, Message, Refusal, Request, Session};
use transport::NodeId;
use transport::cluster::Cluster;

use super::contexts::upgraded;
use super::world::{ID, World};

type Register = LwwRegister<u8>;

/// Runs a request without letting time pass, and returns the next token.
fn settled(world: &mut World<Register>, node: u32, request: Request<u8>) -> Session {
    let at_once = world.send(node, request);
    world.0.settle().unwrap();
    at_once.or_else(|| world.outcome(node)).unwrap().unwrap().1.unwrap()
}

fn write(key: usize, session: &Session) -> Request<u8> {
    Request::update(ID, key.to_string(), 1).in_session(session.clone())
}

#[test]
fn a_causal_chain_has_small_tokens_and_values() {
    let mut world = upgraded::<Register>();
    for post in 1..=600 {
        let node = post as u32 % 3;
        let read = Request::get(ID, (post - 1).to_string()).in_session(Session::new());
        let session = settled(&mut world, node, read);
        let session = settled(&mut world, node, write(post, &session));
        assert!(session.keys().len() <= 32, "post {post}: {}", session.keys().len());
    }
    let values = world.store(0).store().iter().flat_map(|(_, versions)| versions.values());
    assert!(values.map(|value| value.len()).max() < Some(300));
}

#[test]
fn a_single_node_needs_no_confirmation() {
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
fn a_dependency_stays_until_the_last_member_holds_it_durably() {
    let mut world = upgraded::<Register>();
    world.0.sync_at_once(false);
    world.send(0, write(0, &Session::new()));
    world.0.sync(NodeId(0)).unwrap();
    let mut session = world.outcome(0).unwrap().unwrap().1.unwrap();

    for (node, keys) in [(1, 1), (2, 0)] {
        world.pass(1);
        world.0.sync(NodeId(node)).unwrap();
        world.0.deliver_all().unwrap();
        world.run(0, Request::get(ID, "absent"), &mut session);
        assert_eq!(session.keys().len(), keys, "after node {node} has synced");
    }
}

#[test]
fn a_node_does_not_drop_a_dependency_that_only_its_peers_hold() {
    let mut world = upgraded::<Register>();
    let mut session = Session::new();
    world.run(0, Request::update(ID, "x", 1), &mut session);
    world.deliver_only(0, 1);
    world.run(2, Request::get(ID, "absent"), &mut session);

    // The question is due before the first exchange.
    world.0.run(Duration::from_millis(500)).unwrap();
    world.run(2, Request::get(ID, "absent"), &mut session);
    assert_eq!(world.send(2, Request::get(ID, "x").in_session(session)), None, "it waits");
}

#[test]
fn a_session_stops_at_its_limit_while_a_member_is_down_and_then_continues() {
    let mut world = World::<Register>::with(|it| Config::from(it).session_keys_max(20));
    world.0.settle().unwrap();
    world.0.crash(NodeId(2), 0).unwrap();
    let mut session = Session::new();
    for key in 0..20 {
        session = settled(&mut world, 0, write(key, &session));
    }

    assert_eq!(world.send(1, write(20, &session)), None);
    world.pass(2);
    assert_eq!(world.outcome(1), Some(Err(Refusal::SessionTooLarge { keys: 21, keys_max: 20 })));
    assert_eq!(world.store(1).value(b"20"), Ok(None));
    session = settled(&mut world, 1, write(3, &session));

    world.0.restart(NodeId(2)).unwrap();
    world.pass(5);
    session = settled(&mut world, 1, write(20, &session));
    assert_eq!(session.keys().len(), 1);
}

#[test]
fn a_node_that_has_restarted_asks_again_before_it_rejects_a_token() {
    let mut world = World::<Register>::with(|it| Config::from(it).session_keys_max(4));
    world.0.settle().unwrap();
    let mut merged = Session::new();
    for key in 0..10 {
        let session = settled(&mut world, 0, write(key, &Session::new()));
        stores::crdt::Merge::merge(&mut merged, &session);
    }
    world.0.crash(NodeId(1), 0).unwrap();
    world.0.restart(NodeId(1)).unwrap();
    assert_eq!(settled(&mut world, 1, write(10, &merged)).keys().len(), 1);
}

#[test]
fn a_counter_forgets_the_purged_keys_of_its_writers() {
    let mut world = World::<Counter>::with(|it| Config::from(it).session_keys_max(4));
    world.0.settle().unwrap();
    for order in 0..12 {
        let (mut session, key) = (Session::new(), format!("order {order}"));
        world.run(1, Request::update(ID, key.as_str(), 1), &mut session);
        world.run(1, Request::delete(ID, key.as_str()), &mut session);

        // Only the node that accepted the purged writes can still confirm them.
        world.0.advance(Duration::from_secs(1));
        world.0.wake(NodeId(1)).unwrap();
        world.0.wire.retain(|it| !matches!(it.message, Message::Confirm { .. }));
        world.pass(20);
        assert_eq!(world.store(0).store().keys_deleted(), 0);

        world.run(order % 3, Request::update(ID, "orders", 1), &mut session);
        world.pass(1);
        assert!(session.keys().len() <= 2, "order {order}: {session:?}");
    }
    assert_eq!(world.converged("orders").unwrap().value(), 12);
}

#[test]
fn a_node_that_lets_no_request_wait_learns_that_the_writes_of_a_token_are_purged() {
    let mut world = World::<Counter>::with(|it| Config::from(it).waiting_max(0));
    let mut session = Session::new();
    for node in [0, 1] {
        world.run(node, Request::update(ID, "x", 1), &mut session);
        world.0.settle().unwrap();
    }
    world.delete(0, "x");
    world.pass(30);
    world.0.crash(NodeId(2), 0).unwrap();
    world.0.restart(NodeId(2)).unwrap();

    let read = Request::get(ID, "x").in_session(session.clone());
    assert_eq!(world.send(2, read), Some(Err(Refusal::Behind { origin: NodeId(0) })));
    world.pass(1);
    assert_eq!(world.run(2, Request::get(ID, "x"), &mut session), None);
}
