//! Read contexts: in a session, an update cancels only what its client has read.
//!
//! <https://github.com/basho/riak/issues/354>

use std::collections::BTreeMap;

use stores::crdt::{Counter, MapUpdate, Merge, MvRegister, OrMap, OrSet, SetUpdate};
use stores::eventual::typed::{Config, Request, Session};

use super::world::{ID, Storable, World};

/// Sets by name, and a counter, which has neither a context nor a reset.
pub(super) type Mixed = (BTreeMap<u8, OrSet<u8>>, Counter);

pub(super) fn in_set(name: u8, update: SetUpdate<u8>) -> <Mixed as stores::crdt::Crdt>::Update {
    (Some((name, update)), None)
}

/// A cluster in which cluster version 1 is in force.
pub(super) fn upgraded<T: Storable>() -> World<T> {
    let mut world = World::new();
    world.0.settle().unwrap();
    world
}

/// A new session that has read the key `x`, after a round trip through JSON.
pub(super) fn reader<T: Storable>(world: &mut World<T>, node: u32) -> Session {
    let mut session = Session::new();
    world.0.settle().unwrap();
    world.run(node, Request::get(ID, "x"), &mut session);
    let parsed = serde_json::from_str(&serde_json::to_string(&session).unwrap()).unwrap();
    assert_eq!(session, parsed);
    parsed
}

#[test]
fn writes_that_have_not_read_each_other_are_both_kept() {
    for (has_draft, bobs_node) in [(true, 0), (true, 1), (false, 0), (false, 1)] {
        let mut world = upgraded::<MvRegister<u8>>();
        if has_draft {
            world.update(0, "x", 1);
        }
        let mut alice = reader(&mut world, 0);
        let mut bob = reader(&mut world, bobs_node);

        world.run(0, Request::update(ID, "x", 2), &mut alice);
        world.0.settle().unwrap();
        let shown = world.run(bobs_node, Request::update(ID, "x", 3), &mut bob).unwrap();
        assert_eq!(shown.to_string(), "{2, 3}");

        // The response has shown both values to Bob.
        world.run(bobs_node, Request::update(ID, "x", 4), &mut bob);
        assert_eq!(world.converged("x").unwrap().to_string(), "{4}");
    }
}

#[test]
fn a_remove_a_clear_and_a_delete_spare_what_was_inserted_since_the_read() {
    for (request, rest) in [
        (Request::update(ID, "x", SetUpdate::Remove(1)), "{1, 2, 3}"),
        (Request::update(ID, "x", SetUpdate::Remove(2)), "{1, 3}"),
        (Request::update(ID, "x", SetUpdate::Clear), "{1, 3}"),
        (Request::delete(ID, "x"), "{1, 3}"),
    ] {
        let mut world = upgraded::<OrSet<u8>>();
        [1, 2].into_iter().for_each(|it| world.update(0, "x", SetUpdate::Insert(it)));
        let mut checkout = reader(&mut world, 0);
        [1, 3].into_iter().for_each(|it| world.update(0, "x", SetUpdate::Insert(it)));

        assert_eq!(world.run(0, request, &mut checkout).unwrap().to_string(), rest);
        assert_eq!(world.converged("x").unwrap().to_string(), rest);
    }
}

#[test]
fn the_removal_of_a_counter_subtracts_what_was_read() {
    for request in [Request::update(ID, "x", MapUpdate::Remove(7)), Request::delete(ID, "x")] {
        let mut world = upgraded::<OrMap<u8, Counter>>();
        world.update(0, "x", MapUpdate::Update(7, 10));
        let mut session = reader(&mut world, 1);
        world.update(0, "x", MapUpdate::Update(7, 1));
        world.0.settle().unwrap();

        world.run(1, request, &mut session);
        assert_eq!(world.converged("x").unwrap().to_string(), "{7: 1}");
    }
}

#[test]
fn a_context_is_exact_in_every_part_of_a_tuple_or_btree_map() {
    let mut world = upgraded::<Mixed>();
    // Counted by itself, the next dot of set 2 would be below those of set 1.
    (0..5).for_each(|element| world.update(0, "x", in_set(1, SetUpdate::Insert(element))));
    world.update(0, "x", in_set(2, SetUpdate::Insert(1)));
    let mut session = reader(&mut world, 0);
    world.update(0, "x", in_set(2, SetUpdate::Insert(2)));

    let request = Request::update(ID, "x", in_set(2, SetUpdate::Clear));
    let (sets, _) = world.run(0, request, &mut session).unwrap();
    assert_eq!((sets[&1].len(), sets[&2].to_string()), (5, "{2}".to_owned()));
}

