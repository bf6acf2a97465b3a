//! The result of a CI step: failures, missing tools, notes and test counts.

use std::iter::Sum;

/// The result of a step.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// Error messages. The step fails if there are any.
    pub(crate) failures: Vec<String>,
    /// Tools that are not installed, and what was done instead.
    pub(crate) absent: Vec<String>,
    /// The work done, in a few words.
    pub(crate) notes: Vec<String>,
    pub(crate) tests: TestCounts,
    /// Whether the step could not run at all, because a tool is missing.
    pub(crate) is_skipped: bool,
    /// Whether the step ran [lints](crate::lints) that could not fail it.
    pub(crate) has_advisory_lints: bool,
}

impl Findings {
    /// Records `outcome` as a failure if it is an error.
    pub(crate) fn expect(&mut self, outcome: Result<impl Sized, String>) {
        if let Err(failure) = outcome {
            self.failures.push(failure);
        }
    }

    pub(crate) fn note(&mut self, note: impl Into<String>) {
        self.notes.push(note.into());
    }

    pub(crate) const fn verdict(&self) -> &'static str {
        match (self.failures.is_empty(), self.is_skipped) {
            (false, _) => "FAIL",
            (true, true) => "NOT RUN",
            (true, false) => "PASS",
        }
    }
}

impl From<Result<Self, String>> for Findings {
    fn from(outcome: Result<Self, String>) -> Self {
        outcome.unwrap_or_else(|failure| Self { failures: vec![failure], ..Self::default() })
    }
}

/// Numbers of tests, by result.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct TestCounts {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) ignored: u64,
}

impl TestCounts {
    /// Reads the output of nextest or of `cargo test`.
    pub(crate) fn parse(output: &str) -> Self {
        // Nextest also quotes the result line of each test's process, so its summary takes
        // precedence.
        match output.lines().find(|line| line.trim_start().starts_with("Summary [")) {
            Some(summary) => Self::of_line(summary),
            None => {
                let results = output.lines().filter(|line| line.starts_with("test result: "));
                results.map(Self::of_line).sum()
            }
        }
    }

    pub(crate) const fn run(self) -> u64 {
        self.passed + self.failed
    }

    fn of_line(line: &str) -> Self {
        let words: Vec<&str> = line.split([' ', ',', ';']).collect();
        let before = |label: &str| {
            let pair = words.windows(2).find(|pair| pair[1] == label);
            // Nextest omits most counts that are zero.
            pair.and_then(|pair| pair[0].parse::<u64>().ok()).unwrap_or(0)
        };
        Self {
            passed: before("passed"),
            failed: before("failed"),
            ignored: before("ignored") + before("skipped"),
        }
    }
}

impl Sum for TestCounts {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        counts.fold(Self::default(), |sum, next| Self {
            passed: sum.passed + next.passed,
            failed: sum.failed + next.failed,
            ignored: sum.ignored + next.ignored,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_runners_give_the_same_counts() {
        let cargo = "test result: ok. 10 passed; 0 failed; 3 ignored; 0 measured\n\
            test result: FAILED. 2 passed; 1 failed; 0 ignored; 0 measured\n";
        let nextest = "test result: ok. 1 passed; 0 failed; 0 ignored; 0 measured\n  \
            Summary [   0.2s] 13 tests run: 12 passed (1 slow), 1 failed, 3 skipped\n";
        for output in [cargo, nextest] {
            assert_eq!(TestCounts::parse(output), TestCounts { passed: 12, failed: 1, ignored: 3 });
        }
        assert_eq!(TestCounts::parse("error: could not compile").run(), 0);
    }
}
