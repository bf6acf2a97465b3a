//! Deterministic simulation of a user's service, with fault injection.
//!
//! The simulator runs `Server`, the process that `Node` runs. A seed's lowest bits select its
//! scenario:
//!
//! | bit | clear | set |
//! |---|---|---|
//! | 0 | sessions alone prevent duplicates; some writes have keys, which expire and fill the table | all writes have keys, and are repeated at other nodes |
//! | 1 | three fixed members | a fourth node is added, and any node is removed |
//! | 2 | steps take no time | some steps are slow, also beyond the step limit |
//!
//! The limit of the key table varies with the seed too. A run with an upgrade begins at the newest
//! entry version, as the guide demands; the others agree on it first.
//!
//! Comparing replicas limits a step to one entry. So every fifth seed (4, 9, and so on)
//! compares nothing, and applies entries in batches as in production.
//!
//! A reply can depend on the log index and time, which no sequential model can predict. So
//! linearizability is shown in two parts. The state counts its commands, every reply and read
//! carries the count, and the checker verifies the history of that counter. And the replicas are
//! compared after every entry, so each count stands for one state and one reply.

mod difference;
mod disk;
pub use disk::Inspect;
mod operator;
mod report;
pub use report::{Report, Violation};
mod view;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use simulator::{Campaign, Environment, SlowSteps, Specification};
use transport::{Choose, Ended, RequestId};

use crate::application::{Build, Kind};
use crate::codec::{self, COMMAND_DEPTH_MAX, STATE_DEPTH_MAX};
use crate::server::{Event, Operation, Query, Request, Server};
use crate::{Error, OnDisk, Replicated, Service};
use operator::{Operator, Scenario};
use view::{Candidate, View};

/// The first seed runs again this much later, to expose a state that depends on the system clock.
const RERUN_DELAY: Duration = Duration::from_millis(1_050);

/// A state on disk is copied to a new database after so many entries, because that is slow.
const TRANSFER_INTERVAL: u64 = 16;

/// What can be simulated: a [`Service`] with `Clone`, `Debug` and `PartialEq`, and [`OnDisk`] of a
/// service with [`Inspect`]. Replies need `Debug` and `PartialEq`.
pub trait Simulated: Replicated<Reply: Debug + PartialEq> {
    /// What is compared between nodes.
    type Contents: Debug + PartialEq;

    #[doc(hidden)]
    fn simulated_build() -> Candidate<Self::Contents>;
}

impl<S: Service<Reply: Debug + PartialEq> + Clone + Debug + PartialEq> Simulated for S {
    type Contents = S;

    fn simulated_build() -> Candidate<S> {
        Candidate::current()
    }
}

impl<D: Inspect<Reply: Debug + PartialEq>> Simulated for OnDisk<D> {
    type Contents = D::Contents;

    fn simulated_build() -> Candidate<D::Contents> {
        disk::candidate::<D>()
    }
}

/// Runs a service in a simulated cluster, once for each of `seeds` seeds. `command` draws the
/// commands of the clients.
///
/// Each run has crashes, partitions, lost and repeated messages, slow disks, clock faults, retries,
/// snapshots and leadership transfers; every second pair of seeds has membership changes. It checks
/// linearizability, and for most seeds it compares the replicas and restores a snapshot after every
/// entry. [`Simulation`] adds upgrades, and the [guide](crate::docs::testing) has an example.
///
/// A state on disk runs on real files in a temporary directory. Its commits fail at random, and a
/// crash loses what the database has not written to its files.
///
/// # Errors
///
/// The first violation, with its seed and cause.
pub fn simulate<S: Simulated>(
    seeds: u64,
    command: impl Fn(&mut Random<'_>) -> S::Command,
) -> Result<Report, Violation> {
    Simulation::<S>::new().run(0..seeds, command)
}

/// The seeded source of a simulated client's choices.
pub struct Random<'a>(&'a mut dyn Choose);

impl Random<'_> {
    /// A number in `0..bound`, or zero if that is empty.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0.choose(bound.max(1))
    }

    /// One of the items.
    ///
    /// # Panics
    ///
    /// There is none.
    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize].clone()
    }
}

impl Debug for Random<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Random")
    }
}

/// [`simulate`] with options: a range of seeds, and a rolling upgrade from an earlier build.
#[derive(Debug)]
#[must_use]
pub struct Simulation<S: Simulated> {
    previous: Option<Candidate<S::Contents>>,
}

/// What one seed leaves for the report.
struct Run<S: Simulated> {
    report: Report,
    /// The first view after each entry.
    views: BTreeMap<u64, View<S>>,
}

impl<S: Service<Reply: Debug + PartialEq> + Clone + Debug + PartialEq> Simulation<S> {
    /// Starts all nodes with the build `Old`, and restarts them with `S` one by one. Some are
    /// rolled back in between. Old and new replicas must agree until the new version is in force.
    pub fn upgrade_from<Old: Service>(self) -> Self {
        Self { previous: Some(Candidate::previous::<Old>()) }
    }
}

