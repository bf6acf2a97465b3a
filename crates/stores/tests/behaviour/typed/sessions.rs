//! The session guarantees, and the limits of tokens and waits.

use stores::crdt::{Counter, LwwRegister, OrSet, SetUpdate};
use stores::eventual;
use stores::eventual::typed::{Config, Refusal, Request, Session};
use transport::{NodeId, RequestId, Time};

use super::world::{ID, World};

type Register = LwwRegister<u8>;

fn get<U>(key: &str, session: &Session) -> Request<U> {
    Request::get(ID, key).in_session(session.clone())
}

#[test]
fn a_read_fetches_the_write_that_its_node_missed() {
    let (mut world, mut session) = (World::<Register>::new(), Session::new());
    world.run(0, Request::update(ID, "x", 1), &mut session);
    world.deliver_only(0, 1);
    world.0.crash(NodeId(0), 0).unwrap();
    assert_eq!(world.send(2, Request::get(ID, "x")), Some(Ok((None, None))), "no session");
    assert_eq!(world.send(2, get("x", &session)), None);
    world.0.settle().unwrap();
    assert_eq!(world.outcome(2).unwrap().unwrap().0.unwrap().get(), Some(&1));
    assert_eq!(world.store(2).waiting_len(), 0);
}

#[test]
fn a_lost_fetch_is_repeated() {
    let (mut world, mut session) = (World::<Register>::new(), Session::new());
    world.run(0, Request::update(ID, "x", 1), &mut session);
    assert_eq!(world.send(2, get("x", &session)), None);
    world.0.wire.clear();
    world.0.run(std::time::Duration::from_millis(250)).unwrap();
    assert!(world.outcome(2).unwrap().is_ok());
}

#[test]
fn a_request_waits_for_all_of_its_missing_writes() {
    let (mut world, mut session) = (World::<Counter>::new(), Session::new());
    world.run(0, Request::update(ID, "x", 1), &mut session);
    let mut other = Session::new();
    world.run(1, Request::update(ID, "x", 2), &mut other);
    stores::crdt::Merge::merge(&mut session, &other);
    assert_eq!(world.send(2, get("x", &session)), None);
    world.deliver_only(0, 2);
    assert_eq!(world.outcome(2), None);
    world.pass(1);
    assert_eq!(world.outcome(2).unwrap().unwrap().0.unwrap().value(), 3);
}

#[test]
fn a_reader_inherits_the_dependencies_of_the_writer() {
    let mut world = World::<Register>::new();
    let [mut alice, mut bob, mut carol] = [(); 3].map(|()| Session::new());
    world.run(0, Request::update(ID, "photo", 1), &mut alice);
    world.run(1, Request::update(ID, "album", 2), &mut alice);
    world.run(1, Request::get(ID, "album"), &mut bob);
    world.run(2, Request::update(ID, "comment", 3), &mut bob);
    world.run(2, Request::get(ID, "comment"), &mut carol);
    assert_eq!(world.send(2, get("photo", &carol)), None);
}

#[test]
fn a_counter_keeps_the_dependencies_of_all_writers_and_a_register_those_of_the_last() {
    fn keys_of_a_reader<T: super::world::Storable<Update: From<u8>>>() -> usize {
        let (mut world, mut writer, mut reader) =
            (World::<T>::new(), Session::new(), Session::new());
        world.run(0, Request::update(ID, "y", 1.into()), &mut writer);
        world.run(0, Request::update(ID, "x", 1.into()), &mut writer);
        world.update(0, "x", 2.into());
        world.run(0, Request::get(ID, "x"), &mut reader);
        reader.keys().len()
    }
    assert_eq!((keys_of_a_reader::<Counter>(), keys_of_a_reader::<Register>()), (2, 1));
}

#[test]
fn a_reader_inherits_the_dependencies_of_every_sibling() {
    let mut world = World::<Counter>::new();
    for (node, key) in [(0, "a"), (1, "b")] {
        let mut writer = Session::new();
        world.run(node, Request::update(ID, key, 1), &mut writer);
        world.run(node, Request::update(ID, "x", 1), &mut writer);
    }
    world.0.settle().unwrap();
    let mut reader = Session::new();
    world.run(2, Request::get(ID, "x"), &mut reader);
    assert_eq!(reader.keys().len(), 3);
}

