//! Values that move between `redis-server` and the machine: by `DUMP` and `RESTORE`, by a backup, and as texts that both write.

use super::grammar::{Call, Random, line};
use super::ours::Ours;
use super::real::Real;
use super::reply::{Compare, Value};
use super::{Grammar, PATTERNS};

pub(super) fn call(text: &str) -> Call {
    text.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

/// The commands that show all of a stream.
const WHOLE: &str = "XINFO STREAM stream1 FULL COUNT 0";

/// Random calls on streams, so that one has groups, gaps and entries with other fields.
pub(super) fn streams(seed: u64) -> Vec<Call> {
    let grammar = Grammar::new(PATTERNS);
    let mut random = Random(seed);
    let mut calls: Vec<Call> = Vec::new();
    while calls.len() < 150 {
        let more = grammar.sequence(200, &mut random).into_iter();
        calls.extend(more.filter(|call| call[0].starts_with(b"X")));
    }
    // More than a block.
    let more = (0..seed % 4 * 60).map(|id| call(&format!("XADD stream1 {}-1 n {id}", id + 5)));
    calls.extend(more);
    calls
}

fn agrees(own: &Value, real: &Value, calls: &[Call]) {
    let lines = || calls.iter().map(|call| line(call) + "\n").collect::<String>();
    assert!(own.agrees(real, Compare::Timeless), "{}\n  redis   {real}\n  machine {own}", lines());
}

/// The name of each group, its consumers, its last id, and the entries read. A backup has no deliveries of entries that are gone.
fn without_deliveries(groups: &Value) -> Vec<[Value; 4]> {
    groups.parts.iter().map(|group| [1, 3, 7, 9].map(|at| group.parts[at].clone())).collect()
}

#[test]
fn streams_move_to_redis_server_and_back() {
    let Some(mut real) = Real::start() else { return };
    let mut moved = 0;
    for seed in 0..25 {
        let calls = streams(seed);
        let mut ours = Ours::new(2);
        real.execute(&calls, 2);
        calls.iter().for_each(|call| drop(ours.reply(call)));
        let whole = call(WHOLE);
        let here = ours.reply(&whole);
        agrees(&here, &real.ask(&[&whole])[0], &calls);
        if here.kind == '-' {
            continue;
        }
        moved += 1;
        let restore = |dump: &Value| {
            let mut restore = call("RESTORE stream1 0 payload REPLACE");
            restore[3] = dump.text.clone();
            restore
        };
        let dump = call("DUMP stream1");
        let (own, others) = (ours.reply(&dump), real.ask(&[&dump]).remove(0));
        let restored = real.ask(&[&restore(&own)]).remove(0);
        assert_eq!(restored.kind, '+', "{restored}: {}\n{here}", own.text.escape_ascii());
        agrees(&here, &real.ask(&[&whole])[0], &calls);
        assert_eq!(ours.reply(&restore(&others)).text, b"OK", "seed {seed}");
        agrees(&ours.reply(&whole), &here, &calls);
        let requests = ours.backup();
        let sent: Vec<&Call> = requests.iter().collect();
        real.ask(&[&call("FLUSHALL")]);
        let refused = real.ask(&sent).into_iter().find(|reply| reply.kind == '-');
        assert_eq!(refused, None, "seed {seed}");
        let entries = call("XRANGE stream1 - +");
        assert_eq!(ours.reply(&entries), real.ask(&[&entries])[0], "seed {seed}");
        let groups = call("XINFO GROUPS stream1");
        let (own, others) = (ours.reply(&groups), real.ask(&[&groups]).remove(0));
        assert_eq!(without_deliveries(&own), without_deliveries(&others), "seed {seed}");
    }
    assert!(moved > 12, "{moved} streams");
}

#[test]
fn a_hyperloglog_has_the_bytes_of_redis_server() {
    let Some(mut real) = Real::start() else { return };
    let mut ours = Ours::new(2);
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
            let (own, others) = (ours.reply(&call), real.ask(&[&call]).remove(0));
            assert_eq!(own, others, "round {round}: {}", line(&call).get(..40).unwrap_or_default());
        }
    }
}
