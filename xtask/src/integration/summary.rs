//! The final summary of `integration`: seeds by subject and cluster size, and the first failures.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::job::{Job, Outcome};
use crate::table::{Table, thousands};

/// Every failure is printed when it occurs; the summary repeats this many.
const FAILURES_SHOWN_MAX: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Summary {
    subjects: Vec<String>,
    sizes: BTreeSet<u32>,
    cells: BTreeMap<(String, u32), Cell>,
    undecided: u64,
    notes: Vec<String>,
    first_failures: Vec<String>,
    failure_count: usize,
}

#[derive(Debug, Default)]
struct Cell {
    seeds: u64,
    has_failed: bool,
}

impl Summary {
    pub(super) fn new(matrix: &[Job<'_>]) -> Self {
        let mut subjects: Vec<_> = matrix.iter().map(|job| job.subject.name.clone()).collect();
        subjects.dedup();
        Self { subjects, sizes: matrix.iter().map(|job| job.nodes).collect(), ..Self::default() }
    }

    /// Counts a finished job, and prints its failures.
    pub(super) fn add(&mut self, job: &Job<'_>, outcome: Outcome) {
        let cell = self.cells.entry((job.subject.name.clone(), job.nodes)).or_default();
        cell.seeds += job.seed_count();
        cell.has_failed |= !outcome.failures.is_empty();

        self.undecided += outcome.undecided;
        outcome.failures.into_iter().for_each(|failure| self.fail(failure));
    }

    /// Counts and prints a failure.
    pub(super) fn fail(&mut self, failure: String) {
        println!("FAIL {failure}");
        self.failure_count += 1;
        if self.first_failures.len() < FAILURES_SHOWN_MAX {
            self.first_failures.push(failure);
        }
    }

    pub(super) fn note(&mut self, note: String) {
        self.notes.push(note);
    }

    pub(super) const fn has_passed(&self) -> bool {
        self.failure_count == 0
    }

    fn table(&self) -> Table {
        let sizes: Vec<_> = self.sizes.iter().map(u32::to_string).collect();
        let mut heading = vec!["seeds by cluster size"];
        heading.extend(sizes.iter().map(String::as_str));

        let mut table = Table::new(&heading);
        for name in &self.subjects {
            let cells =
                self.sizes.iter().map(|&size| match self.cells.get(&(name.clone(), size)) {
                    None => "-".to_owned(),
                    Some(cell) if cell.has_failed => "FAIL".to_owned(),
                    Some(cell) => thousands(cell.seeds),
                });
            table.row([name.clone()].into_iter().chain(cells));
        }
        table
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.table())?;
        self.notes.iter().try_for_each(|note| writeln!(f, "{note}"))?;
        if self.undecided > 0 {
            writeln!(f, "unknown with more than ten clients: {} seeds", self.undecided)?;
        }

        self.first_failures.iter().try_for_each(|failure| writeln!(f, "FAIL {failure}"))?;
        if self.failure_count > FAILURES_SHOWN_MAX {
            writeln!(f, "... the other failures are printed above")?;
        }
        write!(f, "{} violated or failed", self.failure_count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::integration::subject::Subject;

    #[test]
    fn later_success_does_not_hide_failure() {
        let subject = &Subject { name: "raft".to_owned(), seeds: 1, excluded_faults: Vec::new() };
        let job = |nodes| Job { subject, nodes, faults: String::new(), seeds: 0..600, load: None };
        let mut summary = Summary::new(&[1, 2, 3].map(job));

        summary.add(&job(2), Outcome { failures: vec!["bug".to_owned(); 50], undecided: 0 });
        for nodes in [1, 1, 2] {
            summary.add(&job(nodes), Outcome::default());
        }

        let text = summary.to_string();
        assert!(!summary.has_passed());
        assert!(text.contains(" 1,200  FAIL  -\n"), "{text}");
        assert!(text.ends_with("\n50 violated or failed") && text.lines().count() < 10, "{text}");
    }
}
