//! Tracking of *stable* writes, which every member holds durably. No node can serve a state from
//! before a stable write, so tokens can omit it (Lloyd et al., COPS, SOSP 2011).
//!
//! A node queries its peers only about the writes in the tokens that it handles, so a store without
//! sessions has no overhead.
//!
//! | state of a write | input | next state |
//! |---|---|---|
//! | unknown, or its query has expired | it appears in the token of a response, or of a request that is oversized or behind | wanted |
//! | wanted | a batch is full, the delay has passed, or a request waits | queried: `Confirm` goes to each peer whose response is needed, unless one is in flight |
//! | queried | this node has it, and all peers have sent `Confirmed` | stable: `Stable` goes to all peers |
//! | queried | the node that accepted it has purged it | stable: `Stable` goes to all peers |
//! | any | `Stable` | stable |
//!
//! Invariants:
//! - Each message states facts that stay true, so loss, duplication and restarts are harmless.
//! - A message or response that relies on the local replica waits until the replica's newest record
//!   is durable.
//! - All state is a bounded cache. Evicted writes are queried again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use clocks::{Dot, VersionVector};
use transport::{Bytes, NodeId, Time};

use super::{Message, Session};
use crate::eventual::EventualStore;

/// The capacity of each collection in [`Stability`], in writes or keys. If a token has at most this
/// many keys, a retried request resumes where the last attempt stopped.
const CAPACITY: usize = 65_536;
/// The maximum number of one token's writes that are queried at once.
const TOKEN_WRITES_MAX: usize = CAPACITY / 2;

/// An upper bound on the encoded size of a write without its key.
const WRITE_BYTES_MAX: usize = 20;
/// An upper bound on the encoded size of a message without writes.
const HEADER_BYTES_MAX: usize = 16;
/// The size at which a batch of writes ends, unless the environment's limit is lower.
const MESSAGE_BYTES_MAX: usize = 32 << 10;

/// Identifies a write by its key and its dot (node and sequence number). It is a pair because the
/// public [`Message`] carries it in this form.
pub(super) type Write = (Bytes, Dot<NodeId>);

