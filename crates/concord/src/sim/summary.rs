//! Summary output of `concord sim`: the setup, a row for each protocol, and the verdict.
//!
//! Without `--verbose`, a default campaign that holds fits a terminal of 80 by 24 characters.

use concord_campaigns::sim::{Faults, Protocol, Scenario};
use concord_models::explore::{hanging, weaknesses, wrap};

use super::report::{Report, print_verbose_header};
use crate::exit::Ending;
use crate::say::say;
use crate::terminal::{Tone, paint};

const WIDTH_MAX: usize = 80;

/// The bug that the closing line suggests.
const SUGGESTED_BUG: &str = "votes-twice-in-a-term";

/// Follows a suggested command, for a reader who has not installed the program.
const CLONE_HINT: &str = "In a clone, `concord` is `cargo run --`.";

/// The table of results, with a row for each protocol.
#[derive(Clone, Copy)]
pub(crate) struct Table {
    is_verbose: bool,
}

impl Table {
    pub(crate) const fn new(is_verbose: bool) -> Self {
        Self { is_verbose }
    }

    pub(crate) fn print_header(self) {
        match self.is_verbose {
            true => print_verbose_header(),
            false => print_columns("protocol", "runs", "checked property", "verdict"),
        }
    }

    pub(crate) fn print_row(self, report: &Report) {
        if self.is_verbose {
            return report.print_verbose_row();
        }
        let protocol = report.scenario().protocol;
        let runs = report.seeds().to_string();
        print_columns(protocol.name(), &runs, protocol.property(), &report.verdict());
    }

    /// Prints what follows the table for one protocol.
    pub(crate) fn print_details(self, report: &Report) {
        if self.is_verbose {
            report.print_counters();
        }
        report.print_findings(self.is_verbose);
    }
}

fn print_columns(protocol: &str, runs: &str, property: &str, verdict: &str) {
    say!("{protocol:<11} {runs:>7}  {property:<48}  {verdict}");
}

/// Prints what is about to be run. `scenario` belongs to the first protocol.
pub(super) fn print_opening(protocols: &[Protocol], scenario: &Scenario, faults: &Faults) {
    let subject = match protocols {
        [protocol] => protocol.name().to_owned(),
        _ => format!("{} protocols", protocols.len()),
    };
    let faults = if *faults == Faults::all() {
        "crashes, partitions and other faults".to_owned()
    } else if faults.set().is_empty() {
        "no faults".to_owned()
    } else if faults.is_swarm() {
        format!("random subsets of the faults {faults}")
    } else {
        format!("the faults {}", faults.set())
    };
    say!("Simulating {subject} on {}, with {faults}.", counted(scenario.nodes.into(), "node"));

    if let Some((_, bug)) = scenario.weaken.as_deref().and_then(weaknesses::find) {
        for line in wrap(&format!("Disabled safety check: {}.", bug.check), WIDTH_MAX) {
            say!("{line}");
        }
    }
    say!("");
}

/// Prints the verdict of all campaigns, and a command to try next.
pub(super) fn print_closing(reports: &[Report]) {
    let runs = counted(reports.iter().map(Report::seeds).sum(), "run");
    let with = |ending| {
        let reports = reports.iter().filter(|report| report.ending() == ending);
        reports.map(|report| report.scenario().protocol.name()).collect::<Vec<_>>().join(", ")
    };
    let (violated, unknown) = (with(Ending::Violated), with(Ending::Unknown));

    if !violated.is_empty() {
        say!("\n{}", paint(Tone::Bad, &format!("{runs}, a violation in {violated}.")));
        if let Some(file) = reports.iter().find_map(Report::replay_file) {
            say!("Step through it: concord replay {} --report run.html", file.display());
            say!("{CLONE_HINT}");
        }
    } else if !unknown.is_empty() {
        let verdict = format!("{runs}, no violation, but no verdict for {unknown}.");
        say!("\n{}", paint(Tone::Doubtful, &verdict));
    } else {
        say!("\n{}", paint(Tone::Good, &format!("{runs}, no violation.")));
        match reports.iter().find_map(|report| report.scenario().weaken.as_ref()) {
            Some(name) => {
                say!("Try more --seeds, other --nodes, or: concord explore --weaken {name}");
                if let Some(reason) = weaknesses::find(name).and_then(|(_, it)| it.unnoticed) {
                    say!("{}", hanging(&format!("This bug {reason}."), 0));
                }
            }
            None => say!("Watch it find a bug: concord sim --weaken {SUGGESTED_BUG}"),
        }
        say!("{CLONE_HINT}");
    }
}

fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
