//! One-sentence diagnoses of why a result in the evidence is impossible.
//!
//! The evidence of a search is only a set of operations. This module finds two kinds of
//! contradictions among the operations of one key; its submodules find those of locks, counters,
//! sets and queues:
//!
//! - *Never written*: no operation that may have happened wrote the value. The cause is often the
//!   recorder and not the store, so the sentence names the usual mistakes: a different type, or a
//!   timeout that was recorded as a `fail`.
//! - *Overwritten*: every write of the value had returned before another write was called, and that
//!   write had returned before the read was called. This proves the violation even if values
//!   repeat.
//!
//! A compare-and-set that succeeded counts as a read of its expected value.

mod append;
mod collection;
mod counter;
mod lock;
mod swap;

use alloc::{format, string::String, vec::Vec};

use super::object::View;
use crate::Value;
use crate::history::{Completion, EventKind, Function, OperationId};
use crate::indexed::IndexedMap;
use crate::model::{Notation, Shape};
use crate::order::Arrange;
use crate::value::in_words;
use crate::verdict::Violation;

/// Evidence with more operations than this is replaced by the operations of the diagnosis.
pub(super) const EVIDENCE_MAX: usize = 10;
/// A key with more operations than this is searched only for values that were never written.
const STEPS_MAX: usize = 100_000;
/// The maximum number of values from the evidence that are searched for among all operations.
const VALUES_MAX: usize = 1_000;

/// A contradiction, and the operations involved.
pub(super) struct Diagnosis {
    pub(super) sentence: String,
    pub(super) operations: Vec<OperationId>,
}

/// Finds the contradiction in this violation. `members` returns the operations of its key.
pub(super) fn diagnose<M: Notation>(
    view: &View<'_, M>,
    violation: &Violation<M::Key>,
    members: &dyn Fn() -> Vec<usize>,
) -> Option<Diagnosis> {
    let Some(shape) = view.model.shape() else {
        let members = members();
        return lock::diagnose(view, &members)
            .or_else(|| counter::diagnose(view, violation, &members));
    };
    if shape == Shape::Distinct {
        return generated_twice(view, violation);
    }
    if let Some(diagnose) = never_written(view, violation, shape, members) {
        return Some(diagnose);
    }

    let members = members();
    if shape != Shape::Register {
        return collection::diagnose(view, violation, shape, &members);
    }
    if members.len() > STEPS_MAX {
        return None;
    }
    let steps = members.iter().map(|id| Step::of(view, *id));
    let Some(steps) = steps.collect::<Option<Vec<_>>>() else {
        return append::out_of_order(view, violation, &members);
    };
    let steps: Vec<Step> = steps.into_iter().flatten().collect();

    let initial = view.model.initial(&violation.key);
    let is_initial = |step: &Step| {
        let operation = view.history.operation(step.id.0);
        operation.is_some_and(|it| {
            let output = it.completion.output();
            view.model.step(&initial, &it.input, output).is_some()
        })
    };
    let is_wanted = |id: OperationId| {
        violation.operations.len() > EVIDENCE_MAX || violation.operations.contains(&id)
    };
    overwritten(view, &steps, &is_initial, &is_wanted)
        .or_else(|| swap::diagnose(view, &violation.operations, &steps, &is_initial))
}

/// Finds two operations of the evidence that returned the same identifier.
fn generated_twice<M: Notation>(
    view: &View<'_, M>,
    violation: &Violation<M::Key>,
) -> Option<Diagnosis> {
    let mut generated: IndexedMap<Value, OperationId> = IndexedMap::new();
    violation.operations.iter().find_map(|id| {
        let operation = view.history.operation(id.0)?;
        let value = view.model.write_output(&operation.input, operation.completion.output()?).1;
        let first = generated.insert(value.clone(), *id)?;
        let (one, other) = (view.location(first), view.location(*id));
        let sentence =
            format!("{} was generated twice: by {one} and by {other}.", in_words(&value));
        Some(Diagnosis { sentence, operations: [first, *id].into() })
    })
}

/// The known writes of a value that an operation of the evidence saw.
#[derive(Default)]
struct Seen {
    is_written: bool,
    /// A failed operation that would have written the value.
    failed: Option<usize>,
    /// A written value that differs only in its type.
    other_type: Option<Value>,
}

