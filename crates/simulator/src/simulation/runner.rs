//! Execution of a campaign: one run with its verdict, and the loop over the seeds.

use std::cell::OnceCell;
use std::fmt::Debug;
use std::ops::Range;
use std::time::Duration;

use consistency_linearizable::{Completion, Model, OperationId};
use transport::{FinalEvent, NodeId, Process};

use super::campaign::Nodes;
use super::clients::{ClientOptions, Clients, Reopen};
use super::description::Description;
use super::eventually::settle;
use super::history::{self, CheckedRun, is_same_run};
use super::kinds::Kinds;
use super::observers::Observers;
use super::operator::WithOperator;
use super::patience::Patience;
use super::replicas::Replicas;
use super::rounds::{BASELINE_SCALE, Baseline, Finding};
use super::scenario::Scenario;
use super::{Campaign, SimulationReport};
use crate::run::{Run, run_deferred};
use crate::state::Longest;
use crate::trace::Listener;
use crate::{Fault, FaultSet, Outcome, Settings, Simulated, SimulatorError, Tape};

/// A violation this long after healing is reported with the faults, as a liveness failure is.
const LATE: Duration = Duration::from_secs(3);

/// The determinism check selects among this many runs.
const SAMPLES_MAX: usize = 1_000;

pub(super) struct Runner<'a, P: Simulated, M: Model, S> {
    pub(super) campaign: &'a Campaign<'a, P, S>,
    pub(super) model: &'a M,
    pub(super) description: &'a Description<'a, P, M::Input, M::Output>,
    pub(super) dependable: &'a OnceCell<Vec<String>>,
    pub(super) patience: Patience,
    /// Whether a run gets all its evidence. A minimization needs only the rule of its violation.
    pub(super) explains: bool,
    /// Whether the operations are classified, which can take as long as the run.
    pub(super) classifies: bool,
    /// Whether the nodes are probed, if the test requires that.
    pub(super) probes_nodes: bool,
}

/// A passing run, which the determinism check may repeat.
struct Sample {
    scenario: Scenario,
    fault_kinds: usize,
    /// The length of its outage, or zero.
    outage_ns: u64,
    events: u64,
    hash: u64,
}

impl Sample {
    fn of(scenario: Scenario, run: &CheckedRun) -> Self {
        let Outcome { faults, events, hash, .. } = run.outcome;
        let has_outage = faults.get(Fault::Outage) > 0;
        let outage_ns = if has_outage { run.notes.longest.fault_ns } else { 0 };
        Self { scenario, fault_kinds: faults.iter().count(), outage_ns, events, hash }
    }

    /// Selects the short run with the most kinds of faults, and the longest outage that adds little
    /// to the campaign. Only an outage reaches the code behind a long timer.
    fn select(samples: &[Self]) -> impl Iterator<Item = &Self> {
        let events_max = samples.iter().map(|it| it.events).sum::<u64>() / 8;
        let ordinary = samples.iter().rev().max_by_key(|it| (it.outage_ns == 0, it.fault_kinds));
        let outages = samples.iter().filter(|it| it.outage_ns > 0 && it.events <= events_max);
        ordinary.into_iter().chain(outages.max_by_key(|it| it.outage_ns))
    }
}

