//! Detection of a node that keeps taking steps while virtual time does not advance.
//!
//! A step takes no time, so an expired deadline that is never cleared prevents all later events.
//! So does an endless chain of messages from a node to itself. Long finite work looks the same
//! until it ends, which is why the limits are high.

use crate::state::Event;

/// Steps are attributed to nodes only after this many events at one instant, which is rare.
const EVENTS_UNCOUNTED: u64 = 64;

/// The number of steps of one node at one instant at which a campaign fails.
const STEPS_MAX: u64 = 4_000_000;

/// A node that sends in each step could exhaust the memory before that. So the limit is lower once
/// this many events are queued.
const QUEUED_MAX: usize = 2_000_000;
const FLOODING_STEPS_MAX: u64 = 10_000;

#[derive(Debug, Default)]
pub(crate) struct SpinDetector {
    /// The number of events since time last advanced.
    events: u64,
    /// The steps of each node at this instant. Stale while `events` is below `EVENTS_UNCOUNTED`.
    nodes: Vec<Steps>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Steps {
    wakes: u64,
    messages: u64,
}

impl Steps {
    const fn total(self) -> u64 {
        self.wakes + self.messages
    }
}

impl SpinDetector {
    /// Counts an event. Returns `true` if it must also be passed to [`Self::attribute`].
    #[inline]
    pub(crate) const fn count(&mut self, is_same_instant: bool) -> bool {
        self.events = if is_same_instant { self.events + 1 } else { 0 };
        self.events >= EVENTS_UNCOUNTED
    }

    /// Counts an event for its node. Returns `true` if that node has reached the limit.
    #[cold]
    pub(crate) fn attribute<M, Q>(&mut self, event: &Event<M, Q>, queued: usize) -> bool {
        if self.events == EVENTS_UNCOUNTED {
            self.nodes.clear();
        }
        let (Event::Wake { node } | Event::Deliver { to: node, .. }) = event else {
            return false;
        };

        let node = *node as usize;
        if self.nodes.len() <= node {
            self.nodes.resize(node + 1, Steps::default());
        }
        let steps = &mut self.nodes[node];
        match event {
            Event::Wake { .. } => steps.wakes += 1,
            _ => steps.messages += 1,
        }
        steps.total() >= if queued < QUEUED_MAX { STEPS_MAX } else { FLOODING_STEPS_MAX }
    }

    /// Describes the busiest node, if time has not advanced for many steps.
    pub(crate) fn diagnosis(&self) -> Option<String> {
        let (node, steps) = self.nodes.iter().enumerate().max_by_key(|(_, steps)| steps.total())?;
        if self.events.min(steps.total()) < EVENTS_UNCOUNTED {
            return None;
        }

        let cause = if steps.wakes >= EVENTS_UNCOUNTED {
            "its timer keeps firing, so `Input::Wake` must clear or advance its deadline"
        } else {
            "it keeps receiving messages without a delay, such as its own"
        };
        Some(format!("n{node} took over {} steps at one instant: {cause}", steps.total()))
    }
}
