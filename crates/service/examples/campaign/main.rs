//! Runs the simulation campaigns that test this crate itself.
//!
//! Also needs the crates `ciborium` and `simulator-lifecycle` (of this repository).
//! It includes its on-disk service from `tests/behaviour/journal.rs`.
//!
//! `cargo run -p service --features simulate --example campaign -- memory|disk SEEDS [FIRST_SEED]`
//!
//! `--nodes`, `--clients` and `--seconds` may follow, each with a number.
//!
//! Instead of seeds it takes operator action sequences, such as `running:2` or
//! `founding:4`: see the README of `simulator-lifecycle`.
//!
//! Without arguments it runs a few seeds in memory. It exits with 1 at the first violation, and
//! with 2 for wrong arguments.

mod campaigns;

use std::ops::Range;
use std::process::ExitCode;

use campaigns::{Options, State};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [state, selection] = &arguments[..]
        && let Some(state) = parse_state(state)
        && selection.starts_with(char::is_alphabetic)
    {
        return enumerate(state, selection);
    }

    let first_flag = arguments.iter().position(|argument| argument.starts_with("--"));
    let (positional, flags) = arguments.split_at(first_flag.unwrap_or(arguments.len()));
    let Some(((state, seeds), options)) = parse(positional).zip(parse_options(flags)) else {
        eprintln!("usage: campaign memory|disk SEEDS [FIRST_SEED]");
        eprintln!("                [--nodes N] [--clients N] [--seconds N]");
        eprintln!("       campaign memory|disk running:DEPTH|founding:DEPTH|SEQUENCE");
        return ExitCode::from(2);
    };

    match campaigns::run(state, options, seeds) {
        Ok(reports) => {
            reports.iter().for_each(|report| println!("{report}"));
            let missing = campaigns::missing_situation(&reports);
            missing.inspect(|situation| println!("inconclusive: no seed had {situation}"));
            ExitCode::from(u8::from(missing.is_some()))
        }
        Err(violation) => {
            eprintln!("{}", violation.timeline);
            println!("violation at {violation}");
            ExitCode::FAILURE
        }
    }
}

fn enumerate(state: State, selection: &str) -> ExitCode {
    match campaigns::enumerate(state, selection) {
        Ok(enumeration) => {
            println!("{enumeration}");
            ExitCode::from(u8::from(!enumeration.holds()))
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}

fn parse_state(text: &str) -> Option<State> {
    match text {
        "memory" => Some(State::InMemory),
        "disk" => Some(State::OnDisk),
        _ => None,
    }
}

fn parse(arguments: &[String]) -> Option<(State, Range<u64>)> {
    let (state, count, first) = match arguments {
        [] => return Some((State::InMemory, 0..4)),
        [state, count] => (state, count, 0),
        [state, count, first] => (state, count, first.parse::<u64>().ok()?),
        _ => return None,
    };
    let state = parse_state(state)?;
    let count = count.parse().ok().filter(|count| *count > 0)?;
    Some((state, first..first.checked_add(count)?))
}

fn parse_options(flags: &[String]) -> Option<Options> {
    let mut options = Options::default();
    for pair in flags.chunks(2) {
        let (option, max) = match pair[0].as_str() {
            "--nodes" => (&mut options.nodes, 64),
            "--clients" => (&mut options.clients, 1_000),
            "--seconds" => (&mut options.seconds, 3_600),
            _ => return None,
        };
        *option = Some(pair.get(1)?.parse().ok().filter(|value| (1..=max).contains(value))?);
    }
    Some(options)
}
