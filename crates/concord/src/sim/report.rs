//! Text and JSON output of a simulation campaign.

use std::path::{Path, PathBuf};

use concord_models::explore::hanging;
use concord_testbed::sim::{Artefact, Scenario, hash_text};
use consistency::verdict::Consistency;
use serde_json::{Value, json};
use simulator::{Fault, FaultSet};

use super::campaign::Campaign;
use super::shard::{Options, Shard, Shards};
use crate::check::name_of;
use crate::exit::{BadInput, Ending};
use crate::say::{log, say};
use crate::share::ShardSpec;
use crate::terminal::{Tone, paint};

/// A campaign, and the replay file of its first failure.
pub(crate) struct Report {
    scenario: Scenario,
    /// The faults that the command line named.
    requested: FaultSet,
    campaign: Campaign,
    artefact: Option<(PathBuf, Artefact)>,
    /// For a shard: its number and the campaign's options.
    part: Option<(ShardSpec, Options)>,
    /// Whether it was merged from only some of its shards.
    lacks_shards: bool,
}

impl Report {
    pub(crate) const fn new(scenario: Scenario, requested: FaultSet, campaign: Campaign) -> Self {
        Self { scenario, requested, campaign, artefact: None, part: None, lacks_shards: false }
    }

    /// The report on the merged shards. Its verdict cannot be *holds* while a shard is missing.
    pub(crate) fn merged(shards: &Shards) -> Self {
        let Options { scenario, asked: requested, .. } = &shards.options;
        let lacks_shards = !shards.missing().is_empty();
        Self { lacks_shards, ..Self::new(scenario.clone(), *requested, shards.whole()) }
    }

    /// Adds the data that `concord merge` needs to the JSON object.
    pub(crate) fn mark_as_shard(&mut self, share: ShardSpec, seeds: u64) -> Result<(), BadInput> {
        let options = Options::new(seeds, &self.scenario, self.requested)?;
        self.part = Some((share, options));
        Ok(())
    }

    /// Writes a replay file for the first failing seed, if there is one.
    pub(crate) fn write_artefact(
        &mut self,
        file: Option<&Path>,
        minimize: bool,
    ) -> Result<(), BadInput> {
        let Some((seed, violation)) = self.campaign.violations.first() else {
            return Ok(());
        };
        let (name, rule) = (self.scenario.protocol.name(), &violation.rule);
        let found = if minimize {
            log!("{name} seed {seed} violated {rule}: minimizing the run");
            Artefact::of_seed(&self.scenario, *seed)?
        } else {
            Artefact::unminimized(&self.scenario, *seed)?
        };

        if let Some(found) = found {
            let default_path = || PathBuf::from(format!("concord-{name}-{seed}.json"));
            let file = file.map_or_else(default_path, Path::to_path_buf);
            match found.write(&file) {
                Ok(()) => self.artefact = Some((file, found)),
                // The violation matters more, and is still reported.
                Err(error) => log!("warning: the replay file was not written: {error}"),
            }
        }
        Ok(())
    }

    pub(crate) const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    pub(super) const fn seeds(&self) -> u64 {
        self.campaign.seeds
    }

    /// The replay file of the first failing seed.
    pub(super) fn replay_file(&self) -> Option<&Path> {
        self.artefact.as_ref().map(|(file, _)| file.as_path())
    }

    pub(crate) fn ending(&self) -> Ending {
        let campaign = &self.campaign;
        // A fault that was enabled but never injected was not tested.
        let silent = campaign.silent_faults(&self.scenario);
        let is_covered = silent.is_empty() && campaign.missed_situations(&self.scenario).is_empty();
        let is_complete = campaign.unknowns.is_empty() && !self.lacks_shards;
        if !campaign.violations.is_empty() {
            Ending::Violated
        } else if is_complete && is_covered && !self.excludes_all_faults() {
            Ending::Holds
        } else {
            Ending::Unknown
        }
    }

    pub(crate) fn json(&self) -> Value {
        let campaign = &self.campaign;
        let violations: Vec<Value> = campaign
            .violations
            .iter()
            .map(|(seed, violation)| {
                json!({"seed": seed, "rule": violation.rule, "detail": violation.detail})
            })
            .collect();
        let unknowns: Vec<Value> = campaign
            .unknowns
            .iter()
            .map(|(seed, reason)| json!({"seed": seed, "reason": reason}))
            .collect();
        let file = self.artefact.as_ref().map(|(file, _)| file.display().to_string());
        let given_up = campaign.given_up.as_ref().map(|(seed, operations)| {
            json!({
                "model": self.gives_up().map(Consistency::name),
                "seeds": campaign.seeds_given_up,
                "seed": seed,
                "witness": operations,
            })
        });

        let mut object = json!({
            "protocol": self.scenario.protocol.name(),
            "verdict": name_of(self.ending()),
            "nodes": self.scenario.nodes,
            "seeds": campaign.seeds,
            "operations": {
                "ok": campaign.tally.ok,
                "failed": campaign.tally.failed,
                "unknown": campaign.tally.unknown,
            },
            "events": campaign.events,
            "events_per_second": self.events_per_second(),
            "virtual_seconds": self.virtual_seconds(),
            "faults": campaign.faults,
            "situations": campaign.situations,
            "silent_faults": campaign.silent_faults(&self.scenario),
            "missed_situations": campaign.missed_situations(&self.scenario),
            "left_out_faults": self.excluded_faults(),
            "violations": violations,
            "violations_more": campaign.violations_more,
            "unknowns": unknowns,
            "unknowns_more": campaign.unknowns_more,
            "given_up": given_up,
            "artefact": file,
            "trace_hash": campaign.hash.map(hash_text),
            "seeds_hash": hash_text(campaign.sum),
        });
        if let Some((share, options)) = &self.part {
            object["shard"] = json!(Shard::new(*share, options.clone(), campaign.clone()));
        }
        object
    }

