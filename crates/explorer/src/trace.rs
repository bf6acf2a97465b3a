//! Traces: the path to a state, reconstructed as readable steps.

use core::fmt::{self, Debug, Display};
use std::collections::HashMap;

use transport::NodeId;
use transport::network::Envelope;

use crate::Explorable;
use crate::moves::{Action, Moves, Transition};
use crate::visited::Visited;
use crate::{Clients, ExploreError};

/// One step of a trace: its cause and its effects.
#[derive(Clone)]
#[non_exhaustive]
pub struct TraceStep<P: Explorable> {
    /// The input or fault that caused the step.
    pub cause: Cause<P>,
    /// Whether a [pause](crate::Explorer::with_pauses) preceded the step.
    pub is_late: bool,
    /// The results of the process's nondeterministic choices. Any further choices were 0.
    pub choices: Vec<u64>,
    /// The messages that the node sent.
    pub sent: Vec<Envelope<P::Message>>,
    /// The events that the node emitted.
    pub events: Vec<P::Event>,
    /// The state of the node after the step. `None` if a message was lost, because no node took a
    /// step.
    pub process: Option<P>,
    /// The other enabled steps, with their effects. Their own `others` are empty.
    pub others: Vec<Self>,
}

/// The input or fault that caused a step.
#[derive(Clone)]
#[non_exhaustive]
pub enum Cause<P: Explorable> {
    /// A client request arrived.
    Request {
        /// The node.
        node: NodeId,
        /// The request.
        request: P::Request,
    },
    /// A message arrived.
    Message(Envelope<P::Message>),
    /// A message arrived, and a duplicate remains in flight.
    Repeated(Envelope<P::Message>),
    /// A message was lost.
    Lost(Envelope<P::Message>),
    /// The records of a node became durable.
    Synced {
        /// The node.
        node: NodeId,
    },
    /// A node's timer fired.
    Woke {
        /// The node.
        node: NodeId,
    },
    /// A node crashed and recovered from its disk.
    Crashed {
        /// The node.
        node: NodeId,
        /// How many records it lost.
        lost: u32,
    },
}

impl<P: Explorable> TraceStep<P> {
    fn new<C: Clients<P>>(moves: &mut Moves<P, C>, state: &[u32], transition: Transition) -> Self {
        let cause = Cause::new(moves, state, transition.action);
        let (steps, outcome) = (&moves.steps, transition.outcome);
        let sent = outcome.map_or(&[][..], |outcome| steps.sent(outcome));
        let emitted = outcome.map_or(&[][..], |outcome| steps.emitted(outcome));
        Self {
            cause,
            is_late: outcome.is_some_and(|outcome| outcome.is_late),
            choices: outcome.map_or(vec![], |outcome| steps.choices(outcome).to_vec()),
            sent: sent.iter().map(|it| steps.messages[*it].clone()).collect(),
            events: emitted.iter().map(|it| steps.events[*it].1.clone()).collect(),
            process: outcome.map(|outcome| steps.locals[outcome.local].process.clone()),
            others: Vec::new(),
        }
    }

    /// Like `new`, with all other enabled steps that change the state.
    fn with_alternatives<C: Clients<P>>(
        moves: &mut Moves<P, C>,
        state: &[u32],
        transition: Transition,
        transitions: &[Transition],
    ) -> Self {
        let (mut others, mut after) = (Vec::new(), Vec::new());
        for other in transitions.iter().filter(|other| **other != transition) {
            moves.successor(state, *other, &mut after);
            if !moves.is_idle(state, &after) {
                others.push(Self::new(moves, state, *other));
            }
        }
        Self { others, ..Self::new(moves, state, transition) }
    }
}

impl<P: Explorable> Cause<P> {
    /// The node that took the step, or that a lost message was for.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        match self {
            Self::Request { node, .. }
            | Self::Synced { node }
            | Self::Woke { node }
            | Self::Crashed { node, .. } => *node,
            Self::Message(envelope) | Self::Repeated(envelope) | Self::Lost(envelope) => {
                envelope.target
            }
        }
    }

    fn new<C: Clients<P>>(moves: &mut Moves<P, C>, state: &[u32], action: Action) -> Self {
        let message = |moves: &Moves<P, C>, at: usize| {
            let message = moves.in_flight(state)[at];
            moves.steps.messages[message].clone()
        };
        match action {
            Action::Request { offer } => {
                let clients = moves.clients(state);
                let (node_index, request) = moves.steps.offers(clients)[offer];
                Self::Request {
                    node: moves.steps.setup.ids[usize::from(node_index)],
                    request: moves.steps.requests[request].clone(),
                }
            }
            Action::Deliver { at } => Self::Message(message(moves, at)),
            Action::Repeat { at } => Self::Repeated(message(moves, at)),
            Action::Lose { at } => Self::Lost(message(moves, at)),
            Action::Sync { node_index } => Self::Synced { node: moves.steps.setup.ids[node_index] },
            Action::Wake { node_index } => Self::Woke { node: moves.steps.setup.ids[node_index] },
            Action::Crash { node_index, lost } => {
                Self::Crashed { node: moves.steps.setup.ids[node_index], lost }
            }
        }
    }
}

