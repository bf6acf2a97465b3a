//! Enumeration of the named partition *shapes* (sets of working links), such as splits and bridges.
//! If a kind has too many shapes, only a sample is listed.
//!
//! 1. *Symmetry.* If a kind is listed completely, permuting the nodes only changes the order. So
//!    protocols that differ only in node IDs get the same results.
//! 2. A kind is listed completely if it has at most [`EXHAUSTIVE_MAX`] shapes. That covers all
//!    splits and bridges of up to nine nodes. Chains and rings are complete up to
//!    [`PERMUTED_NODES_MAX`] nodes.
//! 3. Otherwise there is one shape per node, one per zone, and one in node order. [`shape_count`]
//!    returns the total number.
//! 4. Splits along *zones* are the most likely, and come first, because only the first of several
//!    equivalent shapes is run. Beyond nine nodes, the list isolates each zone and, if there are
//!    few zones, includes every bipartition of them.

use alloc::vec::Vec;

use transport::NodeId;

use super::alike::permutations;
use crate::{CapError, NODES_MAX, Shape, ShapeKind, Side, splits};

/// The maximum number of shapes of a kind that is listed completely.
const EXHAUSTIVE_MAX: f64 = 320.0;

/// The maximum number of nodes for which all permutations are listed. Five nodes have 60 chains.
const PERMUTED_NODES_MAX: u32 = 5;

/// The maximum number of zones for which every bipartition is listed. Beyond that, only single
/// zones are isolated.
const BIPARTITION_ZONES_MAX: usize = 5;

/// The number of shapes of a kind for this number of nodes. [`named_shapes`] lists all of them, or
/// a sample. The result is a float, because 64 nodes have about 10^89 chains.
///
/// With up to three nodes, shapes of different kinds may have the same links. These are listed
/// once.
///
/// ```
/// use cap_model::ShapeKind;
/// use cap_model::partition::shape_count;
/// assert_eq!(shape_count(ShapeKind::Split, 5), 15.0);
/// // Any of five nodes in the middle, between two pairs of the other four.
/// assert_eq!(shape_count(ShapeKind::Bridge, 5), 15.0);
/// assert_eq!(shape_count(ShapeKind::Chain, 9), 181_440.0);
/// ```
#[must_use]
pub fn shape_count(kind: ShapeKind, nodes: u32) -> f64 {
    let product = |from: u32, to: u32| (from..=to).fold(1.0, |all, next| all * f64::from(next));
    let sets = |of: u32| (0..of).fold(1.0, |all, _| all * 2.0);
    let count = f64::from(nodes);

    match kind {
        ShapeKind::Whole => 1.0,
        ShapeKind::Split => sets(nodes) / 2.0 - 1.0,
        ShapeKind::OneWay => sets(nodes) - 2.0,
        ShapeKind::Bridge => {
            let others = nodes.saturating_sub(1);
            let half = others / 2;
            let halves = product(others - half + 1, others) / product(1, half);
            // Equal halves are counted once.
            count * if others.is_multiple_of(2) { halves / 2.0 } else { halves }
        }
        // Each node is linked to all but the opposite one, so the opposite pairs determine the
        // ring.
        ShapeKind::Ring if nodes == 6 => 15.0,
        ShapeKind::Ring => product(1, nodes.saturating_sub(1)) / 2.0,
        ShapeKind::Star => count,
        ShapeKind::ConstrainedElection => count * (count - 1.0),
        ShapeKind::Chain => product(1, nodes) / 2.0,
        ShapeKind::Links => sets(nodes.saturating_mul(nodes.saturating_sub(1))),
    }
}

/// Lists the distinct named shapes of a cluster: fully connected, splits, one-way partitions,
/// bridges, rings of majorities, stars, constrained elections and chains.
///
/// A kind is listed completely for up to nine nodes (one-way: eight; chains and rings: five).
/// Beyond that the list has a sample with about one shape per node and per zone: compare with
/// [`shape_count`]. Zones that are empty or contain all nodes are ignored. O(shapes² · nodes), for
/// at most a few hundred shapes per kind.
///
/// # Errors
///
/// The number of nodes is not in `1..=64`, or a zone has an unknown node.
///
/// ```
/// use cap_model::Side;
/// use cap_model::partition::named_shapes;
/// use cap_model::transport::NodeId;
/// let zones = [[0, 1], [2, 3], [4, 5]].map(|zone| Side::of(zone.map(NodeId)).unwrap());
/// let names: Vec<String> = named_shapes(6, &zones)?.iter().map(|shape| shape.to_string()).collect();
/// assert_eq!(names[..2], ["whole", "split {n0 n1} | {n2 n3 n4 n5}"]);
/// assert!(names.contains(&"split {n0 n1 n4 n5} | {n2 n3}".into()));
/// assert!(names.contains(&"bridge over n5: {n0 n3} | {n1 n2 n4}".into()));
/// assert!(names.contains(&"ring of 5".into()));
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub fn named_shapes(nodes: u32, zones: &[Side]) -> Result<Vec<Shape>, CapError> {
    let all = Side::all(nodes)?;
    for zone in zones {
        if let Some(node) = zone.nodes().find(|&node| !all.contains(node)) {
            return Err(CapError::UnknownNode { node, nodes });
        }
    }

    let is_side = |side: &Side| !side.is_empty() && *side != all;
    let mut shapes = Shapes(Vec::from([Shape::whole(nodes)?]));
    for side in split_sides(all, zones)?.into_iter().filter(is_side) {
        shapes.add(Shape::split(nodes, side)?);
    }
    for side in one_way_sides(all, zones)?.into_iter().filter(is_side) {
        shapes.add(Shape::one_way(nodes, side)?);
        shapes.add(Shape::one_way(nodes, side.complement(nodes))?);
    }
    for (middle, half) in bridges(all) {
        shapes.add(Shape::bridge_between(nodes, middle, half)?);
    }
    shapes.add_permutations(&Shape::ring(nodes)?);

    if nodes > 3 {
        let chosen: Vec<NodeId> =
            if shape_count(ShapeKind::ConstrainedElection, nodes) <= EXHAUSTIVE_MAX {
                all.nodes().collect()
            } else {
                Vec::from([NodeId(0), NodeId(nodes - 1)])
            };
        for centre in all.nodes() {
            shapes.add(Shape::star(nodes, centre)?);
        }
        for &centre in &chosen {
            for &lost in chosen.iter().filter(|&&lost| lost != centre) {
                shapes.add(Shape::constrained_election(nodes, centre, lost)?);
            }
        }
        shapes.add_permutations(&Shape::chain(nodes)?);
    }
    Ok(shapes.0)
}

