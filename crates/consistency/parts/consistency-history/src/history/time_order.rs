//! Ordering by timestamp, for whole operations and for the concatenated logs of several recorders.
//!
//! A *whole operation* has its start and end times on one line. Such files are always sorted,
//! because line order cannot show which operations were concurrent. For separate events, file order
//! is real-time order if they have an index, or if timestamps never decrease. Otherwise they are
//! sorted too, and the file is rejected if an event has no timestamp. See
//! [`positions`](super::positions) for the handling of equal timestamps.
//!
//! Timestamps that only completions have cannot order a file, and are often the versions of a store.
//! Such a file keeps its order, unless they show that it may be a concatenation.

use alloc::vec::Vec;

use super::{
    EventKind, History, Lines,
    calls::with_calls,
    positions::{Positions, TimedEvent},
    table::EventTable,
};
use crate::indexed::IndexedMap;
use crate::order::Arrange;
use crate::{Error, ProcessId};

/// The source of a file's real-time order.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Layout {
    /// The order of the events, whatever their timestamps are.
    Indexed,
    /// The order of the events, unless their timestamps decrease.
    Events,
    /// The timestamps. Each invocation is directly followed by its completion.
    WholeOperations,
}

/// Detects decreasing or missing timestamps in a file.
#[derive(Clone, Debug, Default)]
pub(crate) struct TimestampCheck {
    latest: u64,
    first_decrease: Option<u64>,
    has_missing: bool,
    has_timed_calls: bool,
    /// See [`History::has_contradicted_lines`].
    has_contradiction: bool,
    /// Incomplete once a call has a timestamp.
    spans: IndexedMap<ProcessId, Span>,
}

/// The lines and the timestamps of one process.
#[derive(Clone, Copy, Debug)]
struct Span {
    first_line: u64,
    last_line: u64,
    earliest: Option<u64>,
    latest: Option<u64>,
    /// The latest timestamp of any process before the last call of this one.
    before_call: u64,
}

impl TimestampCheck {
    /// Records the timestamp and the line of the next event.
    pub(crate) fn tick(&mut self, time_ns: Option<u64>, line: u64) {
        match time_ns {
            None => self.has_missing = true,
            Some(time) if time < self.latest => {
                self.first_decrease.get_or_insert(line);
            }
            Some(time) => self.latest = time,
        }
    }

    /// Records the process of the next event. Without this, no file counts as a shared log.
    pub(crate) fn track(
        &mut self,
        process: ProcessId,
        kind: EventKind,
        time_ns: Option<u64>,
        line: u64,
    ) {
        self.has_timed_calls |= kind == EventKind::Invoke && time_ns.is_some();
        if self.has_timed_calls {
            return;
        }

        let first = Span {
            first_line: line,
            last_line: line,
            earliest: None,
            latest: None,
            before_call: 0,
        };
        let span = self.spans.entry(process).or_insert(first);
        if kind == EventKind::Invoke {
            span.before_call = self.latest;
        }
        self.has_contradiction |= time_ns.is_some_and(|time_ns| time_ns < span.before_call);
        span.last_line = line;
        span.earliest = span.earliest.into_iter().chain(time_ns).min();
        span.latest = span.latest.max(time_ns);
    }

    /// Multiplies the timestamps so far. `None` if one overflows.
    pub(crate) fn scale(&mut self, factor: u64) -> Option<()> {
        self.latest = self.latest.checked_mul(factor)?;
        self.spans.for_each_mut(|_, span| {
            let times = [span.earliest.as_mut(), span.latest.as_mut(), Some(&mut span.before_call)];
            for time_ns in times.into_iter().flatten() {
                *time_ns = time_ns.saturating_mul(factor);
            }
        });
        Some(())
    }

    pub(crate) const fn has_decrease(&self) -> bool {
        self.first_decrease.is_some()
    }

    /// Whether the events must be sorted.
    ///
    /// # Errors
    /// The line of the first decreasing timestamp, if some event has no timestamp.
    pub(crate) fn needs_sorting(&self, layout: Layout) -> Result<bool, u64> {
        match (layout, self.first_decrease) {
            (Layout::Indexed, _) | (Layout::Events, None) => Ok(false),
            (Layout::Events, _) if self.has_missing && self.is_shared_log() => Ok(false),
            (_, Some(line)) if self.has_missing => Err(line),
            _ => Ok(!self.has_missing),
        }
    }

    /// Whether only completions have timestamps, and these do not decrease across a line that
    /// separates some processes from all others.
    fn is_shared_log(&self) -> bool {
        if self.has_timed_calls || self.spans.is_empty() {
            return false;
        }
        let mut spans: Vec<Span> = self.spans.values().copied().collect();
        spans.arrange_by_key(|span| span.first_line);

        let mut last_line = 0;
        let mut latest = None;
        let mut latest_of_earlier_logs = None;
        for span in spans {
            if span.first_line > last_line {
                latest_of_earlier_logs = latest;
            }
            if span.earliest.is_some() && span.earliest < latest_of_earlier_logs {
                return false;
            }
            last_line = last_line.max(span.last_line);
            latest = latest.max(span.latest);
        }
        true
    }
}

