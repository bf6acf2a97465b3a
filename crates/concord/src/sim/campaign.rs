//! A campaign: many seeds of one scenario, on all cores. The number of cores does not change the results.

use std::fmt;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use concord_testbed::sim::{Faults, Scenario, Situations, Tally};
use consistency::write_json_lines;
use indicatif::{ProgressBar, ProgressState, ProgressStyle};
use rayon::prelude::*;
use serde::{Deserialize, Serialize};
use simulator::{Fault, FaultCounts, FaultSet, Tape, Violation};

use crate::exit::BadInput;

/// Seeds in which a swarm meets every fault.
const SEEDS_OF_A_SWARM: u64 = 40;

/// Seeds whose results are in memory at once.
const SEEDS_AT_ONCE: u64 = 4_096;

/// Failing and unknown seeds that are listed; the others are counted.
const LISTED_MAX: usize = 1_000;

/// The result of one seed.
struct Seed {
    seed: u64,
    events: u64,
    virtual_ns: u64,
    hash: u64,
    faults: FaultCounts,
    /// The faults its plan had on.
    planned: FaultSet,
    tally: Tally,
    situations: Situations,
    violation: Option<Violation>,
    unknown: Option<String>,
    given_up: Option<Vec<String>>,
}

/// The sums over all seeds.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Campaign {
    pub(crate) seeds: u64,
    pub(crate) tally: Tally,
    pub(crate) events: u64,
    pub(crate) virtual_ns: u64,
    pub(crate) elapsed: Duration,
    pub(crate) faults: FaultCounts,
    #[serde(with = "super::shard::as_text")]
    pub(crate) planned: FaultSet,
    /// What happened besides faults.
    pub(crate) situations: Situations,
    /// Of all seeds' hashes, in order. None: the seeds were run in parts.
    pub(crate) hash: Option<u64>,
    /// The same in any order: a sum of one number for each seed and its hash.
    pub(crate) sum: u64,
    /// By seed, rising; the first ones.
    pub(crate) violations: Vec<(u64, Violation)>,
    pub(crate) unknowns: Vec<(u64, String)>,
    /// How many more there were.
    pub(crate) violations_more: u64,
    pub(crate) unknowns_more: u64,
    /// Seeds with a history that the protocol's design admits and a stronger model does not.
    pub(crate) seeds_given_up: u64,
    /// The first of them, and its operations in words.
    pub(crate) given_up: Option<(u64, Vec<String>)>,
}

/// Runs every seed of the range.
pub(crate) fn run(scenario: &Scenario, seeds: Range<u64>) -> Result<Campaign, BadInput> {
    let start = Instant::now();
    let bar = progress_bar(scenario, seeds.end - seeds.start);
    let mut campaign = Campaign { hash: Some(0), ..Campaign::default() };
    let mut next = seeds.start;
    while next < seeds.end {
        let end = seeds.end.min(next.saturating_add(SEEDS_AT_ONCE));
        let results: Vec<Result<Seed, BadInput>> = (next..end)
            .into_par_iter()
            .map(|seed| {
                let result = one(scenario, seed);
                bar.inc(1);
                result
            })
            .collect();
        for result in results {
            campaign.add(result?);
        }
        next = end;
    }
    bar.finish_and_clear();
    campaign.elapsed = start.elapsed();
    Ok(campaign)
}

fn one(scenario: &Scenario, seed: u64) -> Result<Seed, BadInput> {
    let setup = scenario.setup(seed)?;
    let planned = setup.plan.enabled();
    let run = scenario.run(&setup, Tape::seeded(seed).unrecorded())?;
    Ok(Seed {
        seed,
        events: run.outcome.events,
        virtual_ns: run.outcome.virtual_ns,
        hash: run.outcome.hash,
        faults: run.outcome.faults,
        planned,
        tally: run.tally,
        situations: run.situations,
        violation: run.outcome.violation,
        unknown: run.outcome.unknown,
        given_up: run.given_up,
    })
}

impl Campaign {
    fn add(&mut self, seed: Seed) {
        self.seeds += 1;
        self.tally.add(&seed.tally);
        self.events += seed.events;
        self.virtual_ns = self.virtual_ns.saturating_add(seed.virtual_ns);
        self.faults.merge(&seed.faults);
        self.situations.merge(&seed.situations);
        seed.planned.iter().for_each(|fault| self.planned.insert(fault));
        // An odd multiplier makes the order of the seeds count.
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
        let planned = other.planned.iter();
        planned.for_each(|fault| self.planned.insert(fault));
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

    /// The faults that were on and never happened: the campaign did not test them. With swarm
    /// testing a fault is on in some seeds only, often weakly, so a few seeds say nothing.
    pub(crate) fn silent_faults(&self, scenario: &Scenario) -> Vec<Fault> {
        if scenario.faults == Faults::Swarm && self.seeds < SEEDS_OF_A_SWARM {
            return Vec::new();
        }
        self.faults.silent(self.planned)
    }

    /// The situations that never came about, although the campaign was large enough and had all faults and a majority that can change.
    pub(crate) fn missed_situations(&self, scenario: &Scenario) -> Vec<&'static str> {
        let system = scenario.protocol.entry();
        let is_due =
            self.seeds >= system.seeds && scenario.faults == Faults::Swarm && scenario.nodes >= 3;
        system
            .situations
            .iter()
            .copied()
            .filter(|it| is_due && !self.situations.contains(it))
            .collect()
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

/// Adds the seeds of another list, and keeps the first ones.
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
    std::fs::write(file, write_json_lines(&history))
        .map_err(|error| BadInput::at(file.display(), error))
}

/// A bar on standard error. It stays invisible where that is no terminal.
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
        // The bar is for people: a line that cannot be written is no error.
        let _ = write!(line, ", {rate:.0} a second, {left} s left");
    }
}
