//! Simulation campaigns: many seeds of one scenario, in parallel. Results do not depend on the
//! number of cores.

use std::fmt;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use concord_campaigns::sim::{Faults, Scenario, Situations, Tally};
use consistency::history::write_json_lines;
use indicatif::{ProgressBar, ProgressState, ProgressStyle};
use rayon::prelude::*;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use simulator::{Fault, FaultCounts, Tape, Violation};

use crate::exit::BadInput;
use crate::report_file;

/// The number of seeds whose results are held in memory at a time.
const BATCH_SIZE: u64 = 4_096;

/// The batch size of a campaign that stops at its first violation.
const EARLY_STOP_BATCH_SIZE: u64 = 32;

/// The maximum number of failing or unknown seeds that are listed. The rest are counted.
const LISTED_MAX: usize = 1_000;

/// The result of one seed.
struct SeedResult {
    seed: u64,
    events: u64,
    virtual_ns: u64,
    hash: u64,
    faults: FaultCounts,
    tally: Tally,
    situations: Situations,
    violation: Option<Violation>,
    unknown: Option<String>,
    given_up: Option<Vec<String>>,
}

/// The totals over all seeds.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Campaign {
    pub(crate) seeds: u64,
    pub(crate) tally: Tally,
    pub(crate) events: u64,
    pub(crate) virtual_ns: u64,
    pub(crate) elapsed: Duration,
    pub(crate) faults: FaultCounts,
    /// Only shards of earlier releases have this field.
    #[serde(default, skip_serializing)]
    planned: IgnoredAny,
    /// Coverage counters.
    pub(crate) situations: Situations,
    /// The hash of all trace hashes, in order. `None` for merged shards.
    pub(crate) hash: Option<u64>,
    /// An order-independent hash of all seeds and their trace hashes.
    pub(crate) sum: u64,
    /// The first failing seeds, in ascending order.
    pub(crate) violations: Vec<(u64, Violation)>,
    pub(crate) unknowns: Vec<(u64, String)>,
    /// The number of failing seeds that are not listed.
    pub(crate) violations_more: u64,
    pub(crate) unknowns_more: u64,
    /// The number of seeds whose history violates a consistency model that the protocol
    /// deliberately does not provide.
    pub(crate) seeds_given_up: u64,
    /// The first such seed, with the operations that show it.
    pub(crate) given_up: Option<(u64, Vec<String>)>,
}

/// Runs every seed of the range.
pub(crate) fn run(scenario: &Scenario, seeds: Range<u64>) -> Result<Campaign, BadInput> {
    run_seeds(scenario, seeds, false)
}

/// Runs the seeds up to and including the first one with a violation.
pub(crate) fn run_until_violation(
    scenario: &Scenario,
    seeds: Range<u64>,
) -> Result<Campaign, BadInput> {
    run_seeds(scenario, seeds, true)
}

fn run_seeds(scenario: &Scenario, seeds: Range<u64>, stops: bool) -> Result<Campaign, BadInput> {
    let is_over = |campaign: &Campaign| stops && !campaign.violations.is_empty();
    let batch_size = if stops { EARLY_STOP_BATCH_SIZE } else { BATCH_SIZE };

    let start = Instant::now();
    let bar = progress_bar(scenario, seeds.end - seeds.start);
    let mut campaign = Campaign { hash: Some(0), ..Campaign::default() };
    let mut next = seeds.start;
    while next < seeds.end && !is_over(&campaign) {
        let end = seeds.end.min(next.saturating_add(batch_size));
        let results: Vec<Result<SeedResult, BadInput>> = (next..end)
            .into_par_iter()
            .map(|seed| {
                let result = run_seed(scenario, seed);
                bar.inc(1);
                result
            })
            .collect();
        for result in results {
            if !is_over(&campaign) {
                campaign.add(result?);
            }
        }
        next = end;
    }
    bar.finish_and_clear();
    campaign.elapsed = start.elapsed();
    Ok(campaign)
}

fn run_seed(scenario: &Scenario, seed: u64) -> Result<SeedResult, BadInput> {
    let setup = scenario.setup(seed)?;
    let run = scenario.run(&setup, Tape::seeded(seed).unrecorded())?;
    Ok(SeedResult {
        seed,
        events: run.outcome.events,
        virtual_ns: run.outcome.virtual_ns,
        hash: run.outcome.hash,
        faults: run.outcome.faults,
        tally: run.tally,
        situations: run.situations,
        violation: run.outcome.violation,
        unknown: run.outcome.unknown,
        given_up: run.given_up,
    })
}

