//! Enumeration of the named partition shapes, with a sample where there are too many.
//!
//! 1. *Symmetry.* If a kind is listed completely, permuting the nodes only changes the order. So
//!    protocols that differ only in node IDs get the same results.
//! 2. A kind is listed completely if it has at most [`EACH_MAX`] shapes. That covers all splits and
//!    bridges of up to nine nodes. Chains and rings are complete up to [`ORDERED_NODES_MAX`] nodes.
//! 3. Otherwise there is one shape per node, one per zone, and one in node order. [`shape_count`]
//!    returns the total number.
//! 4. Splits along *zones* are the most likely, and come first, because only the first of several
//!    equivalent shapes is run. Beyond nine nodes, the list isolates each zone and, if there are
//!    few zones, includes every bipartition of them.

use alloc::vec::Vec;

use transport::NodeId;

use super::alike::orders;
use crate::{CapError, NODES_MAX, Shape, ShapeKind, Side, splits};

/// The maximum number of shapes of a kind that is listed completely.
const EACH_MAX: f64 = 320.0;

/// The maximum number of nodes whose orders are all tried: 60 chains.
const ORDERED_NODES_MAX: u32 = 5;

/// The maximum number of zones for which every way to divide them in two is a shape; beyond that,
/// only each zone alone is.
const ZONES_PARTED_MAX: usize = 5;

/// The number of shapes of a kind for this number of nodes. [`named_shapes`] has all of them, or a
/// selection. It is a float, since 64 nodes have 10^89 chains.
///
/// For one to three nodes some kinds have the same links under another name; these are made once.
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
        // Each node has all others but the opposite one, so a ring is given by its opposite pairs.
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
/// No node or more than 64; a zone with a node that the cluster does not have.
///
/// ```
/// use cap_model::Side;
/// use cap_model::partition::named_shapes;
/// use transport::NodeId;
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
    for side in deaf_sides(all, zones)?.into_iter().filter(is_side) {
        shapes.add(Shape::one_way(nodes, side)?);
        shapes.add(Shape::one_way(nodes, side.complement(nodes))?);
    }
    for (middle, half) in bridges(all) {
        shapes.add(Shape::bridge_between(nodes, middle, half)?);
    }
    shapes.add_ordered(&Shape::ring(nodes)?);
    if nodes > 3 {
        let chosen: Vec<NodeId> = if shape_count(ShapeKind::ConstrainedElection, nodes) <= EACH_MAX
        {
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
        shapes.add_ordered(&Shape::chain(nodes)?);
    }
    Ok(shapes.0)
}

/// One side of each split: zones, halves and minorities first, then each node, and all others if
/// they are few.
fn split_sides(all: Side, zones: &[Side]) -> Result<Vec<Side>, CapError> {
    let nodes = all.len();
    let first = |count: u32| first_of(all, count);
    let minority = nodes.saturating_sub(1) / 2;
    let mut sides: Vec<Side> = shared(zones).collect();
    sides.extend([first(nodes / 2), first(nodes.div_ceil(2))]);
    sides.extend([first(minority), first(nodes - minority)]);
    sides.extend(alone(all));
    if shape_count(ShapeKind::Split, nodes) <= EACH_MAX {
        sides.extend(splits(nodes)?);
    } else if zones.len() <= ZONES_PARTED_MAX {
        for chosen in 1_u32..1 << zones.len() {
            let chosen = zones.iter().enumerate().filter(|(zone, _)| chosen >> zone & 1 == 1);
            sides.push(chosen.fold(Side::EMPTY, |side, (_, zone)| side.union(*zone)));
        }
    }
    Ok(sides)
}

/// The sides that hear no other, or that no other hears: the zones, each node, and all others if
/// they are few.
fn deaf_sides(all: Side, zones: &[Side]) -> Result<Vec<Side>, CapError> {
    let mut sides: Vec<Side> = shared(zones).chain(alone(all)).collect();
    if shape_count(ShapeKind::OneWay, all.len()) <= EACH_MAX {
        sides.extend(splits(all.len())?);
    }
    Ok(sides)
}

/// Every node with every half of the others; if those are too many, with the first half.
fn bridges(all: Side) -> Vec<(NodeId, Side)> {
    let half = all.len().saturating_sub(1) / 2;
    let mut bridges = Vec::new();
    if half == 0 {
        return bridges;
    }
    let is_each = shape_count(ShapeKind::Bridge, all.len()) <= EACH_MAX;
    for middle in all.nodes() {
        let others = Side::from_bits(all.bits() & !(1 << middle.0));
        if is_each {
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
fn shared(zones: &[Side]) -> impl Iterator<Item = Side> {
    zones.iter().copied().filter(|zone| zone.len() > 1)
}

fn alone(all: Side) -> impl Iterator<Item = Side> {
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

    /// Adds the shape in every order of the nodes, if those are few.
    fn add_ordered(&mut self, shape: &Shape) {
        if shape.nodes() > ORDERED_NODES_MAX {
            return self.add(shape.clone());
        }
        for order in orders(shape.nodes() as usize) {
            self.add(shape.reordered(&order));
        }
    }
}
