//! Requests that change the cluster itself, and the reasons why the leader rejects them.

use alloc::vec::Vec;
use core::fmt;

use transport::NodeId;

use crate::Machine;

/// A membership change, a leadership transfer or a version request. The state machine identifies
/// these requests in [`Machine::cluster_change`], and the leader plans them.
///
/// Each change is computed from the leader's latest membership, and succeeds if it has already
/// taken effect, so it can be retried after any error.
///
/// A change of the voters results in majority quorums, also if the cluster was created with weights
/// or flexible quorums. A change of the learners keeps the quorums.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum ClusterChange {
    /// Adds a learner, whether or not the ID was used before.
    AddLearner(NodeId),
    /// Adds a learner, unless it [was removed](crate::Replica::was_removed).
    Join {
        /// The new node.
        node: NodeId,
        /// A member to remove in the same configuration entry, so that the cluster never loses a
        /// voter without gaining the learner that will replace it.
        replaces: Option<NodeId>,
    },
    /// Promotes a learner to voter, if it is running and has caught up. Never adds a member.
    Promote(NodeId),
    /// Removes a member, if a majority of the remaining voters are running and have caught up.
    Remove(NodeId),
    /// Transfers the leadership to this voter, or to the [best one](crate::Replica::successor).
    Transfer(Option<NodeId>),
    /// Activates this cluster version. See
    /// [`Config::raise_version_on_request`](crate::Config::raise_version_on_request).
    RaiseVersion(u32),
}

/// Encodes the result of a [`ClusterChange`] as a machine's reply.
pub type ChangeReply<M> = fn(Result<(), Rejection>) -> <M as Machine>::Reply;

/// The end of [`Rejection::NoLiveMajority`], for clients that receive only its text.
pub const NO_RUNNING_MAJORITY: &str = "no running majority";

/// The reason why the leader rejected a [`ClusterChange`].
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Rejection {
    /// The node is neither a voter nor a learner.
    #[error("node {} is not a member", .0.0)]
    NotMember(NodeId),
    /// The node was a member before.
    #[error("node {} was removed: it needs an empty data directory and a new ID", .0.0)]
    Removed(NodeId),
    /// The learner is down or behind, or the target of a transfer has much of its log still to
    /// apply. A later attempt may succeed.
    #[error("node {} has not caught up", .0.0)]
    NotCaughtUp(NodeId),
    /// No voter would remain.
    #[error("node {} is the last voter", .0.0)]
    LastVoter(NodeId),
    /// The cluster would lose its quorum, because these voters are down or behind.
    #[error("with {} down or behind, the remaining voters would have {}", Nodes(.0), NO_RUNNING_MAJORITY)]
    NoLiveMajority(Vec<NodeId>),
    /// The node cannot lead, because it is not a voter or does not respond.
    #[error("node {} cannot lead: it is not a running voter", .0.0)]
    CannotLead(NodeId),
    /// The node [has diverged](Machine::has_diverged).
    #[error("node {} has diverged, and must not lead", .0.0)]
    Diverged(NodeId),
    /// These members are down, or do not support the version.
    #[error("the version is held back by {}: every member must run a build that supports it", Nodes(.0))]
    HeldBack(Vec<NodeId>),
    /// The resulting membership would be invalid.
    #[error(transparent)]
    Members(raft_core::ConfigError),
}

/// Formats as `node 1` or `nodes 1, 2`.
pub(crate) struct Nodes<'a>(pub(crate) &'a [NodeId]);

impl fmt::Display for Nodes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.len() == 1 { "node" } else { "nodes" })?;
        for (position, node) in self.0.iter().enumerate() {
            write!(f, "{} {}", if position == 0 { "" } else { "," }, node.0)?;
        }
        Ok(())
    }
}
