//! Timeline: a bounded, human-readable log of a run's faults.

use core::fmt;
use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use transport::{NodeId, Time};

/// One line of a [`Timeline`].
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct TimelineEntry {
    /// The virtual time of the event.
    pub at_ns: u64,
    /// The description of the event.
    pub text: String,
    /// What happened.
    #[serde(default)]
    pub kind: TimelineKind,
    /// The node whose step the entry describes. Faults and notes have none.
    #[serde(default)]
    pub node: Option<NodeId>,
}

/// What a [`TimelineEntry`] describes.
///
/// ```
/// use simulator::{Timeline, TimelineKind};
/// let mut timeline = Timeline::new(4);
/// timeline.push(0, "the operator adds n3".to_owned());
/// assert!(timeline.entries().all(|entry| entry.kind == TimelineKind::Other));
/// ```
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Hash, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum TimelineKind {
    /// A fault, a note, a message, or an input other than a request.
    #[default]
    Other,
    /// A node receives a client's request.
    Request,
    /// A node emits an event to its client.
    Event,
}

impl fmt::Display for TimelineEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", Time::from_nanos(self.at_ns), self.text)
    }
}

/// The first and last fault events of a run. With
/// [`Settings::is_traced`](crate::Settings::is_traced), it also has every input and effect. Entries
/// that do not fit are counted.
///
/// ```
/// use simulator::Timeline;
/// let mut timeline = Timeline::new(4);
/// for at_ns in 0..10 {
///     timeline.push(at_ns, format!("event {at_ns}"));
/// }
/// assert_eq!((timeline.entries().count(), timeline.omitted), (4, 6));
/// assert!(timeline.to_string().contains("(6 more)"));
/// ```
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Timeline {
    /// The first entries.
    pub first: Vec<TimelineEntry>,
    /// The number of omitted entries between `first` and `last`.
    pub omitted: u64,
    /// The last entries.
    pub last: VecDeque<TimelineEntry>,
    entries_max: usize,
}

impl Timeline {
    /// Creates a timeline that keeps `entries_max` entries, half from the start and half from the
    /// end.
    #[must_use]
    pub fn new(entries_max: usize) -> Self {
        Self { entries_max, ..Self::default() }
    }

    /// Adds an entry of the kind [`TimelineKind::Other`], without a node.
    pub fn push(&mut self, at_ns: u64, text: String) {
        self.push_entry(TimelineEntry { at_ns, text, kind: TimelineKind::Other, node: None });
    }

    pub(crate) fn push_entry(&mut self, entry: TimelineEntry) {
        if self.first.len() < self.entries_max / 2 {
            self.first.push(entry);
            return;
        }
        self.last.push_back(entry);
        if self.last.len() > self.entries_max.div_ceil(2) {
            self.last.pop_front();
            self.omitted += 1;
        }
    }

    /// Iterates over the retained entries in order.
    pub fn entries(&self) -> impl Iterator<Item = &TimelineEntry> {
        self.first.iter().chain(&self.last)
    }
}

impl fmt::Display for Timeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for entry in &self.first {
            writeln!(f, "{entry}")?;
        }
        if self.omitted > 0 {
            writeln!(f, "({} more)", self.omitted)?;
        }
        self.last.iter().try_for_each(|entry| writeln!(f, "{entry}"))
    }
}

/// Produces the text of an entry.
pub(crate) trait Text: FnOnce() -> String + Send + Sync + 'static {}

impl<F: FnOnce() -> String + Send + Sync + 'static> Text for F {}

/// The newest entries of a timeline, not yet formatted. A campaign discards those of passing runs.
#[derive(Default)]
pub(crate) struct Deferred(Vec<(u64, Box<dyn Text>)>);

impl Deferred {
    const ENTRIES_MAX: usize = 1_024;

    pub(crate) fn push(&mut self, at_ns: u64, text: impl Text, timeline: &mut Timeline) {
        self.0.push((at_ns, Box::new(text)));
        if self.0.len() == Self::ENTRIES_MAX {
            self.flush(timeline);
        }
    }

    pub(crate) fn flush(&mut self, timeline: &mut Timeline) {
        self.0.drain(..).for_each(|(at_ns, text)| timeline.push(at_ns, text()));
    }
}

/// A duration with its unit, such as `1.5ms`.
pub(crate) fn duration(ns: u64) -> String {
    format!("{:.1?}", std::time::Duration::from_nanos(ns))
}

/// A count with its noun, such as `1 record`.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
