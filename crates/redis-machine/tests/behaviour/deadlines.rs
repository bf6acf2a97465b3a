//! Key expiry: absolute deadlines follow the wall clock, and relative TTLs follow log time.

use std::time::Duration;

use raft_core::Index;
use redis_machine::{Calls, Command, Event, Node, NodeConfig, Request};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId, Time};

use crate::store::Store;

/// The Unix time one minute after the fixed timestamp of a [`Store`]'s entries.
const IN_A_MINUTE: &str = "1700000060";

fn pttl(store: &mut Store, key: &str) -> String {
    store.text(&["PTTL", key]).trim_end().to_owned()
}

#[test]
fn wall_clock_jump_affects_only_absolute_deadlines() {
    let mut store = Store::new();
    store.text(&["SET", "steady", "v", "EX", "60"]);
    let dump = store.call(&[b"DUMP", b"steady"]);
    let payload = &dump[5..dump.len() - 2];
    store.call(&[b"RESTORE", b"restored", b"1700000060000", payload, b"ABSTTL"]);
    store.pipeline(&[
        &["SET", "first", "v", "EXAT", IN_A_MINUTE],
        &["SET", "first", "w", "KEEPTTL"],
        &["COPY", "first", "copied"],
        &["RENAME", "first", "renamed"],
        &["RPUSH", "list", "v"],
        &["EXPIREAT", "list", IN_A_MINUTE],
    ]);

    // Simulate a 45 s outage: the wall clock advances, but log time does not.
    store.restart();
    store.text(&["CLOCK", "45000"]);
    for key in ["restored", "copied", "renamed", "list"] {
        assert_eq!(pttl(&mut store, key), ":15000", "{key}");
        assert_eq!(store.text(&["EXPIRETIME", key]), format!(":{IN_A_MINUTE}\r\n"));
    }

    let backup = String::from_utf8(store.machine.snapshot().next_requests().unwrap()).unwrap();
    assert_eq!(backup.matches("1700000060000").count(), 4, "{backup}");
    assert_eq!(store.machine.next_expiry_ms(), Some(1_700_000_015_000));
    assert!(!store.machine.expires_by(1_700_000_014_999));
    assert!(store.machine.expires_by(1_700_000_015_000));
    assert_eq!(store.text(&["EXPIRE", "list", "20", "LT"]), ":0\r\n");

    store.text(&["CLOCK", "60000"]);
    assert_eq!(store.text(&["KEYS", "*"]), "*1\r\n$6\r\nsteady\r\n");
    assert_eq!((pttl(&mut store, "steady").as_str(), store.machine.keys_len()), (":60000", 1));
}

#[test]
fn clock_rollback_does_not_revive_expired_key() {
    let mut store = Store::new();
    store.text(&["SET", "k", "v", "EXAT", IN_A_MINUTE]);
    store.pipeline(&[&["CLOCK", "60000"], &["CLOCK", "0"]]);
    assert_eq!(pttl(&mut store, "k"), ":-2");
}

#[test]
fn pre_v5_deadline_keeps_using_log_time() {
    let mut store = Store::with_version(4);
    store.text(&["SET", "k", "v", "EXAT", IN_A_MINUTE]);
    store.pipeline(&[&["RULES", "5", "1"], &["CLOCK", "45000"]]);
    assert_eq!(pttl(&mut store, "k"), ":60000");
}

// Regression test: `PTTL` exceeded the time until a `PXAT` deadline by up to a second.
#[test]
fn logged_wall_clock_does_not_lag() {
    let id = NodeId(1);
    let config = move |id| NodeConfig::new(raft_core::Config::new(id, [id]).unwrap());
    let mut cluster = Cluster::<Node>::new([id], config);
    cluster.set_wall(id, Time::from_millis(1_700_000_000_000));
    let mut cluster = cluster.start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();

    cluster.set_wall(id, Time::from_millis(1_700_000_002_024));
    cluster
        .request(id, Request { id: RequestId(1), calls: Calls::new([]), is_read: false })
        .unwrap();
    cluster.run(Duration::from_millis(100)).unwrap();
    cluster.take_events(id);

    let calls = Calls::new([&["SET", "k", "v", "PXAT", "1700000012124"][..], &["PTTL", "k"]]);
    cluster.request(id, Request { id: RequestId(2), calls, is_read: false }).unwrap();
    cluster.run(Duration::from_millis(20)).unwrap();
    let replies = "+OK\r\n:9999\r\n".into();
    assert_eq!(cluster.take_events(id), [Event::Done { id: RequestId(2), replies }]);
}

