//! Brute-force linearizability oracle, and random small histories.
#![allow(dead_code, reason = "each test binary uses a different subset")]

use std::collections::BTreeMap;

use consistency::history::{Completion, Moment, Operation, OperationId, ProcessId};
use consistency::model::{CasRegister, KeyValue, KvInput, KvOutput, RegisterInput, RegisterOutput};
use consistency::{Model, Value, Verdict};
use objects::check_every_order;
use quickcheck::Gen;

/// Tries every order of every admissible subset of operations, without partitioning or memoization.
pub(crate) fn is_linearizable<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> bool {
    match check_every_order(model, history) {
        Verdict::Unknown { reason, .. } => panic!("{reason}: {history:#?}"),
        verdict => verdict.holds(),
    }
}

/// Weakens every operation outside `core`: reads fail, and updates become indeterminate.
pub(crate) fn keep_only<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    core: &[OperationId],
) -> Vec<Operation<M::Input, M::Output>> {
    let mut weaker = history.to_vec();
    for (index, operation) in weaker.iter_mut().enumerate() {
        if let Completion::Ok { at, output } = &operation.completion
            && !core.contains(&OperationId(index))
        {
            operation.completion = if model.is_pure(&operation.input, Some(output)) {
                Completion::Fail { at: *at }
            } else {
                Completion::Info { at: None }
            };
        }
    }
    weaker
}

/// A model that can generate random inputs, correct outputs and arbitrary outputs.
pub(crate) trait RandomModel: Model {
    fn input(&self, g: &mut Gen) -> Self::Input;
    fn correct_output(&self, state: &Self::State, input: &Self::Input) -> Self::Output;
    fn arbitrary_output(&self, g: &mut Gen, input: &Self::Input) -> Self::Output;
}

pub(crate) fn below(g: &mut Gen, bound: u64) -> u64 {
    let bounds: Vec<u64> = (0..bound.max(1)).collect();
    g.choose(&bounds).copied().unwrap_or(0)
}

fn value(g: &mut Gen) -> Value {
    Value::Int(below(g, 3) as i64)
}

impl RandomModel for CasRegister {
    fn input(&self, g: &mut Gen) -> RegisterInput {
        match below(g, 4) {
            0 => RegisterInput::read(),
            1 => RegisterInput::write(value(g)),
            2 => RegisterInput::cas(value(g), value(g)),
            _ => RegisterInput::read(),
        }
    }

    fn correct_output(&self, state: &Value, input: &RegisterInput) -> RegisterOutput {
        [RegisterOutput::Value(state.clone()), RegisterOutput::Done, RegisterOutput::Mismatch]
            .into_iter()
            .find(|output| self.step(state, input, Some(output)).is_some())
            .expect("some output is legal")
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &RegisterInput) -> RegisterOutput {
        match input.call {
            consistency::model::RegisterCall::Read => RegisterOutput::Value(value(g)),
            _ if below(g, 2) == 0 => RegisterOutput::Done,
            _ => RegisterOutput::Mismatch,
        }
    }
}

impl RandomModel for KeyValue {
    fn input(&self, g: &mut Gen) -> KvInput {
        let key = if below(g, 2) == 0 { "x" } else { "y" };
        let text = |g: &mut Gen| if below(g, 2) == 0 { "a" } else { "b" };
        match below(g, 6) {
            0 => KvInput::put(key, text(g)),
            1 => KvInput::append(key, text(g)),
            2 => KvInput::cas(key, text(g), text(g)),
            3 => KvInput::delete(key),
            _ => KvInput::get(key),
        }
    }

    fn correct_output(&self, state: &Value, input: &KvInput) -> KvOutput {
        [KvOutput::Value(state.clone()), KvOutput::Done, KvOutput::Mismatch]
            .into_iter()
            .find(|output| self.step(state, input, Some(output)).is_some())
            .expect("some output is legal")
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &KvInput) -> KvOutput {
        match input {
            KvInput::Get { .. } => KvOutput::Value(match below(g, 4) {
                0 => Value::Nil,
                1 => "a".into(),
                2 => "b".into(),
                _ => "ab".into(),
            }),
            KvInput::Cas { .. } if below(g, 2) == 0 => KvOutput::Mismatch,
            _ => KvOutput::Done,
        }
    }
}

/// Randomly interleaves calls, their execution by a correct object, and returns. One operation in
/// `timeout_one_in` times out, and one in eight fails. Finally, `mutations` outputs are replaced.
pub(crate) fn random_history<M: RandomModel>(
    model: &M,
    g: &mut Gen,
    operations: u64,
    timeout_one_in: u64,
    mutations: u64,
) -> Vec<Operation<M::Input, M::Output>> {
    let mut history: Vec<Operation<M::Input, M::Output>> = Vec::new();
    let mut states: BTreeMap<M::Key, M::State> = BTreeMap::new();
    let mut waiting: Vec<usize> = Vec::new();
    let mut executed: Vec<(usize, M::Output)> = Vec::new();
    let mut position = 0;
    let moment = |g: &mut Gen, position: &mut u64| {
        // Occasionally two events share a position, which makes them concurrent.
        *position += u64::from(below(g, 8) > 0);
        Moment { position: *position, time_ns: None }
    };

    while (history.len() as u64) < operations || !waiting.is_empty() || !executed.is_empty() {
        match below(g, 3) {
            0 if (history.len() as u64) < operations => {
                let call = moment(g, &mut position);
                waiting.push(history.len());
                history.push(Operation {
                    process: ProcessId(history.len() as u64),
                    call,
                    input: model.input(g),
                    completion: Completion::Info { at: None },
                });
            }
            1 if !waiting.is_empty() => {
                let index = waiting.remove(below(g, waiting.len() as u64) as usize);
                if below(g, 8) == 0 {
                    let at = moment(g, &mut position);
                    history[index].completion = Completion::Fail { at };
                    continue;
                }

                let input = history[index].input.clone();
                let key = model.key(&input);
                let state = states.remove(&key).unwrap_or_else(|| model.initial(&key));
                let output = model.correct_output(&state, &input);
                let next = model.step(&state, &input, Some(&output));
                states.insert(key, next.expect("the output is legal"));
                if below(g, timeout_one_in) > 0 {
                    executed.push((index, output));
                }
            }
            2 if !executed.is_empty() => {
                let (index, output) = executed.remove(below(g, executed.len() as u64) as usize);
                let at = moment(g, &mut position);
                history[index].completion = Completion::Ok { at, output };
            }
            _ => {}
        }
    }

    for _ in 0..mutations {
        let index = below(g, history.len() as u64) as usize;
        let Some(operation) = history.get_mut(index) else {
            break;
        };
        let wrong = model.arbitrary_output(g, &operation.input);
        if let Completion::Ok { output, .. } = &mut operation.completion {
            *output = wrong;
        }
    }
    history
}
