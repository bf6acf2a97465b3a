//! The positions of events that are ordered by timestamp.
//!
//! A *tick* is the set of events with one timestamp. Within a tick, the operations of different
//! processes are concurrent. Each process keeps its program order, and a tick has three sections:
//!
//! 1. the first event of each process, if that is an invocation;
//! 2. the *ties*: a completion, and the next invocation of the same process;
//! 3. the last event of each process, if that is a completion.
//!
//! If only one process has ties, this order is exact. The ties of several processes fit no total
//! order of events, so all their invocations get positions before all their completions. Checkers
//! recognize such a tie by its process and its timestamp.
//!
//! Invariant: within a tick, no completion precedes an invocation of another process.

use alloc::{vec, vec::Vec};

use crate::ProcessId;
use crate::order::Arrange;

/// An event with a timestamp.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedEvent {
    pub(crate) time_ns: u64,
    pub(crate) process: ProcessId,
    /// Its index in the file.
    pub(crate) number: u32,
    pub(crate) is_end: bool,
    /// Whether the other event of its operation is known to lie in another tick.
    pub(crate) spans_ticks: bool,
}

/// The positions of events that were sorted by time.
#[derive(Clone, Debug)]
pub(crate) struct Positions {
    of_event: Vec<u64>,
    /// The event at each position.
    events: Vec<u32>,
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Section {
    First,
    Ties,
    Last,
}

impl Positions {
    /// Sorts the events of a file, so that those of each process are in their own order. The result
    /// refers to them by their new indices. O(n log n).
    pub(crate) fn sort(timed: &mut [TimedEvent]) -> Self {
        timed.sort_unstable_by_key(|event| (event.time_ns, event.process, event.number));

        let mut events: Vec<u32> = Vec::with_capacity(timed.len());
        for tick in timed.chunk_by_mut(|one, other| one.time_ns == other.time_ns) {
            let indices = events.len() as u32..;
            let are_calls_first = tick.len() > 1 && sort_tick(tick) > 1;
            if are_calls_first {
                for is_end in [false, true] {
                    let all = tick.iter().zip(indices.clone());
                    events.extend(all.filter(|(event, _)| event.is_end == is_end).map(|it| it.1));
                }
            } else {
                events.extend(indices.take(tick.len()));
            }
        }

        Self::of(events)
    }

    /// Creates the mapping from a list of the event at each position.
    pub(super) fn of(events: Vec<u32>) -> Self {
        let mut of_event = vec![0; events.len()];
        for (position, event) in (0..).zip(&events) {
            of_event[*event as usize] = position;
        }
        Self { of_event, events }
    }

    pub(crate) fn position(&self, event: usize) -> u64 {
        self.of_event.get(event).copied().unwrap_or(u64::MAX)
    }

    pub(crate) fn event(&self, position: u64) -> Option<usize> {
        let event = self.events.get(usize::try_from(position).ok()?);
        event.map(|event| *event as usize)
    }
}

/// Sorts a tick, which is grouped by process, into its sections. Each section stays in file order,
/// which is often the real order and so is a good first guess for the search. Returns the number of
/// processes with ties.
fn sort_tick(tick: &mut [TimedEvent]) -> usize {
    let mut sorted = Vec::with_capacity(tick.len());
    let mut tied_count = 0;
    for own in tick.chunk_by_mut(|one, other| one.process == other.process) {
        // Regardless of line order, an operation from an earlier tick is the first of its process,
        // and one that lasts until a later tick is the last.
        let numbers: Vec<u32> = own.iter().map(|event| event.number).collect();
        own.arrange_by_key(|event| match (event.spans_ticks, event.is_end) {
            (true, true) => Section::First,
            (false, _) => Section::Ties,
            (true, false) => Section::Last,
        });

        let mut has_ties = false;
        for (index, (event, number)) in own.iter().zip(numbers).enumerate() {
            let section = match event.is_end {
                false if index == 0 => Section::First,
                true if index == own.len() - 1 => Section::Last,
                _ => Section::Ties,
            };
            has_ties |= section == Section::Ties;
            sorted.push((section, number, *event));
        }
        tied_count += usize::from(has_ties);
    }

    sorted.arrange_by_key(|(section, number, _)| (*section, *number));
    for (slot, (.., event)) in tick.iter_mut().zip(sorted) {
        *slot = event;
    }
    tied_count
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers of the events of one tick, by position. An event is a process and `is_end`.
    fn by_position(events: &[(u64, bool)]) -> Vec<u32> {
        let timed = (0..).zip(events).map(|(number, &(process, is_end))| TimedEvent {
            time_ns: 5,
            process: ProcessId(process),
            number,
            is_end,
            spans_ticks: false,
        });
        let mut timed: Vec<TimedEvent> = timed.collect();
        let positions = Positions::sort(&mut timed);
        positions.events.iter().map(|event| timed[*event as usize].number).collect()
    }

    #[test]
    fn single_tie_keeps_process_order() {
        assert_eq!(by_position(&[(1, true), (0, true), (0, false), (2, false)]), [3, 1, 2, 0]);
    }

    #[test]
    fn ties_of_two_processes_overlap() {
        assert_eq!(by_position(&[(0, true), (0, false), (1, true), (1, false)]), [1, 3, 0, 2]);
    }
}
