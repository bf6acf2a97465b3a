//! The `simulator` benchmark binary: simulated messages per CPU-second.

use std::path::PathBuf;
use std::process::ExitCode;

use benches::simulator::{Child, Load, Side, contenders};
use benches::{Error, Options, Report, Round, Row, ended, interleave, name_clock};
use clap::Parser;

/// Benchmarks the simulator against turmoil and madsim: message rate
///
/// turmoil is built only with `--features peers`. madsim needs `--cfg madsim`, so it runs as a
/// separate binary. `cargo xtask bench simulator` builds both.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench simulator --quick")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Path of the `simulator_madsim` binary, built with `--cfg madsim`
    #[arg(long, value_name = "PATH", env = "CONCORD_BENCH_MADSIM")]
    madsim: Option<PathBuf>,
}

const METHOD: &str = "\
Method
  CLIENTSxIN_FLIGHT: each client keeps that many 8-byte requests in flight to one echo server.
  Every node is simulated, and a round trip is two messages. Contenders are interleaved (A B C A
  B C), with madsim in a child process. {clock} is {time} of the simulation, excluding
  setup.
  Our simulator delays every message by a random 1 to 10 ms, records every decision and hashes
  every event. Rows with faults add loss, duplicates, delays, partitions, crashes, pauses and
  clock skew, with clients that retry after 50 ms. The peers always run without faults.
  Figures are per message, and the rate is messages per {clock} second. peer/ours is the median of the
  per-round ratios: above 1, we are faster. `--allocations` of `cargo xtask bench` adds allocations.
Caveats
  turmoil advances in ticks of 1 ms, its default. With one request in flight, a message costs at
  least one tick of every node; with many, they share it. A latency of 1 ms favours turmoil, and
  the row with 1-10 ms is like for like.
  madsim uses its default latency of 1-10 ms, and each send also waits up to 5 us.
  Both peers run unmodified async code on simulated sockets, whereas ours steps a state machine.
  That is the difference being measured.";

fn main() -> ExitCode {
    let Command { options, madsim } = Command::parse();
    ended(run(options, madsim.as_deref().map(Child::new)))
}

fn run(options: Options, madsim: Option<Child>) -> Result<(), Error> {
    let report = Report::new("simulator", options);
    report.prose(&name_clock(METHOD))?;
    if madsim.is_none() {
        report.prose(
            "\nNO MADSIM: give its binary with --madsim, or use `cargo xtask bench simulator`.",
        )?;
    }
    if !cfg!(feature = "peers") {
        report
            .prose("\nNO TURMOIL IN THIS BUILD: `cargo xtask bench simulator` builds the peers.")?;
    }

    let contenders = contenders(madsim);
    let names: Vec<&str> = contenders.iter().map(|contender| contender.name).collect();
    for load in [Load::PING_PONG, Load::FOUR_CLIENTS] {
        let run = |index: usize| contenders[index].run(load).map(Round::from);
        let timed = interleave(&names, options.samples(), run)?;

        let sides = || contenders.iter().map(|contender| contender.side).zip(&timed);
        for (side, ours) in sides() {
            if let Side::Ours { variant } = side {
                let peers = sides().filter_map(|(side, peer)| (side == Side::Peer).then_some(peer));
                let case = format!("{load}, {variant}");
                report.table(&case, &Row::compare(&case, None, [ours].into_iter().chain(peers)))?;
            }
        }
    }
    Ok(())
}