impl Campaign {
    fn add(&mut self, seed: SeedResult) {
        self.seeds += 1;
        self.tally.add(&seed.tally);
        self.events += seed.events;
        self.virtual_ns = self.virtual_ns.saturating_add(seed.virtual_ns);
        self.faults.merge(&seed.faults);
        self.situations.merge(&seed.situations);

        // Multiplying by an odd constant makes the hash depend on the order of the seeds.
        const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
        self.hash = self.hash.map(|hash| (hash ^ seed.hash).wrapping_mul(ODD));
        let mixed = (seed.hash ^ seed.seed.wrapping_mul(ODD)).wrapping_mul(ODD);
        self.sum = self.sum.wrapping_add(mixed ^ (mixed >> 32));

        if let Some(operations) = seed.given_up {
            self.seeds_given_up += 1;
            self.given_up.get_or_insert((seed.seed, operations));
        }
        if let Some(violation) = seed.violation {
            push(&mut self.violations, &mut self.violations_more, (seed.seed, violation));
        } else if let Some(reason) = seed.unknown {
            push(&mut self.unknowns, &mut self.unknowns_more, (seed.seed, reason));
        }
    }

    /// Adds a campaign over other seeds of the same scenario.
    pub(crate) fn merge(&mut self, other: Self) {
        self.seeds += other.seeds;
        self.tally.add(&other.tally);
        self.events += other.events;
        self.virtual_ns = self.virtual_ns.saturating_add(other.virtual_ns);
        self.elapsed = self.elapsed.saturating_add(other.elapsed);
        self.faults.merge(&other.faults);
        self.situations.merge(&other.situations);

        self.hash = None;
        self.sum = self.sum.wrapping_add(other.sum);
        self.violations_more += other.violations_more;
        self.unknowns_more += other.unknowns_more;
        join(&mut self.violations, &mut self.violations_more, other.violations);
        join(&mut self.unknowns, &mut self.unknowns_more, other.unknowns);

        self.seeds_given_up += other.seeds_given_up;
        let first = self.given_up.take().into_iter().chain(other.given_up);
        self.given_up = first.min_by_key(|&(seed, _)| seed);
    }

    /// The faults that were named but never injected.
    pub(crate) fn silent_faults(&self, scenario: &Scenario) -> Vec<Fault> {
        scenario.faults.set().named().filter(|&fault| self.faults.get(fault) == 0).collect()
    }

    /// The required coverage counters (*situations*) that stayed at zero. Applies only to a
    /// full-size campaign with all faults, at least three nodes, and, except for `redis`, at least
    /// the default load.
    pub(crate) fn missed_situations(&self, scenario: &Scenario) -> Vec<&'static str> {
        let system = scenario.protocol.entry();
        let has_default_load =
            scenario.clients >= super::CLIENTS && scenario.operations >= super::OPERATIONS;
        let is_required = self.seeds >= system.seeds
            && scenario.faults == Faults::all()
            && scenario.nodes >= 3
            && (has_default_load || scenario.protocol == super::Protocol::Redis);
        scenario.situations().filter(|it| is_required && !self.situations.contains(it)).collect()
    }
}

/// Lists a seed, or counts it if the list is full.
fn push<T>(list: &mut Vec<(u64, T)>, more: &mut u64, seed: (u64, T)) {
    if list.len() < LISTED_MAX {
        list.push(seed);
    } else {
        *more += 1;
    }
}

/// Merges another list into `list`, and keeps the lowest seeds.
fn join<T>(list: &mut Vec<(u64, T)>, more: &mut u64, other: Vec<(u64, T)>) {
    list.extend(other);
    list.sort_by_key(|&(seed, _)| seed);
    *more += list.len().saturating_sub(LISTED_MAX) as u64;
    list.truncate(LISTED_MAX);
}

/// Runs one seed again and writes the history of its clients.
pub(crate) fn write_history(scenario: &Scenario, seed: u64, file: &Path) -> Result<(), BadInput> {
    let run = scenario.run(&scenario.setup(seed)?, Tape::seeded(seed).unrecorded())?;
    let Some(write) = run.history else {
        let message = format!("a run of {} has no such history", scenario.protocol.name());
        return Err(BadInput::at("--history", message));
    };
    let history = write().map_err(|error| BadInput::at(file.display(), error))?;
    report_file::replace(file, write_json_lines(&history).as_bytes())
}

/// A progress bar on standard error, shown only on a terminal.
fn progress_bar(scenario: &Scenario, seeds: u64) -> ProgressBar {
    let bar = ProgressBar::new(seeds);
    let template = "{prefix} {wide_bar} {pos}/{len} seeds{pace}";
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.with_key("pace", write_pace));
    }
    bar.set_prefix(scenario.protocol.name());
    bar.tick();
    bar
}

/// Writes the rate and the time left, once a seed is done.
fn write_pace(state: &ProgressState, line: &mut dyn fmt::Write) {
    if state.pos() > 0 {
        let (rate, left) = (state.per_sec(), state.eta().as_secs());
        // A failure to draw the progress bar is not an error.
        let _ = write!(line, ", {rate:.0} a second, {left} s left");
    }
}
