//! Errors: invalid inputs, and runs that ended without a verdict.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use objects::UnknownReason;
use transport::{NodeId, RequestId};

use crate::Side;

/// An invalid input, or a run that ended without a verdict. It never indicates success.
///
/// ```
/// use cap_model::{CapError, Side};
/// let error = Side::all(65).unwrap_err();
/// assert_eq!(error, CapError::TooManyNodes { nodes: 65 });
/// assert_eq!(error.to_string(), "65 nodes; there can be at most 64");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum CapError {
    /// A cluster without nodes.
    #[error("a cluster needs at least one node")]
    NoNodes,
    /// There are more nodes than a side can hold.
    #[error("{nodes} nodes; there can be at most 64")]
    TooManyNodes {
        /// The requested number.
        nodes: u32,
    },
    /// A node that the cluster does not have.
    #[error("{node} is not one of the {nodes} nodes")]
    UnknownNode {
        /// The node.
        node: NodeId,
        /// The number of nodes; they are numbered from zero.
        nodes: u32,
    },
    /// The partition shape has a different number of nodes from the cluster.
    #[error("the shape has {given} nodes, but the cluster has {nodes}")]
    NotTheNodes {
        /// The number of nodes in the shape.
        given: u32,
        /// The number of nodes in the cluster.
        nodes: u32,
    },
    /// The side is empty or contains all nodes.
    #[error("{side} is not a non-empty proper subset of the {nodes} nodes")]
    NotASide {
        /// The given side.
        side: Side,
        /// The number of nodes.
        nodes: u32,
    },
    /// There are too many link states to enumerate for this number of nodes.
    #[error("cannot enumerate the link states of {nodes} nodes; the maximum is 5")]
    TooManyLinks {
        /// The requested number.
        nodes: u32,
    },
    /// There are too many splits to enumerate for this number of nodes.
    #[error("cannot enumerate the splits of {nodes} nodes; the maximum is 16")]
    TooManySplits {
        /// The requested number.
        nodes: u32,
    },
    /// The run exceeded its step limit, because of a message storm or a timer that keeps time from
    /// advancing.
    #[error("the run exceeded {events_max} events")]
    EventsExhausted {
        /// The limit.
        events_max: u64,
    },
    /// More messages were in flight than allowed.
    #[error("more than {in_flight_max} messages in flight")]
    Flooded {
        /// The limit.
        in_flight_max: usize,
    },
    /// The connected cluster did not reach a steady state in time.
    #[error(
        "the connected cluster reached no steady state within {:?}: {detail}",
        Duration::from_nanos(*waited_ns)
    )]
    NotSteady {
        /// The time waited, in nanoseconds.
        waited_ns: u64,
        /// The missing condition.
        detail: String,
    },
    /// A request got a second final response, which the `Process` contract forbids.
    #[error("{node} answered {request} twice")]
    AnsweredTwice {
        /// The node that responded.
        node: NodeId,
        /// The request.
        request: RequestId,
    },
    /// A node responded to a request that it never received.
    #[error("{node} responded to {request}, which it never received")]
    AnsweredUnasked {
        /// The node that responded.
        node: NodeId,
        /// The request.
        request: RequestId,
    },
    /// A node behaved differently when both sides ran together than when its side ran alone,
    /// although it received the same input. It is not deterministic, or has a channel outside the
    /// network.
    #[error("{node} is not deterministic: step {step} differs between two runs")]
    NotRepeated {
        /// The node.
        node: NodeId,
        /// The first step that differs, counted from the start of the partition.
        step: usize,
    },
    /// The number of zones in a delay injection differs from the number of nodes.
    #[error("{zones} zones were given for {nodes} nodes; each node needs one")]
    ZonesMismatch {
        /// The number of given zones.
        zones: usize,
        /// The number of nodes.
        nodes: u32,
    },
    /// The injected delays are invalid. Measuring latency against delay needs at least two delays,
    /// in ascending order.
    #[error(
        "{:?} are invalid delays to inject; expected 2 to 16, ascending, each at most a minute, \
         and the greatest at most a quarter of the horizon",
        steps.iter().copied().map(Duration::from_nanos).collect::<Vec<_>>()
    )]
    NoSlope {
        /// The given delays, in nanoseconds.
        steps: Vec<u64>,
    },
    /// The checker gave no verdict on the history.
    #[error("the history could not be checked: {reason}")]
    Unjudged {
        /// The reason.
        reason: UnknownReason,
    },
}