fn never_written<M: Notation>(
    view: &View<'_, M>,
    violation: &Violation<M::Key>,
    shape: Shape,
    members: &dyn Fn() -> Vec<usize>,
) -> Option<Diagnosis> {
    let initial = view.model.initial(&violation.key);
    let mut seen: IndexedMap<Value, Seen> = IndexedMap::new();
    let mut readers: Vec<(Value, OperationId)> = Vec::new();
    for id in &violation.operations {
        let Some(operation) = view.history.operation(id.0) else {
            continue;
        };
        let Completion::Ok { output, .. } = &operation.completion else {
            continue;
        };
        let is_initial = view.model.step(&initial, &operation.input, Some(output)).is_some();
        let (function, _, argument) = view.model.write_call(&operation.input);
        let response = view.model.write_output(&operation.input, output).1;
        if is_initial || !(returns_value(&function) || is_replaced(&function, &argument, &response))
        {
            continue;
        }

        let values = match response {
            Value::List(values) if shape == Shape::Set && function == Function::Read => {
                values.to_vec()
            }
            value => [value].into(),
        };
        let remaining = VALUES_MAX.saturating_sub(seen.len());
        for value in values.into_iter().filter(|value| *value != Value::Nil).take(remaining) {
            seen.insert(value.clone(), Seen::default());
            readers.push((value, *id));
        }
    }

    // Look for a write of each value that was read.
    let mut missing = seen.len();
    let members = if missing > 0 { members() } else { Vec::new() };
    for id in members.iter().copied() {
        let Some(operation) = view.history.operation(id) else {
            continue;
        };
        let (function, _, argument) = view.model.write_call(&operation.input);
        let put = match (function, argument) {
            // With appends, a read returns a concatenation of several written values.
            (Function::Append, _) => return append::diagnose(view, &initial, &readers, &members),
            (Function::Cas, Value::List(pair)) => pair.last().cloned().unwrap_or_default(),
            (function, _) if returns_value(&function) => continue,
            (Function::Remove | Function::Contains | Function::Delete, _) => continue,
            (_, argument) => argument,
        };

        let has_failed = matches!(operation.completion, Completion::Fail { .. });
        if let Some(known) = seen.get_mut(&put) {
            if has_failed {
                known.failed = Some(id);
            } else if !core::mem::replace(&mut known.is_written, true) {
                missing = missing.saturating_sub(1);
            }
        }
        if missing == 0 {
            return None;
        }
        if let Some(known) = put.in_another_type().and_then(|it| seen.get_mut(&it)) {
            known.other_type = Some(put);
        }
    }

    let (value, reader) =
        readers.into_iter().find(|(value, _)| seen.get(value).is_some_and(|it| !it.is_written))?;
    let Seen { failed, other_type, .. } = seen.remove(&value)?;
    let verb = if shape == Shape::Register { "wrote" } else { "inserted" };
    let value_text = in_words(&value);
    let failed = failed.map(OperationId);
    let sentence = match (failed, other_type) {
        (Some(id), _) => failed_write_sentence(&view.location(id), verb, &value_text),
        (None, Some(put)) => format!(
            "No operation {verb} {value_text}: it was written as {}, {}, and read as {}.",
            kind(&put),
            in_words(&put),
            kind(&value)
        ),
        (None, None) => format!("No operation {verb} {value_text}."),
    };
    Some(Diagnosis { sentence, operations: failed.into_iter().chain([reader]).collect() })
}

/// Describes a value whose only write failed.
fn failed_write_sentence(location: &str, verb: &str, value_text: &str) -> String {
    format!(
        "Only {location} {verb} {value_text}, but it is recorded as having no effect. If it timed out, record it as info, not fail: it may \
         have happened."
    )
}

/// Whether an update returned the value that it replaced, as in a map.
fn is_replaced(function: &Function, argument: &Value, response: &Value) -> bool {
    matches!(function, Function::Put | Function::Delete) && response != argument
}

/// Whether this function returns a previously written value.
const fn returns_value(function: &Function) -> bool {
    matches!(
        function,
        Function::Read | Function::Get | Function::Dequeue | Function::Pop | Function::TakeMax
    )
}

pub(super) const fn kind(value: &Value) -> &'static str {
    match value {
        Value::Int(_) => "a number",
        Value::Text(_) => "text",
        _ => "another value",
    }
}

/// A register operation, with the values that it read and wrote.
struct Step {
    id: OperationId,
    call: u64,
    /// `u64::MAX` for a write that may take effect at any later time.
    end: u64,
    saw: Option<Value>,
    wrote: Option<Value>,
}

impl Step {
    /// Returns `None` for an operation that is neither a read nor a write, and `Some(None)` for one
    /// that neither observes nor changes the value.
    fn of<M: Notation>(view: &View<'_, M>, id: usize) -> Option<Option<Self>> {
        let operation = view.history.operation(id)?;
        let (function, _, argument) = view.model.write_call(&operation.input);
        let response = match &operation.completion {
            Completion::Fail { .. } => return Some(None),
            Completion::Ok { output, .. } => {
                Some((view.model.write_output(&operation.input, output), output))
            }
            Completion::Info { .. } => None,
        };

        let (saw, wrote) = match (function, argument, response) {
            (Function::Read | Function::Get, _, response) => {
                (response.map(|((_, it), _)| it), None)
            }
            (function @ (Function::Write | Function::Put | Function::Delete), value, response) => {
                let response = response.map(|((_, it), _)| it);
                (response.filter(|it| is_replaced(&function, &value, it)), Some(value))
            }
            (Function::Cas, _, Some(((EventKind::Fail, _), output))) => {
                let error = view.model.write_error(&operation.input, output)?;
                (error.entry(&"found".into()).cloned(), None)
            }
            (Function::Cas, Value::List(pair), response) => {
                (response.and(pair.first().cloned()), pair.last().cloned())
            }
            _ => return None,
        };

        let (call, end) = (operation.call.position, operation.return_position());
        let is_relevant = saw.is_some() || wrote.is_some();
        Some(is_relevant.then_some(Self { id: OperationId(id), call, end, saw, wrote }))
    }
}

