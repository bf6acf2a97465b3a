//! Configurations of one object in the online checker, stored in sets without subsumed members.

use alloc::{collections::BTreeMap, vec::Vec};

/// Pairs of an open operation's call and a state ID.
type AppliedOperations = Vec<(u64, u32)>;

/// One possible effect of the operations so far. An open operation is identified by the event
/// number of its call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Configuration {
    pub(super) state: u32,
    /// Open operations that have taken effect, sorted, each with the state that preceded it.
    pub(super) done: AppliedOperations,
    /// Indeterminate operations that have taken effect, ascending.
    pub(super) used: Vec<u64>,
    /// Previous states, sorted, each with the last event at which it was current.
    pub(super) seen: Vec<(u32, u64)>,
    /// The last event at which a blind write (one that ignores the previous state) was linearized,
    /// or zero.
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
            Ok(index) => {
                let seen = &mut self.seen[index];
                seen.1 = seen.1.max(until);
            }
            Err(index) => self.seen.insert(index, (state, until)),
        }
    }

    pub(super) fn is_done(&self, call: u64) -> bool {
        self.done.binary_search_by_key(&call, |it| it.0).is_ok()
    }

    pub(super) fn is_used(&self, call: u64) -> bool {
        self.used.binary_search(&call).is_ok()
    }

    pub(super) fn mark_done(&mut self, call: u64, state_before: u32) {
        if let Err(index) = self.done.binary_search_by_key(&call, |it| it.0) {
            self.done.insert(index, (call, state_before));
        }
    }

    pub(super) fn mark_used(&mut self, call: u64) {
        if let Err(index) = self.used.binary_search(&call) {
            self.used.insert(index, call);
        }
    }

    /// Removes an open operation from `done`. Returns the state before it, if it had taken effect.
    pub(super) fn unmark(&mut self, call: u64) -> Option<u32> {
        let index = self.done.binary_search_by_key(&call, |it| it.0).ok()?;
        Some(self.done.remove(index).1)
    }

    /// Whether this configuration allows every continuation of `other`, given equal `state` and
    /// `done`. It must have used a subset of the indeterminate operations of `other`, and have been
    /// in each of its previous states at least as recently.
    fn covers(&self, other: &Self) -> bool {
        self.overwritten >= other.overwritten
            && self.used.iter().all(|call| other.is_used(*call))
            && other.seen.iter().all(|(state, until)| {
                let own = self.seen.binary_search_by_key(state, |seen| seen.0);
                *state == self.state
                    || own.is_ok_and(|index| self.seen.get(index).is_some_and(|it| it.1 >= *until))
            })
    }
}

/// An antichain of configurations: no member covers another.
#[derive(Debug, Default)]
pub(super) struct Antichain {
    /// Grouped by state and by the open operations that took effect.
    groups: BTreeMap<(u32, AppliedOperations), Vec<Configuration>>,
    len: usize,
}

impl Antichain {
    /// Adds a configuration unless an existing one covers it, and removes those that it covers.
    /// Returns whether it was added.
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
