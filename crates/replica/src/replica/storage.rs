//! Driving a [`Database`]: commits, log compaction and snapshot transfers, at the end of each step.
//!
//! | condition | calls |
//! |---|---|
//! | the node starts or stops | a durable `commit` |
//! | the step has applied entries | `commit` |
//! | the log has grown by the snapshot interval | a durable `commit`; then Raft compacts the log |
//! | a peer needs a snapshot | `open_view`, `read_view` for each part, `close_view` |
//! | a snapshot arrives | `discard`, `stage` for each part, `install` |
//! | a call has failed | none; the replica is stopped |
//!
//! # Invariants
//!
//! - Between steps, the database has committed everything that the machine has applied.
//! - The log is compacted only up to a durable commit.
//! - No task waits for the backlog. A view has its own position, the staging area is separate from
//!   the state, and an installation drops the entries that it replaces.

use alloc::vec::Vec;
use core::mem;

use raft_core::compaction::{SnapshotAction, SnapshotReport, SnapshotTask, ViewId};
use raft_core::{Index, Position};
use transport::{Context, Input};

use super::{Replica, ReplicaProcess};
use crate::message::Wire;
use crate::{Database, DatabaseFailed, Machine};

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Storage {
    /// The last entry that the machine has applied.
    pub(super) applied: Position,
    committed: Position,
    /// Whether the next commit must be durable. After `kill -9`, the database can report a commit
    /// that was never fsynced, and Raft relies on that commit.
    needs_sync: bool,
    /// Whether a step has begun and not ended. After a panic or an error, the open transaction may
    /// hold half a command.
    pub(super) is_in_step: bool,
    views: Vec<(ViewId, Position)>,
    pub(super) installs: u64,
    /// Whether a long step has deferred snapshot tasks to the next one.
    pub(super) has_tasks: bool,
    pub(super) has_failed: bool,
}

type DatabaseResult<T> = Result<T, DatabaseFailed>;

impl Storage {
    pub(super) fn new(position: Position) -> Self {
        let needs_sync = position.index > Index(0);
        Self { applied: position, committed: position, needs_sync, ..Self::default() }
    }

    fn commit<C>(
        &mut self,
        database: &mut dyn Database<C>,
        is_durable: bool,
    ) -> DatabaseResult<()> {
        let is_durable = mem::take(&mut self.needs_sync) || is_durable;
        if is_durable || self.committed != self.applied {
            database.commit(self.applied, is_durable)?;
            self.committed = self.applied;
        }
        Ok(())
    }

    fn execute<C>(
        &mut self,
        task: SnapshotTask<C>,
        database: &mut dyn Database<C>,
    ) -> DatabaseResult<Option<SnapshotReport<C>>> {
        self.commit(database, false)?;
        Ok(match task {
            SnapshotTask::Read { view, is_first, .. } => {
                if is_first {
                    database.open_view(view)?;
                    self.views.push((view, self.committed));
                }
                // Installing a snapshot closed this view. The transfer that used it will time out.
                let Some(&(_, position)) = self.views.iter().find(|(open, _)| *open == view) else {
                    return Ok(None);
                };
                let (commands, is_last) = database.read_view(view)?;
                Some(SnapshotReport::Read { view, position, commands, is_last })
            }
            SnapshotTask::Close { view } => {
                if let Some(at) = self.views.iter().position(|(open, _)| *open == view) {
                    self.views.remove(at);
                    database.close_view(view);
                }
                None
            }
            SnapshotTask::Store { position, commands, is_first } => {
                if is_first {
                    database.discard()?;
                }
                database.stage(position, &commands)?;
                Some(SnapshotReport::Stored)
            }
            SnapshotTask::Install { position } => {
                for (view, _) in mem::take(&mut self.views) {
                    database.close_view(view);
                }
                database.install(position)?;
                (self.applied, self.committed) = (position, position);
                self.installs += 1;
                Some(SnapshotReport::Installed)
            }
            SnapshotTask::Discard => {
                database.discard()?;
                None
            }
        })
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Makes the database durable when the node stops, so that a copy of it is complete.
    pub(super) fn sync_database(&mut self) {
        if let (Some(storage), Some(database)) = (&mut self.storage, self.machine.database())
            && !storage.is_in_step
        {
            // A failed commit is not repeated.
            storage.has_failed = storage.commit(database, true).is_err();
            storage.is_in_step = storage.has_failed;
        }
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    pub(super) fn serve_database<P: ReplicaProcess<M>>(
        &mut self,
        cx: &mut Context<'_, P>,
    ) -> DatabaseResult<()> {
        self.compact(cx)?;

        while let (Some(storage), Some(database)) = (&mut self.storage, self.machine.database()) {
            let is_free = !self.log_guard.holds_tasks(cx);
            let task = if is_free { self.raft.next_snapshot_task(cx.now()) } else { None };
            storage.has_tasks = task.is_some();
            let Some(task) = task else {
                break;
            };

            if let Some(report) = storage.execute(task, database)? {
                if matches!(report, SnapshotReport::Installed) {
                    self.reached = storage.applied.index;
                    self.skip_waiting_entries();
                    self.has_changed = true;
                    self.reset_clock(cx);
                }
                let mut effects = mem::take(&mut self.effects);
                cx.nested_sharing(&mut effects, |cx| self.raft.report_snapshot(report, cx));
                self.execute_effects(effects, cx);
            }
            if cx.should_yield() {
                break;
            }
        }

        match (&mut self.storage, self.machine.database()) {
            (Some(storage), Some(database)) => storage.commit(database, false),
            _ => Ok(()),
        }
    }

    /// Makes the state durable and lets Raft compact the log, if it is time for that.
    fn compact<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) -> DatabaseResult<()> {
        let compacted = self.snapshot_index();
        let (Some(storage), Some(database)) = (&mut self.storage, self.machine.database()) else {
            return Ok(());
        };
        let index = storage.applied.index;
        // After a restart, the database can be ahead of the entries that are known to be committed.
        let is_possible = compacted < index && index <= self.raft.applied();
        if is_possible && self.snapshots.next_action(0) == SnapshotAction::Begin {
            storage.commit(database, true)?;
            let request = self.snapshots.next_chunk(index, Vec::new(), true);
            self.step_raft(Input::Request(request), cx);
        }
        Ok(())
    }
}
