//! Trace events of a run, for the timeline or a listener.

use transport::{Input, NodeId, Process, Token};

use crate::network::Route;
use crate::{Fault, Simulated, TimelineEntry, TimelineKind};

/// A trace event.
pub(crate) enum TraceEvent<'a, P: Process> {
    /// A node receives an input.
    Received { node: u32, input: &'a Input<P> },
    /// The node has handled the input. Its effects are not executed yet.
    Stepped { node: u32, process: &'a P },
    /// A message is sent. It has no route if the receiver does not exist.
    Sent { from: u32, to: NodeId, message: &'a P::Message, route: Option<Route> },
    /// A message is dropped when it would arrive.
    Dropped { from: u32, to: u32, message: &'a P::Message, reason: Loss },
    /// A node emits an event to its local client.
    Emitted { node: u32, event: &'a P::Event },
    /// A node appends a record to its log. A checkpoint has a `keep_from`.
    Persisted { node: u32, token: Token, record: &'a P::Record, keep_from: Option<Token> },
    /// An fsync completes. The effects that waited for it are not released yet.
    Synced { node: u32, durable_to: Token },
    /// A crash has lost the records after `durable_to`.
    Crashed { node: u32, durable_to: Token },
    /// A node crashes, pauses or resumes.
    ConditionChanged { node: u32, to: Condition, text: &'a str },
    /// The set of blocked links changes to `cut`.
    Links { cut: Vec<(usize, usize)>, text: &'a str },
    /// Any other entry of the timeline.
    Note { text: &'a str },
    /// The faults heal, and all messages in flight are rescheduled to arrive by this time.
    Expedited { latest_ns: u64 },
    /// The messages in flight on these links are rescheduled to arrive no sooner than this time.
    Delayed { links: &'a [(usize, usize)], until_ns: u64 },
}

/// The reason why a message is dropped on arrival.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Loss {
    Fault(Fault),
    /// Too many effects of the receiver wait for its disk.
    Backpressure,
    Down,
    /// The receiver was paused, and crashed before it handled the message.
    Crash,
}

/// Whether a node is running, paused or crashed.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Condition {
    Up,
    Paused,
    Down,
}

/// Receives every trace event of a run.
pub(crate) trait Listener<P: Process> {
    fn on_trace(&mut self, at_ns: u64, traced: TraceEvent<'_, P>);
}

impl<P: Simulated> TraceEvent<'_, P> {
    /// The timeline entries for this event. Unless `has_every_step` is set, only requests and
    /// responses have entries.
    pub(crate) fn entries(&self, at_ns: u64, has_every_step: bool) -> [Option<TimelineEntry>; 2] {
        use TimelineKind::{Event, Other, Request};

        let entry = |kind, node: &u32, text| {
            Some(TimelineEntry { at_ns, text, kind, node: Some(NodeId(*node)) })
        };
        match self {
            Self::Emitted { node, event } => {
                [entry(Event, node, format!("n{node} emits {event:?}")), None]
            }
            Self::Received { node, input: Input::Request(request) } if !has_every_step => {
                [entry(Request, node, format!("n{node} receives request {request:?}")), None]
            }
            _ if !has_every_step => [None, None],
            Self::Received { node, input } => {
                let kind = if matches!(input, Input::Request(_)) { Request } else { Other };
                [entry(kind, node, format!("n{node} takes {input:?}")), None]
            }
            Self::Sent { from, to, message, route } => {
                let dropped = match route {
                    Some(Route::Lost(fault)) => {
                        entry(Other, from, format!("that message meets {fault}"))
                    }
                    _ => None,
                };
                [entry(Other, from, format!("n{from} sends to {to}: {message:?}")), dropped]
            }
            _ => [None, None],
        }
    }
}
