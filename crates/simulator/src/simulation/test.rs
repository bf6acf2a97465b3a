//! `Test`: a campaign with its specification, which simulates, minimizes and replays.

use std::fmt::{self, Debug};
use std::ops::Range;

use consistency_linearizable::Model;
use diagram::space_time::SpaceTime;
use transport::{Describe, FinalEvent, NodeId, Process};

use super::description::Description;
use super::history::CHECKER_STEPS_MAX;
use super::runner::{Runner, Stalls};
use super::scenario::Scenario;
use super::{Campaign, Failure, Replay, SimulationReport};
use crate::record::Shared;
use crate::{Minimized, Minimizer, Simulated, SimulatorError, Tape, panics};

/// The runs of a campaign are short, so more of them fit the minimizer's budget of steps.
const SHRINK_RUNS_MAX: usize = 2_000;

/// A [`Campaign`] with a specification and operations. It finds a failure, minimizes it, draws it,
/// and repeats it as a regression test.
///
/// [`Campaign::test`] creates it. The [guide](crate::docs::own_protocol) shows each step.
#[must_use]
pub struct Test<'a, P: Simulated, M: Model, S = ()> {
    pub(super) campaign: Campaign<'a, P, S>,
    pub(super) model: &'a M,
    pub(super) description: Description<'a, P, M::Input, M::Output>,
}

impl<'a, P, M, S> Test<'a, P, M, S>
where
    P: Simulated + Process<Event: FinalEvent>,
    M: Model,
    S: Debug + PartialEq,
{
    /// Declares the operations that may wait forever in a healthy cluster, such as a pop from an
    /// empty queue. They are exempt from the check `stall`. Each client must still complete some
    /// operation after the faults.
    pub fn may_block(mut self, may_block: impl Fn(&M::Input) -> bool + 'a) -> Self {
        self.description.may_block = Box::new(may_block);
        self
    }

    /// Requires a final event for each request that a node receives after the faults, unless it
    /// [may block](Self::may_block). A run waits at least 30 s for it, and then violates
    /// `unanswered`. By default that is a note, because a client can retry.
    pub const fn require_responses(mut self) -> Self {
        self.description.requires_responses = true;
        self
    }

    /// Runs each seed, and stops at the first that fails. The [checks](crate::docs::campaigns)
    /// include linearizability and liveness.
    ///
    /// # Errors
    ///
    /// The same as [`Environment::run`](crate::Environment::run).
    pub fn simulate(&self, seeds: Range<u64>) -> Result<SimulationReport, SimulatorError> {
        self.runner().simulate(seeds, Stalls::Violation)
    }

    /// Searches for a run with fewer faults, clients, operations and random choices that violates
    /// the same rule. This takes up to several thousand runs. If the failure does not reproduce,
    /// the result is its original run.
    ///
    /// For a `panic` violation, it wraps the panic hook, so that those runs print nothing.
    #[must_use]
    pub fn minimize(&self, failure: &Failure) -> Replay {
        let original = Scenario::new(failure.seed, &self.campaign.trial);
        let minimized = match failure.violation.rule.as_str() {
            "panic" => panics::silenced(|| self.search(original)),
            _ => self.search(original),
        };
        match minimized {
            Ok(Some(Minimized { scenario, choices })) => Replay::new(scenario, &choices),
            // `replay` reports an error that persists.
            Ok(None) | Err(_) => Replay::new(original, &failure.outcome.choices),
        }
    }

    /// Repeats a run with all checks, and draws it. An empty implementation of [`Describe`] is
    /// enough for the labels.
    ///
    /// The run is the same only with the same protocol, campaign and version of this crate. After a
    /// change it is still a valid run, which a correct protocol passes.
    ///
    /// # Errors
    ///
    /// The same as [`simulate`](Self::simulate), and [`SimulatorError::ForeignReplay`].
    pub fn replay(&self, replay: &Replay) -> Result<(SimulationReport, SpaceTime), SimulatorError>
    where
        P: Describe,
    {
        let Replay { scenario, choices } = replay;
        let trial = &self.campaign.trial;
        if scenario.clients > trial.clients
            || scenario.faults.iter().any(|fault| !trial.faults.contains(fault))
        {
            return Err(SimulatorError::ForeignReplay);
        }

        let names = (0..self.campaign.nodes.count()).map(|node| NodeId(node).to_string());
        let title = format!("Replay of seed {}", scenario.seed);
        let recorder = Shared::new(SpaceTime::new(title, names));
        let listener = Box::new(recorder.clone());
        let tape = Tape::replay(choices.clone());
        let run = self.runner().run(scenario, Stalls::Violation, tape, Some(listener))?;

        let mut diagram = recorder.diagram(&run.outcome);
        run.evidence.iter().for_each(|operation| diagram.about(operation));
        let mut report = SimulationReport::default();
        report.add(scenario.seed, run);
        report.notes().iter().for_each(|note| diagram.about(format!("Note: {note}.")));
        Ok((report, diagram))
    }

    fn search(&self, original: Scenario) -> Result<Option<Minimized<Scenario>>, SimulatorError> {
        let runner = self.runner();
        let first = runner.run(&original, Stalls::Violation, Tape::seeded(original.seed), None)?;
        let faults = original.fault_plan(&self.campaign.trial).enabled();
        let scenario = Scenario { faults, turns: first.operations, ..original };

        let mut minimizer = Minimizer::new(|scenario, tape| {
            let mut outcome = runner.run(scenario, Stalls::Violation, tape, None)?.outcome;
            // A history that exhausts the checker costs far more than its run.
            if outcome.unknown.is_some() {
                outcome.events += CHECKER_STEPS_MAX / 8;
            }
            Ok(outcome)
        });
        minimizer.shrink_runs_max = SHRINK_RUNS_MAX;
        Scenario::reductions(minimizer).minimize(scenario, original.seed)
    }

    fn runner(&self) -> Runner<'_, P, M, S> {
        Runner { campaign: &self.campaign, model: self.model, description: &self.description }
    }
}

impl<P: Simulated, M: Model, S> Debug for Test<'_, P, M, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Test").field("campaign", &self.campaign).finish_non_exhaustive()
    }
}
