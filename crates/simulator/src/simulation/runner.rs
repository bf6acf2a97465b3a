//! Execution of a campaign: one run with its verdict, and the loop over the seeds.

use std::fmt::Debug;
use std::ops::Range;
use std::time::Duration;

use consistency_linearizable::Model;
use transport::{FinalEvent, NodeId, Process};

use super::campaign::Nodes;
use super::clients::{ClientOptions, Clients, Reopen};
use super::description::Description;
use super::eventually::settle;
use super::history::{self, CheckedRun, is_same_run};
use super::observers::Observers;
use super::operator::WithOperator;
use super::replicas::Replicas;
use super::scenario::Scenario;
use super::stalls::PAUSES;
use super::{Campaign, SimulationReport};
use crate::run::{Run, run_deferred};
use crate::trace::Listener;
use crate::{Simulated, SimulatorError, Tape};

/// A violation this long after healing is reported with the faults, as a liveness failure is.
const LATE: Duration = Duration::from_secs(3);

/// How an operation that never completes is reported.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Stalls {
    Violation,
    Note,
    /// One note is enough, and each costs a minute of virtual time.
    Unchecked,
}

pub(super) struct Runner<'a, P: Simulated, M: Model, S> {
    pub(super) campaign: &'a Campaign<'a, P, S>,
    pub(super) model: &'a M,
    pub(super) description: &'a Description<'a, P, M::Input, M::Output>,
    /// Whether to probe for a stuck node that is no violation. The run's outcome stays the same.
    pub(super) names_stuck_node: bool,
    /// The number of pauses after which a node counts as stuck.
    pub(super) probe_pauses: u32,
    /// Whether a violation gets all its evidence. A minimization needs only the rule.
    pub(super) explains: bool,
}

/// The passing run that the determinism check repeats: the one with the most kinds of faults.
struct Sample {
    scenario: Scenario,
    stalls: Stalls,
    fault_kinds: usize,
    hash: u64,
}

