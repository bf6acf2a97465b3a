//! Ordering by timestamp, for whole operations and for the concatenated logs of several recorders.
//!
//! Whole operations are always sorted, because their lines cannot show which were concurrent. For
//! separate events, file order is real-time order if they have an index, or if timestamps never
//! decrease. Otherwise they are sorted too, and the file is rejected if one has no timestamp.
//! [`positions`](super::positions) has the rule for equal timestamps.

use alloc::vec::Vec;

use super::{
    EventKind, History, Lines,
    calls::with_calls,
    positions::{Positions, Timed},
    table::EventTable,
};
use crate::Error;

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

/// The first event whose time is below that of an earlier one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clock {
    latest: u64,
    fall: Option<u64>,
    is_absent: bool,
}

impl Clock {
    /// Takes the time of the next event of the file, and its line.
    pub(crate) fn tick(&mut self, time_ns: Option<u64>, line: u64) {
        match time_ns {
            None => self.is_absent = true,
            Some(time) if time < self.latest => {
                self.fall.get_or_insert(line);
            }
            Some(time) => self.latest = time,
        }
    }

    /// Whether the events must be sorted.
    ///
    /// # Errors
    /// The line at which the time falls, if some event has none.
    pub(crate) const fn needs_sorting(self, layout: Layout) -> Result<bool, u64> {
        match (layout, self.fall) {
            (Layout::Indexed, _) | (Layout::Events, None) => Ok(false),
            (_, Some(line)) if self.is_absent => Err(line),
            _ => Ok(!self.is_absent),
        }
    }
}

impl History {
    /// The history of the events of a file.
    pub(crate) fn from_file(
        table: EventTable,
        lines: Lines,
        skipped: u64,
        layout: Layout,
    ) -> Result<Self, Error> {
        let (table, lines) = with_calls(table, lines)?;
        let mut clock = Clock::default();
        let timed = if layout == Layout::Indexed { 0 } else { table.len() };
        for place in 0..timed {
            clock.tick(table.time_ns(place), place as u64);
        }
        let line = |place: u64| lines.get(place as usize).unwrap_or(0);
        if !clock.needs_sorting(layout).map_err(|place| Error::TimeFalls { line: line(place) })? {
            return Self::from_lines(table, lines, skipped);
        }
        Self::sorted_by_time(&table, lines, skipped, layout)
    }

    /// The history of some events of a file. The clock has seen all of them.
    pub(crate) fn from_part(
        table: EventTable,
        lines: Lines,
        skipped: u64,
        clock: Clock,
        layout: Layout,
    ) -> Result<Self, Error> {
        if clock.needs_sorting(layout).map_err(|line| Error::TimeFalls { line })? {
            Self::sorted_by_time(&table, lines, skipped, layout)
        } else {
            Self::from_lines(table, lines, skipped)
        }
    }

    /// The history of these events, each of which has a time.
    pub(super) fn sorted_by_time(
        table: &EventTable,
        lines: Lines,
        skipped: u64,
        layout: Layout,
    ) -> Result<Self, Error> {
        let timed = table.heads().enumerate().map(|(place, (process, kind))| {
            let time_ns = table.time_ns(place);
            let is_end = kind != EventKind::Invoke;
            let partner = (layout == Layout::WholeOperations).then_some(place ^ 1);
            let spans_ticks = partner.is_some_and(|partner| table.time_ns(partner) != time_ns);
            let time_ns = time_ns.unwrap_or(0);
            Timed { time_ns, process, number: place as u32, is_end, spans_ticks }
        });
        let mut timed: Vec<Timed> = timed.collect();
        let positions = Positions::sort(&mut timed, layout);
        let places: Vec<usize> = timed.iter().map(|event| event.number as usize).collect();
        drop(timed);

        let line = |place: &usize| lines.get(*place).unwrap_or(0);
        let lines = Lines::in_any_order(places.iter().map(line).collect());
        let mut sorted = EventTable::of(places.iter().filter_map(|place| table.event(*place)))?;
        for (number, place) in places.iter().enumerate() {
            sorted.mark(number, table.marks(*place));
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
    fn a_fall_without_all_times_names_its_line() {
        let mut clock = Clock::default();
        for (line, time) in [(1, Some(4)), (2, Some(4)), (3, Some(2))] {
            clock.tick(time, line);
        }
        assert_eq!(clock.needs_sorting(Layout::Events), Ok(true));
        clock.tick(None, 4);
        assert_eq!(clock.needs_sorting(Layout::Events), Err(3));
    }
}
