//! Snapshots, represented as commands that rebuild the state machine as of one log entry.
//!
//! A snapshot replaces a prefix of the log with a shorter sequence that has the same effect. Its
//! commands are numbered from 1. Like log entries, they share memory with messages and records.

use crate::{Batch, Log, Members, Position};

/// The state machine as of the entry at [`position`](Self::position), represented as commands.
///
/// The application creates one with [`Request::Snapshot`](crate::Request::Snapshot), and restores
/// one on [`Event::Restore`](crate::Event::Restore).
#[derive(Debug, Eq, Hash, PartialEq)]
pub struct Snapshot<T> {
    pub(crate) position: Position,
    pub(crate) members: Members,
    pub(crate) commands: Log<T>,
}

impl<T> Snapshot<T> {
    /// The last included index and term.
    #[must_use]
    pub const fn position(&self) -> Position {
        self.position
    }

    /// The membership as of that entry.
    #[must_use]
    pub const fn members(&self) -> &Members {
        &self.members
    }

    /// The commands, numbered from 1.
    #[must_use]
    pub const fn commands(&self) -> &Log<T> {
        &self.commands
    }

    pub(crate) fn weight_bytes(&self) -> usize {
        self.commands.batches().iter().map(Batch::weight_bytes).fold(0, usize::saturating_add)
    }
}

// Not derived: a clone shares the commands, so `T` need not be `Clone`.
impl<T> Clone for Snapshot<T> {
    fn clone(&self) -> Self {
        Self {
            position: self.position,
            members: self.members.clone(),
            commands: self.commands.clone(),
        }
    }
}
