//! Tombstone garbage collection in the strong store. `src/purge.rs` describes the protocol.
//!
//! A member reports or drops a tombstone only if it coordinates no pending operation on that key.
//! Updates carry their sender's latest purge number. `repair.rs` brings each tombstone to every
//! member.
//!
//! # No resurrection
//!
//! Suppose a purge drops a tombstone with timestamp T. Every member durably held T when it entered
//! the purge.
//!
//! - An update from before the purge is rejected by a replica that has dropped the key, and ignored
//!   by one that still holds T.
//! - A later operation never uses a version older than that of its own replica, which is at least
//!   T. If that replica has dropped the key, every member had already entered the purge, so all
//!   responses report T, a newer version, or none.
//!
//! # Later writes win
//!
//! A replica persists its *floor*, the highest timestamp that it has purged, and reports it for
//! keys that it does not hold. Each member of a read quorum holds T or has purged it, so a later
//! write gets a timestamp above T.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use transport::{Bytes, Context, NodeId};

use super::{Message, Standing, Store, Timestamp, Version};
use crate::purge::{KEYS_MAX, NUMBER_MAX};

/// A deleted key, with the timestamp of its delete.
pub(super) type Deleted = (Bytes, Timestamp);

/// An upper bound on the encoded size of a tombstone, without its key.
const TOMBSTONE_BYTES: usize = 32;

pub(super) fn estimated_bytes((key, _): &Deleted) -> usize {
    key.len() + TOMBSTONE_BYTES
}

/// The result of a purge: the indices of the candidates that every member held.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Outcome {
    purge: u64,
    places: Vec<u32>,
}

impl Store {
    /// Builds an update message, tagged with the last purge that this replica has entered.
    pub(super) fn update_message(
        &self,
        operation: super::OperationName,
        key: Bytes,
        version: Version,
    ) -> Message {
        match self.replica.purges.entered {
            0 => Message::Update { operation, key, version },
            purge => Message::UpdateSince { purge, operation, key, version },
        }
    }

    /// The member that leads purges.
    pub(super) fn leader(&self) -> NodeId {
        self.config.members()[0]
    }

    fn is_leader(&self) -> bool {
        self.leader() == self.config.id()
    }

    /// Keeps the timer running while this member holds tombstones.
    pub(super) fn watch_tombstones(&mut self, cx: &Context<'_, Self>) {
        let backlog = self.replica.versions.backlog();
        let interval_ns = self.config.quorums.purge_interval_ns;
        self.purge.watch(backlog, self.is_leader(), cx.now(), interval_ns);
        if backlog.tombstones == 0 {
            self.repair.end_sweep();
        }
    }

    /// Sets the time of the leader's next purge, or of another member's next write-backs.
    pub(super) fn schedule_purge(&mut self, intervals: u64, cx: &Context<'_, Self>) {
        let interval_ns = self.config.quorums.purge_interval_ns;
        self.purge.due = Some(cx.now().plus_nanos(interval_ns.saturating_mul(intervals)));
    }

    pub(super) fn purge_if_due(&mut self, cx: &mut Context<'_, Self>) {
        if self.purge.due.is_none_or(|due| cx.now() < due) {
            return;
        }

        self.repair.sent_bytes = 0;
        if !self.is_leader() {
            return self.write_back_overdue(self.leader(), cx);
        }

        // A purge is still in progress, so retransmit its request with backoff.
        if self.purge.is_leading() {
            let intervals = self.purge.next_backoff();
            self.schedule_purge(intervals, cx);
            return self.send_purge_requests(cx);
        }

        self.schedule_purge(1, cx);
        let candidates = self.next_candidates();
        if !candidates.is_empty() && self.replica.purges.entered < NUMBER_MAX {
            self.enter(self.replica.purges.entered + 1, candidates, cx);
            let peers = self.config.others().map(|(_, peer)| peer);
            self.purge.lead(peers, cx.last_token());
            self.send_purge_requests(cx);
        }
    }

    /// Returns the next batch of deleted keys, resuming where the last purge stopped. The batch
    /// fits into one message.
    fn next_candidates(&mut self) -> Vec<Deleted> {
        let (mut candidates, mut bytes, mut has_more) = (Vec::new(), 0_usize, false);
        for (key, timestamp) in self.replica.versions.deleted(self.purge.last.as_ref()) {
            bytes = bytes.saturating_add(key.len()).saturating_add(TOMBSTONE_BYTES);
            has_more = candidates.len() >= KEYS_MAX
                || bytes > self.config.frame_bytes_max() && !candidates.is_empty();
            if has_more {
                break;
            }
            candidates.push((key.clone(), timestamp));
        }

        let last = candidates.last().map(|(key, _)| key.clone());
        self.purge.last = last.filter(|_| has_more);
        candidates
    }

