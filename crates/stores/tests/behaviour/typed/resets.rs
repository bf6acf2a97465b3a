//! Deletes of the types that have a reset.
//!
//! <https://github.com/akka/akka-core/pull/27429>

use std::collections::BTreeMap;

use stores::crdt::{Counter, MapUpdate, MvRegister, OrMap, OrSet, SetUpdate};
use stores::eventual;
use stores::eventual::typed::{Event, Request};
use transport::NodeId;

use super::contexts::{Mixed, in_set, reader, upgraded};
use super::world::{ID, Storable, World};

/// Applies `before` everywhere. During a long partition node 0 then applies `removal` and deletes
/// the key, while node 1 applies `concurrent`.
fn after_concurrent_delete<T: Storable + PartialEq>(
    before: Vec<T::Update>,
    removal: Option<T::Update>,
    concurrent: T::Update,
) -> T {
    let mut world = upgraded::<T>();
    before.into_iter().for_each(|update| world.update(1, "x", update));
    world.0.settle().unwrap();

    world.0.partition(&[NodeId(1)]);
    removal.into_iter().for_each(|update| world.update(0, "x", update));
    world.delete(0, "x");
    assert_eq!(world.store(0).value(b"x"), Ok(None));
    world.update(1, "x", concurrent);
    world.pass(30);
    world.converged("x").unwrap()
}

#[test]
fn a_delete_does_not_undo_a_remove_and_spares_only_concurrent_updates() {
    use SetUpdate::{Insert, Remove};
    let set: OrSet<u8> =
        after_concurrent_delete(vec![Insert(1), Insert(2)], Some(Remove(1)), Insert(3));
    assert_eq!(set.to_string(), "{3}");

    let before = vec![MapUpdate::Update(1, 5), MapUpdate::Update(2, 10)];
    let map: OrMap<u8, Counter> =
        after_concurrent_delete(before, Some(MapUpdate::Remove(1)), MapUpdate::Update(2, 1));
    assert_eq!(map.to_string(), "{2: 1}");

    let before = vec![in_set(1, Insert(1)), in_set(1, Insert(2)), (None, Some(10))];
    let concurrent = (Some((1, Insert(3))), Some(1));
    let (sets, counter): Mixed =
        after_concurrent_delete(before, Some(in_set(1, Remove(1))), concurrent);
    assert_eq!((sets[&1].to_string(), counter.value()), ("{3}".to_owned(), 11));
}

#[test]
fn an_update_after_a_delete_keeps_the_reset() {
    let mut world = upgraded::<Mixed>();
    world.update(0, "x", (Some((1, SetUpdate::Insert(1))), Some(10)));
    world.0.settle().unwrap();
    world.0.partition(&[NodeId(1)]);
    world.update(1, "x", in_set(1, SetUpdate::Insert(2)));

    world.delete(0, "x");
    world.update(0, "x", (Some((2, SetUpdate::Insert(3))), Some(1)));
    let (sets, counter) = world.store(0).value(b"x").unwrap().unwrap();
    assert_eq!((sets.len(), counter.value()), (1, 1), "the deleted entry is gone");

    let (sets, counter) = world.converged("x").unwrap();
    assert_eq!([&sets[&1], &sets[&2]].map(ToString::to_string), ["{2}", "{3}"]);
    assert_eq!(counter.value(), 11);
}

#[test]
fn a_value_does_not_grow_with_its_deletes() {
    let mut world = upgraded::<Mixed>();
    let mut bytes_after = |names: std::ops::Range<u8>| {
        for name in names {
            world.update(0, "x", (Some((name, SetUpdate::Insert(1))), Some(1)));
            world.delete(0, "x");
        }
        world.store(0).store().versions(b"x").unwrap().siblings()[0].value.len()
    };
    assert_eq!(bytes_after(0..1), bytes_after(1..100));
}

#[test]
fn a_deleted_value_is_reported_once_survives_a_restart_and_is_purged() {
    let mut world = upgraded::<MvRegister<u8>>();
    world.update(0, "x", 1);
    world.0.settle().unwrap();
    world.0.take_events(NodeId(2));
    world.delete(0, "x");
    world.delete(1, "x");
    world.0.settle().unwrap();
    assert_eq!(world.0.take_events(NodeId(2)), [Event::Changed { key: "x".into() }]);

    world.0.crash(NodeId(2), 0).unwrap();
    world.0.restart(NodeId(2)).unwrap();
    assert_eq!(world.send(2, Request::get(ID, "x")), Some(Ok((None, None))));
    assert_eq!(world.store(2).store().keys_deleted(), 1);

    world.pass(30);
    assert_eq!([0, 1, 2].map(|node| world.store(node).store().keys_len()), [0; 3]);
}

#[test]
fn a_delete_keeps_a_key_with_unread_updates_even_if_nothing_remains() {
    let mut world = upgraded::<OrSet<u8>>();
    world.update(0, "x", SetUpdate::Insert(1));
    let mut session = reader(&mut world, 0);
    world.update(0, "x", SetUpdate::Insert(2));
    world.update(0, "x", SetUpdate::Remove(2));

    assert!(world.run(0, Request::delete(ID, "x"), &mut session).unwrap().is_empty());
    assert_eq!(world.run(0, Request::delete(ID, "x"), &mut session), None);
}

#[test]
fn the_markers_of_deleted_counters_take_room_until_their_node_updates_the_key() {
    let limited = |store: eventual::Config| store.value_bytes_max(500).unwrap().into();
    let mut world = World::<OrMap<u8, Counter>>::with(limited);
    let add = |name| Request::update(ID, "x", MapUpdate::Update(name, 1));
    world.0.settle().unwrap();
    assert!((0..=u8::MAX).any(|name| world.send(1, add(name)).unwrap().is_err()), "it is full");
    world.0.settle().unwrap();

    world.delete(0, "x");
    world.0.settle().unwrap();
    let too_long = eventual::Refusal::ValueTooLong { bytes_max: 500 };
    assert_eq!(world.send(0, add(1)), Some(Err(too_long.into())));

    world.send(1, add(1)).unwrap().unwrap();
    world.0.settle().unwrap();
    world.send(0, add(1)).unwrap().unwrap();
    assert_eq!(world.converged("x").unwrap().to_string(), "{1: 2}");
}

#[test]
fn delete_of_nested_maps_restores_no_removed_amount() {
    type Carts = BTreeMap<u8, (BTreeMap<u8, OrMap<char, Counter>>, OrSet<u8>)>;
    let change = |update| (0, (Some((0, update)), None));
    let add = |item, amount| change(MapUpdate::Update(item, amount));

    for (deleter, is_rewritten) in [(0, false), (0, true), (1, false), (1, true)] {
        let mut world = upgraded::<Carts>();
        world.update(0, "x", add('a', 100));
        let mut session = reader(&mut world, 1);
        world.update(0, "x", add('a', 1));
        world.0.settle().unwrap();
        world.run(1, Request::update(ID, "x", change(MapUpdate::Remove('a'))), &mut session);
        world.0.settle().unwrap();

        world.0.partition(&[NodeId(deleter)]);
        world.delete(deleter, "x");
        if is_rewritten {
            world.update(deleter, "x", add('b', 2));
        }
        world.update(1 - deleter, "x", add('a', 3));

        let expected = if is_rewritten { "{a: 3, b: 2}" } else { "{a: 3}" };
        assert_eq!(world.converged("x").unwrap()[&0].0[&0].to_string(), expected);
    }
}
