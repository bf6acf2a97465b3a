//! Messages between replicas: those of the eventual store, and the fetch of missing versions.

use alloc::vec::Vec;

use clocks::Dot;
use serde::{Deserialize, Serialize};
use transport::{Bytes, NodeId};

use crate::eventual;

/// A message between two replicas of a [`CrdtStore`](super::CrdtStore).
#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
#[non_exhaustive]
pub enum Message {
    /// Replication, repair and purges.
    Store(eventual::Message),
    /// A request waits for these writes. A peer that has seen one of them responds with its
    /// versions of the key.
    Fetch {
        /// The key.
        key: Bytes,
        /// The writes, at most one per member.
        missing: Vec<Dot<NodeId>>,
    },
    /// The response to a fetch of the sender's own write, if a purge has dropped it.
    Purged {
        /// The key.
        key: Bytes,
        /// The sender's writes of the key up to this number were deleted at every member.
        number: u64,
    },
}
