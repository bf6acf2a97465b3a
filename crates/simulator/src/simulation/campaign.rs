//! `Campaign`: the options of `simulate`, and its loop over the seeds.

use std::fmt::{self, Debug};
use std::ops::Range;

use consistency_linearizable::Model;
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::environment::Choose;
use transport::{FinalEvent, NodeId, Process, RequestId, RequestOutcome};

use super::clients::{Clients, Reopen};
use super::operator::{Operator, WithOperator};
use super::replicas::{Comparison, Replicas};
use super::{SimulationReport, Trial};
use crate::{
    Delay, Environment, EnvironmentPlan, FaultPlan, Settings, Simulated, SimulatorError, Tape,
    Workload,
};

/// A builder for [`simulate`](crate::simulate) with further options: comparing replicas and
/// snapshots, retrying requests, a new configuration at each start, and an [`Environment`]. `S` is
/// the type of the compared state.
///
/// ```
/// use simulator::{Campaign, Specification};
/// # use simulator::transport::*;
/// # #[derive(Clone, Debug, Hash)]
/// # struct Answer(RequestId, u64);
/// # impl FinalEvent for Answer { fn ends(&self) -> Option<RequestId> { Some(self.0) } }
/// # struct Counter { count: u64 }
/// # impl Counter { fn snapshot(&self) -> u64 { self.count % 8 } }
/// # impl Process for Counter {
/// #     type Message = (); type Request = RequestId; type Event = Answer; type Record = u64;
/// #     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
/// #         let Input::Request(id) = input else { return };
/// #         self.count += 1;
/// #         cx.applying(Some(self.count), false);
/// #         cx.persist(self.count);
/// #         cx.emit(Answer(id, self.count));
/// #     }
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// # impl Recover for Counter {
/// #     type Config = (); type Error = std::convert::Infallible;
/// #     fn recover(_: &(), records: Vec<Stored<u64>>) -> Result<Self, Self::Error> {
/// #         Ok(Self { count: records.last().map_or(0, |stored| stored.record) })
/// #     }
/// # }
/// # let model = Specification::new(0, |count: &mut u64, (): &()| { *count += 1; *count });
/// # let generate = |id: RequestId, _: &mut dyn Choose| ((), id);
/// # let outcome_of = |Answer(_, count)| Some(RequestOutcome::Done(count));
/// // The snapshot of this counter has only three bits.
/// let report = Campaign::<Counter>::new(&[()])
///     .compare_replicas(|counter| counter.count)
///     .compare_snapshots(|counter, _| counter.snapshot())
///     .simulate(&model, generate, outcome_of, 0..20)?;
/// assert_eq!(
///     report.failure.unwrap().violation.detail,
///     "the snapshot of n0 after entry 8 does not restore its state\n  state: 8\n  restored: 0"
/// );
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[must_use]
pub struct Campaign<'a, P: Simulated, S = ()> {
    nodes: Nodes<'a, P::Config>,
    trial: Trial,
    latency: Option<Delay>,
    environment: Environment<P>,
    /// `Environment::with_plan`, if each seed draws its environment options.
    with_plan: Option<WithPlan<P>>,
    has_retries: bool,
    timeline_max: Option<usize>,
    operator: Option<Box<dyn Fn() -> Operator<'a, P> + 'a>>,
    comparison: Comparison<'a, P, S>,
}

type WithPlan<P> = fn(Environment<P>, &EnvironmentPlan) -> Environment<P>;

