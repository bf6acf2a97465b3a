//! Shrinking and explanation of a violation of sequential consistency.

use alloc::vec::Vec;

use super::{problem::Problem, search::Search};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::order::Arrange;
use crate::{
    Anomaly, Completion, Edge, Limits, Model, Operation, OperationId, ProcessId, Reason, Role,
    Rule, UnknownReason, Value,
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
    Anomaly { rule: SEQUENTIAL, edges: edges(model, history, &operations), operations, is_minimal }
}

/// Returns the conflicting constraints: program order, and the only possible writer of each value
/// read.
fn edges<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    core: &[OperationId],
) -> Vec<Edge> {
    let mut edges = Vec::new();
    let mut latest: IndexedMap<ProcessId, OperationId> = IndexedMap::new();
    let mut by_call: Vec<OperationId> = core.to_vec();
    by_call.arrange_by_key(|id| (history.get(id.0).map(|it| it.call.position), *id));

    for id in by_call {
        let Some(operation) = history.get(id.0) else {
            continue;
        };
        if let Some(source) = latest.insert(operation.process, id) {
            edges.push(Edge { source, target: id, reason: Reason::Session });
        }
    }

    edges.extend(reads(model, history, core));
    edges
}

/// Returns the reads-from edges of values with a single possible writer. Skips objects that have an
/// operation without a [`Role`].
fn reads<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    core: &[OperationId],
) -> Vec<Edge> {
    let mut writers: IndexedMap<(M::Key, &Value), Vec<OperationId>> = IndexedMap::new();
    let mut opaque_keys: IndexedSet<M::Key> = IndexedSet::new();
    for (index, operation) in history.iter().enumerate() {
        if matches!(operation.completion, Completion::Fail { .. }) {
            continue;
        }
        let key = model.key(&operation.input);
        match model.role(&operation.input, operation.completion.output()) {
            Some(Role::Insert(value)) => {
                let ids = writers.entry((key, value)).or_default();
                ids.push(OperationId(index));
            }
            Some(_) => {}
            None => drop(opaque_keys.insert(key)),
        }
    }

    let read_from = |target: OperationId| {
        let operation = history.get(target.0)?;
        let (input, output) = (&operation.input, operation.completion.output());
        let Some(Role::Observe(value)) = model.role(input, output) else {
            return None;
        };

        let key = model.key(input);
        let initial = model.step(&model.initial(&key), input, output);
        if initial.is_some() || opaque_keys.contains(&key) {
            return None;
        }

        let put = (key, value);
        let [source] = writers.get(&put)?.as_slice() else {
            return None;
        };
        Some(Edge { source: *source, target, reason: Reason::OnlySource { value: put.1.clone() } })
    };
    core.iter().filter_map(|target| read_from(*target)).collect()
}
