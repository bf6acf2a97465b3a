//! The client model: the part of the global state that issues requests.

use std::hash::Hash;

use transport::{NodeId, Process};

/// A model of all clients of a cluster: which requests are enabled, and how events change that.
///
/// It is part of every global state, and each distinct value multiplies the state space. Store only
/// what later requests or properties depend on.
///
/// `()` issues no requests, and [`Requests`] issues a list in every order. Implement the trait for
/// clients that wait for responses or record a history.
pub trait Clients<P: Process>: Clone + Eq + Hash {
    /// The enabled requests, each with its target node.
    fn offers(&self) -> Vec<(NodeId, P::Request)>;

    /// Called when the request at this index of [`offers`](Self::offers) reaches its node.
    fn on_request(&mut self, index: usize);

    /// Called when a node emits an event.
    fn on_event(&mut self, node: NodeId, event: &P::Event);
}

impl<P: Process> Clients<P> for () {
    fn offers(&self) -> Vec<(NodeId, P::Request)> {
        Vec::new()
    }

    fn on_request(&mut self, _: usize) {}

    fn on_event(&mut self, _: NodeId, _: &P::Event) {}
}

/// Clients that issue each request once, at any time and in any order. They ignore events.
///
/// ```
/// use explorer::Requests;
/// use explorer::transport::NodeId;
/// let requests = Requests::new([(NodeId(1), "write"), (NodeId(2), "read")]);
/// assert_eq!(requests.open().len(), 2);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Requests<R> {
    open: Vec<(NodeId, R)>,
}

impl<R> Requests<R> {
    /// Creates clients for these requests, each with its target node.
    pub fn new(requests: impl IntoIterator<Item = (NodeId, R)>) -> Self {
        Self { open: requests.into_iter().collect() }
    }

    /// The requests that have not been issued yet.
    #[must_use]
    pub fn open(&self) -> &[(NodeId, R)] {
        &self.open
    }
}

impl<P> Clients<P> for Requests<P::Request>
where
    P: Process<Request: Clone + Eq + Hash>,
{
    fn offers(&self) -> Vec<(NodeId, P::Request)> {
        self.open.clone()
    }

    fn on_request(&mut self, index: usize) {
        self.open.remove(index);
    }

    fn on_event(&mut self, _: NodeId, _: &P::Event) {}
}
