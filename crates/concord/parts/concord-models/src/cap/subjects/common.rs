//! Helpers that all adapters share: the key, majority quorums, and node construction.

use std::time::Duration;

use cap_model::{Operation, Side};
use consistency::model::RegisterInput;
use quorum::QuorumSystem;
use transport::NodeId;

use crate::error::TestbedError;

/// The timeout of quorum operations. It is shorter than the client timeout, so that clients receive
/// the reason for a failure.
pub(super) const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// The key that all operations use.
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

/// Whether the side contains both a read quorum and a write quorum.
pub(super) fn has_quorums(quorums: &QuorumSystem<NodeId>, side: Side) -> bool {
    quorums.is_read_quorum(|&node| side.contains(node))
        && quorums.is_write_quorum(|&node| side.contains(node))
}

/// Builds every node in its initial state.
pub(super) fn build_nodes<P, E: std::fmt::Display>(
    nodes: u32,
    node: impl Fn(NodeId) -> Result<P, E>,
) -> Result<Vec<P>, TestbedError> {
    let nodes = members(nodes).map(node);
    nodes.collect::<Result<_, _>>().map_err(|error| TestbedError::at("--nodes", error))
}
