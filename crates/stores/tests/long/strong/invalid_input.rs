//! Fuzzing of the strong store with random, possibly invalid messages.

use stores::strong::{Answer, Message, Standing, Wanted};
use transport::environment::Seeded;
use transport::{Process, Time};

use super::harness::{Generate, TestCluster};
use testkit::times;

fn any_message(random: &mut Seeded) -> Message {
    let (operation, key) = random.operation_and_key();
    let wanted = [Wanted::Timestamp, Wanted::Version][random.below(2)];
    match random.below(5) {
        0 => Message::Query { operation, key, wanted },
        1 => Message::Update { operation, key, version: random.version() },
        2 => {
            let sent_at = Time::from_nanos(random.counter());
            [Message::Probe { sent_at }, Message::ProbeReply { sent_at }][random.below(2)].clone()
        }
        _ => {
            let answer = match random.below(4) {
                0 => Answer::Timestamp {
                    timestamp: random.version().timestamp,
                    has_room: random.below(2) == 0,
                },
                1 => Answer::Version(random.version()),
                2 => Answer::Stored,
                _ => Answer::Full,
            };
            Message::Reply { operation, answer }
        }
    }
}

#[test]
fn random_messages_lose_no_request() {
    let mut ignored = 0;
    for seed in 0..times(2_000) {
        let mut cluster = TestCluster::new(3);
        let mut random = Seeded::new(seed);
        for _ in 0..40 {
            cluster.fuzz_step(&mut random, any_message);
            assert_eq!(cluster.store(0).operations_len(), cluster.monitor.open.len());
        }

        cluster.advance_ms(20_000);
        assert!(cluster.monitor.open.is_empty());

        // Only the purge of tombstones still needs a timer.
        let store = cluster.store(0);
        let has_tombstones = store.versions().any(|(_, version)| version.value.is_none());
        let purges = has_tombstones && store.standing() == Standing::Member;
        assert_eq!(store.deadline().is_some(), purges);
        ignored += cluster.store(0).ignored();
    }
    assert!(ignored > 10_000, "{ignored}");
}