/// Whether these timestamps are complete and never decrease, and two of them are equal.
pub(crate) fn ascend_with_ties(times: impl Iterator<Item = Option<u64>> + Clone) -> bool {
    times.clone().all(|time| time.is_some())
        && times.clone().is_sorted()
        && !times.is_sorted_by(|earlier, later| earlier < later)
}

impl History {
    /// Whether line order decides between equal timestamps, and agrees with all others. O(n).
    #[doc(hidden)]
    pub fn has_ties_in_line_order(&self) -> bool {
        let times = (0..self.table.len()).map(|index| self.table.time_ns(index));
        !self.is_sorted_by_time() && ascend_with_ties(times)
    }

    /// Whether only completions have timestamps, and an operation that follows another in the lines
    /// has an earlier one. In a file without calls, any decrease counts. For a part of a file, this
    /// describes the whole file.
    #[doc(hidden)]
    pub const fn has_contradicted_lines(&self) -> bool {
        self.has_contradicted_lines
    }

    /// Sorts the events by timestamp, so that those of different processes with equal timestamps
    /// are concurrent. Use it for logs that were merged by time. O(n log n).
    ///
    /// Returns `None` if a timestamp is missing, or if the operations of one process would overlap.
    #[must_use]
    pub fn in_order_of_times(self) -> Option<Self> {
        if self.is_sorted_by_time() {
            return Some(self);
        }
        (0..self.table.len()).try_for_each(|index| self.table.time_ns(index).map(drop))?;
        let skipped = self.skipped();
        let sorted = Self::sorted_by_time(&self.table, self.lines, skipped, Layout::Events).ok()?;
        Some(sorted.with_keying(self.keying))
    }

    /// Builds a history from the events of a file, sorting them if necessary.
    pub(crate) fn from_file(
        table: EventTable,
        lines: Lines,
        skipped: u64,
        layout: Layout,
    ) -> Result<Self, Error> {
        let events = table.len();
        let (table, lines) = with_calls(table, lines)?;

        let mut clock = TimestampCheck::default();
        let timed = if layout == Layout::Indexed { 0 } else { table.len() };
        for index in 0..timed {
            clock.tick(table.time_ns(index), index as u64);
        }

        // Few files need the processes and the lines, which cost a lookup for each event.
        if clock.needs_sorting(layout).is_err() {
            clock = TimestampCheck::default();
            for (index, (process, kind)) in table.heads().enumerate() {
                let (time_ns, line) = (table.time_ns(index), lines.get(index).unwrap_or(0));
                clock.tick(time_ns, line);
                clock.track(process, kind, time_ns, line);
            }

            // The places of inferred calls rest on the order of the completions, which is in doubt.
            clock.has_contradiction |= table.len() > events;
        }
        Self::from_part(table, lines, skipped, &clock, layout)
    }

    /// Builds a history from a subset of a file's events. `clock` must have recorded all events.
    pub(crate) fn from_part(
        table: EventTable,
        lines: Lines,
        skipped: u64,
        clock: &TimestampCheck,
        layout: Layout,
    ) -> Result<Self, Error> {
        if clock.needs_sorting(layout).map_err(|line| Error::TimeFalls { line })? {
            return Self::sorted_by_time(&table, lines, skipped, layout);
        }
        let mut history = Self::from_lines(table, lines, skipped)?;
        history.has_contradicted_lines = clock.has_contradiction;
        Ok(history)
    }

    /// Builds a history sorted by timestamp. Every event must have one.
    fn sorted_by_time(
        table: &EventTable,
        lines: Lines,
        skipped: u64,
        layout: Layout,
    ) -> Result<Self, Error> {
        let timed = table.heads().enumerate().map(|(index, (process, kind))| {
            let time_ns = table.time_ns(index);
            let is_end = kind != EventKind::Invoke;
            let partner = (layout == Layout::WholeOperations).then_some(index ^ 1);
            let spans_ticks = partner.is_some_and(|partner| table.time_ns(partner) != time_ns);
            let time_ns = time_ns.unwrap_or(0);
            TimedEvent { time_ns, process, number: index as u32, is_end, spans_ticks }
        });
        let mut timed: Vec<TimedEvent> = timed.collect();
        let positions = Positions::sort(&mut timed);
        let indices: Vec<usize> = timed.iter().map(|event| event.number as usize).collect();
        drop(timed);

        let line = |index: &usize| lines.get(*index).unwrap_or(0);
        let lines = Lines::in_any_order(indices.iter().map(line).collect());
        let mut sorted = EventTable::of(indices.iter().filter_map(|index| table.event(*index)))?;
        for (number, index) in indices.iter().enumerate() {
            sorted.mark(number, table.marks(*index));
        }

        let mut history = Self::from_lines(sorted, lines, skipped)?;
        history.sorted = Some(positions);
        Ok(history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsortable_timestamps_report_first_decrease() {
        let mut clock = TimestampCheck::default();
        for (line, time) in [(1, Some(4)), (2, Some(4)), (3, Some(2))] {
            clock.tick(time, line);
        }
        assert_eq!(clock.needs_sorting(Layout::Events), Ok(true));
        clock.tick(None, 4);
        assert_eq!(clock.needs_sorting(Layout::Events), Err(3));
    }
}
