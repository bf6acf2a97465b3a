//! `concord explore`: model checking of small clusters.

mod bounds;
mod limits;
mod page;
mod report;
mod search;
mod weaken;

use std::path::PathBuf;

use concord_models::explore::System;

use crate::exit::{BadInput, Ending};
use crate::say::log;
use bounds::BoundFlags;
use limits::{Limits, Watchdog};
use page::Page;
use report::{Report, ending_of, print};
use search::Search;

/// Model-checks small clusters, and prints the shortest counterexample.
///
/// Where `concord sim` samples long random runs, this command explores every interleaving of a few
/// messages, requests, timeouts and crashes. An invariant that holds has no counterexample within
/// these bounds.
///
/// By default, each protocol is checked in several small configurations. Any bound selects a single
/// configuration.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  concord explore                            every protocol, in seconds
  concord explore --protocol raft --timeouts 1 --crashes 2
  concord explore --protocol paxos --crashes 1 --disks fast --seconds 60
  concord explore --weaken                   which injected bugs are detected
  concord explore --weaken votes-twice-in-a-term --report run.html

Each further message, timeout or fault multiplies the number of states, so start
with small bounds.

Exit codes: 0 the search was exhaustive and all invariants hold, 1 a violation,
2 bad usage, 3 the search was incomplete.")]
pub(crate) struct Explore {
    /// The protocol, or `all`.
    #[arg(long, value_name = "NAME", default_value = "all", value_parser = parse_protocol)]
    protocol: Selection,
    #[command(flatten)]
    bounds: BoundFlags,
    #[command(flatten)]
    limits: Limits,
    /// Inject a bug by disabling one safety check, and print the resulting violation. Without a
    /// name, list all bugs and the configurations that detect them.
    #[arg(long, value_name = "NAME", num_args = 0..=1)]
    weaken: Option<Option<String>>,
    /// Write an HTML report that steps through one trace and shows the alternatives at each step:
    /// the counterexample, or else the longest trace of the first configuration.
    #[arg(long, value_name = "FILE.html")]
    report: Option<PathBuf>,
    /// Print one JSON object per protocol or injected bug.
    #[arg(long)]
    json: bool,
}

/// One protocol, or all.
#[derive(Clone, Copy, Debug)]
struct Selection(Option<System>);

fn parse_protocol(name: &str) -> Result<Selection, String> {
    if name == "all" {
        return Ok(Selection(None));
    }
    let known = System::ALL.iter().find(|system| system.name() == name);
    known.map(|system| Selection(Some(*system))).ok_or_else(|| {
        let names = System::ALL.map(System::name).join(", ");
        format!("expected {names} or all")
    })
}

impl Explore {
    pub(crate) fn run(&self) -> Result<Ending, BadInput> {
        let mut page = self.report.as_deref().map(Page::prepare).transpose()?;
        let mut watchdog = Watchdog::new(self.limits)?;
        let search = Search {
            protocol: self.protocol.0,
            bounds: self.bounds,
            states_max: self.limits.states_max,
            json: self.json,
        };
        if let Some(name) = &self.weaken {
            return weaken::run(&search, name.as_deref(), page, &mut watchdog);
        }

        let mut worst = Ending::Holds;
        for system in search.systems()? {
            let runs = search.runs(system);
            let mut report = Report::new(system);
            for run in &runs {
                if watchdog.reason.is_some() {
                    log!("{}: a run of {} was left out", system.name(), run.requests);
                    worst = worst.max(Ending::Unknown);
                    continue;
                }

                let found = search.explore(system, run, &mut watchdog)?;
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
