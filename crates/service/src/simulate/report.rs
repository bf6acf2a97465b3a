//! The result of a simulation: its coverage, or the first violation.
//!
//! These rules point to a bug in this crate. The testing guide lists those that concern a service.
//!
//! - `linearizability`, `progress`: a write was lost or applied twice, a read was stale, or the
//!   cluster did not recover under load.
//! - `stall`, `stuck-node`, `unanswered`: after the faults, a kind of request never completes, a node
//!   neither serves nor rejects it, or a request gets no response.
//! - `contradiction`, `contract`: a request had two different outcomes, or a node kept time from
//!   advancing.
//! - `overload`: a write ended as unknown in a healthy cluster that kept its leader.
//! - `log`, `log-bound`: the write-ahead log lost a record in a crash, or keeps growing under load.

use std::collections::BTreeMap;
use std::fmt;

use simulator::SimulationReport;

use super::evidence;

/// The coverage of a simulation that found no violation. It prints as one line.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Report {
    /// Seeds that were run.
    pub seeds: u64,
    /// Reads and writes that returned a result.
    pub operations: u64,
    /// Commands that were applied.
    pub writes: u64,
    /// Snapshots that nodes loaded, after a restart or from a peer.
    pub snapshots_loaded: u64,
    /// Completed additions and removals.
    pub membership_changes: u64,
    /// Restarts with the new build.
    pub upgrades: u64,
    /// Restarts of an upgraded node with the old build.
    pub rollbacks: u64,
    /// Injected failures of database commits and snapshot installations. Each crashes the node.
    pub disk_errors: u64,
    /// Starts with a database that was deleted or replaced by an earlier one.
    pub databases_rolled_back: u64,
    /// Runs that began from a backup.
    pub restores: u64,
    /// Comparisons of digests in which a majority agreed. It is zero for a database without a
    /// digest.
    pub comparisons: u64,
    /// Runs from empty data directories, in which nodes are added, replaced, moved and copied.
    /// The other figures do not include them.
    pub life_cycles: u64,
    /// Steps that applied entries while requests waited for room. Some runs admit only one request
    /// at a time.
    pub steps_with_queue: u64,
    /// Writes that were rejected in the flood with which such a run ends.
    pub overload_rejections: u64,
    /// Calls of `on_timer`, counted once for all replicas.
    pub timers_fired: u64,
    /// The completed commands, by variant. A variant that never ran has the count zero.
    /// It is empty unless the command is an enum.
    pub commands: BTreeMap<String, u64>,
    /// The replies by variant, under names such as `Ok(None)` or `Err(Expired)`.
    pub replies: BTreeMap<String, u64>,
    pub(super) has_set_timer: bool,
    /// The faults, doubts and notes of the main runs.
    pub(super) campaigns: SimulationReport,
}

