//! An in-memory network to which nodes can connect at any time.
//!
//! Each endpoint has its own table of routes, without a route to itself. A table shared by all would
//! keep every inbox connected forever, and no endpoint would notice that it is the last.

use alloc::collections::BTreeMap;
use alloc::sync::{Arc, Weak};
use core::fmt;
use core::num::NonZeroUsize;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crossbeam_channel::{Sender, bounded};
use thiserror::Error;

use crate::NodeId;
use crate::network::{ChannelEndpoint, Envelope};

/// An in-memory network that can add a node, and reconnect one whose endpoint was dropped.
///
/// While it exists, no endpoint reports
/// [`ReceiveError::Disconnected`](crate::network::ReceiveError::Disconnected), because a peer may
/// still connect. The endpoints keep working after it is dropped.
///
/// ```
/// use transport::network::{ChannelNetwork, Envelope};
/// use transport::{NodeId, Transport};
///
/// let mut network = ChannelNetwork::new(1_024.try_into()?);
/// let mut one = network.connect(NodeId(1))?;
/// let two = network.connect(NodeId(2))?;
/// let to_two = |message| Envelope { source: NodeId(1), target: NodeId(2), message };
///
/// // Node 2 crashes with an unread message, and restarts.
/// one.send(to_two("lost"))?;
/// drop(two);
/// let mut two = network.connect(NodeId(2))?;
///
/// one.send(to_two("hello"))?;
/// assert_eq!(two.try_receive()?, Some(to_two("hello")));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct ChannelNetwork<M> {
    capacity: NonZeroUsize,
    /// The latest connection of every node that has ever connected.
    connections: BTreeMap<NodeId, Connection<M>>,
}

struct Connection<M> {
    inbox: Sender<Envelope<M>>,
    /// The routes of the endpoint, until it is dropped.
    routes: Weak<Routes<M>>,
}

impl<M> ChannelNetwork<M> {
    /// Creates a network without nodes. The queue of each node is preallocated for `capacity`
    /// envelopes.
    #[must_use]
    pub const fn new(capacity: NonZeroUsize) -> Self {
        Self { capacity, connections: BTreeMap::new() }
    }

    /// Connects `node` to all other nodes, and returns its endpoint, whose queue is empty.
    ///
    /// # Errors
    ///
    /// The previous endpoint of `node` has not been dropped.
    pub fn connect(&mut self, node: NodeId) -> Result<ChannelEndpoint<M>, AlreadyConnected> {
        if self.connections.get(&node).is_some_and(|earlier| earlier.routes.strong_count() > 0) {
            return Err(AlreadyConnected { node });
        }
        self.connections.remove(&node);

        let (sender, inbox) = bounded(self.capacity.get());
        let mut own_routes = BTreeMap::new();
        for (&peer, connection) in &self.connections {
            own_routes.insert(peer, connection.inbox.clone());
            if let Some(routes) = connection.routes.upgrade() {
                routes.lock().insert(node, sender.clone());
            }
        }

        let routes = Arc::new(Routes(Mutex::new(own_routes)));
        let connection = Connection { inbox: sender, routes: Arc::downgrade(&routes) };
        self.connections.insert(node, connection);
        Ok(ChannelEndpoint::new(node, routes, inbox, self.capacity))
    }
}

impl<M> fmt::Debug for ChannelNetwork<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChannelNetwork")
            .field("nodes", &self.connections.keys())
            .field("capacity", &self.capacity)
            .finish()
    }
}

/// The error of [`ChannelNetwork::connect`] for a node that still has an endpoint.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
#[error("{node} is already connected: drop its endpoint first")]
pub struct AlreadyConnected {
    /// The node.
    pub node: NodeId,
}

/// The inboxes of the peers of one endpoint.
pub(super) struct Routes<M>(Mutex<BTreeMap<NodeId, Sender<Envelope<M>>>>);

impl<M> Routes<M> {
    pub(super) fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Sender<Envelope<M>>>> {
        // A panic cannot leave the map half updated.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
