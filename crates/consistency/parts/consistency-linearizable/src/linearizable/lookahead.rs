//! Lookahead pruning for objects with append-only updates, such as strings.
//!
//! Until an update replaces the state, it must be a prefix of the result of every later read. So a
//! read determines the order of the appends, and only the *tightest* of the later reads matters:
//! the one whose result is the shortest prefix of the others.

use alloc::vec::Vec;

use super::partition::Partition;
use crate::Model;

/// The state that a read observed, and the position of its return.
#[derive(Clone, Debug)]
pub(super) struct Observation<S> {
    pub(super) state: S,
    pub(super) end: u64,
}

#[derive(Debug)]
pub(super) struct Lookahead<S> {
    /// The observation of each required read, unless a replacing update may intervene.
    shown: Vec<Option<Observation<S>>>,
    /// For each required operation, the index of the tightest read between it and the next
    /// replacing update.
    tightest: Vec<Option<u32>>,
    /// The position of the earliest call of an indeterminate update that replaces the state.
    pub(super) replaced_from: u64,
}

impl<S: Clone> Lookahead<S> {
    /// Builds the tables in O(n). Returns `None` if the object has no append-only updates.
    pub(super) fn new<M: Model<State = S>>(
        model: &M,
        partition: &Partition<'_, M>,
    ) -> Option<Self> {
        let required = &partition.required;
        if !required.iter().any(|it| it.grows) {
            return None;
        }

        let optional = partition.optional.iter();
        let others = optional.filter(|optional| !model.grows(optional.input));
        let calls = others.filter_map(|optional| Some(optional.members.first()?.0));
        let mut ahead = Self {
            shown: Vec::new(),
            tightest: Vec::new(),
            replaced_from: calls.min().unwrap_or(u64::MAX),
        };
        ahead.shown.resize(required.len(), None);
        ahead.tightest.resize(required.len(), None);

        let mut tightest: Option<(u32, Observation<S>)> = None;
        let mut replaced = u64::MAX;
        for (index, operation) in required.iter().enumerate().rev() {
            if !operation.is_pure && !operation.grows {
                replaced = operation.call;
                tightest = None;
            } else if operation.is_pure
                && operation.end < replaced
                && let Some(state) = model.shown(operation.input, operation.output)
            {
                let end = operation.end;
                let shown = Observation { state, end };
                let is_tighter = tightest
                    .as_ref()
                    .is_none_or(|(_, other)| model.is_beginning(&shown.state, &other.state));
                if is_tighter {
                    tightest = Some((index as u32, shown.clone()));
                }
                ahead.shown[index] = Some(shown);
            }

            ahead.tightest[index] = tightest.as_ref().map(|(index, _)| *index);
        }
        Some(ahead)
    }

    /// Returns the observation of the required operation at `index`.
    pub(super) fn shown(&self, index: u32) -> Option<&Observation<S>> {
        self.shown.get(index as usize)?.as_ref()
    }

    /// Returns the tightest read at or after `index`.
    pub(super) fn tightest(&self, index: u32) -> Option<&Observation<S>> {
        self.shown((*self.tightest.get(index as usize)?)?)
    }
}
