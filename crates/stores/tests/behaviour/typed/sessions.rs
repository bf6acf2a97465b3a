//! The session guarantees, and the limits of tokens and waits.

use stores::crdt::{Counter, LwwRegister, OrSet, SetUpdate};
use stores::eventual;
use stores::eventual::typed::{Config, Refusal, Request, Session};
use transport::{NodeId, RequestId, Time};

use super::harness::{ID, TestCluster};

type Register = LwwRegister<u8>;

fn get<U>(key: &str, session: &Session) -> Request<U> {
    Request::get(ID, key).in_session(session.clone())
}

#[test]
fn read_fetches_missing_write() {
    let (mut cluster, mut session) = (TestCluster::<Register>::new(), Session::new());
    cluster.run(0, Request::update(ID, "x", 1), &mut session);
    cluster.deliver_only(0, 1);
    cluster.0.crash(NodeId(0), 0).unwrap();

    assert_eq!(cluster.send(2, Request::get(ID, "x")), Some(Ok((None, None))), "no session");
    assert_eq!(cluster.send(2, get("x", &session)), None);
    cluster.0.settle().unwrap();
    assert_eq!(cluster.outcome(2).unwrap().unwrap().0.unwrap().get(), Some(&1));
    assert_eq!(cluster.store(2).waiting_len(), 0);
}

#[test]
fn lost_fetch_is_retried() {
    let (mut cluster, mut session) = (TestCluster::<Register>::new(), Session::new());
    cluster.run(0, Request::update(ID, "x", 1), &mut session);
    assert_eq!(cluster.send(2, get("x", &session)), None);
    cluster.0.wire.clear();
    cluster.0.run(std::time::Duration::from_millis(250)).unwrap();
    assert!(cluster.outcome(2).unwrap().is_ok());
}

#[test]
fn request_waits_for_all_missing_writes() {
    let (mut cluster, mut session) = (TestCluster::<Counter>::new(), Session::new());
    cluster.run(0, Request::update(ID, "x", 1), &mut session);
    let mut other = Session::new();
    cluster.run(1, Request::update(ID, "x", 2), &mut other);
    stores::crdt::Merge::merge(&mut session, &other);

    assert_eq!(cluster.send(2, get("x", &session)), None);
    cluster.deliver_only(0, 2);
    assert_eq!(cluster.outcome(2), None);
    cluster.run_secs(1);
    assert_eq!(cluster.outcome(2).unwrap().unwrap().0.unwrap().value(), 3);
}

#[test]
fn reader_inherits_writer_dependencies() {
    let mut cluster = TestCluster::<Register>::new();
    let [mut alice, mut bob, mut carol] = [(); 3].map(|()| Session::new());
    cluster.run(0, Request::update(ID, "photo", 1), &mut alice);
    cluster.run(1, Request::update(ID, "album", 2), &mut alice);
    cluster.run(1, Request::get(ID, "album"), &mut bob);
    cluster.run(2, Request::update(ID, "comment", 3), &mut bob);
    cluster.run(2, Request::get(ID, "comment"), &mut carol);
    assert_eq!(cluster.send(2, get("photo", &carol)), None);
}

#[test]
fn only_overwrites_discard_earlier_dependencies() {
    fn reader_dependency_count<T: super::harness::Storable<Update: From<u8>>>() -> usize {
        let (mut cluster, mut writer, mut reader) =
            (TestCluster::<T>::new(), Session::new(), Session::new());
        cluster.run(0, Request::update(ID, "y", 1.into()), &mut writer);
        cluster.run(0, Request::update(ID, "x", 1.into()), &mut writer);
        cluster.update(0, "x", 2.into());
        cluster.run(0, Request::get(ID, "x"), &mut reader);
        reader.keys().len()
    }

    // A counter keeps the dependencies of all its writers, and a register those of the last one.
    assert_eq!(
        (reader_dependency_count::<Counter>(), reader_dependency_count::<Register>()),
        (2, 1)
    );
}

#[test]
fn reader_inherits_dependencies_of_all_siblings() {
    let mut cluster = TestCluster::<Counter>::new();
    for (node, key) in [(0, "a"), (1, "b")] {
        let mut writer = Session::new();
        cluster.run(node, Request::update(ID, key, 1), &mut writer);
        cluster.run(node, Request::update(ID, "x", 1), &mut writer);
    }
    cluster.0.settle().unwrap();

    let mut reader = Session::new();
    cluster.run(2, Request::get(ID, "x"), &mut reader);
    assert_eq!(reader.keys().len(), 3);
}

