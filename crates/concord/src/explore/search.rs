//! The searches that the command line selects, and their progress display.

use concord_models::explore::{Found, Run, System};
use explorer::{Counts, ExploreError};
use indicatif::ProgressBar;

use super::bounds::BoundFlags;
use super::limits::Watchdog;
use crate::exit::BadInput;
use crate::progress::animate;
use crate::say::log;

/// The options of `concord explore` that apply with and without `--weaken`.
pub(super) struct Search {
    /// `None` selects all protocols.
    pub(super) protocol: Option<System>,
    pub(super) bounds: BoundFlags,
    pub(super) states_max: usize,
    pub(super) json: bool,
}

impl Search {
    /// The protocols that can be checked within these bounds.
    pub(super) fn systems(&self) -> Result<Vec<System>, BadInput> {
        if let Some(system) = self.protocol
            && let Some(reason) = self.bounds.rules_out(system)
        {
            return Err(BadInput::at(system.name(), reason));
        }

        let mut systems = self.protocol.map_or(System::ALL.to_vec(), |one| vec![one]);
        systems.retain(|system| {
            let reason = self.bounds.rules_out(*system);
            if let Some(reason) = reason {
                log!("{} is left out: {reason}", system.name());
            }
            reason.is_none()
        });

        for system in &systems {
            for option in self.bounds.ineffective_flags(*system) {
                log!("{}: {option}", system.name());
            }
        }
        Ok(systems)
    }

    pub(super) fn runs(&self, system: System) -> Vec<Run> {
        self.bounds.run(system).map_or_else(|| system.runs().to_vec(), |run| vec![run])
    }

    /// Runs one search, and shows the number of states on a terminal meanwhile.
    pub(super) fn explore(
        &self,
        system: System,
        run: &Run,
        watchdog: &mut Watchdog,
    ) -> Result<Found, BadInput> {
        let bar = ProgressBar::new_spinner();
        animate(&bar);
        let found = system.explore(run, self.states_max, &mut |counts| {
            let Counts { states, depth, .. } = counts;
            bar.set_message(format!("{}: {states} states, depth {depth}", system.name()));
            watchdog.may_continue()
        });
        bar.finish_and_clear();
        let mut found = found.map_err(|error: ExploreError| BadInput::at(system.name(), error))?;
        found.explain(watchdog.reason.as_deref());
        Ok(found)
    }
}
