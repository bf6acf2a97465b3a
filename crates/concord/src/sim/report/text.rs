//! Text output of a simulation campaign: the verbose table, the counters and the findings.

use concord_campaigns::sim::hash_text;
use concord_models::explore::hanging;

use super::Report;
use super::replay::ReplayFile;
use crate::exit::Ending;
use crate::say::say;
use crate::terminal::{Tone, paint};

impl Report {
    /// The verdict as a coloured word.
    pub(in crate::sim) fn verdict(&self) -> String {
        match self.ending() {
            Ending::Holds => paint(Tone::Good, "holds"),
            Ending::Unknown => paint(Tone::Doubtful, "unknown"),
            Ending::Violated => paint(Tone::Bad, "violated"),
        }
    }

    /// Prints the row of the verbose table; see [`print_verbose_header`].
    pub(in crate::sim) fn print_verbose_row(&self) {
        let campaign = &self.campaign;

        // A long name borrows width from the next column, so that the table fits 80 columns.
        let name = self.scenario.protocol.name();
        let nodes_width = 13_usize.saturating_sub(name.len());
        say!(
            "{name} {:>nodes_width$} {:>5} {:>7} {:>6} {:>7} {:>8} {:>8} {:>8}  {}",
            self.scenario.nodes,
            campaign.seeds,
            campaign.tally.ok,
            campaign.tally.failed,
            campaign.tally.unknown,
            campaign.events,
            self.events_per_second(),
            format!("{:.0} s", self.virtual_seconds()),
            self.verdict(),
        );
    }

    /// Prints the faults injected, the coverage counters and the hash.
    pub(in crate::sim) fn print_counters(&self) {
        let campaign = &self.campaign;
        let name = self.scenario.protocol.name();
        say!("\n{name}: faults injected");
        self.print_faults();
        self.print_coverage();

        let hash = match campaign.hash {
            Some(hash) => format!("{name}: trace hash {}", hash_text(hash)),
            None => format!("{name}: hash of all seeds {}", hash_text(campaign.sum)),
        };
        say!("{}", paint(Tone::Quiet, &hash));
    }

    /// Prints everything that went wrong, or that the campaign has not tested.
    pub(in crate::sim) fn print_findings(&self, is_verbose: bool) {
        let campaign = &self.campaign;
        let name = self.scenario.protocol.name();
        self.print_gaps(is_verbose);
        self.print_given_up();

        if !campaign.violations.is_empty() || !campaign.unknowns.is_empty() {
            say!("\n{name}:");
        }
        let violations = campaign.violations.iter();
        let violations = violations.map(|(seed, violation)| (seed, violation.to_string()));
        print_seeds(Tone::Bad, "violated", violations, campaign.violations_more);
        let unknowns = campaign.unknowns.iter();
        let unknowns = unknowns.map(|(seed, reason)| (seed, reason.clone()));
        print_seeds(Tone::Doubtful, "unknown", unknowns, campaign.unknowns_more);

        if let Some(ReplayFile { path, artefact }) = &self.replay {
            say!("\nMinimized seed {}: {}", artefact.seed, artefact.shrinking());
            say!("{}", hanging(&format!("That run violates {}", artefact.violation), 2));
            artefact.states.iter().for_each(|line| say!("  {line}"));
            say!("Run it again: concord replay {}", path.display());
        }
    }

    fn print_faults(&self) {
        let counts = self.campaign.faults.iter();
        let faults = Vec::from_iter(counts.map(|(fault, count)| format!("{fault} {count}")));
        if faults.is_empty() {
            say!("  none");
        }
        for row in faults.chunks(5) {
            say!("  {}", row.join(", "));
        }
    }

    /// Prints the coverage counters, wrapped after commas.
    fn print_coverage(&self) {
        const LABEL: &str = "  coverage:";
        const WIDTH: usize = 120;

        if self.campaign.situations.is_empty() {
            return;
        }

        let text = self.campaign.situations.to_string();
        let mut line = LABEL.to_owned();
        for situation in text.split_inclusive(',').map(str::trim_start) {
            if line.len() + situation.len() > WIDTH {
                say!("{line}");
                line = " ".repeat(LABEL.len());
            }
            line = format!("{line} {situation}");
        }
        say!("{line}");
    }

    /// Prints what the campaign has not tested. Excluded faults that the user did not list
    /// explicitly are printed only if `is_verbose`.
    fn print_gaps(&self, is_verbose: bool) {
        let campaign = &self.campaign;
        let name = self.scenario.protocol.name();

        for fault in self.excluded_faults() {
            if is_verbose || self.requested.requires(fault) {
                let why = self.scenario.protocol.entry().about.why_without(fault);
                say!("{name}: left out: {fault}: {why}");
            }
        }

        if self.excludes_all_faults() {
            let text = "the protocol excludes all requested faults: this campaign tested nothing";
            say!("{name}: {}", paint(Tone::Doubtful, text));
        }
        for fault in campaign.silent_faults(&self.scenario) {
            let text =
                format!("{fault} was enabled but never happened: this campaign did not test it");
            say!("{name}: {}", paint(Tone::Doubtful, &text));
        }
        for situation in campaign.missed_situations(&self.scenario) {
            let text = format!("never happened, so this campaign did not test it: {situation}");
            say!("{name}: {}", paint(Tone::Doubtful, &text));
        }
    }

    /// Prints the model that the protocol gives up by design, and a history that violates it.
    fn print_given_up(&self) {
        let campaign = &self.campaign;
        let name = self.scenario.protocol.name();
        let Some(model) = self.gives_up() else {
            return;
        };
        match &campaign.given_up {
            Some((seed, operations)) => {
                let count = campaign.seeds_given_up;
                let seeds = if count == 1 { "seed" } else { "seeds" };
                say!(
                    "\n{name}: not {model}, by design, in {count} {seeds}; for example in seed {seed}:"
                );
                operations.iter().for_each(|line| say!("  {line}"));
            }
            None => say!("\n{name}: not {model}, by design; none of these seeds shows it"),
        }
    }
}

/// Prints the header of the verbose table, whose rows follow one by one.
pub(in crate::sim) fn print_verbose_header() {
    say!("{:21}- client operations --", "");
    say!(
        "{:<8} {:>5} {:>5} {:>7} {:>6} {:>7} {:>8} {:>8} {:>8}  verdict",
        "protocol",
        "nodes",
        "seeds",
        "ok",
        "failed",
        "unknown",
        "events",
        "events/s",
        "virtual"
    );
}

/// Prints the first seeds with this verdict, and the number of further ones.
fn print_seeds<'a>(
    tone: Tone,
    ending: &str,
    seeds: impl ExactSizeIterator<Item = (&'a u64, String)>,
    unlisted: u64,
) {
    const SHOWN: usize = 5;
    let more = seeds.len().saturating_sub(SHOWN) as u64 + unlisted;
    for (seed, reason) in seeds.take(SHOWN) {
        say!("{}", hanging(&format!("{} seed {seed}: {reason}", paint(tone, ending)), 2));
    }
    if more > 0 {
        say!("… and {more} more seeds");
    }
}
