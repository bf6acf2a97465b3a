//! State digests, which replicas compare to detect divergence.

use redis_commands::internal::Layout;
use redis_machine::{Calls, Command, Digest, Machine};

use crate::store::Store;
use crate::transcript::{RECORDED, RECORDED_STREAMS, RECORDED_TYPES, words};

const LIBRARY: &str = "#!lua name=library\nredis.register_function('f', function() return 1 end)";

/// One command for each part of the state, with the index of an argument and an alternative value
/// for it.
const PARTS: &[(&[&str], usize, &str)] = &[
    (&["SET", "string", "1000"], 2, "9000"),
    (&["SET", "key", "v"], 1, "kez"),
    (&["SET", "lease", "v", "PX", "5000"], 4, "5001"),
    (&["SET", "token", "v", "PXAT", "1800000000000"], 4, "1800000000001"),
    (&["RPUSH", "list", "a", "b"], 0, "LPUSH"),
    (&["HSET", "hash", "field", "value"], 3, "other"),
    (&["SADD", "integers", "1", "2"], 3, "3"),
    (&["SADD", "set", "a", "b"], 3, "c"),
    (&["ZADD", "sorted", "0.1", "a"], 2, "0.10000000000000002"),
    (&["XADD", "stream", "1-1", "field", "value"], 4, "other"),
    (&["XGROUP", "CREATE", "stream", "group", "0"], 4, "$"),
    (&["XREADGROUP", "GROUP", "group", "reader", "STREAMS", "stream", ">"], 3, "other"),
    (&["SCRIPT", "LOAD", "return 1"], 2, "return 2"),
    (&["FUNCTION", "LOAD", LIBRARY], 1, "LIST"),
    (&["SETTINGS", "maxmemory", "1gb"], 2, "2gb"),
    (&["AWAIT", "1", "2", "0", "0"], 2, "3"),
    (&["SET", "deleted", "v"], 0, "SETNX_"),
    (&["DEL", "deleted"], 0, "EXISTS"),
    (&["CLOCK", "7"], 1, "8"),
];

/// Builds a store from `PARTS`. The command at index `changed` uses its alternative argument.
fn store(changed: Option<usize>) -> Store {
    fill(Store::new(), changed)
}

fn fill(mut store: Store, changed: Option<usize>) -> Store {
    for (at, &(call, argument, other)) in PARTS.iter().enumerate() {
        let mut call = call.to_vec();
        if changed == Some(at) {
            call[argument] = other;
        }
        let pop: &[&[&str]] = if call[0] == "AWAIT" { &[&["BLPOP", "list", "0"]] } else { &[] };
        let reply = store.pipeline(&[&[&call[..]], pop].concat());
        assert!(changed.is_some() || !reply.starts_with('-'), "{call:?}: {reply}");
    }
    store
}

/// Adds enough keys and list elements to span several snapshot commands, and a long string.
fn enlarge(store: &mut Store) {
    let value = "x".repeat(1_000);
    for number in 0..150 {
        store.text(&["SET", &format!("key {number}"), &value]);
        store.text(&["RPUSH", "long list", &value]);
    }
    store.text(&["SETRANGE", "long string", "1000000", "x"]);
}

// If this fails, nodes of two releases would report each other as diverged, so increment
// `Digest::VERSION`. A new cluster version only requires updating the second digest, because the
// cluster version is part of the state.
#[test]
fn digest_matches_pinned_value() {
    let mut store = store(None);
    enlarge(&mut store);
    let digests = [Machine::default().digest(), store.machine.digest()].map(|it| it.to_string());
    // The first is the SHA-1 of eight zero bytes.
    assert_eq!(
        (Digest::VERSION, digests.join(" ").as_str()),
        (2, "05fe405753166f12 089d5e111f8950a9")
    );
}

/// The value is that of the release `a0a09a95`, whose nodes compare with ours during an upgrade.
#[test]
fn digest_at_version_6_is_unchanged() {
    let mut store = fill(Store::with_version(6), None);
    enlarge(&mut store);
    assert_eq!(store.machine.digest().to_string(), "9cc1dd3f65240af6");
}

/// The value is that of the release `01e0c4d9`.
#[test]
fn digest_at_version_7_is_unchanged() {
    let mut machine = Machine::default();
    machine.load(&Command { time_ms: 0, calls: Calls::new([&["RULES", "7", "0"][..]]) });
    let mut store = fill(Store { machine, ..Store::new() }, None);
    enlarge(&mut store);
    assert_eq!(store.machine.digest().to_string(), "f7660547731e215c");
}

#[test]
fn digest_covers_all_state() {
    let digest = store(None).machine.digest();
    for (at, (call, ..)) in PARTS.iter().enumerate() {
        assert_ne!(store(Some(at)).machine.digest(), digest, "{call:?}");
    }
}

