//! Ordering by timestamp, for files that concatenate the logs of several recorders.
//!
//! If events have an index, or timestamps never decrease, file order is real-time order. Otherwise
//! the file is a concatenation of logs, and the events are sorted by timestamp. At equal
//! timestamps, invocations precede completions, so those operations are concurrent. If an event has
//! no timestamp, the file is rejected.

use alloc::vec::Vec;

use super::{
    EventKind, History, Lines,
    calls::with_calls,
    positions::{Positions, Timed},
    table::EventTable,
};
use crate::Error;
use crate::order::Arrange;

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
    pub(crate) const fn has_fallen(self) -> Result<bool, u64> {
        match self.fall {
            Some(line) if self.is_absent => Err(line),
            fall => Ok(fall.is_some()),
        }
    }
}

impl History {
    /// The history of the events of a file. `is_indexed` says that they have indices, which give their order.
    pub(crate) fn from_file(
        table: EventTable,
        lines: Lines,
        skipped: u64,
        is_indexed: bool,
    ) -> Result<Self, Error> {
        let (table, lines) = with_calls(table, lines)?;
        let mut clock = Clock::default();
        let timed = if is_indexed { 0 } else { table.len() };
        for place in 0..timed {
            clock.tick(table.time_ns(place), place as u64);
        }
        let line = |place: u64| lines.get(place as usize).unwrap_or(0);
        let has_fallen = clock.has_fallen();
        if !has_fallen.map_err(|place| Error::TimeFalls { line: line(place) })? {
            return Self::from_lines(table, lines, skipped);
        }
        Self::sorted_by_time(&table, lines, skipped)
    }

    /// The history of some events of a file. The clock has seen all of them.
    pub(crate) fn from_part(
        table: EventTable,
        lines: Lines,
        skipped: u64,
        clock: Clock,
    ) -> Result<Self, Error> {
        let has_fallen = clock.has_fallen();
        if has_fallen.map_err(|line| Error::TimeFalls { line })? {
            Self::sorted_by_time(&table, lines, skipped)
        } else {
            Self::from_lines(table, lines, skipped)
        }
    }

    /// The history of these events, each of which has a time.
    pub(super) fn sorted_by_time(
        table: &EventTable,
        lines: Lines,
        skipped: u64,
    ) -> Result<Self, Error> {
        let mut places: Vec<usize> = (0..table.len()).collect();
        places.arrange_by_key(|place| table.time_ns(*place));
        let line = |place: &usize| lines.get(*place).unwrap_or(0);
        let lines = Lines::in_any_order(places.iter().map(line).collect());
        let timed = (0..).zip(&places).map(|(number, place)| {
            let is_end = table.kind(*place) != Some(EventKind::Invoke);
            (table.time_ns(*place).unwrap_or(0), is_end, number)
        });
        let positions = Positions::new(&timed.collect::<Vec<Timed>>());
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
        assert_eq!(clock.has_fallen(), Ok(true));
        clock.tick(None, 4);
        assert_eq!(clock.has_fallen(), Err(3));
    }
}
