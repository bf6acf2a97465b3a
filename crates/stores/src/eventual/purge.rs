//! Tombstone garbage collection in the eventual store. `src/purge.rs` describes the protocol.
//!
//! # No resurrection
//!
//! Suppose a purge drops a key with the tombstone S. Every member durably held S when it entered
//! the purge. A replica's state only grows, so any version that it sends later either covers S or
//! results from a write after the purge. All other versions predate the purge. A replica that still
//! holds S has already seen them, and one that has dropped S rejects them.
//!
//! In the CRDT store, S may also consist of deleted values, which remember what their resets have
//! cancelled. Every member held exactly S, so no write that is concurrent with a reset is left.
//!
//! # No reuse of dots
//!
//! A node persists its *floor*: the highest counter that it used for a purged key. Its first write
//! of any key gets a higher counter. A context from before the purge therefore covers no later
//! write of this node.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use transport::{Bytes, Context, NodeId};

use super::dropped::DroppedTombstones;
use super::page::estimated_bytes;
use super::repair::Transfer;
use super::{EventualStore, KeyVersions, Message, Record};
use crate::purge::{Backlog, KEYS_MAX, NUMBER_MAX};

/// The purge number of a replica that has entered none. Purges are numbered from 1.
pub(super) const BEFORE_FIRST_PURGE: u64 = 0;

impl EventualStore {
    /// Builds a versions message, tagged with the last purge that this replica has entered.
    pub(super) fn versions_message(&self, items: Vec<KeyVersions>, transfer: Transfer) -> Message {
        let is_answer_wanted = transfer == Transfer::PushPull;
        match self.purges.entered {
            BEFORE_FIRST_PURGE => Message::Versions { items, is_answer_wanted },
            purge => Message::VersionsSince { purge, items, is_answer_wanted },
        }
    }

    /// The member that leads purges.
    fn leader(&self) -> NodeId {
        self.config.members()[0]
    }

    fn is_leader(&self) -> bool {
        self.leader() == self.config.id()
    }

    /// Keeps the leader's timer running while it holds tombstones. Other members have no timer.
    pub(super) fn watch_tombstones(&mut self, cx: &Context<'_, Self>) {
        if self.is_leader() {
            let backlog = Backlog {
                tombstones: self.table.deleted_len(),
                keys: self.table.len(),
                keys_max: self.config.keys_max,
            };
            self.latest_purge.watch(backlog, true, cx.now(), self.config.purge_interval_ns);
        }
    }

    /// Sets the leader's timer to expire after this many purge intervals.
    pub(super) fn schedule_purge(&mut self, intervals: u64, cx: &Context<'_, Self>) {
        let wait_ns = self.config.purge_interval_ns.saturating_mul(intervals);
        self.latest_purge.due = Some(cx.now().plus_nanos(wait_ns));
    }

    /// Handles the leader's timer: begins a purge, or repeats the request of the current one.
    pub(super) fn purge_if_due(&mut self, cx: &mut Context<'_, Self>) {
        if self.latest_purge.due.is_none_or(|due| cx.now() < due) {
            return;
        }

        // A purge is still in progress, so retransmit its request with backoff.
        if self.latest_purge.is_leading() {
            let intervals = self.latest_purge.next_backoff();
            self.schedule_purge(intervals, cx);
            return self.send_purge_requests(cx);
        }

        self.schedule_purge(1, cx);
        let candidates = self.next_candidates();
        if !candidates.is_empty() && self.purges.entered < NUMBER_MAX {
            self.enter(self.purges.entered + 1, candidates, cx);
            self.latest_purge.lead(self.config.peers(), self.newest);
            self.send_purge_requests(cx);
        }
    }

    /// Returns the next batch of deleted keys, resuming where the last purge stopped. The batch
    /// fits into one message.
    fn next_candidates(&mut self) -> Vec<KeyVersions> {
        let mut candidates = Vec::<KeyVersions>::new();
        let mut bytes = 0_usize;
        let mut resume_after = None;
        for item in self.table.deleted(self.latest_purge.last.as_ref()) {
            bytes = bytes.saturating_add(estimated_bytes(&item));
            let is_full = candidates.len() >= KEYS_MAX || bytes > self.config.page_bytes_max;

            // The first key is taken whatever its size.
            if is_full && let Some(last) = candidates.last() {
                resume_after = Some(last.key.clone());
                break;
            }
            candidates.push(item);
        }

        self.latest_purge.last = resume_after;
        candidates
    }

    /// Enters a purge, and determines once which of its tombstones this replica holds.
    fn enter(&mut self, number: u64, candidates: Vec<KeyVersions>, cx: &mut Context<'_, Self>) {
        self.purges.entered = number;
        let table = &self.table;
        self.latest_purge.enter(candidates, |item| table.get(&item.key) == Some(&item.versions));
        self.persist_purges(Vec::new(), cx);
    }

