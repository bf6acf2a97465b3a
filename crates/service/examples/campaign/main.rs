//! Runs the simulation campaigns that test this crate itself.
//!
//! `cargo run -p service --features simulate --example campaign -- memory|disk SEEDS [FIRST_SEED]`
//!
//! Without arguments it runs a few seeds in memory. It exits with 1 at the first violation, and with 2 for wrong arguments.

mod campaigns;

use std::ops::Range;
use std::process::ExitCode;

use campaigns::State;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let Some((state, seeds)) = parse(&arguments) else {
        eprintln!("usage: campaign memory|disk SEEDS [FIRST_SEED]");
        return ExitCode::from(2);
    };

    match campaigns::run(state, seeds) {
        Ok(reports) => {
            reports.iter().for_each(|report| println!("{report}"));
            ExitCode::SUCCESS
        }
        Err(violation) => {
            eprintln!("{}", violation.timeline);
            println!("violation at {violation}");
            ExitCode::FAILURE
        }
    }
}

fn parse(arguments: &[String]) -> Option<(State, Range<u64>)> {
    let (state, count, first) = match arguments {
        [] => return Some((State::InMemory, 0..4)),
        [state, count] => (state, count, 0),
        [state, count, first] => (state, count, first.parse::<u64>().ok()?),
        _ => return None,
    };
    let state = match state.as_str() {
        "memory" => State::InMemory,
        "disk" => State::OnDisk,
        _ => return None,
    };
    let count = count.parse().ok().filter(|count| *count > 0)?;
    Some((state, first..first.checked_add(count)?))
}
