//! One shrinking attempt: a search in which only the results of a few operations are known.

use alloc::vec::Vec;

use super::{
    Limits, UnknownReason,
    partition::{Loose, Partition, Required},
    search::{Outcome, Search},
};
use crate::Model;

/// The number of inspected operations that costs as much as one step of the model.
pub(super) const LOOKS_PER_STEP: u64 = 8;

/// The result of testing whether a core is enough.
pub(crate) struct Attempt {
    /// `None` when the test took too long.
    pub(crate) is_violated: Option<bool>,
    pub(crate) is_interrupted: bool,
    /// The cost in steps, including inspected operations.
    pub(crate) steps: u64,
}

impl Attempt {
    pub(crate) const fn new(outcome: &Outcome, steps: u64) -> Self {
        Self {
            is_violated: match outcome {
                Outcome::Holds(_) => Some(false),
                Outcome::Violated(_) => Some(true),
                Outcome::Unknown(_) => None,
            },
            is_interrupted: matches!(outcome, Outcome::Unknown(UnknownReason::Interrupted)),
            steps,
        }
    }
}

pub(super) struct Shrinker<'a, 'h, M: Model> {
    pub(super) model: &'a M,
    pub(super) partition: &'a Partition<'h, M>,
    pub(super) limits: &'a Limits,
}

impl<'h, M: Model> Shrinker<'_, 'h, M> {
    /// Tests whether the history is violated when only `core` is known.
    pub(super) fn attempt(
        &self,
        core: &[usize],
        steps_max: u64,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Attempt {
        let smaller = self.only(core);
        let mut search = Search::new(self.model, &smaller, self.limits, Some(steps_max));
        let outcome = search.run(keep_going);
        let looked_at = self.partition.required.len() as u64 / LOOKS_PER_STEP;
        Attempt::new(&outcome, search.steps().saturating_add(looked_at))
    }

    /// The history with the results of `core` (ascending) alone.
    pub(super) fn only(&self, core: &[usize]) -> Partition<'h, M> {
        let required: Vec<Required<'h, M>> =
            core.iter().filter_map(|place| self.partition.required.get(*place).copied()).collect();
        let rest = self.rest(core);
        let key = self.partition.key.clone();
        Partition::new(self.model, key, required, rest, self.partition.ties.clone())
    }

    /// All updates outside `core` (ascending), as indeterminate ones. Those called after the whole core had returned
    /// cannot matter and are left out.
    pub(super) fn rest(&self, core: &[usize]) -> Vec<Loose<'h, M>> {
        let required = &self.partition.required;
        let ends = core.iter().filter_map(|place| required.get(*place));
        let last_end = ends.map(|operation| operation.end).max().unwrap_or(0);
        let mut rest = Vec::new();
        for (place, operation) in required.iter().enumerate() {
            let is_known = core.binary_search(&place).is_ok();
            if !is_known && !operation.is_pure && operation.call <= last_end {
                rest.push((operation.call, operation.id, operation.input));
            }
        }
        for optional in &self.partition.optional {
            for (call, id) in &optional.members {
                if *call <= last_end {
                    rest.push((*call, *id, optional.input));
                }
            }
        }
        rest
    }

    /// The required operations called by `cut`, a prefix of all.
    pub(super) fn called_by(&self, cut: u64) -> Vec<usize> {
        let all = &self.partition.required;
        (0..all.partition_point(|operation| operation.call <= cut)).collect()
    }
}
