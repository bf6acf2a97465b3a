//! Errors of the analytic model of availability under partitions.

use alloc::vec::Vec;

use transport::NodeId;

use crate::CapError;

/// An invalid protocol, shape or timing parameter.
///
/// ```
/// use cap_model::partition::{PartitionError, Protocol};
/// let error = Protocol::partial(3, 0, 2).unwrap_err();
/// assert_eq!(error, PartitionError::OutOfReach { needed: 0, replicas: 3 });
/// assert_eq!(error.to_string(), "invalid quorum size 0 for 3 replicas");
/// ```
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum PartitionError {
    /// The shape is invalid.
    #[error(transparent)]
    Shape(#[from] CapError),
    /// The protocol has no replica.
    #[error("a protocol needs at least one replica")]
    NoReplicas,
    /// A replica is not a node of the shape.
    #[error("replica {node} is not one of the {nodes} nodes of the shape")]
    UnknownReplica {
        /// The replica.
        node: NodeId,
        /// The number of nodes in the shape.
        nodes: u32,
    },
    /// A replica occurs twice in the chain.
    #[error("replica {node} occurs twice in the chain")]
    Repeated {
        /// The replica.
        node: NodeId,
    },
    /// The quorum size is zero, or exceeds the number of replicas.
    #[error("invalid quorum size {needed} for {replicas} replicas")]
    OutOfReach {
        /// The quorum size.
        needed: u32,
        /// The number of replicas.
        replicas: u32,
    },
    /// The leader is not a voter.
    #[error("leader {node} is not a member of the quorum system")]
    LeaderWithoutVote {
        /// The leader.
        node: NodeId,
    },
    /// Two read quorums are disjoint, so each could elect a leader in the same term.
    #[error(
        "the read quorums {first:?} and {second:?} are disjoint: both could elect a leader in one term"
    )]
    TwoLeaders {
        /// The first quorum.
        first: Vec<NodeId>,
        /// The second quorum.
        second: Vec<NodeId>,
    },
    /// Votes are split so often that a percentile lies beyond the computed rounds.
    #[error(
        "an election has no winner with probability {split}: the {probability} quantile of the \
         failover time is unknown; draw the election timeout from a wider range"
    )]
    SplitVotes {
        /// The probability of a split vote.
        split: f64,
        /// The requested quantile.
        probability: f64,
    },
    /// An invalid duration or rate.
    #[error("{field} is {value}; {expected}")]
    BadNumber {
        /// The name of the field.
        field: &'static str,
        /// The given value.
        value: f64,
        /// The valid values.
        expected: &'static str,
    },
}
