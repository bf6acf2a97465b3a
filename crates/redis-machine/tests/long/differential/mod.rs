//! Differential testing: `redis-server` and the machine get the same random commands, and their
//! replies must agree.
//!
//! To cover a new command, add its pattern to `commands.rs`. The first difference in a sequence is
//! shrunk and printed as input for `redis-cli`. It fails the test only if it is reproducible.
//!
//! | part | purpose |
//! |---|---|
//! | `backup.rs` | backups of random states, restored into both implementations |
//! | `commands.rs` | the pattern of each command, and how its replies are compared |
//! | `grammar.rs` | the generator of random commands |
//! | `real.rs` | the `redis-server` process that the test starts |
//! | `reply.rs` | parsed replies, and their comparison |
//! | `stored.rs` | transfer of serialized values between the implementations |
//! | `ours.rs` | the state machine, with the connection state for `WATCH` and `MULTI` |

use std::collections::BTreeMap;
use std::ops::Range;

use redis_machine::{Access, commands};

use commands::{NOT_COMPARED, PATTERNS};
use grammar::{Call, Grammar, Random};
use ours::TestMachine;
use real::RedisServer;
use reply::Value;

mod backup;
mod commands;
mod grammar;
mod ours;
mod real;
mod reply;
mod stored;

const SEQUENCES: u64 = 3_000;
const CALLS: usize = 120;
/// The maximum number of commands for which one run reports differences.
const SHOWN_MAX: usize = 16;

/// How a sequence is executed.
#[derive(Clone, Copy, Debug)]
struct Mode {
    protocol: u8,
}

#[derive(Debug)]
struct Difference {
    at: usize,
    real: Value,
    ours: Value,
}

/// The results of a test campaign.
#[derive(Default)]
struct Findings {
    /// The shortest sequence for each command whose reply differed.
    differences: BTreeMap<String, String>,
    /// Differences that could not be reproduced.
    flaky: Vec<(u64, Difference)>,
    calls_len: usize,
}

fn first_difference(calls: &[Call], mode: Mode, real: &mut RedisServer) -> Option<Difference> {
    if grammar::can_block(calls) {
        return None;
    }

    let sent = calls.iter().filter(|call| !is_snapshot(call));
    let mut replies = real.execute(sent, mode.protocol).into_iter();
    let mut ours = TestMachine::new(mode.protocol);
    calls.iter().enumerate().find_map(|(at, call)| {
        if is_snapshot(call) {
            let text = |text: &str| Value { kind: ' ', text: text.into(), parts: Vec::new() };
            let (real, ours) =
                (text("the same state"), (!ours.reload()).then(|| text("a different state"))?);
            return Some(Difference { at, real, ours });
        }
        let real = replies.next()?;
        let (ours, agrees) = ours.check_reply(call, &real)?;
        (!agrees).then_some(Difference { at, real, ours })
    })
}

/// Shrinks a sequence to the shortest one found that still ends with a difference. Returns `None`
/// if the difference is not reproducible.
fn shrink(calls: &[Call], mode: Mode, real: &mut RedisServer) -> Option<(Vec<Call>, Difference)> {
    let mut reproduce = |calls: &[Call]| {
        let found = first_difference(calls, mode, real)?;
        Some((calls[..=found.at].to_vec(), found))
    };
    let mut best = reproduce(calls).and_then(|(calls, _)| reproduce(&calls))?;

    // Remove chunks of calls, in decreasing sizes.
    let mut size = best.0.len() / 2;
    while size > 0 {
        let (mut start, mut is_shorter) = (0, false);
        while start + size < best.0.len() {
            let rest = [&best.0[..start], &best.0[start + size..]].concat();
            match reproduce(&rest) {
                Some(better) => (best, is_shorter) = (better, true),
                None => start += size,
            }
        }
        if size > 1 || !is_shorter {
            size /= 2;
        }
    }

    // Then remove single arguments, starting from the end.
    for at in (0..best.0.len()).rev() {
        for argument in (1..best.0.get(at).map_or(0, Vec::len)).rev() {
            let mut calls = best.0.clone();
            calls[at].remove(argument);
            if ours::is_comparable(&calls[at])
                && let Some(better) = reproduce(&calls)
                && better.0.len() == calls.len()
            {
                best = better;
            }
        }
    }
    Some(best)
}