    fn enter(&mut self, number: u64, candidates: Vec<Deleted>, cx: &mut Context<'_, Self>) {
        self.replica.purges.entered = number;
        let (busy, versions) = (self.operations.keys(), &self.replica.versions);
        let holds = |(key, timestamp): &Deleted| {
            versions.is_deleted(key, *timestamp) && !busy.contains(key)
        };
        self.purge.enter(candidates, holds);
        self.replica.persist_purges(Vec::new(), cx);
    }

    fn send_purge_requests(&mut self, cx: &mut Context<'_, Self>) {
        self.purge.pace_requests(cx.now(), estimated_bytes);
        let purge = self.replica.purges.entered;
        for (peer, items) in self.purge.pending_requests() {
            cx.send(peer, Message::Purge { purge, items });
        }
    }

    /// Handles the leader's request to enter a purge.
    pub(super) fn on_purge(
        &mut self,
        from: NodeId,
        purge: u64,
        items: Vec<Deleted>,
        cx: &mut Context<'_, Self>,
    ) {
        if self.leader() != from || purge > NUMBER_MAX {
            return self.ignore();
        }

        let entered = self.replica.purges.entered;
        if purge > entered {
            self.store_tombstones(from, purge, &items, cx);
            // A tombstone of its own that it lacks shows the node that it has lost its storage.
            if self.replica.standing != Standing::Member {
                return;
            }

            self.enter(purge, items.clone(), cx);
            self.repair.sent_bytes = 0;
            for (key, timestamp) in &items {
                self.write_back_newer(from, key, *timestamp, cx);
            }
        }

        // A duplicate request gets the original response, because this node has sent updates since.
        let is_current = purge >= entered;
        let places = if is_current { self.purge.held() } else { Vec::new() };
        let purge = self.replica.purges.entered;
        cx.send(from, Message::PurgeHeld { purge, places });
    }

    /// Records a member's response to the purge.
    pub(super) fn on_purge_held(
        &mut self,
        from: NodeId,
        purge: u64,
        indices: &[u32],
        cx: &mut Context<'_, Self>,
    ) {
        let entered = self.replica.purges.entered;
        if !self.is_leader() || purge > NUMBER_MAX || !indices.is_sorted() {
            self.ignore();
        } else if purge > entered {
            // This node led later purges before it lost its disk.
            self.enter(purge, Vec::new(), cx);
        } else if purge == entered {
            self.purge.record_held(from, indices);
            self.try_complete_purge(cx);
        }
    }

    /// Repeats the end of a purge for a member that has missed it. During a purge, the member will
    /// get that purge's request or its end instead.
    pub(super) fn on_purge_end_request(
        &mut self,
        from: NodeId,
        purge: u64,
        cx: &mut Context<'_, Self>,
    ) {
        if !self.is_leader() {
            self.ignore();
        } else if !self.purge.is_leading() {
            // If the outcome is forgotten, the member drops nothing.
            let outcome = &self.repair.outcome;
            let places = if outcome.purge == purge { outcome.places.clone() } else { Vec::new() };
            cx.send(from, Message::PurgeEnd { purge, places });
        }
    }

    /// Completes the leader's purge when all peers have responded and its own tombstones are
    /// durable.
    pub(super) fn try_complete_purge(&mut self, cx: &mut Context<'_, Self>) {
        let Some(places) = self.purge.end(self.replica.durable) else {
            return;
        };

        self.drop_candidates(&places, cx);
        let purge = self.replica.purges.entered;
        if !places.is_empty() {
            for (_, peer) in self.config.others() {
                let places = places.clone();
                cx.send(peer, Message::PurgeEnd { purge, places });
            }
        }
        self.repair.outcome = Outcome { purge, places };

        // Start the next purge immediately if candidates remain.
        let has_more = self.purge.last.is_some();
        self.schedule_purge(u64::from(!has_more), cx);
    }

    /// Ends a purge at a member: all members held these candidates.
    pub(super) fn on_purge_end(
        &mut self,
        from: NodeId,
        purge: u64,
        indices: &[u32],
        cx: &mut Context<'_, Self>,
    ) {
        if self.leader() != from {
            self.ignore();
        } else if purge == self.replica.purges.entered {
            self.drop_candidates(indices, cx);
            self.resume_write_backs(cx);
        }
    }

    /// Drops the candidates with these indexes, unless they were written again or are in use.
    fn drop_candidates(&mut self, indices: &[u32], cx: &mut Context<'_, Self>) {
        let busy: BTreeSet<Bytes> = self.operations.keys();
        let mut candidates = self.purge.take(indices);
        let versions = &self.replica.versions;
        candidates
            .retain(|(key, timestamp)| versions.is_deleted(key, *timestamp) && !busy.contains(key));
        if !candidates.is_empty() {
            self.changes = self.changes.saturating_add(1);
            self.replica.drop_deleted(candidates, cx);
        }
    }
}
