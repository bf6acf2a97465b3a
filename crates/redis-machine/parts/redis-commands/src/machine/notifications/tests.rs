//! Keyspace events and lookup counters, compared with Redis.

use raft_core::Index;

use super::super::{Access, Command, Machine, commands};
use crate::CallsBuilder;

/// Recorded from redis-server 7.0.15 with `notify-keyspace-events AKn`. Each line is
/// `command | hits misses | events`.
const RECORDED: &str = include_str!("../../../tests/data/redis-7.0.15-events.txt");

/// Executes a command, and returns its reply.
fn execute(machine: &mut Machine, call: &[&[u8]]) -> Vec<u8> {
    let (mut calls, mut reply) = (CallsBuilder::default(), Vec::new());
    calls.push(call.iter().copied());
    let index = Index(machine.applied().0 + 1);
    let command = Command { time_ms: 1_700_000_000_000 + index.0, calls: calls.finish(2) };
    machine.apply(index, &command, Some(&mut reply));
    reply
}

/// Executes a command, and returns its messages as `text channel`, without the prefix of keyspace
/// channels.
fn messages(machine: &mut Machine, call: &[&[u8]]) -> String {
    execute(machine, call);
    let publications = machine.keys.listening.publications.iter().map(|publication| {
        let channel =
            publication.channel.strip_prefix(b"__keyspace@0__:").unwrap_or(&publication.channel);
        format!("{} {}", publication.text.escape_ascii(), channel.escape_ascii())
    });
    publications.collect::<Vec<_>>().join(", ")
}

fn listening(letters: Option<&str>) -> Machine {
    let mut machine = Machine::newest();
    machine.listen(true, true);
    let classes =
        letters.and_then(|letters| super::classes::parse_event_classes(letters.as_bytes()));
    machine.keys.settings.event_classes = classes;
    machine
}

#[test]
fn write_events_and_lookups_match_redis() {
    let mut machine = listening(Some("AKn"));
    execute(&mut machine, &[b"RPUSH", b"l", b"a", b"b"]);
    let dump = execute(&mut machine, &[b"DUMP", b"l"]);
    let payload = &dump[b"$16\r\n".len()..dump.len() - 2];
    execute(&mut machine, &[b"FLUSHALL"]);

    let counts =
        |machine: &Machine| (machine.statistics().hits.get(), machine.statistics().misses.get());
    for expected in RECORDED.lines() {
        let line = expected.split(" |").next().unwrap();
        let args =
            line.split(' ').map(|word| if word == "PAYLOAD" { payload } else { word.as_bytes() });
        let before = counts(&machine);
        let events = messages(&mut machine, &args.collect::<Vec<_>>());
        let (hits, misses) = (counts(&machine).0 - before.0, counts(&machine).1 - before.1);
        assert_eq!(format!("{line} | {hits} {misses} | {events}").trim_end(), expected);
    }

    let has_no_events = |name| ["FUNCTION", "PUBLISH", "SCRIPT", "SPUBLISH"].contains(&name);
    let writes = commands().iter().filter(|spec| spec.access() == Access::Write);
    for spec in writes.filter(|spec| !spec.runs_scripts() && !has_no_events(spec.name)) {
        let is_recorded = RECORDED.lines().any(|line| line.split(' ').next() == Some(spec.name));
        assert!(is_recorded, "{} has no recorded events", spec.name);
    }
}

#[test]
fn script_publishes_events_in_order() {
    let mut machine = listening(Some("AK"));
    let script = b"redis.call('RPUSH', 'l', 1) redis.call('LPOP', 'l') redis.call('PUBLISH', 'channel', 'text')
        redis.call('RPUSH', 'l', 2) redis.call('SET', 'a', 1) redis.call('EXPIRE', 'a', 100)";
    let expected = "rpush l, lpop l, del l, text channel, rpush l, set a, expire a";
    assert_eq!(messages(&mut machine, &[b"EVAL", script, b"0"]), expected);
}

#[test]
fn rejected_script_publishes_nothing() {
    let mut machine = listening(Some("AKn"));
    execute(&mut machine, &[b"SET", b"a", b"1"]);
    let script =
        b"redis.call('DEL', 'a') redis.call('PUBLISH', 'channel', 'text') string.rep('x', 1e12)";
    assert_eq!(messages(&mut machine, &[b"EVAL", script, b"0"]), "");
}

#[test]
fn setting_selects_classes_and_channels() {
    let all = "set a, a __keyevent@0__:set, expire a, a __keyevent@0__:expire";
    let cases = [
        (None, all, "expired a, a __keyevent@0__:expired"),
        (Some(""), "", ""),
        (Some("A"), "", ""),
        (Some("KE"), "", ""),
        (Some("Ex"), "", "a __keyevent@0__:expired"),
        (Some("K$e"), "set a", ""),
        (Some("Kg"), "expire a", ""),
    ];
    for (letters, written, expired) in cases {
        let mut machine = listening(letters);
        assert_eq!(
            messages(&mut machine, &[b"SET", b"a", b"1", b"PX", b"1"]),
            written,
            "{letters:?}"
        );
        // Each entry is a millisecond later, and the key is still present at its deadline.
        assert_eq!(messages(&mut machine, &[b"DBSIZE"]), "", "{letters:?}");
        assert_eq!(messages(&mut machine, &[b"DBSIZE"]), expired, "{letters:?}");
    }
}
