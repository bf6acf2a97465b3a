//! The `cap-model` benchmark binary: CPU time of quorum and staleness analyses.

use std::process::ExitCode;

use benches::cap_model::{check_values, run, works};
use benches::{Error, Isolation, Options, Report, Row, ended, name_clock, print_json};
use clap::Parser;

/// Benchmarks quorum and staleness analyses, compared with quoracle
///
/// Each measurement runs in its own process. quoracle is built only with `--features quoracle`,
/// which `cargo xtask bench cap-model` enables.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench cap-model -- --only search-5")]
#[command(mut_arg("timeout_s", |timeout| timeout.default_value("20")))]
struct Command {
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    isolation: Isolation,
}

const METHOD: &str = "\
Method
  Each measurement runs in a new process, with contenders interleaved (A B A B). {clock} is
  {time} per result, including construction of the system but not process startup.
  Computations under 100 ms are repeated for that long after a warm-up, and averaged. Times are
  medians over the rounds, and peer/ours is the median of the per-round ratios. A contender
  that times out is killed and reported. If results differ by more than 1e-6, the benchmark
  fails.
Caveats
  Capacities are all 1 in the majority rows, and all different in the `unlike` rows. Our
  searches find the whole Pareto front, except in search-7-mix; the peer's find only the best
  system, and generate some systems more than once. No Rust crate offers staleness analysis to
  compare with.";

fn main() -> ExitCode {
    let Command { options, isolation } = Command::parse();
    ended(match isolation.assignment() {
        Some((case, contender)) => run(case, contender).and_then(|round| print_json(&round)),
        None => compare(options, &isolation),
    })
}

fn compare(options: Options, isolation: &Isolation) -> Result<(), Error> {
    let cases = works();
    isolation.check_selection(&cases.map(|case| case.name))?;

    let report = Report::new("cap-model", options);
    report.prose(&name_clock(METHOD))?;
    if cfg!(not(feature = "quoracle")) {
        report.prose("\nNO PEER IN THIS BUILD: `cargo xtask bench cap-model` builds it.")?;
    }

    for case in cases.iter().filter(|case| isolation.selects(case.name, case.is_quick, options)) {
        let timed = isolation.time(case.name, &case.contenders(), &[], options)?;
        check_values(case.name, &timed)?;

        let title = format!("{}: {} (value: {})", case.name, case.about, case.answer);
        report.table(&title, &Row::compare(case.name, None, &timed))?;
    }
    Ok(())
}
