//! Partition shapes: sets of working directed links.
//!
//! # Invariants
//!
//! - A shape has 1 to 64 nodes, numbered from zero; a node always reaches itself.
//! - A *side* is a strongly connected component of the working links. The sides partition the
//!   nodes.
//!
//! | name | links that work | source |
//! |---|---|---|
//! | whole | all | |
//! | split | those within one of two halves | Gilbert and Lynch 2002 |
//! | one-way | all except those into one side, which can send but not receive | |
//! | bridge | those within each of two halves, and all links of one middle node | Jepsen |
//! | star | only the links of one node, the centre (*quorum loss*) | Omni-Paxos 2023 |
//! | constrained election | as in a star, but one node is also cut off from the centre | Omni-Paxos 2023 |
//! | lagging star | as in a constrained election; the centre was isolated earlier, so its log is behind | |
//! | chain | those between neighbours in a line (*chained*) | Omni-Paxos 2023 |
//! | ring | those from each node to enough neighbours on a circle to form a majority (*ring of majorities*) | Jepsen |

use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use transport::NodeId;

use crate::{CapError, Side};

/// A network partition, given as the set of working directed links. [`ShapeKind`] lists the named
/// ones.
///
/// ```
/// use cap_model::transport::NodeId;
/// use cap_model::{Shape, Side};
/// let split = Shape::split(3, Side::of([NodeId(1)])?)?;
/// assert!(!split.works(NodeId(0), NodeId(1)) && split.works(NodeId(0), NodeId(2)));
/// assert_eq!(split.sides(), [Side::of([NodeId(0), NodeId(2)])?, Side::of([NodeId(1)])?]);
/// assert_eq!(split.to_string(), "split {n0 n2} | {n1}");
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Shape {
    name: String,
    kind: ShapeKind,
    /// For each node, the nodes that its messages reach, itself included.
    reach: Vec<Side>,
    /// A node that was isolated before this partition began.
    lagging: Option<NodeId>,
}

/// The kind of a shape.
///
/// ```
/// use cap_model::transport::NodeId;
/// use cap_model::{Shape, ShapeKind};
/// let kind = Shape::star(5, NodeId(0))?.kind();
/// assert_eq!((kind, kind.name()), (ShapeKind::Star, "star"));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum ShapeKind {
    /// All links work.
    Whole,
    /// Two sides with no link between them.
    Split,
    /// One side can send to the others, but receives nothing from them.
    OneWay,
    /// Two halves with one node in common.
    Bridge,
    /// Each node reaches a majority: its nearest neighbours on a circle.
    Ring,
    /// Only the links of one node work: quorum loss.
    Star,
    /// A star in which one node is also isolated from the centre.
    ConstrainedElection,
    /// Only the links between neighbours work.
    Chain,
    /// Any other set of links.
    Links,
}

impl ShapeKind {
    /// The name used in files and reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::Split => "split",
            Self::OneWay => "one-way",
            Self::Bridge => "bridge",
            Self::Ring => "ring",
            Self::Star => "star",
            Self::ConstrainedElection => "constrained-election",
            Self::Chain => "chain",
            Self::Links => "links",
        }
    }
}

