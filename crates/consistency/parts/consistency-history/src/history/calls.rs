//! Inferred invocations for a file that records only completions.

use alloc::vec::Vec;

use super::{Event, EventKind, Lines, keys::takes_no_argument, table::EventTable};
use crate::indexed::IndexedMap;
use crate::order::Arrange;
use crate::{Error, ProcessId, Value};

/// A sort rank, a line number and an event.
pub(super) type RankedEvent = (u64, u64, Event);

/// Builds a table of the events, sorted by rank.
pub(super) fn sorted_table(mut ranked: Vec<RankedEvent>) -> Result<(EventTable, Lines), Error> {
    ranked.arrange_by_key(|(rank, ..)| *rank);
    let lines = ranked.iter().map(|(_, line, _)| *line);
    let lines = Lines::in_any_order(lines.collect());
    let events = ranked.into_iter().map(|(.., event)| event);
    Ok((EventTable::of(events)?, lines))
}

/// Adds invocations to a file that has only completions. A process runs one operation at a time, so
/// the earliest possible invocation is right after its previous completion. O(n log n).
pub(super) fn with_calls(table: EventTable, lines: Lines) -> Result<(EventTable, Lines), Error> {
    let mut kinds = (0..table.len()).map(|index| table.kind(index));
    if table.len() == 0 || kinds.any(|kind| kind == Some(EventKind::Invoke)) {
        return Ok((table, lines));
    }

    // Completions get even ranks, which leaves room for the invocations between them.
    let mut ranked: Vec<RankedEvent> = Vec::with_capacity(table.len().saturating_mul(2));
    let mut last: IndexedMap<ProcessId, u64> = IndexedMap::new();
    for (number, event) in table.iter().enumerate() {
        let rank = (number as u64).saturating_add(1).saturating_mul(2);
        let line = lines.get(number).unwrap_or(0);
        let before = last.insert(event.process, rank).unwrap_or(0);
        ranked.push((before.saturating_add(1), line, call_of(&event)));
        ranked.push((rank, line, event));
    }

    // Rebuilding the table drops the marks of the completions, so copy them.
    let (mut merged, lines) = sorted_table(ranked)?;
    let ends = (0..merged.len()).filter(|index| merged.kind(*index) != Some(EventKind::Invoke));
    for (number, index) in ends.collect::<Vec<usize>>().into_iter().enumerate() {
        merged.mark(index, table.marks(number));
    }
    Ok((merged, lines))
}

fn call_of(end: &Event) -> Event {
    let value = match &end.value {
        value if !takes_no_argument(&end.function) => value.clone(),
        // The pair may be a key and its value.
        Value::List(pair) if pair.len() == 2 => {
            Value::list([pair.first().cloned().unwrap_or_default(), Value::Nil])
        }
        _ => Value::Nil,
    };
    Event { kind: EventKind::Invoke, value, error: None, time_ns: None, ..end.clone() }
}