#[test]
fn a_context_outlives_its_dependency() {
    let mut world = upgraded::<OrSet<u8>>();
    world.update(0, "x", SetUpdate::Insert(1));
    let mut session = reader(&mut world, 0);
    world.pass(1);
    world.run(1, Request::get(ID, "y"), &mut session);
    assert_eq!(session.keys().len(), 0);

    world.update(1, "x", SetUpdate::Insert(2));
    let rest = world.run(1, Request::update(ID, "x", SetUpdate::Clear), &mut session);
    assert_eq!(rest.unwrap().to_string(), "{2}");
}

#[test]
fn a_context_from_before_a_purge_cancels_nothing_new() {
    let mut world = upgraded::<OrSet<u8>>();
    (0..5).for_each(|element| world.update(0, "x", SetUpdate::Insert(element)));
    let mut session = reader(&mut world, 0);
    world.delete(0, "x");
    world.pass(30);
    assert_eq!(world.store(0).store().keys_len(), 0);

    world.update(0, "x", SetUpdate::Insert(1));
    let rest = world.run(0, Request::update(ID, "x", SetUpdate::Clear), &mut session);
    assert_eq!(rest.unwrap().to_string(), "{1}");
}

#[test]
fn a_reader_does_not_inherit_the_contexts_of_the_writer() {
    let mut world = upgraded::<OrSet<u8>>();
    let mut writer = reader(&mut world, 0);
    world.run(0, Request::update(ID, "y", SetUpdate::Insert(1)), &mut writer);
    let mut other = Session::new();
    world.run(0, Request::get(ID, "y"), &mut other);
    assert!(writer.has_context(b"x") && !other.has_context(b"x"));
}

#[test]
fn a_value_that_a_write_has_not_read_keeps_its_dependencies() {
    let mut world = upgraded::<MvRegister<u8>>();
    let mut bob = reader(&mut world, 0);
    let mut alice = Session::new();
    world.run(1, Request::update(ID, "photo", 1), &mut alice);
    world.run(0, Request::update(ID, "x", 2), &mut alice);
    world.run(0, Request::update(ID, "x", 3), &mut bob);

    let mut carol = Session::new();
    world.run(0, Request::get(ID, "x"), &mut carol);
    assert_eq!(world.send(0, Request::get(ID, "photo").in_session(carol)), None, "it waits");
}

#[test]
fn a_token_keeps_the_contexts_of_its_latest_keys() {
    let mut world = World::<MvRegister<u8>>::with(|it| Config::from(it).session_contexts_max(2));
    let mut session = reader(&mut world, 0);
    for key in ["y", "x", "z"] {
        world.run(0, Request::get(ID, key), &mut session);
    }
    assert_eq!([b"x", b"y", b"z"].map(|key| session.has_context(key)), [true, false, true]);

    // Without a context, a write replaces whatever its node holds.
    world.update(0, "y", 1);
    let shown = world.run(0, Request::update(ID, "y", 2), &mut session);
    assert_eq!(shown.unwrap().to_string(), "{2}");
}

#[test]
fn merged_tokens_have_read_what_either_has_read() {
    let mut world = upgraded::<OrSet<u8>>();
    let [mut a, mut b] = [Session::new(), Session::new()];
    world.run(0, Request::update(ID, "x", SetUpdate::Insert(1)), &mut a);
    world.run(1, Request::update(ID, "x", SetUpdate::Insert(2)), &mut b);
    world.run(1, Request::get(ID, "y"), &mut b);
    world.update(2, "x", SetUpdate::Insert(3));
    world.0.settle().unwrap();

    let mut merged = a.clone();
    assert!(merged.merge(&b) && !merged.merge(&b) && !merged.merge(&a));
    b.merge(&a);
    assert_eq!(merged, b);
    let rest = world.run(2, Request::update(ID, "x", SetUpdate::Clear), &mut merged);
    assert_eq!(rest.unwrap().to_string(), "{3}");
}

#[test]
fn a_token_with_damaged_contexts_does_not_parse() {
    assert!(serde_json::from_str::<Session>("[0,[[[1,9],{}]]]").is_err());
}
