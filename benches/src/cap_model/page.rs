//! Output of the `cap-model` benchmark: text with one block per case, or JSON lines.

use serde::Serialize;

use super::{Answer, Bar, Done, Work};
use crate::error::{note, print_line};
use crate::{CLOCK, Error, Spread};

/// The relative tolerance within which two results are equal.
const TOLERANCE: f64 = 1e-6;

/// Prints results as they are measured.
#[derive(Debug)]
pub struct Page {
    json: bool,
    targets: usize,
    missed: Vec<String>,
}

/// The result of one contender in one case.
#[derive(Debug, Serialize)]
struct Row<'a> {
    bench: &'static str,
    case: &'a str,
    contender: &'a str,
    n: usize,
    answer: &'a str,
    value: Option<f64>,
    /// Why there is no value.
    why: Option<String>,
    cpu_ms: Option<f64>,
    cpu_ms_range: Option<[f64; 2]>,
    laps: u64,
    /// The contender's CPU time divided by ours, the median of the rounds.
    ratio: Option<f64>,
    ratio_range: Option<[f64; 2]>,
    bar: Option<String>,
    met: Option<bool>,
}

impl Page {
    /// Creates the output. With `json`, rows go to standard output as JSON, and text to standard
    /// error.
    #[must_use]
    pub const fn new(json: bool) -> Self {
        Self { json, targets: 0, missed: Vec::new() }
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
    /// [`Error::Differs`] if two contenders or rounds computed different results, or
    /// [`Error::Output`].
    pub fn work(&mut self, work: &Work, answers: &[(&str, Vec<Answer>)]) -> Result<(), Error> {
        let values = answers.iter().flat_map(|(contender, answers)| {
            let done = answers.iter().filter_map(done);
            done.map(|done| (*contender, done.value))
        });
        let values: Vec<(&str, f64)> = values.collect();
        if let Some((_, first)) = values.first() {
            let differs =
                |value: &f64| (value - first).abs() > TOLERANCE * value.abs().max(first.abs());
            if let Some((contender, _)) = values.iter().find(|(_, value)| differs(value)) {
                return Err(Error::Differs {
                    contender: (*contender).to_owned(),
                    case: work.name.to_owned(),
                });
            }
        }

        if !self.json {
            print_line(&format!("\n{}: {}", work.name, work.about))?;
        }
        for (index, row) in rows(work, answers).iter().enumerate() {
            if let (Some(met), Some(bar), 0) = (row.met, &row.bar, index) {
                self.targets += 1;
                if !met {
                    self.missed.push(format!("{}: {bar}", work.name));
                }
            }
            if self.json {
                let line = serde_json::to_string(row)
                    .map_err(|error| Error::Output { why: error.to_string() })?;
                print_line(&line)?;
            } else {
                print_line(&line(row))?;
            }
        }
        Ok(())
    }

    /// Prints the summary of missed targets.
    ///
    /// # Errors
    ///
    /// [`Error::Output`].
    pub fn end(&self) -> Result<(), Error> {
        let met = self.targets - self.missed.len();
        self.prose(&format!("\nTargets met: {met} of {}", self.targets))?;
        for missed in &self.missed {
            self.prose(&format!("  NOT met  {missed}"))?;
        }
        Ok(())
    }
}

const fn done(answer: &Answer) -> Option<&Done> {
    match answer {
        Answer::Done(done) => Some(done),
        Answer::GivenUp(_) | Answer::Failed(_) => None,
    }
}

fn ms(answer: &Answer) -> Option<f64> {
    done(answer).map(|done| done.cpu_ns / 1e6)
}

/// Returns one row per contender. Only our row shows the target.
fn rows<'a>(work: &'a Work, answers: &'a [(&'a str, Vec<Answer>)]) -> Vec<Row<'a>> {
    let ours = answers.first().map_or(&[][..], |(_, answers)| answers);
    let mut rows: Vec<Row<'a>> = Vec::new();
    let mut peer = None;
    for (index, (contender, answers)) in answers.iter().enumerate() {
        let times: Vec<f64> = answers.iter().filter_map(ms).collect();
        let both = answers.iter().zip(ours);
        let ratios: Vec<f64> =
            both.filter_map(|(theirs, ours)| Some(ms(theirs)? / ms(ours)?.max(1e-9))).collect();
        let spread = Spread::of(&times);
        let ratio = Spread::of(&ratios).filter(|_| index > 0);
        if index > 0 {
            peer = Some(ratio.map(|ratio| ratio.median));
        }

        let first = answers.iter().find_map(done);
        rows.push(Row {
            bench: "cap-model",
            case: work.name,
            contender,
            n: answers.len(),
            answer: work.answer,
            value: first.map(|done| done.value),
            why: match answers.iter().find(|answer| done(answer).is_none()) {
                Some(Answer::GivenUp(seconds)) => Some(format!("no answer after {seconds} s")),
                Some(Answer::Failed(why)) => Some(why.clone()),
                _ => None,
            },
            cpu_ms: spread.map(|spread| spread.median),
            cpu_ms_range: spread.map(|spread| [spread.min, spread.max]),
            laps: first.map_or(0, |done| done.laps),
            ratio: ratio.map(|ratio| ratio.median),
            ratio_range: ratio.map(|ratio| [ratio.min, ratio.max]),
            bar: None,
            met: None,
        });
    }

    if let Some(row) = rows.first_mut()
        && let Some(bar) = work.bar.text()
    {
        row.met = work.bar.is_met(row.cpu_ms, peer);
        row.bar = Some(bar);
    }
    rows
}

