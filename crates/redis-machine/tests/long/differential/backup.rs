//! Backup and restore of random states, including restores that are interrupted at any request.

use std::convert::Infallible;

use redis_machine::RestoreScan;

use super::grammar::{Call, Random, line};
use super::ours::TestMachine;
use super::real::RedisServer;
use super::reply::{Compare, Value};
use super::stored::{call, streams};
use super::{Grammar, PATTERNS, is_snapshot};

/// Builds a state from random calls on all types, with extra calls on streams.
fn random_state(seed: u64) -> TestMachine {
    let (grammar, mut random, mut ours) =
        (Grammar::new(PATTERNS), Random::new(seed), TestMachine::new(2));
    let sequences = (0..3).flat_map(|_| grammar.sequence(120, &mut random));
    for call in streams(seed * 4).into_iter().chain(sequences).chain(streams(seed + 1)) {
        if !is_snapshot(&call) && !call[0].starts_with(b"FLUSH") {
            ours.reply(&call);
        }
    }
    let library = "#!lua name=shop\nredis.register_function('price', function() return 7 end)";
    ours.reply(&["FUNCTION", "LOAD", library].map(Vec::from).to_vec());
    ours
}

/// The requests that `concord ctl restore` sends.
fn requests(backup: &[Call], is_repeated: bool) -> Vec<Call> {
    let backup: Vec<Vec<&[u8]>> =
        backup.iter().map(|call| call.iter().map(Vec::as_slice).collect()).collect();
    let (mut scan, mut sent) = (RestoreScan::default(), Vec::new());
    backup.iter().for_each(|request| scan.read(request));
    let mut restore = scan.finish(is_repeated);
    let mut send = |request: &[&[u8]]| {
        sent.push(request.iter().map(|word| word.to_vec()).collect());
        Ok::<(), Infallible>(())
    };
    backup.iter().try_for_each(|request| restore.read(request, &mut send)).unwrap();
    restore.finish(&mut send).unwrap();
    sent
}

/// Everything that clients can read, except idle times.
fn state(mut query: impl FnMut(&Call) -> Value) -> Vec<(String, Compare, Value)> {
    let mut keys = query(&call("KEYS *")).parts;
    keys.sort();
    let mut state = vec![("FCALL".to_owned(), Compare::Same, query(&call("FCALL price 0")))];
    for key in keys {
        let mut read = |text: &str, compare| {
            let mut read = call(text);
            read.iter_mut()
                .filter(|word| *word == b"key")
                .for_each(|word| word.clone_from(&key.text));
            let reply = query(&read);
            state.push((line(&read), compare, reply.clone()));
            reply
        };
        read("PEXPIRETIME key", Compare::Same);
        match &read("TYPE key", Compare::Same).text[..] {
            b"string" => read("GET key", Compare::Same),
            b"list" => read("LRANGE key 0 -1", Compare::Same),
            b"hash" => read("HGETALL key", Compare::Pairs),
            b"set" => read("SMEMBERS key", Compare::Elements),
            b"zset" => read("ZRANGE key 0 -1 WITHSCORES", Compare::Same),
            _ => read("XINFO STREAM key FULL COUNT 0", Compare::IgnoreTimes),
        };
    }
    state
}

fn execute(requests: &[Call], mut query: impl FnMut(&Call) -> Value, context: &str) {
    for request in requests {
        let reply = query(request);
        assert_ne!(reply.kind, '-', "{context}: {}: {reply}", line(request));
    }
}

fn assert_restored(
    expected: &[(String, Compare, Value)],
    query: impl FnMut(&Call) -> Value,
    context: &str,
) {
    let found = state(query);
    for ((read, compare, expected), (.., found)) in expected.iter().zip(&found) {
        assert!(found.agrees(expected, *compare), "{context}: {read}\n  {expected}\n  {found}");
    }
    assert_eq!(found.len(), expected.len(), "{context}");
}

#[test]
fn interrupted_restore_can_be_repeated() {
    let mut with_orphans = 0;
    for seed in 0..testkit::times(100) {
        let mut original = random_state(seed);
        let (backup, expected) = (original.backup(), state(|call| original.reply(call)));
        let (first, repeated) = (requests(&backup, false), requests(&backup, true));
        with_orphans +=
            usize::from(first.iter().any(|call| call[0] == b"XDEL" || call[0] == b"XTRIM"));

        let mut ours = TestMachine::new(2);
        execute(&first, |call| ours.reply(call), &format!("seed {seed}"));
        assert_restored(&expected, |call| ours.reply(call), &format!("seed {seed}"));

        // Try every interruption point for some seeds, and a sample for the others.
        let step = if seed % 16 == 0 { 1 } else { 37 };
        for end in (0..=first.len()).rev().step_by(step) {
            let (context, mut ours) = (format!("seed {seed}, after {end}"), TestMachine::new(2));
            for attempt in [&first[..end], &repeated[..end / 2], &repeated] {
                execute(attempt, |call| ours.reply(call), &context);
            }
            assert_restored(&expected, |call| ours.reply(call), &context);
        }
    }
    assert!(with_orphans > 10, "only {with_orphans} states had orphaned pending entries");
}

#[test]
fn backup_restores_into_redis_server() {
    let Some(mut real) = RedisServer::start() else { return };
    for seed in 0..60 {
        let (mut original, context) = (random_state(seed), format!("seed {seed}"));
        let (backup, expected) = (original.backup(), state(|call| original.reply(call)));
        real.execute(&[], 2);
        execute(&requests(&backup, false), |call| real.query(&[call]).remove(0), &context);
        assert_restored(&expected, |call| real.query(&[call]).remove(0), &context);
    }
}
