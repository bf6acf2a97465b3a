//! Command-line options shared by all benchmarks, and inspection of criterion's arguments.

use clap::Args;

/// Options of every benchmark.
///
/// ```
/// use benches::Options;
/// use clap::Parser;
///
/// #[derive(Parser)]
/// struct Command {
///     #[command(flatten)]
///     options: Options,
/// }
///
/// let command = Command::parse_from(["raft", "--quick"]);
/// assert_eq!(command.options.samples(), 3);
/// ```
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct Options {
    /// Run fewer cases and samples (under half a minute)
    #[arg(long)]
    pub quick: bool,
    /// Print one JSON object per row on standard output (`src/report/row.rs` has the fields)
    #[arg(long)]
    pub json: bool,
    /// Interleaved samples per case [default: 5; 9 for `merge`, `clocks` and `crdt`; 3 with
    /// --quick]
    #[arg(long, value_name = "K", value_parser = clap::value_parser!(u32).range(1..))]
    pub samples: Option<u32>,
}

impl Options {
    /// How many samples to take.
    #[must_use]
    pub fn samples(&self) -> usize {
        let samples = self.samples.unwrap_or(if self.quick { 3 } else { 5 });
        samples as usize
    }
}

/// The options of criterion that take a value.
const CRITERION_OPTIONS: &[&str] = &[
    "-b",
    "-c",
    "-s",
    "--baseline",
    "--baseline-lenient",
    "--color",
    "--colour",
    "--confidence-level",
    "--format",
    "--load-baseline",
    "--measurement-time",
    "--noise-threshold",
    "--nresamples",
    "--output-format",
    "--plotting-backend",
    "--profile-time",
    "--sample-size",
    "--save-baseline",
    "--significance-level",
    "--warm-up-time",
];

/// Whether criterion's arguments, without the program name, contain a filter. Criterion does not
/// expose its filter, and does not preserve a default filter.
///
/// ```
/// use benches::has_filter;
/// assert!(has_filter(&["--noplot", "crdts", "--bench"]));
/// assert!(has_filter(&["--save-baseline=main", "crdts"]));
/// assert!(!has_filter(&["--save-baseline", "main", "--bench"]));
/// ```
#[must_use]
pub fn has_filter(arguments: &[impl AsRef<str>]) -> bool {
    let mut arguments = arguments.iter().map(AsRef::as_ref);
    while let Some(argument) = arguments.next() {
        if CRITERION_OPTIONS.contains(&argument) {
            arguments.next();
        } else if !argument.starts_with('-') {
            return true;
        }
    }
    false
}