#[test]
fn digest_is_independent_of_snapshot_layout() {
    let mut store = store(None);
    enlarge(&mut store);
    let digest = store.machine.digest();
    for (command_bytes, first_bucket) in [(1, 3_331), (5_000, 16_383)] {
        let layout = Layout { command_bytes, piece_bytes: 1_500, first_bucket };
        let mut copy = Machine::default();
        store.machine.snapshot().with_layout(layout).for_each(|command| copy.load(&command));
        assert_eq!(copy.digest(), digest, "{layout:?}");
    }
}

#[test]
fn incremental_scan_ignores_concurrent_writes() {
    let mut store = store(None);
    enlarge(&mut store);

    let (digest, mut scan, mut steps) = (store.machine.digest(), store.machine.digest_scan(), 0);
    let scanned = loop {
        match scan.step() {
            Some(digest) => break digest,
            None => steps += 1,
        }
        store.text(&["DEL", &format!("key {steps}")]);
        store.text(&["RPOP", "long list"]);
        store.text(&["SETRANGE", "long string", "999999", &steps.to_string()]);
    };

    assert_eq!(scanned, digest);
    assert!(steps >= 1_300_000 / (128 << 10) + 2, "{steps} steps");
    store.text(&["FLUSHALL"]);
    assert_ne!(store.machine.digest(), digest);
}

/// A library whose function has unsorted and duplicate flags.
const FLAGGED_LIBRARY: &str = "#!lua name=shop
redis.register_function{function_name='price', callback=function() return 1 end, description='',
    flags={'no-writes', 'allow-stale', 'no-writes'}}";

/// Returns a copy of `store`, loaded from its snapshot.
fn reloaded(store: &Store) -> Store {
    let mut machine = Machine::default();
    store.machine.snapshot().for_each(|command| machine.load(&command));
    machine.loaded(store.machine.applied());
    Store { machine, ..*store }
}

/// Compares a node that never restarts with nodes that restart before and after an upgrade.
fn assert_snapshot_preserves_digest(store: &Store, context: &str) {
    let mut original = Store { machine: store.machine.clone(), ..*store };
    let mut restarted = reloaded(store);
    assert_eq!(restarted.machine.digest(), original.machine.digest(), "{context}");

    let newest = Machine::newest().cluster_version().to_string();
    original.text(&["RULES", &newest, "1"]);
    restarted.text(&["RULES", &newest, "1"]);
    for copy in [restarted, reloaded(&original)] {
        assert_eq!(copy.machine.digest(), original.machine.digest(), "upgraded: {context}");
        assert_eq!(copy.machine.weight_bytes(), original.machine.weight_bytes(), "{context}");
    }
}

#[test]
fn snapshot_preserves_digest_at_every_version() {
    let recorded = [RECORDED, RECORDED_TYPES, RECORDED_STREAMS].into_iter().flat_map(str::lines);
    let recorded: Vec<_> = recorded.filter_map(|line| line.strip_prefix("> ")).map(words).collect();

    for version in 0..=Machine::newest().cluster_version() {
        let mut store = if version == 0 {
            Store { machine: Machine::default(), ..Store::new() }
        } else {
            Store::with_version(version)
        };

        // A version rejects the commands that it lacks.
        let loaded = store.text(&["FUNCTION", "LOAD", FLAGGED_LIBRARY]);
        assert_eq!(loaded.contains("shop"), version >= 4, "{loaded}");
        for (call, ..) in PARTS.iter().filter(|(call, ..)| call[0] != "AWAIT") {
            store.text(call);
        }
        store.pipeline(&[&["AWAIT", "1", "2", "0", "0"], &["BLPOP", "list", "0"]]);
        assert_snapshot_preserves_digest(&store, &format!("version {version}"));

        for (number, calls) in recorded.chunks(100).enumerate() {
            for call in calls {
                store.text(&call.iter().map(String::as_str).collect::<Vec<_>>());
            }
            assert_snapshot_preserves_digest(&store, &format!("version {version}, {number}"));
        }
    }
}

#[test]
fn snapshot_keeps_legacy_function_flags() {
    let mut store = Store::with_version(4);
    store.text(&["FUNCTION", "LOAD", FLAGGED_LIBRARY]);
    let commands = store.machine.snapshot().map(|command| command.calls.to_string());
    assert!(commands.collect::<String>().contains("price no-writes,allow-stale,no-writes ="));
}

// Weights decide evictions and `OOM` errors, so they must be equal on all platforms and releases.
#[test]
fn weights_match_released_64_bit_builds() {
    let mut store = Store::new();
    let weights = [
        "SET a value",
        "RPUSH b one two",
        "HSET c field value",
        "SADD d 1 2",
        "ZADD e 1 member",
        "XADD f 1-1 field value",
        "XGROUP CREATE f group 0",
    ]
    .map(|line| {
        store.text(&line.split(' ').collect::<Vec<_>>());
        store.machine.weight_bytes()
    });
    assert_eq!(weights, [116, 402, 724, 1055, 1371, 1741, 2740]);
    assert_eq!(store.text(&["MEMORY", "USAGE", "a"]), ":62\r\n");
}
