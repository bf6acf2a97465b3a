//! Trace events of a run, for the timeline or a listener.

use transport::{Input, NodeId, Process};

use crate::network::Route;
use crate::{Fault, Simulated};

/// A trace event.
pub(crate) enum TraceEvent<'a, P: Process> {
    /// A node receives an input.
    Takes { node: u32, input: &'a Input<P> },
    /// The node has handled the input. Its effects are not executed yet.
    Stepped { node: u32, process: &'a P },
    /// A message is sent. It has no route if the receiver does not exist.
    Sends { from: u32, to: NodeId, message: &'a P::Message, route: Option<Route> },
    /// A message is dropped when it would arrive.
    Loses { from: u32, to: u32, message: &'a P::Message, why: Loss },
    /// A node emits an event to its local client.
    Tells { node: u32, event: &'a P::Event },
    /// A node crashes, pauses or resumes.
    Changes { node: u32, to: Condition, text: &'a str },
    /// The set of blocked links changes to `cut`.
    Links { cut: Vec<(usize, usize)>, text: &'a str },
    /// Any other entry of the timeline.
    Notes { text: &'a str },
    /// All messages in flight are rescheduled to arrive by this time.
    Hurries { latest_ns: u64 },
}

/// Why a message is lost where it would arrive.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Loss {
    Fault(Fault),
    /// Too many effects of the receiver wait for its disk.
    NoRoom,
    Down,
    /// The receiver was paused, and crashes before it takes the message.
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
    /// The timeline entries for this event: of every step, or else only of requests and responses.
    pub(crate) fn lines(&self, has_every_step: bool) -> [Option<String>; 2] {
        match self {
            Self::Tells { node, event } => {
                [Some(format!("n{node} tells its client: {event:?}")), None]
            }
            Self::Takes { node, input: Input::Request(request) } if !has_every_step => {
                [Some(format!("n{node} is asked {request:?}")), None]
            }
            _ if !has_every_step => [None, None],
            Self::Takes { node, input } => [Some(format!("n{node} takes {input:?}")), None],
            Self::Sends { from, to, message, route } => {
                let met = match route {
                    Some(Route::Lost(fault)) => Some(format!("that message meets {fault}")),
                    _ => None,
                };
                [Some(format!("n{from} sends to {to}: {message:?}")), met]
            }
            _ => [None, None],
        }
    }
}
