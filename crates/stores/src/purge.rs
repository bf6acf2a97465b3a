//! Tombstone garbage collection: the protocol shared by the strong and the eventual store.
//!
//! The member with the lowest ID leads numbered *purges*. A purge completes only when every member
//! has taken part, so even a long-absent replica learns of each delete.
//!
//! | step | leader | other members |
//! |---|---|---|
//! | 1 | enters the next purge, and sends its tombstones | enter the purge, and report which of those tombstones they hold |
//! | 2 | when all have responded, drops the tombstones that all hold, and announces them | drop those that are unchanged |
//!
//! A member determines its report once per purge, when it enters. Messages that could resurrect a
//! value carry the sender's latest purge number, and a replica that has dropped keys in a purge
//! rejects messages from before it. Each store's `purge` module has the safety argument.
//!
//! A node has a timer only while it holds tombstones, so an idle store has none. The leader begins
//! a purge one interval after the first tombstone or the last purge, or earlier if new tombstones
//! are about to fill the store ([`Backlog`]).
//!
//! The leader repeats its request with exponential backoff. However short the interval is, the
//! copies together take no more than the slowest supported link carries (`src/flow.rs`).

use alloc::vec::Vec;
use core::mem;

use transport::{Bytes, NodeId, Time, Token};

use crate::flow::transmission_ns;

/// The default of `purge_interval`.
pub(crate) const INTERVAL_NS: u64 = 10_000_000_000;
/// The maximum number of keys per purge, which bounds the work of a step.
pub(crate) const KEYS_MAX: usize = 4_096;
/// The highest purge number. A higher one indicates a faulty sender.
pub(crate) const NUMBER_MAX: u64 = 1 << 48;
/// The cap on the exponential backoff of retransmissions, in purge intervals.
pub(crate) const WAIT_INTERVALS_MAX: u64 = 64;

/// A replica's durable state for tombstone garbage collection. `N` is the type that orders the
/// store's writes.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Purges<N> {
    /// The last purge that the node entered.
    pub entered: u64,
    /// The last purge in which it dropped keys. It rejects versions sent before that purge.
    pub dropped: u64,
    /// An upper bound on the writes of purged keys. Later writes are numbered above it.
    pub floor: N,
}

/// The tombstones of a replica, and the room that it has left.
#[derive(Clone, Copy)]
pub(crate) struct Backlog {
    pub(crate) tombstones: usize,
    /// The number of keys, including tombstones.
    pub(crate) keys: usize,
    pub(crate) keys_max: usize,
}

impl Backlog {
    /// Whether the tombstones fill a batch, or half of the room that the values leave. A store that
    /// is full of values still collects some, and does not run a purge for each delete.
    fn is_urgent(self) -> bool {
        let room = self.keys_max.saturating_sub(self.keys);
        self.tombstones >= room.max(self.keys_max / 64).min(KEYS_MAX)
    }
}

/// The volatile state of the latest purge, with tombstones of type `T`. After a restart, a node
/// reports no keys for it.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Purge<T> {
    candidates: Vec<T>,
    /// The indices of the candidates that this replica held. At the leader, only those that every
    /// response so far has also reported.
    held: Vec<u32>,
    /// Members whose response the leader expects.
    missing: Vec<NodeId>,
    /// The write token for the record with which the leader began the purge. `None` once the purge
    /// ends.
    begin_token: Option<Token>,
    /// The key after which the leader's next purge resumes, if more deleted keys remain.
    pub(crate) last: Option<Bytes>,
    /// The time of the leader's next purge or retransmission, or of another member's next repair.
    pub(crate) due: Option<Time>,
    wait_intervals: u64,
    /// The number of tombstones at the end of the previous step.
    tombstones: usize,
    /// Whether that number has risen since the leader began its latest purge.
    has_new_tombstones: bool,
}

impl<T> Default for Purge<T> {
    fn default() -> Self {
        Self {
            candidates: Vec::new(),
            held: Vec::new(),
            missing: Vec::new(),
            begin_token: None,
            last: None,
            due: None,
            wait_intervals: 1,
            tombstones: 0,
            has_new_tombstones: false,
        }
    }
}

