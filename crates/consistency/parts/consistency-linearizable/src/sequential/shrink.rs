//! Shrinking of a violation of sequential consistency.

use alloc::vec::Vec;

use super::{argument, problem::Problem, search::Search};
use crate::{
    Anomaly, Completion, Limits, Model, Operation, OperationId, Rule, UnknownReason,
    linearizable::{Attempt, Outcome, forget},
};

const SEQUENTIAL: Rule = Rule {
    name: "sequential",
    about: "no order of all operations respects program order and explains the results",
};

pub(super) fn shrink<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    scope: Option<&M::Key>,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Anomaly {
    let is_known = |operation: &Operation<M::Input, M::Output>| {
        let is_in_scope = scope.is_none_or(|key| model.key(&operation.input) == *key);
        is_in_scope && matches!(operation.completion, Completion::Ok { .. })
    };
    let mut core: Vec<usize> =
        (0..history.len()).filter(|index| history.get(*index).is_some_and(is_known)).collect();

    let is_pure = |index: usize| {
        history.get(index).is_some_and(|it| model.is_pure(&it.input, it.completion.output()))
    };
    let is_minimal =
        forget(&mut core, &is_pure, limits.shrink_steps_max, &mut |rest, steps_max| {
            let Ok(problem) = Problem::new(model, history, scope, Some(rest)) else {
                return Attempt::new(&Outcome::Unknown(UnknownReason::StepBound), 1);
            };
            let mut search = Search::new(model, &problem, limits, Some(steps_max));
            let outcome = search.run(keep_going);
            let scan_steps = history.len() as u64;
            Attempt::new(&outcome, search.steps().saturating_add(scan_steps))
        });

    anomaly(model, history, core.into_iter().map(OperationId).collect(), is_minimal)
}

/// Builds the anomaly for a sorted core.
pub(super) fn anomaly<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    operations: Vec<OperationId>,
    is_minimal: bool,
) -> Anomaly {
    let edges = argument::edges(model, history, &operations);
    Anomaly { rule: SEQUENTIAL, edges, operations, is_minimal }
}
