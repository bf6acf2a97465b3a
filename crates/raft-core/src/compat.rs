//! Methods under the names of earlier releases. Each forwards to its current name.

use alloc::vec::Vec;
use core::time::Duration;

use transport::Token;

use crate::compaction::{SnapshotAction, SnapshotSchedule};
use crate::{Command, Config, Event, Index, Raft, Request};

impl Config {
    #[doc(hidden)]
    #[must_use]
    pub fn fate_patience(self, timeout: Duration) -> Self {
        self.outcome_timeout(timeout)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn disk_patience(self, timeout: Duration) -> Self {
        self.disk_timeout(timeout)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn transfer_patience(self, timeout: Duration) -> Self {
        self.snapshot_transfer_timeout(timeout)
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn members_change(self) -> Self {
        self.allow_membership_changes()
    }
}

impl<T> Raft<T> {
    #[doc(hidden)]
    #[must_use]
    pub const fn commit(&self) -> Index {
        self.commit_index()
    }
}

impl SnapshotSchedule {
    #[doc(hidden)]
    pub fn hear<T: Command>(&mut self, event: &Event<T>, after: Token) {
        self.on_event(event, after);
    }

    #[doc(hidden)]
    #[must_use]
    pub fn turn(&self, keys: usize) -> SnapshotAction {
        self.next_action(keys)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn early_turn(&self, keys: usize, per_mille: u16) -> SnapshotAction {
        self.next_action_scaled(keys, per_mille)
    }

    #[doc(hidden)]
    pub fn part<T: Command>(
        &mut self,
        applied: Index,
        commands: Vec<T>,
        is_last: bool,
    ) -> Request<T> {
        self.next_chunk(applied, commands, is_last)
    }
}
