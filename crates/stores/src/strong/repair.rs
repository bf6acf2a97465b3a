//! Tombstone repair: makes the replicas agree on each deleted key, so that a purge can drop it.
//!
//! The store has no anti-entropy, and a purge drops only the tombstones that every member holds.
//!
//! | difference | cause | repair |
//! |---|---|---|
//! | a member lacks a tombstone of the leader | it missed the delete | it stores the tombstones of each `Purge` |
//! | the leader lacks a tombstone of a member | it missed the delete, or the member could not drop it | the member writes back the tombstones that have outlived [`AGE_INTERVALS`] |
//! | a member still has a candidate of its latest purge | `PurgeEnd` is lost, or yet to come | the member repeats `PurgeHeld`, and sends `PurgeEndRequest`; if the purge has ended, the leader repeats `PurgeEnd` |
//! | the receiver of a tombstone has a newer version | the sender missed a write | the receiver writes that version back |
//!
//! A *write-back* is an update that belongs to no operation, and gets no response. It carries its
//! sender's current version and purge number, as the safety argument in `purge.rs` requires. The
//! tombstones of a `Purge` are such updates too, from the moment at which the leader entered it.
//!
//! Each repair repeats while the tombstone remains, so any message may be lost. Tombstones are
//! stored even in a full replica. They then count towards `keys_max` on every member, which stops
//! the admission of new keys until they are purged.
//!
//! # Quiescence
//!
//! A member never writes back a candidate of a purge whose end it has not seen. The leader may just
//! have dropped it, and would hand it to every member again. A write-back from before the purge
//! arrives while the leader holds the tombstone, or is rejected. Neither rule depends on a time.
//!
//! A member has one batch in flight: the next waits for the reply to a probe (`src/flow.rs`).

use alloc::vec::Vec;
use core::iter;

use transport::{Bytes, Context, NodeId, Time};

use super::purge::{Deleted, Outcome, estimated_bytes};
use super::{Message, Standing, Store, Timestamp, Version};
use crate::purge::{KEYS_MAX, WAIT_INTERVALS_MAX};
use crate::registers::{Capacity, Probe};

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
    /// The time of the last batch, while it or the leader's responses may be in flight.
    sent_at: Option<Time>,
    /// Whether the next batch is due, and only waits for the reply to a probe.
    is_probing: bool,
    /// The last purge that this node has completed as the leader.
    pub(super) outcome: Outcome,
    /// The size of the newer versions sent since the last purge or timer.
    pub(super) sent_bytes: usize,
}

impl Repair {
    /// Forgets the sweep and the backoff, because no tombstone is left.
    pub(super) fn end_sweep(&mut self) {
        self.sweep = Vec::new();
        self.sample = None;
        self.wait_intervals = 0;
        self.is_probing = false;
        self.sent_bytes = 0;
    }
}

impl Store {
    /// Handles a member's timer: sends the next batch of overdue tombstones, or a probe.
    pub(super) fn write_back_overdue(&mut self, leader: NodeId, cx: &mut Context<'_, Self>) {
        // While a member is down, every tombstone is overdue, and sending them cannot help.
        self.repair.wait_intervals = match self.is_repair_blocked() {
            true => (self.repair.wait_intervals * 2).min(WAIT_INTERVALS_MAX),
            false => AGE_INTERVALS,
        };
        self.schedule_purge(self.repair.wait_intervals, cx);

        let has_overdue = self.repair.sweep.iter().any(|deleted| self.holds_tombstone(deleted));
        let Some(sent_at) = self.repair.sent_at.filter(|_| has_overdue) else {
            return self.write_back_batch(leader, cx);
        };
        self.repair.is_probing = true;
        if let Some(probe) = self.probes.begin(leader, sent_at, cx.now(), &self.config) {
            cx.send(leader, Message::Probe { sent_at: probe.sent_at });
        }
    }

    /// Handles the reply to a probe, which may show that the last batch has left the network.
    pub(super) fn settle_write_backs(
        &mut self,
        from: NodeId,
        probe: Probe,
        cx: &mut Context<'_, Self>,
    ) {
        let is_settled = self.repair.sent_at.is_some_and(|at| probe.follows(at, cx.now()));
        if self.leader() == from && is_settled {
            self.repair.sent_at = None;
            if self.repair.is_probing {
                self.write_back_batch(from, cx);
            }
        }
    }

    fn write_back_batch(&mut self, leader: NodeId, cx: &mut Context<'_, Self>) {
        let is_blocked = self.is_repair_blocked();
        let batch = self.next_overdue();
        self.repair.sample = batch.first().cloned();
        self.repair.is_probing = false;
        if batch.is_empty() {
            return;
        }
        self.repair.sent_at = Some(cx.now());

        // During an outage, all members repeat their batches over the leader's link.
        if is_blocked {
            let bytes: usize = batch.iter().map(estimated_bytes).sum();
            self.purge.pace(cx.now(), bytes.saturating_mul(self.config.members().len() - 1));
        }

        let mut awaits_end = false;
        for deleted in batch {
            if self.purge.candidates().binary_search(&deleted).is_ok() {
                awaits_end = true;
            } else {
                let (key, timestamp) = deleted;
                self.write_back(leader, key, Version { timestamp, value: None }, cx);
            }
        }
        if awaits_end {
            let purge = self.replica.purges.entered;
            // The purge may still wait for this member's response.
            cx.send(leader, Message::PurgeHeld { purge, places: self.purge.held() });
            cx.send(leader, Message::PurgeEndRequest { purge });
        }
    }

    /// Takes a batch from the current sweep. If that ends it, the next sweep begins.
    fn next_overdue(&mut self) -> Vec<Deleted> {
        let versions = &self.replica.versions;
        let remains = |(key, timestamp): &Deleted| versions.is_deleted(key, *timestamp);
        let sweep = &mut self.repair.sweep;

        let batch = iter::from_fn(|| sweep.pop()).filter(remains).take(KEYS_MAX).collect();
        if sweep.is_empty() {
            let deleted = versions.deleted(None);
            *sweep = deleted.map(|(key, timestamp)| (key.clone(), timestamp)).collect();
        }
        batch
    }

    fn is_repair_blocked(&self) -> bool {
        self.repair.sample.as_ref().is_some_and(|deleted| self.holds_tombstone(deleted))
    }

    fn holds_tombstone(&self, (key, timestamp): &Deleted) -> bool {
        self.replica.versions.is_deleted(key, *timestamp)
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

    /// Stores a peer's write-back. A tombstone that is outdated here gets one in return.
    pub(super) fn on_write_back(
        &mut self,
        from: NodeId,
        purge: u64,
        (key, version): (&Bytes, &Version),
        cx: &mut Context<'_, Self>,
    ) {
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
        let purge = self.replica.purges.entered;
        cx.send(peer, Message::WriteBack { purge, key, version });
    }
}