impl<T: Clone> Purge<T> {
    /// Starts, advances or stops the timer at the end of a step.
    pub(crate) fn watch(&mut self, backlog: Backlog, is_leader: bool, now: Time, interval_ns: u64) {
        self.has_new_tombstones |= is_leader && backlog.tombstones > self.tombstones;
        self.tombstones = backlog.tombstones;
        if self.is_leading() {
            return;
        }

        if backlog.tombstones == 0 {
            self.due = None;
            self.last = None;
            self.has_new_tombstones = false;
        } else if self.has_new_tombstones && backlog.is_urgent() {
            // Tombstones that a purge has failed to drop do not hasten the next one.
            self.has_new_tombstones = false;
            self.due = Some(now);
        } else if self.due.is_none() {
            self.due = Some(now.plus_nanos(interval_ns));
        }
    }

    /// Enters the next purge, and finds the candidates that this replica holds.
    pub(crate) fn enter(&mut self, candidates: Vec<T>, holds: impl Fn(&T) -> bool) {
        let indexed = (0..).zip(&candidates);
        let held = indexed.filter(|(_, candidate)| holds(candidate));
        self.held = held.map(|(index, _)| index).collect();
        self.candidates = candidates;
        self.missing.clear();
        self.begin_token = None;
    }

    /// The indices of the candidates that this replica held when it entered.
    pub(crate) fn held(&self) -> Vec<u32> {
        self.held.clone()
    }

    /// Starts collecting responses as the leader. `record` makes the leader's own entry durable.
    pub(crate) fn lead(&mut self, peers: impl Iterator<Item = NodeId>, record: Token) {
        self.missing = peers.collect();
        self.begin_token = Some(record);
        self.has_new_tombstones = false;
        self.wait_intervals = 1;
    }

    /// Makes the leader's current purge drop nothing, because a member has lost the state that it
    /// reported.
    pub(crate) fn discard_responses(&mut self) {
        if self.is_leading() {
            self.held.clear();
        }
    }

    pub(crate) const fn is_leading(&self) -> bool {
        self.begin_token.is_some()
    }

    /// The members that have not responded, each with the request.
    pub(crate) fn pending_requests(&self) -> impl Iterator<Item = (NodeId, Vec<T>)> {
        let missing = self.missing.iter();
        missing.map(|&member| (member, self.candidates.clone()))
    }

    /// Postpones the timer until the slowest link would have carried the pending requests.
    pub(crate) fn pace_requests(&mut self, now: Time, item_bytes: impl Fn(&T) -> usize) {
        let request_bytes: usize = self.candidates.iter().map(item_bytes).sum();
        self.pace(now, request_bytes.saturating_mul(self.missing.len()));
    }

    /// Postpones the timer until the slowest link would have carried this many bytes.
    pub(crate) fn pace(&mut self, now: Time, bytes: usize) {
        self.due = self.due.map(|due| due.max(now.plus_nanos(transmission_ns(bytes))));
    }

    /// The candidates in the order of their keys, until this node learns that the purge has ended.
    pub(crate) fn candidates(&self) -> &[T] {
        &self.candidates
    }

    /// Doubles the retransmission backoff, and returns it in purge intervals.
    pub(crate) fn next_backoff(&mut self) -> u64 {
        self.wait_intervals = (self.wait_intervals * 2).min(WAIT_INTERVALS_MAX);
        self.wait_intervals
    }

    /// Records a member's response: the ascending indices of the candidates that it held.
    pub(crate) fn record_held(&mut self, from: NodeId, indices: &[u32]) {
        if let Some(index) = self.missing.iter().position(|&member| member == from) {
            self.missing.swap_remove(index);
            self.held.retain(|index| indices.binary_search(index).is_ok());
        }
    }

    /// The candidates that every member holds, once all have responded and the leader's own disk
    /// holds them.
    pub(crate) fn end(&mut self, durable: Token) -> Option<Vec<u32>> {
        let is_durable = self.begin_token.is_some_and(|begin_token| begin_token <= durable);
        if !is_durable || !self.missing.is_empty() {
            return None;
        }
        self.begin_token = None;
        Some(self.held())
    }

    /// Removes and returns the candidates with these indexes.
    pub(crate) fn take(&mut self, indices: &[u32]) -> Vec<T> {
        let candidates = mem::take(&mut self.candidates);
        self.held.clear();
        let to_index = |index: &u32| usize::try_from(*index).ok();
        let found = indices.iter().filter_map(to_index);
        found.filter_map(|index| candidates.get(index).cloned()).collect()
    }
}