/// The initial node states of the path to the state with index `index`.
pub(crate) fn start<P: Explorable, C: Clients<P>>(
    moves: &Moves<P, C>,
    seen: &Visited,
    mut index: usize,
) -> Vec<(NodeId, P)> {
    while seen.parent(index) != index {
        index = seen.parent(index);
    }
    let (setup, locals) = (&moves.steps.setup, &moves.steps.locals);
    let nodes = setup.ids.iter().zip(seen.state(index));
    nodes.map(|(id, local)| (*id, locals[*local].process.clone())).collect()
}

/// The shortest path to the state with index `index`, followed by `last`.
pub(crate) fn trace_to<P: Explorable, C: Clients<P>>(
    moves: &mut Moves<P, C>,
    seen: &Visited,
    mut index: usize,
    last: Option<Transition>,
) -> Result<Vec<TraceStep<P>>, ExploreError> {
    let (mut trace, mut transitions, mut after) = (Vec::new(), Vec::new(), Vec::new());
    if let Some(last) = last {
        moves.list(seen.state(index), &mut transitions)?;
        trace.push(TraceStep::with_alternatives(moves, seen.state(index), last, &transitions));
    }

    while seen.parent(index) != index {
        let parent = seen.parent(index);
        let before = seen.state(parent);
        moves.list(before, &mut transitions)?;
        for transition in &transitions {
            moves.successor(before, *transition, &mut after);
            if after == seen.state(index) {
                trace.push(TraceStep::with_alternatives(moves, before, *transition, &transitions));
                break;
            }
        }
        index = parent;
    }

    trace.reverse();
    Ok(trace)
}

/// Extends a trace from a livelocked state until a state repeats. Returns the index at which the
/// cycle starts.
pub(crate) fn extend_to_cycle<P: Explorable, C: Clients<P>>(
    moves: &mut Moves<P, C>,
    state: &[u32],
    trace: &mut Vec<TraceStep<P>>,
) -> Result<Option<usize>, ExploreError> {
    /// A longer cycle would be unreadable.
    const STEPS_MAX: usize = 1_000;
    let (mut state, mut transitions, mut after) = (state.to_vec(), Vec::new(), Vec::new());
    let mut visited = HashMap::new();
    let start = trace.len();

    while trace.len() < start + STEPS_MAX {
        if let Some(index) = visited.insert(state.clone(), trace.len()) {
            return Ok(Some(index));
        }

        moves.list(&state, &mut transitions)?;
        let next =
            transitions.iter().filter(|transition| transition.is_progress()).find(|transition| {
                moves.successor(&state, **transition, &mut after);
                !moves.is_idle(&state, &after)
            });
        let Some(next) = next else { break };
        trace.push(TraceStep::with_alternatives(moves, &state, *next, &transitions));
        std::mem::swap(&mut state, &mut after);
    }

    trace.truncate(start);
    Ok(None)
}

impl<P> Display for Cause<P>
where
    P: Explorable<Message: Debug, Request: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (envelope, verb) = match self {
            Self::Request { node, request } => {
                return write!(f, "{node} receives request {request:?}");
            }
            Self::Synced { node } => return write!(f, "{node} completes its fsync"),
            Self::Woke { node } => return write!(f, "{node} times out"),
            Self::Crashed { node, lost: 0 } => return write!(f, "{node} crashes and recovers"),
            Self::Crashed { node, lost } => {
                return write!(f, "{node} crashes, loses {lost} records and recovers");
            }
            Self::Message(envelope) => (envelope, "receives"),
            Self::Repeated(envelope) => (envelope, "receives a copy of"),
            Self::Lost(envelope) => (envelope, "never receives"),
        };
        let (source, target) = (envelope.source, envelope.target);
        write!(f, "{target} {verb} {:?} from {source}", envelope.message)
    }
}

impl<P> Display for TraceStep<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_late {
            f.write_str("much later, ")?;
        }
        write!(f, "{}", self.cause)?;
        if !self.choices.is_empty() {
            write!(f, "\n    chooses {:?}", self.choices)?;
        }
        for Envelope { target, message, .. } in &self.sent {
            write!(f, "\n    sends {target} {message:?}")?;
        }
        for event in &self.events {
            write!(f, "\n    emits {event:?}")?;
        }
        Ok(())
    }
}

impl<P> Debug for Cause<P>
where
    P: Explorable<Message: Debug, Request: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}

impl<P> Debug for TraceStep<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
