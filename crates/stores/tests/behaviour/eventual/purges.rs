//! Tombstone garbage collection: it removes deleted keys and nothing else.

use std::mem;
use std::time::Duration;

use stores::eventual::{Config, Event, EventualStore, Message, Refusal, Request};
use transport::{Context, Effects, Input, NodeId, Process, Recover, RequestId, Scripted, Time};

use super::world::{World, config, empty, put};

fn purging(config: Config) -> Config {
    config.purge_interval(Duration::from_millis(50)).unwrap()
}

fn world(count: u32) -> World {
    World::with(count, 1, purging)
}

fn len(world: &World) -> usize {
    (world.nodes().keys()).map(|id| world.store(id.0).keys_len()).sum()
}

#[test]
fn a_deleted_key_is_dropped_by_all_and_its_name_can_be_used_again() {
    for count in [1, 2, 5] {
        let mut world = world(count);
        let written = world.put(0, "fruit", "pear", &empty());
        world.put(0, "herb", "dill", &empty());
        world.run_until(World::converged);
        world.delete(count - 1, "fruit", written.context());
        world.run_until(|world| len(world) == count as usize);
        assert_eq!(world.shown(0, "herb"), ["dill"]);
        world.put(count - 1, "fruit", "plum", &empty());
        world.run_until(World::converged);
        world.run_for(Duration::from_secs(1));
        assert_eq!(world.shown(0, "fruit"), ["plum"]);
        world.check_disks();
    }
}

#[test]
fn no_key_is_dropped_while_a_member_has_not_seen_the_deletion() {
    let mut world = world(3);
    let written = world.put(0, "fruit", "pear", &empty());
    world.run_until(World::converged);
    world.isolate(2);
    world.delete(0, "fruit", written.context());
    let before = world.monitor.purges_sent;
    world.run_for(Duration::from_secs(60));
    assert_eq!(world.store(0).keys_deleted(), 1);
    let questions = world.monitor.purges_sent - before;
    assert!(questions < 40, "a member that is away is asked seldom: {questions}");
    world.heal();
    world.run_until(|world| len(world) == 0);
}

/// scylladb#23712 and riak_kv#1094 describe values that a late write brought back after the
/// tombstone was dropped.
#[test]
fn a_write_that_was_under_way_since_before_the_purge_brings_nothing_back() {
    let mut world = world(2);
    let written = world.put(0, "fruit", "pear", &empty());
    let late: Vec<_> = mem::take(&mut world.in_flight).into_iter().collect();
    assert_eq!(late.len(), 1);
    world.run_until(World::converged);
    world.delete(0, "fruit", written.context());
    world.run_until(|world| len(world) == 0);
    world.in_flight.extend(late);
    world.run_for(Duration::from_secs(1));
    assert_eq!(world.shown(1, "fruit"), [""; 0]);
    assert_eq!(world.store(1).messages_outdated(), 1);
}

#[test]
fn a_context_from_before_the_purge_replaces_no_later_write() {
    let mut world = world(2);
    let old = world.put(0, "fruit", "pear", &empty());
    world.run_until(World::converged);
    world.delete(0, "fruit", old.context());
    world.run_until(|world| len(world) == 0);
    world.put(0, "fruit", "plum", &empty());
    world.put(0, "fruit", "quince", old.context());
    assert_eq!(world.shown(0, "fruit"), ["plum", "quince"]);
}

#[test]
fn a_key_that_is_written_again_during_the_purge_is_kept() {
    let mut world = world(3);
    let written = world.put(1, "fruit", "pear", &empty());
    world.run_until(World::converged);
    world.delete(0, "fruit", written.context());
    world.run_until(World::converged);
    // Every member has reported the deletion, and the leader does not know it yet.
    world.run_until(|world| {
        let entered = |id| world.store(id).purges().entered;
        entered(0) > 0 && entered(1) == entered(0) && entered(2) == entered(0)
    });
    assert_eq!(world.store(1).keys_deleted(), 1);
    world.put(1, "fruit", "plum", &empty());
    world.run_until(World::converged);
    world.run_for(Duration::from_secs(1));
    for node in 0..3 {
        assert_eq!(world.shown(node, "fruit"), ["plum"]);
    }
}

