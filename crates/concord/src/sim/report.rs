//! The result of a simulation campaign, and its verdict.
//!
//! | verdict | condition |
//! |---|---|
//! | violated | some seed violated a rule |
//! | holds | otherwise, if every seed has a verdict, no shard is missing, and the campaign tested what it should |
//! | unknown | otherwise |
//!
//! `replay` minimizes the first failing run and writes its file. `text` and `json` only present the
//! report.

mod json;
mod replay;
mod text;

use concord_campaigns::sim::{Faults, Scenario};
use consistency::verdict::Consistency;
use simulator::{Fault, FaultSet};

use self::replay::ReplayFile;
pub(super) use self::text::print_verbose_header;
use super::campaign::Campaign;
use super::shard::{Options, Shards};
use crate::exit::{BadInput, Ending};
use crate::share::ShardSpec;

/// A campaign, and the replay file of its first failure.
pub(crate) struct Report {
    scenario: Scenario,
    /// The faults of the command line, including those that the protocol excludes.
    requested: Faults,
    campaign: Campaign,
    /// Set once the file has been written.
    replay: Option<ReplayFile>,
    /// Set if the campaign is one shard of a larger one.
    shard: Option<ShardIdentity>,
    /// Whether it was merged from only some of its shards.
    lacks_shards: bool,
}

/// Identifies a shard for `concord merge`.
struct ShardIdentity {
    /// Its number, and the number of shards.
    share: ShardSpec,
    /// The options of the whole campaign.
    options: Options,
}

impl Report {
    pub(crate) const fn new(scenario: Scenario, requested: Faults, campaign: Campaign) -> Self {
        Self { scenario, requested, campaign, replay: None, shard: None, lacks_shards: false }
    }

    /// The report on the merged shards. Its verdict cannot be *holds* while a shard is missing.
    pub(crate) fn merged(shards: &Shards) -> Self {
        let Options { scenario, asked: requested, .. } = &shards.options;
        let lacks_shards = !shards.missing().is_empty();
        Self { lacks_shards, ..Self::new(scenario.clone(), requested.clone(), shards.whole()) }
    }

    /// Adds the data that `concord merge` needs to the JSON object.
    pub(crate) fn mark_as_shard(&mut self, share: ShardSpec, seeds: u64) -> Result<(), BadInput> {
        let options = Options::new(seeds, &self.scenario, self.requested.clone())?;
        self.shard = Some(ShardIdentity { share, options });
        Ok(())
    }

    pub(crate) const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    pub(super) const fn seeds(&self) -> u64 {
        self.campaign.seeds
    }

    /// The verdict, by the table in the module's header.
    pub(crate) fn ending(&self) -> Ending {
        let campaign = &self.campaign;

        // A fault that was named but never injected was not tested.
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
        let requested = self.requested.set();
        !requested.is_empty() && !requested.iter().any(|fault| admitted.contains(fault))
    }

    /// The faults that the protocol assumes not to happen.
    fn excluded_faults(&self) -> Vec<Fault> {
        let admitted = (self.scenario.protocol.entry().faults)();
        let all: FaultSet = FaultSet::all().iter().chain(self.requested.set().iter()).collect();
        all.iter().filter(|&fault| !admitted.contains(fault)).collect()
    }

    /// The consistency model that the protocol gives up by design.
    fn gives_up(&self) -> Option<Consistency> {
        self.scenario.protocol.entry().about.gives_up
    }
}
