//! `bench NAME --against REV`: the same benchmark at two commits, in alternating rounds.
//!
//! Each commit is built and run by its own `cargo xtask bench`, since build flags change over time.
//! A round runs both commits once, and gives one ratio for each result row. The order alternates
//! between rounds, so that drift in the machine's speed favours neither commit.

use std::collections::HashMap;
use std::path::Path;
use std::process::{Command, Stdio};

use serde::Serialize;
use serde_json::Value;

use super::Args;
use crate::checkout::Checkout;
use crate::table::Table;
use crate::workspace::{Workspace, read};
use crate::{TaskResult, shell};

/// The benchmarks whose JSON rows have one of the [`METRICS`].
const COMPARABLE: [&str; 7] =
    ["clocks", "consistency", "crdt", "merge", "raft", "serve", "simulator"];

/// A quantity that measures speed.
struct Metric {
    /// The fields that can hold it, each with the factor to `unit`. The first is today's, and the
    /// others are those of commits before 0.2.0.
    fields: &'static [(&'static str, f64)],
    unit: &'static str,
    is_rate: bool,
}

const METRICS: [Metric; 2] = [
    Metric {
        fields: &[
            ("/ns/median", 1.0),
            ("/ns", 1.0),
            ("/cost/cpu_ns", 1.0),
            ("/cpu_us", 1e3),
            ("/cpu_s", 1e9),
        ],
        // The benchmarks have a CPU clock only on Unix.
        unit: if cfg!(unix) { "CPU ns" } else { "wall ns" },
        is_rate: false,
    },
    Metric {
        fields: &[("/figures/throughput", 1.0), ("/operations_per_second", 1.0)],
        unit: "per s",
        is_rate: true,
    },
];

/// One measurement of one run.
struct Measurement {
    row: String,
    metric: &'static Metric,
    value: f64,
}

/// The measurements of both commits in one round.
struct Round {
    before: Vec<Measurement>,
    now: Vec<Measurement>,
}

/// A row of the result. `ratio` is the median of the rounds, and above 1 if the working tree is
/// faster.
#[derive(Debug, Serialize)]
struct Comparison {
    row: String,
    unit: &'static str,
    before: f64,
    now: f64,
    ratio: f64,
    ratio_range: [f64; 2],
}

pub(super) fn run(workspace: &Workspace, name: &str, revision: &str, args: &Args) -> TaskResult {
    if !COMPARABLE.contains(&name) {
        return Err(format!("--against compares {}, not {name}", COMPARABLE.join(", ")));
    }
    let earlier = Checkout::of(workspace, revision, &workspace.scratch().join("against"))?;
    let before = || {
        let mut command = benchmark(&earlier.root, name, args, false);
        command.env("CARGO_TARGET_DIR", earlier.root.join("target"));
        command
    };

    // Both sides need the same allocator, and before this feature every build counted allocations.
    let always_counts = !read(&earlier.root.join("benches/Cargo.toml"))?.contains("\ncounted = ");
    if always_counts {
        eprintln!("     {revision} always counts allocations, so both sides do");
    }
    let now = || benchmark(&workspace.root, name, args, always_counts);

    // The first runs build and warm up. They show their output, in case a build fails.
    measure(before())?;
    measure(now())?;

    let quietly = |mut command: Command| {
        command.stderr(Stdio::null());
        measure(command)
    };
    let mut rounds = Vec::new();
    for round in 1..=args.rounds {
        eprintln!("     round {round} of {}", args.rounds);
        rounds.push(if round % 2 == 1 {
            Round { before: quietly(before())?, now: quietly(now())? }
        } else {
            Round { now: quietly(now())?, before: quietly(before())? }
        });
    }

    let (comparisons, unpaired) = compare(&rounds);
    for row in unpaired {
        eprintln!("     measured on one side only: {row}");
    }
    if comparisons.is_empty() {
        return Err(format!("{name} has no row in common with {revision}"));
    }
    print(&comparisons, revision, args.json)?;
    Ok(true)
}

fn benchmark(root: &Path, name: &str, args: &Args, counts: bool) -> Command {
    let mut command = shell::cargo();
    command.current_dir(root).args(["xtask", "bench", name, "--json"]).env(super::ONLY_TIMES, "1");
    command.args(counts.then_some("--allocations"));
    command.args(args.quick.then_some("--quick")).arg("--").args(&args.options);
    command
}

fn measure(mut command: Command) -> Result<Vec<Measurement>, String> {
    let line = shell::line(&command);
    let child = command.stdout(Stdio::piped()).spawn();
    let output = child.and_then(|child| child.wait_with_output());
    let output = output.map_err(|error| format!("`{line}`: {error}"))?;
    if !output.status.success() {
        return Err(format!("`{line}` failed: {}", output.status));
    }
    Ok(measurements(&String::from_utf8_lossy(&output.stdout)))
}

/// Parses our rows among the JSON lines of a run. Before 0.2.0, a row may appear several times.
fn measurements(output: &str) -> Vec<Measurement> {
    let mut measurements = Vec::new();
    let mut first_contenders = HashMap::new();
    for object in output.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        let Some(case) = object["case"].as_str() else { continue };
        let mut row = case.to_owned();
        // Before 0.2.0, `n` was the size in rows with `ns`, and the sample count in others.
        let size = object.get("size").or_else(|| object.get("ns").and(object.get("n")));
        if let Some(size) = size.and_then(Value::as_u64) {
            row += &format!(", n={size}");
        }

        // The first contender of a case is ours.
        let contender = &object["contender"];
        if first_contenders.entry(row.clone()).or_insert_with(|| contender.clone()) != contender {
            continue;
        }

        for metric in &METRICS {
            let read =
                |&(field, factor): &(&str, f64)| Some(object.pointer(field)?.as_f64()? * factor);
            let value = metric.fields.iter().find_map(read);
            if let Some(value) = value.filter(|value| *value > 0.0) {
                measurements.push(Measurement { row: row.clone(), metric, value });
            }
        }
    }
    measurements
}

