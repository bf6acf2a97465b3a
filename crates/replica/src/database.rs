//! The `Database` trait: a state that stays on disk, and serves as its own snapshot.

use alloc::vec::Vec;
use core::fmt;

use raft_core::Position;
use raft_core::compaction::ViewId;
use raft_core::parts::Entries;

/// The storage of a [`Machine`](crate::Machine) whose state does not fit into memory. `C` is the
/// machine's command.
///
/// Raft keeps only the position of such a snapshot. A peer that needs one receives a *view* of the
/// current state, part by part. All nodes of a cluster must have a database, or none.
///
/// The machine applies commands to an open transaction, which its `plan` and `read` must see.
/// `Machine::snapshot`, `next_chunk` and `applied` are not called. The crate `service` implements
/// this trait, and offers a simpler one.
///
/// # Errors
///
/// After any error, the replica ends its open requests, rejects new ones and sends no further
/// message: see [`Replica::has_failed`](crate::Replica::has_failed). To report an error of `apply`,
/// fail the next `commit`.
pub trait Database<C> {
    /// Returns the log position of the last commit, or the default for an empty state. Called at
    /// startup.
    fn position(&self) -> Position;

    /// Commits the open transaction together with `position`, atomically. It is called once for all
    /// commands of a step. With `is_durable`, this commit must survive a power failure, because the
    /// log is compacted next. Otherwise a crash may return to any commit since the last durable
    /// one.
    fn commit(&mut self, position: Position, is_durable: bool) -> Result<(), DatabaseFailed>;

    /// Opens a view of the last commit. Later commits must not change it.
    fn open_view(&mut self, view: ViewId) -> Result<(), DatabaseFailed>;

    /// Returns the next commands of a view, and whether they are the last. They should total a few
    /// hundred kilobytes.
    fn read_view(&mut self, view: ViewId) -> Result<(Vec<C>, bool), DatabaseFailed>;

    /// Releases a view.
    fn close_view(&mut self, view: ViewId);

    /// Adds commands of a peer's view at `position` to a staging area, which is separate from the
    /// state. A restart must discard that area.
    fn stage(&mut self, position: Position, commands: &Entries<C>) -> Result<(), DatabaseFailed>;

    /// Empties the staging area.
    fn discard(&mut self) -> Result<(), DatabaseFailed>;

    /// Replaces the state with the staging area, as a durable commit at `position`. A crash must
    /// leave the old state or the new one. No view and no transaction is open.
    fn install(&mut self, position: Position) -> Result<(), DatabaseFailed>;
}

/// The error of a [`Database`]. The machine keeps the cause, and reports it to its owner.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct DatabaseFailed;

impl fmt::Display for DatabaseFailed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the database has failed")
    }
}

impl core::error::Error for DatabaseFailed {}
