//! Writer for the JSON Lines format. Parsing its output gives the same history.

use alloc::{string::String, vec::Vec};
use core::fmt::{self, Write};

use objects::write_json_text;

use crate::indexed::IndexedMap;
use crate::{
    Error, Event, EventKind, Function, History, OperationId, ProcessId, Value,
    transactions::{MicroOperation, Transaction, TransactionOutcome, Transactions},
};

/// The history as JSON lines. [`parse`](crate::parse) gives an equal history. O(length).
///
/// The format cannot express a `txn` that is invoked without a `send` or a `poll`: that line denotes a
/// database transaction, so `parse` rejects it. If only the completion lacks them, `parse` ignores
/// its key, value and error, and rejects an `ok` whose value is neither nil nor an empty list. It also
/// rejects an `ok` whose error contradicts it, such as a timeout.
///
/// ```
/// use consistency::history::{ProcessId, Recorder, write_json_lines};
/// use consistency::model::{KeyValue, KvInput, KvOutput};
/// use consistency::{Format, History, Value, parse};
///
/// let mut recorder = Recorder::new();
/// let put = recorder.invoke(ProcessId(0), KvInput::put("x", 3), 17)?;
/// recorder.ok(put, KvOutput::Done, 29)?;
/// let history = History::from_operations(&KeyValue::new(Value::Nil), &recorder.finish())?;
/// let text = write_json_lines(&history);
/// assert_eq!(
///     text.lines().next(),
///     Some(r#"{"process":0,"type":"invoke","f":"put","key":"x","value":3,"time":17}"#),
/// );
/// assert_eq!(parse(text.as_bytes(), Format::JsonLines)?, history);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[must_use]
pub fn write_json_lines(history: &History) -> String {
    let mut text = String::new();
    let is_indexed = needs_indexes(history.iter().map(|event| event.time_ns));
    for (index, event) in history.iter().enumerate() {
        // Writing to a String cannot fail.
        let _ = write_event(&mut text, &event, is_indexed.then_some(index));
    }
    text
}

/// Whether these timestamps leave the order of their events open, or contradict it.
fn needs_indexes(times: impl Iterator<Item = Option<u64>>) -> bool {
    !times.is_sorted_by(|one, next| one < next || next.is_none() && one.is_none())
}

/// Writes one event. An `index` states that the lines are in real-time order.
fn write_event(out: &mut String, event: &Event, index: Option<usize>) -> fmt::Result {
    write!(out, "{{\"process\":{}", event.process)?;
    write!(out, ",\"type\":\"{}\",\"f\":", event.kind.name())?;
    write_json_text(out, event.function.name())?;

    if let Some(key) = &event.key {
        write!(out, ",\"key\":{key}")?;
    }
    match (event.kind, &event.function, &event.value) {
        // The parser requires a list here, and reads an empty one as nil.
        (EventKind::Ok, Function::Txn, Value::Nil) => out.write_str(",\"value\":[]")?,
        (.., value) => write!(out, ",\"value\":{value}")?,
    }
    if let Some(error) = &event.error {
        write!(out, ",\"error\":{error}")?;
    }
    if let Some(time_ns) = event.time_ns {
        write!(out, ",\"time\":{time_ns}")?;
    }
    if let Some(index) = index {
        write!(out, ",\"index\":{index}")?;
    }
    out.write_str("}\n")
}

