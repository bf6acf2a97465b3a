//! The `System` trait, which adapts a protocol to the simulator: process, workload, invariants and
//! verdict.

use std::fmt;
use std::time::Duration;

use concord_models::error::TestbedError;
use consistency::History;
use consistency::report::Finding;
use consistency::verdict::Consistency;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use simulator::diagram::space_time::{Row, SpaceTime};
use simulator::{
    Choices, Environment, Fault, FaultPlan, FaultSet, Inspector, Observer, Outcome, Settings,
    Simulated, Tape, Workload,
};
use transport::environment::Choose;
use transport::{Describe, Effect, NodeId, Process, Recover, Summary};

use super::case::{Case, Setup, nanos};
use super::clients::short_names;
use super::disks::EmptyLogs;
use super::evidence::Evidence;
use super::faults::Faults;
use super::situations::Situations;
use super::tally::Tally;

/// The default number of seeds. A system overrides it if far fewer find all its injected bugs.
const SEEDS_DEFAULT: u64 = 3_000;
/// How long the cluster may take to complete all requests after the last fault, per 25 clients. A
/// node that admits three requests at a time rejects most requests of many clients.
const PROGRESS: Duration = Duration::from_secs(30);
/// A run that exceeds this number of events is aborted with an unknown verdict.
const EVENTS_MAX: u64 = 20_000_000;

/// A protocol as `concord sim` runs it. The implementations are in `concord-campaigns`.
pub trait System {
    /// The state machine that runs on every node.
    type Process: Simulated
        + 'static
        + Describe
        + Process<Message: DeserializeOwned + Serialize, Record: DeserializeOwned + Serialize>;
    /// The limits of the nodes. A seed also draws small ones, because otherwise the code that
    /// handles a limit never runs.
    type Limits: DeserializeOwned + Serialize;
    /// The clients.
    type Clients: Workload<Self::Process>;
    /// The observer that checks the invariants after every step.
    type Invariants: Observer<Self::Process>;

    /// The name and the description.
    const ABOUT: About;

    /// The duration of fault injection, in virtual time. An outage extends it.
    const CHAOS: Duration = Duration::from_secs(4);

    /// The default number of seeds.
    const SEEDS: u64 = SEEDS_DEFAULT;

    /// The rare situations that a campaign with the default number of seeds must cover.
    const SITUATIONS: &[&str] = &[];

    /// The protocol's handling of a node with an empty log.
    const EMPTY_LOGS: EmptyLogs = EmptyLogs::Unchecked;

    /// Whether a node with the rank [`Summary::LEADS`] has won an election.
    const LEADER_IS_ELECTED: bool = true;

    /// Adjusts the simulator settings to the node limits, and defines the events that trigger
    /// faults.
    fn environment(_: &Self::Limits, _: &mut Settings) -> Environment<Self::Process> {
        Environment::new().triggers(|_, effects| {
            let is_checkpoint = |effect: &_| matches!(effect, Effect::Checkpoint { .. });
            effects.iter().any(is_checkpoint).then_some("writes a checkpoint")
        })
    }

    /// The faults that the protocol tolerates. [`About::assumes`] must explain any that are
    /// excluded.
    fn faults() -> FaultSet {
        FaultSet::all()
    }

    /// Draws the limits of the nodes. Choices of zero select the normal limits.
    fn limits(choices: &mut impl Choose) -> Self::Limits;

    /// The normal limits, without an operator or any extra load.
    fn plain_limits() -> Self::Limits {
        Self::limits(&mut Tape::replay(Choices::new()))
    }

    /// Draws the faults that the workload injects itself. Called only if the list of faults
    /// [allows them](Faults::allows_own_faults).
    fn draw_own_faults(_: &mut Self::Limits, _: &mut impl Choose) {}

    /// Turns off the features that inject a fault which the list [forbids](Faults::forbids).
    fn drop_forbidden_faults(_: &mut Self::Limits, _: &Faults) {}

    /// The configuration of node `id` among `nodes`.
    fn config(
        limits: &Self::Limits,
        id: NodeId,
        nodes: &[NodeId],
    ) -> Result<<Self::Process as Recover>::Config, TestbedError>;

    /// Creates the clients and the invariant checker of one run. They may share a record of
    /// requests and responses.
    fn players(case: &Case, limits: &Self::Limits) -> (Self::Clients, Self::Invariants);

