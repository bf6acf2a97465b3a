//! Diagnosis for sets and queues: a missing element, a value that was returned twice, or a FIFO
//! violation.
//!
//! Each is a proof by itself. A value that was inserted and cannot have been removed is present. A
//! value that was inserted once is returned at most once. A queue returns values in insertion
//! order.

use alloc::{format, vec::Vec};

use super::{Diagnosis, EVIDENCE_MAX, STEPS_MAX, capitalized, returns_value};
use crate::Value;
use crate::history::{Completion, Function, OperationId};
use crate::model::{Notation, Shape};
use crate::report::object::View;
use crate::value::in_words;
use crate::verdict::Violation;

/// An operation that may have happened.
struct Step {
    id: OperationId,
    call: u64,
    /// `u64::MAX` for an operation that may take effect at any later time.
    end: u64,
    function: Function,
    /// The value that was inserted, or the argument of a remove.
    argument: Value,
    response: Option<Value>,
}

impl Step {
    fn of<M: Notation>(view: &View<'_, M>, id: usize) -> Option<Self> {
        let operation = view.history.operation(id)?;
        let response = match &operation.completion {
            Completion::Fail { .. } => return None,
            Completion::Ok { output, .. } => {
                Some(view.model.write_output(&operation.input, output).1)
            }
            Completion::Info { .. } => None,
        };
        let (function, _, argument) = view.model.write_call(&operation.input);
        let (call, end) = (operation.call.position, operation.return_position());
        Some(Self { id: OperationId(id), call, end, function, argument, response })
    }

    fn puts(&self, value: &Value) -> bool {
        let is_put = matches!(self.function, Function::Add | Function::Enqueue);
        is_put && self.argument == *value
    }

    /// Whether this operation may have removed the value.
    fn may_take(&self, value: &Value) -> bool {
        match self.function {
            Function::Remove => self.argument == *value,
            Function::Dequeue => self.response.as_ref().is_none_or(|it| it == value),
            _ => false,
        }
    }
}

pub(super) fn diagnose<M: Notation>(
    view: &View<'_, M>,
    violation: &Violation<M::Key>,
    shape: Shape,
    members: &[usize],
) -> Option<Diagnosis> {
    if violation.operations.len() > EVIDENCE_MAX || members.len() > STEPS_MAX {
        return None;
    }

    let steps: Vec<Step> = members.iter().filter_map(|id| Step::of(view, *id)).collect();
    let evidence = || steps.iter().filter(|step| violation.operations.contains(&step.id));
    let readers = || evidence().filter(|step| returns_value(&step.function));
    for later in readers() {
        let Some(response) = later.response.as_ref().filter(|it| **it != Value::Nil) else {
            continue;
        };

        // A value that was enqueued once was dequeued twice.
        let twice = readers().find(|it| it.id < later.id && it.response.as_ref() == Some(response));
        if later.function == Function::Dequeue
            && let Some(first) = twice
            && steps.iter().filter(|step| step.puts(response)).count() == 1
        {
            let [one, other] = [first, later].map(|step| view.location(step.id));
            let sentence = format!(
                "{one} and {other} both returned {}, which was inserted once.",
                in_words(response)
            );
            let operations = [first.id, later.id].into();
            return Some(Diagnosis { sentence: capitalized(&sentence), operations });
        }

        // A read misses, or a dequeue skips, a value that must still be present.
        for put in evidence().filter(|put| put.puts(&put.argument) && put.end < later.call) {
            let value = &put.argument;
            let is_present = !steps
                .iter()
                .any(|it| it.id != later.id && it.call < later.end && it.may_take(value));
            let is_missed = match (&later.function, response) {
                (Function::Read, Value::List(seen)) => !seen.contains(value),
                (Function::Dequeue, taken) if shape == Shape::Queue && taken != value => {
                    steps.iter().all(|it| !it.puts(taken) || it.call > put.end)
                }
                _ => false,
            };

            if is_present && is_missed {
                let (later_at, put_at, value) =
                    (view.location(later.id), view.location(put.id), in_words(value));
                let sentence = match later.function {
                    Function::Read => {
                        format!("{later_at} misses {value}, which {put_at} had inserted.")
                    }
                    _ => {
                        let taken = in_words(response);
                        format!(
                            "{later_at} returned {taken} while {value}, which {put_at} had inserted earlier, was still there."
                        )
                    }
                };
                let operations = [put.id, later.id].into();
                return Some(Diagnosis { sentence: capitalized(&sentence), operations });
            }
        }
    }
    None
}
