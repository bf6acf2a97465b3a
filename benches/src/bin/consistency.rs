//! The `consistency` benchmark binary: CPU time and peak memory of history checkers.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::ExitCode;

use benches::consistency::{cases, prepare, run};
use benches::{Error, Isolation, Options, Report, Row, ended, name_clock, print_json};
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
    #[command(flatten)]
    isolation: Isolation,
    /// A directory with Porcupine's test histories etcd_002.log, etcd_007.log, c10-ok.txt and
    /// c10-bad.txt; without it, those cases are skipped
    #[arg(long, value_name = "DIR")]
    histories: Option<PathBuf>,
    /// Internal: the input of this child process
    #[arg(long, hide = true)]
    input: Option<PathBuf>,
}

const METHOD: &str = "\
Method
  Each measurement runs in a new process, with contenders interleaved (A B A B). {clock} is the
  median {time} of the check alone. peak_mib is the peak resident memory, including
  the input, and the rate is items per {clock} second. peer/ours is the median of the per-round
  ratios. A contender that times out is killed, reported and not run again. Inputs are generated
  from a fixed seed, or are recorded histories.
Caveats
  porcupine-rs and todc-utils get integer values and states, which are cheaper than our shared
  strings. Their histories are converted before timing starts. todc-utils has no compare-and-set
  and no deadline. Figures marked `quoted` were measured elsewhere, and are not used in ratios.";

fn main() -> ExitCode {
    let command = Command::parse();
    ended(match command.isolation.assignment() {
        Some((case, contender)) => {
            run(case, contender, command.input.as_deref()).and_then(|round| print_json(&round))
        }
        None => compare(&command),
    })
}

fn compare(Command { options, isolation, histories, .. }: &Command) -> Result<(), Error> {
    let cases = cases();
    isolation.check_selection(&Vec::from_iter(cases.iter().map(|case| case.name)))?;

    let report = Report::new("consistency", *options);
    report.prose(&name_clock(METHOD))?;
    if cfg!(not(feature = "peers")) {
        report
            .prose("\nNO PEERS IN THIS BUILD: `cargo xtask bench consistency` builds the peers.")?;
    }

    for case in cases.iter().filter(|case| isolation.selects(case.name, case.is_quick, *options)) {
        if case.is_real && histories.is_none() {
            report.prose(&format!(
                "\n{}: SKIPPED, the recorded histories are missing (--histories DIR)",
                case.name
            ))?;
            continue;
        }

        let prepared = case.is_prepared.then(|| prepare(case.name)).transpose()?;
        let input = prepared.as_deref().or(histories.as_deref().filter(|_| case.is_real));
        let arguments = input.map_or(vec![], |path| vec![OsStr::new("--input"), path.as_os_str()]);
        let timed = isolation.time(case.name, &case.contenders(), &arguments, *options)?;

        let title = format!("{}: {} (items: {}s)", case.name, case.about, case.item);
        report.table(&title, &Row::compare(case.name, None, &timed))?;
        if !case.quoted.is_empty() {
            report.prose(case.quoted)?;
        }
    }
    Ok(())
}
