//! Log compaction: early snapshots, and their pace under writes.
//!
//! `replica` begins a snapshot when the log has grown by the size of the last one. A node begins
//! one earlier in three cases:
//!
//! | case | condition, since the last snapshot began |
//! |---|---|
//! | the store has shrunk | the weight (estimated memory usage) is at most half of its peak, and [`SHRUNK_BYTES_MIN`] below it |
//! | the memory limit is near | the keys and the log exceed the limit by a tenth, and the log takes a sixteenth of it |
//! | an operator requests it | [`Node::compact`] names an entry that the snapshot does not cover |
//!
//! The weight includes two snapshots: the last complete one and the one being written. While a
//! snapshot is written, the log grows by a fraction of the snapshot's size, set by the
//! [pace](Compaction::applied). Including Raft's trailing entries and the buffers, a node stays
//! near 1.5 times its memory limit.
//!
//! A regular snapshot also waits until the log has grown by 16 MiB or 65,536 entries.
//!
//! # Invariants
//!
//! - Each decision is local, and affects neither command results nor the contents of a snapshot.
//! - Starting a snapshot resets every condition, so a rejected snapshot is not retried immediately.

use std::cell::Cell;

use raft_core::Index;
use redis_commands::internal::Layout;

use super::Node;
use crate::{Command, Machine, Snapshot};

/// A smaller decrease in weight is not worth a snapshot, because it frees no log segment.
const SHRUNK_BYTES_MIN: usize = 16 << 20;

/// The log may always grow by this much between snapshots, regardless of the limit.
const LOG_BYTES_MIN: usize = 4 << 20;

/// The memory overhead of a log entry: the command, its batch, and their allocations.
const ENTRY_BYTES: usize = 128;

/// The per-key overhead that the weight omits: the key's share of a leaf, and of the leaf copies
/// that a snapshot causes.
const KEY_BYTES: usize = 24;

/// Snapshot bytes written per log byte, normally and above half of the memory limit.
const PACE: usize = 2;
const LIMITED_PACE: usize = 12;

/// The limits on the snapshot data written in one step, which takes tens of milliseconds.
const STEP_BYTES_MAX: usize = 8 << 20;
const STEP_CALLS_MAX: usize = 1 << 15;

/// The progress of [`Node::compact`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Compacting {
    /// A snapshot covers the entry. The older log is freed as soon as the snapshot is durable.
    Done,
    /// Such a snapshot is due, or is being written or loaded.
    Pending,
    /// Raft has rejected the snapshot, with the warning `snapshot-rejected`.
    Rejected,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Compaction {
    /// The last entry of the newest snapshot that was begun or loaded.
    begun: Index,
    /// The memory used by the entries after `begun`.
    log_bytes: usize,
    /// The peak weight since `begun`.
    peak_bytes: usize,
    /// The number of bytes by which the snapshot lags behind its pace.
    owed_bytes: usize,
    /// The entry that an operator wants a snapshot to cover.
    requested: Cell<Index>,
}

impl Compaction {
    /// Records that a snapshot of the machine's state has begun, or was loaded.
    pub(super) fn begin(&mut self, machine: &Machine) {
        (self.begun, self.peak_bytes) = (machine.applied(), machine.weight_bytes());
        (self.log_bytes, self.owed_bytes) = (0, 0);
    }

    /// Records an applied entry. A `limit_bytes` of zero means no limit.
    pub(super) fn applied(&mut self, command: &Command, machine: &Machine, limit_bytes: usize) {
        let bytes = command.calls.bytes_len();
        let has_room = limit_bytes == 0 || machine.weight_bytes() < limit_bytes / 2;
        let pace = if has_room { PACE } else { LIMITED_PACE };
        self.log_bytes = self.log_bytes.saturating_add(bytes + ENTRY_BYTES);
        self.owed_bytes = self.owed_bytes.saturating_add(bytes.saturating_mul(pace));
        self.peak_bytes = self.peak_bytes.max(machine.weight_bytes());
    }

    /// Returns the snapshot commands for one step. The result is empty at the end of the snapshot.
    pub(super) fn part(&mut self, snapshot: &mut Snapshot) -> Vec<Command> {
        const COMMAND_BYTES: usize = Layout::STANDARD.command_bytes;
        let (mut part, mut bytes, mut calls) = (Vec::new(), 0, 0);
        for command in snapshot {
            let len = command.calls.bytes_len();
            self.owed_bytes = self.owed_bytes.saturating_sub(len.max(COMMAND_BYTES));
            let is_behind = self.owed_bytes >= COMMAND_BYTES;
            if is_behind {
                (bytes, calls) = (bytes + len, calls + command.calls.names().count());
            }
            part.push(command);
            if !is_behind || bytes >= STEP_BYTES_MAX || calls >= STEP_CALLS_MAX {
                break;
            }
        }
        part
    }

    /// Whether a snapshot should begin early.
    pub(super) fn is_due(&self, machine: &Machine, limit_bytes: usize) -> bool {
        let weight = machine.weight_bytes();
        let has_shrunk = self.peak_bytes.saturating_sub(weight) >= weight.max(SHRUNK_BYTES_MIN);

        let used = weight + KEY_BYTES * machine.keys_len();
        let headroom = limit_bytes.saturating_add(limit_bytes / 10).saturating_sub(used);
        // The allowed log size grows with the weight. Otherwise a node would take snapshots
        // continuously after its limit is lowered.
        let share = (limit_bytes.max(weight) / 16).max(LOG_BYTES_MIN);
        let is_near_limit = limit_bytes > 0 && self.log_bytes >= headroom.max(share);

        let is_requested = self.requested.get() > self.begun;
        // The applied index is zero while a snapshot is loaded.
        machine.applied() > self.begun && (has_shrunk || is_near_limit || is_requested)
    }
}

impl Node {
    /// Requests a snapshot that covers the entry `index`, or the last applied one if that is
    /// earlier, and reports the progress. The snapshot begins in the next step. Call it again with
    /// the same index until the result is not [`Compacting::Pending`].
    ///
    /// ```
    /// use redis_machine::{Compacting, Node, NodeConfig};
    /// use transport::{NodeId, Recover};
    /// let config = NodeConfig::new(raft_core::Config::new(NodeId(1), [NodeId(1)])?);
    /// let node = Node::recover(&config, vec![])?;
    /// assert_eq!(node.compact(node.machine().applied()), Compacting::Done);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn compact(&self, index: Index) -> Compacting {
        let (service, applied) = (self.routed.machine(), self.machine().applied());
        let covered = self.raft().snapshot().map_or(Index(0), |it| it.position().index);
        let (compaction, index) = (&service.compaction, index.min(applied));
        if applied < covered {
            Compacting::Pending
        } else if index <= covered {
            Compacting::Done
        } else if index <= compaction.begun && service.snapshot.is_none() {
            Compacting::Rejected
        } else {
            compaction.requested.set(compaction.requested.get().max(index));
            Compacting::Pending
        }
    }
}
