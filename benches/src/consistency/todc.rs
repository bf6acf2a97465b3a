//! Adapter for the `todc-utils` linearizability checker, with an integer register.

use consistency::history::Operation;
use consistency::model::{RegisterCall, RegisterInput, RegisterOutput};
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History};
use todc_utils::specifications::Specification;

use super::input;
use super::round::measure_check;
use crate::{Error, Round};

pub(super) fn run(work: &str) -> Result<Round, Error> {
    if !matches!(work, "search-40k" | "register-1k") {
        return Err(Error::Refused {
            contender: "todc-utils",
            why: format!("unsupported case {work:?}"),
        });
    }

    let operations = input::register(work);
    let items = operations.len() as u64;
    let history = History::from_actions(actions(&operations));
    Ok(measure_check(items, || {
        let holds = WGLChecker::<Register>::is_linearizable(history);
        if holds { "holds" } else { "violated" }.to_owned()
    }))
}

struct Register;

#[derive(Clone, Copy, Debug)]
enum Step {
    Read(i64),
    Write(i64),
}

impl Specification for Register {
    type State = i64;
    type Operation = Step;

    fn init() -> i64 {
        input::NIL
    }

    fn apply(step: &Step, state: &i64) -> (bool, i64) {
        match *step {
            Step::Read(value) => (value == *state, *state),
            Step::Write(value) => (true, value),
        }
    }
}

/// Invocations and responses in real-time order. Every operation must have completed.
fn actions(history: &[Operation<RegisterInput, RegisterOutput>]) -> Vec<(usize, Action<Step>)> {
    let mut events = Vec::new();
    for operation in history {
        let step = match (&operation.input.call, operation.completion.output()) {
            (RegisterCall::Read, Some(RegisterOutput::Value(value))) => {
                Step::Read(input::number(value))
            }
            (RegisterCall::Write(value), Some(_)) => Step::Write(input::number(value)),
            _ => continue,
        };
        let process = usize::try_from(operation.process.0).unwrap_or(usize::MAX);
        events.push((operation.call.position, (process, Action::Call(step))));
        let end = operation.return_position();
        events.push((end, (process, Action::Response(step))));
    }

    events.sort_by_key(|(position, _)| *position);
    events.into_iter().map(|(_, action)| action).collect()
}
