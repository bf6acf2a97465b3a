//! Compares the state machine's replies with transcripts of Redis 7.0.15, recorded over a plain
//! socket.

use raft_core::Index;
use redis_machine::{Access, Calls, CallsBuilder, Command, Machine, find_command};

pub(crate) const RECORDED: &str = include_str!("../data/redis-7.0.15.txt");
/// Commands that require cluster version 3.
pub(crate) const RECORDED_TYPES: &str = include_str!("../data/redis-7.0.15-types.txt");
/// Commands that require cluster version 4.
pub(crate) const RECORDED_STREAMS: &str = include_str!("../data/redis-7.0.15-streams.txt");

/// Splits a line at spaces, except inside double quotes.
pub(crate) fn words(line: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut is_quoted = false;
    for character in line.chars() {
        match character {
            '"' => is_quoted = !is_quoted,
            ' ' if !is_quoted => words.push(String::new()),
            _ => words.last_mut().unwrap().push(character),
        }
    }
    words
}

#[test]
fn replies_match_redis_transcripts() {
    compare(RECORDED, &Machine::default());
    compare(RECORDED, &Machine::newest());
    compare(RECORDED_TYPES, &Machine::newest());
    compare(RECORDED_STREAMS, &Machine::newest());
}

fn compare(recorded: &str, initial: &Machine) {
    let (mut machine, mut protocol, mut index) = (initial.clone(), 2, 0);
    let mut lines = recorded.lines();
    let mut differences = Vec::new();
    while let Some(line) = lines.next() {
        if let Some(version) = line.strip_prefix("# protocol ") {
            machine = initial.clone();
            protocol = version.parse().unwrap();
            continue;
        }

        let command = line.strip_prefix("> ").unwrap();
        let expected = lines.next().unwrap();
        let words = words(command);
        let mut calls = CallsBuilder::default();
        calls.push(words.iter().map(|word| word.as_bytes()).collect::<Vec<_>>());
        let calls: Calls = calls.finish(protocol);

        let mut read = Vec::new();
        if find_command(words[0].as_bytes()).unwrap().access() == Access::Read {
            machine.read(&calls, &mut read);
        }
        let mut replies = Vec::new();
        index += 1;
        let time_ms = 1_700_000_000_000;
        machine.apply(Index(index), &Command { time_ms, calls }, Some(&mut replies));
        assert!(read.is_empty() || read == replies, "{command}: `read` and `apply` disagree");

        let found = replies.escape_ascii().to_string().replace("\\\"", "\"").replace("\\'", "'");
        if found != expected {
            differences.push(format!("{command}\n  redis   {expected}\n  machine {found}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
