//! JSON rows with both times and allocations. A counting allocator distorts the times, so each comes
//! from a build of its own.

use std::io::{self, Write as _};
use std::process::Command;

use serde_json::Value;

use crate::{TaskResult, shell};

/// The environment variable that keeps a benchmark from drawing its plot.
const NO_PLOT: &str = "CONCORD_BENCH_NO_PLOT";

/// Runs both builds, and prints each timed row with its counts. The timed run comes last, so that
/// its rows appear as they are measured.
pub(super) fn print_rows(timed: Command, mut counted: Command) -> TaskResult {
    counted.env(NO_PLOT, "1");
    report_rows(timed, counted, |line| writeln!(io::stdout(), "{line}"))
}

fn report_rows(
    timed: Command,
    counted: Command,
    mut report: impl FnMut(&str) -> io::Result<()>,
) -> TaskResult {
    eprintln!("     counting allocations in a first run, whose times are discarded");
    let (status, output) = shell::stdout(counted)?;
    let Some(counts) = rows_of(&output).filter(|counts| !counts.is_empty()) else {
        shell::ignore_broken_pipe(output.lines().try_for_each(report))
            .map_err(|error| format!("cannot write the output: {error}"))?;
        return Ok(status.success());
    };

    let mut counts = counts.into_iter();
    let mut has_all_counts = true;
    let status = shell::for_each_line(timed, |line| {
        let Ok(mut row) = serde_json::from_str::<Value>(line) else {
            return report(line);
        };
        match counts.next().filter(|counts| counts["case"] == row["case"]) {
            Some(counts) => add_counts(&mut row, &counts),
            None => has_all_counts = false,
        }
        report(&row.to_string())
    })?;

    if status.success() && !has_all_counts {
        return Err("the first run failed, or has other rows".to_owned());
    }
    Ok(status.success())
}

/// `None` if the output is something else, such as the help text.
fn rows_of(output: &str) -> Option<Vec<Value>> {
    output.lines().map(|line| serde_json::from_str(line).ok()).collect()
}

/// Adds the figures that only the counting run has.
fn add_counts(row: &mut Value, counts: &Value) {
    let figures = row.get_mut("figures").and_then(Value::as_object_mut);
    if let Some((figures, counts)) = figures.zip(counts["figures"].as_object()) {
        for (name, count) in counts {
            figures.entry(name).or_insert_with(|| count.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn counts_are_added_and_times_stay() {
        let mut row = json!({"ns": 1, "figures": {"rate": 9}});
        add_counts(&mut row, &json!({"ns": 2, "figures": {"rate": 4, "allocations": 8}}));
        assert_eq!(row, json!({"ns": 1, "figures": {"rate": 9, "allocations": 8}}));
    }

    #[cfg(unix)]
    #[test]
    fn only_a_closed_output_is_no_error() {
        let run = |kind: io::ErrorKind| {
            report_rows(script("echo {}"), script("echo {}"), |_| Err(kind.into()))
        };
        assert_eq!(run(io::ErrorKind::BrokenPipe), Ok(true));
        assert!(run(io::ErrorKind::StorageFull).is_err_and(|error| error.contains("the output")));
    }

    #[cfg(unix)]
    fn collect_into(rows: &mut Vec<String>) -> impl FnMut(&str) -> io::Result<()> {
        |row| {
            rows.push(row.to_owned());
            Ok(())
        }
    }

    #[cfg(unix)]
    fn script(text: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", text]);
        command
    }

    #[cfg(unix)]
    #[test]
    fn interrupted_run_keeps_complete_rows() {
        let timed = script(r#"echo '{"figures":{},"ns":1}'; exit 130"#);
        let counted = script(r#"echo '{"figures":{"bytes":8},"ns":2}'; echo '{"ns":3}'"#);

        let mut rows = Vec::new();
        assert_eq!(report_rows(timed, counted, collect_into(&mut rows)), Ok(false));
        assert_eq!(rows, [r#"{"figures":{"bytes":8},"ns":1}"#]);
    }

    #[cfg(unix)]
    #[test]
    fn counts_of_another_case_are_rejected() {
        let timed = script(r#"echo '{"case":"a","figures":{}}'"#);
        let counted = script(r#"echo '{"case":"b","figures":{"bytes":8}}'"#);

        let mut rows = Vec::new();
        assert!(report_rows(timed, counted, collect_into(&mut rows)).is_err());
        assert_eq!(rows, [r#"{"case":"a","figures":{}}"#]);
    }
}
