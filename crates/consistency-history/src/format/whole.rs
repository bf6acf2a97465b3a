//! JSON Lines with one complete operation per line, including its start and end times:
//!
//! `{"process":0,"f":"get","key":"x","value":3,"start":17,"end":29}`
//!
//! The first event determines whether a file is of this kind. A line becomes an invocation at
//! `start` and a completion at `end`. `value` is the argument if the function has one, and
//! otherwise the result; `result`, or else `output`, is the result. Without a `type`, the operation is `ok`, or
//! `info` if it has an error or no end.

use alloc::boxed::Box;

use super::{
    cursor::Cursor,
    fields::{Fields, steps},
    memory::Memory,
    node::{Node, Tree},
    taken::{Part, Taken},
};
use crate::{Error, Event, EventKind, ProcessId, Value, history::asks};

/// Whether this event is a whole operation, as a first event.
pub(super) fn is_whole(fields: &Fields<'_>) -> bool {
    let is_call = fields.kind.as_ref().and_then(Node::name) == Some("invoke");
    fields.start.is_some() && fields.end.is_some() && !is_call
}

/// The call and the completion of a whole operation. Only a transaction may lack a process.
pub(super) fn taken(
    cursor: &Cursor<'_>,
    fields: &Fields<'_>,
    line: u64,
    process: Option<ProcessId>,
    is_transaction: bool,
    memory: &mut Memory,
) -> Result<Taken, Error> {
    let (Some(start), Some(end)) = (&fields.start, &fields.end) else {
        return Err(
            fields.missing(cursor, "an operation with a start and an end, as the first one")
        );
    };
    let Some(called) = time_ns(cursor, start, memory)? else {
        return Err(cursor.error(start.offset, "the time of the call"));
    };
    let ended = time_ns(cursor, end, memory)?;
    if ended.is_some_and(|ended| ended < called) {
        return Err(cursor.error(end.offset, "an end that is not before the start"));
    }
    let has_error = fields.error.as_ref().is_some_and(|error| !matches!(error.tree, Tree::Nil));
    let kind = match &fields.kind {
        None if ended.is_none() || has_error => EventKind::Info,
        None => EventKind::Ok,
        Some(kind) => {
            let named = kind.name().and_then(EventKind::from_name);
            let named = named.filter(|kind| *kind != EventKind::Invoke);
            named.ok_or_else(|| {
                cursor.error(kind.offset, "ok, fail or info, since a line is a whole operation")
            })?
        }
    };
    // An operation without an end is open: it ends with the file.
    let ended = match (ended, kind) {
        (None, EventKind::Ok | EventKind::Fail) => {
            return Err(cursor.error(end.offset, "the time of the end"));
        }
        (ended, _) => ended.unwrap_or(called),
    };
    let result = fields.used_result(true, true);
    if is_transaction {
        let result = result.filter(|node| node.has_steps());
        let value = fields.value.as_ref();
        let part = |kind, time_ns, memory: &mut Memory| {
            let held = if kind == EventKind::Ok { result.or(value) } else { value.or(result) };
            let steps = steps(cursor, fields.offset, held, kind, memory)?;
            Ok::<_, Error>(Taken::Part(Part { line, process, kind, steps, time_ns: Some(time_ns) }))
        };
        let call = part(EventKind::Invoke, called, memory)?;
        return Ok(Taken::Both(Box::new([call, part(kind, ended, memory)?])));
    }
    let Some(name) = fields.function.as_ref().and_then(Node::name) else {
        return Err(fields.missing(cursor, "an operation with a function f"));
    };
    let function = memory.function(name);
    let mut value_of = |node: Option<&Node<'_>>| match node {
        Some(node) => node.value(cursor, &mut memory.texts),
        None => Ok(Value::Nil),
    };
    let key = Some(value_of(fields.key.as_ref())?).filter(|key| *key != Value::Nil);
    let value = value_of(fields.value.as_ref())?;
    let has_value = result.is_some() || fields.value.is_some();
    let result = if result.is_some() { Some(value_of(result)?) } else { None };
    let argument = if asks(&function) { Value::Nil } else { value.clone() };
    let answer = match kind {
        EventKind::Ok => result.unwrap_or(value),
        _ => argument.clone(),
    };
    let error = fields.error.as_ref().filter(|_| has_error);
    let error = error.map(|error| error.remark(cursor, &mut memory.texts));
    let call = Event {
        process: process.unwrap_or_default(),
        kind: EventKind::Invoke,
        function,
        key,
        value: argument,
        error: None,
        time_ns: Some(called),
    };
    let end = Event { kind, value: answer, error, time_ns: Some(ended), ..call.clone() };
    let end = Taken::event(line, end, has_value, fields.is_final());
    Ok(Taken::Both(Box::new([Taken::event(line, call, true, false), end])))
}

/// A time in nanoseconds: an integer, or seconds with a decimal point. A file has one of the two. Either may be
/// text, as JavaScript writes numbers of 64 bits.
pub(super) fn time_ns(
    cursor: &Cursor<'_>,
    node: &Node<'_>,
    memory: &mut Memory,
) -> Result<Option<u64>, Error> {
    // Jepsen writes -1 where it knows no time.
    if matches!(node.tree, Tree::Nil | Tree::Int(..0)) {
        return Ok(None);
    }
    let refuse = || cursor.error(node.offset, "nanoseconds, a non-negative integer");
    let (time_ns, is_in_seconds) = match (node.natural(), &node.tree) {
        (Some(nanoseconds), _) => (nanoseconds, false),
        (None, Tree::Opaque) => (seconds(cursor.word_at(node.offset)).ok_or_else(refuse)?, true),
        (None, Tree::Text(text)) => match text.parse() {
            Ok(nanoseconds) => (nanoseconds, false),
            Err(_) => (seconds(text).ok_or_else(refuse)?, true),
        },
        _ => return Err(refuse()),
    };
    match memory.is_in_seconds {
        Some(known) if known != is_in_seconds && time_ns != 0 => Err(cursor.error(
            node.offset,
            "a time in the unit of the others: all have a decimal point, or none",
        )),
        None if time_ns != 0 => {
            memory.is_in_seconds = Some(is_in_seconds);
            Ok(Some(time_ns))
        }
        _ => Ok(Some(time_ns)),
    }
}

/// Seconds such as `1734768000.25`, in nanoseconds.
fn seconds(text: &str) -> Option<u64> {
    let (whole, part) = text.split_once('.')?;
    let digits = part.bytes().take_while(u8::is_ascii_digit).count();
    if digits < part.len() || digits == 0 {
        return None;
    }
    let part = part.bytes().map(|digit| u64::from(digit.wrapping_sub(b'0')));
    let nanoseconds = part.chain(core::iter::repeat(0)).take(9);
    let nanoseconds =
        nanoseconds.fold(0, |sum: u64, digit| sum.wrapping_mul(10).wrapping_add(digit));
    whole.parse::<u64>().ok()?.checked_mul(1_000_000_000)?.checked_add(nanoseconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_with_a_decimal_point_are_nanoseconds() {
        assert_eq!(seconds("1734768000.25"), Some(1_734_768_000_250_000_000));
        assert_eq!(seconds("0.1234567891"), Some(123_456_789));
        for other in ["5", "1.", ".5", "1.5e3", "-1.5", "99999999999999.0"] {
            assert_eq!(seconds(other), None, "{other}");
        }
    }
}