impl<P, M, S> Runner<'_, P, M, S>
where
    P: Simulated + Process<Event: FinalEvent>,
    M: Model,
    S: Debug + PartialEq,
{
    pub(super) fn simulate(
        mut self,
        seeds: Range<u64>,
    ) -> Result<SimulationReport, SimulatorError> {
        let campaign = self.campaign;
        let mut report = SimulationReport::default();
        let mut samples = Vec::new();
        let mut has_compared = false;
        let mut choice_bytes = 0;

        for seed in seeds.clone() {
            self.classifies = !report.notes.kinds.are_covered();
            let (scenario, run) = self.run_seed(seed, choice_bytes)?;
            choice_bytes = choice_bytes.max(run.outcome.choices.byte_len());
            if run.outcome.violation.is_some() {
                report.add(seed, self.with_requests(&scenario, run)?);
                return Ok(report);
            }

            if samples.len() < SAMPLES_MAX {
                samples.push(Sample::of(scenario, &run));
            }
            has_compared |= run.has_compared;
            report.add(seed, run);
        }

        if seeds.is_empty() {
            return Ok(report);
        }
        if campaign.comparison.state.is_some() && !has_compared {
            let reason =
                "no state was compared: no node reported an entry with `Context::applying`";
            report.unknown.push((seeds.start, reason.to_owned()));
        }

        report.notes.expect_faults(campaign.trial.faults);
        if report.seeds == 1 && campaign.has_callbacks() {
            return Ok(report);
        }
        for &Sample { scenario, hash, .. } in Sample::select(&samples) {
            let seed = scenario.seed;
            if self.run(&scenario, Tape::seeded(seed), None)?.outcome.hash != hash {
                report.notes.nondeterministic_seed.get_or_insert(seed);
            }
        }
        Ok(report)
    }

    /// Runs a seed, with room for `choice_bytes` of choices.
    ///
    /// The unknown outcomes in an outage, or in the wait for one, can make a history too hard for the checker. The seed then
    /// runs without its outage, unless the user has named that fault.
    pub(super) fn run_seed(
        &self,
        seed: u64,
        choice_bytes: usize,
    ) -> Result<(Scenario, CheckedRun), SimulatorError> {
        let attempt = |scenario| {
            loop {
                let mut tape = Tape::seeded(seed);
                tape.reserve(choice_bytes);
                let run = self.run(&scenario, tape, None)?;
                if !self.measure_baseline_for(&run)? {
                    return Ok::<_, SimulatorError>((scenario, run));
                }
            }
        };
        let trial = &self.campaign.trial;
        let (scenario, run) = attempt(Scenario::new(seed, trial))?;

        let is_optional = !trial.faults.named().any(|fault| fault == Fault::Outage);
        let has_outage = || scenario.fault_plan(trial).outage.is_some();
        if run.outcome.unknown.is_some() && is_optional && has_outage() {
            return attempt(scenario.without_outage());
        }
        Ok((scenario, run))
    }

    /// Measures the baseline, if `run` has lacked it. Returns whether that run must be repeated.
    pub(super) fn measure_baseline_for(&self, run: &CheckedRun) -> Result<bool, SimulatorError> {
        if !matches!(run.finding, Finding::NeedsBaseline) {
            return Ok(false);
        }

        let usual = Scenario::new(0, &self.campaign.trial);
        let scenario = Scenario { faults: FaultSet::none(), options: 0, ..usual };
        let runner = Self { patience: Patience::FULL, probes_nodes: true, ..*self };
        let baseline = runner.run_with(Baseline::Measuring, &scenario, Tape::seeded(0), None)?;
        self.dependable.get_or_init(|| match baseline.finding {
            Finding::Dependable(inputs) => inputs,
            Finding::Nothing | Finding::NeedsBaseline => Vec::new(),
        });
        Ok(true)
    }

    /// Repeats a failing run, to add the requests and responses to its timeline.
    fn with_requests(
        &self,
        scenario: &Scenario,
        mut failed: CheckedRun,
    ) -> Result<CheckedRun, SimulatorError> {
        let again = self.run(scenario, Tape::seeded(scenario.seed).with_clients(), None)?;
        if !is_same_run(&again.outcome, &failed.outcome) {
            failed.notes.nondeterministic_seed = Some(scenario.seed);
        }

        // The second run of a nondeterministic process might not explain the violation.
        if again.outcome.violation == failed.outcome.violation && again.evidence == failed.evidence
        {
            failed.outcome = again.outcome;
        }
        Ok(failed)
    }

    pub(super) fn run(
        &self,
        scenario: &Scenario,
        tape: Tape,
        listener: Option<Box<dyn Listener<P> + Send + Sync>>,
    ) -> Result<CheckedRun, SimulatorError> {
        let baseline = match self.dependable.get() {
            // An operator may leave the cluster read-only on purpose.
            _ if self.campaign.operator.is_some() => Baseline::Known(&[]),
            Some(dependable) => Baseline::Known(dependable),
            None => Baseline::Unknown,
        };
        self.run_with(baseline, scenario, tape, listener)
    }

    fn run_with(
        &self,
        baseline: Baseline<'_>,
        scenario: &Scenario,
        tape: Tape,
        listener: Option<Box<dyn Listener<P> + Send + Sync>>,
    ) -> Result<CheckedRun, SimulatorError> {
        let campaign = self.campaign;
        let mut settings = campaign.settings(scenario, self.patience);
        if matches!(baseline, Baseline::Measuring) {
            let chaos_ns = settings.plan.chaos_ns.saturating_mul(BASELINE_SCALE);
            settings.chaos_ns = chaos_ns.min(Settings::CHAOS_MAX_NS);
        }
        settings.check()?;

        let opened: Vec<P::Config>;
        let (configs, reopen) = match &campaign.nodes {
            Nodes::Fixed(configs) => (*configs, None),
            Nodes::Opened(count, open) => {
                opened = (0..*count).map(|node| open(NodeId(node), 0)).collect();
                (&opened[..], Some(Reopen::new(&**open)))
            }
        };

        let options = ClientOptions {
            pause_ns: settings.plan.chaos_ns * 2 / u64::from(campaign.trial.operations.max(1)),
            has_retries: campaign.has_retries,
            crosses_partitions: settings.plan.outage.is_some(),
            patience: self.patience,
            probes_nodes: self.probes_nodes && self.description.probes_nodes,
        };
        let clients = Clients::new(*scenario, options, reopen, self.description, baseline);
        let operator = match &campaign.operator {
            Some(factory) => factory.create(),
            None => Box::new(()),
        };
        let mut workload = WithOperator { clients, operator };

        let all = campaign.observers.iter().map(|factory| factory.create()).collect();
        let observers = Observers { all, misaddressed: None, longest: Longest::default() };
        let mut observer = (Replicas::new(&campaign.comparison), observers);
        let setup = (&settings, campaign.run_environment());
        let settle = |run: &mut Run<'_, P>| settle(&campaign.eventually, scenario.seed, run);
        let (outcome, deferred) =
            run_deferred(listener, setup, configs, &mut workload, &mut observer, tape, &settle)?;

        let late_from = workload.clients.healed_at.map(|at| at + LATE);
        let is_late = outcome.violation.as_ref().is_some_and(|violation| {
            late_from.is_some_and(|from| outcome.virtual_ns > from.as_nanos())
                || campaign.eventually.iter().any(|check| check.name == violation.rule)
        });

        let (replicas, observers) = observer;
        let unanswered = workload.clients.unanswered.violation();
        let stuck = workload.clients.node_prober.stuck.take();
        let finding = std::mem::take(&mut workload.clients.node_prober.rounds.finding);
        let late_successes = std::mem::take(&mut workload.clients.late_successes);
        let (recorder, stall) = workload.clients.finish();
        let history = recorder.finish();

        let mut run = history::check(outcome, deferred, self.model, &history, self.explains);
        run.has_compared = replicas.has_states();
        run.finding = finding;
        run.notes.has_late_violation = is_late;
        run.notes.has_settled = !campaign.eventually.is_empty() && run.outcome.holds();
        run.notes.misaddressed = observers.misaddressed;
        run.notes.longest = observers.longest;
        if self.classifies {
            run.notes.kinds = Kinds::of(history.iter().enumerate().map(|(index, operation)| {
                let has_succeeded = matches!(operation.completion, Completion::Ok { .. })
                    || late_successes.contains(&OperationId(index));
                (&operation.input, has_succeeded || (self.description.may_block)(&operation.input))
            }));
        }

        if let Some(stall) = stall {
            run.violate(stall);
        }
        if let Some(stuck) = stuck {
            run.waiting_since_ns = stuck.since_ns;
            run.violate(stuck.violation);
        }
        if let Some(unanswered) = unanswered.filter(|_| run.outcome.holds()) {
            run.violate(unanswered);
        }
        if run.violates_liveness() {
            run.add_last_success(&history);
        }
        Ok(run)
    }
}
