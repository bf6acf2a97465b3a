//! Exhaustive testing: runs a selection of short action sequences, and reports those that fail.
//!
//! The actions are 4 s apart, and there are no other faults. Nothing is repaired before the last
//! action. Each sequence has one schedule; the seeds vary the timing.
//!
//! ```console
//! $ cargo run --release -p service --example campaign -- memory running:2
//! $ cargo run --release -p service --example campaign -- disk founding:4
//! $ cargo run --release -p concord-campaigns --example sequences -- running:3:1/8
//! $ cargo run -p service --example campaign -- memory by-id,3+0,unstated,lose:1+2,stop:3
//! ```
//!
//! | selection | sequences |
//! |---|---|
//! | `running:DEPTH` | clusters of 1+0, 3+0, 1+2 and 3+1 initial and added nodes, by ID and by name, with and without a configured cluster ID: 7,600 up to depth two, and 190,552 up to depth three |
//! | `founding:DEPTH` | one or three initial members that have never run, by ID and by name: 15,004 up to depth four |
//! | `returning:DEPTH` | 32 longer sequences in which old copies or excluded nodes return, and up to DEPTH further steps |
//! | any, with `:I/N` | every Nth of them, from the Ith on |
//! | a name, as a failure prints it | that sequence, with its timeline |
//!
//! The header of `sequence.rs` defines the steps in a name, such as `lose:1+2`.

use std::collections::BTreeMap;
use std::fmt;

use crate::sequence::{Family, Sequence};
use crate::{Plan, Simulation};

/// The maximum depths at which the list of all sequences fits in memory.
const RUNNING_DEPTH_MAX: usize = 4;
const FOUNDING_DEPTH_MAX: usize = 6;
const RETURNING_DEPTH_MAX: usize = 2;

/// The number of failures after which an enumeration stops.
const FAILURES_MAX: usize = 200;

/// The result of an enumeration. `Display` formats it as a report.
#[derive(Debug, Default)]
pub struct Enumeration {
    sequences: u64,
    /// The number of sequences in which each situation occurred.
    situations: BTreeMap<&'static str, u64>,
    /// A line for each sequence that has failed.
    failures: Vec<String>,
    /// The details of the first failure.
    evidence: String,
}

/// The error for a selection that matches no sequence.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct BadSelection(String);

impl Enumeration {
    /// Runs the sequences of a selection, which the module's header describes. `command` is the
    /// shell command that takes a selection, and `install` prepares the hosts of one run.
    ///
    /// # Errors
    ///
    /// `selection` matches no sequence.
    pub fn run(
        selection: &str,
        command: &str,
        install: &dyn Fn(Plan) -> Simulation,
    ) -> Result<Self, BadSelection> {
        let sequences = select(selection).ok_or_else(|| BadSelection(selection.to_owned()))?;
        let mut result = Self::default();
        for sequence in &sequences {
            let simulation = install(Plan::of(sequence.clone()));
            let Err(cause) = result.run_one(&simulation, sequence, sequences.len() == 1) else {
                continue;
            };

            if result.holds() {
                result.evidence += &format!("{cause}\nto run it alone: {command} {sequence}\n");
            }
            result.failures.push(format!("{sequence}: {}", cause.lines().next().unwrap_or("")));
            if result.failures.len() == FAILURES_MAX {
                break;
            }
        }
        Ok(result)
    }

    /// Whether no sequence has failed.
    #[must_use]
    pub const fn holds(&self) -> bool {
        self.failures.is_empty()
    }

    fn run_one(
        &mut self,
        simulation: &Simulation,
        sequence: &Sequence,
        keeps_timeline: bool,
    ) -> Result<(), String> {
        // Derive the seed from the name: latencies and leaders vary between sequences, but each
        // sequence is reproducible.
        let mix = |seed: u64, byte| seed.wrapping_mul(31).wrapping_add(u64::from(byte));
        let seed = sequence.to_string().bytes().fold(0, mix);

        self.sequences += 1;
        let (outcome, coverage) = simulation.run(seed).map_err(|error| error.to_string())?;
        for situation in coverage.situations.into_keys() {
            *self.situations.entry(situation).or_default() += 1;
        }
        if keeps_timeline {
            self.evidence = format!("{}\n", outcome.timeline);
        }

        let violation = outcome.violation.map(|it| format!("{}: {}", it.rule, it.detail));
        violation.or(outcome.unknown).map_or(Ok(()), Err)
    }
}

fn select(selection: &str) -> Option<Vec<Sequence>> {
    let mut parts = selection.splitn(3, ':');
    let (family, depth_max) = match parts.next()? {
        "running" => (Family::Running, RUNNING_DEPTH_MAX),
        "founding" => (Family::Founding, FOUNDING_DEPTH_MAX),
        "returning" => (Family::Returning, RETURNING_DEPTH_MAX),
        _ => return Some(vec![Sequence::named(selection)?]),
    };
    let depth = parts.next()?.parse().ok().filter(|depth| *depth <= depth_max)?;

    let (shard, shards) = parts.next().unwrap_or("1/1").split_once('/')?;
    let shards: usize = shards.parse().ok()?;
    let shard: usize = shard.parse().ok().filter(|shard| (1..=shards).contains(shard))?;

    let all = Sequence::all(family, depth);
    (shard <= all.len()).then(|| all.into_iter().skip(shard - 1).step_by(shards).collect())
}

impl fmt::Display for Enumeration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.evidence)?;
        for failure in &self.failures {
            writeln!(f, "failed: {failure}")?;
        }
        for (situation, count) in &self.situations {
            writeln!(f, "{count:>8} {situation}")?;
        }
        write!(f, "{} sequences, {} failed", self.sequences, self.failures.len())
    }
}

impl fmt::Display for BadSelection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "`{}` selects no sequence: give the name of one, `running:DEPTH[:I/N]` up to depth \
             {RUNNING_DEPTH_MAX}, `founding:DEPTH[:I/N]` up to depth {FOUNDING_DEPTH_MAX}, or \
             `returning:DEPTH[:I/N]` up to depth {RETURNING_DEPTH_MAX}",
            self.0
        )
    }
}

impl std::error::Error for BadSelection {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_cover_all_sequences() {
        let len = |selection| select(selection).unwrap().len();
        assert_eq!(len("running:1:1/2") + len("running:1:2/2"), len("running:1"));
    }

    #[test]
    fn bad_selections_are_rejected() {
        for text in ["", "running", "running:9", "running:1:0/0", "founding:0:9/9", "by-id"] {
            assert_eq!(select(text), None, "{text}");
        }
    }
}
