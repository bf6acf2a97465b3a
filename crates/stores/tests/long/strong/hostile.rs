//! Messages that no member sends, in long random schedules.

use stores::strong::{Answer, Message, Wanted};
use transport::{Process, Seeded};

use super::world::{Draw, World};
use transport::testing::times;

fn any_message(random: &mut Seeded) -> Message {
    let (operation, key) = random.question();
    let wanted = [Wanted::Timestamp, Wanted::Version][random.below(2)];
    match random.below(4) {
        0 => Message::Query { operation, key, wanted },
        1 => Message::Update { operation, key, version: random.version() },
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
fn hostile_messages_do_not_panic_and_lose_no_request() {
    let mut ignored = 0;
    for seed in 0..times(2_000) {
        let mut world = World::new(3);
        let mut random = Seeded::new(seed);
        for _ in 0..40 {
            world.harass(&mut random, any_message);
            assert_eq!(world.store(0).operations_len(), world.monitor.open.len());
        }
        world.pass_ms(20_000);
        assert!(world.monitor.open.is_empty());
        assert_eq!(world.store(0).deadline(), None);
        ignored += world.store(0).ignored();
    }
    assert!(ignored > 10_000, "{ignored}");
}
