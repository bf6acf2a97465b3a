//! Updates without sessions: convergence, events, durability and limits.

use serde::{Deserialize, Serialize};
use stores::crdt::{
    ClockError, Counter, Crdt, LwwRegister, Merge, MvRegister, OrSet, SetUpdate, Writer,
};
use stores::eventual::typed::{Event, Refusal, Request};
use stores::eventual::{self, KeyVersions, Record, Versions};
use transport::{NodeId, Time};

use super::world::{ID, World};

#[test]
fn a_counter_updated_on_both_sides_of_a_partition_ends_at_the_sum() {
    let mut world = World::<Counter>::new();
    world.0.partition(&[NodeId(2)]);
    for _ in 0..100 {
        world.update(0, "x", 3);
        world.update(2, "x", -1);
    }
    world.pass(1);
    assert_eq!(world.converged("x").unwrap().value(), 200);
    assert_eq!(world.store(1).store().versions(b"x").unwrap().siblings().len(), 2);
}

#[test]
fn a_value_does_not_grow_with_its_updates() {
    let mut world = World::<OrSet<u32>>::new();
    let mut bytes_after = |rounds| {
        for element in 0..rounds {
            world.update(0, "x", SetUpdate::Insert(element));
            world.update(0, "x", SetUpdate::Remove(element));
        }
        world.store(0).store().versions(b"x").unwrap().siblings()[0].value.len()
    };
    assert_eq!(bytes_after(1), bytes_after(100));
}

#[test]
fn a_multi_value_register_shows_concurrent_writes() {
    let mut world = World::<MvRegister<u8>>::new();
    world.update(0, "x", 1);
    world.update(1, "x", 2);
    assert_eq!(world.converged("x").unwrap().to_string(), "{1, 2}");
    world.update(2, "x", 3);
    assert_eq!(world.converged("x").unwrap().to_string(), "{3}");
}

#[test]
fn a_write_replaces_a_value_from_a_faster_clock() {
    let mut world = World::<LwwRegister<u8>>::new();
    world.0.set_wall(NodeId(2), Time::from_millis(3_600_000));
    world.update(2, "x", 1);
    world.0.settle().unwrap();
    world.update(0, "x", 2);
    assert_eq!(world.converged("x").unwrap().get(), Some(&2));
}

#[test]
fn a_remote_change_is_reported_once_and_only_when_durable() {
    let mut world = World::<Counter>::new();
    let changed = [Event::Changed { key: "x".into() }];
    world.update(0, "x", 1);
    world.0.wire.push_back(world.0.wire[0].clone());
    world.0.sync_at_once(false);
    world.0.deliver_all().unwrap();
    assert_eq!(world.0.events(NodeId(1)), []);
    world.0.sync(NodeId(1)).unwrap();
    assert_eq!(world.0.take_events(NodeId(1)), changed);

    world.0.sync_at_once(true);
    world.delete(0, "x");
    world.pass(30);
    assert_eq!(world.0.events(NodeId(1)), changed, "the delete, and not the purge");
    assert_eq!(world.0.events(NodeId(0)), []);
}

#[test]
fn an_update_is_acknowledged_after_its_record_and_survives_a_crash() {
    let mut world = World::<Counter>::new();
    world.0.sync_at_once(false);
    assert!(world.send(0, Request::update(ID, "x", 5)).is_none());
    world.0.sync(NodeId(0)).unwrap();
    assert!(world.outcome(0).unwrap().is_ok());
    world.0.wire.clear();
    world.0.crash(NodeId(0), 0).unwrap();
    world.0.sync_at_once(true);
    world.0.restart(NodeId(0)).unwrap();
    world.update(0, "x", 2);
    assert_eq!(world.converged("x").unwrap().value(), 7);
}

#[test]
fn an_update_beyond_a_limit_has_no_effect() {
    let mut world = World::<LwwRegister<String>>::with(|it| it.value_bytes_max(40).unwrap().into());
    let outcome = world.send(0, Request::update(ID, "x", "a".repeat(40)));
    assert_eq!(outcome, Some(Err(eventual::Refusal::ValueTooLong { bytes_max: 40 }.into())));
    assert_eq!(world.converged("x"), None);

    let mut world = World::<Counter>::new();
    world.update(0, "x", i64::MIN);
    assert_eq!(world.send(0, Request::update(ID, "x", i64::MIN)), Some(Err(Refusal::Overflow)));
    assert_eq!(world.converged("x").unwrap().value(), i64::MIN.into());
}

#[test]
fn bytes_of_another_type_are_reported_and_can_be_deleted() {
    let mut world = World::<Counter>::new();
    let mut versions = Versions::new(3).unwrap();
    versions.put(0, &Default::default(), "apple".into()).unwrap();
    let record = Record::Written(KeyVersions { key: "x".into(), versions });
    world.0.replace_disk(NodeId(0), [record]).unwrap();
    world.0.restart(NodeId(0)).unwrap();
    for request in [Request::get(ID, "x"), Request::update(ID, "x", 1)] {
        assert_eq!(world.send(0, request), Some(Err(Refusal::Undecodable)));
    }
    world.delete(0, "x");
    world.update(0, "x", 1);
}

#[test]
fn a_value_that_would_not_decode_is_not_stored() {
    #[derive(Debug, Default, Deserialize, PartialEq, Serialize)]
    struct Skipping(#[serde(skip_serializing_if = "Option::is_none")] Option<u8>, u8);
    impl Merge for Skipping {
        fn merge(&mut self, _: &Self) -> bool {
            false
        }
    }
    impl Crdt for Skipping {
        type Update = ();
        fn apply(&mut self, (): &(), _: Writer) -> Result<(), ClockError> {
            Ok(())
        }
    }
    let outcome = World::<Skipping>::new().send(0, Request::update(ID, "x", ()));
    assert_eq!(outcome, Some(Err(Refusal::Unencodable)));
}

#[test]
fn the_stored_bytes_of_a_value_stay_the_same() {
    let mut world = World::<Counter>::new();
    let mut session = Default::default();
    world.run(2, Request::update(ID, "y", 1), &mut session);
    world.run(1, Request::update(ID, "x", 9), &mut session);
    let (format, authors) = ([1], [1, 1, 1, 1]);
    let (dependencies, counter) = ([2, 1, 1, b'y', 1, 2, 1], [1, 1, 1, 9, 0]);
    let stored = &world.store(1).store().versions(b"x").unwrap().siblings()[0].value;
    assert_eq!(**stored, [&format[..], &authors, &dependencies, &counter].concat());
}
