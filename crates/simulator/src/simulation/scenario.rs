//! Scenarios: the parameters of a campaign's run, and their reductions.

use super::Trial;
use crate::{EnvironmentPlan, Fault, FaultPlan, FaultSet, Minimizer, Tape};

/// The random streams of a seed. Stream 0 is the run's own tape, which so holds only the run.
const FAULT_STREAM: u64 = 1;
const ENVIRONMENT_STREAM: u64 = 3;
pub(super) const FAIR_STREAM: u64 = 4;
pub(super) const PROBE_STREAM: u64 = 5;

/// The plans that a seed draws, without the parts that minimization has removed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    pub(super) faults: FaultSet,
    /// One bit for each of [`EnvironmentPlan::SIMPLIFICATIONS`], set if that option may be on.
    pub(super) options: u32,
    pub(super) clients: u32,
    /// The chaos phase ends early when the clients have begun or skipped this many operations.
    pub(super) turns: u64,
}

impl Scenario {
    pub(super) const fn new(seed: u64, trial: &Trial) -> Self {
        Self {
            seed,
            faults: trial.faults,
            options: (1 << EnvironmentPlan::SIMPLIFICATIONS.len()) - 1,
            clients: trial.clients,
            turns: u64::MAX,
        }
    }

    pub(super) fn fault_plan(&self, trial: &Trial) -> FaultPlan {
        let choices = &mut Tape::seeded_stream(self.seed, FAULT_STREAM);
        let plan = FaultPlan::swarm(choices, trial.faults, trial.chaos_ns());
        let removed = trial.faults.iter().filter(|fault| !self.faults.contains(*fault));
        removed.fold(plan, FaultPlan::without)
    }

    pub(super) fn environment_plan(&self, trial: &Trial) -> EnvironmentPlan {
        let choices = &mut Tape::seeded_stream(self.seed, ENVIRONMENT_STREAM);
        let mut plan = EnvironmentPlan::swarm(choices, trial.faults, trial.chaos_ns());
        for (bit, turn_off) in EnvironmentPlan::SIMPLIFICATIONS.iter().enumerate() {
            if self.options & (1 << bit) == 0 {
                turn_off(&mut plan);
            }
        }
        plan
    }

    /// Adds the reductions. Faults come first, because they say the most about the cause.
    pub(super) fn reductions<'a, E>(
        mut minimizer: Minimizer<'a, Self, E>,
    ) -> Minimizer<'a, Self, E> {
        for fault in Fault::EVERY {
            minimizer = minimizer.reduction(edited(move |it| it.faults.remove(fault)));
        }
        for bit in 0..EnvironmentPlan::SIMPLIFICATIONS.len() {
            minimizer = minimizer.reduction(edited(move |it| it.options &= !(1 << bit)));
        }
        minimizer
            .reduction(edited(|it| it.turns /= 2))
            .reduction(edited(|it| it.clients = it.clients.div_ceil(2)))
            .reduction(edited(|it| it.turns -= it.turns.div_ceil(8)))
    }
}

/// A reduction that applies whenever `edit` changes the scenario.
fn edited(edit: impl Fn(&mut Scenario)) -> impl Fn(&Scenario) -> Option<Scenario> {
    move |scenario| {
        let mut simpler = *scenario;
        edit(&mut simpler);
        (simpler != *scenario).then_some(simpler)
    }
}
