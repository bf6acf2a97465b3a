//! Backup and restore: edge cases that the randomized long tests rarely reach.

use std::convert::Infallible;

use redis_machine::{Restore, RestoreDryRun, RestoreScan, VALUE_BYTES_MAX};

use super::store::Store;

type Request = Vec<Vec<u8>>;

fn store(lines: &[&str]) -> Store {
    let mut store = Store::new();
    for line in lines {
        let reply = execute(&mut store, line);
        assert!(!reply.starts_with('-'), "{line}: {reply}");
    }
    store
}

fn execute(store: &mut Store, line: &str) -> String {
    store.text(&line.split(' ').collect::<Vec<_>>())
}

fn backup(store: &Store) -> Vec<Request> {
    let mut snapshot = store.machine.snapshot();
    let bytes = std::iter::from_fn(|| snapshot.next_requests()).collect::<Vec<_>>().concat();
    let number = |rest: &mut &[u8]| {
        let end = rest.iter().position(|&byte| byte == b'\r')?;
        let line = rest.split_off(..end + 2)?;
        std::str::from_utf8(&line[1..end]).ok()?.parse::<usize>().ok()
    };

    let (mut rest, mut requests) = (&bytes[..], Vec::new());
    while let Some(count) = number(&mut rest) {
        let argument = |_| {
            let len = number(&mut rest).unwrap();
            rest.split_off(..len + 2).unwrap()[..len].to_vec()
        };
        requests.push((0..count).map(argument).collect());
    }
    requests
}

/// Executes at most `requests_max` requests of a restore, and returns its total number of requests.
fn restore(backup: &[Request], store: &mut Store, is_repeated: bool, requests_max: usize) -> usize {
    let backup: Vec<Vec<&[u8]>> =
        backup.iter().map(|call| call.iter().map(Vec::as_slice).collect()).collect();
    let (mut scan, mut count) = (RestoreScan::default(), 0);
    backup.iter().for_each(|request| scan.read(request));

    let mut restore = scan.finish(is_repeated);
    let mut send = |request: &[&[u8]]| {
        let bytes: usize = request.iter().map(|argument| argument.len()).sum();
        assert!(bytes <= VALUE_BYTES_MAX + (1 << 16), "a request of {bytes} bytes");
        count += 1;
        if count <= requests_max {
            let reply = store.call(request);
            assert_ne!(reply[0], b'-', "{}: {}", request[0].escape_ascii(), reply.escape_ascii());
        }
        Ok::<(), Infallible>(())
    };

    backup.iter().try_for_each(|request| restore.read(request, &mut send)).unwrap();
    restore.finish(&mut send).unwrap();
    count
}

fn restored(backup: &[Request]) -> Store {
    let mut store = Store::new();
    restore(backup, &mut store, false, usize::MAX);
    store
}

/// Four entries that were delivered and not acknowledged.
const PENDING: [&str; 7] = [
    "XADD s 0-1 f a",
    "XADD s 2-0 f b",
    "XADD s 3-0 f c",
    "XADD s 4-0 f d",
    "XGROUP CREATE s g 0",
    "XGROUP CREATECONSUMER s g idle",
    "XREADGROUP GROUP g busy STREAMS s >",
];

#[test]
fn interrupted_restore_preserves_orphaned_pending_entries() {
    for changes in [
        &["XTRIM s MAXLEN 1"][..],
        &["XTRIM s MAXLEN 0"],
        &["XDEL s 0-1 3-0", "PEXPIREAT s 4102444800000"],
        &["XDEL s 4-0", "XSETID s 3-0"],
        &["XTRIM s MAXLEN 0", "XSETID s 0-0"],
    ] {
        let mut original = store(&[&PENDING, changes, &["RPUSH list a b"]].concat());
        let backup = backup(&original);
        for end in 0..=restore(&backup, &mut Store::new(), false, 0) {
            let mut copy = Store::new();
            restore(&backup, &mut copy, false, end);
            restore(&backup, &mut copy, true, usize::MAX);
            for read in ["XINFO STREAM s FULL", "PEXPIRETIME s", "LRANGE list 0 -1", "DBSIZE"] {
                assert_eq!(
                    execute(&mut copy, read),
                    execute(&mut original, read),
                    "{changes:?}, {end}"
                );
            }
        }
    }
}

