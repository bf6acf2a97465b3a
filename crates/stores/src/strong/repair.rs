//! Tombstone repair: makes the replicas agree on each deleted key, so that a purge can drop it.
//!
//! The store has no anti-entropy, and a purge drops only the tombstones that every member holds.
//!
//! | difference | cause | repair |
//! |---|---|---|
//! | a member lacks a tombstone of the leader | it missed the delete | it stores the tombstones of each `Purge` |
//! | the leader lacks a tombstone of a member | it missed the delete, or the member missed `PurgeEnd` | the member writes back the tombstones that have outlived [`AGE_INTERVALS`] |
//! | the receiver of a tombstone has a newer version | the sender missed a write | the receiver writes that version back |
//!
//! A *write-back* is an update that belongs to no operation, and gets no response. It carries its
//! sender's current version and purge number, as the safety argument in `purge.rs` requires. The
//! tombstones of a `Purge` are such updates too, from the moment at which the leader entered it.
//!
//! Each repair repeats while the tombstone remains, so any message may be lost. Tombstones are
//! stored even in a full replica. They then count towards `keys_max` on every member, which stops
//! the admission of new keys until they are purged.

use alloc::vec::Vec;
use core::iter;

use transport::{Bytes, Context, NodeId};

use super::message::NO_OPERATION;
use super::purge::Deleted;
use super::{Standing, Store, Timestamp, Version};
use crate::purge::{KEYS_MAX, WAIT_INTERVALS_MAX};
use crate::registers::Capacity;

/// The number of purge intervals after which a tombstone is overdue. Most last for less than one.
const AGE_INTERVALS: u64 = 4;
/// The size of the newer versions after which a node waits for the next purge or timer.
const WRITE_BACK_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Repair {
    /// The tombstones from the start of the current sweep that have yet to be visited. Later
    /// deletes wait for the next sweep, so they cannot starve these.
    sweep: Vec<Deleted>,
    /// One tombstone of the last batch. While it remains, purges are probably blocked.
    sample: Option<Deleted>,
    wait_intervals: u64,
    /// The size of the newer versions sent since the last purge or timer.
    pub(super) sent_bytes: usize,
}

impl Store {
    /// Sends the next batch of overdue tombstones to the leader.
    pub(super) fn write_back_overdue(&mut self, leader: NodeId, cx: &mut Context<'_, Self>) {
        let versions = &self.replica.versions;
        let remains = |(key, timestamp): &Deleted| versions.is_deleted(key, *timestamp);
        let repair = &mut self.repair;

        // While a member is down, every tombstone is overdue, and sending them cannot help.
        repair.wait_intervals = match repair.sample.as_ref().is_some_and(remains) {
            true => (repair.wait_intervals * 2).min(WAIT_INTERVALS_MAX),
            false => AGE_INTERVALS,
        };

        let visited = iter::from_fn(|| repair.sweep.pop());
        let batch: Vec<Deleted> = visited.filter(remains).take(KEYS_MAX).collect();
        repair.sample = batch.first().cloned();
        if repair.sweep.is_empty() {
            let deleted = versions.deleted(None);
            repair.sweep = deleted.map(|(key, timestamp)| (key.clone(), timestamp)).collect();
        }

        for (key, timestamp) in batch {
            self.write_back(leader, key, Version { timestamp, value: None }, cx);
        }
        self.schedule_purge(self.repair.wait_intervals, cx);
    }

    /// Ends a member's backoff, because purges complete again.
    pub(super) fn resume_write_backs(&mut self, cx: &Context<'_, Self>) {
        if self.repair.wait_intervals > AGE_INTERVALS {
            self.repair.wait_intervals = AGE_INTERVALS;
            self.schedule_purge(AGE_INTERVALS, cx);
        }
    }

    /// Stores the tombstones of a purge, before this member enters it.
    pub(super) fn store_tombstones(
        &mut self,
        leader: NodeId,
        purge: u64,
        items: &[Deleted],
        cx: &mut Context<'_, Self>,
    ) {
        for (key, timestamp) in items {
            if self.replica.standing == Standing::Member {
                let tombstone = Version { timestamp: *timestamp, value: None };
                self.on_update(leader, purge, (key, &tombstone), Capacity::Values, cx);
            }
        }
    }

    /// Handles an update that belongs to no operation.
    pub(super) fn on_write_back(
        &mut self,
        from: NodeId,
        purge: u64,
        (key, version): (&Bytes, &Version),
        cx: &mut Context<'_, Self>,
    ) {
        if self.leader().is_none() {
            return self.ignore();
        }

        let is_accepted =
            self.on_update(from, purge, (key, version), Capacity::Values, cx).is_some();
        if is_accepted && version.value.is_none() {
            self.write_back_newer(from, key, version.timestamp, cx);
        }
    }

    /// Sends this replica's version of a key to a peer, if it replaces the peer's tombstone.
    pub(super) fn write_back_newer(
        &mut self,
        peer: NodeId,
        key: &Bytes,
        tombstone: Timestamp,
        cx: &mut Context<'_, Self>,
    ) {
        if let Some(version) = self.replica.versions.get(key)
            && version.timestamp > tombstone
            && self.repair.sent_bytes < WRITE_BACK_BYTES_MAX
        {
            let value_bytes = version.value.as_ref().map_or(0, |value| value.len());
            self.repair.sent_bytes += key.len() + value_bytes;
            self.write_back(peer, key.clone(), version.clone(), cx);
        }
    }

    /// The message waits for the disk, because a crash could otherwise reuse its timestamp.
    fn write_back(&self, peer: NodeId, key: Bytes, version: Version, cx: &mut Context<'_, Self>) {
        cx.send(peer, self.update_message(NO_OPERATION, key, version));
    }
}
