//! Random client traffic for a connection: pipelines, valid and invalid transactions, and their
//! RESP encoding.

use std::io::Write;
use std::time::Duration;

use transport::environment::Choose;

use super::commands::{Call, Generator, any, call};
use super::session::{Blocking, Input};

/// Commands that are unknown, or have too few arguments.
const INVALID: [&[&str]; 3] = [&["NOSUCH", "text1"], &["SET", "text1"], &["GET"]];

/// Commands that are rejected only inside a transaction.
const NOT_QUEUED: [&[&str]; 2] = [&["SELECT", "1"], &["MONITOR"]];

/// More commands than the server puts into one request.
const LONG_PIPELINE: u64 = 1_030;

/// Reads, writes and connection-level commands, in random order.
pub(super) fn pipeline(generator: &Generator, choices: &mut impl Choose) -> Vec<Input> {
    let mut inputs = Vec::new();
    for _ in 0..=choices.choose(3) * choices.choose(3) {
        match choices.choose(32) {
            0..=17 => inputs.push(unblocked(generator.command(choices))),
            18..=23 => inputs.push(unblocked(generator.read(choices))),
            24..=26 => inputs.push(Input::Echo(choices.choose(1_000))),
            27 => inputs.push(invalid(&INVALID, choices)),
            28 => inputs.extend([Input::Skip, unblocked(generator.command(choices))]),
            29 => inputs.push(Input::Hello),
            _ => {
                let others = [Input::Exec, Input::Discard, Input::Unwatch, Input::Reset];
                inputs.push(any(&others, choices).clone());
            }
        }
    }
    inputs
}

fn invalid(commands: &[&[&str]], choices: &mut impl Choose) -> Input {
    let command: &[&str] = any::<&[&str]>(commands, choices);
    Input::Invalid(call(command))
}

/// Wraps a command, substituting `DBSIZE` if the server would not forward it unchanged.
fn plain(command: Call) -> Input {
    let has_subcommands = ["MEMORY", "OBJECT", "XGROUP", "XINFO"].contains(&command[0].as_str());
    let is_local = command[0] == "WATCH" || has_subcommands && command[1].parse::<u8>().is_ok();
    Input::Plain(if is_local { call(&["DBSIZE"]) } else { command })
}

/// Like [`plain`], but also replaces blocking commands, which would wait outside a transaction.
fn unblocked(command: Call) -> Input {
    let waits = ["BL", "BR", "BZ"].iter().any(|start| command[0].starts_with(start));
    plain(if waits { call(&["DBSIZE"]) } else { command })
}

pub(super) fn long_pipeline() -> Vec<Input> {
    (0..LONG_PIPELINE).map(|number| Input::Plain(call(&["GET", &number.to_string()]))).collect()
}

pub(super) fn watched_keys(generator: &Generator, choices: &mut impl Choose) -> Vec<&'static str> {
    (0..=choices.choose(2)).map(|_| generator.key(choices)).collect()
}

/// The commands from `MULTI` to the end of the transaction. A further `WATCH` or `UNWATCH` may come
/// first.
pub(super) fn transaction(generator: &Generator, choices: &mut impl Choose) -> Vec<Input> {
    let mut inputs = match choices.choose(10) {
        7 | 8 => vec![Input::Watch(watched_keys(generator, choices)), Input::Multi],
        9 => vec![Input::Unwatch, Input::Multi],
        _ => vec![Input::Multi],
    };

    for _ in 0..choices.choose(5) {
        inputs.push(match choices.choose(24) {
            0..=17 => plain(generator.command(choices)),
            18 | 19 => Input::Echo(choices.choose(1_000)),
            20 => invalid(&INVALID, choices),
            21 => invalid(&NOT_QUEUED, choices),
            22 => Input::Watch(watched_keys(generator, choices)),
            _ => any(&[Input::Multi, Input::Unwatch], choices).clone(),
        });
    }

    inputs.push(match choices.choose(12) {
        10 => Input::Discard,
        11 => Input::Reset,
        _ => Input::Exec,
    });
    inputs
}

pub(super) fn blocking(
    generator: &Generator,
    timeout: Option<Duration>,
    choices: &mut impl Choose,
) -> Input {
    let mut call = generator.blocking("?", choices);
    let timeout_at = call.iter().position(|word| word == "?").expect("template has a timeout");
    let timeout_ms = timeout.map_or(0, |timeout| timeout.as_micros().div_ceil(1_000));
    call[timeout_at] = match call[0].starts_with('X') {
        true => timeout_ms.to_string(),
        false => format!("{}.{:03}", timeout_ms / 1_000, timeout_ms % 1_000),
    };
    Input::Blocking(Blocking { call, timeout_at, timeout })
}

/// Appends a command as an array or, occasionally, as an inline command.
pub(super) fn encode(input: &Input, out: &mut Vec<u8>, choices: &mut impl Choose) {
    if matches!(input, Input::Malformed) {
        return out.extend_from_slice(b"*1\r\n:1\r\n");
    }

    let words = input.words();
    let needs_quotes = |word: &String| word.contains([' ', '\n', '\'', '"']);
    // Writing to a vector does not fail.
    if !words.iter().any(needs_quotes) && choices.choose(8) == 7 {
        let _ = write!(out, "{}\r\n", words.join(" "));
        return;
    }

    let _ = write!(out, "*{}\r\n", words.len());
    for word in words {
        let _ = write!(out, "${}\r\n{word}\r\n", word.len());
    }
}

/// Commands that together exceed the growth bound under a small memory limit. The copies share one
/// string, so they cost the simulation little.
pub(super) fn overgrowth() -> impl Iterator<Item = Call> {
    let copies = (0..40).map(|number| call(&["COPY", "huge", &format!("huge{number}")]));
    [call(&["SETRANGE", "huge", "1000000", "x"])].into_iter().chain(copies)
}
