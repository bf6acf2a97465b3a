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

/// The maximum number of nodes to permute. Seven have 5,040 permutations, and their links fit in a
/// `u64`.
const NODES_MAX: u32 = 7;

/// For each shape, the index of the first shape that is equivalent to it under a symmetry of the
/// protocol. This may be its own index.
///
/// A shape is equivalent only to itself if it has more than seven nodes, or a different number of
/// nodes from the first shape. O(nodes! · (2^nodes + nodes² · classes)).
///
/// # Errors
///
/// An invalid protocol, or one with a replica that the shapes do not have.
///
/// ```
/// use cap_model::partition::{Leadership, Protocol, alike};
/// use cap_model::quorum::QuorumSystem;
/// use cap_model::transport::NodeId;
/// use cap_model::{Shape, splits};
/// let shapes: Vec<Shape> = splits(3)?.map(|side| Shape::split(3, side).unwrap()).collect();
/// let names: Vec<String> = shapes.iter().map(Shape::to_string).collect();
/// assert_eq!(names, ["split {n0} | {n1 n2}", "split {n0 n1} | {n2}", "split {n0 n2} | {n1}"]);
/// let majority = QuorumSystem::majority((0..3).map(NodeId))?;
/// assert_eq!(alike(&Protocol::Quorum(majority.clone()), &shapes)?, [0, 0, 0]);
/// // A leader breaks the symmetry: the isolated node is either the leader or a follower.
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

    let symmetries = symmetries(&rules, nodes as usize);
    let comparable = || {
        let indexed = shapes.iter().enumerate();
        indexed.filter(|(_, shape)| shape.nodes() == nodes)
    };
    let mut index_by_links: BTreeMap<u64, usize> = BTreeMap::new();
    index_by_links.extend(comparable().map(|(index, shape)| (links(shape, None), index)));

    // The first shape of each class becomes the representative of all its images.
    let mut representatives = vec![None; shapes.len()];
    for (index, shape) in comparable() {
        if representatives.get(index).is_some_and(Option::is_some) {
            continue;
        }
        for permutation in &symmetries {
            let image = index_by_links.get(&links(shape, Some(permutation)));
            if let Some(first) = image.and_then(|&image| representatives.get_mut(image)) {
                first.get_or_insert(index);
            }
        }
    }

    let representatives = representatives.iter().enumerate();
    Ok(representatives.map(|(index, first)| first.unwrap_or(index)).collect())
}

/// Encodes the working directed links as a bit set, after applying the permutation.
fn links(shape: &Shape, permutation: Option<&Vec<usize>>) -> u64 {
    let nodes = shape.nodes();
    let new_index = |node: u32| {
        let renamed = permutation.and_then(|permutation| permutation.get(node as usize));
        renamed.map_or(node as usize, |&new_index| new_index)
    };

    let mut links = 0;
    for from in 0..nodes {
        for to in (0..nodes).filter(|&to| shape.works(NodeId(from), NodeId(to))) {
            links |= bit(new_index(from) * nodes as usize + new_index(to));
        }
    }
    links
}

/// The permutations that preserve the protocol's requirements. Each maps a node's index to its new
/// index.
pub(super) fn symmetries(rules: &Rules<'_>, nodes: usize) -> Vec<Vec<usize>> {
    let mut kept = permutations(nodes);
    kept.retain(|order| rules.is_invariant_under(order, nodes));
    kept
}

/// All permutations of `0..nodes`. There are `nodes!` of them, so `nodes` must be small.
pub(super) fn permutations(nodes: usize) -> Vec<Vec<usize>> {
    let mut permutations: Vec<Vec<usize>> = Vec::from([Vec::new()]);
    for _ in 0..nodes {
        let longer = permutations.iter().flat_map(|order| {
            let unused = (0..nodes).filter(|next| !order.contains(next));
            unused.map(|next| order.iter().copied().chain([next]).collect())
        });
        permutations = longer.collect();
    }
    permutations
}