/// The effects of some inputs on a store that has just started.
fn step(store: &mut EventualStore, inputs: Vec<Input<EventualStore>>) -> Effects<EventualStore> {
    let (mut effects, mut choices) = (Effects::new(), Scripted::default());
    for input in inputs {
        let now = Time::ZERO;
        store.step(input, &mut Context::new(now, now, &mut choices, &mut effects));
    }
    effects
}

fn heard(from: u32, message: Message) -> Input<EventualStore> {
    let from = NodeId(from);
    Input::Message { from, message }
}

/// Otherwise versions that a member sent between the two questions would still show the deleted
/// value.
#[test]
fn a_repeated_question_gets_the_first_answer() {
    let mut other = World::new(2, 1);
    let living = other.put(0, "fruit", "pear", &empty());
    let deleted = other.delete(0, "fruit", living.context());
    let item = |versions| stores::eventual::KeyVersions { key: "fruit".into(), versions };
    let versions =
        |versions| Message::Versions { items: vec![item(versions)], is_answer_wanted: false };
    let question = || Message::Purge { purge: 1, items: vec![item(deleted.clone())] };
    let mut store = EventualStore::recover(&purging(config(1, 2)), vec![]).unwrap();
    let inputs = vec![
        heard(0, versions(living)),
        heard(0, question()),
        heard(0, versions(deleted.clone())),
        heard(0, question()),
    ];
    let effects = step(&mut store, inputs);
    let answers = effects.as_slice().iter().filter_map(|effect| match effect {
        transport::Effect::Send { message: Message::PurgeHeld { places, .. }, .. } => {
            Some(places.len())
        }
        _ => None,
    });
    assert_eq!(answers.collect::<Vec<_>>(), [0, 0]);
}

#[test]
fn only_the_first_member_purges() {
    let mut store = EventualStore::recover(&purging(config(1, 3)), vec![]).unwrap();
    let (purge, places) = (1, vec![]);
    let messages = [Message::Purge { purge, items: vec![] }, Message::PurgeEnd { purge, places }];
    let effects = step(&mut store, messages.map(|message| heard(2, message)).into());
    assert!(effects.is_empty());
    assert_eq!(store.messages_refused(), 2);
}

/// riak_kv#679: a node that lost its disk gives the names of its old writes to new ones.
#[test]
fn a_node_that_meets_unknown_writes_of_its_own_refuses_to_write() {
    let mut world = World::new(2, 1);
    let written = world.put(0, "fruit", "pear", &empty());
    let mut fresh = EventualStore::recover(&config(0, 2), vec![]).unwrap();
    let message = Message::Versions {
        items: vec![stores::eventual::KeyVersions { key: "fruit".into(), versions: written }],
        is_answer_wanted: false,
    };
    let ask = || put("herb", "dill", &empty())(RequestId(1));
    let get = Request::Get { id: RequestId(2), key: "fruit".into() };
    let inputs = vec![heard(1, message), Input::Request(ask()), Input::Request(get)];
    let mut effects = step(&mut fresh, inputs);
    let mut records = vec![];
    let mut events = vec![];
    for effect in effects.drain() {
        match effect {
            transport::Effect::Emit { event, .. } => events.push(event),
            transport::Effect::Persist { token, record }
            | transport::Effect::Checkpoint { token, record, .. } => {
                records.push(transport::Stored { token, record });
            }
            transport::Effect::Send { .. } => {}
        }
    }
    let (request, refusal) = (ask(), Refusal::DiskLost);
    assert_eq!(
        events[..2],
        [
            Event::DiskLost { peer: NodeId(1), key: "fruit".into() },
            Event::Refused { request, refusal }
        ]
    );
    assert!(matches!(events[2], Event::Done { .. }));
    // A restart does not make it forget that.
    let mut again = EventualStore::recover(&config(0, 2), records).unwrap();
    let effects = step(&mut again, vec![Input::Request(ask())]);
    assert!(matches!(
        effects.as_slice(),
        [transport::Effect::Emit { event: Event::Refused { .. }, .. }]
    ));
}
