//! The partition matrix, checked against naive definitions, forecasts and running stores.

mod counts;
mod leaders;
mod measured;
mod rows;

use cap_model::{Shape, Side};
use transport::NodeId;

use crate::protocols::{chain, local, majority, raft, sample_protocols, side, write_all};

/// The nodes with a two-way link to `node`, including itself.
fn mutual(shape: &Shape, node: NodeId) -> Side {
    let others = (0..shape.nodes()).map(NodeId);
    Side::of(others.filter(|&other| shape.works_both_ways(node, other))).unwrap()
}
