//! Deletes and purges, beside concurrent updates and sessions.

use stores::crdt::Counter;
use stores::eventual::typed::{Request, Session};
use transport::NodeId;

use super::world::{ID, World};

#[test]
fn a_deleted_counter_starts_again_from_zero() {
    let mut world = World::<Counter>::new();
    world.update(0, "x", 10);
    world.0.settle().unwrap();
    world.delete(1, "x");
    assert_eq!(world.converged("x"), None);
    world.update(0, "x", 1);
    assert_eq!(world.converged("x").unwrap().value(), 1);
}

#[test]
fn an_update_after_a_delete_is_not_absorbed_by_the_old_state() {
    // Node 2 keeps the first 10 alive. Node 0 updates before, or after, it receives that state.
    for is_received in [false, true] {
        let mut world = World::<Counter>::new();
        world.update(0, "x", 10);
        world.0.settle().unwrap();
        world.update(0, "x", 20);
        world.deliver_only(0, 1);
        world.delete(0, "x");
        world.0.wire.clear();
        world.update(2, "x", 100);
        if is_received {
            world.deliver_only(2, 0);
        }
        world.update(1, "x", 1_000); // Keeps the 20 alive.
        world.update(0, "x", 1);
        assert_eq!(world.converged("x").unwrap().value(), 1_131);
    }
}

#[test]
fn a_session_reads_its_own_delete() {
    let (mut world, mut session) = (World::<Counter>::new(), Session::new());
    world.update(0, "x", 1);
    world.0.settle().unwrap();
    world.run(1, Request::delete(ID, "x"), &mut session);
    assert_eq!(world.send(2, Request::get(ID, "x").in_session(session)), None);
    world.0.settle().unwrap();
    assert_eq!(world.outcome(2).unwrap().unwrap().0, None);
}

#[test]
fn a_purged_key_satisfies_a_token_at_every_node_and_leaves_it() {
    let (mut world, mut session) = (World::<Counter>::new(), Session::new());
    world.run(1, Request::update(ID, "x", 1), &mut session);
    world.delete(1, "x");
    world.pass(30);
    for node in 0..3 {
        world.0.crash(NodeId(node), 0).unwrap();
        world.0.restart(NodeId(node)).unwrap();
        assert_eq!(world.store(node).store().keys_len(), 0);
    }
    for node in 0..3 {
        world.0.request(NodeId(node), Request::get(ID, "x").in_session(session.clone())).unwrap();
        world.0.settle().unwrap();
        let (value, next) = world.outcome(node).unwrap().unwrap();
        assert_eq!((value, next.unwrap().keys().len()), (None, 0));
    }
}

#[test]
fn the_purge_of_another_key_does_not_satisfy_a_token() {
    let (mut world, mut session) = (World::<Counter>::new(), Session::new());
    for node in [1, 2] {
        (0..5).for_each(|_| world.update(node, "gone", 1));
    }
    world.0.settle().unwrap();
    world.delete(1, "gone");
    world.pass(30);
    world.run(0, Request::update(ID, "x", 7), &mut session);
    world.0.wire.clear();
    world.0.partition(&[NodeId(0)]);
    assert_eq!(world.send(2, Request::get(ID, "x").in_session(session)), None);
    world.pass(1);
    assert_eq!(world.outcome(2), None);
}