/// The shortest time for which a lock of 3 ms is held, whenever in a millisecond it is taken.
fn shortest_lease() -> Duration {
    // A lock is polled 100 times, so the next is first taken 0.1 ms later in its millisecond.
    const POLL: Duration = Duration::from_micros(71);

    let id = NodeId(1);
    let config = |id| NodeConfig::new(raft_core::Config::new(id, [id]).unwrap());
    let mut cluster = Cluster::<Node>::new([id], config).start().unwrap();
    cluster.run(Duration::from_secs(2)).unwrap();

    let mut acquired_at = Vec::new();
    for poll in 0..1_000 {
        let calls =
            Calls::new([&["SET", &format!("lock {}", poll / 100), "v", "NX", "PX", "3"][..]]);
        cluster.request(id, Request { id: RequestId(1), calls, is_read: false }).unwrap();
        cluster.settle().unwrap();
        let acquired = Event::Done { id: RequestId(1), replies: "+OK\r\n".into() };
        if cluster.take_events(id).contains(&acquired) {
            acquired_at.push((poll / 100, cluster.now()));
        }
        cluster.advance(POLL);
    }

    let handovers = acquired_at.windows(2).filter(|pair| pair[0].0 == pair[1].0);
    handovers.map(|pair| pair[1].1.since(pair[0].1)).min().unwrap()
}

#[test]
fn lease_lasts_its_whole_duration() {
    assert!(shortest_lease() >= Duration::from_millis(3));
}

/// Applies an entry that is `after_ms` later than those of a [`Store`].
fn apply_after(store: &mut Store, after_ms: u64, call: &[&str]) {
    store.index += 1;
    let command = Command { time_ms: 1_700_000_000_000 + after_ms, calls: Calls::new([call]) };
    store.machine.apply(Index(store.index), &command, None);
}

#[test]
fn duration_excludes_its_deadline_before_version_8() {
    for (version, left) in [(7, ":-2"), (8, ":0")] {
        let mut store = Store::with_version(version);
        store.text(&["SET", "lock", "v", "PX", "3"]);
        apply_after(&mut store, 3, &["DBSIZE"]);
        assert_eq!(pttl(&mut store, "lock"), left, "version {version}");
    }
}

#[test]
fn only_a_duration_includes_its_deadline() {
    let mut store = Store::new();
    store.text(&["SET", "relative", "v", "EX", "60"]);
    store.text(&["SET", "absolute", "v", "EXAT", IN_A_MINUTE]);
    store.pipeline(&[&["SET", "zero", "v"], &["PEXPIRE", "zero", "0"]]);
    assert_eq!(pttl(&mut store, "zero"), ":-2");

    apply_after(&mut store, 60_000, &["DBSIZE"]);
    store.restart();
    assert_eq!(["relative", "absolute"].map(|key| pttl(&mut store, key)), [":0", ":-2"]);
    assert_eq!(store.machine.next_expiry_ms(), Some(1_700_000_060_001));
    assert!(store.machine.expires_by(1_700_000_060_001));

    apply_after(&mut store, 60_001, &["DBSIZE"]);
    assert_eq!(store.machine.keys_len(), 0);
}

#[test]
fn upgrade_does_not_revive_expired_keys() {
    for version in 0..8 {
        // One entry frees fewer keys than these.
        let mut store = Store::with_version(version);
        for key in 0..600 {
            store.text(&["SET", &key.to_string(), "v", "PX", "5"]);
        }
        store.text(&["SET", "later", "v", "PX", "6"]);

        apply_after(&mut store, 5, &["RULES", "8", "1"]);
        assert_eq!(store.text(&["KEYS", "*"]), "*1\r\n$5\r\nlater\r\n", "version {version}");
    }
}
