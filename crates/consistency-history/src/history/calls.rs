//! Inferred invocations for a file that records only completions.

use alloc::vec::Vec;

use super::{Event, EventKind, Lines, keys::asks, table::EventTable};
use crate::indexed::IndexedMap;
use crate::order::Arrange;
use crate::{Error, ProcessId, Value};

/// An event, the line of its file, and its place: completions have even places, so that there is room between them.
pub(super) type Placed = (u64, u64, Event);

/// The events in the order of their places.
pub(super) fn gathered(mut placed: Vec<Placed>) -> Result<(EventTable, Lines), Error> {
    placed.arrange_by_key(|(place, ..)| *place);
    let lines = placed.iter().map(|(_, line, _)| *line);
    let lines = Lines::in_any_order(lines.collect());
    let events = placed.into_iter().map(|(.., event)| event);
    Ok((EventTable::of(events)?, lines))
}

/// Adds the calls to a file of completions only. A process completes one operation after the other, so each was called
/// after the one before had ended, at the earliest. O(n log n).
pub(super) fn with_calls(table: EventTable, lines: Lines) -> Result<(EventTable, Lines), Error> {
    let mut kinds = (0..table.len()).map(|place| table.kind(place));
    if table.len() == 0 || kinds.any(|kind| kind == Some(EventKind::Invoke)) {
        return Ok((table, lines));
    }
    let mut placed: Vec<Placed> = Vec::with_capacity(table.len().saturating_mul(2));
    let mut last: IndexedMap<ProcessId, u64> = IndexedMap::new();
    for (number, event) in table.iter().enumerate() {
        let place = (number as u64).saturating_add(1).saturating_mul(2);
        let line = lines.get(number).unwrap_or(0);
        let before = last.insert(event.process, place).unwrap_or(0);
        placed.push((before.saturating_add(1), line, call_of(&event)));
        placed.push((place, line, event));
    }
    let (mut whole, lines) = gathered(placed)?;
    let ends = (0..whole.len()).filter(|place| whole.kind(*place) != Some(EventKind::Invoke));
    for (number, place) in ends.collect::<Vec<usize>>().into_iter().enumerate() {
        whole.mark(place, table.marks(number));
    }
    Ok((whole, lines))
}

fn call_of(end: &Event) -> Event {
    let value = match &end.value {
        value if !asks(&end.function) => value.clone(),
        // The pair may be a key and its value.
        Value::List(pair) if pair.len() == 2 => {
            Value::list([pair.first().cloned().unwrap_or_default(), Value::Nil])
        }
        _ => Value::Nil,
    };
    Event { kind: EventKind::Invoke, value, error: None, time_ns: None, ..end.clone() }
}
