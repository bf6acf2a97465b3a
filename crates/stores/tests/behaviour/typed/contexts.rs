//! Read contexts: in a session, an update cancels only what its client has read.
//!
//! <https://github.com/basho/riak/issues/354>

use std::collections::BTreeMap;

use stores::crdt::{Counter, MapUpdate, Merge, MvRegister, OrMap, OrSet, SetUpdate};
use stores::eventual::typed::{Config, Request, Session};

use super::harness::{ID, Storable, TestCluster};

/// Sets by name, and a counter, which has neither a context nor a reset.
pub(super) type Mixed = (BTreeMap<u8, OrSet<u8>>, Counter);

pub(super) fn in_set(name: u8, update: SetUpdate<u8>) -> <Mixed as stores::crdt::Crdt>::Update {
    (Some((name, update)), None)
}

/// A new session that has read the key `x`, after a round trip through JSON.
pub(super) fn reader<T: Storable>(cluster: &mut TestCluster<T>, node: u32) -> Session {
    let mut session = Session::new();
    cluster.0.settle().unwrap();
    cluster.run(node, Request::get(ID, "x"), &mut session);
    let parsed = serde_json::from_str(&serde_json::to_string(&session).unwrap()).unwrap();
    assert_eq!(session, parsed);
    parsed
}

#[test]
fn concurrent_session_writes_are_both_kept() {
    for (has_draft, bobs_node) in [(true, 0), (true, 1), (false, 0), (false, 1)] {
        let mut cluster = TestCluster::<MvRegister<u8>>::new();
        if has_draft {
            cluster.update(0, "x", 1);
        }
        let mut alice = reader(&mut cluster, 0);
        let mut bob = reader(&mut cluster, bobs_node);

        cluster.run(0, Request::update(ID, "x", 2), &mut alice);
        cluster.0.settle().unwrap();
        let returned = cluster.run(bobs_node, Request::update(ID, "x", 3), &mut bob).unwrap();
        assert_eq!(returned.to_string(), "{2, 3}");

        // The response has shown both values to Bob.
        cluster.run(bobs_node, Request::update(ID, "x", 4), &mut bob);
        assert_eq!(cluster.converged("x").unwrap().to_string(), "{4}");
    }
}

#[test]
fn removals_keep_inserts_made_after_read() {
    for (request, rest) in [
        (Request::update(ID, "x", SetUpdate::Remove(1)), "{1, 2, 3}"),
        (Request::update(ID, "x", SetUpdate::Remove(2)), "{1, 3}"),
        (Request::update(ID, "x", SetUpdate::Clear), "{1, 3}"),
        (Request::delete(ID, "x"), "{1, 3}"),
    ] {
        let mut cluster = TestCluster::<OrSet<u8>>::new();
        [1, 2].into_iter().for_each(|it| cluster.update(0, "x", SetUpdate::Insert(it)));
        let mut checkout = reader(&mut cluster, 0);
        [1, 3].into_iter().for_each(|it| cluster.update(0, "x", SetUpdate::Insert(it)));

        assert_eq!(cluster.run(0, request, &mut checkout).unwrap().to_string(), rest);
        assert_eq!(cluster.converged("x").unwrap().to_string(), rest);
    }
}

#[test]
fn counter_removal_subtracts_amount_read() {
    for request in [Request::update(ID, "x", MapUpdate::Remove(7)), Request::delete(ID, "x")] {
        let mut cluster = TestCluster::<OrMap<u8, Counter>>::new();
        cluster.update(0, "x", MapUpdate::Update(7, 10));
        let mut session = reader(&mut cluster, 1);
        cluster.update(0, "x", MapUpdate::Update(7, 1));
        cluster.0.settle().unwrap();

        cluster.run(1, request, &mut session);
        assert_eq!(cluster.converged("x").unwrap().to_string(), "{7: 1}");
    }
}

#[test]
fn context_is_exact_in_composite_values() {
    let mut cluster = TestCluster::<Mixed>::new();
    // If each set numbered its dots independently, the next dot of set 2 would be below those of
    // set 1.
    (0..5).for_each(|element| cluster.update(0, "x", in_set(1, SetUpdate::Insert(element))));
    cluster.update(0, "x", in_set(2, SetUpdate::Insert(1)));
    let mut session = reader(&mut cluster, 0);
    cluster.update(0, "x", in_set(2, SetUpdate::Insert(2)));

    let request = Request::update(ID, "x", in_set(2, SetUpdate::Clear));
    let (sets, _) = cluster.run(0, request, &mut session).unwrap();
    assert_eq!((sets[&1].len(), sets[&2].to_string()), (5, "{2}".to_owned()));
}

