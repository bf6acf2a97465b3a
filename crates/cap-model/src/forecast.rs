//! Quorum reachability: which quorums a node can contact under a partition, computed without
//! simulation.
//!
//! A node can complete a round trip with a member if and only if both directions of their link
//! work. It can reach a read or write quorum if those members contain one. This is exact for
//! leaderless protocols whose members respond to every request, and an upper bound for all others.

use quorum::QuorumSystem;
use transport::NodeId;

use crate::Shape;

/// The quorums that a node can reach.
///
/// ```
/// use cap_model::quorum::QuorumSystem;
/// use cap_model::transport::NodeId;
/// use cap_model::{Forecast, Shape, Side, forecast};
/// // Write to any two of three, read from any two; n0 is alone.
/// let system = QuorumSystem::majority([0, 1, 2].map(NodeId)).unwrap();
/// let shape = Shape::split(3, Side::of([NodeId(0)])?)?;
/// let alone = forecast(&system, &shape, NodeId(0));
/// assert_eq!(alone, Forecast { can_read: false, can_write: false });
/// assert!(forecast(&system, &shape, NodeId(1)).can_write);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Forecast {
    /// Whether the members with which it has two-way links contain a read quorum.
    pub can_read: bool,
    /// Whether they contain a write quorum.
    pub can_write: bool,
}

/// Computes which quorums `node` can reach in this shape. O(members).
#[must_use]
pub fn forecast(system: &QuorumSystem<NodeId>, shape: &Shape, node: NodeId) -> Forecast {
    Forecast {
        can_read: system.is_read_quorum(|&member| shape.works_both_ways(node, member)),
        can_write: system.is_write_quorum(|&member| shape.works_both_ways(node, member)),
    }
}
