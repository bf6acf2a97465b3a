//! Requests that wait for other nodes, indexed by time and by what they wait for.
//!
//! Invariant: each waiter has one alarm. It is listed under its key if it misses a write, and
//! otherwise among those whose tokens are too large.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use clocks::Dot;
use transport::{Bytes, NodeId, RequestId, Time};

use super::{Request, Session};
use crate::crdt::Crdt;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Waiter<U> {
    pub(super) request: Request<U>,
    pub(super) missing: Vec<Dot<NodeId>>,
    pub(super) expires: Time,
    /// The client's token, if the one in `request` has been shrunk.
    sent: Option<Session>,
}

impl<U> Waiter<U> {
    pub(super) const fn new(request: Request<U>, missing: Vec<Dot<NodeId>>, expires: Time) -> Self {
        Self { request, missing, expires, sent: None }
    }

    /// The token, if it has more than `keys_max` keys, for dropping its stable writes. That progress
    /// then outlasts the node's cache.
    pub(super) fn oversized_token<T: Crdt>(&mut self, keys_max: usize) -> Option<&mut Session> {
        let session = self.request.session.as_mut().filter(|it| it.keys().len() > keys_max)?;
        self.sent.get_or_insert_with(|| session.clone());
        if T::OBSERVES {
            session.begin_contexts();
        }
        Some(session)
    }

    /// The request as the client sent it. A rejection does not wait for the disk, so its token must
    /// not rely on what this node holds.
    pub(super) fn into_request(self) -> Request<U> {
        Request { session: self.sent.or(self.request.session), ..self.request }
    }
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Waiting<U> {
    /// Each with the time of its alarm.
    waiters: BTreeMap<RequestId, (Waiter<U>, Time)>,
    keys: BTreeSet<(Bytes, RequestId)>,
    too_large: BTreeSet<RequestId>,
    alarms: BTreeSet<(Time, RequestId)>,
}

impl<U> Waiting<U> {
    pub(super) const fn new() -> Self {
        Self {
            waiters: BTreeMap::new(),
            keys: BTreeSet::new(),
            too_large: BTreeSet::new(),
            alarms: BTreeSet::new(),
        }
    }

    pub(super) fn insert(&mut self, waiter: Waiter<U>, alarm: Time) {
        let id = waiter.request.id;
        if waiter.missing.is_empty() {
            self.too_large.insert(id);
        } else {
            self.keys.insert((waiter.request.key.clone(), id));
        }
        self.alarms.insert((alarm, id));
        self.waiters.insert(id, (waiter, alarm));
        debug_assert_eq!(self.waiters.len(), self.alarms.len(), "one alarm each");
    }

    /// Marks the writes of a key that `has_arrived` accepts, and removes the requests that then
    /// miss none.
    pub(super) fn release(
        &mut self,
        key: &Bytes,
        has_arrived: impl Fn(&Dot<NodeId>) -> bool,
    ) -> Vec<Waiter<U>> {
        let range = (key.clone(), RequestId(0))..=(key.clone(), RequestId(u64::MAX));
        let mut ready = Vec::new();
        for (_, id) in self.keys.range(range) {
            if let Some((waiter, _)) = self.waiters.get_mut(id) {
                waiter.missing.retain(|dot| !has_arrived(dot));
                if waiter.missing.is_empty() {
                    ready.push(*id);
                }
            }
        }
        ready.into_iter().filter_map(|id| self.remove(id)).collect()
    }

    /// Of the requests that wait for their tokens to shrink, removes those that `is_ready` accepts.
    pub(super) fn take_too_large(
        &mut self,
        mut is_ready: impl FnMut(&mut Waiter<U>) -> bool,
    ) -> Vec<Waiter<U>> {
        let mut ready = Vec::from_iter(self.too_large.iter().copied());
        ready.retain(|id| self.waiters.get_mut(id).is_some_and(|(waiter, _)| is_ready(waiter)));
        ready.into_iter().filter_map(|id| self.remove(id)).collect()
    }

    /// Removes a waiter whose alarm is due.
    pub(super) fn pop_due(&mut self, now: Time) -> Option<Waiter<U>> {
        let &(_, id) = self.alarms.first().filter(|(alarm, _)| *alarm <= now)?;
        self.remove(id)
    }

    fn remove(&mut self, id: RequestId) -> Option<Waiter<U>> {
        let (waiter, alarm) = self.waiters.remove(&id)?;
        self.keys.remove(&(waiter.request.key.clone(), id));
        self.too_large.remove(&id);
        self.alarms.remove(&(alarm, id));
        Some(waiter)
    }

    pub(super) fn contains(&self, id: RequestId) -> bool {
        self.waiters.contains_key(&id)
    }

    pub(super) fn len(&self) -> usize {
        self.waiters.len()
    }

    pub(super) fn next_alarm(&self) -> Option<Time> {
        self.alarms.first().map(|(alarm, _)| *alarm)
    }
}
