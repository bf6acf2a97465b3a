//! Runs the simulation for one seed: its clients, its operator, and the replica comparison.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use simulator::{Campaign, Environment, SlowSteps, Specification};

use super::clients::{Access, Clients, ServiceDefect};
use super::operator::Operator;
use super::scenario::{Profile, Scenario};
use super::view::{Candidate, View};
use super::volume::Volume;
use super::{Generator, Report, Simulated, Simulation, Violation};
use super::{backups, difference, empty_directory, evidence, runtime_log, triggers};
use crate::application::Kind;
use crate::codec;
use crate::server::{Query, Server};

/// The number of entries between expensive checks: any comparison under load, and the transfer of
/// an on-disk state to a new database.
const SPARSE_INTERVAL: u64 = 16;

/// How long the peers of a busy node wait for it.
const STEP_LIMIT: Duration = Duration::from_millis(250);

/// The result of one seed.
pub(super) struct Run<S: Simulated> {
    pub(super) report: Report,
    /// The first replica state that was observed at each log index.
    pub(super) views: BTreeMap<u64, View<S>>,
    /// See [`Clients::fingerprint`].
    pub(super) fingerprint: u64,
}

impl<S: Simulated> Simulation<S> {
    pub(super) fn run_seed(
        &self,
        seed: u64,
        generator: Generator<'_, S>,
    ) -> Result<Run<S>, Violation> {
        let inconclusive = |why: String| Violation::new(seed, "inconclusive", why);
        let mut current = S::simulated_build();
        current.build.entry_version = self.entry_version;
        let builds: Vec<_> = [&current].into_iter().chain(&self.previous).collect();

        let directory = matches!(current.build.kind, Kind::Disk(_)).then(tempfile::tempdir);
        let directory = directory
            .transpose()
            .map_err(|error| inconclusive(format!("no temporary directory: {error}")))?;
        let roots = directory
            .iter()
            .flat_map(|it| (0..=self.options.nodes).map(|n| it.path().join(n.to_string())));
        let volumes: Vec<_> = roots.map(Volume::new).collect();

        let mut scenario = Scenario::draw(
            seed,
            self.options,
            current.build,
            self.previous.as_ref().map(|it| it.build),
            &volumes,
        );

        let backups = scenario.restores.then(tempfile::tempdir).transpose();
        let backups =
            backups.map_err(|it| inconclusive(format!("no temporary directory: {it}")))?;
        let first_build = scenario.previous.unwrap_or(scenario.current);
        let backup = backups.as_ref().map(|it| backups::write(first_build, it.path())).transpose();
        let backup = backup.map_err(|error| Violation::new(seed, "backup", error.to_string()))?;
        scenario.backup = backup.as_ref();

        let report =
            RefCell::new(Report { restores: backup.is_some().into(), ..Report::default() });
        let unfinished = Cell::new(scenario.clients);
        let clients = Clients::<S>::new(generator, &builds, scenario.has_retries, &unfinished);
        let clients = RefCell::new(clients);
        let comparison = RefCell::new(Comparison::<S>::new(scenario, &builds));
        let timers = timers_query(&builds);
        let states = RefCell::new(BTreeMap::new());
        let campaign = campaign(&scenario).after_run(|node, server| {
            // A failed run is repeated, and a nondeterministic service may then end elsewhere.
            states.borrow_mut().entry(node).or_insert_with(|| evidence::describe(node, server));
        });
        let campaign = campaign.operator(|| {
            clients.borrow_mut().restart();
            Operator::new(scenario, timers.clone(), &report, &unfinished)
        });

        let counter = Specification::new(0, |count: &mut u64, access: &Access| {
            *count += u64::from(*access == Access::Write);
            *count
        });
        let counter = counter.reads(|access| *access == Access::Read);
        let next_request = |id, choices: &mut dyn transport::environment::Choose| {
            clients.borrow_mut().next_request(id, choices)
        };
        let on_event = |event| clients.borrow_mut().on_event(event);
        let seeds = seed..seed + 1;
        let result = if scenario.compares {
            campaign
                .compare_replicas(|server| comparison.borrow_mut().replica(server))
                .compare_unsynced_states()
                .compare_snapshots(|server, index| comparison.borrow_mut().restored(server, index))
                .test(&counter, next_request, on_event)
                .simulate(seeds)
        } else {
            campaign.test(&counter, next_request, on_event).simulate(seeds)
        };

        let (clients, comparison) = (clients.into_inner(), comparison.into_inner());
        let fingerprint = clients.fingerprint();
        let nodes = states.into_inner().into_values().collect();
        if let Some((rule, detail)) = clients.defect.or(comparison.defect) {
            return Err(Violation { nodes, ..Violation::new(seed, rule, detail) });
        }
        let mut result = result.map_err(|error| inconclusive(error.to_string()))?;
        if let Some(failure) = result.failure.take() {
            return Err(Violation::of(*failure, comparison.difference, nodes, result.notes()));
        }
        if let Some((_, reason)) = result.unknown.first() {
            return Err(inconclusive(reason.clone()));
        }

        if scenario.is_healthy() && clients.stability.has_unknown_outcome {
            let detail = "a write ends as unknown, without a fault or a change of the leader";
            return Err(Violation { nodes, ..Violation::new(seed, "overload", detail) });
        }

        let operations = result.operations;
        let mut report = Report { seeds: 1, operations, campaigns: result, ..report.into_inner() };
        report.add(&clients.report);
        Ok(Run { report, views: comparison.views, fingerprint })
    }
}

