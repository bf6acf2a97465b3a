//! Messages that no correct member sends, as from a wiped disk or a bug. Nothing panics, and no
//! request is lost or completes twice.

use stores::strong::{Answer, Event, Message, OperationName, Refusal, Timestamp, Wanted};

use super::harness::{TestCluster, majority};
use crate::registers::version;

/// Covers messages from non-members and from the node itself, invalid timestamps, oversized keys
/// and values, and a second value for a timestamp. None is stored or gets a response.
#[test]
fn invalid_messages_are_ignored_and_counted() {
    let operation = OperationName { incarnation: 1, number: 0 };
    let update = |key: &[u8], counter, node, text: &[u8]| Message::Update {
        operation,
        key: key.into(),
        version: version(counter, node, text),
    };
    let long = vec![0; (1 << 20) + 1];
    let query = |key: &[u8]| Message::Query { operation, key: key.into(), wanted: Wanted::Version };

    let mut cluster = TestCluster::new(3);
    cluster.inject(1, 0, update(b"x", 1, 1, b"a"));
    cluster.wire.clear();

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
        cluster.inject(from, 0, message);
        assert_eq!(cluster.store(0).ignored(), count);
    }

    assert!(cluster.wire.is_empty());
    assert!(cluster.holds(0, "a"));
}

#[test]
fn write_after_maximum_timestamp_is_rejected() {
    let mut cluster = TestCluster::new(3);
    let operation = OperationName { incarnation: 9, number: 9 };
    let message = Message::Update {
        operation,
        key: "x".into(),
        version: version(Timestamp::COUNTER_MAX, 1, b"last"),
    };
    cluster.inject(1, 0, message);

    let write = cluster.write(2, "x", "b");
    cluster.settle_among(&[0, 2]);
    let refused = cluster.event(write);
    let expected = Refusal::TimestampsUsedUp;
    assert!(matches!(refused, Event::Refused { refusal, .. } if *refusal == expected));
    assert_eq!(cluster.store(2).version(b"x"), None);

    let elsewhere = cluster.write(2, "y", "b");
    cluster.settle();
    assert!(cluster.is_written(elsewhere));
}

/// If a corrupted or forged counter were accepted, the key could never be written again.
#[test]
fn out_of_range_counter_is_ignored() {
    let version = || version(Timestamp::COUNTER_MAX + 1, 1, b"last");
    let timestamp = version().timestamp;
    let name = |incarnation| OperationName { incarnation, number: 0 };
    let mut cluster = TestCluster::with(&majority(3), 0, |config| {
        config.purge_interval(std::time::Duration::from_secs(1)).unwrap()
    });
    let write = cluster.write(0, "x", "a");
    let read = cluster.read(0, "x");

    let mut messages = vec![
        Message::Update { operation: name(1), key: "x".into(), version: version() },
        Message::WriteBack { purge: 0, key: "x".into(), version: version() },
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
        cluster.inject(1, 0, message);
        assert_eq!(cluster.store(0).ignored(), count);
    }

    cluster.settle();
    assert!(cluster.is_written(write));
    assert!(cluster.read_result(read).timestamp < timestamp);
    let again = cluster.write(2, "x", "b");
    cluster.settle();
    assert!(cluster.is_written(again));
}