    /// Checks the whole run, and adds a violation to the outcome unless there is one.
    fn verdict(outcome: Outcome, clients: Self::Clients, invariants: Self::Invariants) -> SeedRun;

    /// The state of a node for the HTML report. Without rows, the report shows it as text.
    fn rows(_: &Self::Process) -> Vec<Row> {
        Vec::new()
    }

    /// Additional state of a node for a failure report.
    fn details(_: &Self::Process) -> Option<String> {
        None
    }

    /// Adds chapters to the HTML report of a run in which no invariant was violated.
    fn annotate(_: &Self::Clients, _: &mut SpaceTime) {}
}

/// All faults, and lost disks.
pub fn faults_and_lost_disks() -> FaultSet {
    let mut faults = FaultSet::all();
    faults.insert(Fault::LostDisk);
    faults
}

/// The description of a protocol, for `concord sim --list`.
#[derive(Clone, Copy, Debug)]
pub struct About {
    /// The name on the command line.
    pub name: &'static str,
    /// A one-line summary.
    pub what: &'static str,
    /// Its guarantees.
    pub promise: &'static str,
    /// How a campaign checks them.
    pub checked: &'static str,
    /// The crates that implement it.
    pub crates: &'static [&'static str],
    /// The excluded faults, and why. Empty if there are none.
    pub assumes: &'static str,
    /// The consistency model that it gives up by design. A campaign prints a counterexample.
    pub gives_up: Option<Consistency>,
}

impl About {
    /// Why a fault is excluded.
    pub const fn why_without(&self, fault: Fault) -> &'static str {
        match fault {
            Fault::LostDisk => "its nodes cannot recover without their disks",
            _ => self.assumes,
        }
    }
}

/// The result of one run.
pub struct SeedRun {
    /// The simulator's outcome, including any violation in the client history.
    pub outcome: Outcome,
    /// The outcomes of the clients' operations.
    pub tally: Tally,
    /// Coverage counters.
    pub situations: Situations,
    /// The operations behind a violation.
    pub evidence: Vec<Evidence>,
    /// Builds the client history for `concord check`, if the protocol has one.
    pub history: Option<WriteHistory>,
    /// The operations that violate the model which the protocol gives up by design, as text.
    pub given_up: Option<Vec<String>>,
    /// The space-time diagram, if one was requested.
    pub diagram: Option<SpaceTime>,
}

impl SeedRun {
    /// The result of a run that has no client history.
    pub const fn new(outcome: Outcome, tally: Tally, situations: Situations) -> Self {
        Self {
            outcome,
            tally,
            situations,
            evidence: Vec::new(),
            history: None,
            given_up: None,
            diagram: None,
        }
    }

    /// The times at which the operations of a counterexample were called.
    pub(crate) fn calls_ms(&self) -> impl Iterator<Item = u64> {
        self.evidence.iter().filter_map(|line| line.call_ms)
    }
}

impl fmt::Debug for SeedRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SeedRun").field("outcome", &self.outcome).finish_non_exhaustive()
    }
}

/// Builds a history on demand.
pub type WriteHistory = Box<dyn FnOnce() -> Result<History, consistency::Error>>;

/// A type-erased system under test.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// The description for users.
    pub about: About,
    /// The duration of fault injection, in virtual time. An outage extends it.
    pub chaos: Duration,
    /// The default number of seeds.
    pub seeds: u64,
    /// The situations that a campaign of the default size must cover.
    pub situations: &'static [&'static str],
    /// The protocol's handling of a node with an empty log.
    pub empty_logs: EmptyLogs,
    /// The faults that the protocol tolerates.
    pub faults: fn() -> FaultSet,
    /// Draws the limits of the nodes.
    pub limits: fn(&mut Tape, &Faults) -> serde_json::Result<serde_json::Value>,
    /// The normal limits, without an operator or any extra load.
    pub plain_limits: fn() -> serde_json::Result<serde_json::Value>,
    /// Runs one seed.
    pub run: fn(&Case, &Setup, Tape) -> Result<SeedRun, TestbedError>,
}

