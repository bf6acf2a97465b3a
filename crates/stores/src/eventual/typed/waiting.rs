//! Requests that are waiting for other nodes, indexed by timer and by the reason for the wait.
//!
//! Invariant: each waiter has one timer. It is indexed by its key if a write is missing, and is
//! otherwise in the set of requests whose tokens are too large.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use clocks::Dot;
use transport::{Bytes, NodeId, RequestId, Time};

use super::{Request, Session};
use crate::crdt::Crdt;

/// A request that has been admitted, and not yet executed.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Waiter<U> {
    pub(super) request: Request<U>,
    /// The writes of the request's key that its token depends on, and that have not arrived. Once
    /// there are none, only a token that is too large can make the request wait.
    pub(super) missing: Vec<Dot<NodeId>>,
    /// From this time on, the request is rejected if it would have to wait.
    pub(super) expires: Time,
    /// The client's original token, saved before the token in `request` is first shrunk.
    original_token: Option<Session>,
}

impl<U> Waiter<U> {
    pub(super) const fn new(request: Request<U>, missing: Vec<Dot<NodeId>>, expires: Time) -> Self {
        Self { request, missing, expires, original_token: None }
    }

    /// Returns the session token if it has more than `keys_max` keys, so that the caller can drop
    /// the writes that all members have stored. Shrinking the token in place preserves that
    /// progress even if the node's stability cache evicts those writes.
    pub(super) fn oversized_token<T: Crdt>(&mut self, keys_max: usize) -> Option<&mut Session> {
        let session = self.request.session.as_mut()?;
        if session.keys().len() <= keys_max {
            return None;
        }
        self.original_token.get_or_insert_with(|| session.clone());

        // A token stored by a client of cluster version 0 shows its reads only by its keys, so log
        // them before the caller drops any.
        if T::OBSERVES {
            session.begin_contexts();
        }
        Some(session)
    }

    /// Returns the request with its original token. A rejection is sent without waiting for the
    /// disk, so it must not carry a token that was shrunk based on this node's state.
    pub(super) fn into_request(self) -> Request<U> {
        Request { session: self.original_token.or(self.request.session), ..self.request }
    }
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Waiting<U> {
    waiters: BTreeMap<RequestId, Parked<U>>,
    /// The waiters with missing writes, by their key.
    by_key: BTreeSet<(Bytes, RequestId)>,
    /// All other waiters. They wait until enough writes are stable for a token to fit.
    too_large: BTreeSet<RequestId>,
    /// All waiters, by their `retry_at`.
    timers: BTreeSet<(Time, RequestId)>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Parked<U> {
    waiter: Waiter<U>,
    /// The time of the next attempt, at the latest when the waiter expires.
    retry_at: Time,
}

impl<U> Waiting<U> {
    pub(super) const fn new() -> Self {
        Self {
            waiters: BTreeMap::new(),
            by_key: BTreeSet::new(),
            too_large: BTreeSet::new(),
            timers: BTreeSet::new(),
        }
    }

    /// Adds a waiter. Its request ID must not be waiting already, which `CrdtStore::admit` checks.
    pub(super) fn insert(&mut self, waiter: Waiter<U>, retry_at: Time) {
        let id = waiter.request.id;
        if waiter.missing.is_empty() {
            self.too_large.insert(id);
        } else {
            self.by_key.insert((waiter.request.key.clone(), id));
        }
        self.timers.insert((retry_at, id));
        self.waiters.insert(id, Parked { waiter, retry_at });
        debug_assert_eq!(self.waiters.len(), self.timers.len(), "each waiter has one timer");
    }

    /// Marks the writes of a key that satisfy `has_arrived` as received. Removes and returns the
    /// requests that have no missing writes left.
    pub(super) fn release(
        &mut self,
        key: &Bytes,
        has_arrived: impl Fn(&Dot<NodeId>) -> bool,
    ) -> Vec<Waiter<U>> {
        let mut ready = Vec::new();
        for (_, id) in self.by_key.range(requests_of(key)) {
            if let Some(Parked { waiter, .. }) = self.waiters.get_mut(id) {
                waiter.missing.retain(|dot| !has_arrived(dot));
                if waiter.missing.is_empty() {
                    ready.push(*id);
                }
            }
        }

        ready.into_iter().filter_map(|id| self.remove(id)).collect()
    }

    /// Removes and returns the requests with oversized tokens that satisfy `is_ready`.
    pub(super) fn take_too_large(
        &mut self,
        mut is_ready: impl FnMut(&mut Waiter<U>) -> bool,
    ) -> Vec<Waiter<U>> {
        let mut ready = Vec::from_iter(self.too_large.iter().copied());
        ready.retain(|id| {
            self.waiters.get_mut(id).is_some_and(|parked| is_ready(&mut parked.waiter))
        });
        ready.into_iter().filter_map(|id| self.remove(id)).collect()
    }

    /// Removes a waiter whose timer has expired.
    pub(super) fn pop_due(&mut self, now: Time) -> Option<Waiter<U>> {
        let &(retry_at, id) = self.timers.first()?;
        if retry_at <= now { self.remove(id) } else { None }
    }

    fn remove(&mut self, id: RequestId) -> Option<Waiter<U>> {
        let Parked { waiter, retry_at } = self.waiters.remove(&id)?;
        self.by_key.remove(&(waiter.request.key.clone(), id));
        self.too_large.remove(&id);
        self.timers.remove(&(retry_at, id));
        Some(waiter)
    }

    /// The earliest write of a key by each node that a request waits for.
    pub(super) fn missing(&self, key: &Bytes) -> Vec<Dot<NodeId>> {
        let dots = self
            .by_key
            .range(requests_of(key))
            .flat_map(|(_, id)| &self.waiters[id].waiter.missing);
        let mut missing: Vec<_> = dots.copied().collect();
        missing.sort_unstable_by_key(|dot| (dot.actor, dot.number()));
        missing.dedup_by_key(|dot| dot.actor);
        missing
    }

    pub(super) fn contains(&self, id: RequestId) -> bool {
        self.waiters.contains_key(&id)
    }

    pub(super) fn len(&self) -> usize {
        self.waiters.len()
    }

    pub(super) fn next_timer(&self) -> Option<Time> {
        self.timers.first().map(|(retry_at, _)| *retry_at)
    }
}

/// The entries of [`Waiting::by_key`] for one key.
fn requests_of(key: &Bytes) -> RangeInclusive<(Bytes, RequestId)> {
    (key.clone(), RequestId(0))..=(key.clone(), RequestId(u64::MAX))
}