fn line(row: &Row<'_>) -> String {
    let mut line = format!("  {:<16}", row.contender);
    match row.value {
        Some(value) => line += &format!(" {} {value:<12.9}", row.answer),
        None => line += " -",
    }
    if let Some(ms) = row.cpu_ms {
        line += &format!(" {ms:>12.4} ms {CLOCK}");
    }
    if let Some(why) = &row.why {
        line += &format!("  {why}");
    }
    if let (Some(ratio), Some([min, max])) = (row.ratio, row.ratio_range) {
        line += &format!("  {ratio:.1} x our {CLOCK} ({min:.1}..{max:.1})");
    }
    if let Some(bar) = &row.bar {
        line += &match row.met {
            Some(true) => format!("  target {bar} met"),
            Some(false) => format!("  target {bar} NOT met"),
            None => format!("  target {bar} NOT MEASURED, no peer"),
        };
    }
    line
}

impl Bar {
    /// `None` if there is no target.
    fn text(&self) -> Option<String> {
        let parts = [
            self.ms_max.map(|max| format!("<= {max} ms")),
            self.ratio_min.map(|min| format!(">= {min} x the peer's speed")),
            self.is_answer_enough.then(|| "an answer".to_owned()),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        (!parts.is_empty()).then(|| parts.join(", "))
    }

    /// `peer` is `None` if no competitor ran, `Some(None)` if it did not finish, and otherwise its
    /// CPU time divided by ours. A competitor that timed out is slower by an unknown factor, which
    /// only meets a target ratio of 1.
    fn is_met(&self, ms: Option<f64>, peer: Option<Option<f64>>) -> Option<bool> {
        let Some(ms) = ms else {
            return Some(false);
        };
        if self.ms_max.is_some_and(|max| ms > max) {
            return Some(false);
        }
        match (self.ratio_min, peer) {
            (None, _) => Some(true),
            (Some(_), None) => None,
            (Some(min), Some(ratio)) => Some(ratio.map_or(min <= 1.0, |ratio| ratio >= min)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Bar;

    #[test]
    fn target_check_handles_missing_measurements() {
        let ratio = Bar { ratio_min: Some(5.0), ..Bar::default() };
        assert_eq!(ratio.is_met(Some(1.0), None), None);
        assert_eq!(ratio.is_met(Some(1.0), Some(None)), Some(false));
        assert_eq!(ratio.is_met(Some(1.0), Some(Some(4.9))), Some(false));
        assert_eq!(ratio.is_met(Some(1.0), Some(Some(5.0))), Some(true));

        let time = Bar { ms_max: Some(1.0), ..Bar::default() };
        assert_eq!(time.is_met(None, None), Some(false));
        assert_eq!(time.is_met(Some(1.1), None), Some(false));
        assert_eq!(time.is_met(Some(1.0), None), Some(true));
    }
}
