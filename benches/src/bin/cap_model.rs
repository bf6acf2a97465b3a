//! The `cap-model` benchmark binary: CPU time of quorum and staleness analyses.

use std::process::ExitCode;
use std::time::Duration;

use benches::cap_model::{Answer, Page, Work, ask, run, works};
use benches::{Error, Options, ended, name_clock};
use clap::Parser;

/// Benchmarks quorum and staleness analyses, compared with quoracle
///
/// Each measurement runs in its own process. quoracle is built only with `--features quoracle`,
/// which `cargo xtask bench cap-model` enables.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench cap-model -- --only search-5")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Run only this case
    #[arg(long, value_name = "NAME")]
    only: Option<String>,
    /// Timeout of each measurement, in seconds of wall-clock time
    #[arg(long = "patience", value_name = "SECONDS", default_value_t = 20)]
    timeout_s: u64,
    /// Internal: the case that this child process measures
    #[arg(long = "one", hide = true, requires = "child_contender")]
    child_case: Option<String>,
    /// Internal: the library that this child process measures
    #[arg(long = "by", hide = true)]
    child_contender: Option<String>,
}

const METHOD: &str = "\
Method
  Each measurement runs in a new process, with contenders interleaved (A B A B). {clock} is
  {time} per result, including construction of the system but not process startup.
  Computations under 100 ms are repeated for that long after a warm-up, and averaged. Times are
  medians over the rounds, and `x our {clock}` is the median of the per-round ratios. A contender
  that times out is killed and reported. If results differ by more than 1e-6, the benchmark
  fails.
Caveats
  Capacities are all 1 in the majority rows, and all different in the `unlike` rows. Our
  searches find the whole Pareto front, except in search-7-mix; the peer's find only the best
  system, and generate some systems more than once. No Rust crate offers staleness analysis to
  compare with.";

fn main() -> ExitCode {
    let command = Command::parse();
    if let (Some(case), Some(contender)) = (&command.child_case, &command.child_contender) {
        return ended(run_child(case, contender));
    }
    ended(compare(&command))
}

/// Runs in the child process, and prints one line of JSON.
fn run_child(case: &str, contender: &str) -> Result<(), Error> {
    let result = run(case, contender)?;
    let line =
        serde_json::to_string(&result).map_err(|error| Error::Output { why: error.to_string() })?;
    println!("{line}");
    Ok(())
}

fn compare(command: &Command) -> Result<(), Error> {
    let options = command.options;
    let mut page = Page::new(options.json);
    page.prose(&name_clock(METHOD))?;
    if cfg!(not(feature = "quoracle")) {
        page.prose("\nNO PEER IN THIS BUILD: `cargo xtask bench cap-model` builds it.")?;
    }

    let cases = works();
    let names: Vec<&str> = cases.iter().map(|case| case.name).collect();
    if let Some(only) = command.only.as_deref().filter(|only| !names.contains(only)) {
        return Err(Error::Refused {
            contender: "the benchmark",
            why: format!("unknown case {only:?}: the cases are {}", names.join(", ")),
        });
    }

    let timeout = Duration::from_secs(command.timeout_s);
    for case in &cases {
        let is_named = command.only.as_deref() == Some(case.name);
        let is_skipped = match command.only {
            Some(_) => !is_named,
            None => options.quick && !case.is_quick,
        };
        if is_skipped {
            continue;
        }

        let results = measure_rounds(case, options.samples(), timeout)?;
        page.work(case, &results)?;
    }
    page.end()
}

/// A contender's name, and its results in all rounds.
type Results = (&'static str, Vec<Answer>);

/// Runs each contender once per round. A contender that fails or times out is not run again.
fn measure_rounds(case: &Work, rounds: usize, timeout: Duration) -> Result<Vec<Results>, Error> {
    let contenders = case.contenders();
    let mut results: Vec<Results> = contenders.iter().map(|name| (*name, Vec::new())).collect();
    for _ in 0..rounds {
        for (contender, results) in &mut results {
            if results.iter().all(|result| matches!(result, Answer::Done(_))) {
                results.push(ask(case.name, contender, timeout)?);
            }
        }
    }
    Ok(results)
}
