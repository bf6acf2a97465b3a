//! Commands that require a minimum cluster version.

use raft_core::Index;
use redis_machine::{Calls, Command, Machine};

fn reply(machine: &mut Machine, index: u64, call: &[&str]) -> String {
    let mut replies = Vec::new();
    let calls = Calls::new([call]);
    machine.apply(Index(index), &Command { time_ms: 5_000, calls }, Some(&mut replies));
    String::from_utf8(replies).unwrap()
}

#[test]
fn new_command_requires_its_cluster_version() {
    let mut machine = Machine::default();
    reply(&mut machine, 1, &["SET", "k", "5"]);
    let encoding = ["OBJECT", "ENCODING", "k"];
    assert!(reply(&mut machine, 2, &encoding).contains("all members must run this release"));
    let mut read = Vec::new();
    machine.read(&Calls::new([&encoding[..]]), &mut read);
    assert!(read.starts_with(b"-ERR unknown command"));

    reply(&mut machine, 3, &["RULES", "3", "77"]);
    assert_eq!(reply(&mut machine, 4, &encoding), "$3\r\nint\r\n");

    // The cluster version survives a snapshot.
    let mut copy = Machine::default();
    machine.snapshot().for_each(|command| copy.load(&command));
    copy.loaded(Index(4));
    assert_eq!(reply(&mut copy, 5, &encoding), "$3\r\nint\r\n");
}

#[test]
fn command_names_are_case_insensitive() {
    let mut machine = Machine::newest();
    reply(&mut machine, 1, &["SET", "k", "5"]);
    reply(&mut machine, 2, &["ExpireAt", "k", "5000000000"]);
    assert_eq!(reply(&mut machine, 3, &["ExpireTime", "k"]), ":5000000000\r\n");
}

#[test]
fn entries_and_snapshot_of_version_9_keep_their_meaning() {
    let command = |line: &str| {
        let calls: Vec<Vec<&str>> = line.split("; ").map(|it| it.split(' ').collect()).collect();
        Command { time_ms: 5_000, calls: Calls::new(calls.iter().map(Vec::as_slice)) }
    };
    let mut lines = include_str!("../data/version-9.txt").lines().filter(|it| !it.starts_with('#'));

    let mut machine = Machine::default();
    for line in lines.by_ref().take_while(|line| !line.is_empty()) {
        let (entry, expected) = line.split_once(" ->").unwrap();
        let mut replies = Vec::new();
        machine.apply(machine.applied().next(), &command(entry), Some(&mut replies));
        let replies = String::from_utf8(replies).unwrap().replace("\r\n", " ");
        assert!(replies.starts_with(expected.trim_start()), "{entry}: {replies}");
    }

    let mut loaded = Machine::default();
    lines.for_each(|line| loaded.load(&command(line)));
    loaded.loaded(machine.applied());
    assert_eq!(loaded.differences(&machine), [""; 0]);
}