#[test]
fn restore_skips_expired_stream() {
    let original = store(&[&PENDING[..], &["PEXPIRE s 5000", "SET other 1"]].concat());
    let mut backup = backup(&original);
    let deadlines = backup.iter_mut().filter(|request| request[0] == b"PEXPIREAT");
    deadlines.for_each(|request| request[2] = b"1".to_vec());
    assert_eq!(execute(&mut restored(&backup), "KEYS *"), "*1\r\n$5\r\nother\r\n");
}

#[test]
fn restore_accepts_out_of_range_counters() {
    let greatest = i64::MAX;
    let changes = [
        &format!("XSETID s 4-0 ENTRIESADDED {greatest}"),
        &format!("XGROUP SETID s g 4-0 ENTRIESREAD {greatest}"),
        &format!("XCLAIM s g busy 0 2-0 RETRYCOUNT {greatest}"),
        "XCLAIM s g busy 0 2-0",
        "XADD s 5-0 f e",
        "XREADGROUP GROUP g busy STREAMS s >",
    ];
    let mut original = store(&[&PENDING[..], &changes].concat());
    let mut copy = restored(&backup(&original));
    assert_eq!(execute(&mut copy, "XPENDING s g"), execute(&mut original, "XPENDING s g"));
}

#[test]
fn restore_skips_marker_keys() {
    let original = store(&["SET concord:restore older", "RPUSH concord:restore:arguments a"]);
    assert_eq!(execute(&mut restored(&backup(&original)), "DBSIZE"), ":0\r\n");
}

#[test]
fn restore_splits_oversized_values() {
    let (large, medium) = (vec![b'x'; VALUE_BYTES_MAX], vec![b'y'; 60_000]);
    let key = vec![b'k'; 70_000];
    let calls: [&[&[u8]]; 3] = [
        &[b"SET", &key, &large],
        &[b"RPUSH", &key[..10_000], &medium, &large],
        &[b"XADD", b"s", b"1-1", &key, &large, b"", b""],
    ];
    for call in calls {
        let mut original = Store::new();
        original.call(call);
        let expected = backup(&original);
        assert!(backup(&restored(&expected)) == expected, "{}", call[0].escape_ascii());
    }
}

const LIMIT_BYTES: usize = 200_000;

fn arguments(request: &Request) -> Vec<&[u8]> {
    request.iter().map(Vec::as_slice).collect()
}

/// Restores a backup as its dry run plans it. The error is the limit that the backup needs.
fn restored_under(backup: &[Request], limit_bytes: usize, policy: &str) -> Result<Store, usize> {
    let mut scan = RestoreScan::default();
    backup.iter().for_each(|request| scan.read(&arguments(request)));
    let mut restore = scan.finish(false);
    let mut requests = Vec::<Request>::new();
    let mut collect = |request: &[&[u8]]| {
        requests.push(request.iter().map(|argument| argument.to_vec()).collect());
        Ok::<(), Infallible>(())
    };
    backup.iter().try_for_each(|request| restore.read(&arguments(request), &mut collect)).unwrap();
    restore.finish(&mut collect).unwrap();

    let mut dry_run = RestoreDryRun::new(limit_bytes, b"marker");
    requests.iter().for_each(|request| dry_run.read(&arguments(request)));
    let plan = dry_run.finish().map_err(|error| error.needed_bytes)?;

    let mut store = Store::new();
    store.configure("maxmemory", &limit_bytes.to_string());
    store.configure("maxmemory-policy", policy);
    store.text(&["SET", Restore::MARKER, "marker"]);
    for (position, request) in (0..).zip(&requests) {
        // The server responds to `PING` itself.
        if !plan.defers(position) && request[0] != b"PING" {
            assert_ne!(store.call(&arguments(request))[0], b'-', "request {position}");
        }
    }

    let mut transaction = redis_machine::CallsBuilder::default();
    transaction.push([&b"EXEC"[..], plan.deferred().count().to_string().as_bytes()]);
    plan.deferred().for_each(|request| transaction.push(request));
    assert_eq!(store.apply(transaction.finish(2))[0], b'*');
    assert_eq!(store.text(&["DEL", Restore::MARKER]), ":1\r\n");
    Ok(store)
}