#[test]
fn a_remove_waits_for_the_insert_of_its_session() {
    let (mut world, mut session) = (World::<OrSet<u8>>::new(), Session::new());
    world.run(0, Request::update(ID, "x", SetUpdate::Insert(1)), &mut session);
    world.send(1, Request::update(ID, "x", SetUpdate::Remove(1)).in_session(session));
    assert!(world.converged("x").unwrap().is_empty());
}

#[test]
fn a_write_is_stamped_above_everything_in_its_token() {
    let (mut world, mut session) = (World::<Register>::new(), Session::new());
    world.0.set_wall(NodeId(0), Time::from_millis(3_600_000));
    let first = world.run(0, Request::update(ID, "x", 1), &mut session).unwrap();
    let second = world.run(1, Request::update(ID, "y", 2), &mut session).unwrap();
    assert!(second.stamp() > first.stamp());
    assert_eq!(Some(session.stamp()), second.stamp());
}

#[test]
fn a_request_is_rejected_at_its_deadline_and_has_no_effect() {
    let (mut world, mut session) = (World::<Counter>::new(), Session::new());
    world.0.partition(&[NodeId(0)]);
    world.run(0, Request::update(ID, "x", 1), &mut session);
    assert_eq!(world.send(1, Request::update(ID, "x", 10).in_session(session)), None);
    world.pass(1);
    assert_eq!(world.outcome(1), None);
    world.pass(1);
    assert_eq!(world.outcome(1), Some(Err(Refusal::Behind { origin: NodeId(0) })));
    assert_eq!(world.converged("x").unwrap().value(), 1);
}

#[test]
fn waiting_requests_are_bounded_and_keep_their_ids() {
    let mut world = World::<Counter>::with(|it| Config::from(it).waiting_max(1));
    let mut session = Session::new();
    world.run(0, Request::update(ID, "x", 1), &mut session);
    assert_eq!(world.send(1, get("x", &session)), None);
    let repeated = eventual::Refusal::RepeatedId.into();
    assert_eq!(world.send(1, Request::get(ID, "y")), Some(Err(repeated)));
    let second = Request::get(RequestId(2), "x").in_session(session);
    assert_eq!(world.send(1, second), Some(Err(Refusal::Behind { origin: NodeId(0) })));
}

#[test]
fn a_token_beyond_the_limit_rejects_the_request() {
    let mut world = World::<Register>::with(|it| Config::from(it).session_keys_max(2));
    let (mut full, mut other) = (Session::new(), Session::new());
    for key in ["a", "b", "b"] {
        world.run(0, Request::update(ID, key, 1), &mut full);
    }
    let too_large = Some(Err(Refusal::SessionTooLarge { keys: 3, keys_max: 2 }));
    assert_eq!(world.send(0, Request::update(ID, "c", 1).in_session(full.clone())), too_large);
    assert_eq!(world.run(0, Request::get(ID, "c"), &mut full), None, "nothing was written");
    world.run(0, Request::update(ID, "c", 1), &mut other);
    assert_eq!(world.send(0, get("b", &other)), too_large, "b depends on a");
}

#[test]
fn a_token_of_another_cluster_is_rejected() {
    let mut world = World::<Counter>::new();
    for (token, origin) in [(r#"[0,[["y",{"7":1}]]]"#, 7), (r#"[0,[["x",{"0":1}]]]"#, 0)] {
        let outcome = world.send(0, get("x", &serde_json::from_str(token).unwrap()));
        assert_eq!(outcome, Some(Err(Refusal::UnknownWrite { origin: NodeId(origin) })));
    }
}

#[test]
fn a_token_round_trips_through_json() {
    let (mut world, mut session) = (World::<Counter>::new(), Session::new());
    world.run(1, Request::update(ID, &[0xff, 0], 1), &mut session);
    let json = serde_json::to_string(&session).unwrap();
    assert_eq!(serde_json::from_str::<Session>(&json).unwrap(), session);
}
