//! Errors that prevent model checking, such as an invalid cluster or a contract violation.

use transport::NodeId;
use transport::environment::GateError;

/// The reason why a cluster cannot be model checked.
///
/// A violated property is not an error, but a [`Violation`](crate::Violation).
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ExploreError {
    /// The cluster has no nodes.
    #[error("a cluster needs at least one node")]
    NoNodes,
    /// Two nodes have the same ID.
    #[error("duplicate node ID {node}")]
    SameName {
        /// The ID.
        node: NodeId,
    },
    /// Initial records or faults were given for a node that is not in the cluster.
    #[error("initial records or faults were given for {node}, which is not in the cluster")]
    Stranger {
        /// The node's ID.
        node: NodeId,
    },
    /// A fault was requested, but the rest of the model rules it out.
    #[error("the fault of `{option}` cannot occur: {reason}")]
    ImpossibleFault {
        /// The method of [`Explorer`](crate::Explorer) that requested the fault.
        option: &'static str,
        /// The reason why it cannot occur.
        reason: &'static str,
    },
    /// The process rejected its configuration, or its records after a crash.
    #[error("{node} does not recover: {reason}")]
    NotRecovered {
        /// The node.
        node: NodeId,
        /// The error of the process.
        reason: String,
    },
    /// The process violated the contract of [`Process`](transport::Process).
    #[error("{node} violated the process contract: {error}")]
    Contract {
        /// The node.
        node: NodeId,
        /// The violation.
        #[source]
        error: GateError,
    },
    /// The process livelocks: its deadline stays in the past, however often it is woken.
    #[error("{node} still requests an immediate wake-up after {wakes} wake-ups")]
    Restless {
        /// The node.
        node: NodeId,
        /// How often it was woken.
        wakes: u32,
    },
}
