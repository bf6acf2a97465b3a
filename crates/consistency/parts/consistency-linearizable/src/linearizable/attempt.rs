//! A single attempt to shrink a counterexample: a search that keeps the results of a subset of the
//! operations (the *core*), and treats all other updates as indeterminate.

use alloc::vec::Vec;

use super::{
    Limits, UnknownReason,
    partition::{Indeterminate, Partition, Required},
    search::{Outcome, Search},
};
use crate::Model;

/// Scanning this many operations counts as one step of the step budget.
pub(super) const SCANS_PER_STEP: u64 = 8;

/// The result of testing whether a core is a violation by itself.
pub(crate) struct Attempt {
    /// `None` if the search reached no verdict.
    pub(crate) is_violated: Option<bool>,
    pub(crate) is_interrupted: bool,
    /// The cost in steps, including the charge for scanning.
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
    /// Tests whether the violation remains when only the results of `core` are kept.
    pub(super) fn attempt(
        &self,
        core: &[usize],
        steps_max: u64,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Attempt {
        let smaller = self.only(core);
        let mut search = Search::new(self.model, &smaller, self.limits, Some(steps_max));
        let outcome = search.run(keep_going);
        let scan_steps = self.partition.required.len() as u64 / SCANS_PER_STEP;
        Attempt::new(&outcome, search.steps().saturating_add(scan_steps))
    }

    /// Returns the history with only the results of `core`, which must be sorted.
    pub(super) fn only(&self, core: &[usize]) -> Partition<'h, M> {
        let required: Vec<Required<'h, M>> =
            core.iter().filter_map(|index| self.partition.required.get(*index).copied()).collect();
        let rest = self.rest(core);
        let key = self.partition.key.clone();
        Partition::new(self.model, key, required, rest, self.partition.ties.clone())
    }

    /// Returns all updates outside the sorted `core`, as indeterminate operations. Updates called
    /// after the whole core returned cannot affect it, and are omitted.
    pub(super) fn rest(&self, core: &[usize]) -> Vec<Indeterminate<'h, M>> {
        let required = &self.partition.required;
        let ends = core.iter().filter_map(|index| required.get(*index));
        let last_end = ends.map(|operation| operation.end).max().unwrap_or(0);

        let mut rest = Vec::new();
        for (index, operation) in required.iter().enumerate() {
            let is_known = core.binary_search(&index).is_ok();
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

    /// Returns the indices of the required operations that were called at or before `cut`.
    pub(super) fn called_by(&self, cut: u64) -> Vec<usize> {
        let all = &self.partition.required;
        (0..all.partition_point(|operation| operation.call <= cut)).collect()
    }
}
