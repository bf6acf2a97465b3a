//! The configuration of the snapshot wrapper.

use alloc::vec::Vec;

use transport::NodeId;

use crate::SnapshotError;

/// The members, the channels between them, and the limits of a snapshot.
///
/// ```
/// use snapshot::SnapshotConfig;
/// use snapshot::transport::NodeId;
///
/// // Every member has a channel to every other one.
/// let mesh = SnapshotConfig::new(NodeId(1), (0..3).map(NodeId), ());
/// assert_eq!(mesh.senders, [NodeId(0), NodeId(2)]);
///
/// // A directed ring of three.
/// let ring = SnapshotConfig {
///     senders: vec![NodeId(0)],
///     receivers: vec![NodeId(2)],
///     ..mesh
/// };
/// assert!(ring.check().is_ok());
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct SnapshotConfig<C> {
    /// This node.
    pub node: NodeId,
    /// All nodes whose state belongs to a snapshot. The same on all nodes.
    pub members: Vec<NodeId>,
    /// The nodes with a channel to this node. A message from another node is delivered, but aborts
    /// all later snapshots. The channel from a node to itself needs no entry.
    pub senders: Vec<NodeId>,
    /// The nodes to which this node has a channel. Both ends must list the same channels. Every
    /// member must be reachable from an initiator, or its snapshots time out. Reports go directly
    /// to the initiator, even without a channel to it.
    pub receivers: Vec<NodeId>,
    /// The maximum number of concurrent snapshots at this node, including those of other
    /// initiators. Must be positive. Default: 16.
    ///
    /// A node initiates at most its share of this limit: the limit divided by the number of
    /// members, and at least one. Further requests wait, and share a later snapshot.
    pub recordings_max: usize,
    /// The maximum number of messages that a snapshot records per channel. It should exceed the
    /// backlog that a link can hold. Default: 262,144.
    pub channel_messages_max: usize,
    /// The timeout of a snapshot in nanoseconds, measured locally by the initiator and by each
    /// participant. Default: 10 s.
    ///
    /// It must exceed the latency of a marker plus a report on the slowest path, and the longest
    /// pause that should not abort a snapshot. On slow links, include the messages queued before a
    /// marker, and all reports that share a link.
    pub timeout_ns: u64,
    /// Whether the process recovers from lost and repeated messages by itself, as Raft does.
    /// Default: `false`, so a loss on a channel to this node aborts all later snapshots.
    ///
    /// With `true`, snapshots omit the lost messages. A message that was sent after the cut and
    /// received before it still aborts the snapshot.
    pub tolerates_loss: bool,
    /// The configuration of the inner process.
    pub process: C,
}

impl<C> SnapshotConfig<C> {
    /// Creates a configuration for a full mesh of `members`, with the default limits.
    pub fn new(node: NodeId, members: impl IntoIterator<Item = NodeId>, process: C) -> Self {
        let members: Vec<NodeId> = members.into_iter().collect();
        let others = members.iter().copied().filter(|&member| member != node);
        let mut others: Vec<NodeId> = others.collect();
        others.sort_unstable();
        others.dedup();

        Self {
            node,
            members,
            senders: others.clone(),
            receivers: others,
            recordings_max: 16,
            channel_messages_max: 262_144,
            timeout_ns: 10_000_000_000,
            tolerates_loss: false,
            process,
        }
    }

    /// Validates the configuration.
    ///
    /// # Errors
    ///
    /// [`SnapshotError::Stranger`], [`SnapshotError::ZeroLimit`].
    pub fn check(&self) -> Result<(), SnapshotError> {
        self.check_for()
    }

    /// Like `check`, but generic over the error type of the inner process.
    pub(crate) fn check_for<E>(&self) -> Result<(), SnapshotError<E>> {
        let peers = self.senders.iter().chain(&self.receivers);
        for &node in peers.chain([&self.node]) {
            if !self.members.contains(&node) {
                return Err(SnapshotError::Stranger { node });
            }
        }

        let limits =
            [("recordings_max", self.recordings_max as u64), ("timeout_ns", self.timeout_ns)];
        match limits.into_iter().find(|&(_, value)| value == 0) {
            Some((limit, _)) => Err(SnapshotError::ZeroLimit { limit }),
            None => Ok(()),
        }
    }
}

/// Sorts the nodes and removes duplicates.
pub(crate) fn sorted(nodes: &[NodeId]) -> Vec<NodeId> {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}