/// One side of each split: first zones, halves and minorities, then single nodes, then all
/// remaining splits if there are few enough.
fn split_sides(all: Side, zones: &[Side]) -> Result<Vec<Side>, CapError> {
    let nodes = all.len();
    let first = |count: u32| first_of(all, count);
    let minority = nodes.saturating_sub(1) / 2;
    let mut sides: Vec<Side> = multi_node_zones(zones).collect();
    sides.extend([first(nodes / 2), first(nodes.div_ceil(2))]);
    sides.extend([first(minority), first(nodes - minority)]);
    sides.extend(singletons(all));

    if shape_count(ShapeKind::Split, nodes) <= EXHAUSTIVE_MAX {
        sides.extend(splits(nodes)?);
    } else if zones.len() <= BIPARTITION_ZONES_MAX {
        for chosen in 1_u32..1 << zones.len() {
            let chosen = zones.iter().enumerate().filter(|(zone, _)| chosen >> zone & 1 == 1);
            sides.push(chosen.fold(Side::EMPTY, |side, (_, zone)| side.union(*zone)));
        }
    }
    Ok(sides)
}

/// One side of each one-way partition: zones, single nodes, and all remaining sides if there are
/// few enough.
fn one_way_sides(all: Side, zones: &[Side]) -> Result<Vec<Side>, CapError> {
    let mut sides: Vec<Side> = multi_node_zones(zones).chain(singletons(all)).collect();
    if shape_count(ShapeKind::OneWay, all.len()) <= EXHAUSTIVE_MAX {
        sides.extend(splits(all.len())?);
    }
    Ok(sides)
}

/// Pairs each middle node with every half of the other nodes, or only with the first half if there
/// are too many.
fn bridges(all: Side) -> Vec<(NodeId, Side)> {
    let half = all.len().saturating_sub(1) / 2;
    let mut bridges = Vec::new();
    if half == 0 {
        return bridges;
    }

    let is_exhaustive = shape_count(ShapeKind::Bridge, all.len()) <= EXHAUSTIVE_MAX;
    for middle in all.nodes() {
        let others = Side::from_bits(all.bits() & !(1 << middle.0));
        if is_exhaustive {
            let sets = (0..=all.bits()).map(Side::from_bits);
            let halves = sets.filter(|set| set.len() == half && others.includes(*set));
            bridges.extend(halves.map(|half| (middle, half)));
        } else {
            bridges.push((middle, first_of(others, half)));
        }
    }
    bridges
}

/// The zones with several nodes: a zone of one node is listed as that node.
fn multi_node_zones(zones: &[Side]) -> impl Iterator<Item = Side> {
    zones.iter().copied().filter(|zone| zone.len() > 1)
}

fn singletons(all: Side) -> impl Iterator<Item = Side> {
    all.nodes().map(|node| Side::from_bits(1 << node.0))
}

/// The first `count` nodes of a side.
fn first_of(side: Side, count: u32) -> Side {
    let mut first = Side::EMPTY;
    let nodes = side.nodes().take(count.min(NODES_MAX) as usize);
    nodes.for_each(|node| first.insert(node));
    first
}

struct Shapes(Vec<Shape>);

impl Shapes {
    /// Adds the shape, unless another has the same links.
    fn add(&mut self, shape: Shape) {
        if !self.0.iter().any(|known| known.has_links_of(&shape)) {
            self.0.push(shape);
        }
    }

    /// Adds every permutation of the shape, or only the shape itself if it has too many nodes.
    fn add_permutations(&mut self, shape: &Shape) {
        if shape.nodes() > PERMUTED_NODES_MAX {
            return self.add(shape.clone());
        }
        for order in permutations(shape.nodes() as usize) {
            self.add(shape.reordered(&order));
        }
    }
}
