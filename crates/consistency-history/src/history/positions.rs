//! Mapping between events and their positions after sorting by timestamp.

use alloc::{vec, vec::Vec};

/// One event: its time, whether it completes an operation, and its number in the file.
pub(crate) type Timed = (u64, bool, u32);

/// The positions of events that were sorted by time.
#[derive(Clone, Debug)]
pub(crate) struct Positions {
    of_event: Vec<u64>,
    /// The event at each position.
    events: Vec<u32>,
}

impl Positions {
    /// O(n log n).
    pub(crate) fn new(events: &[Timed]) -> Self {
        let mut sorted = events.to_vec();
        sorted.sort_unstable();
        let mut of_event = vec![0; events.len()];
        for (position, (_, _, number)) in (0..).zip(&sorted) {
            if let Some(place) = of_event.get_mut(*number as usize) {
                *place = position;
            }
        }
        let events = sorted.into_iter().map(|(_, _, number)| number);
        Self { of_event, events: events.collect() }
    }

    pub(crate) fn position(&self, event: usize) -> u64 {
        self.of_event.get(event).copied().unwrap_or(u64::MAX)
    }

    pub(crate) fn event(&self, position: u64) -> Option<usize> {
        let event = self.events.get(usize::try_from(position).ok()?);
        event.map(|event| *event as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_that_touch_in_one_tick_are_concurrent() {
        // A process ends one operation and calls the next within the tick 5.
        let events = [(5, true, 0), (5, false, 1), (7, true, 2), (1, false, 3)];
        assert_eq!(Positions::new(&events).of_event, [2, 1, 3, 0]);
    }
}
