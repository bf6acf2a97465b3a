//! Messages that no correct member sends, as from a wiped disk or a bug. Nothing panics, and no
//! request is lost or completes twice.

use stores::strong::{Answer, Event, Message, OperationName, Refusal, Timestamp, Wanted};

use super::world::World;
use crate::registers::version;

/// Strangers, the node itself, timestamps nobody gives out, keys and values that are too long, a
/// second value for a timestamp: nothing of it is stored or answered.
#[test]
fn what_no_member_sends_is_ignored_and_counted() {
    let operation = OperationName { incarnation: 1, number: 0 };
    let update = |key: &[u8], counter, node, text: &[u8]| Message::Update {
        operation,
        key: key.into(),
        version: version(counter, node, text),
    };
    let long = vec![0; (1 << 20) + 1];
    let query = |key: &[u8]| Message::Query { operation, key: key.into(), wanted: Wanted::Version };
    let mut world = World::new(3);
    world.invent(1, 0, update(b"x", 1, 1, b"a"));
    world.wire.clear();
    let ignored = [
        (7, query(b"x")),
        (0, query(b"x")),
        (1, query(&long)),
        (1, update(b"x", 0, 1, b"b")),
        (1, update(b"x", 0, 0, b"b")),
        (1, update(b"x", 2, 7, b"b")),
        (1, update(&long, 2, 1, b"b")),
        (1, update(b"x", 2, 1, &long)),
        (1, update(b"x", 1, 1, b"b")),
    ];
    for (count, (from, message)) in (1..).zip(ignored) {
        world.invent(from, 0, message);
        assert_eq!(world.store(0).ignored(), count);
    }
    assert!(world.wire.is_empty());
    assert!(world.holds(0, "a"));
}

/// Somebody wrote under the last timestamp there is.
#[test]
fn a_write_above_the_last_timestamp_is_refused() {
    let mut world = World::new(3);
    let operation = OperationName { incarnation: 9, number: 9 };
    let message = Message::Update {
        operation,
        key: "x".into(),
        version: version(Timestamp::COUNTER_MAX, 1, b"last"),
    };
    world.invent(1, 0, message);
    let write = world.write(2, "x", "b");
    world.settle_among(&[0, 2]);
    let refused = world.event(write);
    let expected = Refusal::TimestampsUsedUp;
    assert!(matches!(refused, Event::Refused { refusal, .. } if *refusal == expected));
    assert_eq!(world.store(2).version(b"x"), None);
    let elsewhere = world.write(2, "y", "b");
    world.settle();
    assert!(world.is_written(elsewhere));
}

/// A flipped bit or a lie in a counter: if it were believed, nobody could write the key any more.
#[test]
fn a_counter_beyond_the_last_is_ignored_and_counted() {
    let version = || version(Timestamp::COUNTER_MAX + 1, 1, b"last");
    let timestamp = version().timestamp;
    let name = |incarnation| OperationName { incarnation, number: 0 };
    let mut world = World::new(3);
    let write = world.write(0, "x", "a");
    let read = world.read(0, "x");
    let mut messages = vec![
        Message::Update { operation: name(1), key: "x".into(), version: version() },
        Message::Query {
            operation: name(OperationName::INCARNATION_MAX + 1),
            key: "x".into(),
            wanted: Wanted::Version,
        },
    ];
    let has_room = true;
    for (number, answer) in
        (0..).zip([Answer::Timestamp { timestamp, has_room }, Answer::Version(version())])
    {
        let operation = OperationName { number, ..name(1) };
        messages.push(Message::Reply { operation, answer });
    }
    for (count, message) in (1..).zip(messages) {
        world.invent(1, 0, message);
        assert_eq!(world.store(0).ignored(), count);
    }
    world.settle();
    assert!(world.is_written(write));
    assert!(world.found(read).timestamp < timestamp);
    let again = world.write(2, "x", "b");
    world.settle();
    assert!(world.is_written(again));
}
