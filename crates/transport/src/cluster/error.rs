//! Errors of the in-memory cluster.

use alloc::string::String;

use thiserror::Error;

use crate::NodeId;
use crate::environment::GateError;

/// An error from a [`Cluster`](super::Cluster) method.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum ClusterError {
    /// The cluster has no such node.
    #[error("there is no node {node}")]
    UnknownNode {
        /// The requested node.
        node: NodeId,
    },
    /// The node has crashed or has not been started.
    #[error("{node} is down")]
    Down {
        /// The node.
        node: NodeId,
    },
    /// The node accepts no requests because too many effects wait for its disk. Sync it first.
    #[error("{node} accepts no requests until its disk is synced")]
    Busy {
        /// The node.
        node: NodeId,
    },
    /// No message in flight has this index.
    #[error("there is no message at index {place}; {under_way} are in flight")]
    NoMessage {
        /// The requested index. The oldest message has index 0.
        place: usize,
        /// The number of messages in flight.
        under_way: usize,
    },
    /// The process rejected its configuration or its records.
    #[error("{node} failed to recover: {reason}")]
    NotRecovered {
        /// The node.
        node: NodeId,
        /// The error message of the process.
        reason: String,
    },
    /// The process violated the contract.
    #[error("{node} violated the contract: {error}")]
    Contract {
        /// The node.
        node: NodeId,
        /// The violation.
        #[source]
        error: GateError,
    },
    /// The call reached the step limit: the nodes keep exchanging messages, or a deadline stays in
    /// the past.
    #[error("still running after {steps_max} steps; raise the limit with `with_steps_max`")]
    Endless {
        /// The step limit of one call.
        steps_max: u64,
    },
    /// No message or timer remains, and the awaited condition does not hold.
    #[error("the cluster is idle: no message is in flight and no deadline is set")]
    Idle,
}