    /// Logs the purge state, and the keys that were dropped with this change of it.
    fn persist_purges(&mut self, keys: Vec<Bytes>, cx: &mut Context<'_, Self>) {
        self.persist(Record::Purged { purges: self.purges, keys }, cx);
    }

    fn send_purge_requests(&mut self, cx: &mut Context<'_, Self>) {
        self.latest_purge.pace_requests(cx.now(), estimated_bytes);
        let purge = self.purges.entered;
        for (peer, items) in self.latest_purge.pending_requests() {
            cx.send_after(peer, Message::Purge { purge, items }, self.newest);
        }
    }

    /// Handles the leader's request to enter a purge.
    pub(super) fn on_purge(
        &mut self,
        from: NodeId,
        purge: u64,
        items: Vec<KeyVersions>,
        cx: &mut Context<'_, Self>,
    ) {
        let is_valid = |item: &KeyVersions| {
            self.config.values.is_deleted(&item.versions)
                && self.config.allows(&item.key, &item.versions)
        };
        if self.leader() != from || purge > NUMBER_MAX || !items.iter().all(is_valid) {
            self.discarded.count_rejected();
            return;
        }

        if purge > self.purges.entered {
            self.enter(purge, items, cx);
        }

        // A duplicate request gets the original response (an empty one after a restart or the end
        // of the purge). Versions that this replica has sent since it entered pass as later than
        // the purge, and could still contain a value that was deleted after the first request.
        let is_current = purge == self.purges.entered;
        let places = if is_current { self.latest_purge.held() } else { Vec::new() };
        let purge = self.purges.entered;
        cx.send_after(from, Message::PurgeHeld { purge, places }, self.newest);
    }

    /// Records a member's response to the purge.
    pub(super) fn on_purge_held(
        &mut self,
        from: NodeId,
        purge: u64,
        indices: &[u32],
        cx: &mut Context<'_, Self>,
    ) {
        if !self.is_leader() || purge > NUMBER_MAX || !indices.is_sorted() {
            self.discarded.count_rejected();
        } else if purge > self.purges.entered {
            // This node led later purges before it lost its disk.
            self.enter(purge, Vec::new(), cx);
        } else if purge == self.purges.entered {
            self.latest_purge.record_held(from, indices);
            self.try_complete_purge(cx);
        }
    }

    /// Completes the leader's purge when all peers have responded and its own tombstones are
    /// durable.
    pub(super) fn try_complete_purge(&mut self, cx: &mut Context<'_, Self>) {
        let Some(places) = self.latest_purge.end(self.durable) else {
            return;
        };

        self.drop_candidates(&places, cx);
        if !places.is_empty() {
            let purge = self.purges.entered;
            for peer in self.config.peers() {
                let places = places.clone();
                cx.send_after(peer, Message::PurgeEnd { purge, places }, self.newest);
            }
        }

        // Start the next purge immediately if candidates remain.
        let has_more = self.latest_purge.last.is_some();
        let intervals = if has_more { 0 } else { 1 };
        self.schedule_purge(intervals, cx);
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
            self.discarded.count_rejected();
        } else if purge == self.purges.entered {
            self.drop_candidates(indices, cx);
        }
    }

    /// Drops the candidates with these indexes, unless they were written again.
    fn drop_candidates(&mut self, indices: &[u32], cx: &mut Context<'_, Self>) {
        let mut tombstones = BTreeMap::new();
        for KeyVersions { key, versions } in self.latest_purge.take(indices) {
            // Any other state includes a later write, which dropping the key would lose.
            if self.table.get(&key) == Some(&versions) {
                let number = versions.context().get(self.config.slot());
                self.purges.floor = self.purges.floor.max(number);
                self.table.remove(&key);
                tombstones.insert(key, versions);
            }
        }

        if !tombstones.is_empty() {
            self.purges.dropped = self.purges.entered;
            self.persist_purges(tombstones.keys().cloned().collect(), cx);

            // The leader takes tombstones back, so that it purges again what a member has kept.
            if !self.is_leader() {
                self.dropped_tombstones = Some(DroppedTombstones::new(tombstones, cx.now()));
            }
        }
    }

    /// Whether this is a purged tombstone that its sender is about to drop too (`dropped.rs`).
    pub(super) fn is_purged_copy(&self, from: NodeId, purge: u64, item: &KeyVersions) -> bool {
        self.dropped_tombstones.as_ref().is_some_and(|dropped| dropped.contains(item))
            && purge == self.purges.dropped
            && self.leader() != from
            && self.table.get(&item.key).is_none()
    }
}
