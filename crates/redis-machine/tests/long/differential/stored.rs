//! Data exchange between `redis-server` and the state machine: `DUMP` and `RESTORE`, backups, and
//! the HyperLogLog encoding.

use super::grammar::{Call, Random, line};
use super::ours::TestMachine;
use super::real::RedisServer;
use super::reply::{Compare, Value};
use super::{Grammar, PATTERNS};

pub(super) fn call(text: &str) -> Call {
    text.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

/// The command that returns the full state of a stream.
const FULL_INFO: &str = "XINFO STREAM stream1 FULL COUNT 0";

/// Generates random stream calls, which create groups, gaps, and entries with differing fields.
pub(super) fn streams(seed: u64) -> Vec<Call> {
    let grammar = Grammar::new(PATTERNS);
    let mut random = Random::new(seed);
    let mut calls: Vec<Call> = Vec::new();
    while calls.len() < 150 {
        let more = grammar.sequence(200, &mut random).into_iter();
        calls.extend(more.filter(|call| call[0].starts_with(b"X")));
    }
    // For some seeds, add enough entries to span several blocks.
    let more = (0..seed % 4 * 60).map(|id| call(&format!("XADD stream1 {}-1 n {id}", id + 5)));
    calls.extend(more);
    calls
}

fn assert_agrees(own: &Value, real: &Value, calls: &[Call]) {
    let lines = || calls.iter().map(|call| line(call) + "\n").collect::<String>();
    assert!(
        own.agrees(real, Compare::IgnoreTimes),
        "{}\n  redis   {real}\n  machine {own}",
        lines()
    );
}

/// Extracts each group's name, consumers, last ID and entries read. Pending entries are left out,
/// because replaying a backup directly omits those that were deleted from the stream.
fn without_deliveries(groups: &Value) -> Vec<[Value; 4]> {
    groups.parts.iter().map(|group| [1, 3, 7, 9].map(|at| group.parts[at].clone())).collect()
}

#[test]
fn streams_round_trip_through_redis_server() {
    let Some(mut real) = RedisServer::start() else { return };
    let mut transferred = 0;
    for seed in 0..25 {
        let calls = streams(seed);
        let mut ours = TestMachine::new(2);
        real.execute(&calls, 2);
        calls.iter().for_each(|call| drop(ours.reply(call)));

        let full_info = call(FULL_INFO);
        let original = ours.reply(&full_info);
        assert_agrees(&original, &real.query(&[&full_info])[0], &calls);
        if original.kind == '-' {
            continue;
        }
        transferred += 1;

        // Exchange `DUMP` payloads in both directions.
        let restore = |dump: &Value| {
            let mut restore = call("RESTORE stream1 0 payload REPLACE");
            restore[3] = dump.text.clone();
            restore
        };
        let dump = call("DUMP stream1");
        let (own, theirs) = (ours.reply(&dump), real.query(&[&dump]).remove(0));
        let restored = real.query(&[&restore(&own)]).remove(0);
        assert_eq!(restored.kind, '+', "{restored}: {}\n{original}", own.text.escape_ascii());
        assert_agrees(&original, &real.query(&[&full_info])[0], &calls);
        assert_eq!(ours.reply(&restore(&theirs)).text, b"OK", "seed {seed}");
        assert_agrees(&ours.reply(&full_info), &original, &calls);

        // Replay a backup into Redis.
        let requests = ours.backup();
        let sent: Vec<&Call> = requests.iter().collect();
        real.query(&[&call("FLUSHALL")]);
        let refused = real.query(&sent).into_iter().find(|reply| reply.kind == '-');
        assert_eq!(refused, None, "seed {seed}");
        let entries = call("XRANGE stream1 - +");
        assert_eq!(ours.reply(&entries), real.query(&[&entries])[0], "seed {seed}");
        let groups = call("XINFO GROUPS stream1");
        let (own, theirs) = (ours.reply(&groups), real.query(&[&groups]).remove(0));
        assert_eq!(without_deliveries(&own), without_deliveries(&theirs), "seed {seed}");
    }
    assert!(transferred > 12, "{transferred} streams");
}

#[test]
fn hyperloglog_encoding_matches_redis_server() {
    let Some(mut real) = RedisServer::start() else { return };
    let mut ours = TestMachine::new(2);
    real.execute(&[], 2);
    let mut next = 0;
    // Sparse at first, and dense at the end.
    for round in 0..300_u64 {
        let mut add = call(if round % 3 == 0 { "PFADD a" } else { "PFADD b" });
        for _ in 0..1 + round / 2 {
            add.push(format!("element {next}").into_bytes());
            next += 1;
        }
        let merge = call("PFMERGE c a b");
        for call in [add, merge, call("GET a"), call("GET b"), call("GET c"), call("PFCOUNT a b")] {
            let (own, theirs) = (ours.reply(&call), real.query(&[&call]).remove(0));
            assert_eq!(own, theirs, "round {round}: {}", line(&call).get(..40).unwrap_or_default());
        }
    }
}