/// The timing of stability queries.
#[derive(Clone, Copy, Debug)]
pub(super) struct QueryTiming {
    /// A query is sent immediately once this many writes are wanted.
    pub(super) batch: usize,
    /// The delay before a smaller batch is sent.
    pub(super) delay: Duration,
    /// A query that still lacks responses may be repeated after this time.
    pub(super) retry: Duration,
}

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Stability {
    /// The stable writes that were learned most recently, for at most [`CAPACITY`] keys.
    recent: BTreeMap<Bytes, VersionVector<NodeId>>,
    /// The previous generation of `recent`. It is dropped when `recent` is full again.
    older: BTreeMap<Bytes, VersionVector<NodeId>>,
    /// The writes for the next round of queries.
    wanted: BTreeSet<Write>,
    /// The writes that have been queried, and are not confirmed yet.
    queries: BTreeMap<Write, Query>,
    /// The time of the next round; `None` exactly if `wanted` is empty.
    pub(super) query_at: Option<Time>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Query {
    /// The peers that have not confirmed the write.
    missing: Vec<NodeId>,
    /// The time of the last round that included the write.
    started_at: Time,
}

/// The result of starting queries.
#[derive(Debug, Default)]
pub(super) struct QueryBatch {
    /// The writes to send to the peers in `Confirm` messages.
    pub(super) open: Vec<Write>,
    /// The writes that are stable without a further response.
    pub(super) stable: Vec<Write>,
}

impl Stability {
    /// Queues the token's writes for the next query, unless they are known to be stable.
    pub(super) fn want(&mut self, session: &Session, now: Time, timing: QueryTiming) {
        // The set is moved out, because the loop borrows the rest of `self`.
        let mut wanted = mem::take(&mut self.wanted);
        let unknown = session.writes().filter(|(key, dot)| !self.contains(key, dot));
        for (key, dot) in unknown.take(TOKEN_WRITES_MAX) {
            let write = (key.clone(), dot);
            let is_due =
                self.queries.get(&write).is_none_or(|query| query.has_expired(now, timing));
            if is_due && wanted.len() < CAPACITY {
                wanted.insert(write);
            }
        }
        self.wanted = wanted;

        if !self.wanted.is_empty() {
            let at = if self.wanted.len() >= timing.batch { now } else { now + timing.delay };
            self.query_at = Some(self.query_at.map_or(at, |earlier| earlier.min(at)));
        }
    }

    /// Starts a query for each wanted write.
    pub(super) fn start_queries(
        &mut self,
        store: &EventualStore,
        now: Time,
        timing: QueryTiming,
    ) -> QueryBatch {
        self.query_at = None;
        if self.queries.len() + self.wanted.len() > CAPACITY {
            // Keep recent queries. Otherwise large tokens could evict each other's queries forever.
            self.queries.retain(|_, query| !query.has_expired(now, timing));
        }

        let mut result = QueryBatch::default();
        for write in mem::take(&mut self.wanted) {
            let (key, dot) = &write;
            let has_room = self.queries.len() < CAPACITY || self.queries.contains_key(&write);
            if !has_room || self.contains(key, dot) {
                continue;
            }

            // A repeated query keeps the confirmations that it has.
            let new = || Query { missing: store.config.peers().collect(), started_at: now };
            let query = self.queries.entry(write.clone()).or_insert_with(new);
            query.started_at = now;
            if query.is_confirmed(store, &write) || store.has_purged(key, dot) {
                self.insert(&write);
                result.stable.push(write);
            } else {
                result.open.push(write);
            }
        }
        result
    }

    /// Counts a peer's `Confirmed`, and returns the writes that have become stable.
    pub(super) fn on_confirmed(
        &mut self,
        store: &EventualStore,
        from: NodeId,
        held: Vec<Write>,
        purged: Vec<Write>,
    ) -> Vec<Write> {
        // Only the node that accepted a write can know that it was purged.
        let mut stable = purged;
        stable.retain(|write @ (_, dot)| dot.actor == from && self.queries.contains_key(write));

        for write in held {
            if let Some(query) = self.queries.get_mut(&write) {
                query.missing.retain(|peer| *peer != from);
                if query.is_confirmed(store, &write) {
                    stable.push(write);
                }
            }
        }

        stable.iter().for_each(|write| self.insert(write));
        stable
    }

    /// Records that a write is stable, along with all earlier writes to the same key by the same
    /// node.
    pub(super) fn insert(&mut self, write: &Write) {
        self.queries.remove(write);
        if self.recent.len() >= CAPACITY {
            self.older = mem::take(&mut self.recent);
        }
        let (key, dot) = write;
        self.recent.entry(key.clone()).or_default().witness(*dot);
    }

    /// Whether a peer's response can advance the query. The node that accepted the write may have
    /// purged it since it confirmed it.
    pub(super) fn awaits(&self, peer: NodeId, write: &Write) -> bool {
        let (_, dot) = write;
        dot.actor == peer
            || self.queries.get(write).is_some_and(|query| query.missing.contains(&peer))
    }

    /// Whether no query is pending. An expired query counts as pending until it is confirmed or
    /// evicted.
    pub(super) fn is_idle(&self) -> bool {
        self.queries.is_empty()
    }

    /// Whether the write is known to be stable.
    pub(super) fn contains(&self, key: &[u8], dot: &Dot<NodeId>) -> bool {
        let mut generations = [&self.recent, &self.older].into_iter();
        generations.any(|stable| stable.get(key).is_some_and(|writes| writes.contains(dot)))
    }
}

impl Query {
    /// Whether the query may be repeated.
    fn has_expired(&self, now: Time, timing: QueryTiming) -> bool {
        self.started_at + timing.retry <= now
    }

    /// Whether every member holds the write. This node must hold it too, or a session that has
    /// dropped the dependency could read an older value here.
    fn is_confirmed(&self, store: &EventualStore, (key, dot): &Write) -> bool {
        self.missing.is_empty() && store.has_seen(key, dot)
    }
}

/// The response to `Confirm`; `None` if it would be empty.
pub(super) fn confirmed(store: &EventualStore, writes: Vec<Write>) -> Option<Message> {
    let (held, mut purged): (Vec<_>, Vec<_>) =
        writes.into_iter().partition(|(key, dot)| store.has_seen(key, dot));
    purged.retain(|(key, dot)| store.has_purged(key, dot));
    (!held.is_empty() || !purged.is_empty()).then_some(Message::Confirmed { held, purged })
}

/// An upper bound on the encoded size of a write.
pub(super) fn estimated_bytes((key, _): &Write) -> usize {
    key.len() + WRITE_BYTES_MAX
}

/// Splits `writes` into batches that each fit the environment's message size limit.
pub(super) fn batches(writes: Vec<Write>, bytes_max: usize) -> Vec<Vec<Write>> {
    let room = bytes_max.min(MESSAGE_BYTES_MAX).saturating_sub(HEADER_BYTES_MAX);
    let mut batches: Vec<Vec<Write>> = Vec::new();
    let mut used = 0;

    for write in writes {
        let bytes = estimated_bytes(&write);
        match batches.last_mut() {
            Some(batch) if used + bytes <= room => batch.push(write),
            _ => {
                used = 0;
                batches.push(Vec::from([write]));
            }
        }
        used += bytes;
    }
    batches
}

/// Lookups of the writes that a token refers to.
impl EventualStore {
    /// Whether the key's clock at this replica covers the write.
    pub(super) fn has_seen(&self, key: &[u8], dot: &Dot<NodeId>) -> bool {
        let Ok(slot) = self.config.members().binary_search(&dot.actor) else {
            return false;
        };
        self.versions(key).is_some_and(|versions| versions.has_seen(dot.map(|_| slot)))
    }

    /// Whether this node accepted the write and has purged it since. A missing write of another
    /// node may instead be in transit, so it never counts as purged. One floor covers all keys, so
    /// this also holds for a dot up to that floor that was never assigned.
    pub(super) fn has_purged(&self, key: &[u8], dot: &Dot<NodeId>) -> bool {
        dot.actor == self.config.id()
            && dot.number() <= self.counter_floor(key)
            && !self.has_seen(key, dot)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn cache_is_bounded_and_keeps_latest_writes() {
        let dot = Dot::new(NodeId(0), 1).unwrap();
        let mut stability = Stability::default();
        let count = 3 * CAPACITY + 5;
        (0..count).for_each(|key| stability.insert(&(key.to_string().into(), dot)));

        assert!(stability.recent.len() + stability.older.len() <= 2 * CAPACITY);
        let contains = |key: usize| stability.contains(key.to_string().as_bytes(), &dot);
        assert!((count - CAPACITY..count).all(contains) && !contains(0));
    }
}
