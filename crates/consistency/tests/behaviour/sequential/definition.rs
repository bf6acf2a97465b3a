//! Brute-force oracle for sequential consistency.

use std::collections::BTreeMap;

use consistency::history::{Completion, Operation, OperationId};
use consistency::linearizable::replay_sequential;
use consistency::verdict::Judgement;
use consistency::{Limits, Model, check_sequential};

use crate::common::keep_only;

/// Tries every order of every admissible subset of operations, on all keys together.
pub(crate) fn is_sequential<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> bool {
    extends(model, history, &mut Vec::new(), &BTreeMap::new())
}

fn extends<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    order: &mut Vec<usize>,
    states: &BTreeMap<M::Key, M::State>,
) -> bool {
    let is_ok = |index: usize| matches!(history[index].completion, Completion::Ok { .. });
    if (0..history.len()).all(|index| !is_ok(index) || order.contains(&index)) {
        return true;
    }

    let call = |index: usize| (history[index].call.position, index);
    for index in 0..history.len() {
        let operation = &history[index];
        let waits = |other: usize| {
            is_ok(other)
                && history[other].process == operation.process
                && call(other) < call(index)
                && !order.contains(&other)
        };
        if order.contains(&index)
            || matches!(operation.completion, Completion::Fail { .. })
            || (0..history.len()).any(waits)
        {
            continue;
        }

        let key = model.key(&operation.input);
        let state = match states.get(&key) {
            Some(state) => state.clone(),
            None => model.initial(&key),
        };
        let output = operation.completion.output();
        let Some(next) = model.step(&state, &operation.input, output) else {
            continue;
        };

        let mut states = states.clone();
        states.insert(key, next);
        order.push(index);
        if extends(model, history, order, &states) {
            return true;
        }
        order.pop();
    }
    false
}

pub(crate) fn check<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> Judgement<Vec<OperationId>> {
    check_sequential(model, history, &Limits::default(), &mut || true)
}

/// Compares the checker with the oracle, and verifies its evidence. Returns whether the history
/// holds.
pub(crate) fn compare_with_oracle<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> bool {
    let expected = is_sequential(model, history);
    match check(model, history) {
        Judgement::Holds(order) => {
            assert!(expected, "should be violated: {history:#?}");
            let replayed = replay_sequential(model, history, &order);
            assert_eq!(replayed, Ok(()), "{order:?} {history:#?}");
        }
        Judgement::Violated(anomaly) => {
            assert!(!expected, "should hold: {history:#?}");
            assert!(anomaly.is_minimal && anomaly.rule.name == "sequential");

            let core = &anomaly.operations;
            let rest = keep_only(model, history, core);
            assert!(!is_sequential(model, &rest), "{core:?} of {history:#?}");
            for id in core {
                let others: Vec<_> = core.iter().copied().filter(|other| other != id).collect();
                let rest = keep_only(model, history, &others);
                assert!(is_sequential(model, &rest), "{id} of {core:?}: {history:#?}");
            }
        }
        other => panic!("{other:?}: {history:#?}"),
    }
    expected
}
