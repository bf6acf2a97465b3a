//! Snapshots of the state machine.

use raft_core::Index;
use redis_machine::{Calls, Command, Machine, VALUE_BYTES_MAX};

use crate::store::Store;

fn apply(machine: &mut Machine, index: u64, call: &[&str]) {
    let calls = Calls::new([call]);
    let time_ms = 1_000_000 + index;
    machine.apply(Index(index), &Command { time_ms, calls }, None);
}

#[test]
fn snapshot_ignores_later_writes() {
    let mut machine = Machine::default();
    let long = "x".repeat(200_000);
    let mut index = 0;
    for number in 0..2_000 {
        index += 1;
        let (key, value) = (format!("key {number}"), number.to_string());
        match number % 5 {
            0 => apply(&mut machine, index, &["SET", &key, &value, "PX", &(value.clone() + "00")]),
            1 => apply(&mut machine, index, &["RPUSH", "long list", &long[..number * 50], &value]),
            2 => apply(&mut machine, index, &["SET", "long text", &long]),
            3 => apply(&mut machine, index, &["SET", &key, ""]),
            _ => apply(&mut machine, index, &["RPUSH", &key, "a", "", "c"]),
        }
    }

    let before = machine.clone();
    let mut snapshot = machine.snapshot();
    let mut copy = Machine::default();
    let mut commands = 0;
    for command in snapshot.by_ref() {
        assert!(command.calls.bytes_len() < 400_000);
        copy.load(&command);
        commands += 1;
        index += 1;
        apply(&mut machine, index, &["FLUSHALL"]);
        apply(&mut machine, index + 1, &["SET", "later", "x"]);
        index += 1;
    }
    copy.loaded(snapshot.index());

    assert!(commands > 10, "{commands}");
    assert!(copy == before && machine != before);
}

/// Executes a read, and returns the lines of its reply.
fn read(machine: &Machine, call: &[&str]) -> Vec<String> {
    let mut replies = Vec::new();
    machine.read(&Calls::new([call]), &mut replies);
    String::from_utf8(replies).unwrap().lines().map(str::to_owned).collect()
}

#[test]
fn scan_resumes_on_another_node() {
    let mut machine = Machine::default();
    for number in 1..=2_000 {
        apply(&mut machine, number, &["SET", &format!("key {number}"), "x"]);
    }

    let (mut cursor, mut found) = ("0".to_owned(), std::collections::BTreeSet::new());
    for round in 1.. {
        let reply = read(&machine, &["SCAN", &cursor, "COUNT", "200"]);
        cursor.clone_from(&reply[2]);
        found.extend(reply[4..].iter().filter(|line| line.starts_with("key ")).cloned());
        if cursor == "0" {
            assert!(round > 10, "{round} calls");
            break;
        }

        // Send the next call to a node that has loaded a snapshot, and has received more keys
        // since.
        let mut next = Machine::default();
        let mut snapshot = machine.snapshot();
        snapshot.by_ref().for_each(|command| next.load(&command));
        next.loaded(snapshot.index());
        for number in 1..=400 {
            let key = format!("new {round} {number}");
            apply(&mut next, snapshot.index().0 + number, &["SET", &key, "x"]);
        }
        machine = next;
    }
    assert_eq!(found.len(), 2_000);
}

// Regression test: such a key blocked all snapshots, because Raft rejects a command of 16 MiB.
#[test]
fn snapshot_splits_maximum_size_entry() {
    let (key, last) = (vec![b'k'; VALUE_BYTES_MAX], (VALUE_BYTES_MAX - 1).to_string());
    let longest = |store: &Store| store.machine.snapshot().map(|it| it.calls.bytes_len()).max();
    for version in [4, 5] {
        let mut store = Store::with_version(version);
        store.call(&[b"SETRANGE", &key, last.as_bytes(), b"x"]);
        assert_eq!(longest(&store) < Some(VALUE_BYTES_MAX), version == 5);
        store.restart();
        assert!(store.machine.snapshot().next_requests().unwrap().len() > 2 * VALUE_BYTES_MAX);
    }
}
