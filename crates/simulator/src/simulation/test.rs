//! `Test`: a campaign with its specification, which simulates, minimizes and replays.

use std::cell::OnceCell;
use std::fmt::{self, Debug};
use std::ops::Range;

use consistency_linearizable::Model;
use diagram::space_time::SpaceTime;
use transport::{Describe, FinalEvent, Process};

use super::description::Description;
use super::drawing::Drawing;
use super::history::{CHECKER_STEPS_MAX, is_liveness, is_same_run};
use super::patience::Patience;
use super::runner::Runner;
use super::scenario::Scenario;
use super::{Campaign, Failure, Replay, SimulationReport};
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
    /// The result of the baseline, once a run has needed it: see `rounds`.
    pub(super) dependable: OnceCell<Vec<String>>,
}

impl<'a, P, M, S> Test<'a, P, M, S>
where
    P: Simulated + Process<Event: FinalEvent>,
    M: Model,
    S: Debug + PartialEq,
{
    /// Declares the operations that may wait forever in a healthy cluster, such as a pop from an
    /// empty queue. They need no response, are not probed, and need never succeed. Each client must
    /// still complete some operation after the faults.
    pub fn may_block(mut self, may_block: impl Fn(&M::Input) -> bool + 'a) -> Self {
        self.description.may_block = Box::new(may_block);
        self
    }

    /// Lets nodes ignore requests by design, as the followers of some protocols do. This turns off
    /// the checks `unanswered` and `stuck-node`. Each kind of operation must still complete at some
    /// node.
    pub const fn may_drop_requests(mut self) -> Self {
        self.description.requires_responses = false;
        self.description.probes_nodes = false;
        self
    }

    /// Keeps the check `unanswered` after [`may_drop_requests`](Self::may_drop_requests): each
    /// request that a node receives after the faults needs a final event. An unknown outcome counts.
    pub const fn require_responses(mut self) -> Self {
        self.description.requires_responses = self.description.assumed_output.is_none();
        self
    }

    /// Keeps the check `stuck-node` after [`may_drop_requests`](Self::may_drop_requests): a node may
    /// drop a request, but not all its retries.
    pub const fn probe_each_node(mut self) -> Self {
        self.description.probes_nodes = self.description.assumed_output.is_none();
        self
    }

    /// Runs each seed, and stops at the first that fails. The [checks](crate::docs::campaigns)
    /// include linearizability and liveness.
    ///
    /// # Errors
    ///
    /// The same as [`Environment::run`](crate::Environment::run).
    pub fn simulate(&self, seeds: Range<u64>) -> Result<SimulationReport, SimulatorError> {
        self.runner().simulate(seeds)
    }

    /// Searches for a run with fewer faults, clients, operations and random choices that violates
    /// the same rule. This takes up to several thousand runs. If the failure does not reproduce,
    /// the result is its original run, and [`replay`](Self::replay) notes the nondeterminism.
    ///
    /// For a `panic` violation, it wraps the panic hook, so that those runs print nothing.
    #[must_use]
    pub fn minimize(&self, failure: &Failure) -> Replay {
        let original = Scenario::new(failure.seed, &self.campaign.trial);
        let minimized = match failure.violation.rule.as_str() {
            "panic" => panics::silenced(|| self.search(failure)),
            _ => self.search(failure),
        };
        // `replay` reports an error that persists.
        minimized.unwrap_or_else(|_| Replay::new(original, &failure.outcome.choices))
    }

    /// Repeats a run with all checks, and draws it. An empty implementation of [`Describe`] is
    /// enough for the labels. The diagram also shows each record, its fsync or its loss, and marks
    /// duplicate and overtaken messages. For a liveness failure, it omits most of the final wait.
    ///
    /// The run is executed twice to detect nondeterminism, unless it passes and the campaign uses
    /// `open`, `operator` or `after_run`.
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
        let Replay { scenario, choices, is_nondeterministic } = replay;
        let trial = &self.campaign.trial;
        if scenario.clients > trial.clients
            || scenario.faults.iter().any(|fault| !trial.faults.contains(fault))
        {
            return Err(SimulatorError::ForeignReplay);
        }

        let draw = |excerpt| {
            let drawing = Drawing::new(scenario.seed, self.campaign.nodes.count(), excerpt);
            let listener = Box::new(drawing.clone());
            let tape = Tape::replay(choices.clone());
            let run = self.runner().run(scenario, tape, Some(listener));
            run.map(|run| (run, drawing))
        };
        let (mut run, mut drawing) = draw(None)?;
        if self.runner().measure_baseline_for(&run)? {
            (run, drawing) = draw(None)?;
        }
        run.notes.nondeterministic_seed = is_nondeterministic.then_some(scenario.seed);

        if run.outcome.violation.is_some() || !self.campaign.has_callbacks() {
            let (again, redrawn) = draw(drawing.excerpt(&run))?;
            if is_same_run(&again.outcome, &run.outcome) {
                drawing = redrawn;
            } else {
                run.notes.nondeterministic_seed = Some(scenario.seed);
            }
        }

        let mut diagram = drawing.finish(&run);
        let mut report = SimulationReport::default();
        report.add(scenario.seed, run);
        for note in report.notes().into_iter().chain(report.doubts()) {
            diagram.about(format!("Note: {note}."));
        }
        Ok((report, diagram))
    }

    fn search(&self, failure: &Failure) -> Result<Replay, SimulatorError> {
        let run = |scenario: &_, tape| self.runner().run(scenario, tape, None);
        let (original, first) = self.runner().run_seed(failure.seed, 0)?;
        let scenario = Scenario { turns: first.operations, ..original };

        // Minutes of waiting in each run would use up the budget. A shorter wait may mistake a slow
        // cluster for a stuck one, so its result is confirmed.
        let mut minimized = None;
        if is_liveness(&failure.violation)
            && let Some(candidate) = self.reduce(scenario, failure, Patience::SHORT)?
        {
            let outcome =
                run(&candidate.scenario, Tape::replay(candidate.choices.clone()))?.outcome;
            let is_confirmed =
                outcome.violation.is_some_and(|it| it.rule == failure.violation.rule);
            minimized = is_confirmed.then_some(candidate);
        }
        if minimized.is_none() {
            minimized = self.reduce(scenario, failure, Patience::FULL)?;
        }

        let is_nondeterministic = !is_same_run(&first.outcome, &failure.outcome);
        let replay = match minimized {
            Some(Minimized { scenario, choices }) => Replay::new(scenario, &choices),
            None => Replay::new(original, &failure.outcome.choices),
        };
        Ok(Replay { is_nondeterministic, ..replay })
    }

    fn reduce(
        &self,
        scenario: Scenario,
        failure: &Failure,
        patience: Patience,
    ) -> Result<Option<Minimized<Scenario>>, SimulatorError> {
        // The probes follow the history, so they cannot affect its verdict.
        let probes_nodes = failure.violation.rule != "linearizability";
        let runner = Runner { patience, explains: false, probes_nodes, ..self.runner() };
        let mut minimizer = Minimizer::new(|scenario, tape| {
            let mut outcome = runner.run(scenario, tape, None)?.outcome;
            // A history that exhausts the checker costs far more than its run.
            if outcome.unknown.is_some() {
                outcome.events += CHECKER_STEPS_MAX / 8;
            }
            Ok(outcome)
        });
        minimizer.shrink_runs_max = SHRINK_RUNS_MAX;
        Scenario::reductions(minimizer).minimize(scenario, scenario.seed)
    }

    fn runner(&self) -> Runner<'_, P, M, S> {
        let Self { campaign, model, description, dependable } = self;
        Runner {
            campaign,
            model,
            description,
            dependable,
            patience: Patience::FULL,
            explains: true,
            classifies: false,
            probes_nodes: true,
        }
    }
}

impl<P: Simulated, M: Model, S> Debug for Test<'_, P, M, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Test").field("campaign", &self.campaign).finish_non_exhaustive()
    }
}