#[test]
fn remove_waits_for_session_insert() {
    let (mut cluster, mut session) = (TestCluster::<OrSet<u8>>::new(), Session::new());
    cluster.run(0, Request::update(ID, "x", SetUpdate::Insert(1)), &mut session);
    cluster.send(1, Request::update(ID, "x", SetUpdate::Remove(1)).in_session(session));
    assert!(cluster.converged("x").unwrap().is_empty());
}

#[test]
fn write_timestamp_exceeds_token_timestamp() {
    let (mut cluster, mut session) = (TestCluster::<Register>::new(), Session::new());
    cluster.0.set_wall(NodeId(0), Time::from_millis(3_600_000));
    let first = cluster.run(0, Request::update(ID, "x", 1), &mut session).unwrap();
    let second = cluster.run(1, Request::update(ID, "y", 2), &mut session).unwrap();
    assert!(second.stamp() > first.stamp());
    assert_eq!(Some(session.stamp()), second.stamp());
}

#[test]
fn timed_out_request_has_no_effect() {
    let (mut cluster, mut session) = (TestCluster::<Counter>::new(), Session::new());
    cluster.0.partition(&[NodeId(0)]);
    cluster.run(0, Request::update(ID, "x", 1), &mut session);
    assert_eq!(cluster.send(1, Request::update(ID, "x", 10).in_session(session)), None);
    cluster.run_secs(1);
    assert_eq!(cluster.outcome(1), None);
    cluster.run_secs(1);
    assert_eq!(cluster.outcome(1), Some(Err(Refusal::Behind { origin: NodeId(0) })));
    assert_eq!(cluster.converged("x").unwrap().value(), 1);
}

#[test]
fn waiting_requests_are_bounded_and_reserve_ids() {
    let mut cluster = TestCluster::<Counter>::with(|it| Config::from(it).waiting_max(1));
    let mut session = Session::new();
    cluster.run(0, Request::update(ID, "x", 1), &mut session);
    assert_eq!(cluster.send(1, get("x", &session)), None);
    let repeated = eventual::Refusal::RepeatedId.into();
    assert_eq!(cluster.send(1, Request::get(ID, "y")), Some(Err(repeated)));
    let second = Request::get(RequestId(2), "x").in_session(session);
    assert_eq!(cluster.send(1, second), Some(Err(Refusal::Behind { origin: NodeId(0) })));
}

#[test]
fn oversized_token_is_rejected() {
    let mut cluster = TestCluster::<Register>::with(|it| Config::from(it).session_keys_max(2));
    // No write becomes stable, so no token can shrink.
    cluster.0.crash(NodeId(2), 0).unwrap();
    let (mut full, mut other) = (Session::new(), Session::new());
    for key in ["a", "b", "b"] {
        cluster.run(0, Request::update(ID, key, 1), &mut full);
    }

    let too_large = Some(Err(Refusal::SessionTooLarge { keys: 3, keys_max: 2 }));
    assert_eq!(cluster.send(0, Request::update(ID, "c", 1).in_session(full.clone())), None);
    cluster.run_secs(2);
    assert_eq!(cluster.outcome(0), too_large);
    assert_eq!(cluster.run(0, Request::get(ID, "c"), &mut full), None, "nothing was written");

    cluster.run(0, Request::update(ID, "c", 1), &mut other);
    assert_eq!(cluster.send(0, get("b", &other)), None);
    cluster.run_secs(2);
    assert_eq!(cluster.outcome(0), too_large, "b depends on a");
}

#[test]
fn token_from_other_cluster_is_rejected() {
    let mut cluster = TestCluster::<Counter>::new();
    for (token, origin) in [(r#"[0,[["y",{"7":1}]]]"#, 7), (r#"[0,[["x",{"0":1}]]]"#, 0)] {
        let outcome = cluster.send(0, get("x", &serde_json::from_str(token).unwrap()));
        assert_eq!(outcome, Some(Err(Refusal::UnknownWrite { origin: NodeId(origin) })));
    }
}

#[test]
fn token_round_trips_through_json() {
    let (mut cluster, mut session) = (TestCluster::<Counter>::new(), Session::new());
    cluster.run(1, Request::update(ID, &[0xff, 0], 1), &mut session);
    let json = serde_json::to_string(&session).unwrap();
    assert_eq!(serde_json::from_str::<Session>(&json).unwrap(), session);
}
