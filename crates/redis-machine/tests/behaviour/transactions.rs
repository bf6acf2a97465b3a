//! Script budgets in transactions and pipelines, and rollback through the undo log.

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

/// Whether `act` leaves the same state as an empty log entry.
fn changes_nothing(store: &mut Store, act: impl FnOnce(&mut Store) -> String) -> bool {
    let mut idle = Store { machine: store.machine.clone(), ..*store };
    idle.pipeline(&[]);
    act(store);
    store.machine == idle.machine && store.machine.weight_bytes() == idle.machine.weight_bytes()
}

#[test]
fn transaction_limits_total_script_steps() {
    let mut store = Store::with_budget(BUDGET);
    let script: &[&str] = &["EVAL", "redis.call('incr', 'n') string.rep('x', 1.2e6)", "0"];
    assert_eq!(exec(&mut store, &[script; 2]), "*2\r\n$-1\r\n$-1\r\n");
    let reply = exec(&mut store, &[script; 3]);
    assert!(reply.starts_with(ABORTED) && reply.contains("200000 steps together"), "{reply}");
    assert_eq!(store.text(&["GET", "n"]), "$1\r\n2\r\n");
    assert_eq!(store.pipeline(&[script; 3]), "$-1\r\n".repeat(3), "a pipeline has no total budget");
}

#[test]
fn total_budget_applies_only_with_scripts() {
    let mut store = Store::with_budget(1_000);
    let mut calls = vec![&["INCR", "n"][..]; 500];
    assert!(exec(&mut store, &calls).ends_with(":500\r\n"));
    calls.insert(0, &["EVAL", "return 1", "0"]);
    assert!(exec(&mut store, &calls).starts_with(ABORTED));
    assert_eq!(store.text(&["GET", "n"]), "$3\r\n500\r\n");
}

#[test]
fn command_error_does_not_cause_rollback() {
    let mut store = Store::new();
    let reply =
        exec(&mut store, &[&["SET", "k", "v"], &["EVAL", "error('x')", "0"], &["INCR", "k"]]);
    assert!(reply.starts_with("*3\r\n+OK\r\n-ERR"), "{reply}");
    assert_eq!(store.text(&["GET", "k"]), "$1\r\nv\r\n");
}

#[test]
fn rollback_restores_non_key_state() {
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
fn transaction_applies_partially_before_v5() {
    let mut store = Store::with_version(4);
    let reply = exec(&mut store, &[&["SET", "k", "v"], &["EVAL", ENDLESS, "0"]]);
    assert!(reply.starts_with(&format!("*2\r\n+OK\r\n{REFUSED}")), "{reply}");
    // In that version, rolling back a new key counts as a deletion for `WATCH`.
    let watched = store.text(&["WATCH", "new"]);
    store.eval(&format!("redis.call('set', 'new', 1) {ENDLESS}"));
    assert_ne!(store.text(&["WATCH", "new"]), watched);
}

/// Writes to overlapping keys that produce every kind of undo record.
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

// Regression test: a script succeeded on nodes that had just taken a snapshot, and was rejected on
// the others.
#[test]
fn setbit_cost_is_independent_of_snapshot() {
    let (mut store, mut restarted) = (bitmaps(), bitmaps());
    restarted.restart();
    assert_eq!(store.machine.weight_bytes(), restarted.machine.weight_bytes());
    let script = "for i = 1, 20 do redis.call('expire', i, 9) redis.call('setbit', i, 7, 1) \
                  redis.call('append', i, 'x') end return 1";
    assert_eq!([store.eval(script), restarted.eval(script)], [":1\r\n"; 2]);
}

#[test]
fn long_entry_postpones_remaining_commands() {
    let mut store = Store::new();
    let endless: &[&str] = &["EVAL", ENDLESS, "0"];
    let replies =
        store.pipeline(&[&["INCR", "n"], &["EVAL", "return 1", "0"], endless, &["INCR", "n"]]);
    let replies: Vec<&str> = replies.lines().collect();
    assert!(replies[..2] == [":1"; 2] && replies[2].starts_with(REFUSED), "{replies:?}");
    assert!(replies[3].starts_with("-TRYAGAIN"), "{replies:?}");
    assert_eq!(store.text(&["GET", "n"]), "$1\r\n1\r\n");

    // A script must not be able to forge that reply, or the server would resubmit the script.
    let forged = store.text(&["EVAL", "return {err = ARGV[1]}", "0", &replies[3][1..]]);
    assert_eq!(forged, format!("{}.\r\n", replies[3]));
}

#[test]
fn is_slow_detects_expensive_commands() {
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
fn settings_are_atomic_and_survive_snapshot() {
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
fn settings_are_rejected_before_v5() {
    let mut store = Store::with_version(4);
    for call in
        [&["SETTINGS", "maxmemory", "1"][..], &["LIMIT", "1", "noeviction"], &["CANDIDATES"]]
    {
        assert_eq!(store.text(call), "-ERR not a command of the log\r\n");
    }
    let calls = |machine: &Machine| machine.snapshot().map(|it| it.calls.iter().count()).sum();
    assert_eq!(2_usize, calls(&store.machine), "RULES and GONE");
}