fn campaign<'a>(scenario: &'a Scenario<'_>) -> Campaign<'a, Server> {
    let mut environment = Environment::new().codec().slow_steps(SlowSteps::new(STEP_LIMIT));
    if scenario.stores_log {
        environment = environment.stored_log(runtime_log::create);
    }

    let mut campaign = Campaign::open(scenario.nodes(), |node, _| scenario.first(node))
        .trial(scenario.trial())
        .timeline_max(evidence::RECORDED_MAX)
        .environment(environment.triggers(triggers::detector()));
    if let Some(latency) = scenario.latency() {
        campaign = campaign.latency(latency);
    }
    if scenario.has_retries { campaign.retry_requests() } else { campaign }
}

/// Builds a query that returns the `Timers` on a node running any of `builds`.
fn timers_query<C>(builds: &[&Candidate<C>]) -> Query {
    let readers: Vec<_> = builds.iter().map(|build| build.timers).collect();
    Query(Arc::new(move |machine| {
        let timers = readers.iter().find_map(|timers| timers(machine.state()));
        codec::encode(&timers).unwrap_or_default().into()
    }))
}

/// The views that the simulator compares, and the details that explain a mismatch.
struct Comparison<'a, S: Simulated> {
    scenario: Scenario<'a>,
    builds: &'a [&'a Candidate<S::Contents>],
    views: BTreeMap<u64, View<S>>,
    /// The entries after which a state on disk was transferred.
    transferred: BTreeSet<u64>,
    /// A description of the state difference that caused the first violation.
    difference: Option<String>,
    defect: Option<ServiceDefect>,
}

impl<'a, S: Simulated> Comparison<'a, S> {
    fn new(scenario: Scenario<'a>, builds: &'a [&'a Candidate<S::Contents>]) -> Self {
        let (views, transferred) = (BTreeMap::new(), BTreeSet::new());
        Self { scenario, builds, views, transferred, difference: None, defect: None }
    }

    fn replica(&mut self, server: &Server) -> View<S> {
        let machine = server.machine();
        let index = machine.applied_index();
        if self.scenario.profile == Profile::Load && !index.is_multiple_of(SPARSE_INTERVAL) {
            return View::SKIPPED;
        }
        let own = View::of(machine, self.builds);
        if machine.halt().is_some() {
            return own;
        }

        let first = self.views.entry(index).or_insert_with(|| View::of(machine, self.builds));
        if *first != own {
            self.difference.get_or_insert_with(|| difference::describe(first, &own));
        }
        if let Some(cause) = own.error() {
            self.defect.get_or_insert(("encoding", cause.to_owned()));
        }
        own
    }

    fn restored(&mut self, server: &Server, index: u64) -> View<S> {
        let machine = server.machine();
        let is_due = index.is_multiple_of(SPARSE_INTERVAL) && machine.halt().is_none();
        let restored = match self.scenario.volumes.first() {
            _ if self.scenario.profile == Profile::Load => return View::SKIPPED,
            None => View::restored(machine, index, self.builds),
            Some(volume) if is_due && self.transferred.insert(index) => {
                let directory = volume.root().with_file_name("restored");
                empty_directory(&directory);
                View::transferred(machine, &directory, self.builds)
            }
            Some(_) => return View::SKIPPED,
        };

        let own = View::of(machine, self.builds);
        if own != restored {
            self.difference.get_or_insert_with(|| difference::describe(&own, &restored));
        }
        restored
    }
}