#[test]
fn context_outlives_its_dependency() {
    let mut cluster = TestCluster::<OrSet<u8>>::new();
    cluster.update(0, "x", SetUpdate::Insert(1));
    let mut session = reader(&mut cluster, 0);
    cluster.run_secs(1);
    cluster.run(1, Request::get(ID, "y"), &mut session);
    assert_eq!(session.keys().len(), 0);

    cluster.update(1, "x", SetUpdate::Insert(2));
    let rest = cluster.run(1, Request::update(ID, "x", SetUpdate::Clear), &mut session);
    assert_eq!(rest.unwrap().to_string(), "{2}");
}

#[test]
fn pre_purge_context_keeps_new_updates() {
    let mut cluster = TestCluster::<OrSet<u8>>::new();
    (0..5).for_each(|element| cluster.update(0, "x", SetUpdate::Insert(element)));
    let mut session = reader(&mut cluster, 0);
    cluster.delete(0, "x");
    cluster.run_secs(30);
    assert_eq!(cluster.store(0).store().keys_len(), 0);

    cluster.update(0, "x", SetUpdate::Insert(1));
    let rest = cluster.run(0, Request::update(ID, "x", SetUpdate::Clear), &mut session);
    assert_eq!(rest.unwrap().to_string(), "{1}");
}

#[test]
fn reader_does_not_inherit_writer_contexts() {
    let mut cluster = TestCluster::<OrSet<u8>>::new();
    let mut writer = reader(&mut cluster, 0);
    cluster.run(0, Request::update(ID, "y", SetUpdate::Insert(1)), &mut writer);
    let mut other = Session::new();
    cluster.run(0, Request::get(ID, "y"), &mut other);
    assert!(writer.has_context(b"x") && !other.has_context(b"x"));
}

#[test]
fn unread_value_keeps_its_dependencies() {
    let mut cluster = TestCluster::<MvRegister<u8>>::new();
    let mut bob = reader(&mut cluster, 0);
    let mut alice = Session::new();
    cluster.run(1, Request::update(ID, "photo", 1), &mut alice);
    cluster.run(0, Request::update(ID, "x", 2), &mut alice);
    cluster.run(0, Request::update(ID, "x", 3), &mut bob);

    let mut carol = Session::new();
    cluster.run(0, Request::get(ID, "x"), &mut carol);
    assert_eq!(
        cluster.send(0, Request::get(ID, "photo").in_session(carol)),
        None,
        "the read must wait"
    );
}

#[test]
fn token_keeps_most_recent_contexts() {
    let mut cluster =
        TestCluster::<MvRegister<u8>>::with(|it| Config::from(it).session_contexts_max(2));
    let mut session = reader(&mut cluster, 0);
    for key in ["y", "x", "z"] {
        cluster.run(0, Request::get(ID, key), &mut session);
    }
    assert_eq!([b"x", b"y", b"z"].map(|key| session.has_context(key)), [true, false, true]);

    // Without a context, a write replaces whatever its node holds.
    cluster.update(0, "y", 1);
    let returned = cluster.run(0, Request::update(ID, "y", 2), &mut session);
    assert_eq!(returned.unwrap().to_string(), "{2}");
}

#[test]
fn merged_token_covers_reads_of_both() {
    let mut cluster = TestCluster::<OrSet<u8>>::new();
    let [mut a, mut b] = [Session::new(), Session::new()];
    cluster.run(0, Request::update(ID, "x", SetUpdate::Insert(1)), &mut a);
    cluster.run(1, Request::update(ID, "x", SetUpdate::Insert(2)), &mut b);
    cluster.run(1, Request::get(ID, "y"), &mut b);
    cluster.update(2, "x", SetUpdate::Insert(3));
    cluster.0.settle().unwrap();

    let mut merged = a.clone();
    assert!(merged.merge(&b) && !merged.merge(&b) && !merged.merge(&a));
    b.merge(&a);
    assert_eq!(merged, b);
    let rest = cluster.run(2, Request::update(ID, "x", SetUpdate::Clear), &mut merged);
    assert_eq!(rest.unwrap().to_string(), "{3}");
}

#[test]
fn corrupt_contexts_fail_to_parse() {
    assert!(serde_json::from_str::<Session>("[0,[[[1,9],{}]]]").is_err());
}
