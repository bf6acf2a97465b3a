//! Simulation campaigns for an in-memory lease service and an on-disk service that keeps sums. Half
//! of the seeds include an upgrade.
//!
//! Also needs the crate `simulator-lifecycle` of this repository.

#[path = "../../tests/behaviour/journal.rs"]
mod journal;

use std::collections::BTreeMap;
use std::error::Error;
use std::ops::Range;
use std::time::Duration;

use journal::{CORRECT, Journal};
use serde::{Deserialize, Serialize};
use service::{Context, OnDisk, Random, Report, Service, Simulated, Simulation, Violation};
use simulator_lifecycle::Enumeration;

/// Blocks of this many seeds alternate between runs with and without an upgrade.
const BLOCK_SEEDS: u64 = 125;

#[derive(Clone, Copy)]
pub(crate) enum State {
    InMemory,
    OnDisk,
}

/// Parameters that are fixed for all seeds.
#[derive(Clone, Copy, Default)]
pub(crate) struct Options {
    pub(crate) nodes: Option<u32>,
    pub(crate) clients: Option<u32>,
    pub(crate) seconds: Option<u32>,
}

impl Options {
    fn simulation<S: Simulated>(self) -> Simulation<S> {
        let mut simulation = Simulation::new();
        if let Some(nodes) = self.nodes {
            simulation = simulation.nodes(nodes);
        }
        if let Some(clients) = self.clients {
            simulation = simulation.clients(clients);
        }
        if let Some(seconds) = self.seconds {
            simulation = simulation.duration(Duration::from_secs(seconds.into()));
        }
        simulation
    }
}

/// Returns a report for each block of seeds.
pub(crate) fn run(
    state: State,
    options: Options,
    seeds: Range<u64>,
) -> Result<Vec<Report>, Violation> {
    let mut reports = Vec::new();
    let mut first = seeds.start;
    while first < seeds.end {
        let block = first / BLOCK_SEEDS;
        let end = seeds.end.min((block + 1).saturating_mul(BLOCK_SEEDS));
        reports.push(run_block(state, options, block.is_multiple_of(2), first..end)?);
        first = end;
    }
    Ok(reports)
}

/// The required situation that a campaign of at least one block of seeds has not reached.
pub(crate) fn missing_situation(reports: &[Report]) -> Option<&'static str> {
    let total = |count: fn(&Report) -> u64| reports.iter().map(count).sum::<u64>();
    let situations = [
        ("a request that waits for room", total(|report| report.steps_with_queue)),
        ("a rejection under overload", total(|report| report.overload_rejections)),
    ];
    let missing = situations.into_iter().find(|(_, count)| *count == 0);
    missing.filter(|_| total(|report| report.seeds) >= BLOCK_SEEDS).map(|(name, _)| name)
}

fn run_block(
    state: State,
    options: Options,
    upgrades: bool,
    seeds: Range<u64>,
) -> Result<Report, Violation> {
    match state {
        State::InMemory => {
            let plain = options.simulation::<Leases>();
            let simulation = if upgrades { plain.upgrade_from::<OldLeases>() } else { plain };
            simulation.run_with_replies(seeds, lease_command)
        }
        State::OnDisk => {
            let plain = options.simulation::<OnDisk<Journal<CORRECT, 2>>>();
            let simulation = if upgrades { plain.upgrade_from::<Journal>() } else { plain };
            simulation.run(seeds, sum_command)
        }
    }
}

/// Runs the short operator action sequences that `selection` specifies.
pub(crate) fn enumerate(state: State, selection: &str) -> Result<Enumeration, Box<dyn Error>> {
    let rerun = |state| format!("cargo run -p service --example campaign -- {state}");
    match state {
        State::InMemory => Simulation::<Leases>::enumerate(selection, &rerun("memory"), |random| {
            lease_command(random, &[])
        }),
        State::OnDisk => {
            Simulation::<OnDisk<Journal>>::enumerate(selection, &rerun("disk"), sum_command)
        }
    }
}

fn sum_command(random: &mut Random<'_>) -> (u64, u64) {
    (random.below(12), 1 + random.below(9))
}

#[derive(Deserialize, Serialize)]
enum Command {
    Acquire(Duration),
    Release(u64),
}

fn lease_command(random: &mut Random<'_>, replies: &[(Command, Option<Lease>)]) -> Command {
    let tokens: Vec<u64> = replies.iter().filter_map(|it| Some(it.1.as_ref()?.token)).collect();
    if tokens.is_empty() || random.below(2) == 0 {
        Command::Acquire(Duration::from_millis(random.pick(&[200, 30_000])))
    } else {
        Command::Release(random.pick(&tokens))
    }
}

/// Version 1: the expiry of each lease, by its token.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct OldLeases(BTreeMap<u64, Duration>);

#[derive(Deserialize, Serialize)]
struct OldLease {
    token: u64,
}

impl Service for OldLeases {
    type Command = Command;
    type Reply = Option<OldLease>;

    fn apply(&mut self, command: Command, context: Context) -> Option<OldLease> {
        match command {
            Command::Acquire(duration) => {
                self.0.insert(context.index, context.time + duration);
                Some(OldLease { token: context.index })
            }
            Command::Release(token) => self.0.remove(&token).map(|_| OldLease { token }),
        }
    }

    fn next_timer(&self) -> Option<Duration> {
        self.0.values().min().copied()
    }

    fn on_timer(&mut self, context: Context) {
        self.0.retain(|_, expiry| *expiry > context.time);
    }
}

/// Version 2, whose replies have another field.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Leases(OldLeases);

#[derive(Debug, Deserialize, PartialEq, Serialize)]
struct Lease {
    token: u64,
    log_time_of_the_command_that_returned_it: Option<Duration>,
}

impl Service for Leases {
    const VERSION: u32 = 2;
    type Command = Command;
    type Reply = Option<Lease>;

    fn apply(&mut self, command: Command, context: Context) -> Option<Lease> {
        let OldLease { token } = self.0.apply(command, context)?;
        let time = (context.version >= 2).then_some(context.time);
        Some(Lease { token, log_time_of_the_command_that_returned_it: time })
    }

    fn next_timer(&self) -> Option<Duration> {
        self.0.next_timer()
    }

    fn on_timer(&mut self, context: Context) {
        self.0.on_timer(context);
    }
}