impl<D: Inspect<Reply: Debug + PartialEq>> Simulation<OnDisk<D>> {
    /// As for a state in memory. Each build opens the other one's databases, and loads its views.
    pub fn upgrade_from<Old: Inspect<Contents = D::Contents>>(self) -> Self {
        Self { previous: Some(disk::candidate::<Old>()) }
    }
}

impl<S: Simulated> Simulation<S> {
    /// A simulation in which all nodes run `S`.
    pub const fn new() -> Self {
        Self { previous: None }
    }

    /// Runs each seed, and takes at least a second. To reproduce a violation, pass its seed alone.
    ///
    /// # Errors
    ///
    /// The first violation, with its seed and cause.
    pub fn run(
        &self,
        seeds: Range<u64>,
        command: impl Fn(&mut Random<'_>) -> S::Command,
    ) -> Result<Report, Violation> {
        let first_seed = seeds.start;
        if seeds.is_empty() {
            return Err(Violation::new(first_seed, "inconclusive", "there is no seed to run"));
        }
        let Run { mut report, views } = self.run_seed(first_seed, &command)?;
        let rerun_at = Instant::now() + RERUN_DELAY;
        for seed in seeds.skip(1) {
            report.add(&self.run_seed(seed, &command)?.report);
        }
        thread::sleep(rerun_at.saturating_duration_since(Instant::now()));
        let again = self.run_seed(first_seed, &command)?.views;
        let pairs = views.iter().filter_map(|(index, one)| Some((index, one, again.get(index)?)));
        if let Some((index, one, other)) = pairs.into_iter().find(|(_, one, other)| one != other) {
            let detail = format!(
                "a second later, the same seed gives another state after entry {index}: the service or the drawn commands depend on the system clock or other outside state\n  {}",
                difference::describe(one, other)
            );
            return Err(Violation::new(first_seed, "divergence", detail));
        }
        if report.writes == 0 {
            return Err(Violation::new(first_seed, "inconclusive", "no write was applied"));
        }
        Ok(report)
    }

    /// The write for a drawn command, or the rule that it violates. With `as_old`, a command that
    /// the previous build has too is encoded by that build.
    fn write(
        &self,
        key: Option<&[u8]>,
        command: &S::Command,
        as_old: bool,
    ) -> Result<Operation, (&'static str, String)> {
        let write =
            Operation::write::<S>(key, command).map_err(|it| ("encoding", it.to_string()))?;
        let old = self.previous.as_ref().zip(write.command());
        let Some(old) = old.and_then(|(previous, bytes)| (previous.rewrite)(key, bytes)) else {
            return Ok(write);
        };
        if let Some(Err(cause)) =
            old.command().map(|it| codec::decode::<S::Command>(it, COMMAND_DEPTH_MAX))
        {
            return Err((
                "upgrade",
                format!("the new build cannot decode an old command: {cause}"),
            ));
        }
        Ok(if as_old { old } else { write })
    }

    fn run_seed(
        &self,
        seed: u64,
        command: &impl Fn(&mut Random<'_>) -> S::Command,
    ) -> Result<Run<S>, Violation> {
        let (has_retries, current) = (seed & 1 == 1, S::simulated_build());
        let builds: Vec<&Candidate<S::Contents>> =
            [Some(&current), self.previous.as_ref()].into_iter().flatten().collect();
        let previous: Option<Build> = self.previous.as_ref().map(|it| it.build);
        // Both builds begin at the entry version that the previous one had reached.
        let starting = |mut build: Build| {
            if let Some(previous) = previous {
                build.entry_versions.initial = previous.entry_versions.supported;
            }
            build
        };
        let directory = matches!(current.build.kind, Kind::Disk(_)).then(tempfile::tempdir);
        let directory = directory.transpose().map_err(|error| {
            Violation::new(seed, "inconclusive", format!("no temporary directory: {error}"))
        })?;
        let scenario = Scenario {
            directory: directory.as_ref().map(tempfile::TempDir::path),
            current: starting(current.build),
            previous: previous.map(starting),
            has_retries,
            changes_members: seed & 2 == 2,
            key_bytes_max: key_bytes_max(seed),
        };
        let (report, views) = (RefCell::new(Report::default()), RefCell::new(BTreeMap::new()));
        // The part of the state behind a violation, which the simulator cannot name.
        let part = RefCell::new(None);
        let note_difference = |one: &View<S>, other: &View<S>| {
            if one != other {
                part.borrow_mut().get_or_insert_with(|| difference::describe(one, other));
            }
        };
        let (unusable, transferred) = (RefCell::new(None), RefCell::new(BTreeSet::new()));

        let campaign = Campaign::<Server>::open(scenario.nodes(), |node, _| scenario.first(node))
            .environment(environment(seed & 4 != 0))
            .operator(|| Operator::new(scenario, &report));
        let campaign = if has_retries { campaign.retry_requests() } else { campaign };
        let replica = |server: &Server| {
            let view = || View::of(server.machine(), &builds);
            if server.machine().halt().is_some() {
                return view();
            }
            let mut views = views.borrow_mut();
            let first = views.entry(server.machine().applied_index()).or_insert_with(view);
            let own = view();
            note_difference(first, &own);
            if let Some(cause) = own.error() {
                unusable.borrow_mut().get_or_insert(("encoding", cause.to_owned()));
            }
            own
        };
        let restored = |server: &Server, index: u64| {
            let machine = server.machine();
            let is_due = index.is_multiple_of(TRANSFER_INTERVAL) && machine.halt().is_none();
            let restored = match scenario.directory {
                None => View::restored(machine, index, &builds),
                Some(directory) if is_due && transferred.borrow_mut().insert(index) => {
                    let directory = directory.join("restored");
                    empty_directory(&directory);
                    View::transferred(machine, &directory, &builds)
                }
                Some(_) => return View::of(machine, &builds),
            };
            note_difference(&View::of(server.machine(), &builds), &restored);
            restored
        };

        let counts: Vec<_> = builds.iter().map(|build| build.count).collect();
        let read = Query(Arc::new(move |machine| {
            let count = counts.iter().find_map(|count| count(machine.state()));
            codec::encode(&(count, ())).unwrap_or_default().into()
        }));
        let ask = |id: RequestId, choices: &mut dyn Choose| {
            let write = (choices.choose(3) > 0).then(|| {
                let key = id.0.to_be_bytes();
                let key = (has_retries || choices.choose(3) == 1).then_some(&key[..]);
                self.write(key, &command(&mut Random(choices)), choices.choose(2) == 1)
            });
            let write = write.and_then(|it| it.map_err(|why| unusable.replace(Some(why))).ok());
            let access = if write.is_some() { Access::Write } else { Access::Read };
            (access, Request { id, operation: write.unwrap_or(Operation::Read(read.clone())) })
        };
        let counter = Specification::new(0, |count: &mut u64, access: &Access| {
            *count += u64::from(*access == Access::Write);
            *count
        });
        let hear = |event| {
            let ended = outcome(event);
            if let Some(Ended::Done(count)) = ended {
                let writes = &mut report.borrow_mut().writes;
                *writes = count.max(*writes);
            }
            ended
        };
        let seeds = seed..seed + 1;
        let result = if seed % 5 == 4 {
            campaign.simulate(&counter, ask, hear, seeds)
        } else {
            let campaign = campaign.compare_replicas(replica).compare_snapshots(restored);
            campaign.simulate(&counter, ask, hear, seeds)
        };

        if let Some((rule, detail)) = unusable.take() {
            return Err(Violation::new(seed, rule, detail));
        }
        let result = result.map_err(|it| Violation::new(seed, "inconclusive", it.to_string()))?;
        if let Some(failure) = result.failure {
            return Err(Violation::of(*failure, part.take()));
        }
        if let Some((_, reason)) = result.unknown.into_iter().next() {
            return Err(Violation::new(seed, "inconclusive", reason));
        }
        let (mut report, views) = (report.take(), views.take());
        (report.seeds, report.operations) = (1, result.operations);
        report.faults = result.faults;
        Ok(Run { report, views })
    }
}

impl<S: Simulated> Default for Simulation<S> {
    fn default() -> Self {
        Self { previous: None }
    }
}

/// An operation of the counter. Both return the count.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum Access {
    Read,
    Write,
}

/// Room for one to three keys. Consecutive seeds spread over that range, so that some limit falls
/// between the sizes that two builds give to the same keys.
const fn key_bytes_max(seed: u64) -> u64 {
    130 + seed % 300 * 37 % 300
}

fn empty_directory(directory: &Path) {
    if directory.exists() {
        fs::remove_dir_all(directory).expect("the temporary directory is writable");
    }
}

fn environment(has_slow_steps: bool) -> Environment<Server> {
    let second = Duration::from_secs(1);
    let environment = Environment::new().codec().late_duplicates(2 * second).unordered_resume();
    if has_slow_steps {
        environment.slow_steps(SlowSteps::new(second / 4).random(second, second / 3))
    } else {
        environment
    }
}

fn outcome(event: Event) -> Option<Ended<u64>> {
    let Event::Ended(_, result) = event else {
        return None;
    };
    Some(match result {
        Ok(reply) => codec::decode_lenient::<(u64, serde::de::IgnoredAny)>(&reply, STATE_DEPTH_MAX)
            .map_or(Ended::Unknown, |(count, _)| Ended::Done(count)),
        Err(Error::NotExecuted(_)) => Ended::NotExecuted,
        Err(Error::Unknown(_)) => Ended::Unknown,
    })
}

#[cfg(test)]
mod tests;
