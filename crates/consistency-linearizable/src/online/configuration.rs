//! Configurations of one object in the online checker, stored in sets without subsumed members.

use alloc::{collections::BTreeMap, vec::Vec};

/// Calls of open operations, each with the number of a state.
type Done = Vec<(u64, u32)>;

/// One possible effect of the operations so far. An open operation is identified by the event number of its call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Configuration {
    pub(super) state: u32,
    /// Open operations that have taken effect, ascending, each with the state before it.
    pub(super) done: Done,
    /// Indeterminate operations that have taken effect, ascending.
    pub(super) used: Vec<u64>,
    /// Former states, ascending, each with the last event at which the object was in it.
    pub(super) seen: Vec<(u32, u64)>,
    /// The last event at which a blind write was placed; zero for none.
    pub(super) overwritten: u64,
}

impl Configuration {
    /// The configuration after the object changes to `state` at event `now`.
    pub(super) fn moved(&self, state: u32, now: u64, by_blind_write: bool) -> Self {
        let mut moved = self.clone();
        moved.see(self.state, now);
        moved.state = state;
        if by_blind_write {
            moved.overwritten = now;
        }
        moved
    }

    /// Records that the object was in `state` up to event `until`.
    pub(super) fn see(&mut self, state: u32, until: u64) {
        match self.seen.binary_search_by_key(&state, |seen| seen.0) {
            Ok(place) => {
                if let Some(seen) = self.seen.get_mut(place) {
                    seen.1 = seen.1.max(until);
                }
            }
            Err(place) => self.seen.insert(place, (state, until)),
        }
    }

    pub(super) fn is_done(&self, call: u64) -> bool {
        self.done.binary_search_by_key(&call, |it| it.0).is_ok()
    }

    pub(super) fn is_used(&self, call: u64) -> bool {
        self.used.binary_search(&call).is_ok()
    }

    pub(super) fn mark_done(&mut self, call: u64, found: u32) {
        if let Err(place) = self.done.binary_search_by_key(&call, |it| it.0) {
            self.done.insert(place, (call, found));
        }
    }

    pub(super) fn mark_used(&mut self, call: u64) {
        if let Err(place) = self.used.binary_search(&call) {
            self.used.insert(place, call);
        }
    }

    /// Removes an open operation from `done`. Returns the state before it, if it had taken effect.
    pub(super) fn unmark(&mut self, call: u64) -> Option<u32> {
        let place = self.done.binary_search_by_key(&call, |it| it.0).ok()?;
        Some(self.done.remove(place).1)
    }

    /// Whether every continuation of `other` is also one of this configuration. Both must agree in state and open
    /// operations. This one must have used no further indeterminate operation, and must have been in each former state
    /// of `other` at least as late.
    fn covers(&self, other: &Self) -> bool {
        self.overwritten >= other.overwritten
            && self.used.iter().all(|call| other.is_used(*call))
            && other.seen.iter().all(|(state, until)| {
                let own = self.seen.binary_search_by_key(state, |seen| seen.0);
                *state == self.state
                    || own.is_ok_and(|place| self.seen.get(place).is_some_and(|it| it.1 >= *until))
            })
    }
}

/// Configurations of which none covers another.
#[derive(Debug, Default)]
pub(super) struct Front {
    /// Grouped by state and by the open operations that took effect.
    groups: BTreeMap<(u32, Done), Vec<Configuration>>,
    len: usize,
}

impl Front {
    /// Adds a configuration unless an existing one covers it, and removes those that it covers. Returns whether it was
    /// added.
    pub(super) fn add(&mut self, configuration: Configuration) -> bool {
        let key = (configuration.state, configuration.done.clone());
        let group = self.groups.entry(key).or_default();
        if group.iter().any(|other| other.covers(&configuration)) {
            return false;
        }
        let before = group.len();
        group.retain(|other| !configuration.covers(other));
        group.push(configuration);
        self.len = self.len.saturating_sub(before).saturating_add(group.len());
        true
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn into_all(self) -> impl Iterator<Item = Configuration> {
        self.groups.into_values().flatten()
    }
}
