//! Snapshot IDs and global states.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;

use transport::NodeId;

#[cfg(feature = "serde")]
mod channels;

/// The ID of a snapshot, unique across nodes and restarts.
///
/// ```
/// use snapshot::SnapshotId;
/// use snapshot::transport::NodeId;
/// let id = SnapshotId { initiator: NodeId(2), incarnation: 1, number: 7 };
/// assert_eq!(id.to_string(), "n2/1#7");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct SnapshotId {
    /// The node that initiated the snapshot.
    pub initiator: NodeId,
    /// The incarnation of the initiator, counted from 1. It is durable before another node receives
    /// it.
    pub incarnation: u64,
    /// The number of the snapshot within that incarnation, counted from 1.
    pub number: u64,
}

impl fmt::Display for SnapshotId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { initiator, incarnation, number } = self;
        write!(f, "{initiator}/{incarnation}#{number}")
    }
}

/// A consistent global state: the state of every process and of every channel.
///
/// A [`SnapshotRequest::Take`](crate::SnapshotRequest::Take) produces one, in
/// [`SnapshotEvent::Taken`](crate::SnapshotEvent::Taken). Read it through [`states`](Self::states) and
/// [`channel`](Self::channel), or start a new cluster from it with
/// [`restore_checked`](Self::restore_checked).
///
/// The system may never have been in this state at any instant, but it could have been. The state
/// is reachable from the one in which the snapshot started, and the one in which the snapshot ended
/// is reachable from it (Chandy and Lamport 1985, section 4.1).
///
/// ```
/// use snapshot::transport::NodeId;
/// use snapshot::{GlobalSnapshot, SnapshotId};
/// let id = SnapshotId { initiator: NodeId(0), incarnation: 1, number: 1 };
/// let snapshot = GlobalSnapshot {
///     id,
///     states: [(NodeId(0), 70), (NodeId(1), 20)].into(),
///     channels: [((NodeId(0), NodeId(1)), vec![10]), ((NodeId(1), NodeId(0)), vec![])].into(),
/// };
/// assert_eq!(snapshot.channel(NodeId(0), NodeId(1)), [10]);
/// assert_eq!(snapshot.messages().count(), 1);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct GlobalSnapshot<S, M> {
    /// The ID of the snapshot.
    pub id: SnapshotId,
    /// The recorded state of each member.
    pub states: BTreeMap<NodeId, S>,
    /// The messages in transit from the first node to the second, in the order of arrival. Every
    /// channel is included, even an empty one; that from a node to itself, once it has been used.
    /// Human-readable formats such as JSON write a sequence of `{from, to, messages}`.
    #[cfg_attr(
        feature = "serde",
        serde(
            with = "channels",
            bound(serialize = "M: serde::Serialize", deserialize = "M: serde::Deserialize<'de>")
        )
    )]
    pub channels: BTreeMap<(NodeId, NodeId), Vec<M>>,
}

impl<S, M> GlobalSnapshot<S, M> {
    /// The messages in transit from one node to another; none for a channel that does not exist.
    #[must_use]
    pub fn channel(&self, from: NodeId, to: NodeId) -> &[M] {
        self.channels.get(&(from, to)).map_or(&[], Vec::as_slice)
    }

    /// All messages in transit, channel by channel.
    pub fn messages(&self) -> impl Iterator<Item = (NodeId, NodeId, &M)> {
        self.channels
            .iter()
            .flat_map(|(&(from, to), list)| list.iter().map(move |message| (from, to, message)))
    }
}
