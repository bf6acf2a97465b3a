//! Deterministic simulation of a user's service, with fault injection.
//!
//! The simulator runs `Server`, the same process that `Node` runs. The `scenario` module derives a
//! run's parameters from its seed, and the `seed` module executes the run.
//!
//! A reply can depend on the log index and time, which no sequential model can predict. So
//! linearizability is shown in two parts. The state counts its commands, every reply and read
//! carries the count, and the checker verifies the history of that counter. And the replicas are
//! compared after every entry, so each count stands for one state and one reply.

mod backups;
mod clients;
mod controls;
mod difference;
mod disk;
pub use disk::Inspect;
mod evidence;
mod late_view;
mod life_cycle;
mod load;
mod operator;
mod overload;
mod probes;
mod progress;
mod report;
pub use report::{Report, Violation};
mod runtime_log;
mod scenario;
mod seed;
mod timers;
mod triggers;
mod variants;
mod view;
mod volume;

use std::fmt::{self, Debug};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use transport::environment::Choose;

use crate::entry::ENTRY_VERSION;
use crate::{OnDisk, Replicated, Service};
use scenario::Options;
use seed::Run;
use view::Candidate;

/// The first seed runs again this much later, to expose a state that depends on the system clock.
const RERUN_DELAY: Duration = Duration::from_millis(1_050);

const TWO_RUNS: &str = "the seed gave two different runs, so a failure would not reproduce. \
    Draw commands from `Random` and the replies alone, and do not iterate over a `HashMap` to select one";

/// Draws a command, given the latest commands and their replies.
type Generator<'a, S> = &'a dyn Fn(&mut Random<'_>, &[Completed<S>]) -> <S as Replicated>::Command;
type Completed<S> = (<S as Replicated>::Command, <S as Replicated>::Reply);

/// A service that can be simulated: a [`Service`] with `Clone`, `Debug` and `PartialEq`, and
/// [`OnDisk`] of a service with [`Inspect`]. Replies need `Debug` and `PartialEq`.
pub trait Simulated: Replicated<Reply: Debug + PartialEq> {
    /// The value that is compared between nodes.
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
/// The runs have crashes, partitions, lost and repeated messages, slow disks, clock faults,
/// outages of over a minute, retries, snapshots, leadership transfers, membership changes, lost disks
/// and sustained load. It checks linearizability and liveness, and for most seeds it compares the
/// replicas and restores a snapshot after every entry. [`Simulation`] adds upgrades and commands that
/// depend on replies, and the [guide](crate::docs::testing) has an example.
///
/// A state on disk runs on real files in a temporary directory. Its commits fail at random, and a
/// crash may return it to its last durable commit.
///
/// # Errors
///
/// The first violation, with its seed and cause. Its rule is `inconclusive` if the seeds have left
/// something untested.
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
    /// If `items` is empty.
    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.below(items.len() as u64) as usize].clone()
    }
}

impl Debug for Random<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Random")
    }
}

/// [`simulate`] with options: a range of seeds, a rolling upgrade from an earlier build, and fixed
/// values for the parameters that otherwise vary by seed.
#[derive(Debug)]
#[must_use]
pub struct Simulation<S: Simulated> {
    previous: Option<Candidate<S::Contents>>,
    /// The newest entry version of the build `S`. Only tests deviate from [`ENTRY_VERSION`].
    entry_version: u32,
    options: Options,
}

impl<S: Service<Reply: Debug + PartialEq> + Clone + Debug + PartialEq> Simulation<S> {
    /// Starts all nodes with the build `Old`, and restarts them with `S` one by one. Some are
    /// rolled back in between. Old and new replicas must agree until the new version is in force.
    pub fn upgrade_from<Old: Service>(self) -> Self {
        Self { previous: Some(Candidate::previous::<Old>()), ..self }
    }
}

impl<D: Inspect<Reply: Debug + PartialEq>> Simulation<OnDisk<D>> {
    /// Adds a rolling upgrade from `Old`, as for an in-memory state. Each build opens the other's
    /// databases, and loads its views.
    pub fn upgrade_from<Old: Inspect<Contents = D::Contents>>(self) -> Self {
        Self { previous: Some(disk::candidate::<Old>()), ..self }
    }
}

