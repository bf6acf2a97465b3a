//! Fault intervals of a history: pairs the events of the nemesis (Jepsen's fault injector), and
//! places them on the time axis.
//!
//! History formats do not record which event ends a fault, so events are paired by Jepsen's naming
//! conventions (see [`ends_fault`]). Jepsen records each action twice, as its invocation and
//! completion, so a repeated function extends the current interval. The exception is a repeat with
//! a different target that a later event also names: it starts a new interval. An event that fits
//! no convention becomes an interval of zero length.

use alloc::{format, string::String, vec::Vec};

use crate::history::FaultEvent;

/// The number of events that the description of an interval lists.
const EVENTS_MAX: usize = 6;

/// How many later events are searched for the end of a fault with the same target.
const LOOKAHEAD: usize = 64;

/// A fault, from its first event to its last.
#[derive(Debug)]
pub(super) struct Interval<'a> {
    first: &'a FaultEvent,
    later: Vec<&'a FaultEvent>,
    /// Whether the fault lasts to the end of the history.
    is_open: bool,
}

/// Whether a fault with this function lasts until another event ends it.
fn begins_fault(function: &str) -> bool {
    function.starts_with("start-")
        || matches!(function, "start" | "kill" | "crash" | "pause" | "partition" | "isolate")
}

/// Whether `event` ends the fault that began with `first`.
fn ends_fault(first: &FaultEvent, event: &FaultEvent) -> bool {
    match (first.function.as_str(), event.function.as_str()) {
        ("start", "stop")
        | ("kill" | "crash", "start" | "restart")
        | ("pause", "resume")
        | ("partition" | "isolate", "heal") => true,
        // `stop` usually ends a fault. With the same target, such as a node, it stops that target.
        ("stop", "start") => !first.value.is_empty() && first.value == event.value,
        (begin, end) => {
            begin.strip_prefix("start-").is_some_and(|name| end.strip_prefix("stop-") == Some(name))
        }
    }
}

/// Whether `event` ends the fault that began with `first`, and both name the same target.
fn ends_by_name(first: &FaultEvent, event: &FaultEvent) -> bool {
    ends_fault(first, event) && !first.value.is_empty() && first.value == event.value
}

/// Groups the events into intervals, ordered by their first events.
pub(super) fn intervals(events: &[FaultEvent]) -> Vec<Interval<'_>> {
    let mut intervals: Vec<Interval<'_>> = Vec::new();
    // The indices of the intervals that can still be ended, and of the previous event's interval.
    let (mut unended, mut previous) = (Vec::<usize>::new(), None);
    for (position, event) in events.iter().enumerate() {
        let first = |index: &usize| intervals.get(*index).map(|interval| interval.first);
        let find = |ends_fault: fn(&FaultEvent, &FaultEvent) -> bool| {
            unended.iter().rposition(|it| first(it).is_some_and(|first| ends_fault(first, event)))
        };
        let ended = find(ends_by_name).or_else(|| find(ends_fault));

        let mut later = events.iter().skip(position + 1).take(LOOKAHEAD);
        let has_own_end = later.any(|later| ends_by_name(event, later));
        let repeats = |index: &usize| {
            intervals.get(*index).is_some_and(|it| {
                let last = it.last();
                // Instantaneous events with different values are separate faults.
                let is_same = last.value.is_empty() || last.value == event.value;
                let is_completion = begins_fault(&it.first.function) && !has_own_end;
                last.function == event.function && (is_same || is_completion)
            })
        };

        let joined = ended.map(|position| unended.remove(position)).or(previous.filter(repeats));
        previous = joined.or(Some(intervals.len()));
        if let Some(interval) = joined.and_then(|index| intervals.get_mut(index)) {
            interval.later.push(event);
            interval.is_open &= ended.is_none();
            continue;
        }

        let is_open = begins_fault(&event.function);
        if is_open || event.function == "stop" {
            unended.push(intervals.len());
        }
        intervals.push(Interval { first: event, later: Vec::new(), is_open });
    }
    intervals
}

impl Interval<'_> {
    fn last(&self) -> &FaultEvent {
        self.later.last().unwrap_or(&self.first)
    }

    fn events(&self) -> impl Iterator<Item = &FaultEvent> {
        [self.first].into_iter().chain(self.later.iter().copied())
    }

    /// The function and the first value of the event that begins the fault.
    pub(super) fn label(&self) -> String {
        let beginning = self.events().take_while(|it| it.function == self.first.function);
        let value = beginning.map(|it| it.value.as_str()).find(|value| !value.is_empty());
        let function = &self.first.function;
        let name = function.strip_prefix("start-").unwrap_or(function);
        format!("{name} {}", value.unwrap_or_default()).trim_end().into()
    }

    /// The events with their lines.
    pub(super) fn description(&self) -> String {
        let event = |it: &FaultEvent| {
            format!("line {}: {} {}", it.line, it.function, it.value).trim_end().into()
        };
        let mut parts: Vec<String> = self.events().take(EVENTS_MAX).map(event).collect();
        parts.extend((self.later.len() >= EVENTS_MAX).then(|| "…".into()));
        parts.extend(self.is_open.then(|| "never ended".into()));
        parts.join("; ")
    }

    /// The ends of the interval on this axis. `None` if it lies outside the operations.
    pub(super) fn place(&self, axis: &Axis) -> Option<[AxisPoint; 2]> {
        let from = axis.place(self.first);
        let to = if self.is_open { axis.end } else { axis.place(self.last()) };
        (to.events > 0 && from.events < axis.end.events).then_some([from, to])
    }
}

/// A point on the time axis, between two client events.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct AxisPoint {
    /// The number of events before it.
    pub(super) events: usize,
    pub(super) time_ns: u64,
}

/// Maps the time of a fault event, or else its line, to a point on the timeline.
#[derive(Debug, Default)]
pub(super) struct Axis {
    /// For each time and for each line, ascending: the point after all events up to it.
    by_time: Vec<(u64, AxisPoint)>,
    by_line: Vec<(u64, AxisPoint)>,
    end: AxisPoint,
}

impl Axis {
    /// Builds the axis from the rank, the line and the time of each event.
    pub(super) fn new(events: impl Iterator<Item = (usize, Option<u64>, Option<u64>)>) -> Self {
        let mut axis = Self::default();
        for (rank, line, time_ns) in events {
            let point = AxisPoint { events: rank + 1, time_ns: time_ns.unwrap_or(0) };
            axis.by_time.extend(time_ns.map(|time_ns| (time_ns, point)));
            axis.by_line.extend(line.map(|line| (line, point)));
            axis.end = axis.end.max(point);
        }

        for list in [&mut axis.by_time, &mut axis.by_line] {
            list.sort_unstable();
            let mut latest = AxisPoint::default();
            for (_, point) in list {
                latest = latest.max(*point);
                *point = latest;
            }
        }
        axis
    }

    fn place(&self, event: &FaultEvent) -> AxisPoint {
        let time_ns = event.time_ns.filter(|_| !self.by_time.is_empty());
        let (list, key) = time_ns.map_or((&self.by_line, event.line), |time| (&self.by_time, time));
        let before = list.partition_point(|(other, _)| *other <= key).checked_sub(1);
        let point =
            before.and_then(|index| list.get(index)).map_or_else(AxisPoint::default, |it| it.1);
        AxisPoint { time_ns: time_ns.unwrap_or(point.time_ns), ..point }
    }
}
