//! The output of `cargo xtask ci`: each step once, when it finishes, and then a summary.
//!
//! Lines have at most [`COLUMNS_MAX`] columns. Failures are not wrapped, because they quote
//! commands and compiler messages.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::time::Duration;

use textwrap::{Options, WordSplitter};

use crate::findings::{Findings, TestCounts};
use crate::lints::ENFORCED_RUST;
use crate::table::{seconds, thousands};

const COLUMNS_MAX: usize = 100;
/// The status line can be erased only if the terminal has not wrapped it.
const STATUS_COLUMNS: usize = 79;

/// A finished step.
#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) name: &'static str,
    pub(super) elapsed: Duration,
    pub(super) findings: Findings,
}

impl Outcome {
    pub(super) const fn has_failed(&self) -> bool {
        !self.findings.failures.is_empty()
    }

    /// Formats the step's verdict and notes, followed by its failures.
    pub(super) fn text(&self) -> String {
        let Self { name, elapsed, findings } = self;
        let mut notes = findings.notes.clone();
        if findings.tests.run() > 0 {
            notes.insert(0, counted(findings.tests.run(), "test"));
        }

        let head = format!("{:<7} {name:<13} {:>6} s  ", findings.verdict(), seconds(*elapsed));
        let mut text = wrap(&head, &notes.join("; "));
        text.extend(findings.failures.iter().map(|failure| format!("{failure}\n")));
        text
    }
}

/// Replaces the status line. Does nothing unless standard error is a terminal.
pub(super) fn status(text: &str) {
    if io::stderr().is_terminal() {
        eprint!("\r{text:STATUS_COLUMNS$.STATUS_COLUMNS$}\r");
    }
}

/// The verdict, the number of tests, and what was skipped.
pub(super) fn summary(outcomes: &[Outcome], elapsed: Duration) -> String {
    let findings = || outcomes.iter().map(|outcome| &outcome.findings);
    let tests: TestCounts = findings().map(|findings| findings.tests).sum();
    let steps_run = findings().filter(|findings| !findings.is_skipped).count();
    let failed: Vec<&str> =
        outcomes.iter().filter(|it| it.has_failed()).map(|it| it.name).collect();

    let mut totals = format!("{} in {} s", counted(steps_run as u64, "step"), seconds(elapsed));
    if tests.run() > 0 {
        totals += &format!("; {} passed", counted(tests.passed, "test"));
    }
    if tests.failed > 0 {
        totals += &format!(", {} failed", thousands(tests.failed));
    }

    let mut text = match (failed.is_empty(), steps_run) {
        (false, _) => wrap("FAIL: ", &format!("{}. {totals}.", failed.join(", "))),
        (true, 0) => wrap("NOT RUN: ", "every step lacks a tool."),
        (true, _) => wrap("PASS: ", &format!("{totals}.")),
    };
    if findings().any(|findings| findings.has_advisory_lints) {
        text += &format!(
            "Lints were advisory: they fail only with Rust {ENFORCED_RUST}, or with --enforce-lints.\n"
        );
    }

    // Several steps may lack the same tool.
    let mut skipped: BTreeSet<String> = findings().flat_map(|it| it.absent.clone()).collect();
    if tests.ignored > 0 {
        let ignored = counted(tests.ignored, "ignored test");
        skipped.insert(format!("{ignored}: see `cargo xtask integration`"));
    }
    text += if skipped.is_empty() { "Skipped: nothing.\n" } else { "Skipped:\n" };
    text.extend(skipped.iter().map(|what| wrap("  - ", what)));
    text
}

fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", thousands(count), if count == 1 { "" } else { "s" })
}

/// Word-wraps `text`. The first line begins with `head`, and the others are indented to match.
fn wrap(head: &str, text: &str) -> String {
    // Options such as `--minutes-max` and long paths stay whole.
    let options = Options::new(COLUMNS_MAX - head.len())
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation);
    let separator = format!("\n{}", " ".repeat(head.len()));
    let lines = head.to_owned() + &textwrap::wrap(text, options).join(&separator);
    format!("{}\n", lines.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ELAPSED: Duration = Duration::from_secs(2);

    fn outcome(name: &'static str, passed: u64) -> Outcome {
        let findings = Findings {
            absent: vec!["node: not installed".to_owned()],
            tests: TestCounts { passed, failed: 0, ignored: 1 },
            ..Findings::default()
        };
        Outcome { name, elapsed: ELAPSED, findings }
    }

    #[test]
    fn missing_tool_is_named_once() {
        let outcomes = [outcome("tests", 3_000), outcome("servers", 1)];
        assert_eq!(outcomes[0].text(), "PASS    tests            2.0 s  3,000 tests\n");
        let expected = "\
PASS: 2 steps in 2.0 s; 3,001 tests passed.
Skipped:
  - 2 ignored tests: see `cargo xtask integration`
  - node: not installed
";
        assert_eq!(summary(&outcomes, ELAPSED), expected);
    }

    #[test]
    fn summary_names_the_failed_steps() {
        let mut failed = outcome("servers", 1);
        failed.findings.failures.push("broken".to_owned());
        failed.findings.tests.failed = 2;
        assert_eq!(failed.text(), "FAIL    servers          2.0 s  3 tests\nbroken\n");

        let text = summary(&[outcome("tests", 4), failed], ELAPSED);
        assert!(text.starts_with("FAIL: servers. 2 steps in 2.0 s; 5 tests passed, 2 failed.\n"));
    }

    #[test]
    fn advisory_lints_are_named_once() {
        let mut outcomes = [outcome("format", 0), outcome("clippy", 0)];
        outcomes.iter_mut().for_each(|outcome| outcome.findings.has_advisory_lints = true);
        assert_eq!(summary(&outcomes, ELAPSED).matches(ENFORCED_RUST).count(), 1);
    }

    #[test]
    fn step_without_its_tool_never_passes() {
        let mut skipped = outcome("format", 0);
        skipped.findings.is_skipped = true;
        assert_eq!(skipped.text(), "NOT RUN format           2.0 s\n");
        assert!(summary(&[skipped], ELAPSED).starts_with("NOT RUN"));
    }

    #[test]
    fn long_notes_wrap_without_loss() {
        let mut long = outcome("campaign", 0);
        long.findings.notes = vec!["raft: 1,000 operations".to_owned(); 20];
        let text = long.text();
        assert!(text.lines().all(|line| line.len() <= COLUMNS_MAX), "{text}");
        assert_eq!(text.matches("operations").count(), 20);
    }
}
