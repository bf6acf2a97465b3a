//! Sequential consistency against the definition, on random histories.

#[path = "../behaviour/sequential/definition.rs"]
mod definition;

use std::collections::BTreeMap;

use checker::{CasRegister, Completion, KeyValue, Operation, ProcessId, Value};
use quickcheck::Gen;

use crate::common::{Toy, below, is_linearizable, random_history};
use crate::times::times;
use definition::judge;

/// Gives the operations to processes so that none overlaps with itself; an indeterminate one frees its process.
fn deal<I, O>(history: &mut [Operation<I, O>], g: &mut Gen, processes: u64) {
    let mut busy_until: BTreeMap<ProcessId, u64> = BTreeMap::new();
    for operation in history {
        let call = operation.call.position;
        let wanted = below(g, processes);
        let end = match operation.completion {
            Completion::Ok { .. } => operation.return_position(),
            Completion::Fail { at } => at.position,
            Completion::Info { .. } => call,
        };
        let is_free = |process: &ProcessId| busy_until.get(process).is_none_or(|end| *end < call);
        let process = (0..).map(|more| ProcessId(wanted + more)).find(is_free);
        operation.process = process.expect("there are more numbers than operations");
        busy_until.insert(operation.process, end);
    }
}

/// Takes the overlaps away, which linearizability needs and sequential consistency does not look at.
fn one_by_one<I, O>(history: &mut [Operation<I, O>]) {
    for (number, operation) in (0..).zip(history) {
        operation.call.position = 2 * number;
        if let Completion::Ok { at, .. } | Completion::Fail { at } = &mut operation.completion {
            at.position = 2 * number + 1;
        }
    }
}

fn campaign<M: Toy>(model: &M, seed: u64, rounds: u64) -> [u64; 3] {
    let mut g = Gen::from_size_and_seed(64, seed);
    let mut counts = [0; 3];
    for round in 0..rounds {
        let operations = 1 + below(&mut g, 6);
        let mut history = random_history(model, &mut g, operations, 2 + round % 5, round % 3);
        if round % 2 == 0 {
            one_by_one(&mut history);
        }
        deal(&mut history, &mut g, 1 + round % 3);
        let holds = judge(model, &history);
        let is_linearizable = is_linearizable(model, &history);
        assert!(holds || !is_linearizable, "linearizable, so sequential: {history:#?}");
        counts[usize::from(holds) + usize::from(is_linearizable)] += 1;
    }
    counts
}

#[test]
fn random_registers_agree_with_the_definition() {
    let counts = campaign(&CasRegister::new(Value::Int(0)), 11, times(30_000));
    assert!(counts.iter().all(|count| *count > 300), "{counts:?}");
}

#[test]
fn random_stores_of_two_keys_agree_with_the_definition() {
    let counts = campaign(&KeyValue::new(Value::Nil), 12, times(30_000));
    assert!(counts.iter().all(|count| *count > 300), "{counts:?}");
}