/// Returns the rows that both commits measured, and the names of those that only one measured.
fn compare(rounds: &[Round]) -> (Vec<Comparison>, Vec<&str>) {
    let mut rows: Vec<&Measurement> = Vec::new();
    for measurement in rounds.iter().flat_map(|round| round.now.iter().chain(&round.before)) {
        if !rows.iter().any(|row| row.is_same_series(measurement)) {
            rows.push(measurement);
        }
    }

    let mut comparisons = Vec::new();
    let mut unpaired = Vec::new();
    for row in rows {
        match Comparison::of(row, rounds) {
            Some(comparison) => comparisons.push(comparison),
            None => unpaired.push(row.row.as_str()),
        }
    }
    (comparisons, unpaired)
}

impl Measurement {
    fn is_same_series(&self, other: &Self) -> bool {
        self.row == other.row && self.metric.unit == other.metric.unit
    }
}

impl Comparison {
    fn of(row: &Measurement, rounds: &[Round]) -> Option<Self> {
        let value_in = |run: &[Measurement]| {
            median(
                run.iter()
                    .filter(|measurement| measurement.is_same_series(row))
                    .map(|measurement| measurement.value),
            )
        };
        let pair = |round: &Round| value_in(&round.before).zip(value_in(&round.now));
        let (before, now): (Vec<f64>, Vec<f64>) = rounds.iter().filter_map(pair).unzip();

        let speedup = |(before, now)| if row.metric.is_rate { now / before } else { before / now };
        let ratios = before.iter().zip(&now).map(speedup);
        Some(Self {
            row: row.row.clone(),
            unit: row.metric.unit,
            before: median(before.iter().copied())?,
            now: median(now.iter().copied())?,
            ratio: median(ratios.clone())?,
            ratio_range: [ratios.clone().reduce(f64::min)?, ratios.reduce(f64::max)?],
        })
    }

    /// The result is a draw if the range of ratios includes 1.
    fn verdict(&self) -> &'static str {
        match self.ratio_range {
            [lowest, _] if lowest > 1.0 => "faster",
            [_, highest] if highest < 1.0 => "SLOWER",
            _ => "draw",
        }
    }
}

fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    let upper = values.get(values.len() / 2)?;
    Some(upper.midpoint(values[(values.len() - 1) / 2]))
}

fn print(comparisons: &[Comparison], revision: &str, is_json: bool) -> Result<(), String> {
    if is_json {
        for comparison in comparisons {
            println!("{}", serde_json::to_string(comparison).map_err(|error| error.to_string())?);
        }
        return Ok(());
    }

    let mut table = Table::new(&["row", "unit", revision, "now", "speedup", "range", "verdict"]);
    for comparison in comparisons {
        let Comparison { row, unit, before, now, ratio, ratio_range: [low, high] } = comparison;
        table.row([
            row,
            *unit,
            &format!("{before:.2}"),
            &format!("{now:.2}"),
            &format!("{ratio:.2}"),
            &format!("{low:.2}..{high:.2}"),
            comparison.verdict(),
        ]);
    }
    print!("{table}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round(before: &str, now: &str) -> Round {
        Round { before: measurements(before), now: measurements(now) }
    }

    #[test]
    fn lower_time_and_higher_rate_are_speedups() {
        let before = r#"{"case":"put","contender":"a","cpu_us":8,"operations_per_second":100}"#;
        let now = r#"{"case":"put","ns":{"median":4000},"figures":{"throughput":300}}"#;
        let (rows, _) = compare(&[round(before, now)]);

        let ratios: Vec<_> = rows.iter().map(|row| (row.row.as_str(), row.ratio)).collect();
        assert_eq!(ratios, [("put", 2.0), ("put", 3.0)]);
    }

    #[test]
    fn only_our_row_of_a_case_is_compared() {
        let before = r#"{"case":"merge","n":3,"ns":6,"peer":"b","peer_ns":50}"#;
        let now = r#"{"case":"merge","size":3,"contender":"a","ns":{"median":3}}
                     {"case":"merge","size":3,"contender":"b","ns":{"median":50}}"#;
        let (rows, _) = compare(&[round(before, now)]);

        let ratios: Vec<_> = rows.iter().map(|row| (row.row.as_str(), row.ratio)).collect();
        assert_eq!(ratios, [("merge, n=3", 2.0)]);
    }

    #[test]
    fn verdict_requires_all_rounds_to_agree() {
        let time = |ns: u32| format!(r#"{{"case":"commit","n":3,"cost":{{"cpu_ns":{ns}}}}}"#);
        let verdict = |times: [u32; 3]| {
            let rounds = times.map(|now| round(&time(100), &time(now)));
            compare(&rounds).0[0].verdict()
        };

        assert_eq!(verdict([90, 80, 99]), "faster");
        assert_eq!(verdict([110, 99, 120]), "draw");
        assert_eq!(verdict([110, 101, 120]), "SLOWER");
    }

    #[test]
    fn unpaired_row_is_reported_not_compared() {
        let before = "text\n{\"case\":\"merge\",\"n\":3,\"ns\":6}";
        let now = "{\"case\":\"merge\",\"n\":3,\"ns\":3}\n{\"case\":\"merge\",\"n\":5,\"ns\":4}";
        let rounds = [round(before, now)];
        let (rows, unpaired) = compare(&rounds);

        assert_eq!(rows.len(), 1);
        assert_eq!(unpaired, ["merge, n=5"]);
    }
}