/// Finds the first read of a value that was overwritten before the read was called. Both the read
/// and the overwriting write must satisfy `is_wanted`. O(n log n).
fn overwritten<M: Notation>(
    view: &View<'_, M>,
    steps: &[Step],
    is_initial: &dyn Fn(&Step) -> bool,
    is_wanted: &dyn Fn(OperationId) -> bool,
) -> Option<Diagnosis> {
    let mut writes: Vec<&Step> = steps.iter().filter(|step| step.wrote.is_some()).collect();
    // For each value, its writes in call order, each paired with the write that returned last so
    // far.
    writes.arrange_by_key(|write| write.call);
    let mut of_value: IndexedMap<&Value, Vec<(u64, &Step)>> = IndexedMap::new();
    for write in &writes {
        let all = of_value.entry(write.wrote.as_ref()?).or_default();
        let latest = all.last().map(|(_, latest)| *latest).filter(|it| it.end > write.end);
        all.push((write.call, latest.unwrap_or(write)));
    }

    // The writes in return order, each paired with the two last-called writes of distinct values so
    // far.
    let mut returned: Vec<(&Step, [Option<&Step>; 2])> = Vec::new();
    writes.retain(|write| write.end != u64::MAX && is_wanted(write.id));
    writes.arrange_by_key(|write| write.end);
    for write in writes {
        let [first, second] = returned.last().map_or([None, None], |(_, latest)| *latest);
        let latest = match first {
            Some(first) if first.call > write.call => {
                let is_second = first.wrote != write.wrote
                    && second.is_none_or(|second| second.call < write.call);
                [Some(first), if is_second { Some(write) } else { second }]
            }
            Some(first) if first.wrote == write.wrote => [Some(write), second],
            first => [Some(write), first],
        };
        returned.push((write, latest));
    }

    let mut reads: Vec<&Step> =
        steps.iter().filter(|step| step.saw.is_some() && is_wanted(step.id)).collect();
    reads.arrange_by_key(|read| read.end);
    reads.into_iter().find_map(|read| {
        let saw = read.saw.as_ref()?;
        let sources = of_value.get(saw).map_or(&[][..], Vec::as_slice);
        let called = sources.partition_point(|(call, _)| *call < read.end);
        let source = called.checked_sub(1).and_then(|last| Some(sources.get(last)?.1));
        if source.is_none() && !is_initial(read) {
            // The value was written only later, if at all.
            let (_, later) = sources.first()?;
            let (read_at, later_at) = (view.location(read.id), view.location(later.id));
            let sentence = format!(
                "{read_at} had returned {} before {later_at}, the first to write it, was called.",
                in_words(saw)
            );
            let operations = [read.id, later.id].into();
            return Some(Diagnosis { sentence: capitalized(&sentence), operations });
        }

        let before = returned.partition_point(|(write, _)| write.end < read.call);
        let (_, latest) = returned.get(before.checked_sub(1)?)?;
        let newer = latest.iter().flatten().find(|write| write.wrote.as_ref() != Some(saw))?;
        if source.is_some_and(|source| source.end >= newer.call) {
            return None;
        }

        // Whether no other write can have come between the two.
        let is_last = steps.iter().all(|other| {
            other.wrote.is_none()
                || other.wrote == newer.wrote
                || other.end < newer.call
                || other.call > read.end
        });
        let (newer_at, read_at) = (view.location(newer.id), view.location(read.id));
        let [saw, now] = [saw, newer.wrote.as_ref()?].map(in_words);
        let sentence = if is_last {
            format!("After {newer_at} the value is {now}, and {read_at} still saw {saw}.")
        } else {
            format!("{newer_at} replaced {saw} by {now}, and {read_at} still saw {saw}.")
        };
        let sentence = capitalized(&sentence);
        let operations = source.map(|it| it.id).into_iter().chain([newer.id, read.id]);
        Some(Diagnosis { sentence, operations: operations.collect() })
    })
}

fn capitalized(sentence: &str) -> String {
    let mut chars = sentence.chars();
    let first = chars.next().map(|letter| letter.to_ascii_uppercase());
    first.into_iter().chain(chars).collect()
}
