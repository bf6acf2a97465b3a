//! Node IDs, quorums and configurations of the cluster under test.

use explorer::ExploreError;
use quorum::QuorumSystem;
use transport::NodeId;

use super::run::Bounds;

pub(super) fn node_ids(bounds: &Bounds) -> Vec<NodeId> {
    (0..bounds.nodes).map(NodeId).collect()
}

pub(super) fn majority(bounds: &Bounds) -> Result<QuorumSystem<NodeId>, ExploreError> {
    QuorumSystem::majority(node_ids(bounds)).map_err(|error| invalid_config(&error))
}

/// A configuration for each node.
pub(super) fn configs<T, E: core::error::Error>(
    bounds: &Bounds,
    config: impl Fn(NodeId) -> Result<T, E>,
) -> Result<Vec<T>, ExploreError> {
    let configs: Result<Vec<T>, E> = node_ids(bounds).into_iter().map(config).collect();
    configs.map_err(|error| invalid_config(&error))
}

/// The error for a configuration that the protocol rejects.
fn invalid_config(error: &dyn core::error::Error) -> ExploreError {
    ExploreError::NotRecovered { node: NodeId(0), reason: error.to_string() }
}
