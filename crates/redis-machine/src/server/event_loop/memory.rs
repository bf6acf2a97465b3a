//! The event loop without I/O, for simulations: the caller delivers bytes, requests and events.
//!
//! Timers do not run, and commands cannot inspect the node. The system clock affects only
//! statistics and commands that report the time.

use std::cell::RefCell;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use redis_commands::internal::{MemoryOptions, POSTPONED};
use transport::{NodeId, RequestId};

use super::EventLoop;
use crate::server::connection::{CLIENTS_MAX, SLOT_BITS};
use crate::server::mailbox::Mailbox;
use crate::server::node_handle::NodeHandle;
use crate::server::shared::{Settings, Shared};
use crate::server::socket::{Pipe, Socket};
use crate::{Event, Naming, Request};

/// The connections of one server, in memory.
pub struct MemoryServer(pub(super) EventLoop);

/// The client's end of a connection to a [`MemoryServer`]. The client's actions take effect at the
/// next [`MemoryServer::poll`].
#[derive(Debug)]
pub struct MemoryClient {
    id: u64,
    pipe: Pipe,
}

impl MemoryServer {
    /// The node's reply to a command that is postponed to a later log entry.
    pub const POSTPONED: &[u8] = POSTPONED;

    /// Creates the server of a node. The IDs of its connections are greater than `ids_from`.
    #[must_use]
    pub fn new(id: NodeId, ids_from: RequestId) -> Self {
        let settings = Settings {
            id,
            members: Vec::new(),
            naming: Naming::default(),
            password: None,
            clients_max: CLIENTS_MAX,
            memory: MemoryOptions::default(),
            tls: None,
        };
        let mailbox = Arc::new(Mailbox::default());
        let node = NodeHandle::Queue(RefCell::default());
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));

        let mut event_loop = EventLoop::new(Shared::new(mailbox, node, settings, address));
        event_loop.accepted = ids_from.0 >> SLOT_BITS;
        Self(event_loop)
    }

    /// Opens a connection that holds at most `window_bytes` of replies until its client reads them.
    pub fn connect(&mut self, window_bytes: usize) -> MemoryClient {
        let pipe = Pipe::default();
        pipe.buffers().window_bytes = window_bytes;
        let slot = self.0.allocate_slot();
        let id = self.0.open(slot, Socket::Memory(pipe.clone())).id;
        MemoryClient { id, pipe }
    }

    /// Performs the pending reads and writes of a client's connection.
    pub fn poll(&mut self, client: &MemoryClient) {
        if let Some(slot) = self.0.slot_of(client.id)
            && let Some(connection) = &mut self.0.connections[slot]
        {
            connection.is_writable = true;
            self.0.advance(slot);
        }
        self.0.end_round();
    }

    /// Handles an event of the node.
    pub fn on_event(&mut self, event: Event) {
        self.0.on_event(event);
        self.0.end_round();
    }

    /// Takes the oldest request for the node.
    pub fn take_request(&mut self) -> Option<Request> {
        match &mut self.0.shared.runtime {
            NodeHandle::Queue(queue) => queue.get_mut().pop_front(),
            NodeHandle::Runtime(_) => None,
        }
    }
}

impl std::fmt::Debug for MemoryServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemoryServer").finish_non_exhaustive()
    }
}

impl MemoryClient {
    /// Returns the ID of the requests of this connection.
    #[must_use]
    pub const fn id(&self) -> RequestId {
        RequestId(self.id)
    }

    /// Sends bytes.
    pub fn send(&self, bytes: &[u8]) {
        self.pipe.buffers().requests.extend_from_slice(bytes);
    }

    /// Shuts down the client's write side.
    pub fn close(&self) {
        self.pipe.buffers().have_requests_ended = true;
    }

    /// Takes the bytes that the server has written.
    #[must_use]
    pub fn receive(&self) -> Vec<u8> {
        std::mem::take(&mut self.pipe.buffers().replies)
    }

    /// Returns `true` if the server has gracefully shut down its write side.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.pipe.buffers().have_replies_ended
    }
}