    fn events_per_second(&self) -> u64 {
        let seconds = self.campaign.elapsed.as_secs_f64();
        // Rounded for readability; the cast saturates.
        (self.campaign.events as f64 / seconds.max(1e-9)).round() as u64
    }

    fn virtual_seconds(&self) -> f64 {
        self.campaign.virtual_ns as f64 / 1e9
    }

    /// Whether the protocol excludes all of the requested faults.
    fn excludes_all_faults(&self) -> bool {
        let admitted = (self.scenario.protocol.entry().faults)();
        !self.requested.is_empty() && !self.requested.iter().any(|fault| admitted.contains(fault))
    }

    /// The faults that the protocol assumes not to happen.
    fn excluded_faults(&self) -> Vec<Fault> {
        let admitted = (self.scenario.protocol.entry().faults)();
        let all: FaultSet = FaultSet::all().iter().chain(self.requested.iter()).collect();
        all.iter().filter(|&fault| !admitted.contains(fault)).collect()
    }

    /// The consistency model that the protocol gives up by design.
    fn gives_up(&self) -> Option<Consistency> {
        self.scenario.protocol.entry().about.gives_up
    }

    pub(super) fn verdict(&self) -> String {
        match self.ending() {
            Ending::Holds => paint(Tone::Good, "holds"),
            Ending::Unknown => paint(Tone::Doubtful, "unknown"),
            Ending::Violated => paint(Tone::Bad, "violated"),
        }
    }

    /// Prints the row of the verbose table; see [`print_verbose_header`].
    pub(super) fn print_verbose_row(&self) {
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
    pub(super) fn print_counters(&self) {
        let campaign = &self.campaign;
        let name = self.scenario.protocol.name();
        say!("\n{name}: faults injected");
        self.print_faults();
        let hash = match campaign.hash {
            Some(hash) => format!("{name}: trace hash {}", hash_text(hash)),
            None => format!("{name}: hash of all seeds {}", hash_text(campaign.sum)),
        };
        say!("{}", paint(Tone::Quiet, &hash));
    }

    /// Prints everything that went wrong, or that the campaign has not tested.
    pub(super) fn print_findings(&self, is_verbose: bool) {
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

        if let Some((file, artefact)) = &self.artefact {
            say!("\nMinimized seed {}: {}", artefact.seed, artefact.shrinking());
            say!("{}", hanging(&format!("That run violates {}", artefact.violation), 2));
            artefact.states.iter().for_each(|line| say!("  {line}"));
            say!("Run it again: concord replay {}", file.display());
        }
    }

    fn print_faults(&self) {
        let campaign = &self.campaign;
        if campaign.planned.is_empty() {
            say!("  none");
        } else {
            let faults: Vec<String> =
                campaign.faults.iter().map(|(fault, count)| format!("{fault} {count}")).collect();
            for row in faults.chunks(5) {
                say!("  {}", row.join(", "));
            }
        }

        if !campaign.situations.is_empty() {
            let (text, mut line) = (campaign.situations.to_string(), "  coverage:".to_owned());
            for situation in text.split_inclusive(',').map(str::trim_start) {
                if line.len() + situation.len() > 120 {
                    say!("{}", std::mem::replace(&mut line, " ".repeat(11)));
                }
                line = format!("{line} {situation}");
            }
            say!("{line}");
        }
    }

    /// Prints what the campaign has not tested. Excluded faults that the user did not list
    /// explicitly are printed only if `is_verbose`.
    fn print_gaps(&self, is_verbose: bool) {
        let (campaign, name) = (&self.campaign, self.scenario.protocol.name());
        let is_listed = |fault| self.requested != FaultSet::all() && self.requested.contains(fault);
        for fault in
            self.excluded_faults().into_iter().filter(|&fault| is_verbose || is_listed(fault))
        {
            let why = self.scenario.protocol.entry().about.why_without(fault);
            say!("{name}: left out: {fault}: {why}");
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
        let (campaign, name) = (&self.campaign, self.scenario.protocol.name());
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
pub(super) fn print_verbose_header() {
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
