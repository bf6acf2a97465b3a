//! Traces: the path to a state, reconstructed as readable steps.

use core::fmt::{self, Debug, Display};
use std::collections::HashMap;

use transport::{Envelope, NodeId};

use crate::Explorable;
use crate::moves::{Move, Moves, Turn};
use crate::visited::Visited;
use crate::{Clients, ExploreError};

/// One step of a trace: its cause and its effects.
#[derive(Clone)]
#[non_exhaustive]
pub struct Happening<P: Explorable> {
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

impl<P: Explorable> Happening<P> {
    fn new<C: Clients<P>>(moves: &mut Moves<P, C>, state: &[u32], turn: Turn) -> Self {
        let cause = Cause::new(moves, state, turn.next);
        let (steps, outcome) = (&moves.steps, turn.outcome);
        let sent = outcome.map_or(&[][..], |outcome| steps.sent(outcome));
        let heard = outcome.map_or(&[][..], |outcome| steps.heard(outcome));
        Self {
            cause,
            is_late: outcome.is_some_and(|outcome| outcome.is_late),
            choices: outcome.map_or(vec![], |outcome| steps.choices(outcome).to_vec()),
            sent: sent.iter().map(|it| steps.messages[*it].clone()).collect(),
            events: heard.iter().map(|it| steps.events[*it].1.clone()).collect(),
            process: outcome.map(|outcome| steps.locals[outcome.local].process.clone()),
            others: Vec::new(),
        }
    }

    /// Like `new`, with all other enabled steps that change the state.
    fn among<C: Clients<P>>(
        moves: &mut Moves<P, C>,
        state: &[u32],
        turn: Turn,
        turns: &[Turn],
    ) -> Self {
        let (mut others, mut after) = (Vec::new(), Vec::new());
        for other in turns.iter().filter(|other| **other != turn) {
            moves.make(state, *other, &mut after);
            if !moves.is_idle(state, &after) {
                others.push(Self::new(moves, state, *other));
            }
        }
        Self { others, ..Self::new(moves, state, turn) }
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

    fn new<C: Clients<P>>(moves: &mut Moves<P, C>, state: &[u32], next: Move) -> Self {
        let message = |moves: &Moves<P, C>, at: usize| {
            let message = moves.wire(state)[at];
            moves.steps.messages[message].clone()
        };
        match next {
            Move::Ask { offer } => {
                let clients = moves.clients(state);
                let (place, request) = moves.steps.offers(clients)[offer];
                Self::Request {
                    node: moves.steps.setup.ids[usize::from(place)],
                    request: moves.steps.requests[request].clone(),
                }
            }
            Move::Deliver { at } => Self::Message(message(moves, at)),
            Move::Repeat { at } => Self::Repeated(message(moves, at)),
            Move::Lose { at } => Self::Lost(message(moves, at)),
            Move::Sync { place } => Self::Synced { node: moves.steps.setup.ids[place] },
            Move::Wake { place } => Self::Woke { node: moves.steps.setup.ids[place] },
            Move::Crash { place, lost } => {
                Self::Crashed { node: moves.steps.setup.ids[place], lost }
            }
        }
    }
}

/// The initial node states of the path to the state with index `place`.
pub(crate) fn start<P: Explorable, C: Clients<P>>(
    moves: &Moves<P, C>,
    seen: &Visited,
    mut place: usize,
) -> Vec<(NodeId, P)> {
    while seen.parent(place) != place {
        place = seen.parent(place);
    }
    let (setup, locals) = (&moves.steps.setup, &moves.steps.locals);
    let nodes = setup.ids.iter().zip(seen.state(place));
    nodes.map(|(id, local)| (*id, locals[*local].process.clone())).collect()
}

/// The shortest path to the state with index `place`, followed by `last`.
pub(crate) fn way<P: Explorable, C: Clients<P>>(
    moves: &mut Moves<P, C>,
    seen: &Visited,
    mut place: usize,
    last: Option<Turn>,
) -> Result<Vec<Happening<P>>, ExploreError> {
    let (mut way, mut turns, mut after) = (Vec::new(), Vec::new(), Vec::new());
    if let Some(last) = last {
        moves.list(seen.state(place), &mut turns)?;
        way.push(Happening::among(moves, seen.state(place), last, &turns));
    }
    while seen.parent(place) != place {
        let parent = seen.parent(place);
        let before = seen.state(parent);
        moves.list(before, &mut turns)?;
        for turn in &turns {
            moves.make(before, *turn, &mut after);
            if after == seen.state(place) {
                way.push(Happening::among(moves, before, *turn, &turns));
                break;
            }
        }
        place = parent;
    }
    way.reverse();
    Ok(way)
}

/// Extends a trace from a livelocked state until a state repeats. Returns the index at which the
/// cycle starts.
pub(crate) fn extend_to_cycle<P: Explorable, C: Clients<P>>(
    moves: &mut Moves<P, C>,
    state: &[u32],
    way: &mut Vec<Happening<P>>,
) -> Result<Option<usize>, ExploreError> {
    /// A longer cycle would be unreadable.
    const STEPS_MAX: usize = 1_000;
    let (mut state, mut turns, mut after) = (state.to_vec(), Vec::new(), Vec::new());
    let mut visited = HashMap::new();
    let start = way.len();
    while way.len() < start + STEPS_MAX {
        if let Some(place) = visited.insert(state.clone(), way.len()) {
            return Ok(Some(place));
        }
        moves.list(&state, &mut turns)?;
        let next = turns.iter().filter(|turn| turn.is_progress()).find(|turn| {
            moves.make(&state, **turn, &mut after);
            !moves.is_idle(&state, &after)
        });
        let Some(next) = next else { break };
        way.push(Happening::among(moves, &state, *next, &turns));
        std::mem::swap(&mut state, &mut after);
    }
    way.truncate(start);
    Ok(None)
}

impl<P> Display for Cause<P>
where
    P: Explorable<Message: Debug, Request: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (envelope, verb) = match self {
            Self::Request { node, request } => return write!(f, "{node} is asked {request:?}"),
            Self::Synced { node } => return write!(f, "{node} has its records on disk"),
            Self::Woke { node } => return write!(f, "{node} wakes: its timer ran out"),
            Self::Crashed { node, lost: 0 } => return write!(f, "{node} crashes and recovers"),
            Self::Crashed { node, lost } => {
                return write!(f, "{node} crashes, loses {lost} records and recovers");
            }
            Self::Message(envelope) => (envelope, "receives"),
            Self::Repeated(envelope) => (envelope, "receives, not for the last time,"),
            Self::Lost(envelope) => (envelope, "never receives"),
        };
        let (source, target) = (envelope.source, envelope.target);
        write!(f, "{target} {verb} {:?} from {source}", envelope.message)
    }
}

impl<P> Display for Happening<P>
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
            write!(f, "\n    tells its client {event:?}")?;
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

impl<P> Debug for Happening<P>
where
    P: Explorable<Message: Debug, Request: Debug, Event: Debug>,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(self, f)
    }
}
