//! Annotations of a finished run: chapters, a consistent cut, and the event that is shown first.
//!
//! An annotation refers to an event that [`SpaceTime::find`] selected by a condition, so it stays
//! correct when the run changes. Annotations outside the window of the diagram are not shown.

use alloc::{string::String, vec::Vec};

use super::{EventKind, Moment, Node, NodeState, SpaceTime, Window, apply_event};

/// An event of a run, with the state of all nodes after it.
#[derive(Clone, Copy, Debug)]
pub struct Event<'a> {
    moment: &'a Moment,
    nodes: &'a [Node],
}

impl<'a> Event<'a> {
    /// Returns the time of the event.
    #[must_use]
    pub const fn at_ns(&self) -> u64 {
        self.moment.at_ns
    }

    /// Returns the text of the event, without the names of its nodes.
    #[must_use]
    pub fn text(&self) -> &'a str {
        &self.moment.text
    }

    /// Returns the node at which the event happens. For a message, this is the receiver.
    #[must_use]
    pub const fn node(&self) -> Option<usize> {
        self.moment.kind.node()
    }

    /// Returns the sender, if the event is the delivery of a message.
    #[must_use]
    pub const fn sender(&self) -> Option<usize> {
        match self.moment.kind {
            EventKind::Received { link, .. } => Some(link.0),
            _ => None,
        }
    }

    /// Returns the ID of the request, if the event was [emitted](SpaceTime::emitted) with one.
    #[must_use]
    pub const fn responds_to(&self) -> Option<u64> {
        match self.moment.kind {
            EventKind::Response { request, .. } => request,
            _ => None,
        }
    }

    /// Returns the state of the event's [node](Self::node).
    #[must_use]
    pub fn state(&self) -> Option<&'a NodeState> {
        self.nodes.get(self.node()?).map(|node| &node.state)
    }

    /// Returns the [rank](NodeState::rank) of the node's role, if the event is a change of its role
    /// or its round.
    #[must_use]
    pub fn new_rank(&self) -> Option<u8> {
        let state = self.state()?;
        matches!(self.moment.kind, EventKind::Role { .. }).then_some(state.rank)
    }

    /// Returns the states of all nodes.
    pub fn states(&self) -> impl Iterator<Item = &'a NodeState> + use<'a> {
        self.nodes.iter().map(|node| &node.state)
    }
}

/// A reference to an event, from [`SpaceTime::find`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EventId {
    /// The number of earlier events in the run.
    index: u64,
    node: Option<usize>,
}

impl EventId {
    /// Returns the [node](Event::node) of the event.
    #[must_use]
    pub const fn node(self) -> Option<usize> {
        self.node
    }
}

/// The annotations of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Guide {
    /// Ordered by event.
    chapters: Vec<Chapter>,
    pub(super) opens_at: Option<EventId>,
    pub(super) cut: Vec<EventId>,
    pub(super) hidden_kinds: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Chapter {
    event: EventId,
    pub(super) title: String,
    pub(super) text: String,
}

impl Guide {
    pub(super) fn hides(&self, moment: &Moment) -> bool {
        use EventKind::{InFlight, Lost, Received};

        let kind = moment.text.split(' ').next().unwrap_or_default();
        matches!(moment.kind, Received { .. } | Lost { .. } | InFlight { .. })
            && self.hidden_kinds.iter().any(|hidden| hidden == kind)
    }

    /// The chapters within the window, each with the position of its event there.
    pub(super) fn chapters(&self, window: &Window<'_>) -> Vec<(usize, &Chapter)> {
        self.chapters.iter().filter_map(|it| Some((window.position(it.event)?, it))).collect()
    }
}

impl Window<'_> {
    pub(super) fn position(&self, event: EventId) -> Option<usize> {
        let position = usize::try_from(event.index.checked_sub(self.before)?).ok()?;
        (position < self.moments.len()).then_some(position)
    }
}

impl SpaceTime {
    /// Returns the first event in the window that meets the condition and, if `after` is given,
    /// is later than that event. O(events).
    ///
    /// ```
    /// use diagram::space_time::SpaceTime;
    ///
    /// let mut run = SpaceTime::new("a request", ["n0"]);
    /// run.requested(1_000, 0, "get x");
    /// run.told(2_000, 0, "answers 7");
    /// let response = run.find(None, &|event| event.text().starts_with("answers")).unwrap();
    /// assert_eq!(run.find(Some(response), &|_| true), None);
    /// run.chapter(response, "The response", "n0 reads x from its own copy.");
    /// assert!(run.text().contains("Chapter 1: The response\n"));
    /// ```
    #[must_use]
    pub fn find(
        &self,
        after: Option<EventId>,
        condition: &dyn Fn(&Event<'_>) -> bool,
    ) -> Option<EventId> {
        let Window { start: mut nodes, moments, before, .. } = self.window();
        (before..).zip(moments).find_map(|(index, moment)| {
            apply_event(&mut nodes, moment);
            let is_later = after.is_none_or(|after| index > after.index);
            // A step without text is not drawn, so nothing can point to it.
            let is_found =
                is_later && !moment.text.is_empty() && condition(&Event { moment, nodes: &nodes });
            is_found.then(|| EventId { index, node: moment.kind.node() })
        })
    }

    /// Adds a chapter that opens at an event. The HTML report steps through the chapters with
    /// *Previous* and *Next*, and [`text`](Self::text) prints each before its event.
    pub fn chapter(&mut self, event: EventId, title: impl Into<String>, text: impl Into<String>) {
        let chapters = &mut self.guide.chapters;
        let position = chapters.partition_point(|other| other.event.index <= event.index);
        chapters.insert(position, Chapter { event, title: title.into(), text: text.into() });
    }

    /// Opens the HTML report at this event. By default it opens at the first chapter, or else at
    /// the first event, or at the last one if the run has a violation.
    pub const fn open_at(&mut self, event: EventId) {
        self.guide.opens_at = Some(event);
    }

    /// Draws a cut through one event of each node, and highlights the messages that cross it.
    pub fn cut(&mut self, events: Vec<EventId>) {
        self.guide.cut = events;
    }

    /// Hides the messages whose text begins with this word, until the reader selects them.
    pub fn hide_messages(&mut self, kind: impl Into<String>) {
        self.guide.hidden_kinds.push(kind.into());
    }
}