impl<S: Simulated> Simulation<S> {
    /// A simulation in which all nodes run `S`.
    pub const fn new() -> Self {
        let options =
            Options { nodes: 3, clients: None, timeout: None, key_bytes_max: None, duration: None };
        Self { previous: None, entry_version: ENTRY_VERSION, options }
    }

    /// Sets the number of initial members, at least one. The default is three. The runs of a
    /// cluster's life cycle choose their own sizes.
    pub const fn nodes(mut self, nodes: u32) -> Self {
        self.options.nodes = if nodes == 0 { 1 } else { nodes };
        self
    }

    /// Sets the number of clients, at least one. By default a run has two to five, or 16 to 24
    /// under sustained load.
    pub const fn clients(mut self, clients: u32) -> Self {
        self.options.clients = Some(if clients == 0 { 1 } else { clients });
        self
    }

    /// Sets [`Config::timeout`](crate::Config::timeout), to at most two minutes. By default it is
    /// 120 ms to 3 s.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.options.timeout = Some(timeout);
        self
    }

    /// Sets [`Config::key_bytes_max`](crate::Config::key_bytes_max). By default half of the runs
    /// have room for one to three small replies, and the others never fill the table.
    pub const fn key_bytes_max(mut self, bytes: u64) -> Self {
        self.options.key_bytes_max = Some(bytes);
        self
    }

    /// Sets for how long a run has faults or load, in virtual time. By default it is 2 to 6 s.
    /// In some seeds, an outage adds up to 70 s.
    pub const fn duration(mut self, duration: Duration) -> Self {
        self.options.duration = Some(duration);
        self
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
        self.run_with_replies(seeds, |random, _| command(random))
    }

    /// Like [`run`](Self::run), for commands that reuse a receipt, token or ID from a reply.
    /// `command` also receives the last 16 completed commands of the run, each with its
    /// reply, the newest last.
    ///
    /// # Errors
    ///
    /// The first violation, with its seed and cause.
    pub fn run_with_replies(
        &self,
        seeds: Range<u64>,
        command: impl Fn(&mut Random<'_>, &[(S::Command, S::Reply)]) -> S::Command,
    ) -> Result<Report, Violation> {
        let first_seed = seeds.start;
        if seeds.is_empty() {
            return Err(Violation::new(first_seed, "inconclusive", "there is no seed to run"));
        }

        let Run { mut report, views, fingerprint } = self.run_seed(first_seed, &command)?;
        let rerun_at = Instant::now() + RERUN_DELAY;
        for seed in seeds.clone().skip(1) {
            report.add(&self.run_seed(seed, &command)?.report);
        }

        thread::sleep(rerun_at.saturating_duration_since(Instant::now()));
        let again = self.run_seed(first_seed, &command)?;
        let is_reproducible = again.fingerprint == fingerprint;
        let again = again.views;
        let pairs = views.iter().filter_map(|(index, one)| Some((index, one, again.get(index)?)));
        if let Some((index, one, other)) = pairs.into_iter().find(|(_, one, other)| one != other) {
            let detail = format!(
                "a second later, the same seed gives another state after entry {index}: the service or the drawn commands depend on the system clock or other outside state\n  {}",
                difference::describe(one, other)
            );
            return Err(Violation::new(first_seed, "divergence", detail));
        }

        // Life cycle runs come last, because the main runs give better diagnostics for a bug in the
        // service.
        for seed in seeds {
            report.add(&life_cycle::run::<S>(seed, &command)?);
        }

        // Missing coverage must not hide the violation of a seed that is replayed alone.
        if !is_reproducible {
            return Err(Violation::new(first_seed, "inconclusive", TWO_RUNS));
        }
        if let Some(doubt) = report.doubt() {
            return Err(Violation::new(first_seed, "inconclusive", doubt));
        }
        Ok(report)
    }
}

impl<S: Simulated> Default for Simulation<S> {
    fn default() -> Self {
        Self::new()
    }
}

fn empty_directory(directory: &Path) {
    if directory.exists() {
        fs::remove_dir_all(directory).expect("the temporary directory is writable");
    }
}

#[cfg(test)]
mod tests;
