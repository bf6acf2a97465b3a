//! Collection types: determinism across nodes, and snapshots.

use redis_machine::{Calls, Command, Machine};

/// A state machine that applies each call as one log entry.
struct Store(Machine);

impl Store {
    fn new() -> Self {
        Self(Machine::newest())
    }

    fn call(&mut self, call: &str) -> String {
        let arguments: Vec<&str> = call.split(' ').collect();
        let mut replies = Vec::new();
        let command = Command { time_ms: 5_000, calls: Calls::new([&arguments[..]]) };
        self.0.apply(self.0.applied().next(), &command, Some(&mut replies));
        String::from_utf8(replies).unwrap()
    }

    /// Like `call`, but flattens the reply into one space-separated line.
    fn line(&mut self, call: &str) -> String {
        self.call(call)
            .split("\r\n")
            .filter(|part| !part.starts_with('$'))
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Returns a copy that is loaded from a snapshot of this store.
    fn restarted(&self) -> Self {
        let (mut copy, mut snapshot) = (Machine::default(), self.0.snapshot());
        snapshot.by_ref().for_each(|command| copy.load(&command));
        copy.loaded(snapshot.index());
        Self(copy)
    }
}

#[test]
fn random_pops_are_deterministic_after_snapshot() {
    let mut store = Store::new();
    for number in 0..1_000 {
        store.call(&format!("SADD numbers {number}"));
        store.call(&format!("SADD words word{number}"));
    }
    (0..9).for_each(|number| drop(store.call(&format!("SADD few {number}"))));
    let mut copy = store.restarted();
    assert!(store.0 == copy.0);

    let mut seen = std::collections::BTreeSet::new();
    for _ in 0..3 {
        for call in ["SPOP numbers", "SPOP words 5", "SPOP few"] {
            // Only one replica serves reads, which must not affect later random choices.
            store.0.read(&Calls::new([&["SRANDMEMBER", "few"][..]]), &mut Vec::new());
            let popped = store.call(call);
            assert_eq!(copy.call(call), popped);
            assert!(seen.insert(popped));
        }
    }
    assert!(store.0 == copy.0);
}

#[test]
fn srandmember_varies_between_reads() {
    let mut store = Store::new();
    store.call("SADD s a b c d e f g h i j k l m n o p q r s t u v w x y z");
    let mut read = Vec::new();
    (0..20).for_each(|_| store.0.read(&Calls::new([&["SRANDMEMBER", "s"][..]]), &mut read));
    let text = String::from_utf8(read).unwrap();
    let members: std::collections::BTreeSet<&str> =
        text.lines().filter(|line| !line.starts_with('$')).collect();
    assert!(members.len() > 5, "{members:?}");
}

#[test]
fn small_hash_keeps_insertion_order() {
    let mut store = Store::new();
    store.call("HSET h z 1 a 2 m 3");
    store.call("HSET h a 4");
    assert_eq!(store.line("HGETALL h"), "*6 z 1 a 4 m 3 ");
    assert_eq!(store.restarted().line("HGETALL h"), "*6 z 1 a 4 m 3 ");
    assert_eq!(store.line("OBJECT ENCODING h"), "listpack ");

    (0..126).for_each(|number| drop(store.call(&format!("HSET h {number} x"))));
    assert_eq!(store.line("OBJECT ENCODING h"), "hashtable ");
    (0..126).for_each(|number| drop(store.call(&format!("HDEL h {number}"))));
    assert_eq!(store.line("OBJECT ENCODING h"), "hashtable ");
    assert_eq!(store.line("HGETALL h"), store.restarted().line("HGETALL h"));
}

#[test]
fn snapshot_splits_large_collections() {
    let mut store = Store::new();
    let long = "x".repeat(200_000);
    for number in 0..3_000 {
        store.call(&format!("HSET hash field{number} {}", &long[..number]));
        store.call(&format!("SADD set member{number}{}", &long[..100]));
        store.call(&format!("RPUSH list {number}"));
    }
    store.call(&format!("HSET hash long {long}"));

    let sizes = store.0.snapshot().map(|command| command.calls.bytes_len());
    let sizes: Vec<usize> = sizes.collect();
    assert!(sizes.len() > 60 && sizes.iter().all(|&size| size < 1 << 18), "{sizes:?}");
    assert!(store.restarted().0 == store.0);
}

/// Returns whether a transaction that watches `key` at `revision` is executed.
fn executes(store: &mut Store, key: &str, revision: &str) -> bool {
    let mut replies = Vec::new();
    let calls = Calls::new([&["EXEC", "1", key, revision][..], &["DBSIZE"]]);
    let index = store.0.applied().next();
    store.0.apply(index, &Command { time_ms: 5_000, calls }, Some(&mut replies));
    replies.starts_with(b"*1")
}

fn revision(store: &mut Store, key: &str) -> String {
    let reply = store.call(&format!("WATCH {key}"));
    reply.lines().nth(1).unwrap().trim_start_matches(':').to_owned()
}

#[test]
fn watch_detects_created_then_deleted_key() {
    let mut store = Store::new();
    let watched = revision(&mut store, "lock");
    assert!(executes(&mut store, "lock", &watched));
    store.call("SET lock b");
    store.call("DEL lock");
    assert!(!executes(&mut store, "lock", &watched));
    // The deletion is also detected after loading a snapshot.
    assert!(!executes(&mut store.restarted(), "lock", &watched));

    let watched = revision(&mut store, "lock");
    assert!(executes(&mut store, "lock", &watched));
    store.call("SET lock c");
    store.call("FLUSHALL");
    assert!(!executes(&mut store, "lock", &watched));
}

#[test]
fn watch_ignores_no_op_writes() {
    let mut first_version = Store(Machine::default());
    first_version.call("RULES 3 1");
    [first_version, Store::new()].into_iter().for_each(assert_watch_ignores_no_op_writes);
}

fn assert_watch_ignores_no_op_writes(mut store: Store) {
    store.call("SET text x");
    store.call("RPUSH list a b");
    store.call("SADD set a");
    for (key, call) in [
        ("text", "LPUSH text y"),
        ("text", "INCR text"),
        ("list", "LREM list 0 nothing"),
        ("set", "SADD set a"),
        ("set", "SREM set b"),
    ] {
        let watched = revision(&mut store, key);
        store.call(call);
        assert!(executes(&mut store, key, &watched), "{call}");
    }

    let watched = revision(&mut store, "list");
    store.call("LREM list 0 a");
    assert!(!executes(&mut store, "list", &watched));
}

#[test]
fn rotating_single_element_list_keeps_ttl() {
    let mut first_version = Store(Machine::default());
    first_version.call("RULES 3 1");

    for mut store in [first_version, Store::new()] {
        store.call("RPUSH l a");
        store.call("EXPIRE l 100");
        assert_eq!(store.line("RPOPLPUSH l l"), "a ");
        assert_eq!(store.line("TTL l"), ":100 ");
        assert_eq!(store.line("LMOVE l l LEFT RIGHT"), "a ");
        assert_eq!(store.line("TTL l"), ":100 ");
    }
}

#[test]
fn old_cluster_versions_keep_their_results() {
    let mut store = Store(Machine::default());
    store.call("SET n 0.1");
    assert_eq!(store.line("INCRBYFLOAT n 0.2"), "0.30000000000000004 ");
    store.call("RPUSH l 1 2");
    assert_eq!(store.line("LPOP l 1 1"), "*1 1 ");
    store.call("RPUSH l 3");
    store.call("EXPIRE l 100 NX LT");
    assert_eq!(store.line("TTL l"), ":100 ");

    store.call("RULES 3 7");
    assert!(store.line("LPOP l 1 1").starts_with("-ERR wrong number of arguments for 'lpop'"));
    assert!(store.line("EXPIRE l 100 NX LT").starts_with("-ERR NX and XX"));
    assert_eq!(store.line("INCRBYFLOAT n 0"), "0.30000000000000004 ");
}

#[test]
fn randomkey_covers_small_and_large_keyspaces() {
    for (keys, distinct_min) in [(2, 2), (20_000, 150)] {
        let mut store = Store::new();
        for first in (0..keys).step_by(500) {
            let names: Vec<String> =
                (first..keys.min(first + 500)).map(|key| format!("k{key} x")).collect();
            store.call(&format!("MSET {}", names.join(" ")));
        }
        let found: std::collections::BTreeSet<String> =
            (0..200).map(|_| store.line("RANDOMKEY")).collect();
        assert!(found.len() >= distinct_min && !found.contains(""), "{} of {keys}", found.len());
    }
    assert_eq!(Store::new().line("RANDOMKEY"), "");
}

#[test]
fn oversized_results_are_rejected() {
    let mut store = Store::new();
    let long = "x".repeat(1 << 20);
    store.call(&format!("SADD set {long}"));
    store.call(&format!("HSET hash field {long}"));
    assert!(store.call("SRANDMEMBER set -10").starts_with("*10"));

    for call in [
        "SRANDMEMBER set -65",
        "HRANDFIELD hash -65 WITHVALUES",
        "SRANDMEMBER set -1048577",
        "SETBIT bits 67108864 1",
        "BITFIELD bits SET u8 67108863 1",
    ] {
        assert!(store.call(call).starts_with("-ERR"), "{call}");
    }
    store.call(&format!("MSET a {0} b {0}", &long[..2_000]));
    assert!(store.call("LCS a b LEN").starts_with("-ERR Insufficient memory"));
}

// As in redis-server 7.0.15. With `STORE`, the whole strings are compared.
#[test]
fn sort_alpha_stops_at_nul_byte() {
    let mut store = Store::new();
    store.line("RPUSH l x\0a x\0b");
    assert_eq!(store.line("SORT l ALPHA DESC"), "*2 x\0a x\0b ");
    store.line("SORT l ALPHA DESC STORE t");
    assert_eq!(store.line("LRANGE t 0 -1"), "*2 x\0b x\0a ");
}
