//! The value that keys start with: the reading of `--initial`, and the note that states it.

use std::collections::BTreeSet;

use consistency::history::{Event, EventKind, Function, OperationId};
use consistency::transactions::{MicroOperation, Transactions};
use consistency::{Format, History, Value};

/// Parses `nil`, an integer, text, or a list of these: `[1 2]`.
pub(super) fn literal(text: &str) -> Value {
    let list = text.strip_prefix('[').and_then(|text| text.strip_suffix(']'));
    if let Some(list) = list {
        let is_separator = |letter: char| letter == ',' || letter.is_whitespace();
        let elements = list.split(is_separator).filter(|word| !word.is_empty());
        Value::list(elements.map(scalar_literal))
    } else {
        scalar_literal(text)
    }
}

/// The textbook notation ignores case.
fn literal_in(format: Format, text: &str) -> Value {
    if format == Format::Textbook { literal(&text.to_lowercase()) } else { literal(text) }
}

fn scalar_literal(text: &str) -> Value {
    if text == "nil" {
        Value::Nil
    } else if let Ok(number) = text.parse::<i64>() {
        Value::from(number)
    } else {
        Value::from(text)
    }
}

/// Parses `--initial` for a history of single operations.
pub(super) fn of_operations(text: &str, format: Format, history: &History) -> Value {
    let is_read = |text: &Value| history.iter().any(|event| observes(&event, text));
    with_json_scalars(literal_in(format, text), &is_read)
}

/// Parses `--initial` for a history of transactions.
pub(super) fn of_transactions(text: &str, format: Format, history: &Transactions) -> Value {
    let is_read = |text: &Value| {
        steps(history).any(|step| match step {
            MicroOperation::Read { value: Some(value), .. } => contains(&value, text),
            MicroOperation::ReadList { values: Some(values), .. } => values.contains(text),
            _ => false,
        })
    };
    with_json_scalars(literal_in(format, text), &is_read)
}

/// Replaces text that spells a JSON scalar by that scalar, unless the history reads that very text.
fn with_json_scalars(value: Value, is_read: &dyn Fn(&Value) -> bool) -> Value {
    let scalar = match &value {
        Value::List(elements) => {
            return Value::list(elements.iter().map(|it| with_json_scalars(it.clone(), is_read)));
        }
        Value::Text(text) => match serde_json::from_str(text) {
            Ok(serde_json::Value::Null) => Value::Nil,
            Ok(serde_json::Value::Bool(boolean)) => Value::Bool(boolean),
            Ok(serde_json::Value::String(text)) => Value::from(text.as_str()),
            _ => return value,
        },
        _ => return value,
    };
    if is_read(&value) { value } else { scalar }
}

/// Whether the event reports that the object held this text.
fn observes(event: &Event, text: &Value) -> bool {
    match (&event.function, event.kind, &event.value) {
        (Function::Cas, EventKind::Invoke, Value::List(pair)) => pair.first() == Some(text),
        (Function::Write | Function::Put | Function::Append | Function::Cas, ..) => false,
        (_, EventKind::Ok, result) => contains(result, text),
        _ => false,
    }
}

fn contains(value: &Value, text: &Value) -> bool {
    match value {
        Value::List(elements) => elements.iter().any(|it| contains(it, text)),
        value => value == text,
    }
}

fn steps(history: &Transactions) -> impl Iterator<Item = MicroOperation> {
    (0..history.len()).filter_map(|id| history.get(OperationId(id))).flat_map(|it| it.steps)
}

/// The initial value of an exercise whose reads return `results`: 0, unless it reads only nil.
pub(super) fn of_textbook(results: impl Iterator<Item = Value>) -> Value {
    let results: BTreeSet<Value> = results.collect();
    let zero = Value::Int(0);
    if results.contains(&Value::Nil) && !results.contains(&zero) { Value::Nil } else { zero }
}

/// The results of the reads of single operations.
pub(super) fn results(history: &History) -> impl Iterator<Item = Value> {
    let is_result = |it: &Event| it.kind == EventKind::Ok && it.function == Function::Read;
    history.iter().filter(is_result).map(|event| event.value)
}

/// The results of the reads of registers in transactions.
pub(super) fn results_of_steps(history: &Transactions) -> impl Iterator<Item = Value> {
    steps(history).filter_map(|step| match step {
        MicroOperation::Read { value, .. } => value,
        _ => None,
    })
}

/// The note that states the initial value.
pub(super) fn note(initial: &Value) -> String {
    let flag = match initial {
        // For the default, a hint names the flag, and only if it removes the violation.
        Value::Nil => "",
        Value::Text(text) if text.contains('=') => " (--initial gives one value to all keys)",
        _ => " (--initial)",
    };
    format!("keys start at {initial}{flag}")
}
