//! TCP links between nodes: one connection for each direction.
//!
//! A node sends on the connection that it has dialled, and receives on those that its peers have
//! dialled. If it has no address for a peer, it sends on that peer's connection. Messages travel in
//! the frames of the crate `transport`. A broken link loses the messages on it, and is dialled
//! again.

mod address;
mod clocks;
mod cluster_id;
mod conflicts;
mod duplicates;
mod epochs;
mod hello;
mod inbox;
mod link;
mod outbox;
mod parcels;
mod queue;
mod reader;
mod storage_ids;

pub use address::host_of;
pub(crate) use address::{Address, Host};
pub(crate) use inbox::Inbox;
pub(crate) use outbox::{LinkState, Outbox};
pub(crate) use storage_ids::{Meeting, Refusals, StorageIds};

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mio::Token;
use transport::{Bincode, Framing, NodeId};

use crate::Tls;
use crate::bootstrap::Rpc;
use hello::PARCEL_BYTES;

pub(crate) const WAKER: Token = Token(0);
pub(crate) const LISTENER: Token = Token(1);
/// Peers begin here.
const OUTBOX: usize = 2;
/// Connections of peers to this node begin here.
const INBOX: usize = 1 << 20;

/// How this node introduces itself, and what it knows of its peers.
#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) cluster: String,
    pub(crate) node: NodeId,
    pub(crate) message_bytes_max: u32,
    pub(crate) tls: Option<Tls>,
    /// The newest cluster version that the process supports.
    pub(crate) known: u32,
    /// Responds to the queries of nodes that bootstrap by name.
    pub(crate) bootstrap: Option<Arc<Rpc>>,
    pub(crate) lives: Arc<Mutex<StorageIds>>,
}

impl Identity {
    /// Both ends of the links are under one lock, so nobody waits here.
    pub(crate) fn lives(&self) -> MutexGuard<'_, StorageIds> {
        self.lives.lock().unwrap_or_else(PoisonError::into_inner)
    }

    const fn framing(&self) -> Framing<Bincode> {
        Framing::new(Bincode, self.message_bytes_max)
    }

    /// For links of version 4 and later.
    const fn parcels(&self) -> Framing<Bincode> {
        Framing::new(Bincode, self.message_bytes_max.saturating_add(PARCEL_BYTES))
    }
}
