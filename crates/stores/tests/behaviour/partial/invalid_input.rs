//! Invalid messages cause no panic, and no request is lost or completes twice.

use stores::partial::{Answer, Event, Message, OperationName, Refusal, Timestamp};
use transport::environment::Seeded;
use transport::{Process, Time};

use super::harness::{Generate, TestCluster, value};
use crate::registers::version;

fn any_message(random: &mut Seeded) -> Message {
    let (operation, key) = random.operation_and_key();
    match random.below(5) {
        0 => Message::Read { operation, key },
        1 => Message::Write { operation, key, version: random.version() },
        2 => {
            let sent_at = Time::from_nanos(random.counter());
            [Message::Probe { sent_at }, Message::ProbeReply { sent_at }][random.below(2)].clone()
        }
        _ => {
            let answer = match random.below(3) {
                0 => Answer::Version(random.version()),
                1 => Answer::Stored,
                _ => Answer::Full,
            };
            Message::Reply { operation, answer }
        }
    }
}

#[test]
fn random_messages_lose_no_request() {
    let mut ignored = 0;
    for seed in 0..1_000 {
        let mut cluster = TestCluster::with(3, 1 + (seed as usize) % 3, 2, seed, |config| {
            config.read_repair(seed % 2 == 0)
        });
        cluster.monitor.checks.allows_two_values = true;

        let mut random = Seeded::new(seed);
        for _ in 0..40 {
            cluster.fuzz_step(&mut random, any_message);
        }

        cluster.advance_ms(20_000);
        assert!(cluster.monitor.open.is_empty());
        assert_eq!(cluster.store(0).deadline(), None);
        assert_eq!(cluster.store(0).operations_len(), 0);
        ignored += cluster.store(0).ignored();
    }
    assert!(ignored > 5_000, "{ignored}");
}

#[test]
fn invalid_messages_are_ignored_and_counted() {
    let operation = OperationName { incarnation: 1, number: 0 };
    let write = |key: &[u8], counter, node, text: &[u8]| Message::Write {
        operation,
        key: key.into(),
        version: version(counter, node, text),
    };
    let long = vec![0; (1 << 20) + 1];
    let read = |key: &[u8]| Message::Read { operation, key: key.into() };

    let mut cluster = TestCluster::new(3, 1, 1);
    cluster.inject(1, 0, write(b"x", 1, 1, b"a"));
    cluster.wire.clear();

    let ignored = [
        (7, read(b"x")),
        (0, read(b"x")),
        (1, read(&long)),
        (1, write(b"x", 0, 1, b"b")),
        (1, write(b"x", 2, 7, b"b")),
        (1, write(b"x", Timestamp::COUNTER_MAX + 1, 1, b"b")),
        (1, write(&long, 2, 1, b"b")),
        (1, write(b"x", 2, 1, &long)),
        (1, write(b"x", 1, 1, b"b")),
    ];
    for (count, (from, message)) in (1..).zip(ignored) {
        cluster.inject(from, 0, message);
        assert_eq!(cluster.store(0).ignored(), count);
    }

    assert!(cluster.wire.is_empty());
    assert_eq!(cluster.value_at(0), value("a"));
}

#[test]
fn write_after_maximum_timestamp_is_rejected() {
    let mut cluster = TestCluster::new(3, 1, 1);
    let operation = OperationName { incarnation: 9, number: 9 };
    let message = Message::Write {
        operation,
        key: "x".into(),
        version: version(Timestamp::COUNTER_MAX, 1, b"last"),
    };
    cluster.inject(1, 0, message);

    let write = cluster.write(0, "x", "b");
    let expected = Refusal::TimestampsUsedUp;
    assert!(matches!(cluster.event(write),
        Event::Refused { refusal, .. } if *refusal == expected));
    assert_eq!(cluster.value_at(0), value("last"));
}