impl Entry {
    /// Erases the types of a system.
    pub const fn of<S: System>() -> Self {
        Self {
            about: S::ABOUT,
            chaos: S::CHAOS,
            seeds: S::SEEDS,
            situations: S::SITUATIONS,
            empty_logs: S::EMPTY_LOGS,
            faults: S::faults,
            limits: |choices, faults| {
                let mut limits = S::limits(choices);
                if faults.allows_own_faults() {
                    S::draw_own_faults(&mut limits, choices);
                }
                S::drop_forbidden_faults(&mut limits, faults);
                serde_json::to_value(limits)
            },
            plain_limits: || serde_json::to_value(S::plain_limits()),
            run: run_system::<S>,
        }
    }
}

fn run_system<S: System>(case: &Case, setup: &Setup, tape: Tape) -> Result<SeedRun, TestbedError> {
    let limits = S::Limits::deserialize(&setup.limits)
        .map_err(|error| TestbedError::at("the limits of the nodes", error))?;

    let nodes: Vec<NodeId> = (0..case.nodes).map(NodeId).collect();
    let mut configs = Vec::with_capacity(nodes.len());
    for &id in &nodes {
        configs.push(S::config(&limits, id, &nodes)?);
    }

    let (mut clients, mut invariants) = S::players(case, &limits);
    let mut settings = settings(case, setup, S::CHAOS);
    let mut environment = S::environment(&limits, &mut settings).swarm_codec();
    if setup.stores_log {
        environment = environment.stored_log(super::runtime_log::create);
    }
    if setup.is_thorough {
        environment = environment.thorough();
    }

    let Some(drawn) = setup.drawn else {
        let outcome = environment.run(&settings, &configs, &mut clients, &mut invariants, tape);
        return Ok(S::verdict(outcome.map_err(TestbedError::new)?, clients, invariants));
    };

    let diagram = SpaceTime::new(S::ABOUT.name, nodes.iter().map(NodeId::to_string))
        .moments_max(drawn.moments_max)
        .from_ns(drawn.from_ns);
    let inspector: Inspector<S::Process> = Box::new(move |_, process, state| {
        if let Some(details) = S::details(process) {
            state.rest = format!("{details}  {}", state.rest);
        }
        if drawn.is_report { S::rows(process) } else { Vec::new() }
    });
    let (outcome, mut diagram) = environment
        .record_with(&settings, &configs, &mut clients, &mut invariants, tape, (diagram, inspector))
        .map_err(TestbedError::new)?;

    diagram.reword(short_names);
    if drawn.is_report {
        diagram.separate_notifications();
    }
    if drawn.is_report && outcome.holds() {
        open_at_first_activity::<S>(&mut diagram);
        S::annotate(&clients, &mut diagram);
    }

    let run = S::verdict(outcome, clients, invariants);
    // The client history is checked after the run, so its violation is not yet in the diagram.
    if let Some(violation) = &run.outcome.violation {
        diagram.end(Finding::Violated, violation.to_string());
        open_at_counterexample(&mut diagram, &run);
    } else if let Some(reason) = &run.outcome.unknown {
        diagram.end(Finding::Unknown, reason);
    }
    Ok(SeedRun { diagram: Some(diagram), ..run })
}

/// Opens the report of a violated history at the first response after its last relevant call.
fn open_at_counterexample(diagram: &mut SpaceTime, run: &SeedRun) {
    if let Some(call_ms) = run.calls_ms().max()
        && let Some(event) = diagram.find(None, &|event| {
            event.at_ns() / 1_000_000 >= call_ms && event.responds_to().is_some()
        })
    {
        diagram.open_at(event);
    }
}

/// Skips the idle start of a run: opens its report at the first election, or else at the first
/// message.
fn open_at_first_activity<S: System>(diagram: &mut SpaceTime) {
    let election = diagram
        .find(None, &|event| S::LEADER_IS_ELECTED && event.new_rank() == Some(Summary::LEADS));
    if let Some(event) = election.or_else(|| diagram.find(None, &|event| event.sender().is_some()))
    {
        diagram.open_at(event);
    }
}

fn settings(case: &Case, setup: &Setup, chaos: Duration) -> Settings {
    Settings {
        // A duration in the settings would leave no time for an outage.
        plan: FaultPlan { chaos_ns: nanos(case.phase(chaos)), ..setup.plan.clone() },
        progress_ns: nanos(PROGRESS * case.clients.div_ceil(25)),
        events_max: EVENTS_MAX,
        runs_founding: setup.runs_founding,
        ..Settings::new(case.nodes)
    }
}
