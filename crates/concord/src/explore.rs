//! `concord explore`: every interleaving of a small cluster.

mod limits;
mod page;
mod report;
mod weaken;

use std::path::PathBuf;
use std::time::Duration;

use concord_testbed::explore::{Bounds, Found, Run, System};
use explorer::{Counts, ExploreError};
use indicatif::ProgressBar;

use crate::exit::{BadInput, Ending};
use crate::say::log;
use limits::{Limits, Watch};
use page::Page;
use report::{Report, ending_of, print};

/// Visits every state of small clusters, and prints the shortest run that violates an invariant.
///
/// The simulator draws long runs from seeds. This command tries every order in which messages, requests, timers and
/// crashes can follow each other, for a few of them. An invariant that holds here has no exception within these bounds.
///
/// Without bounds, each protocol is explored in several small runs. With bounds, there is one run.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  concord explore                            every protocol, in seconds
  concord explore --protocol raft --wakes 1 --crashes 2
  concord explore --protocol paxos --crashes 1 --disks fast --seconds 60
  concord explore --weaken                   which run notices which fault
  concord explore --weaken votes-twice-in-a-term --report run.html

Each further message, timer or fault multiplies the number of states: begin
small.

Exit codes: 0 every state was visited and all invariants hold, 1 one is
violated, 2 bad usage, 3 the search ended before it had seen every state.")]
pub(crate) struct Explore {
    /// The protocol, or `all`.
    #[arg(long, value_name = "NAME", default_value = "all", value_parser = named)]
    protocol: Chosen,
    #[command(flatten)]
    asked: Asked,
    #[command(flatten)]
    limits: Limits,
    /// Switch one guard of a protocol off, and print the violation that it prevents. Without a name: a table of all guards
    /// and of the runs that notice their absence.
    #[arg(long, value_name = "NAME", num_args = 0..=1)]
    weaken: Option<Option<String>>,
    /// Write a page with one run to step through, and what else could have happened at each step: the run that violates
    /// an invariant, or else the longest one of the first cluster.
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Print one JSON object a protocol, or a guard.
    #[arg(long)]
    json: bool,
}

/// One protocol, or all.
#[derive(Clone, Copy, Debug)]
struct Chosen(Option<System>);

fn named(name: &str) -> Result<Chosen, String> {
    if name == "all" {
        return Ok(Chosen(None));
    }
    let known = System::ALL.iter().find(|system| system.name() == name);
    known.map(|system| Chosen(Some(*system))).ok_or_else(|| {
        let names = System::ALL.map(System::name).join(", ");
        format!("there are {names} and all")
    })
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, clap::ValueEnum)]
enum Disks {
    /// Records are durable at once.
    Fast,
    /// Records are durable at any later time, and a crash can lose them.
    Slow,
}

/// The size of the cluster, and the faults on one way.
#[derive(clap::Args, Clone, Copy, Debug)]
struct Asked {
    /// How many nodes the cluster has. Default: 3.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=5))]
    nodes: Option<u32>,
    /// How many timers run out on a way. Default: 2 for raft, 0 for the others.
    #[arg(long, value_name = "K")]
    wakes: Option<u8>,
    /// How often much time passes at a node before its next step. Default: 0.
    #[arg(long, value_name = "K")]
    pauses: Option<u8>,
    /// How many messages are lost on a way. Default: 0.
    #[arg(long, value_name = "K")]
    losses: Option<u8>,
    /// How many messages arrive twice. Default: 0.
    #[arg(long, value_name = "K")]
    repeats: Option<u8>,
    /// How many nodes crash and recover on a way. Default: 0.
    #[arg(long, value_name = "K")]
    crashes: Option<u8>,
    /// How soon records are durable. Default: slow if nodes crash.
    #[arg(long, value_enum, value_name = "SPEED")]
    disks: Option<Disks>,
}

impl Asked {
    /// Whether any bound is given.
    fn is_given(&self) -> bool {
        let Self { nodes, wakes, pauses, losses, repeats, crashes, disks } = self;
        let counts = [wakes, pauses, losses, repeats, crashes];
        nodes.is_some() || disks.is_some() || counts.into_iter().any(Option::is_some)
    }

