//! Driving a [`Database`]: commits, log compaction and snapshot transfers, at the end of each step.
//!
//! | condition | calls |
//! |---|---|
//! | the node starts with a state that is not empty, or stops between steps | a durable `commit` |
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
//!
//! # State
//!
//! Owns [`Storage`]. It also advances the schedule of `snapshots`, takes tasks from `raft`, and
//! reports an installed snapshot to the `applier` and `open`.

use alloc::vec::Vec;
use core::mem;

use raft_core::compaction::{SnapshotAction, SnapshotReport, SnapshotTask, ViewId};
use raft_core::{Index, Position};
use transport::{Context, Input};

use super::{Replica, ReplicaProcess};
use crate::message::Wire;
use crate::{Database, DatabaseFailed, Machine};

/// The replica's view of the machine's database.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Storage {
    state: State,
    /// The last entry that the machine has applied.
    applied: Position,
    /// The position of the last commit. It equals `applied` in the state `Idle`.
    committed: Position,
    /// Whether the next commit must be durable. After `kill -9`, the database can report a commit
    /// that was never fsynced, and Raft relies on that commit.
    needs_sync: bool,
    /// The views that are open in the database.
    views: Vec<View>,
    /// The number of snapshots installed since startup.
    installs: u64,
    /// Whether the last step yielded before Raft had run out of snapshot tasks.
    may_have_tasks: bool,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
enum State {
    /// Between steps. Only here may a stopping node commit.
    Idle,
    /// A step has begun and not ended. If it has panicked, the open transaction may hold half a
    /// command.
    InStep,
    /// The database has returned an error, and is never called again.
    Failed,
}

/// A view that a peer reads as its snapshot.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct View {
    id: ViewId,
    /// The commit that it shows.
    position: Position,
}

/// Whether a commit must survive a power failure.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Durability {
    Required,
    Optional,
}

type DatabaseResult<T> = Result<T, DatabaseFailed>;

impl Storage {
    /// Starts with a database whose last commit is at `position`.
    pub(super) fn new(position: Position) -> Self {
        Self {
            state: State::Idle,
            applied: position,
            committed: position,
            needs_sync: position.index > Index(0),
            views: Vec::new(),
            installs: 0,
            may_have_tasks: false,
        }
    }

    pub(super) fn begin_step(&mut self) {
        debug_assert!(!self.has_failed(), "a failed replica takes no step");
        self.state = State::InStep;
    }

    pub(super) fn end_step(&mut self) {
        debug_assert!(!self.has_failed(), "a failure aborts its step");
        self.state = State::Idle;
    }

    /// Records that the open transaction contains the entries up to `position`.
    pub(super) const fn note_applied(&mut self, position: Position) {
        self.applied = position;
    }

    pub(super) fn has_failed(&self) -> bool {
        self.state == State::Failed
    }

    pub(super) const fn may_have_tasks(&self) -> bool {
        self.may_have_tasks
    }

    pub(super) const fn installs(&self) -> u64 {
        self.installs
    }

    /// Commits the open transaction, unless it is empty and no fsync is needed.
    fn commit<C>(
        &mut self,
        database: &mut dyn Database<C>,
        durability: Durability,
    ) -> DatabaseResult<()> {
        let is_durable = mem::take(&mut self.needs_sync) || durability == Durability::Required;
        if is_durable || self.committed != self.applied {
            database.commit(self.applied, is_durable)?;
            self.committed = self.applied;
        }
        Ok(())
    }