/// Transactions as JSON lines. [`parse_recorded`](crate::parse_recorded) gives the same
/// transactions in the same order, with the same order in time among calls and commits. The history
/// does not record the moment of a `fail` or an `info`, so it is written directly before the next
/// call of its process. O(n log n).
///
/// # Errors
/// [`Error::ProcessBusy`] if two transactions of one process overlap in time, which this format
/// cannot express. Transactions from formats without real-time order do overlap. The lines in the
/// error are transaction numbers, from 1.
///
/// ```
/// use consistency::Format;
/// use consistency::history::{Recorded, parse_recorded, write_transactions};
///
/// let text = r#"{"process":0,"type":"invoke","f":"txn","value":[["append","x",1],["r","x",null]]}
/// {"process":0,"type":"ok","f":"txn","value":[["append","x",1],["r","x",[1]]]}
/// "#;
/// let Recorded::Transactions(history) = parse_recorded(text.as_bytes(), Format::JsonLines)? else { panic!() };
/// assert_eq!(write_transactions(&history)?, text.replace("\n/// ", "\n"));
/// # Ok::<(), consistency::Error>(())
/// ```
pub fn write_transactions(history: &Transactions) -> Result<String, Error> {
    let mut moments: Vec<(u64, bool, usize)> = Vec::new();
    for (id, header) in history.headers().iter().enumerate() {
        moments.push((header.call.position, false, id));
        if header.outcome == TransactionOutcome::Committed {
            moments.push((header.end_position, true, id));
        }
    }
    moments.sort_unstable();

    let times = moments.iter().filter_map(|(_, is_end, id)| {
        let header = history.headers().get(*id)?;
        if *is_end { header.end_time_ns } else { header.call.time_ns }
    });
    let is_indexed = needs_indexes(times.map(Some));
    let mut indexes = (0..).take_while(|_| is_indexed);
    let mut text = String::new();
    let mut write = |transaction: &Transaction, kind| {
        // Writing to a String cannot fail.
        let _ = write_steps(&mut text, transaction, kind, indexes.next());
    };

    let mut open: IndexedMap<ProcessId, usize> = IndexedMap::new();
    for (_, is_end, id) in moments {
        let Some(transaction) = history.get(OperationId(id)) else {
            continue;
        };
        let process = transaction.process;
        if is_end {
            open.remove(&process);
            write(&transaction, EventKind::Ok);
            continue;
        }

        // The previous transaction of this process is still open, so write its completion first.
        if let Some(before) = open.insert(process, id) {
            let ended = history.get(OperationId(before));
            match ended.map(|ended| (ended.outcome, ended)) {
                Some((TransactionOutcome::Aborted, ended)) => write(&ended, EventKind::Fail),
                Some((TransactionOutcome::Indeterminate, ended)) => {
                    write(&ended, EventKind::Info);
                }
                _ => {
                    return Err(Error::ProcessBusy {
                        line: (id as u64).saturating_add(1),
                        process,
                        opened_line: (before as u64).saturating_add(1),
                    });
                }
            }
        }
        write(&transaction, EventKind::Invoke);
    }

    for id in open.into_values() {
        if let Some(ended) = history.get(OperationId(id))
            && ended.outcome == TransactionOutcome::Aborted
        {
            write(&ended, EventKind::Fail);
        }
    }
    Ok(text)
}

fn write_steps(
    out: &mut String,
    transaction: &Transaction,
    kind: EventKind,
    index: Option<usize>,
) -> fmt::Result {
    write!(out, "{{\"process\":{}", transaction.process)?;
    write!(out, ",\"type\":\"{}\"", kind.name())?;
    out.write_str(",\"f\":\"txn\",\"value\":[")?;

    let has_results = kind == EventKind::Ok;
    for (index, step) in transaction.steps.iter().enumerate() {
        if index > 0 {
            out.write_str(",")?;
        }
        match step {
            MicroOperation::Append { key, value } => write!(out, "[\"append\",{key},{value}]")?,
            MicroOperation::Write { key, value } => write!(out, "[\"w\",{key},{value}]")?,
            read if has_results && read.is_unrecorded() => write!(out, "[\"r\",{}]", read.key())?,
            MicroOperation::Read { key, value: Some(value) } if has_results => {
                write!(out, "[\"r\",{key},{value}]")?
            }
            MicroOperation::ReadList { key, values: Some(values) } if has_results => {
                write!(out, "[\"r\",{key},[")?;
                for (index, value) in values.iter().enumerate() {
                    let comma = if index > 0 { "," } else { "" };
                    write!(out, "{comma}{value}")?;
                }
                out.write_str("]]")?;
            }
            MicroOperation::Read { key, .. } | MicroOperation::ReadList { key, .. } => {
                write!(out, "[\"r\",{key},null]")?;
            }
        }
    }
    out.write_str("]")?;

    let at = match kind {
        EventKind::Invoke => Some(transaction.call),
        _ => transaction.end,
    };
    if let Some(time_ns) = at.and_then(|at| at.time_ns) {
        write!(out, ",\"time\":{time_ns}")?;
    }
    if let Some(index) = index {
        write!(out, ",\"index\":{index}")?;
    }
    out.write_str("}\n")
}