enum Nodes<'a, C> {
    Fixed(&'a [C]),
    Opened(u32, Box<dyn Fn(NodeId, u32) -> C + 'a>),
}

impl<'a, P: Simulated> Campaign<'a, P> {
    /// Creates a campaign in which `configs[i]` configures `NodeId(i)`, in every run and after
    /// every restart.
    pub fn new(configs: &'a [P::Config]) -> Self {
        Self::with_nodes(Nodes::Fixed(configs))
    }

    /// Creates a campaign that calls `open` for a new configuration whenever a node starts. Use it
    /// for a state machine whose clones share state, such as a database handle.
    ///
    /// `open` receives the node and its number of restarts in this run. At zero restarts its log is
    /// empty, so its state machine must be empty too.
    /// Earlier configurations of the node may still exist during the call.
    pub fn open(nodes: u32, open: impl Fn(NodeId, u32) -> P::Config + 'a) -> Self {
        Self::with_nodes(Nodes::Opened(nodes, Box::new(open)))
    }

    fn with_nodes(nodes: Nodes<'a, P::Config>) -> Self {
        Self {
            nodes,
            trial: Trial::default(),
            latency: None,
            environment: Environment::new(),
            with_plan: None,
            has_retries: false,
            timeline_max: None,
            operator: None,
            comparison: Comparison { state: None, restored: None, after_run: None },
        }
    }

    /// Compares the nodes after each log entry. Different states are a `divergence` violation,
    /// which names the first such entry and shows both states. `state` must return a copy or digest
    /// of the replicated state that shares nothing mutable with the node.
    ///
    /// The process must have one log, and report each committed entry that it applies with
    /// [`Context::applying`](transport::Context::applying), as the crate `replica` does. If it
    /// reports none, the result is unknown.
    /// [`Context::should_yield`](transport::Context::should_yield) is always true in these runs, so
    /// that a step applies one entry.
    pub fn compare_replicas<S>(self, state: impl Fn(&P) -> S + 'a) -> Campaign<'a, P, S> {
        let Self { nodes, trial, latency, environment, with_plan, has_retries, operator, .. } =
            self;
        let after_run = self.comparison.after_run;
        let comparison = Comparison { state: Some(Box::new(state)), restored: None, after_run };
        Campaign {
            nodes,
            trial,
            latency,
            environment,
            with_plan,
            has_retries,
            timeline_max: self.timeline_max,
            operator,
            comparison,
        }
    }
}

impl<'a, P: Simulated, S> Campaign<'a, P, S> {
    /// Checks a snapshot after each log entry; call
    /// [`compare_replicas`](Campaign::compare_replicas) first. `restored` receives a node and the
    /// index of the entry, loads a snapshot of the node into an empty machine, and returns that
    /// machine's state. A state that differs from the node's is a `snapshot` violation.
    pub fn compare_snapshots(mut self, restored: impl Fn(&P, u64) -> S + 'a) -> Self {
        self.comparison.restored = Some(Box::new(restored));
        self
    }

    /// Lets a client whose request has an unknown outcome send the same request to the next node,
    /// up to eight times. During the chaos phase, clients also drop one response in four. The
    /// history has one operation for all attempts, so a service that executes a request twice is
    /// not linearizable.
    pub const fn retry_requests(mut self) -> Self {
        self.has_retries = true;
        self
    }

    /// Runs a second workload beside the clients, for membership changes and upgrades. `new`
    /// creates it for each run. It receives all events. Its timers start at
    /// [`OPERATOR_TIMER`](crate::OPERATOR_TIMER), and so should its request IDs.
    pub fn operator<W: Workload<P> + 'a>(mut self, new: impl Fn() -> W + 'a) -> Self {
        self.operator = Some(Box::new(move || Box::new(new())));
        self
    }

    /// Calls `inspect` for each node at the end of each run, with its process unless it is down. A
    /// failing seed runs twice.
    pub fn after_run(mut self, inspect: impl Fn(NodeId, Option<&P>) + 'a) -> Self {
        self.comparison.after_run = Some(Box::new(inspect));
        self
    }

    /// Sets the length of the timeline, in place of the default of [`Settings::timeline_max`].
    pub const fn timeline_max(mut self, entries: usize) -> Self {
        self.timeline_max = Some(entries);
        self
    }

    /// Sets the number of clients and operations, and the faults.
    pub fn trial(mut self, trial: Trial) -> Self {
        self.trial = trial;
        self
    }

    /// Sets the latency of the healthy network, in place of the default of [`Settings::delay`].
    pub const fn latency(mut self, latency: Delay) -> Self {
        self.latency = Some(latency);
        self
    }

    /// Sets the environment of each run.
    pub fn environment(mut self, environment: Environment<P>) -> Self {
        self.environment = environment;
        self
    }

    /// Adds random options to the environment of each seed: see [`EnvironmentPlan::swarm`].
    pub fn swarm_environment(mut self) -> Self
    where
        P::Message: DeserializeOwned + Serialize,
        P::Record: DeserializeOwned + Serialize,
    {
        self.with_plan = Some(Environment::with_plan);
        self
    }

    /// The environment of one seed. Triggered faults are drawn whenever the user has set a
    /// detector, even without `swarm_environment`.
    fn environment_of(&self, seed: u64, chaos_ns: u64) -> Environment<P> {
        let choices = &mut Tape::seeded_stream(seed, 3);
        let plan = EnvironmentPlan::swarm(choices, self.trial.faults, chaos_ns);
        let mut environment = self.environment.clone();
        if let Some(with_plan) = self.with_plan {
            return with_plan(environment, &plan);
        }
        if environment.detectors.is_some() {
            environment.triggered = environment.triggered.or(plan.triggered);
        }
        environment
    }

    /// Like [`simulate`](crate::simulate), with these options.
    ///
    /// # Errors
    ///
    /// The same as [`Environment::run`].
    pub fn simulate<M: Model>(
        &self,
        model: &M,
        generate: impl Fn(RequestId, &mut dyn Choose) -> (M::Input, P::Request),
        outcome_of: impl Fn(P::Event) -> Option<RequestOutcome<M::Output>>,
        seeds: Range<u64>,
    ) -> Result<SimulationReport, SimulatorError>
    where
        P: Process<Event: FinalEvent>,
        S: Debug + PartialEq,
    {
        let Trial { clients, operations, chaos, faults } = self.trial;
        let chaos_ns = u64::try_from(chaos.as_nanos()).unwrap_or(u64::MAX);
        let pause_ns = chaos_ns.saturating_mul(2) / u64::from(operations.max(1));
        let compares = self.comparison.state.is_some();
        let (mut report, mut has_compared) = (SimulationReport::default(), false);

        for seed in seeds.clone() {
            // Stream 1 of the seed draws the plan, so that the run's own tape holds only the run.
            let plan = FaultPlan::swarm(&mut Tape::seeded_stream(seed, 1), faults, chaos_ns);
            let mut settings = Settings { plan, chaos_ns, ..Settings::new(self.nodes.count()) };
            settings.delay = self.latency.unwrap_or(settings.delay);
            settings.timeline_max = self.timeline_max.unwrap_or(settings.timeline_max);
            settings.check()?;

            let mut environment = self.environment_of(seed, chaos_ns);
            environment.always_yields = compares;

            let mut attempt = |tape| {
                let opened: Vec<P::Config>;
                let (configs, reopen) = match &self.nodes {
                    Nodes::Fixed(configs) => (*configs, None),
                    Nodes::Opened(count, open) => {
                        opened = (0..*count).map(|node| open(NodeId(node), 0)).collect();
                        (&opened[..], Some(Reopen::new(&**open)))
                    }
                };

                let clients = Clients::new(
                    clients,
                    pause_ns,
                    self.has_retries,
                    reopen,
                    &generate,
                    &outcome_of,
                );
                let operator = match &self.operator {
                    Some(new) => new(),
                    None => Box::new(()),
                };
                let mut workload = WithOperator { clients, operator };

                let mut replicas = Replicas::new(&self.comparison);
                let outcome = environment.clone().run(
                    &settings,
                    configs,
                    &mut workload,
                    &mut replicas,
                    tape,
                )?;
                has_compared |= replicas.has_states();
                Ok::<_, SimulatorError>((outcome, workload.clients.into_recorder()))
            };

            let (outcome, recorder) = attempt(Tape::seeded(seed))?;
            report.add(seed, outcome, model, recorder);
            if let Some(failure) = &mut report.failure {
                // Run the seed again, to add the requests and responses to its timeline.
                let (again, _) = attempt(Tape::seeded(seed).with_clients())?;
                // The second run of a nondeterministic process would not explain the violation.
                if again.violation == failure.outcome.violation {
                    failure.outcome = again;
                }
                return Ok(report);
            }
        }

        if compares && !has_compared && !seeds.is_empty() {
            let reason =
                "no state was compared: no node reported an entry with `Context::applying`";
            report.unknown.push((seeds.start, reason.to_owned()));
        }
        Ok(report)
    }
}

impl<C> Nodes<'_, C> {
    fn count(&self) -> u32 {
        match self {
            Self::Fixed(configs) => configs.len() as u32,
            Self::Opened(count, _) => *count,
        }
    }
}

impl<P: Simulated, S> Debug for Campaign<'_, P, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Campaign")
            .field("nodes", &self.nodes.count())
            .field("trial", &self.trial)
            .field("environment", &self.environment)
            .field("has_retries", &self.has_retries)
            .finish_non_exhaustive()
    }
}
