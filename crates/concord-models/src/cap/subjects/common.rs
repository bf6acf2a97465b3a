//! Helpers that all adapters share: the key, majority quorums, and node construction.

use std::time::Duration;

use cap_model::{Operation, Side};
use consistency::RegisterInput;
use quorum::QuorumSystem;
use transport::NodeId;

use crate::error::TestbedError;

/// The timeout of quorum operations. It is shorter than that of the clients, so that they learn the
/// reason.
pub(super) const PATIENCE: Duration = Duration::from_secs(2);

/// The one key, or account, that everything is about.
pub(super) const KEY: &str = "x";

pub(super) fn members(nodes: u32) -> impl Iterator<Item = NodeId> {
    (0..nodes).map(NodeId)
}

pub(super) fn majority(nodes: u32) -> Result<QuorumSystem<NodeId>, TestbedError> {
    QuorumSystem::majority(members(nodes)).map_err(|error| TestbedError::at("--nodes", error))
}

/// The input for a subject that is checked as a register.
pub(super) fn register_input(operation: Operation) -> RegisterInput {
    match operation {
        Operation::Update => RegisterInput::write("1"),
        Operation::Prepare | Operation::Observe => RegisterInput::read(),
    }
}

/// Whether the side has a quorum of either kind.
pub(super) fn has_quorums(quorums: &QuorumSystem<NodeId>, side: Side) -> bool {
    quorums.is_read_quorum(|&node| side.contains(node))
        && quorums.is_write_quorum(|&node| side.contains(node))
}

/// Every node as it is before it starts.
pub(super) fn built<P, E: std::fmt::Display>(
    nodes: u32,
    node: impl Fn(NodeId) -> Result<P, E>,
) -> Result<Vec<P>, TestbedError> {
    let nodes = members(nodes).map(node);
    nodes.collect::<Result<_, _>>().map_err(|error| TestbedError::at("--nodes", error))
}
