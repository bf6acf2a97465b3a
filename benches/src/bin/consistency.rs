//! The `consistency` benchmark binary: CPU time and peak memory of history checkers.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use benches::consistency::{Case, Outcome, Printer, ask, cases, prepare, run};
use benches::{Error, Options, ended, name_clock};
use clap::Parser;

/// Benchmarks the history checkers against other libraries: time and peak memory
///
/// Each measurement runs in its own process, so its peak memory covers only that checker and its
/// input. The other libraries are built only with `--features peers`, which `cargo xtask bench
/// consistency` enables.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench consistency -- --histories ~/histories")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Run only this case
    #[arg(long, value_name = "NAME")]
    only: Option<String>,
    /// A directory with Porcupine's test histories etcd_002.log, etcd_007.log, c10-ok.txt and
    /// c10-bad.txt; without it, those cases are skipped
    #[arg(long, value_name = "DIR")]
    histories: Option<PathBuf>,
    /// Timeout of each measurement, in seconds of wall-clock time
    #[arg(long = "patience", value_name = "SECONDS", default_value_t = 60)]
    timeout_s: u64,
    /// Internal: the case that this child process measures
    #[arg(long = "one", hide = true, requires = "child_contender")]
    child_case: Option<String>,
    /// Internal: the library that this child process measures
    #[arg(long = "by", hide = true)]
    child_contender: Option<String>,
    #[arg(long, hide = true)]
    input: Option<PathBuf>,
}

const METHOD: &str = "\
Method
  Each measurement runs in a new process, with contenders interleaved (A B A B). {clock} is the
  median {time} of the check alone. MiB is the peak resident memory, including the
  input. `x our {clock}` is the median of the per-round ratios. A contender that times out is killed
  and reported, and meets no target. Inputs are generated from a fixed seed, or are recorded
  histories.
Caveats
  porcupine-rs and todc-utils get integer values and states, which are cheaper than our shared
  strings. Their histories are converted before timing starts. todc-utils has no compare-and-set
  and no deadline. Figures marked `quoted` were measured elsewhere, and are not used in ratios.";

fn main() -> ExitCode {
    let command = Command::parse();
    if let (Some(case), Some(contender)) = (&command.child_case, &command.child_contender) {
        return ended(run_child(case, contender, &command));
    }
    ended(compare(&command))
}

/// Runs in the child process, and prints one line of JSON.
fn run_child(case: &str, contender: &str, command: &Command) -> Result<(), Error> {
    let result = run(case, contender, command.input.as_deref())?;
    let line =
        serde_json::to_string(&result).map_err(|error| Error::Output { why: error.to_string() })?;
    println!("{line}");
    Ok(())
}

fn compare(command: &Command) -> Result<(), Error> {
    let options = command.options;
    let mut printer = Printer::new(options.json);
    printer.prose(&name_clock(METHOD))?;
    if cfg!(not(feature = "peers")) {
        printer
            .prose("\nNO PEERS IN THIS BUILD: `cargo xtask bench consistency` builds the peers.")?;
    }

    let names: Vec<&str> = cases().iter().map(|case| case.name).collect();
    if let Some(only) = command.only.as_deref().filter(|only| !names.contains(only)) {
        return Err(Error::Refused {
            contender: "the benchmark",
            why: format!("unknown case {only:?}: the cases are {}", names.join(", ")),
        });
    }

    let timeout = Duration::from_secs(command.timeout_s);
    for case in cases() {
        let is_named = command.only.as_deref() == Some(case.name);
        if command.only.is_some() && !is_named || options.quick && !case.is_quick && !is_named {
            continue;
        }
        if case.is_real && command.histories.is_none() {
            printer.prose(&format!(
                "\n{}: SKIPPED, the recorded histories are missing (--histories DIR)",
                case.name
            ))?;
            continue;
        }

        let prepared = case.is_prepared.then(|| prepare(case.name)).transpose()?;
        let input = match &prepared {
            Some(file) => Some(file.as_path()),
            None => command.histories.as_deref().filter(|_| case.is_real),
        };
        let results = measure_rounds(&case, input, options.samples(), timeout);
        if let Some(file) = &prepared {
            // A leftover temporary file is harmless.
            drop(std::fs::remove_file(file));
        }
        printer.work(&case, &results?)?;
    }
    printer.end()
}

/// A contender's name, and its results in all rounds.
type Results = (&'static str, Vec<Outcome>);

fn measure_rounds(
    case: &Case,
    input: Option<&Path>,
    rounds: usize,
    timeout: Duration,
) -> Result<Vec<Results>, Error> {
    let contenders = case.contenders();
    let mut results: Vec<Results> = contenders.iter().map(|name| (*name, Vec::new())).collect();
    for _ in 0..rounds {
        for (contender, results) in &mut results {
            results.push(ask(case.name, contender, input, timeout)?);
        }
    }
    Ok(results)
}