impl<'a, P, M, S> Runner<'a, P, M, S>
where
    P: Simulated + Process<Event: FinalEvent>,
    M: Model,
    S: Debug + PartialEq,
{
    pub(super) const fn new(
        campaign: &'a Campaign<'a, P, S>,
        model: &'a M,
        description: &'a Description<'a, P, M::Input, M::Output>,
    ) -> Self {
        // `after_run` may expect the nodes to reflect every operation that was generated.
        let names_stuck_node =
            description.requires_responses && campaign.comparison.after_run.is_none();
        Self {
            campaign,
            model,
            description,
            names_stuck_node,
            probe_pauses: PAUSES,
            explains: true,
        }
    }

    pub(super) fn simulate(
        mut self,
        seeds: Range<u64>,
        mut stalls: Stalls,
    ) -> Result<SimulationReport, SimulatorError> {
        let campaign = self.campaign;
        let mut report = SimulationReport::default();
        let mut sample: Option<Sample> = None;
        let mut has_compared = false;
        let mut choice_bytes = 0;

        for seed in seeds.clone() {
            let scenario = Scenario::new(seed, &campaign.trial);
            let mut tape = Tape::seeded(seed);
            tape.reserve(choice_bytes);
            let run = self.run(&scenario, stalls, tape, None)?;
            choice_bytes = choice_bytes.max(run.outcome.choices.byte_len());
            if run.outcome.violation.is_some() {
                report.add(seed, self.with_requests(&scenario, stalls, run)?);
                return Ok(report);
            }

            let fault_kinds = run.outcome.faults.iter().count();
            if sample.as_ref().is_none_or(|sample| sample.fault_kinds < fault_kinds) {
                sample = Some(Sample { scenario, stalls, fault_kinds, hash: run.outcome.hash });
            }
            if run.notes.stalled_seed.is_some() {
                stalls = Stalls::Unchecked;
            }
            self.names_stuck_node &= run.notes.stuck_node.is_none();
            has_compared |= run.has_compared;
            report.add(seed, run);
        }

        let Some(Sample { scenario, stalls, hash, .. }) = sample else {
            return Ok(report);
        };
        if campaign.comparison.state.is_some() && !has_compared {
            let reason =
                "no state was compared: no node reported an entry with `Context::applying`";
            report.unknown.push((seeds.start, reason.to_owned()));
        }

        report.notes.enabled = campaign.trial.faults;
        if campaign.may_repeat_seeds()
            && self.run(&scenario, stalls, Tape::seeded(scenario.seed), None)?.outcome.hash != hash
        {
            report.notes.nondeterministic_seed = Some(scenario.seed);
        }
        Ok(report)
    }

    /// Repeats a failing run, to add the requests and responses to its timeline.
    fn with_requests(
        &self,
        scenario: &Scenario,
        stalls: Stalls,
        mut failed: CheckedRun,
    ) -> Result<CheckedRun, SimulatorError> {
        let again = self.run(scenario, stalls, Tape::seeded(scenario.seed).with_clients(), None)?;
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
        stalls: Stalls,
        tape: Tape,
        listener: Option<Box<dyn Listener<P> + Send + Sync>>,
    ) -> Result<CheckedRun, SimulatorError> {
        let campaign = self.campaign;
        let settings = campaign.settings(scenario);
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
            pause_ns: settings.chaos_ns * 2 / u64::from(campaign.trial.operations.max(1)),
            has_retries: campaign.has_retries,
            stalls,
            names_stuck_node: self.names_stuck_node,
            probe_pauses: self.probe_pauses,
        };
        let clients = Clients::new(*scenario, options, reopen, self.description);
        let operator = match &campaign.operator {
            Some(factory) => factory.create(),
            None => Box::new(()),
        };
        let mut workload = WithOperator { clients, operator };

        let all = campaign.observers.iter().map(|factory| factory.create()).collect();
        let mut observer =
            (Replicas::new(&campaign.comparison), Observers { all, misaddressed: None });
        let setup = (&settings, campaign.environment_of(scenario));
        let settle = |run: &mut Run<'_, P>| settle(&campaign.eventually, scenario.seed, run);
        let (outcome, deferred, notes) =
            run_deferred(listener, setup, configs, &mut workload, &mut observer, tape, &settle)?;

        let late_from = workload.clients.healed_at.map(|at| at + LATE);
        let is_late = outcome.violation.as_ref().is_some_and(|violation| {
            late_from.is_some_and(|from| outcome.virtual_ns > from.as_nanos())
                || campaign.eventually.iter().any(|check| check.name == violation.rule)
        });

        let (replicas, observers) = observer;
        let unanswered = workload.clients.unanswered.violation();
        let stuck = workload.clients.node_prober.stuck.take();
        let (recorder, stall) = workload.clients.finish();
        let history = recorder.finish();

        let mut run = history::check(outcome, deferred, self.model, &history, self.explains);
        run.has_compared = replicas.has_states();
        run.notes.merge(&notes);
        run.notes.has_late_violation = is_late;
        run.notes.has_settled = !campaign.eventually.is_empty() && run.outcome.holds();
        run.notes.misaddressed = observers.misaddressed;
        match stall {
            Some(stall) if stalls == Stalls::Violation => run.violate(stall),
            Some(_) => run.notes.stalled_seed = Some(scenario.seed),
            None => {}
        }
        match stuck {
            Some(stuck) if self.description.probes_nodes => {
                run.waiting_since_ns = stuck.since_ns;
                run.violate(stuck.violation);
            }
            Some(stuck) => run.notes.stuck_node = Some((scenario.seed, stuck.node)),
            None => {}
        }

        // Plain `simulate` cannot tell which operations may block.
        match unanswered.filter(|_| stalls == Stalls::Violation && run.outcome.holds()) {
            Some(unanswered) if self.description.requires_responses => run.violate(unanswered),
            Some(_) => run.notes.unanswered_seed = Some(scenario.seed),
            None => {}
        }

        if stalls == Stalls::Violation && run.violates_liveness() {
            run.add_last_success(&history);
        }
        Ok(run)
    }
}
