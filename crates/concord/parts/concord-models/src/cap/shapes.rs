//! Partition shapes that `concord cap` measures: all two-sided splits, and partial partitions.

use std::fmt;

use cap_model::{CapError, Shape, Side, splits};
use transport::NodeId;

/// A family of partition shapes, which the results table reports together.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Family {
    /// No partition.
    Whole,
    /// A two-sided split, with the sizes of its sides in ascending order.
    Split(u32, u32),
    /// One node receives no messages.
    OneWay,
    /// Two sides linked by one node, with their sizes in ascending order.
    Bridge(u32, u32),
    /// Each node is linked to its two neighbours only.
    Chain,
    /// Each node is linked to one central node only.
    Star,
    /// A star, and one isolated node.
    StarLost,
    /// Like `StarLost`, but the central node lags because it was isolated earlier.
    StarLags,
}

impl Family {
    /// The name in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::Split(..) => "split",
            Self::OneWay => "one-way",
            Self::Bridge(..) => "bridge",
            Self::Chain => "chain",
            Self::Star => "star",
            Self::StarLost => "constrained-election",
            Self::StarLags => "lagging-star",
        }
    }
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Split(less, more) => write!(f, "split {less}|{more}"),
            Self::Bridge(less, more) => write!(f, "bridge {less}|{more}"),
            Self::Whole => f.write_str("none"),
            Self::StarLost => f.write_str("star + one"),
            Self::StarLags => f.write_str("late star"),
            other => f.write_str(other.name()),
        }
    }
}

/// Every shape that is measured.
pub(super) fn all(nodes: u32) -> Result<Vec<(Family, Shape)>, CapError> {
    let each = || (0..nodes).map(NodeId);
    let mut shapes = vec![(Family::Whole, Shape::whole(nodes)?)];
    for side in splits(nodes)? {
        let (one, other) = (side.len(), nodes - side.len());
        let family = Family::Split(one.min(other), one.max(other));
        shapes.push((family, Shape::split(nodes, side)?));
    }

    if nodes > 1 {
        for node in each() {
            let unreachable = Side::of([node])?;
            shapes.push((Family::OneWay, Shape::one_way(nodes, unreachable)?));
        }
    }

    // With fewer than three nodes, the remaining shapes duplicate those above.
    if nodes > 2 {
        for middle in each().skip(1).take(nodes as usize - 2) {
            let (one, other) = (middle.0, nodes - 1 - middle.0);
            let family = Family::Bridge(one.min(other), one.max(other));
            shapes.push((family, Shape::bridge(nodes, middle)?));
        }
    }

    if nodes > 3 {
        shapes.push((Family::Chain, Shape::chain(nodes)?));
        for centre in each() {
            shapes.push((Family::Star, Shape::star(nodes, centre)?));
            for lost in each().filter(|&lost| lost != centre) {
                let shape = Shape::constrained_election(nodes, centre, lost)?;
                shapes.push((Family::StarLost, shape));
                shapes.push((Family::StarLags, Shape::lagging_star(nodes, centre, lost)?));
            }
        }
    }
    Ok(shapes)
}