/// The requests of a backup that write keys.
fn keys_of(store: &Store) -> Vec<Request> {
    backup(store).into_iter().filter(|request| request[0] != b"PING").collect()
}

/// Repeats these commands, with a number for `#`, while the keys are within the limit.
fn filled(lines: &[&str]) -> Store {
    let mut store = Store::new();
    store.configure("maxmemory", &LIMIT_BYTES.to_string());
    let value = "v".repeat(300);
    for number in 1.. {
        for line in lines {
            if store.machine.weight_bytes() > LIMIT_BYTES {
                return store;
            }
            execute(&mut store, &line.replace('#', &number.to_string()).replace('$', &value));
        }
    }
    unreachable!("the limit ends the loop")
}

#[test]
fn full_cluster_restores_under_same_limit() {
    for lines in [
        &["SET key# $"][..],
        &["RPUSH list $", "PEXPIREAT list 4102444800000"],
        &["HSET hash# f $", "SADD set #", "ZADD sorted # #$", "SET key# $ PXAT 4102444800000"],
        &["XADD s #-0 f $", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c# STREAMS s >"],
        &[
            "XADD s MAXLEN 5 #-0 f v",
            "XGROUP CREATE s g 0",
            "XREADGROUP GROUP g c STREAMS s >",
            "SET key# $",
        ],
    ] {
        let original = filled(lines);
        for policy in ["noeviction", "allkeys-lru", "volatile-ttl"] {
            // The backups of earlier releases do not record the limit.
            for backup in [backup(&original), keys_of(&original)] {
                let copy = restored_under(&backup, LIMIT_BYTES, policy).expect("backup should fit");
                assert!(keys_of(&copy) == keys_of(&original), "{lines:?}, {policy}");
            }
        }
    }
}

#[test]
fn restore_allows_excess_from_one_script() {
    let mut original = Store::new();
    original.configure("maxmemory", &LIMIT_BYTES.to_string());
    original.eval("for i = 1, 300 do redis.call('SET', i, string.rep('v', 1000)) end");
    assert!(original.machine.weight_bytes() > 3 * LIMIT_BYTES);

    let copy =
        restored_under(&backup(&original), LIMIT_BYTES, "allkeys-lru").expect("backup should fit");
    assert!(backup(&copy) == backup(&original));
    assert!(restored_under(&backup(&original), LIMIT_BYTES - 1, "allkeys-lru").is_err());
}

#[test]
fn rejected_restore_reports_sufficient_limit() {
    let original = filled(&["SET key# $", "RPUSH list# $"]);
    for limit_bytes in [1, LIMIT_BYTES * 8 / 10] {
        let rejected = restored_under(&backup(&original), limit_bytes, "allkeys-lru");
        let needed_bytes = rejected.err().expect("backup should not fit");
        assert!(needed_bytes.abs_diff(original.machine.weight_bytes()) < 200, "{needed_bytes}");

        let copy = restored_under(&backup(&original), needed_bytes, "allkeys-lru").unwrap();
        assert!(backup(&copy) == keys_of(&original));
    }
}

#[test]
fn excess_beyond_one_transaction_is_rejected() {
    let value = vec![b'v'; VALUE_BYTES_MAX / 4];
    let fits = |keys: u8| {
        let mut dry_run = RestoreDryRun::new(1_000, b"marker");
        dry_run.read(&[b"PING", b"concord:maxmemory=1000"]);
        (0..keys).for_each(|key| dry_run.read(&[b"SET", &[key], &value]));
        dry_run.finish().is_ok()
    };
    assert_eq!([fits(5), fits(6)], [true, false]);
}
