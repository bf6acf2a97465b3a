//! The blocking work of a node: it stores records, applies events, reads, and takes snapshots.
//!
//! Invariants:
//! - a token is reported only after the fsync of its record;
//! - events and reads run in the order in which Raft emitted them, so a read sees every entry
//!   that it must, and never half a restore;
//! - at most one snapshot chunk is pending, and all chunks of a snapshot show one state.

use std::vec;

use raft_core::compaction::{SnapshotAction, SnapshotSchedule};
use raft_core::transport::Token;
use raft_core::{Event, Index, Raft, Request};
use redb::Database;

use crate::Failure;
use crate::inbound::Responder;
use crate::log::{self, Write};
use crate::machine::{self, Command, Results};
use crate::protocol::{CallError, Value};

const SNAPSHOT_BYTES: usize = 16 << 20;
const CHUNK_COMMANDS: usize = if cfg!(test) { 128 } else { 4_096 };

pub(crate) struct Storage {
    /// The rest of the snapshot that is being taken.
    unwritten: Option<vec::IntoIter<Command>>,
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
    Event(Event<Command>),
    Read(String, Responder),
    /// Sends the result of the entry at this index. Raft emits it in the same step as the entry.
    Respond(Index, Responder),
}

/// The inputs for Raft that result from a batch.
pub(crate) struct Report {
    pub(crate) durable: Option<Token>,
    pub(crate) chunk: Option<Request<Command>>,
}

impl Work {
    pub(crate) fn len(&self) -> usize {
        self.writes.len() + self.jobs.len()
    }
}

impl Storage {
    /// A snapshot is due after `snapshot_entries`, or one entry for each counter if that is more.
    pub(crate) fn new(database: Database, raft: &Raft<Command>, snapshot_entries: u64) -> Self {
        let mut schedule = SnapshotSchedule::new(snapshot_entries, SNAPSHOT_BYTES);
        schedule.count_recovered(raft);
        Self { unwritten: None, is_chunk_pending: false, schedule, database }
    }

    /// After an error, stop the node: a failed fsync must not be retried.
    pub(crate) fn execute(&mut self, work: Work) -> Result<Report, Failure> {
        let durable = work.writes.last().map(|write| write.stored.token);
        if durable.is_some() {
            log::append(&self.database, &work.writes)?;
        }

        // A send fails only if the client no longer waits.
        let mut results = Results::new();
        for job in work.jobs {
            match job {
                Job::Event(event) => results.extend(self.on_event(&event)?),
                Job::Read(key, responder) => {
                    _ = responder.send(Ok(Value::Number(machine::get(&self.database, &key)?)));
                }
                // If a snapshot has replaced the entry, the client's retry finds the result.
                Job::Respond(index, responder) => {
                    _ = responder.send(results.remove(&index).unwrap_or(Err(CallError::Unknown)));
                }
            }
        }
        Ok(Report { durable, chunk: self.next_chunk()? })
    }

    fn on_event(&mut self, event: &Event<Command>) -> Result<Results, Failure> {
        self.schedule.on_event(event, Token::NONE);
        match event {
            Event::Snapshotted { .. } => self.is_chunk_pending = false,
            Event::Refused { request: Request::Snapshot { .. }, .. } => {
                self.is_chunk_pending = false;
                self.unwritten = None;
            }
            Event::Restore { .. } => self.unwritten = None,
            _ => {}
        }
        machine::apply(&self.database, event)
    }

    fn next_chunk(&mut self) -> Result<Option<Request<Command>>, Failure> {
        if self.is_chunk_pending {
            return Ok(None);
        }
        let mut unwritten = match self.schedule.next_action(machine::len(&self.database)?) {
            SnapshotAction::Rest => return Ok(None),
            SnapshotAction::Begin => machine::snapshot(&self.database)?.into_iter(),
            SnapshotAction::Continue => self.unwritten.take().expect("a snapshot is open"),
        };

        let commands = unwritten.by_ref().take(CHUNK_COMMANDS).collect();
        let is_last = unwritten.len() == 0;
        self.unwritten = (!is_last).then_some(unwritten);
        self.is_chunk_pending = true;
        Ok(Some(self.schedule.next_chunk(machine::applied(&self.database)?, commands, is_last)))
    }
}
