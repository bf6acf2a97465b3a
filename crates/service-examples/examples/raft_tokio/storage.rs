//! The blocking work of a node: it stores records, applies events, reads, and takes snapshots.
//!
//! Invariants:
//! - a token is reported only after the fsync of its record;
//! - events and reads run in the order in which Raft emitted them, so a read sees every entry
//!   that it must, and never half a restore;
//! - at most one snapshot chunk is pending, and all chunks of a snapshot come from one view.

use raft_core::compaction::{SnapshotAction, SnapshotSchedule};
use raft_core::transport::{NodeId, Token};
use raft_core::{Event, Request};
use redb::Database;

use crate::Failure;
use crate::client::Reply;
use crate::log::{self, Write};
use crate::machine::{self, Add, View};

const SNAPSHOT_BYTES: usize = 16 << 20;
const CHUNK_COMMANDS: usize = 128;

pub(crate) struct Storage {
    /// The rest of the snapshot that is being taken.
    view: Option<View>,
    is_chunk_pending: bool,
    schedule: SnapshotSchedule,
    database: Database,
}

/// Everything that accumulated during the previous batch. Its records share one fsync.
#[derive(Default)]
pub(crate) struct Work {
    pub(crate) writes: Vec<Write>,
    pub(crate) jobs: Vec<Job>,
}

pub(crate) enum Job {
    Event(Event<Add>),
    Read(String, Reply<u64>),
}

/// The inputs for Raft that result from a batch.
pub(crate) struct Report {
    pub(crate) durable: Option<Token>,
    pub(crate) chunk: Option<Request<Add>>,
}

impl Work {
    pub(crate) fn len(&self) -> usize {
        self.writes.len() + self.jobs.len()
    }
}

impl Storage {
    /// A snapshot is due after `snapshot_entries`, or one entry for each counter if that is more.
    pub(crate) fn open(
        database: Database,
        id: NodeId,
        snapshot_entries: u64,
    ) -> Result<Self, Failure> {
        log::open(&database, id)?;
        machine::open(&database)?;
        let schedule = SnapshotSchedule::new(snapshot_entries, SNAPSHOT_BYTES);
        Ok(Self { view: None, is_chunk_pending: false, schedule, database })
    }

    /// After an error, stop the node: a failed fsync must not be retried.
    pub(crate) fn execute(&mut self, work: Work) -> Result<Report, Failure> {
        let durable = work.writes.last().map(|write| write.stored.token);
        if durable.is_some() {
            log::append(&self.database, &work.writes)?;
        }

        for job in work.jobs {
            match job {
                Job::Event(event) => self.on_event(&event)?,
                Job::Read(key, reply) => _ = reply.send(Ok(machine::get(&self.database, &key)?)),
            }
        }
        Ok(Report { durable, chunk: self.next_chunk()? })
    }

    pub(crate) const fn database(&self) -> &Database {
        &self.database
    }

    fn on_event(&mut self, event: &Event<Add>) -> Result<(), Failure> {
        self.schedule.on_event(event, Token::NONE);
        match event {
            Event::Snapshotted { .. } => self.is_chunk_pending = false,
            Event::Refused { request: Request::Snapshot { .. }, .. } => {
                self.is_chunk_pending = false;
                self.view = None;
            }
            Event::Restore { .. } => self.view = None,
            _ => {}
        }
        machine::apply(&self.database, event)
    }

    fn next_chunk(&mut self) -> Result<Option<Request<Add>>, Failure> {
        if self.is_chunk_pending {
            return Ok(None);
        }
        let mut view = match self.schedule.next_action(machine::len(&self.database)?) {
            SnapshotAction::Rest => return Ok(None),
            SnapshotAction::Begin => View::open(&self.database)?,
            SnapshotAction::Continue => self.view.take().expect("an open snapshot has a view"),
        };

        let commands = view.read(CHUNK_COMMANDS)?;
        let is_last = commands.len() < CHUNK_COMMANDS;
        self.view = (!is_last).then_some(view);
        self.is_chunk_pending = true;
        Ok(Some(self.schedule.next_chunk(machine::applied(&self.database)?, commands, is_last)))
    }
}
