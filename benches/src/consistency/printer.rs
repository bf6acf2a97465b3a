//! Output of the `consistency` benchmark: text with one block per case, or JSON lines.

use super::row::Row;
use super::{Case, Outcome};
use crate::error::{note, print_line};
use crate::{CLOCK, Error};

/// Prints results as they are measured, and finally the targets that were missed.
#[derive(Debug)]
pub struct Printer {
    json: bool,
    /// The number of cases so far that have targets.
    cases_with_targets: usize,
    /// A line of the summary for each of them that has missed a target.
    missed: Vec<String>,
}

impl Printer {
    /// Creates the output. With `json`, rows go to standard output as JSON, and text to standard
    /// error.
    #[must_use]
    pub const fn new(json: bool) -> Self {
        Self { json, cases_with_targets: 0, missed: Vec::new() }
    }

    /// Prints explanatory text.
    ///
    /// # Errors
    ///
    /// [`Error::Output`].
    pub fn prose(&self, text: &str) -> Result<(), Error> {
        if self.json {
            note(text);
            Ok(())
        } else {
            print_line(text)
        }
    }

    /// Prints one case, given each contender's results in all rounds, ours first.
    ///
    /// # Errors
    ///
    /// [`Error::Output`].
    pub fn work(&mut self, case: &Case, results: &[(&str, Vec<Outcome>)]) -> Result<(), Error> {
        if !self.json {
            print_line(&format!("\n{}: {}", case.name, case.about))?;
        }

        if let [(our_name, ours), competitors @ ..] = results {
            let our_row = Row::ours(case, our_name, ours);
            self.count_targets(&our_row);
            self.print_row(&our_row)?;

            for (name, theirs) in competitors {
                self.print_row(&Row::competitor(case, name, theirs, ours))?;
            }
        }

        // In JSON, each row has the published figure.
        if !self.json && !case.quoted.is_empty() {
            print_line(&format!("  {}", case.quoted))?;
        }
        Ok(())
    }

    /// Prints the summary of missed targets.
    ///
    /// # Errors
    ///
    /// [`Error::Output`].
    pub fn end(&self) -> Result<(), Error> {
        let met = self.cases_with_targets - self.missed.len();
        self.prose(&format!("\nTargets met: {met} of {}", self.cases_with_targets))?;
        for missed in &self.missed {
            self.prose(&format!("  NOT met  {missed}"))?;
        }
        Ok(())
    }

    fn count_targets(&mut self, row: &Row<'_>) {
        if let (Some(targets), Some(met)) = (&row.targets, row.met) {
            self.cases_with_targets += 1;
            if !met {
                self.missed.push(format!("{}: {targets}", row.case));
            }
        }
    }

    fn print_row(&self, row: &Row<'_>) -> Result<(), Error> {
        let line = if self.json {
            serde_json::to_string(row).map_err(|error| Error::Output { why: error.to_string() })?
        } else {
            text_line(row)
        };
        print_line(&line)
    }
}

fn text_line(row: &Row<'_>) -> String {
    let mut line = format!("  {:<20} {:<22}", row.contender, row.verdict);
    if let (Some(cpu), Some(peak)) = (row.cpu_s, row.peak_mib) {
        line += &format!(" {cpu:>9.4} s {CLOCK} {peak:>8.1} MiB");
    }
    if let Some(rate) = row.rate {
        line += &format!("  {:>8.3} M {}s/s", rate / 1e6, row.item);
    }
    if let Some(ratio) = row.ratio {
        line += &format!("  {ratio:.1} x our {CLOCK}");
    }
    if let (Some(targets), Some(met)) = (&row.targets, row.met) {
        line += &format!("  target {targets} {}", if met { "met" } else { "NOT met" });
    }
    line
}
