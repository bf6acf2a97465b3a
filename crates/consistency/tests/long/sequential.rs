//! Randomized and large-scale tests of the sequential consistency checker.

#[path = "../behaviour/sequential/definition.rs"]
mod definition;
#[path = "../behaviour/sequential/distinct.rs"]
mod distinct;

use std::collections::BTreeMap;

use consistency::history::generate::{self, Settings};
use consistency::history::{Completion, Operation, ProcessId};
use consistency::linearizable::replay_sequential;
use consistency::model::{CasRegister, KeyValue};
use consistency::verdict::Judgement;
use consistency::{Limits, Value, check_sequential};
use quickcheck::Gen;

use crate::common::{RandomModel, below, is_linearizable, random_history};
use definition::compare_with_oracle;
use testkit::times;

/// Assigns the operations to processes without overlap. An indeterminate operation frees its
/// process at once.
fn assign_processes<I, O>(history: &mut [Operation<I, O>], g: &mut Gen, processes: u64) {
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
        operation.process = process.expect("some process is free");
        busy_until.insert(operation.process, end);
    }
}

/// Makes the history serial. Overlaps matter to linearizability but not to sequential consistency.
fn remove_overlaps<I, O>(history: &mut [Operation<I, O>]) {
    for (number, operation) in (0..).zip(history) {
        operation.call.position = 2 * number;
        if let Completion::Ok { at, .. } | Completion::Fail { at } = &mut operation.completion {
            at.position = 2 * number + 1;
        }
    }
}

fn campaign<M: RandomModel>(model: &M, seed: u64, rounds: u64) -> [u64; 3] {
    let mut g = Gen::from_size_and_seed(64, seed);
    let mut counts = [0; 3];
    for round in 0..rounds {
        let operations = 1 + below(&mut g, 6);
        let mut history = random_history(model, &mut g, operations, 2 + round % 5, round % 3);
        if round % 2 == 0 {
            remove_overlaps(&mut history);
        }
        assign_processes(&mut history, &mut g, 1 + round % 3);

        let holds = compare_with_oracle(model, &history);
        let is_linearizable = is_linearizable(model, &history);
        assert!(holds || !is_linearizable, "linearizable, so sequential: {history:#?}");
        counts[usize::from(holds) + usize::from(is_linearizable)] += 1;
    }
    counts
}

#[test]
fn random_registers_match_brute_force() {
    let counts = campaign(&CasRegister::new(Value::Int(0)), 11, times(30_000));
    assert!(counts.iter().all(|count| *count > 300), "{counts:?}");
}

#[test]
fn random_two_key_stores_match_brute_force() {
    let counts = campaign(&KeyValue::new(Value::Nil), 12, times(30_000));
    assert!(counts.iter().all(|count| *count > 300), "{counts:?}");
}

#[test]
fn distinct_values_match_both_oracles() {
    distinct::agree_with_the_definition(times(30_000));
    distinct::agree_with_the_general_search(times(10_000));
}

#[test]
fn ambiguous_values_match_general_search() {
    distinct::agree_on_ambiguous_values(times(6_000));
}

/// Some cases skew the clients' clocks so much that return order is a poor guide for the search.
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
