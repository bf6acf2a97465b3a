//! Transactions and pipelines at the limits of scripts, and the undo log behind them.

use raft_core::Command as _;
use redis_machine::{Calls, Command, Machine};
use testkit::Random;

use crate::store::{REFUSED, Store};

const BUDGET: u64 = 100_000;
/// Exhausts any budget at once.
const ENDLESS: &str = "return string.rep('x', 1e12)";
const ABORTED: &str = "-EXECABORT Transaction discarded because of: its command";
const LIBRARY: &str = "#!lua name=one\nredis.register_function('one', function() return 1 end)";

fn exec(store: &mut Store, calls: &[&[&str]]) -> String {
    store.pipeline(&[&[&["EXEC", &calls.len().to_string()][..]], calls].concat())
}

/// Whether calls leave the same state as an entry without any.
fn changes_nothing(store: &mut Store, act: impl FnOnce(&mut Store) -> String) -> bool {
    let mut idle = Store { machine: store.machine.clone(), ..*store };
    idle.pipeline(&[]);
    act(store);
    store.machine == idle.machine && store.machine.weight_bytes() == idle.machine.weight_bytes()
}

#[test]
fn each_script_of_a_transaction_has_its_own_budget_within_a_total() {
    let mut store = Store::with_budget(BUDGET);
    let script: &[&str] = &["EVAL", "redis.call('incr', 'n') string.rep('x', 1.2e6)", "0"];
    assert_eq!(exec(&mut store, &[script; 2]), "*2\r\n$-1\r\n$-1\r\n");
    let reply = exec(&mut store, &[script; 3]);
    assert!(reply.starts_with(ABORTED) && reply.contains("200000 steps together"), "{reply}");
    assert_eq!(store.text(&["GET", "n"]), "$1\r\n2\r\n");
    assert_eq!(store.pipeline(&[script; 3]), "$-1\r\n".repeat(3), "a pipeline has no total");
}

#[test]
fn only_a_transaction_with_scripts_has_a_total() {
    let mut store = Store::with_budget(1_000);
    let mut calls = vec![&["INCR", "n"][..]; 500];
    assert!(exec(&mut store, &calls).ends_with(":500\r\n"));
    calls.insert(0, &["EVAL", "return 1", "0"]);
    assert!(exec(&mut store, &calls).starts_with(ABORTED));
    assert_eq!(store.text(&["GET", "n"]), "$3\r\n500\r\n");
}

#[test]
fn an_ordinary_error_does_not_roll_a_transaction_back() {
    let mut store = Store::new();
    let reply =
        exec(&mut store, &[&["SET", "k", "v"], &["EVAL", "error('x')", "0"], &["INCR", "k"]]);
    assert!(reply.starts_with("*3\r\n+OK\r\n-ERR"), "{reply}");
    assert_eq!(store.text(&["GET", "k"]), "$1\r\nv\r\n");
}

#[test]
fn a_rollback_covers_scripts_functions_settings_and_watched_revisions() {
    let mut store = Store::with_budget(BUDGET);
    store.pipeline(&[&["SET", "old", "v"], &["SCRIPT", "LOAD", "return 2"]]);
    let watched = store.text(&["WATCH", "old", "new"]);
    assert!(changes_nothing(&mut store, |store| {
        let reply = exec(
            store,
            &[
                &["SET", "new", "v"],
                &["DEL", "old", "new"],
                &["SCRIPT", "FLUSH"],
                &["FUNCTION", "LOAD", LIBRARY],
                &["SETTINGS", "maxmemory", "1gb"],
                &["EVAL", ENDLESS, "0"],
            ],
        );
        assert!(reply.starts_with(&format!("{ABORTED} 6 ")), "{reply}");
        reply
    }));
    assert_eq!(store.text(&["WATCH", "old", "new"]), watched);
}

#[test]
fn before_version_5_a_transaction_is_executed_in_part() {
    let mut store = Store::with_version(4);
    let reply = exec(&mut store, &[&["SET", "k", "v"], &["EVAL", ENDLESS, "0"]]);
    assert!(reply.starts_with(&format!("*2\r\n+OK\r\n{REFUSED}")), "{reply}");
    // A rollback counts as a removal there.
    let watched = store.text(&["WATCH", "new"]);
    store.eval(&format!("redis.call('set', 'new', 1) {ENDLESS}"));
    assert_ne!(store.text(&["WATCH", "new"]), watched);
}

/// Every kind of record of the undo log, on keys that overlap.
const WRITES: [&[&str]; 16] = [
    &["SET", "a", "text"],
    &["SET", "b", "12", "EX", "50"],
    &["APPEND", "a", "more"],
    &["SETRANGE", "a", "2", "overwritten"],
    &["SETBIT", "b", "6", "1"],
    &["BITFIELD", "a", "SET", "u8", "90", "255", "INCRBY", "u4", "3", "1"],
    &["INCR", "b"],
    &["EXPIRE", "a", "100"],
    &["EXPIREAT", "c", "4000000000"],
    &["PERSIST", "b"],
    &["RPUSH", "c", "x", "y"],
    &["LPOP", "c"],
    &["DEL", "a", "c"],
    &["RENAME", "a", "b"],
    &["COPY", "c", "a", "REPLACE"],
    &["FLUSHALL"],
];

