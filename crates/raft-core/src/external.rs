//! Application interface for external snapshots: the tasks that Raft issues, and their results.
//!
//! Tasks need not wait for a lagging application, because a view reports its own position.
//! Heartbeats continue while a task runs on another thread.

use alloc::vec::Vec;

use crate::Position;
use crate::parts::Entries;

/// Identifies a view: a consistent, read-only copy of the application's state, such as a read
/// transaction. IDs do not repeat while a node runs.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct ViewId(pub u64);

/// Work for an application with [external snapshots](crate::docs::external_snapshots), from
/// [`Raft::next_snapshot_task`](crate::Raft::next_snapshot_task).
///
/// Execute the tasks in order. Before an `Install`, apply or drop the entries that the node has
/// delivered. The tasks may run on another thread. If one fails, stop the node.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum SnapshotTask<T> {
    /// Read the next commands of a view, and report [`SnapshotReport::Read`]. A view is read once,
    /// from start to end, and has at most one pending task.
    Read {
        /// The view.
        view: ViewId,
        /// Whether to open the view first, on the current state. That state need not be durable.
        is_first: bool,
        /// The suggested number of commands. Raft splits a longer result.
        commands_max: usize,
        /// The suggested total size of the commands, in bytes. Raft splits a larger result.
        bytes_max: usize,
    },
    /// Drop a view. Every opened view gets this task, which needs no report.
    Close {
        /// The view.
        view: ViewId,
    },
    /// Add commands from a peer to the staging area, and report [`SnapshotReport::Stored`]. They
    /// need not be durable, and must not affect the live state. At most four of these tasks are
    /// pending.
    Store {
        /// The last entry that the snapshot includes.
        position: Position,
        /// The commands, in the order in which the peer read them.
        commands: Entries<T>,
        /// Whether to empty the staging area first.
        is_first: bool,
    },
    /// Replace the live state with the staging area, atomically and durably, and report
    /// [`SnapshotReport::Installed`]. The node delivers no entries in the meantime.
    Install {
        /// The position of the new state, to be stored in the same transaction.
        position: Position,
    },
    /// Drop the staging area. This task needs no report.
    Discard,
}

/// The result of a [`SnapshotTask`], for [`Raft::report_snapshot`](crate::Raft::report_snapshot).
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum SnapshotReport<T> {
    /// The next commands of a view. A report on a closed view is ignored.
    Read {
        /// The view.
        view: ViewId,
        /// The last entry that was applied when the view was opened.
        position: Position,
        /// The commands, possibly none.
        commands: Vec<T>,
        /// Whether the view has no further commands.
        is_last: bool,
    },
    /// The oldest pending [`SnapshotTask::Store`] is complete.
    Stored,
    /// The new state is durable.
    Installed,
}