    /// Executes a task of a snapshot transfer, and returns the report that Raft expects, if any.
    fn execute<C>(
        &mut self,
        task: SnapshotTask<C>,
        database: &mut dyn Database<C>,
    ) -> DatabaseResult<Option<SnapshotReport<C>>> {
        // A view shows the last commit, and an installation allows no open transaction.
        self.commit(database, Durability::Optional)?;

        Ok(match task {
            SnapshotTask::Read { view, is_first, .. } => {
                if is_first {
                    database.open_view(view)?;
                    self.views.push(View { id: view, position: self.committed });
                }
                // Installing a snapshot closed this view. The transfer that used it will time out.
                let Some(&View { position, .. }) = self.views.iter().find(|open| open.id == view)
                else {
                    return Ok(None);
                };
                let (commands, is_last) = database.read_view(view)?;
                Some(SnapshotReport::Read { view, position, commands, is_last })
            }
            SnapshotTask::Close { view } => {
                if let Some(at) = self.views.iter().position(|open| open.id == view) {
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
                for view in mem::take(&mut self.views) {
                    database.close_view(view.id);
                }
                database.install(position)?;
                self.applied = position;
                self.committed = position;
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
    pub(crate) fn sync_database(&mut self) {
        if let (Some(storage), Some(database)) = (&mut self.storage, self.machine.database())
            && storage.state == State::Idle
            && storage.commit(database, Durability::Required).is_err()
        {
            storage.state = State::Failed;
        }
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Does the database's work of this step. After an error, the replica
    /// [has failed](Self::has_failed).
    pub(super) fn serve_database<P: ReplicaProcess<M>>(
        &mut self,
        cx: &mut Context<'_, P>,
    ) -> DatabaseResult<()> {
        let result = self.try_serve_database(cx);
        if result.is_err()
            && let Some(storage) = &mut self.storage
        {
            storage.state = State::Failed;
        }
        result
    }

    fn try_serve_database<P: ReplicaProcess<M>>(
        &mut self,
        cx: &mut Context<'_, P>,
    ) -> DatabaseResult<()> {
        self.compact(cx)?;
        self.run_snapshot_tasks(cx)?;

        // Queries after the step must see its commands. The log keeps them durable.
        if let (Some(storage), Some(database)) = (&mut self.storage, self.machine.database()) {
            storage.commit(database, Durability::Optional)?;
        }
        Ok(())
    }

    /// Executes Raft's snapshot tasks, until none is left or the step should yield.
    fn run_snapshot_tasks<P: ReplicaProcess<M>>(
        &mut self,
        cx: &mut Context<'_, P>,
    ) -> DatabaseResult<()> {
        while let (Some(storage), Some(database)) = (&mut self.storage, self.machine.database()) {
            let is_free = !self.log_guard.holds_tasks(cx);
            let task = if is_free { self.raft.next_snapshot_task(cx.now()) } else { None };
            storage.may_have_tasks = task.is_some();
            let Some(task) = task else {
                break;
            };

            if let Some(report) = storage.execute(task, database)? {
                if matches!(report, SnapshotReport::Installed) {
                    let index = storage.applied.index;
                    self.on_installed(index, cx);
                }
                self.call_raft(cx, |raft, cx| raft.report_snapshot(report, cx));
            }
            if cx.should_yield() {
                break;
            }
        }
        Ok(())
    }

    /// Continues from a peer's snapshot up to the entry `index`, which has replaced the state.
    fn on_installed<P: ReplicaProcess<M>>(&mut self, index: Index, cx: &Context<'_, P>) {
        self.applier.note_snapshot(index);
        // The snapshot contains the entries of the backlog, which must not be applied again.
        self.skip_waiting_entries();
        self.open.note_state_change();
        self.reset_clock(cx);
    }

    /// Makes the state durable and lets Raft compact the log, if it is time for that.
    fn compact<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) -> DatabaseResult<()> {
        let compacted = self.snapshot_index();
        let (Some(storage), Some(database)) = (&mut self.storage, self.machine.database()) else {
            return Ok(());
        };

        // After a restart, the database can be ahead of the entries that are known to be committed.
        let index = storage.applied.index;
        let is_possible = compacted < index && index <= self.raft.applied();
        // Compaction copies no keys, so their number need not delay it.
        let keys = 0;
        if is_possible && self.snapshots.schedule.next_action(keys) == SnapshotAction::Begin {
            // The log is about to lose these entries, so a power failure must not undo the commit.
            storage.commit(database, Durability::Required)?;

            // The database is the snapshot, so Raft receives a single, empty chunk.
            let is_last = true;
            let request = self.snapshots.schedule.next_chunk(index, Vec::new(), is_last);
            self.step_raft(Input::Request(request), cx);
        }
        Ok(())
    }
}
