//! Sides of a partition: sets of mutually reachable nodes.
//!
//! Invariant: a side has at most [`NODES_MAX`] nodes, and is stored as a bit set in one word.

use core::fmt;

use transport::NodeId;

use crate::CapError;

/// The maximum number of nodes in a cluster.
pub const NODES_MAX: u32 = 64;

/// A set of nodes: those that a client is confined to, or one half of a split.
///
/// ```
/// use cap_model::Side;
/// use cap_model::transport::NodeId;
/// let side = Side::of([NodeId(0), NodeId(2)])?;
/// assert_eq!(side.to_string(), "{n0 n2}");
/// assert!(side.is_majority_of(3));
/// assert_eq!(side.complement(3), Side::of([NodeId(1)])?);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Side(u64);

impl Side {
    /// The empty set.
    pub const EMPTY: Self = Self(0);

    /// The set of these nodes.
    ///
    /// # Errors
    ///
    /// A node is numbered 64 or above.
    pub fn of(nodes: impl IntoIterator<Item = NodeId>) -> Result<Self, CapError> {
        let mut side = Self::EMPTY;
        for node in nodes {
            if node.0 >= NODES_MAX {
                return Err(CapError::UnknownNode { node, nodes: NODES_MAX });
            }
            side.insert(node);
        }
        Ok(side)
    }

    /// The set of nodes 0 to `nodes` - 1.
    ///
    /// # Errors
    ///
    /// The number of nodes is not in `1..=64`.
    pub fn all(nodes: u32) -> Result<Self, CapError> {
        match nodes {
            0 => Err(CapError::NoNodes),
            1..=NODES_MAX => Ok(Self(u64::MAX >> (NODES_MAX - nodes))),
            _ => Err(CapError::TooManyNodes { nodes }),
        }
    }

    pub(crate) const fn from_bits(bits: u64) -> Self {
        Self(bits)
    }

    pub(crate) const fn bits(self) -> u64 {
        self.0
    }

    /// Adds a node. An ID of `NODES_MAX` or above is ignored.
    pub(crate) fn insert(&mut self, node: NodeId) {
        self.0 |= bit(node);
    }

    /// Whether the set contains `node`.
    #[must_use]
    pub fn contains(self, node: NodeId) -> bool {
        self.0 & bit(node) != 0
    }

    /// Whether the set is a superset of `other`.
    #[must_use]
    pub const fn includes(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// The union of the two sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The nodes in `0..nodes` that are not in the set.
    #[must_use]
    pub fn complement(self, nodes: u32) -> Self {
        Self(Self::all(nodes).unwrap_or_default().0 & !self.0)
    }

    /// The number of nodes.
    #[must_use]
    pub const fn len(self) -> u32 {
        self.0.count_ones()
    }

    /// Whether the set is empty.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Whether the set is a majority in a cluster of `nodes` nodes.
    #[must_use]
    pub const fn is_majority_of(self, nodes: u32) -> bool {
        self.len() > nodes / 2
    }

    /// The nodes, ascending.
    pub fn nodes(self) -> impl Iterator<Item = NodeId> {
        let mut rest = self.0;
        core::iter::from_fn(move || {
            let lowest = rest.trailing_zeros();
            rest &= rest.checked_sub(1)?;
            Some(NodeId(lowest))
        })
    }
}

fn bit(node: NodeId) -> u64 {
    1_u64.checked_shl(node.0).unwrap_or(0)
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, node) in self.nodes().enumerate() {
            if index > 0 {
                f.write_str(" ")?;
            }
            write!(f, "{node}")?;
        }
        f.write_str("}")
    }
}
