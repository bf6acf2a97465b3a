//! `concord explore`: every interleaving of a small cluster.

mod bounds;
mod limits;
mod page;
mod report;
mod search;
mod weaken;

use std::path::PathBuf;

use concord_testbed::explore::System;

use crate::exit::{BadInput, Ending};
use crate::say::log;
use bounds::Asked;
use limits::{Limits, Watch};
use page::Page;
use report::{Report, ending_of, print};
use search::Search;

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

impl Explore {
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        let mut page = self.report.as_deref().map(Page::prepare).transpose()?;
        let mut watch = Watch::new(self.limits)?;
        let search = Search {
            protocol: self.protocol.0,
            asked: self.asked,
            states_max: self.limits.states_max,
            json: self.json,
        };
        if let Some(name) = &self.weaken {
            return weaken::run(&search, name.as_deref(), page, &mut watch);
        }
        let mut worst = Ending::Holds;
        for system in search.systems()? {
            let runs = search.runs(system);
            let mut report = Report::new(system);
            for run in &runs {
                if watch.reason.is_some() {
                    log!("{}: a run of {} was left out", system.name(), run.requests);
                    worst = worst.max(Ending::Unknown);
                    continue;
                }
                let found = search.explore(system, run, &mut watch)?;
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
}
