//! Loads, which keep clients out during a restore or an import, and the revisions after them.

use redis_machine::{Calls, Command};

use crate::store::Store;

const RESTORE: &str = "concord:restore";
const IMPORT: &str = "concord:import";
const FENCED: &str = "-ERR another client has ended this load, or has begun it again\r\n";

/// A store in which loader 7 has written one key.
fn loading(marker: &str) -> Store {
    let mut store = Store::new();
    assert_eq!(store.text(&["BEGINLOAD", "7", marker, "source", "0"]), "+OK\r\n");
    assert_eq!(send(&mut store, "7", &["SET", "k", "1"]), "+OK\r\n");
    store
}

fn send(store: &mut Store, loader: &str, call: &[&str]) -> String {
    store.pipeline(&[&["LOADER", loader], call])
}

fn read(store: &Store, calls: &[&[&str]]) -> String {
    let mut replies = Vec::new();
    store.machine.read(&Calls::new(calls.iter().copied()), &mut replies);
    String::from_utf8(replies).unwrap()
}

fn token(store: &mut Store) -> u64 {
    let replies = store.pipeline(&[&["SET", "lock", "me"], &["OBJECT", "REVISION", "lock"]]);
    replies.trim_end().rsplit(':').next().unwrap().parse().unwrap()
}

#[test]
fn clients_get_loading_until_load_ends() {
    for marker in [RESTORE, IMPORT] {
        let mut store = loading(marker);
        store.restart();
        let error = format!("-{}\r\n", store.machine.loading().unwrap());
        assert!(error.starts_with("-LOADING ") && error.contains(marker));

        assert_eq!(read(&store, &[&["GET", "k"]]), error);
        for request in [
            &[&["INCR", "k"][..]][..],
            &[&["FLUSHDB"]],
            &[&["DEL", marker, "k"]],
            &[&["EVAL", "return 1", "0"]],
            &[&["EXEC", "2"], &["DEL", marker], &["INCR", "k"]],
            &[&["AWAIT", "1", "1", "0", "0"], &["BLPOP", "list", "0"]],
        ] {
            assert_eq!(store.pipeline(request), error, "{request:?}");
        }
        assert_eq!(store.text(&["PUBLISH", "channel", "text"]), ":0\r\n");
        store.configure("maxmemory", "1gb");
        assert_eq!(read(&store, &[&["LOADER", "7"], &["GET", "k"]]), "$1\r\n1\r\n");

        assert_eq!(send(&mut store, "7", &["DEL", marker]), ":1\r\n");
        assert_eq!(send(&mut store, "7", &["DEL", marker]), ":0\r\n", "a retry succeeds");
        assert_eq!(store.text(&["INCR", "k"]), ":2\r\n");
    }
}

#[test]
fn abandoned_load_ends_and_fences_its_loader() {
    for (way_out, keys) in [(&["del", RESTORE][..], ":1\r\n"), (&["flushall"], ":0\r\n")] {
        let mut store = loading(RESTORE);
        assert!(store.text(&["FLUSHALL", "nonsense"]).starts_with('-'));
        assert!(store.machine.loading().is_some());

        store.text(way_out);
        assert_eq!(send(&mut store, "7", &["SET", "late", "1"]), FENCED);
        assert_eq!(store.text(&["DBSIZE"]), keys);
    }
}

#[test]
fn new_attempt_fences_earlier_one() {
    let mut store = loading(RESTORE);
    let begin = |store: &mut Store, text| store.text(&["BEGINLOAD", "8", RESTORE, text, "0"]);
    assert_eq!(begin(&mut store, "another source"), "-ERR the cluster has keys\r\n");
    assert_eq!(begin(&mut store, "source"), "+OK\r\n");
    assert_eq!(send(&mut store, "7", &["DEL", RESTORE]), FENCED);
    assert_eq!(send(&mut store, "8", &["DEL", RESTORE]), ":1\r\n");
    assert_eq!(begin(&mut store, "source"), "-ERR the cluster has keys\r\n");
}

#[test]
fn guest_writes_only_during_import() {
    assert_eq!(send(&mut loading(IMPORT), "0", &["INCR", "k"]), ":2\r\n");
    let mut store = loading(RESTORE);
    assert!(send(&mut store, "0", &["INCR", "k"]).starts_with("-LOADING"));
    assert_eq!(send(&mut store, "0", &["DBSIZE"]), ":2\r\n");
}

#[test]
fn marker_alone_neither_begins_nor_ends_load() {
    let mut store = Store::new();
    store.text(&["SET", IMPORT, "left by an earlier release"]);
    assert_eq!(store.text(&["INCR", "k"]), ":1\r\n");

    let mut store = loading(RESTORE);
    store.pipeline(&[&["EVICT", RESTORE]]);
    assert!(store.text(&["INCR", "k"]).starts_with("-LOADING"));
}

#[test]
fn revisions_continue_above_minimum() {
    let mut store = Store::new();
    store.text(&["BEGINLOAD", "7", RESTORE, "source", "5000"]);
    store.text(&["DEL", RESTORE]);
    store.restart();
    assert_eq!(token(&mut store), 5_002);
    assert_eq!(store.machine.snapshot().revision(), 5_002);

    // A lower minimum, as from a wrong clock, still skips the dropped entries.
    store.apply(Command::raise_revision(1, 100).calls);
    assert_eq!(store.text(&["OBJECT", "REVISION", "lock"]), ":5002\r\n");
    assert_eq!(token(&mut store), 5_105);
}

#[test]
fn forced_recovery_raises_revisions_under_old_versions() {
    for version in [1, 4, 8] {
        let mut store = Store::with_version(version);
        store.text(&["SET", "k", "v"]);
        store.apply(Command::raise_revision(5_000, 0).calls);
        store.restart();
        store.text(&["RULES", "9", "1"]);
        assert_eq!(token(&mut store), 5_002, "{version}");
    }
}
