//! Requests that wait for other nodes, indexed by time and by what they wait for.
//!
//! Invariant: each waiter has one alarm. It is listed under its key if it misses a write, and
//! otherwise among those whose tokens are too large.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem;

use clocks::Dot;
use transport::{Bytes, NodeId, RequestId, Time};

use super::Request;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Waiter<U> {
    pub(super) request: Request<U>,
    pub(super) missing: Vec<Dot<NodeId>>,
    pub(super) expires: Time,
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

    /// Removes the requests that wait for their tokens to shrink.
    pub(super) fn take_too_large(&mut self) -> Vec<Waiter<U>> {
        mem::take(&mut self.too_large).into_iter().filter_map(|id| self.remove(id)).collect()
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