fn campaign(seeds: Range<u64>, real: &mut RedisServer) -> Findings {
    let grammar = Grammar::new(PATTERNS);
    let mut found = Findings::default();
    for seed in seeds {
        let calls = grammar.sequence(CALLS, &mut Random::new(seed));
        let mode = Mode { protocol: 2 + (seed % 2) as u8 };
        found.calls_len += calls.len();

        let Some(difference) = first_difference(&calls, mode, real) else {
            continue;
        };
        if found.differences.contains_key(&name(&calls[difference.at])) {
            continue;
        }
        let Some((shortest, Difference { real, ours, .. })) = shrink(&calls, mode, real) else {
            found.flaky.push((seed, difference));
            continue;
        };

        let lines: String = shortest.iter().map(|call| grammar::line(call) + "\n").collect();
        let text =
            format!("seed {seed}, {mode:?}\n{lines}  redis-server {real}\n  machine      {ours}\n");
        found.differences.entry(name(&shortest[shortest.len() - 1])).or_insert(text);
        if found.differences.len() == SHOWN_MAX {
            break;
        }
    }
    found
}

/// Whether this is the marker at which the state machine is reloaded from a snapshot.
fn is_snapshot(call: &Call) -> bool {
    call[0].starts_with(b"#")
}

fn name(call: &Call) -> String {
    String::from_utf8_lossy(&call[0]).to_uppercase()
}

// CI parses the line that this test prints.
#[test]
fn random_commands_match_redis_server() {
    let Some(mut real) = RedisServer::start() else { return };
    // `SEED=46` runs 200 sequences, starting from that seed.
    let first: Option<u64> = std::env::var("SEED").ok().and_then(|seed| seed.parse().ok());
    let seeds = first.map_or(0..testkit::times(SEQUENCES), |first| first..first + 200);
    let found = campaign(seeds, &mut real);
    println!("redis-server tested: {} with {} random calls", real.version(), found.calls_len);

    let texts: Vec<String> = found.differences.into_values().collect();
    assert!(texts.is_empty(), "{} differences\n\n{}", texts.len(), texts.join("\n"));
    // Tolerate a few flaky differences, because a key can expire at different moments on the two
    // servers.
    assert!(found.flaky.len() < 3, "unreproducible differences: {:?}", found.flaky);
}

#[test]
fn every_keyspace_command_has_pattern() {
    let grammar = Grammar::new(PATTERNS);
    let has_none = |name: &&str| !grammar.has_pattern(name) && !NOT_COMPARED.contains(name);
    let names = commands().iter().filter(|spec| spec.access() != Access::Connection);
    let without: Vec<&str> = names.map(|spec| spec.name).filter(has_none).collect();
    assert!(without.is_empty(), "add a line to `commands.rs` for each of {without:?}");
}

#[test]
fn command_table_matches_redis_server() {
    let Some(mut real) = RedisServer::start() else {
        return;
    };
    let mut differences = Vec::new();
    for spec in commands().iter().filter(|spec| spec.access() != Access::Connection) {
        let call = ["COMMAND", "INFO", spec.name].map(|word| word.as_bytes().to_vec());
        let reply = real.execute([&call.to_vec()], 2).remove(0);
        // The name, the arity, the flags, the first and the last key, the step.
        let Some(info) = reply.parts.first().filter(|info| info.parts.len() > 5) else {
            continue;
        };

        let numbers =
            [1, 3, 4, 5].map(|at| String::from_utf8_lossy(&info.parts[at].text).into_owned());
        let (first, last, step) = spec.keys;
        let own = [spec.arity, first, last, step].map(|number| number.to_string());
        // For a command with subcommands, Redis lists the keys under the subcommands.
        let has_subcommands = info.parts.get(9).is_some_and(|more| !more.parts.is_empty());
        if numbers != own && !has_subcommands {
            differences.push(format!("{}: redis-server {numbers:?}, here {own:?}", spec.name));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}