impl Report {
    /// Findings that do not change the verdict, such as a fault that was never injected. The printed
    /// report ends with them.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        self.campaigns.notes()
    }

    /// What the seeds together have not tested, if anything.
    pub(super) fn doubt(&self) -> Option<String> {
        if self.writes == 0 {
            return Some("no write was applied".to_owned());
        }
        if self.has_set_timer && self.timers_fired == 0 {
            let doubt = "`next_timer` returned a time, but `on_timer` never ran in any seed";
            return Some(doubt.to_owned());
        }

        // These campaigns name no fault and repeat no seed, so a doubt concerns their operations.
        let has_doubts = !self.campaigns.doubts().is_empty();
        has_doubts.then(|| "no read or no write has succeeded".to_owned())
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.seeds += other.seeds;
        self.operations += other.operations;
        self.writes += other.writes;
        self.snapshots_loaded += other.snapshots_loaded;
        self.membership_changes += other.membership_changes;
        self.upgrades += other.upgrades;
        self.rollbacks += other.rollbacks;
        self.disk_errors += other.disk_errors;
        self.databases_rolled_back += other.databases_rolled_back;
        self.restores += other.restores;
        self.comparisons += other.comparisons;
        self.life_cycles += other.life_cycles;
        self.steps_with_queue += other.steps_with_queue;
        self.overload_rejections += other.overload_rejections;
        self.timers_fired += other.timers_fired;
        self.has_set_timer |= other.has_set_timer;
        self.campaigns.merge(&other.campaigns);

        let tables = [(&mut self.commands, &other.commands), (&mut self.replies, &other.replies)];
        for (own, other) in tables {
            for (name, count) in other {
                *own.entry(name.clone()).or_default() += count;
            }
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, operations, writes, snapshots_loaded, membership_changes, .. } = self;
        write!(f, "no violation in {seeds} seeds: {operations} operations, {writes} commands, ")?;
        write!(f, "{snapshots_loaded} snapshots loaded, {membership_changes} membership changes")?;
        if self.upgrades > 0 {
            write!(f, ", {} upgrades, {} rollbacks", self.upgrades, self.rollbacks)?;
        }
        if self.disk_errors > 0 {
            write!(f, ", {} disk errors", self.disk_errors)?;
        }
        if self.databases_rolled_back > 0 {
            write!(f, ", {} databases rolled back", self.databases_rolled_back)?;
        }
        write!(f, ", {} restores, {} comparisons", self.restores, self.comparisons)?;
        if self.life_cycles > 0 {
            write!(f, ", {} life cycles", self.life_cycles)?;
        }
        if self.overload_rejections > 0 {
            write!(f, ", {} rejections under overload", self.overload_rejections)?;
        }
        if self.has_set_timer {
            write!(f, ", {} timers fired", self.timers_fired)?;
        }
        for (title, counts) in [("commands", &self.commands), ("replies", &self.replies)] {
            let counts: Vec<_> = counts.iter().map(|(name, n)| format!("{name} {n}")).collect();
            if !counts.is_empty() {
                write!(f, "; {title}: {}", counts.join(", "))?;
            }
        }
        write!(f, "; faults: {}", self.campaigns.faults)?;
        self.notes().iter().try_for_each(|note| write!(f, "; note: {note}"))
    }
}

/// A seed for which the service fails. `Debug` prints the same text as `Display`, so that `unwrap`
/// and `?` in a test are readable.
#[derive(Clone, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub struct Violation {
    /// The seed.
    pub seed: u64,
    /// The check that failed: the [guide](crate::docs::testing) lists them.
    pub rule: String,
    /// The cause and the evidence.
    pub detail: String,
    /// The faults and requests of the run, in order. Repetitions are folded.
    pub timeline: String,
    /// The state of each node at the end of the run. The printed violation ends with these lines.
    pub nodes: Vec<String>,
    pub(super) notes: Box<[String]>,
}

impl Violation {
    pub(super) fn new(seed: u64, rule: &str, detail: impl Into<String>) -> Self {
        Self {
            seed,
            rule: rule.to_owned(),
            detail: detail.into(),
            timeline: String::new(),
            nodes: Vec::new(),
            notes: Box::default(),
        }
    }

    pub(super) fn of(
        failure: simulator::Failure,
        difference: Option<String>,
        nodes: Vec<String>,
        notes: Vec<String>,
    ) -> Self {
        let simulator::Violation { rule, mut detail } = failure.violation;
        let difference = difference.filter(|_| rule == "divergence" || rule == "snapshot");
        for line in difference.iter().chain(&failure.operations) {
            detail += &format!("\n  {line}");
        }
        let timeline = evidence::fold(&failure.outcome.timeline);
        Self { seed: failure.seed, rule, detail, timeline, nodes, notes: notes.into() }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, rule, detail, nodes, .. } = self;
        write!(f, "seed {seed}: {rule}: {detail}")?;
        self.notes.iter().try_for_each(|note| write!(f, "\nnote: {note}"))?;
        if !nodes.is_empty() {
            write!(f, "\nthe nodes at the end:\n  {}", nodes.join("\n  "))?;
        }
        Ok(())
    }
}

impl fmt::Debug for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
