//! Configuration errors.

use alloc::vec::Vec;
use core::time::Duration;

use transport::NodeId;

use crate::nodes::Nodes;

/// The maximum cluster size: a set of votes is a 64-bit mask.
pub(crate) const VOTERS_MAX: usize = 64;

/// An invalid [`Config`](crate::Config) or [`Members`](crate::Members).
///
/// ```
/// use raft_core::transport::NodeId;
/// use raft_core::{Config, ConfigError};
/// let error = Config::new(NodeId(4), [1, 2, 3].map(NodeId)).unwrap_err();
/// assert_eq!(error, ConfigError::NotAVoter { id: NodeId(4) });
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The node is not among the voters.
    #[error("node {id} is not among the voters")]
    NotAVoter {
        /// The node.
        id: NodeId,
    },
    /// A voter is listed twice.
    #[error("voter {id} is listed twice")]
    RepeatedVoter {
        /// The voter.
        id: NodeId,
    },
    /// There are more than 64 members.
    #[error("{count} members exceed the limit of {VOTERS_MAX}")]
    TooManyVoters {
        /// The number of members.
        count: usize,
    },
    /// The quorum system has a member that is not a voter.
    #[error("member {id} of the quorum system is not a voter")]
    MemberWithoutVote {
        /// The member.
        id: NodeId,
    },
    /// A voter is not a member of the quorum system: its vote would not count.
    #[error("voter {id} is not a member of the quorum system")]
    VoterWithoutWeight {
        /// The voter.
        id: NodeId,
    },
    /// Two read quorums are disjoint, so each could elect a leader in the same term.
    #[error(
        "the read quorums {} and {} have no voter in common: each could elect a leader in the same term",
        Nodes(.first),
        Nodes(.second)
    )]
    TwoLeaders {
        /// One read quorum.
        first: Vec<NodeId>,
        /// A read quorum that is disjoint from `first`.
        second: Vec<NodeId>,
    },
    /// The heartbeat interval is zero, or not shorter than the election timeout.
    #[error(
        "the heartbeat interval ({:?}) must be positive and shorter than the election timeout ({:?})",
        Duration::from_nanos(*heartbeat_ns),
        Duration::from_nanos(*election_ns)
    )]
    Timing {
        /// The heartbeat interval.
        heartbeat_ns: u64,
        /// The election timeout.
        election_ns: u64,
    },
    /// A limit is zero.
    #[error("{field} must be at least 1")]
    ZeroLimit {
        /// The name of the setting.
        field: &'static str,
    },
    /// A learner is listed twice, or is also a voter.
    #[error("learner {id} is listed twice, or is a voter")]
    RepeatedLearner {
        /// The learner.
        id: NodeId,
    },
    /// The clock drift bound is too large for a lease.
    #[error("a clock drift of {per_mille} per mille leaves no time for a lease")]
    Drift {
        /// The drift bound.
        per_mille: u32,
    },
    /// The lease would outlast the time for which voters withhold their votes.
    #[error(
        "the lease duration ({:?}) exceeds the election timeout ({:?})",
        Duration::from_nanos(*lease_ns),
        Duration::from_nanos(*election_ns)
    )]
    LeaseTooLong {
        /// The lease duration.
        lease_ns: u64,
        /// The election timeout.
        election_ns: u64,
    },
}