impl fmt::Display for ShapeKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Shape {
    /// The shape in which every link works.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn whole(nodes: u32) -> Result<Self, CapError> {
        let name = "whole".to_string();
        Self::from_fn(nodes, (ShapeKind::Whole, name), |_, _| true)
    }

    /// The shape with two sides, and no link between them.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`, or `side` is not a non-empty proper subset of them.
    pub fn split(nodes: u32, side: Side) -> Result<Self, CapError> {
        let other = other_side(nodes, side)?;
        let (first, second) = if side.contains(NodeId(0)) { (side, other) } else { (other, side) };
        let name = alloc::format!("split {first} | {second}");
        Self::from_fn(nodes, (ShapeKind::Split, name), |from, to| {
            side.contains(from) == side.contains(to)
        })
    }

    /// The shape in which the side `deaf` can send to the other nodes, but receives nothing from
    /// them.
    ///
    /// # Errors
    ///
    /// The same as for [`split`](Self::split).
    pub fn one_way(nodes: u32, deaf: Side) -> Result<Self, CapError> {
        let other = other_side(nodes, deaf)?;
        let name = alloc::format!("one-way {deaf} > {other}");
        Self::from_fn(nodes, (ShapeKind::OneWay, name), |from, to| {
            deaf.contains(from) || !deaf.contains(to)
        })
    }

    /// A bridge: `middle` is linked to all nodes, but the nodes with lower IDs have no links to
    /// those with higher IDs.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`, or `middle` is unknown.
    pub fn bridge(nodes: u32, middle: NodeId) -> Result<Self, CapError> {
        check_node(nodes, middle)?;
        let name = alloc::format!("bridge over {middle}");
        Self::from_fn(nodes, (ShapeKind::Bridge, name), |from, to| {
            from == middle || to == middle || (from < middle) == (to < middle)
        })
    }

    /// A bridge: `middle` is linked to all nodes, but `side` has no links to the remaining nodes.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`, `middle` is unknown, or `side` is not a non-empty
    /// proper subset of the other nodes.
    ///
    /// ```
    /// use cap_model::transport::NodeId;
    /// use cap_model::{Shape, Side};
    /// let bridge = Shape::bridge_between(5, NodeId(0), Side::of([NodeId(1), NodeId(3)])?)?;
    /// assert_eq!(bridge.to_string(), "bridge over n0: {n1 n3} | {n2 n4}");
    /// assert!(bridge.works(NodeId(1), NodeId(3)) && !bridge.works(NodeId(1), NodeId(2)));
    /// # Ok::<(), cap_model::CapError>(())
    /// ```
    pub fn bridge_between(nodes: u32, middle: NodeId, side: Side) -> Result<Self, CapError> {
        check_node(nodes, middle)?;
        let mut joined = side;
        joined.insert(middle);
        let other = other_side(nodes, joined)?;
        if side.is_empty() || side.contains(middle) {
            return Err(CapError::NotASide { side, nodes });
        }

        let is_first = side.nodes().next() < other.nodes().next();
        let (first, second) = if is_first { (side, other) } else { (other, side) };
        let name = alloc::format!("bridge over {middle}: {first} | {second}");
        Self::from_fn(nodes, (ShapeKind::Bridge, name), |from, to| {
            from == middle || to == middle || side.contains(from) == side.contains(to)
        })
    }

    /// The *quorum loss* scenario: only the links of `centre` work. With four or more nodes, no
    /// other node reaches a majority, and the centre may still receive the old leader's heartbeats.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`, or `centre` is unknown.
    pub fn star(nodes: u32, centre: NodeId) -> Result<Self, CapError> {
        check_node(nodes, centre)?;
        let name = alloc::format!("star around {centre}");
        Self::from_fn(nodes, (ShapeKind::Star, name), |from, to| from == centre || to == centre)
    }

    /// The *constrained election* scenario: only the links of `centre` work, and `lost` is
    /// isolated. If `lost` was the leader, only `centre` can be elected, although its log may be
    /// behind.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`, or `centre` and `lost` are unknown or equal.
    pub fn constrained_election(
        nodes: u32,
        centre: NodeId,
        lost: NodeId,
    ) -> Result<Self, CapError> {
        check_node(nodes, centre)?;
        check_node(nodes, lost)?;
        if centre == lost {
            let side = Side::of([lost])?;
            return Err(CapError::NotASide { side, nodes });
        }

        let name = alloc::format!("star around {centre} without {lost}");
        let name = (ShapeKind::ConstrainedElection, name);
        Self::from_fn(nodes, name, |from, to| {
            (from == centre || to == centre) && from != lost && to != lost
        })
    }

    /// A constrained election whose centre was isolated earlier, while clients kept writing, so
    /// that its log is behind.
    ///
    /// # Errors
    ///
    /// The same as for [`constrained_election`](Self::constrained_election).
    ///
    /// ```
    /// use cap_model::Shape;
    /// use cap_model::transport::NodeId;
    /// let shape = Shape::lagging_star(5, NodeId(1), NodeId(0))?;
    /// assert_eq!(shape.lagging(), Some(NodeId(1)));
    /// assert!(shape.has_links_of(&Shape::constrained_election(5, NodeId(1), NodeId(0))?));
    /// # Ok::<(), cap_model::CapError>(())
    /// ```
    pub fn lagging_star(nodes: u32, centre: NodeId, lost: NodeId) -> Result<Self, CapError> {
        let shape = Self::constrained_election(nodes, centre, lost)?;
        let name = alloc::format!("{}, which lags", shape.name);
        Ok(Self { name, lagging: Some(centre), ..shape })
    }

    /// A chain: each node is linked only to the nodes with adjacent IDs.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn chain(nodes: u32) -> Result<Self, CapError> {
        let name = (ShapeKind::Chain, "chain".to_string());
        Self::from_fn(nodes, name, |from, to| from.0.abs_diff(to.0) == 1)
    }

    /// A ring of majorities: each node is linked to enough of its nearest neighbours, equally many
    /// in each direction, to form a majority. With four or more nodes, all these majorities differ.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    ///
    /// ```
    /// use cap_model::Shape;
    /// use cap_model::transport::NodeId;
    /// let ring = Shape::ring(5)?;
    /// assert_eq!(ring.to_string(), "ring of 3");
    /// assert!(ring.works(NodeId(0), NodeId(4)) && !ring.works(NodeId(0), NodeId(2)));
    /// # Ok::<(), cap_model::CapError>(())
    /// ```
    pub fn ring(nodes: u32) -> Result<Self, CapError> {
        let steps = (nodes / 2).div_ceil(2);
        let seen = steps.saturating_mul(2).saturating_add(1).min(nodes);
        let name = (ShapeKind::Ring, alloc::format!("ring of {seen}"));
        Self::from_fn(nodes, name, |from, to| {
            let distance = from.0.abs_diff(to.0);
            distance.min(nodes.saturating_sub(distance)) <= steps
        })
    }

    /// The shape in which exactly these directed links work, each given as sender and receiver.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`, or a link has an unknown node.
    pub fn from_links(
        nodes: u32,
        links: impl IntoIterator<Item = (NodeId, NodeId)>,
    ) -> Result<Self, CapError> {
        let name = (ShapeKind::Links, "links".to_string());
        let mut shape = Self::from_fn(nodes, name, |_, _| false)?;
        for (from, to) in links {
            check_node(nodes, from)?;
            check_node(nodes, to)?;
            if let Some(reach) = shape.reach.get_mut(index(from)) {
                reach.insert(to);
            }
        }
        Ok(shape)
    }

    fn from_fn(
        nodes: u32,
        (kind, name): (ShapeKind, String),
        works: impl Fn(NodeId, NodeId) -> bool,
    ) -> Result<Self, CapError> {
        let all = Side::all(nodes)?;
        let row = |from: NodeId| {
            let mut reach = Side::EMPTY;
            let reached = all.nodes().filter(|&to| from == to || works(from, to));
            reached.for_each(|to| reach.insert(to));
            reach
        };
        let reach = all.nodes().map(row).collect();
        Ok(Self { name, kind, reach, lagging: None })
    }

    /// Applies a permutation: node `i` becomes node `order[i]`.
    pub(crate) fn reordered(&self, order: &[usize]) -> Self {
        let node = |position: usize| order.get(position).and_then(|&node| u32::try_from(node).ok());
        let mut name = alloc::format!("{}:", self.name);
        let mut reach = vec![Side::EMPTY; self.reach.len()];
        for (position, reached) in self.reach.iter().enumerate() {
            let Some(from) = node(position) else { continue };
            name.push_str(&alloc::format!(" {}", NodeId(from)));
            if let Some(reach) = reach.get_mut(from as usize) {
                let renamed = reached.nodes().filter_map(|to| node(index(to)));
                renamed.for_each(|to| reach.insert(NodeId(to)));
            }
        }

        let kind = self.kind;
        let renamed =
            |node: NodeId| Some(NodeId(order.get(index(node)).copied()?.try_into().ok()?));
        Self { name, kind, reach, lagging: self.lagging.and_then(renamed) }
    }

    /// The kind of the shape.
    #[must_use]
    pub const fn kind(&self) -> ShapeKind {
        self.kind
    }

    /// The node that was isolated before this partition began, if any.
    #[must_use]
    pub const fn lagging(&self) -> Option<NodeId> {
        self.lagging
    }

    /// The number of nodes.
    #[must_use]
    pub fn nodes(&self) -> u32 {
        // At most 64.
        u32::try_from(self.reach.len()).unwrap_or(u32::MAX)
    }

    /// Whether messages of `from` reach `to`. An unknown node reaches no node.
    #[must_use]
    pub fn works(&self, from: NodeId, to: NodeId) -> bool {
        let reach = self.reach.get(index(from));
        reach.is_some_and(|reach| reach.contains(to))
    }

    /// Whether the direct link between the two works in both directions.
    #[must_use]
    pub fn works_both_ways(&self, one: NodeId, other: NodeId) -> bool {
        self.works(one, other) && self.works(other, one)
    }

    /// Whether the same links work in both shapes, regardless of their names.
    #[must_use]
    pub fn has_links_of(&self, other: &Self) -> bool {
        self.reach == other.reach
    }

    /// Whether no link is cut.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.reach.iter().all(|reach| reach.len() == self.nodes())
    }

    /// The sides, which are the strongly connected components, ordered by their lowest node.
    /// O(nodes²).
    ///
    /// ```
    /// use cap_model::Shape;
    /// use cap_model::transport::NodeId;
    /// // A bridge is a single side. A node that receives no messages is a side of its own.
    /// assert_eq!(Shape::bridge(5, NodeId(2))?.sides().len(), 1);
    /// let deaf = cap_model::Side::of([NodeId(0)])?;
    /// assert_eq!(Shape::one_way(3, deaf)?.sides().len(), 2);
    /// # Ok::<(), cap_model::CapError>(())
    /// ```
    #[must_use]
    pub fn sides(&self) -> Vec<Side> {
        let paths = self.paths();
        let mut sides: Vec<Side> = Vec::new();
        let mut seen = Side::EMPTY;
        for (node, reached) in (0..).map(NodeId).zip(&paths) {
            if seen.contains(node) {
                continue;
            }

            let mut side = Side::EMPTY;
            let mutual = reached.nodes().filter(|&other| {
                let back = paths.get(index(other));
                back.is_some_and(|back| back.contains(node))
            });
            mutual.for_each(|other| side.insert(other));
            seen = seen.union(side);
            sides.push(side);
        }
        sides
    }

    /// The side of a node; empty for an unknown one.
    #[must_use]
    pub fn side_of(&self, node: NodeId) -> Side {
        let sides = self.sides();
        let side = sides.into_iter().find(|side| side.contains(node));
        side.unwrap_or_default()
    }

    /// For each node, the nodes that it reaches along any number of links (Warshall 1962).
    fn paths(&self) -> Vec<Side> {
        let mut paths = self.reach.clone();
        for via in (0..self.nodes()).map(NodeId) {
            let beyond = paths.get(index(via)).copied().unwrap_or_default();
            for reached in &mut paths {
                if reached.contains(via) {
                    *reached = reached.union(beyond);
                }
            }
        }
        paths
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// Enumerates the 2^(nodes - 1) - 1 two-sided splits. Each is given as the side that contains
/// node 0.
///
/// # Errors
///
/// The number of nodes is not in `1..=16`. Sixteen nodes have 32,767 splits.
///
/// ```
/// assert_eq!(cap_model::splits(1)?.count(), 0);
/// assert_eq!(cap_model::splits(3)?.count(), 3);
/// assert_eq!(cap_model::splits(5)?.count(), 15);
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub fn splits(nodes: u32) -> Result<impl Iterator<Item = Side>, CapError> {
    if nodes > 16 {
        return Err(CapError::TooManySplits { nodes });
    }
    let all = Side::all(nodes)?.bits();
    // Combine node 0 with every proper subset of the other nodes.
    let last = all >> 1;
    Ok((0..last).map(|others| Side::from_bits(others << 1 | 1)))
}

/// Every state of the directed links of this number of nodes: 2^(nodes × (nodes - 1)) shapes.
///
/// # Errors
///
/// The number of nodes is not in `1..=5`.
///
/// ```
/// assert_eq!(cap_model::link_states(3)?.count(), 64);
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub fn link_states(nodes: u32) -> Result<impl Iterator<Item = Shape>, CapError> {
    if nodes > 5 {
        return Err(CapError::TooManyLinks { nodes });
    }

    let all = Side::all(nodes)?;
    let links: Vec<(NodeId, NodeId)> = all
        .nodes()
        .flat_map(|from| all.nodes().map(move |to| (from, to)))
        .filter(|(from, to)| from != to)
        .collect();

    let states = 1_u64 << links.len();
    Ok((0..states).map(move |state| {
        let mut reach = vec![Side::EMPTY; all.len() as usize];
        for (node, reach) in (0..).map(NodeId).zip(&mut reach) {
            reach.insert(node);
        }
        for (position, (from, to)) in links.iter().enumerate() {
            if let (true, Some(reach)) = (state >> position & 1 == 1, reach.get_mut(index(*from))) {
                reach.insert(*to);
            }
        }

        let name = alloc::format!("links {state:#x}");
        let kind = ShapeKind::Links;
        Shape { name, kind, reach, lagging: None }
    }))
}

pub(crate) fn index(node: NodeId) -> usize {
    usize::try_from(node.0).unwrap_or(usize::MAX)
}

fn check_node(nodes: u32, node: NodeId) -> Result<(), CapError> {
    if node.0 >= nodes {
        return Err(CapError::UnknownNode { node, nodes });
    }
    Ok(())
}

fn other_side(nodes: u32, side: Side) -> Result<Side, CapError> {
    let all = Side::all(nodes)?;
    if side.is_empty() || side == all || !all.includes(side) {
        return Err(CapError::NotASide { side, nodes });
    }
    Ok(side.complement(nodes))
}
