//! Snapshots of a state in memory: the node writes its own to the log chunk by chunk, and loads
//! those that Raft delivers. `storage` handles a state on disk.
//!
//! The machine either returns the chunks itself ([`Machine::next_chunk`]), or returns the whole
//! snapshot, which is then split here.
//!
//! # Invariant
//!
//! A snapshot has the index that the machine has reached. Raft's applied index is higher while
//! there is a backlog, and a snapshot with that index would claim entries that it lacks.
//!
//! # State
//!
//! Owns [`Snapshots`]. It also loads the `machine`, reports that to the `applier`, and schedules
//! the `sweep`.

mod stagger;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use raft_core::compaction::{SnapshotAction, SnapshotSchedule};
use raft_core::parts::Entries;
use raft_core::{Batch, Command, Index};
use transport::{Context, Input};

use super::{Replica, ReplicaProcess};
use crate::Machine;
use crate::message::Wire;

/// The size of one chunk of a snapshot that the machine returned whole. It bounds the cost of a
/// step.
const CHUNK_COMMANDS_MAX: usize = 1_024;
const CHUNK_BYTES_MAX: usize = 256 << 10;

/// The polling interval for a machine that is still preparing its snapshot.
const CHUNK_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The progress of this node's snapshots. `C` is the machine's command.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Snapshots<C> {
    /// Decides when the next snapshot or chunk is due, also for a state on disk. It must see every
    /// Raft event and every durable record.
    pub(super) schedule: SnapshotSchedule,
    /// The unwritten commands of a snapshot that the machine returned whole.
    unwritten: VecDeque<C>,
    /// The number of commands in the last snapshot that was returned whole or loaded. It estimates
    /// the size of a state without [`Machine::keys_len`].
    last_len: usize,
}

impl<C: Command> Snapshots<C> {
    pub(super) const fn new(schedule: SnapshotSchedule) -> Self {
        Self { schedule, unwritten: VecDeque::new(), last_len: 0 }
    }

    /// Begins to split a snapshot that the machine returned whole.
    fn begin_splitting(&mut self, commands: Vec<C>) {
        self.last_len = commands.len();
        self.unwritten = commands.into();
    }

    /// Removes the commands of the next chunk. Only its last command may exceed the size limit.
    fn split_off_chunk(&mut self) -> Vec<C> {
        let mut count = 0;
        let mut bytes = 0_usize;
        for command in self.unwritten.iter().take(CHUNK_COMMANDS_MAX) {
            if bytes >= CHUNK_BYTES_MAX {
                break;
            }
            count += 1;
            bytes = bytes.saturating_add(command.weight_bytes());
        }
        self.unwritten.drain(..count).collect()
    }
}

impl<M: Machine, W> Replica<M, W> {
    /// Gives up the snapshot that is being written, because Raft has rejected a chunk.
    pub(super) fn abandon_snapshot(&mut self) {
        self.snapshots.unwritten.clear();
        self.machine.abandon_snapshot();
    }

    /// Loads a chunk of the snapshot that ends with the entry `index`.
    pub(super) fn load(
        &mut self,
        index: Index,
        chunk: &Entries<M::Command>,
        is_first: bool,
        is_last: bool,
    ) {
        // A snapshot replaces the state. Its commands only rebuild an empty machine.
        if is_first {
            self.machine.clear();
            self.snapshots.last_len = 0;
        }

        for command in chunk.batches().flat_map(Batch::entries) {
            self.snapshots.last_len += 1;
            self.machine.load(index, command);
        }

        if is_last {
            self.machine.loaded(index);
            self.applier.note_snapshot(index);
        }
    }

    /// The last entry that Raft's newest snapshot covers. Without a snapshot, the log begins after
    /// index 0.
    pub(super) fn snapshot_index(&self) -> Index {
        self.raft.snapshot().map_or(Index(0), |snapshot| snapshot.position().index)
    }

    /// Whether Raft has a snapshot that the machine has not completely loaded.
    pub(super) fn is_loading_snapshot(&self) -> bool {
        self.applier.reached() < self.snapshot_index()
    }
}

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Writes the next chunk of a snapshot, if it is time for one.
    pub(super) fn take_snapshot<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        let action = self.snapshot_action();
        if action == SnapshotAction::Rest {
            return;
        }

        // A partly loaded state belongs to no index. After a restart, a self-persisting machine can
        // be ahead of Raft.
        let applied = self.machine.applied().unwrap_or(self.applier.reached());
        if self.is_loading_snapshot() || applied > self.raft.applied() {
            return;
        }

        let is_first = action == SnapshotAction::Begin;
        let (commands, is_last) = self.machine.next_chunk(is_first).unwrap_or_else(|| {
            if is_first {
                self.snapshots.begin_splitting(self.machine.snapshot());
            }
            let commands = self.snapshots.split_off_chunk();
            (commands, self.snapshots.unwritten.is_empty())
        });
        if commands.is_empty() && !is_last {
            // An empty chunk writes no record, so no fsync completion would wake the node. A sweep
            // does.
            self.sweep.schedule_by(cx.now() + CHUNK_POLL_INTERVAL);
        }

        let request = self.snapshots.schedule.next_chunk(applied, commands, is_last);
        self.step_raft(Input::Request(request), cx);
    }
}
