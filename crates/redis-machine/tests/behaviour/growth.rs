//! The growth bound of commands, scripts and transactions.

use crate::store::Store;

/// The offset of the last byte of the largest string.
const LAST: &str = "8388607";
const EXCEEDED: &str = "OOM it needs more than";

/// A store whose keys may grow by 64 MiB and a little, with the largest string as `large`.
fn limited() -> Store {
    let mut store = Store::new();
    store.pipeline(&[&["SETRANGE", "large", LAST, "x"], &["RPUSH", "list", "a", "b", "c"]]);
    store.configure("maxmemory", "17mb");
    store
}

fn transaction(store: &mut Store, calls: &[Vec<&str>]) -> String {
    let count = calls.len().to_string();
    let exec = ["EXEC", &count];
    let calls = calls.iter().map(Vec::as_slice);
    store.pipeline(&[&exec[..]].into_iter().chain(calls).collect::<Vec<_>>())
}

/// Asserts that a request is rejected, and leaves the state of an empty entry.
#[track_caller]
fn assert_rejected(store: &mut Store, request: impl FnOnce(&mut Store) -> String) {
    let mut expected = Store { machine: store.machine.clone(), ..*store };
    expected.pipeline(&[]);
    let reply = request(store);
    assert!(reply.starts_with('-') && reply.contains(EXCEEDED), "{reply:.200}");
    assert_eq!(store.machine.differences(&expected.machine), [""; 0]);
}

#[test]
fn transaction_beyond_bound_has_no_effect() {
    let keys = ["a", "b", "c", "d", "e"];
    for calls in [
        keys.map(|key| vec!["SETBIT", key, "67108863", "1"]),
        keys.map(|key| vec!["SETRANGE", key, LAST, "x"]),
        keys.map(|key| vec!["BITFIELD", key, "SET", "u8", "67108800", "1"]),
        keys.map(|key| vec!["COPY", "large", key]),
        keys.map(|key| vec!["EVAL", "redis.call('COPY', 'large', KEYS[1])", "1", key]),
    ] {
        let mut store = limited();
        let all = [&[vec!["DEL", "list"]], &calls[..]].concat();
        assert_rejected(&mut store, |store| transaction(store, &all));
        assert!(transaction(&mut store, &calls[..3]).starts_with("*3"), "{calls:?}");
    }
}

#[test]
fn script_beyond_bound_has_no_effect() {
    let script = "for i = 1, ARGV[1] do pcall(redis.call, 'COPY', 'large', i) end return 1";
    let mut store = limited();
    assert_rejected(&mut store, |store| store.text(&["EVAL", script, "0", "5"]));
    assert_eq!(store.text(&["EVAL", script, "0", "3"]), ":1\r\n");

    let mget = [&["EVAL", "redis.call('MGET', unpack(ARGV))", "0"][..], &["large"; 1_000]].concat();
    assert_rejected(&mut store, |store| store.text(&mget));
}

#[test]
fn command_beyond_bound_has_no_effect() {
    let mut store = limited();
    store.text(&["SET", "target", "kept"]);
    // Sixty copies are stopped before they are allocated, and six by their weight.
    for patterns in [20, 2] {
        let gets = ["GET", "larg*"].repeat(patterns);
        store.pipeline(&[&["DEL", "list"], &["RPUSH", "list", "e", "e", "e"]]);
        let sort = [&["SORT", "list", "BY", "nosort"], &gets[..], &["STORE", "target"]].concat();
        assert_rejected(&mut store, |store| store.text(&sort));
    }
    assert_eq!(store.text(&["COPY", "large", "copy"]), ":1\r\n");
}

#[test]
fn stream_command_beyond_bound_has_no_effect() {
    let (mut store, large) = (limited(), "x".repeat(1 << 20));
    let keys: Vec<String> = (0..100).map(|key| key.to_string()).collect();
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    store.text(&["DEL", "large"]);
    for key in &keys {
        store.text(&["XGROUP", "CREATE", key, "g", "0", "MKSTREAM"]);
    }
    store.text(&["XADD", "0", "1-1", "field", &large]);
    let read = |consumer| ["XREADGROUP", "GROUP", "g", consumer, "COUNT", "1", "STREAMS"];
    assert!(store.text(&[&read("c")[..], &["0", ">"]].concat()).starts_with("*1"));

    // Each stream stores the consumer's name, and each repetition returns the entry.
    for call in [
        [&read(&large)[..], &keys, &["0"; 100]].concat(),
        [&read("c")[..], &["0"; 200]].concat(),
        [&["XCLAIM", "0", "g", "other", "0"][..], &["1-1"; 100]].concat(),
    ] {
        assert_rejected(&mut store, |store| store.text(&call));
    }
    assert!(store.text(&["XCLAIM", "0", "g", "other", "0", "1-1"]).starts_with("*1"));
}

#[test]
fn float_increments_count_towards_bound() {
    // Each result has 4,001 digits.
    let keys: Vec<String> = (0..10_000).map(|key| key.to_string()).collect();
    for prefix in [&["INCRBYFLOAT"][..], &["HINCRBYFLOAT", "hash"]] {
        let calls: Vec<_> = keys.iter().map(|key| [prefix, &[key, "1e4000"]].concat()).collect();
        let mut store = limited();
        assert_rejected(&mut store, |store| transaction(store, &calls));
        assert!(transaction(&mut store, &calls[..10]).starts_with("*10"));
    }
}

#[test]
fn replies_of_entry_are_bounded() {
    let mut store = limited();
    let mget = [&["MGET"][..], &["large"; 1_000]].concat();
    let replies = store.pipeline(&[&mget, &["SET", "k", "v"]]);
    assert!(replies.starts_with("-OOM") && replies.ends_with("\r\n+OK\r\n"), "{replies:.200}");

    // A read has no effect, so the writes of its transaction stay.
    let calls = [vec![vec!["GET", "large"]; 1_000], vec![vec!["DEL", "k"]]].concat();
    let replies = transaction(&mut store, &calls);
    assert!(replies.len() < 100 << 20 && replies.ends_with("steps\r\n:1\r\n"));

    store.text(&["ZADD", "sorted", "1", &"m".repeat(1 << 20)]);
    let replies = transaction(&mut store, &vec![vec!["ZRANGE", "sorted", "0", "-1"]; 200]);
    assert!(replies.len() < 100 << 20 && replies.contains(EXCEEDED));

    store.text(&["DEL", "sorted"]);
    for write in [vec!["GETEX", "large"], vec!["SET", "large", "", "NX", "GET"]] {
        assert_rejected(&mut store, |store| transaction(store, &vec![write; 1_000]));
    }

    let replies = store.pipeline(&[&["GET", "large"][..]; 20]);
    assert!(replies.len() < 100 << 20 && replies.ends_with("their log entry\r\n"));
}

#[test]
fn growth_is_capped_without_memory_limit() {
    // Copies share their bytes, so this allocates little.
    let keys: Vec<String> = (0..40).map(|key| key.to_string()).collect();
    let copies: Vec<_> = keys.iter().map(|key| vec!["COPY", "large", key]).collect();
    for limit in ["0", "100gb"] {
        let mut store = limited();
        store.configure("maxmemory", limit);
        assert_rejected(&mut store, |store| transaction(store, &copies));
        store.configure("script-max-steps", "100000000");
        assert!(transaction(&mut store, &copies).starts_with("*40"));
    }

    let mut old = Store::with_version(8);
    old.text(&["SETRANGE", "large", LAST, "x"]);
    assert!(transaction(&mut old, &copies).starts_with("*40"), "old entries keep their results");
}
