//! The reductions by which a failing scenario is minimized: fewer faults, nodes, operations and
//! clients, and normal limits.

use concord_harness::case::Setup;
use simulator::{Fault, Minimized, Minimizer, Tape};

use super::seed::Scenario;
use crate::error::TestbedError;

/// Up to this length, a simpler scenario is worth a longer run.
const EVENTS_READABLE: u64 = 100;

/// All that determines a run besides its tape.
#[derive(Clone)]
pub(crate) struct Case {
    pub(crate) scenario: Scenario,
    pub(crate) setup: Setup,
}

type CaseMinimizer = Minimizer<'static, Case, TestbedError>;

impl Case {
    /// Minimizes the run of `seed`, which has this many events. Returns `None` if it does not fail.
    pub(crate) fn minimize(
        self,
        seed: u64,
        events: u64,
    ) -> Result<Option<Minimized<Self>>, TestbedError> {
        let Some(best) = self.clone().search(seed, u64::MAX)? else {
            return Ok(None);
        };

        // A simpler scenario may need far longer to fail, which makes it harder to read.
        let events_max = events.max(EVENTS_READABLE);
        let Self { scenario, setup } = &best.scenario;
        if scenario.run(setup, Tape::replay(best.choices.clone()))?.outcome.events <= events_max {
            return Ok(Some(best));
        }
        Ok(self.search(seed, events_max)?.or(Some(best)))
    }

    /// Searches among the runs that fail within `events_max` events.
    fn search(self, seed: u64, events_max: u64) -> Result<Option<Minimized<Self>>, TestbedError> {
        let run = move |case: &Self, tape| {
            let mut outcome = case.scenario.run(&case.setup, tape)?.outcome;
            outcome.violation.take_if(|_| outcome.events > events_max);
            Ok(outcome)
        };
        let mut minimizer = Minimizer::new(run).thorough(|case| case.setup.is_thorough = true);

        // An outage comes first, because it makes every other attempt expensive.
        let mut faults = Vec::from_iter(self.setup.plan.enabled().iter());
        faults.sort_by_key(|&fault| fault != Fault::Outage);
        for fault in faults {
            minimizer = minimizer.reduction(move |case| {
                case.with_setup(|setup| setup.plan = setup.plan.clone().without(fault))
            });
        }

        // The plan of a life cycle fixes all sizes, so only its kinds of actions are removed.
        let Some(plan) = &self.setup.life_cycle else {
            return with_size_reductions(minimizer).minimize(self, seed);
        };
        for position in (0..).take_while(|position| plan.without_action(*position).is_some()) {
            minimizer = minimizer.reduction(move |case| {
                let plan = case.setup.life_cycle.as_ref()?.without_action(position)?;
                case.with_setup(|setup| setup.life_cycle = Some(plan))
            });
        }
        minimizer.minimize(self, seed)
    }

    /// A copy with an edited setup, unless the edit changes nothing.
    fn with_setup(&self, edit: impl FnOnce(&mut Setup)) -> Option<Self> {
        let mut case = self.clone();
        edit(&mut case.setup);
        (case.setup != self.setup).then_some(case)
    }

    fn with_scenario(&self, edit: impl FnOnce(&mut Scenario)) -> Self {
        let mut case = self.clone();
        edit(&mut case.scenario);
        case
    }
}

fn with_size_reductions(mut minimizer: CaseMinimizer) -> CaseMinimizer {
    minimizer = minimizer.reduction(|case| {
        let plain = (case.scenario.protocol.entry().plain_limits)().ok()?;
        case.with_setup(|setup| setup.limits = plain)
    });
    minimizer = minimizer.reduction(|case| case.with_setup(|setup| setup.plan.codec = false));
    for nodes in [2, 3, 4] {
        minimizer = minimizer.reduction(move |case| {
            (nodes < case.scenario.nodes).then(|| case.with_scenario(|it| it.nodes = nodes))
        });
    }

    minimizer
        .reduction(|case| {
            (case.scenario.operations > 1).then(|| case.with_scenario(|it| it.operations /= 2))
        })
        .reduction(|case| {
            (case.scenario.clients > 1).then(|| case.with_scenario(|it| it.clients /= 2))
        })
}
