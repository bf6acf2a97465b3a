//! Symmetry reduction: finds partition shapes (sets of working links) that are equivalent under a
//! permutation of the nodes.
//!
//! A permutation *preserves* a protocol if it maps quorums to quorums and fixes the leader. The
//! protocol then behaves identically in the permuted shape.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use transport::NodeId;

use super::links::bit;
use super::rules::Rules;
use super::{PartitionError, Protocol};
use crate::Shape;

/// The maximum number of nodes that are renamed: 5,040 orders, and the links fit into a word.
const NODES_MAX: u32 = 7;

/// For each shape, the index of the first shape that is equivalent to it under a symmetry of the
/// protocol. This may be its own index.
///
/// With more than seven nodes, or with another number of nodes than the first shape, a shape is
/// equal only to itself. O(nodes! · (2^nodes + nodes² · classes)).
///
/// # Errors
///
/// An invalid protocol, or one with a replica that the shapes do not have.
///
/// ```
/// use cap_model::partition::{Leadership, Protocol, alike};
/// use cap_model::{Shape, splits};
/// use quorum::QuorumSystem;
/// use transport::NodeId;
/// let shapes: Vec<Shape> = splits(3)?.map(|side| Shape::split(3, side).unwrap()).collect();
/// let names: Vec<String> = shapes.iter().map(Shape::to_string).collect();
/// assert_eq!(names, ["split {n0} | {n1 n2}", "split {n0 n1} | {n2}", "split {n0 n2} | {n1}"]);
/// let majority = QuorumSystem::majority((0..3).map(NodeId))?;
/// assert_eq!(alike(&Protocol::Quorum(majority.clone()), &shapes)?, [0, 0, 0]);
/// // The leader makes the difference: the cut-off node may be the leader or a follower.
/// let raft = Protocol::Leader(Leadership::new(majority, NodeId(0))?);
/// assert_eq!(alike(&raft, &shapes)?, [0, 1, 1]);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn alike(protocol: &Protocol, shapes: &[Shape]) -> Result<Vec<usize>, PartitionError> {
    let Some(nodes) = shapes.first().map(Shape::nodes) else {
        return Ok(Vec::new());
    };
    let rules = Rules::new(protocol, nodes)?;
    if nodes > NODES_MAX {
        return Ok((0..shapes.len()).collect());
    }
    let renamings = renamings(&rules, nodes as usize);
    let comparable = || {
        let placed = shapes.iter().enumerate();
        placed.filter(|(_, shape)| shape.nodes() == nodes)
    };
    let mut places: BTreeMap<u64, usize> = BTreeMap::new();
    places.extend(comparable().map(|(place, shape)| (links(shape, None), place)));
    let mut firsts = vec![None; shapes.len()];
    for (place, shape) in comparable() {
        if firsts.get(place).is_some_and(Option::is_some) {
            continue;
        }
        for renaming in &renamings {
            let image = places.get(&links(shape, Some(renaming)));
            if let Some(first) = image.and_then(|&image| firsts.get_mut(image)) {
                first.get_or_insert(place);
            }
        }
    }
    let firsts = firsts.iter().enumerate();
    Ok(firsts.map(|(place, first)| first.unwrap_or(place)).collect())
}

/// A bit for each working directed link, after the renaming.
fn links(shape: &Shape, renaming: Option<&Vec<usize>>) -> u64 {
    let nodes = shape.nodes();
    let place = |node: u32| {
        let renamed = renaming.and_then(|renaming| renaming.get(node as usize));
        renamed.map_or(node as usize, |&place| place)
    };
    let mut links = 0;
    for from in 0..nodes {
        for to in (0..nodes).filter(|&to| shape.works(NodeId(from), NodeId(to))) {
            links |= bit(place(from) * nodes as usize + place(to));
        }
    }
    links
}

/// The renamings that keep the rules, each as the new position of every node.
pub(super) fn renamings(rules: &Rules<'_>, nodes: usize) -> Vec<Vec<usize>> {
    let mut kept = orders(nodes);
    kept.retain(|order| rules.are_kept_by(order, nodes));
    kept
}

/// Every order of this number of positions, which must be small: there are nodes! of them.
pub(super) fn orders(nodes: usize) -> Vec<Vec<usize>> {
    let mut orders: Vec<Vec<usize>> = Vec::from([Vec::new()]);
    for _ in 0..nodes {
        let longer = orders.iter().flat_map(|order| {
            let left = (0..nodes).filter(|next| !order.contains(next));
            left.map(|next| order.iter().copied().chain([next]).collect())
        });
        orders = longer.collect();
    }
    orders
}
