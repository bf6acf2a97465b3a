//! Read-only access to a global state, for properties.

use core::fmt;

use transport::NodeId;
use transport::network::Envelope;

use crate::moves::Moves;
use crate::{Clients, Explorable};

/// One global state of the cluster, as seen by a property.
pub struct View<'a, P: Explorable, C> {
    pub(crate) moves: &'a Moves<P, C>,
    pub(crate) state: &'a [u32],
}

impl<'a, P: Explorable, C: Clients<P>> View<'a, P, C> {
    /// The nodes, in the order in which they were given.
    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, &'a P)> + Clone + use<'a, P, C> {
        let locals = &self.moves.steps.locals;
        let ids = self.moves.steps.setup.ids.iter().copied();
        let states = self.state.iter();
        ids.zip(states.map(|local| &locals[*local].process))
    }

    /// The process of a node.
    #[must_use]
    pub fn process(&self, node: NodeId) -> Option<&'a P> {
        self.nodes().find_map(|(id, process)| (id == node).then_some(process))
    }

    /// The clients.
    #[must_use]
    pub fn clients(&self) -> &'a C {
        &self.moves.steps.clients[self.moves.clients(self.state)]
    }

    /// The in-flight messages, or all messages ever sent with
    /// [`Network::Everlasting`](crate::Network::Everlasting).
    ///
    /// Calling this enlarges the state space, because it disables the reduction for messages that
    /// their receiver would ignore.
    pub fn messages(&self) -> impl Iterator<Item = &'a Envelope<P::Message>> + use<'a, P, C> {
        self.moves.messages_inspected.set(true);
        let messages = &self.moves.steps.messages;
        let in_flight = self.moves.in_flight(self.state).iter();
        in_flight.map(|message| &messages[*message])
    }
}

impl<P: Explorable, C: Clients<P>> fmt::Debug for View<'_, P, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("View")
            .field("nodes", &self.moves.nodes())
            .field("messages", &self.moves.in_flight(self.state).len())
            .finish_non_exhaustive()
    }
}
