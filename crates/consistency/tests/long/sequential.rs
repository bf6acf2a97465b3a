//! Sequential consistency against the definition, on random histories.

#[path = "../behaviour/sequential/definition.rs"]
mod definition;
#[path = "../behaviour/sequential/distinct.rs"]
mod distinct;

use std::collections::BTreeMap;

use consistency::generate::{self, Settings};
use consistency::{
    CasRegister, Completion, Judgement, KeyValue, Limits, Operation, ProcessId, Value,
    check_sequential, replay_sequential,
};
use quickcheck::Gen;

use crate::common::{Toy, below, is_linearizable, random_history};
use definition::judge;
use transport::testing::times;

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

#[test]
fn random_stores_of_distinct_values_agree_with_the_definition_and_the_general_search() {
    distinct::agree_with_the_definition(times(30_000));
    distinct::agree_with_the_general_search(times(10_000));
}

#[test]
fn random_stores_with_deletes_and_repeated_values_agree_with_the_general_search() {
    distinct::agree_when_blurred(times(6_000));
}

/// Also with the clocks of the clients so far apart that the order of the returns misleads.
#[test]
fn large_histories_with_stale_reads_are_decided() {
    let (model, limits) =
        (KeyValue::new(Value::Nil), Limits { entries_max: 100_000, ..Limits::default() });
    for (clients, keys, lag, skew) in
        [(10, 3, 3, 0), (50, 100, 50, 0), (10, 3, 3, 1_000), (20, 30, 100, 500)]
    {
        let settings =
            Settings { operations: 20_000, clients, unknown_per_mille: 20, ..Settings::default() };
        let mut history = generate::stale_store(&settings, keys, lag);
        for operation in &mut history {
            let offset = operation.process.0 % 10 * skew;
            operation.call.position += offset;
            if let Completion::Ok { at, .. } = &mut operation.completion {
                at.position += offset;
            }
        }
        let Judgement::Holds(order) = check_sequential(&model, &history, &limits, &mut || true)
        else {
            panic!("{clients} clients, {keys} keys, skew {skew}");
        };
        assert_eq!(replay_sequential(&model, &history, &order), Ok(()));
    }
}
