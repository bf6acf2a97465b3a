//! The result of a campaign.

use std::fmt;

use super::history::{CheckedRun, is_liveness};
use super::notes::Notes;
use crate::{FaultCounts, Outcome, Violation};

/// The result of a campaign. Its `Display` form is a short report.
#[derive(Clone, Debug, Default, PartialEq)]
#[must_use]
pub struct SimulationReport {
    /// The number of seeds that were run.
    pub seeds: u64,
    /// The number of successful operations.
    pub operations: u64,
    /// The number of times each fault was injected.
    pub faults: FaultCounts,
    /// The seeds without a verdict, each with the reason. See also [`doubts`](Self::doubts).
    pub unknown: Vec<(u64, String)>,
    /// The first failing seed.
    pub failure: Option<Box<Failure>>,
    pub(super) notes: Notes,
}

/// A failing seed, with its violation.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    /// The seed. Running it alone reproduces the failure.
    pub seed: u64,
    /// The violation. The [guide](crate::docs::campaigns) lists the rules.
    pub violation: Violation,
    /// Descriptions of the operations that have no linearization, and of rejected ones that would
    /// give them one. For `progress`, the last operation of each client that did not finish. A
    /// [`Test`](crate::Test) adds the last success to each liveness failure.
    pub operations: Vec<String>,
    /// The run. Its timeline has the faults, requests and responses.
    pub outcome: Outcome,
}

impl SimulationReport {
    /// Returns `true` if every seed passed, and there are no [doubts](Self::doubts).
    #[must_use]
    pub fn holds(&self) -> bool {
        self.failure.is_none() && self.unknown.is_empty() && self.doubts().is_empty()
    }

    /// What a campaign without a failure has not tested. Each doubt makes its verdict unknown:
    ///
    /// - No operation succeeded, and no check of [`Campaign::eventually`](crate::Campaign::eventually).
    /// - A [kind of operation](crate::docs::campaigns#unknown-verdicts) never succeeded.
    /// - A fault that was [named](crate::FaultSet::named) never occurred.
    /// - A seed gave two different runs.
    #[must_use]
    pub fn doubts(&self) -> Vec<String> {
        if self.failure.is_some() {
            return Vec::new();
        }
        let is_tested = self.operations > 0 || self.notes.has_settled;
        let untested = (!is_tested).then(|| "no operation has succeeded".to_owned());
        untested.into_iter().chain(self.notes.doubts(&self.faults)).collect()
    }

    /// Findings that do not change the verdict, such as messages to a node that does not exist, or a
    /// failure that may not reproduce. The printed report includes them.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let nondeterminism = self.failure.as_ref().and_then(|_| self.notes.nondeterminism());
        nondeterminism.into_iter().chain(self.notes.notes(&self.faults)).collect()
    }

    /// A hash of all runs. For a deterministic process, the same campaign gives the same hash.
    #[must_use]
    pub const fn trace_hash(&self) -> u64 {
        self.notes.hash
    }

    /// Adds the report of further seeds, with its doubts, notes and trace hash. The first failure is
    /// kept.
    ///
    /// ```
    /// use simulator::SimulationReport;
    /// let mut part = SimulationReport::default();
    /// part.seeds = 10;
    /// let mut total = part.clone();
    /// total.merge(&part);
    /// assert_eq!(total.seeds, 20);
    /// ```
    pub fn merge(&mut self, other: &Self) {
        self.seeds += other.seeds;
        self.operations += other.operations;
        self.faults.merge(&other.faults);
        self.unknown.extend_from_slice(&other.unknown);
        self.failure = self.failure.take().or_else(|| other.failure.clone());
        self.notes.merge(&other.notes);
    }

    pub(super) fn add(&mut self, seed: u64, run: CheckedRun) {
        let CheckedRun { outcome, successes, evidence, notes, .. } = run;
        self.seeds += 1;
        self.operations += successes;
        self.faults.merge(&outcome.faults);
        self.notes.merge(&notes);

        if let Some(violation) = outcome.violation.clone() {
            let failure = Failure { seed, violation, operations: evidence, outcome };
            self.failure = Some(Box::new(failure));
        } else if let Some(reason) = outcome.unknown {
            self.unknown.push((seed, reason));
        }
    }
}

impl fmt::Display for SimulationReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, operations, faults, unknown, failure, notes } = self;
        if let Some(failure) = failure {
            write!(f, "seed {} breaks {}", failure.seed, failure.violation)?;
            failure.operations.iter().try_for_each(|operation| write!(f, "\n  {operation}"))?;
            let is_late = is_liveness(&failure.violation) || notes.has_late_violation;
            let faults = &failure.outcome.faults;
            if is_late && faults.iter().next().is_some() {
                write!(f, "\n  faults: {faults}")?;
            }
        } else {
            let verdict = if self.holds() { "holds" } else { "unknown" };
            let noun = if *seeds == 1 { "seed" } else { "seeds" };
            write!(f, "{verdict}: {operations} operations in {seeds} {noun}, faults: {faults}")?;
            if faults.iter().next().is_none() {
                f.write_str("none")?;
            }
            unknown.iter().try_for_each(|(seed, why)| write!(f, "\nseed {seed}: {why}"))?;
            self.doubts().iter().try_for_each(|doubt| write!(f, "\n{doubt}"))?;
            notes.time_scale().map_or(Ok(()), |text| write!(f, "\n{text}"))?;
        }
        self.notes().iter().try_for_each(|note| write!(f, "\nnote: {note}"))
    }
}
