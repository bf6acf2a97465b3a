//! Scenarios: the parameters of a campaign's run, and their reductions.

use transport::environment::Choose;

use super::Trial;
use crate::swarm::CLOCK_DRIFT_PPM_MAX;
use crate::{Fault, FaultPlan, FaultSet, Minimizer, Outage, Tape};

/// The random streams of a seed. Stream 0 is the run's own tape, which so holds only the run.
const FAULT_STREAM: u64 = 1;
const VARIANT_STREAM: u64 = 3;
pub(super) const FAIR_STREAM: u64 = 4;
pub(super) const PROBE_STREAM: u64 = 5;

/// The variant that each bit of [`Scenario::options`] stands for. `None` is the codec. Stored
/// replays depend on this order.
const OPTIONS: [Option<Fault>; 7] = [
    Some(Fault::Triggered),
    Some(Fault::SlowStep),
    Some(Fault::Bandwidth),
    Some(Fault::LateDuplicate),
    Some(Fault::UnorderedResume),
    None,
    Some(Fault::Outage),
];

const OUTAGE_BIT: usize = OPTIONS.len() - 1;

/// The plan that a seed draws, without the parts that minimization has removed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    /// The faults that may be on. Their variants are in `options`.
    pub(super) faults: FaultSet,
    /// One bit for each of [`OPTIONS`], set if that option may be on.
    pub(super) options: u32,
    pub(super) clients: u32,
    /// The chaos phase ends early when the clients have begun or skipped this many operations.
    pub(super) turns: u64,
}

impl Scenario {
    pub(super) fn new(seed: u64, trial: &Trial) -> Self {
        let drawn = drawn_plan(seed, trial).enabled();
        Self {
            seed,
            faults: drawn.iter().filter(|fault| !fault.is_variant()).collect(),
            options: (1 << OPTIONS.len()) - 1,
            clients: trial.clients,
            turns: u64::MAX,
        }
    }

    pub(super) fn fault_plan(&self, trial: &Trial) -> FaultPlan {
        let plan = drawn_plan(self.seed, trial);
        let removed = trial.faults.iter().filter(|fault| !self.faults.contains(*fault));
        let plan = removed.fold(plan, FaultPlan::without);

        // Variants are drawn last, so that minimization can keep one without its parent.
        let choices = &mut Tape::seeded_stream(self.seed, VARIANT_STREAM);
        let mut plan = plan.with_random_variants(choices, trial.faults);
        plan.outage = Outage::of_seed(self.seed, trial.faults);
        for (bit, option) in OPTIONS.into_iter().enumerate() {
            match option {
                _ if self.options & (1 << bit) != 0 => {}
                Some(variant) => plan = plan.without(variant),
                None => plan.codec = false,
            }
        }
        plan
    }

    pub(super) const fn without_outage(self) -> Self {
        Self { options: self.options & !(1 << OUTAGE_BIT), ..self }
    }

    /// Adds the reductions. The variants that make a run long come first. Faults follow, because they
    /// say the most about the cause.
    pub(super) fn reductions<'a, E>(minimizer: Minimizer<'a, Self, E>) -> Minimizer<'a, Self, E> {
        let without_option = |bit: usize| edited(move |it| it.options &= !(1 << bit));
        let without_fault = |fault| edited(move |it| it.faults.remove(fault));
        let faults = Fault::EVERY.into_iter().filter(|fault| !fault.is_variant());

        let long = [OUTAGE_BIT, 0, 1, 2].map(without_option);
        let minimizer = long.into_iter().fold(minimizer, Minimizer::reduction);
        let minimizer = faults.map(without_fault).fold(minimizer, Minimizer::reduction);
        (3..OUTAGE_BIT)
            .map(without_option)
            .fold(minimizer, Minimizer::reduction)
            .reduction(edited(|it| it.turns /= 2))
            .reduction(edited(|it| it.clients = it.clients.div_ceil(2)))
            .reduction(edited(|it| it.turns -= it.turns.div_ceil(8)))
    }
}

/// The plan of a seed, before its variants are drawn.
fn drawn_plan(seed: u64, trial: &Trial) -> FaultPlan {
    let choices = &mut Tape::seeded_stream(seed, FAULT_STREAM);
    let mut plan = FaultPlan::swarm(choices, trial.faults, trial.chaos_ns());

    // Drift matters when two nodes time the same lease apart, and only an outage lets a long one expire.
    let cuts_links = |outage: Outage| !matches!(outage.fault, Fault::Pause | Fault::Crash);
    if Outage::of_seed(seed, trial.faults).is_some_and(cuts_links)
        && trial.faults.contains(Fault::ClockDrift)
        && choices.choose(4) > 0
    {
        plan.clock_drift_ppm = CLOCK_DRIFT_PPM_MAX;
    }
    plan
}

/// A reduction that applies whenever `edit` changes the scenario.
fn edited(edit: impl Fn(&mut Scenario)) -> impl Fn(&Scenario) -> Option<Scenario> {
    move |scenario| {
        let mut simpler = *scenario;
        edit(&mut simpler);
        (simpler != *scenario).then_some(simpler)
    }
}
