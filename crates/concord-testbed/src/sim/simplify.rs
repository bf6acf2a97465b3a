//! Test-case minimization: searches for a scenario with fewer faults, nodes, clients and operations
//! that violates the same rule.

use concord_harness::case::Setup;
use concord_harness::system::SeedRun;
use simulator::{EnvironmentPlan, Outcome, Tape};

use super::seed::Scenario;
use crate::error::TestbedError;

/// Seeds tried for each simpler scenario.
const SEEDS_PER_CASE: u64 = 40;
/// Seeds of the simplest scenario among which the shortest failure is selected.
const SEEDS_COMPARED: u64 = 120;
/// The total budget of runs.
const RUNS_MAX: u64 = 2_000;
/// The total budget of process steps: ten to thirty seconds of work.
const EVENTS_MAX: u64 = 10_000_000;

/// A scenario, setup and seed that reproduce a violation.
#[derive(Clone)]
pub(crate) struct Failure {
    pub(crate) scenario: Scenario,
    pub(crate) setup: Setup,
    pub(crate) seed: u64,
}

impl Failure {
    /// Runs the scenario with the choices of `tape`.
    pub(crate) fn run(&self, tape: Tape) -> Result<SeedRun, TestbedError> {
        self.scenario.run(&self.setup, tape)
    }
}

/// Whether the run violated `rule`.
pub(crate) fn violates(outcome: &Outcome, rule: &str) -> bool {
    let violation = outcome.violation.as_ref();
    violation.is_some_and(|violation| violation.rule == rule)
}

/// Minimizes a failure greedily. Removes faults, nodes, operations and clients in turn, and keeps
/// each simpler scenario if one of a few seeds still violates `rule`.
pub(crate) fn simplify(failure: Failure, rule: &str) -> Result<Failure, TestbedError> {
    let mut search = Search { best: failure, rule, runs: 0, events: 0 };
    for fault in search.best.setup.plan.enabled().iter() {
        let mut setup = search.best.setup.clone();
        setup.plan = setup.plan.without(fault);
        let scenario = search.best.scenario.clone();
        search.attempt(scenario, setup)?;
    }

    if search.best.setup.life_cycle.is_some() {
        search.remove_actions()?;
        return Ok(search.best);
    }

    for turn_off in EnvironmentPlan::SIMPLIFICATIONS {
        let mut setup = search.best.setup.clone();
        turn_off(&mut setup.environment);
        if setup != search.best.setup {
            search.attempt(search.best.scenario.clone(), setup)?;
        }
    }

    for nodes in [2, 3, 4] {
        let scenario = search.best.scenario.clone();
        if nodes < scenario.nodes {
            let scenario = Scenario { nodes, ..scenario };
            let setup = search.best.setup.clone();
            if search.attempt(scenario, setup)? {
                break;
            }
        }
    }

    search.halve(|scenario| {
        scenario.operations /= 2;
        scenario.operations > 0
    })?;
    search.halve(|scenario| {
        scenario.clients /= 2;
        scenario.clients > 0
    })?;

    search.take_shortest_seed()?;
    Ok(search.best)
}

struct Search<'a> {
    best: Failure,
    rule: &'a str,
    runs: u64,
    events: u64,
}

impl Search<'_> {
    /// Removes the kinds of operator actions that a life-cycle failure does not need. Its plan
    /// fixes the other sizes.
    fn remove_actions(&mut self) -> Result<(), TestbedError> {
        let mut kept = 0;
        while let Some(plan) =
            self.best.setup.life_cycle.as_ref().and_then(|plan| plan.without_action(kept))
        {
            let setup = Setup { life_cycle: Some(plan), ..self.best.setup.clone() };
            kept += usize::from(!self.attempt(self.best.scenario.clone(), setup)?);
        }
        Ok(())
    }

    /// Applies `halved` repeatedly, until it returns `false` or the scenario no longer fails.
    fn halve(&mut self, halved: impl Fn(&mut Scenario) -> bool) -> Result<(), TestbedError> {
        loop {
            let mut scenario = self.best.scenario.clone();
            let setup = self.best.setup.clone();
            if !halved(&mut scenario) || !self.attempt(scenario, setup)? {
                return Ok(());
            }
        }
    }

    /// Adopts the scenario if the current seed, or one of the next few, still violates the rule.
    fn attempt(&mut self, scenario: Scenario, setup: Setup) -> Result<bool, TestbedError> {
        let mut candidate = Failure { scenario, setup, seed: self.best.seed };
        for _ in 0..SEEDS_PER_CASE {
            if self.events_until_violation(&candidate)?.is_some() {
                self.best = candidate;
                return Ok(true);
            }
            candidate.seed = candidate.seed.wrapping_add(1);
        }
        Ok(false)
    }

    /// Selects the seed that fails soonest. Shrinking a tape rarely removes whole elections.
    fn take_shortest_seed(&mut self) -> Result<(), TestbedError> {
        let mut candidate = self.best.clone();
        let mut events_min = u64::MAX;
        for _ in 0..SEEDS_COMPARED {
            let events = self.events_until_violation(&candidate)?;
            if let Some(events) = events.filter(|&events| events < events_min) {
                events_min = events;
                self.best.seed = candidate.seed;
            }
            candidate.seed = candidate.seed.wrapping_add(1);
        }
        Ok(())
    }

    /// Runs a candidate. Returns `None` if it does not violate the rule, or the budget is
    /// exhausted.
    fn events_until_violation(&mut self, candidate: &Failure) -> Result<Option<u64>, TestbedError> {
        if self.runs >= RUNS_MAX || self.events >= EVENTS_MAX {
            return Ok(None);
        }

        let outcome = candidate.run(Tape::seeded(candidate.seed).unrecorded())?.outcome;
        self.runs += 1;
        self.events = self.events.saturating_add(outcome.events);
        Ok(violates(&outcome, self.rule).then_some(outcome.events))
    }
}