    /// The run with these bounds; `None` if none is given.
    fn run(&self, system: System) -> Option<Run> {
        if !self.is_given() {
            return None;
        }
        let Self { nodes, wakes, pauses, losses, repeats, crashes, disks } = *self;
        let usual = system.usual();
        let crashes = crashes.unwrap_or_default();
        let bounds = Bounds {
            nodes: nodes.unwrap_or(usual.bounds.nodes),
            wakes: wakes.unwrap_or(usual.bounds.wakes),
            pauses: pauses.unwrap_or_default(),
            losses: losses.unwrap_or_default(),
            repeats: repeats.unwrap_or_default(),
            crashes,
            crashing: None,
            has_slow_disks: disks.map_or(crashes > 0, |disks| disks == Disks::Slow),
        };
        let requests = if bounds.nodes == 1 { system.alone() } else { usual.requests };
        Some(Run { requests, bounds, ..usual })
    }

    /// Why the protocol cannot be checked within these bounds.
    fn rules_out(&self, system: System) -> Option<&'static str> {
        let has = |count: Option<u8>| count.is_some_and(|count| count > 0);
        (system == System::Snapshot && (has(self.losses) || has(self.crashes)))
            .then_some("its banks keep no money in a crash, and its channels must not lose any")
    }

    /// The options that change nothing for this protocol.
    fn idle(&self, system: System) -> Vec<&'static str> {
        let has = |count: Option<u8>| count.is_some_and(|count| count > 0);
        let is_ordered = matches!(system, System::Raft | System::Snapshot);
        let idle = [
            (is_ordered && has(self.repeats))
                .then_some("--repeats changes nothing: its links repeat no message"),
            (!is_ordered && has(self.losses))
                .then_some("--losses changes nothing: any message can be late for ever"),
            (self.disks == Some(Disks::Fast) && !has(self.crashes))
                .then_some("--disks changes nothing without --crashes"),
        ];
        idle.into_iter().flatten().collect()
    }
}

impl Explore {
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        let mut page = self.report.as_deref().map(Page::prepare).transpose()?;
        let mut watch = Watch::new(self.limits)?;
        if let Some(name) = &self.weaken {
            return weaken::run(self, name.as_deref(), page, &mut watch);
        }
        let mut worst = Ending::Holds;
        for system in self.systems()? {
            let runs = self.runs(system);
            let mut report = Report::new(system);
            for run in &runs {
                if watch.reason.is_some() {
                    log!("{}: a run of {} was left out", system.name(), run.requests);
                    worst = worst.max(Ending::Unknown);
                    continue;
                }
                let found = self.explore(system, run, &mut watch)?;
                worst = worst.max(ending_of(&found));
                if !self.json {
                    print(&mut report, run, &found);
                }
                if let Some(page) = &mut page {
                    page.offer(system, run, &found);
                }
                report.add(*run, found);
            }
            if self.json && !report.is_empty() {
                report.print_json();
            }
        }
        page.map_or(Ok(()), Page::write)?;
        Ok(worst)
    }

    /// The protocols that can be checked within these bounds.
    fn systems(&self) -> Result<Vec<System>, BadInput> {
        if let Some(system) = self.protocol.0
            && let Some(reason) = self.asked.rules_out(system)
        {
            return Err(BadInput::at(system.name(), reason));
        }
        let mut systems = self.protocol.0.map_or(System::ALL.to_vec(), |one| vec![one]);
        systems.retain(|system| {
            let reason = self.asked.rules_out(*system);
            if let Some(reason) = reason {
                log!("{} is left out: {reason}", system.name());
            }
            reason.is_none()
        });
        for system in &systems {
            for option in self.asked.idle(*system) {
                log!("{}: {option}", system.name());
            }
        }
        Ok(systems)
    }

    fn runs(&self, system: System) -> Vec<Run> {
        self.asked.run(system).map_or_else(|| system.runs().to_vec(), |run| vec![run])
    }

    /// Shows the number of states on a terminal while the search runs.
    fn explore(&self, system: System, run: &Run, watch: &mut Watch) -> Result<Found, BadInput> {
        let bar = ProgressBar::new_spinner();
        bar.enable_steady_tick(Duration::from_millis(100));
        let found = system.explore(run, self.limits.states_max, &mut |counts| {
            let Counts { states, depth, .. } = counts;
            bar.set_message(format!("{}: {states} states, depth {depth}", system.name()));
            watch.goes_on()
        });
        bar.finish_and_clear();
        let mut found = found.map_err(|error: ExploreError| BadInput::at(system.name(), error))?;
        found.explain(watch.reason.as_deref());
        Ok(found)
    }
}