#[test]
fn nested_rollbacks_restore_the_state_exactly() {
    let mut store = Store::with_budget(10_000_000);
    let mut random = Random::new(1);
    let mut write = || random.pick(&WRITES[..]);
    let overlapping: [&[&str]; 3] = [
        &["APPEND", "a", "more"],
        &["EVAL", "redis.call('setrange', 'a', 0, 'other')", "0"],
        &["EVAL", ENDLESS, "0"],
    ];
    store.text(WRITES[0]);
    assert!(changes_nothing(&mut store, |store| exec(store, &overlapping)));
    let lua = |call: &[&str]| format!("redis.pcall('{}') ", call.join("', '"));
    for round in 0..60 {
        store.pipeline(&[write(), write(), write()]);
        let scripts: [String; 2] = std::array::from_fn(|_| (0..4).map(|_| lua(write())).collect());
        let rejected = format!("{} {ENDLESS}", scripts[1]);
        let calls =
            [write(), write(), &["EVAL", &scripts[0], "0"], write(), &["EVAL", &rejected, "0"]];
        let is_restored = changes_nothing(&mut store, |store| match round % 4 {
            0 => store.eval(&rejected),
            _ => exec(store, &calls),
        });
        assert!(is_restored, "round {round}: {calls:?}");
    }
}

/// Twenty bitmaps of 100 KB that were changed in place.
fn bitmaps() -> Store {
    let mut store = Store::with_budget(BUDGET);
    for key in 1..=20 {
        let key = key.to_string();
        store.pipeline(&[&["SETBIT", &key, "800000", "1"], &["SETBIT", &key, "1", "1"]]);
    }
    store
}

// A script ran on the nodes that had just taken a snapshot, and was rejected on the others.
#[test]
fn a_bit_of_a_large_string_is_cheap_with_and_without_a_snapshot() {
    let (mut store, mut restarted) = (bitmaps(), bitmaps());
    restarted.restart();
    assert_eq!(store.machine.weight_bytes(), restarted.machine.weight_bytes());
    let script = "for i = 1, 20 do redis.call('expire', i, 9) redis.call('setbit', i, 7, 1) \
                  redis.call('append', i, 'x') end return 1";
    assert_eq!([store.eval(script), restarted.eval(script)], [":1\r\n"; 2]);
}

#[test]
fn a_long_entry_postpones_its_remaining_commands() {
    let mut store = Store::new();
    let endless: &[&str] = &["EVAL", ENDLESS, "0"];
    let replies =
        store.pipeline(&[&["INCR", "n"], &["EVAL", "return 1", "0"], endless, &["INCR", "n"]]);
    let replies: Vec<&str> = replies.lines().collect();
    assert!(replies[..2] == [":1"; 2] && replies[2].starts_with(REFUSED), "{replies:?}");
    assert!(replies[3].starts_with("-TRYAGAIN"), "{replies:?}");
    assert_eq!(store.text(&["GET", "n"]), "$1\r\n1\r\n");
    // The server would send the script again.
    let forged = store.text(&["EVAL", "return {err = ARGV[1]}", "0", &replies[3][1..]]);
    assert_eq!(forged, format!("{}.\r\n", replies[3]));
}

#[test]
fn every_entry_that_can_take_long_is_slow() {
    let is_slow = |calls: &[&[&str]]| {
        Command { time_ms: 0, calls: Calls::new(calls.iter().copied()) }.is_slow()
    };
    for name in ["EVAL", "evalsha_ro", "FCALL", "FCALL_RO", "ZUNIONSTORE", "sort", "FLUSHALL"] {
        for first in [&["EXEC", "1"][..], &["EVICT", "key"], &["FULL"], &["GET", "key"]] {
            assert!(is_slow(&[&[name, "0"]]) && is_slow(&[first, &[name, "0"]]), "{name}");
        }
    }
    assert!(!is_slow(&[&["EXEC", "2"], &["SET", "EVAL", "v"], &["ZADD", "z", "1", "a"]]));
}

#[test]
fn settings_change_together_and_survive_a_snapshot() {
    let mut store = Store::new();
    let set = ["SETTINGS", "maxmemory", "1kb", "notify-keyspace-events", "AnE"];
    assert!(changes_nothing(&mut store, |store| {
        store.text(&[&set[..], &["script-max-steps", "999"]].concat())
    }));
    assert!(!changes_nothing(&mut store, |store| store.text(&set)));
    store.pipeline(&[&["LIMIT", "5", "allkeys-lru"], &["SETTINGS", "script-max-steps", "5000"]]);
    store.restart();
    let expected = "+maxmemory=1024 script-max-steps=5000 notify-keyspace-events=AE\r\n";
    assert_eq!(store.text(&["SETTINGS"]), expected);
    assert!(store.eval("return redis.call('SETTINGS', 'maxmemory', 0)").contains("Unknown Redis"));
}

#[test]
fn before_version_5_there_are_no_settings() {
    let mut store = Store::with_version(4);
    for call in
        [&["SETTINGS", "maxmemory", "1"][..], &["LIMIT", "1", "noeviction"], &["CANDIDATES"]]
    {
        assert_eq!(store.text(call), "-ERR not a command of the log\r\n");
    }
    let calls = |machine: &Machine| machine.snapshot().map(|it| it.calls.iter().count()).sum();
    assert_eq!(2_usize, calls(&store.machine), "RULES and GONE");
}
