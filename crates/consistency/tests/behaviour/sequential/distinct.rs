//! Randomized tests of the sequential consistency checker that specializes in distinct values.

use consistency::history::{Completion, Moment, Operation, Operations, ProcessId};
use consistency::linearizable::replay_sequential;
use consistency::model::{KeyValue, KvInput, KvOutput};
use consistency::verdict::Judgement;
use consistency::{Model, Value};
use quickcheck::Gen;

use super::definition::{check, compare_with_oracle};
use crate::common::{below, keep_only};

/// A store that hides its shape, so that the general search decides it.
struct Shapeless(KeyValue);

impl Model for Shapeless {
    type State = Value;
    type Input = KvInput;
    type Output = KvOutput;
    type Key = Value;

    fn key(&self, input: &KvInput) -> Value {
        self.0.key(input)
    }

    fn initial(&self, key: &Value) -> Value {
        self.0.initial(key)
    }

    fn step(&self, state: &Value, input: &KvInput, output: Option<&KvOutput>) -> Option<Value> {
        self.0.step(state, input, output)
    }

    fn is_pure(&self, input: &KvInput, output: Option<&KvOutput>) -> bool {
        self.0.is_pure(input, output)
    }
}

/// Generates gets, puts and compare-and-sets that see a recent value of their key, or occasionally
/// any value. Real time respects program order, but is otherwise mostly unrelated to the order in
/// which the values were chosen.
fn random(g: &mut Gen, count: u64) -> Operations<KeyValue> {
    let (processes, keys, staleness) = (2 + below(g, 4), 1 + below(g, 3), 3 + below(g, 2 * count));
    let mut values = vec![vec![Value::Nil]; keys as usize];
    let mut clocks = vec![0; processes as usize];
    let mut history = Vec::new();

    for fresh in 0..count as i64 {
        let (process, key) = (below(g, processes), below(g, keys) as i64);
        let values = &mut values[key as usize];
        let back = if below(g, staleness) < 2 { 1 + below(g, 2) as usize } else { 0 };
        let seen = match below(g, 8 * count) {
            0 => Value::Int(below(g, count) as i64),
            _ => values[(values.len() - 1).saturating_sub(back)].clone(),
        };
        let (input, output) = match below(g, 8) {
            0 => (KvInput::cas(key, seen, fresh), KvOutput::Done),
            1..4 => (KvInput::put(key, fresh), KvOutput::Done),
            _ => (KvInput::get(key), KvOutput::Value(seen)),
        };
        values.extend((output == KvOutput::Done).then_some(Value::Int(fresh)));

        let call = clocks[process as usize] + 1 + below(g, 6);
        let at = Moment::at(call + below(g, 3));
        clocks[process as usize] = at.position;
        let completion = match below(g, 40) {
            0 => Completion::Fail { at },
            1..6 => Completion::Info { at: None },
            _ => Completion::Ok { at, output },
        };
        history.push(Operation {
            process: ProcessId(process),
            call: Moment::at(call),
            input,
            completion,
        });
    }
    history
}

/// Compares histories of up to seven operations with the definition.
pub(crate) fn agree_with_the_definition(rounds: u64) {
    let mut g = Gen::from_size_and_seed(64, 21);
    let model = KeyValue::new(Value::Nil);
    let held = (0..rounds)
        .filter(|round| compare_with_oracle(&model, &random(&mut g, 3 + round % 5)))
        .count() as u64;
    assert!(held > rounds / 10 && held < rounds - rounds / 50, "{held}");
}

/// Turns some writes into deletes, and maps the others to repeated values. A consistent history
/// stays consistent.
pub(crate) fn make_ambiguous(history: &mut Operations<KeyValue>, deletes_one_in: i64, values: i64) {
    let remap = |value: &Value| match value {
        Value::Int(number) if number % deletes_one_in == 0 => Value::Nil,
        Value::Int(number) => Value::Int(number % values),
        other => other.clone(),
    };

    for operation in history {
        operation.input = match &operation.input {
            KvInput::Put { key, value } if remap(value) == Value::Nil => {
                KvInput::Delete { key: key.clone() }
            }
            KvInput::Put { key, value } => KvInput::put(key.clone(), remap(value)),
            KvInput::Cas { key, expected, new } => {
                KvInput::cas(key.clone(), remap(expected), remap(new))
            }
            other => other.clone(),
        };
        if let Completion::Ok { output: KvOutput::Value(value), .. } = &mut operation.completion {
            *value = remap(value);
        }
    }
}

/// Compares histories with deletes and repeated values with the general search.
pub(crate) fn agree_on_ambiguous_values(rounds: u64) {
    let mut g = Gen::from_size_and_seed(64, 23);
    let model = Shapeless(KeyValue::new(Value::Nil));
    let limits = consistency::Limits { shrink_steps_max: 0, ..Default::default() };
    let mut held = 0;

    for round in 0..rounds {
        let mut history = random(&mut g, 6 + round % 20);
        make_ambiguous(&mut history, 3 + round as i64 % 5, [3, 7, 99][round as usize % 3]);
        let expected = consistency::check_sequential(&model, &history, &limits, &mut || true);
        match check(&model.0, &history) {
            Judgement::Holds(order) => {
                assert_eq!(replay_sequential(&model, &history, &order), Ok(()), "{history:#?}");
                held += 1;
            }
            Judgement::Violated(_) => assert!(expected.anomaly().is_some(), "{history:#?}"),
            other => panic!("{other:?}: {history:#?}"),
        }
    }
    assert!(held > rounds / 10 && held < rounds, "{held}");
}

/// Compares histories of up to 40 operations, and the cores of their violations, with the general
/// search.
pub(crate) fn agree_with_the_general_search(rounds: u64) {
    let mut g = Gen::from_size_and_seed(64, 22);
    let model = Shapeless(KeyValue::new(Value::Nil));
    let is_violated = |history: &[_]| {
        let limits = consistency::Limits { shrink_steps_max: 0, ..Default::default() };
        consistency::check_sequential(&model, history, &limits, &mut || true).anomaly().is_some()
    };

    let mut held = 0;
    for round in 0..rounds {
        let history = random(&mut g, 10 + round % 31);
        match check(&model.0, &history) {
            Judgement::Holds(order) => {
                assert_eq!(replay_sequential(&model, &history, &order), Ok(()), "{history:#?}");
                held += 1;
            }
            Judgement::Violated(anomaly) => {
                assert!(anomaly.is_minimal && is_violated(&history), "{history:#?}");
                if history.len() < 20 {
                    assert!(
                        is_violated(&keep_only(&model, &history, &anomaly.operations)),
                        "{history:#?}"
                    );
                }
            }
            other => panic!("{other:?}: {history:#?}"),
        }
    }
    assert!(held > rounds / 10 && held < rounds - rounds / 10, "{held}");
}
