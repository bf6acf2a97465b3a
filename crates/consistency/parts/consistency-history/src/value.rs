//! Helpers for values: formatting for reports, and suffix removal.

use alloc::{string::String, vec::Vec};

use crate::Value;

/// Formats a value for a report: its display form, except that every map is written as `{0: 10, 1:
/// null}`.
pub fn in_words(value: &Value) -> String {
    let separated = |parts: Vec<String>, comma: &str| parts.join(comma);
    match value {
        Value::Map(entries) => {
            let entry = |(key, value): &(Value, Value)| {
                let (key, value) = (in_words(key), in_words(value));
                alloc::format!("{key}: {value}")
            };
            let entries = separated(entries.iter().map(entry).collect(), ", ");
            alloc::format!("{{{entries}}}")
        }
        Value::List(values) if values.iter().any(|it| matches!(it, Value::Map(_))) => {
            alloc::format!("[{}]", separated(values.iter().map(in_words).collect(), ","))
        }
        value => alloc::string::ToString::to_string(value),
    }
}

/// The string without the suffix `tail`. `None` if it is not a string with that suffix.
pub fn without_end(text: &Value, tail: &Value) -> Option<Value> {
    match (text, tail) {
        (Value::Text(whole), Value::Text(tail)) if !tail.is_empty() => {
            whole.strip_suffix(tail.as_ref()).map(Value::from)
        }
        _ => None,
    }
}
