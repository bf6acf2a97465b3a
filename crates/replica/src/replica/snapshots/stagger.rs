//! Staggered snapshots: each member uses a different interval, so that they do not pause together.
//!
//! All members apply the same entries, so with one interval they would begin each snapshot
//! together. An offset would not last, because a node that receives a snapshot takes over the
//! sender's phase. With different intervals, two snapshots overlap only by chance, and the next two
//! do not.
//!
//! # State
//!
//! Changes none.

use alloc::vec::Vec;

use raft_core::Members;
use raft_core::compaction::SnapshotAction;

use crate::{Machine, Replica};

/// The range of the intervals, in thousandths. Their ratios must not be near small fractions, such
/// as 3/4, or two members would coincide every few snapshots.
const SPREAD: usize = 337;

/// The shortest interval, in thousandths.
const SHARE_MIN: u16 = share(1, 1);

impl<M: Machine, W> Replica<M, W> {
    /// The next snapshot action for an in-memory state machine.
    pub(super) fn snapshot_action(&self) -> SnapshotAction {
        let schedule = &self.snapshots.schedule;
        let keys = self.machine.keys_len().unwrap_or(self.snapshots.last_len);
        if !M::STAGGERS_SNAPSHOTS {
            return schedule.next_action(keys);
        }

        // Fast path: in most steps not even the shortest interval has passed, and the member list
        // need not be allocated.
        if schedule.next_action_scaled(keys, SHARE_MIN) == SnapshotAction::Rest {
            return SnapshotAction::Rest;
        }

        let ids = self.raft.members().map_or(Vec::new(), Members::ids);
        let rank = ids.iter().filter(|id| **id < self.raft.config().id()).count();
        schedule.next_action_scaled(keys, share(rank, ids.len().max(1)))
    }
}

/// A member's snapshot interval, in thousandths of the configured one. `rank` is at most `count`.
const fn share(rank: usize, count: usize) -> u16 {
    (1_000 - SPREAD * rank / count) as u16
}
