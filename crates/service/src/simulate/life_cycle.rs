//! The life cycle of a cluster, from empty data directories on: see `simulator-lifecycle`.
//!
//! Every fourth seed has such a run besides its own. It has the user's commands and database, but
//! compares no replicas: it tests founding, joining, dialling and readiness.

use std::cell::RefCell;
use std::time::Duration;
use std::{fs, io};

use raft_core::Raft;
use serde::de::IgnoredAny;
use simulator::Tape;
use simulator_lifecycle::{self as lifecycle, Application, Launch, Outcome, Plan, WRITES_MAX};
use tempfile::TempDir;
use transport::RequestId;

use super::clients::count_query;
use super::{Generator, Random, Report, Simulated, Violation, evidence};
use crate::application::{Build, Kind};
use crate::backup::copy_directory;
use crate::codec::{self, STATE_DEPTH_MAX};
use crate::entry::Entry;
use crate::machine::Location;
use crate::server::{Event, Limits, Operation, Query, Request, Server, Settings};
use crate::{Error, Failure};

/// The streams of a seed for the plan and the commands, after that of the scenario.
const PLAN_STREAM: u64 = 101;
const COMMAND_STREAM: u64 = 102;

/// Runs the life cycle of a seed, if it has one.
pub(super) fn run<S: Simulated>(
    seed: u64,
    generator: Generator<'_, S>,
) -> Result<Report, Violation> {
    if !Plan::is_due(seed) {
        return Ok(Report::default());
    }

    let mut tape = Tape::seeded_stream(seed, COMMAND_STREAM);
    let write = |_| Operation::write::<S>(None, &generator(&mut Random(&mut tape), &[]));
    let writes = (0..WRITES_MAX).map(write).collect::<Result<_, _>>();
    let writes = writes.map_err(|reason| Violation::new(seed, "encoding", reason.to_string()))?;

    let current = S::simulated_build();
    run_build(seed, current.build, count_query(&[&current]), writes)
}

fn run_build(
    seed: u64,
    build: Build,
    read: Query,
    writes: Vec<Operation>,
) -> Result<Report, Violation> {
    let inconclusive = |why: String| Violation::new(seed, "inconclusive", why);
    let directory = matches!(build.kind, Kind::Disk(_)).then(tempfile::tempdir).transpose();
    let directory =
        directory.map_err(|error| inconclusive(format!("no temporary directory: {error}")))?;

    let plan = Plan::draw(&mut Tape::seeded_stream(seed, PLAN_STREAM));
    let limits = Limits {
        timeout: Duration::from_secs(3),
        snapshot_entries: plan.snapshot_entries,
        ..Limits::default()
    };
    let program = Program { build, limits, read, writes: RefCell::new(writes), directory };
    let simulation = lifecycle::Simulation::new(plan, program);
    let (outcome, _) = simulation.run(seed).map_err(|error| inconclusive(error.to_string()))?;

    if let Some(violation) = outcome.violation {
        // Some rules describe the hosts of their cluster themselves.
        let nodes = simulation.host_states();
        let is_new = |line: &&str| nodes.iter().all(|state| state != line.trim_start());
        let detail = violation.detail.lines().filter(is_new).collect::<Vec<_>>().join("\n");

        let timeline = evidence::fold(&outcome.timeline);
        return Err(Violation { seed, rule: violation.rule, detail, timeline, nodes });
    }
    if let Some(reason) = outcome.unknown {
        return Err(inconclusive(reason));
    }
    Ok(Report { life_cycles: 1, ..Report::default() })
}

/// A program that runs the user's service, as `Node` does.
struct Program {
    build: Build,
    limits: Limits,
    read: Query,
    /// The writes that no client has sent yet.
    writes: RefCell<Vec<Operation>>,
    /// The parent of the data directories, for a state on disk.
    directory: Option<TempDir>,
}

impl Program {
    fn location(&self, directory: u32, imports: bool) -> Location {
        let data = self.directory.as_ref().map(|parent| parent.path().join(directory.to_string()));
        Location::new(&data.unwrap_or_default(), imports)
    }
}

impl Application for Program {
    type Process = Server;
    type Command = Entry;

    const ASSIGNS_IDS: bool = false;
    const PORTS: &str = "7000";

    fn config(&self, launch: &Launch<'_>) -> Result<Settings, String> {
        Ok(Settings {
            build: self.build,
            raft: launch.raft.clone(),
            address: launch.address.to_owned(),
            limits: self.limits,
            location: self.location(launch.directory, launch.imports),
            restore: None,
        })
    }

    fn supported_version(&self) -> u32 {
        self.build.version
    }

    fn request(&self, id: RequestId, operation: &lifecycle::Operation) -> Option<Request> {
        use lifecycle::Operation::{Add, HandOver, Promote, Read, Remove, Reserve, Write};
        let operation = match operation {
            Write => self.writes.borrow_mut().pop()?,
            Read => Operation::Read(self.read.clone()),
            Reserve(_) => return None,
            Add(node, address) | Promote(node, address) => Operation::Add(*node, address.clone()),
            Remove(node) => Operation::Remove(*node),
            HandOver => Operation::StepDown,
        };
        Some(Request { id, operation })
    }

    fn outcome(event: Event) -> Result<Option<(RequestId, Outcome)>, String> {
        let (id, result) = match event {
            Event::Ended(id, result) => (id, result),
            Event::Halted(halt) => return Err(Failure::from(halt).to_string()),
            _ => return Ok(None),
        };
        let outcome = match result {
            Ok(reply) if reply.is_empty() => Outcome::Done(0),
            Ok(reply) => codec::decode_lenient(&reply, STATE_DEPTH_MAX)
                .map_or(Outcome::Unknown, |(count, IgnoredAny)| Outcome::Done(count)),
            Err(Error::NotExecuted(reason)) => Outcome::NotExecuted(reason.to_string()),
            Err(Error::Unknown(_)) => Outcome::Unknown,
        };
        Ok(Some((id, outcome)))
    }

    fn raft(server: &Server) -> &Raft<Entry> {
        server.raft()
    }

    fn is_ready(server: &Server, is_disk_full: bool) -> bool {
        server.readiness().with_disk(is_disk_full).is_ready()
    }

    fn has_database(&self) -> bool {
        self.directory.is_some()
    }

    fn copy_database(&self, source: u32, target: u32) -> io::Result<()> {
        if self.directory.is_none() {
            return Ok(());
        }
        let target = self.location(target, false).state();
        target.parent().map_or(Ok(()), fs::create_dir_all)?;
        copy_directory(&self.location(source, false).state(), &target)
    }
}
