//! Compares the online checker with the offline checker on every prefix of random histories.

use consistency::history::{Completion, Operation, ProcessId};
use consistency::linearizable::{Online, OnlineVerdict};
use consistency::model::{
    FifoQueue, PoolInput, PoolOutput, Register, RegisterCall, RegisterInput, RegisterOutput,
};
use consistency::{Limits, Model, Value, Verdict, check_linearizable};
use quickcheck::Gen;

use crate::common::{RandomModel, below, random_history};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Call,
    Ok,
    Fail,
    Info,
}

/// The events of a history in a total order, with calls first at equal positions. Some
/// indeterminate operations get an `Info` event, and the others stay open.
fn events<I, O>(history: &[Operation<I, O>], g: &mut Gen) -> Vec<(Kind, usize)> {
    let mut events = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        let call = operation.call.position;
        events.push((call, Kind::Call, index));
        match &operation.completion {
            Completion::Ok { .. } => events.push((operation.return_position(), Kind::Ok, index)),
            Completion::Fail { at } => events.push((at.position, Kind::Fail, index)),
            Completion::Info { .. } => {
                if below(g, 2) == 0 {
                    events.push((call + below(g, 20), Kind::Info, index));
                }
            }
        }
    }
    events.sort_unstable();
    events.into_iter().map(|(_, kind, index)| (kind, index)).collect()
}

/// The operations as they are known after the first `count` events.
fn known<I: Clone, O: Clone>(
    history: &[Operation<I, O>],
    events: &[(Kind, usize)],
    count: usize,
) -> Vec<Operation<I, O>> {
    let mut prefix = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        let find = |is: &dyn Fn(Kind) -> bool| {
            let mut seen = events.iter().take(count);
            seen.position(|(kind, other)| *other == index && is(*kind))
        };
        let Some(call) = find(&|kind| kind == Kind::Call) else {
            continue;
        };

        let mut operation = operation.clone();
        operation.call.position = call as u64;
        match (&mut operation.completion, find(&|kind| kind != Kind::Call)) {
            (Completion::Ok { at, .. } | Completion::Fail { at }, Some(end)) => {
                at.position = end as u64;
            }
            (completion, _) => *completion = Completion::Info { at: None },
        }
        prefix.push(operation);
    }
    prefix
}

/// Formats the events up to `number` for an assertion message.
fn text<I: std::fmt::Debug, O: std::fmt::Debug>(
    history: &[Operation<I, O>],
    events: &[(Kind, usize)],
    number: usize,
) -> String {
    let line = |(kind, index): &(Kind, usize)| match kind {
        Kind::Call => format!("{index} calls {:?}\n", history[*index].input),
        Kind::Ok => format!("{index} ok {:?}\n", history[*index].completion.output()),
        Kind::Fail | Kind::Info => format!("{index} {kind:?}\n"),
    };
    events.iter().take(number + 1).map(line).collect()
}

/// Feeds the events to the online checker, and compares it with the offline checker after each one.
/// Returns whether the history holds.
fn compare_prefixes<M: Model + Clone>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    g: &mut Gen,
) -> bool {
    let events = events(history, g);
    let mut online = Online::new(model.clone());
    let mut ids = vec![None; history.len()];
    for (number, (kind, index)) in events.iter().enumerate() {
        let operation = &history[*index];
        match kind {
            Kind::Call => {
                let process = ProcessId(*index as u64);
                let id = online.invoke(process, operation.input.clone());
                ids[*index] = Some(id.expect("process is idle"));
            }
            Kind::Ok => {
                let output = operation.completion.output().expect("an ok").clone();
                let id = ids[*index].expect("called");
                let _ = online.ok(id, output).expect("operation is open");
            }
            Kind::Fail => {
                let _ = online.fail(ids[*index].expect("called")).expect("operation is open");
            }
            Kind::Info => {
                let _ = online.info(ids[*index].expect("called")).expect("operation is open");
            }
        }

        let prefix = known(history, &events, number + 1);
        let offline = check_linearizable(model, &prefix, &Limits::default(), &mut || true);
        match online.verdict() {
            OnlineVerdict::Holds => {
                assert!(offline.holds(), "too late: {}", text(history, &events, number))
            }
            OnlineVerdict::Violated { events: count, operation, .. } => {
                let is_violated = matches!(offline, Verdict::Violated(_));
                assert!(is_violated, "too early: {}", text(history, &events, number));
                assert_eq!(*count, number as u64 + 1);
                assert_eq!(ids[*index], Some(*operation));
                return false;
            }
            OnlineVerdict::Unknown { reason, .. } => {
                panic!("{reason}: {}", text(history, &events, number))
            }
        }
    }
    true
}

pub(super) fn campaign<M: RandomModel + Clone>(
    model: &M,
    seed: u64,
    rounds: u64,
    operations_max: u64,
) {
    let mut g = Gen::from_size_and_seed(64, seed);
    let (mut held, mut violated) = (0, 0);
    for round in 0..rounds {
        let operations = 1 + below(&mut g, operations_max);
        let mutations = round % 3;
        let history = random_history(model, &mut g, operations, 2 + round % 5, mutations);
        if compare_prefixes(model, &history, &mut g) {
            held += 1;
        } else {
            violated += 1;
        }
    }
    assert!(held > rounds / 4 && violated > rounds / 20, "{held} {violated}");
}

impl RandomModel for Register {
    fn input(&self, g: &mut Gen) -> RegisterInput {
        match below(g, 2) {
            0 => RegisterInput::read(),
            _ => RegisterInput::write(below(g, 5) as i64),
        }
    }

    fn correct_output(&self, state: &Value, input: &RegisterInput) -> RegisterOutput {
        match input.call {
            RegisterCall::Read => RegisterOutput::Value(state.clone()),
            _ => RegisterOutput::Done,
        }
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &RegisterInput) -> RegisterOutput {
        match input.call {
            RegisterCall::Read => RegisterOutput::Value((below(g, 5) as i64).into()),
            _ => RegisterOutput::Done,
        }
    }
}

impl RandomModel for FifoQueue {
    fn input(&self, g: &mut Gen) -> PoolInput {
        match below(g, 2) {
            0 => PoolInput::take(),
            _ => PoolInput::put(below(g, 2) as i64),
        }
    }

    fn correct_output(&self, state: &Self::State, input: &PoolInput) -> PoolOutput {
        let next = state.iter().next().cloned();
        let outputs = [PoolOutput::Done, next.map_or(PoolOutput::Empty, PoolOutput::Taken)];
        let fits = |output: &PoolOutput| self.step(state, input, Some(output)).is_some();
        outputs.into_iter().find(fits).expect("some output is legal")
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &PoolInput) -> PoolOutput {
        match (self.step(&self.initial(&None), input, Some(&PoolOutput::Done)), below(g, 3)) {
            (Some(_), _) => PoolOutput::Done,
            (None, 0) => PoolOutput::Empty,
            (None, value) => PoolOutput::Taken((value as i64 - 1).into()),
        }
    }
}
