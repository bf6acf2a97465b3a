//! Error types for quorum systems and expressions.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Debug};

use crate::{
    EXPRESSION_DEPTH_MAX, EXPRESSION_SIZE_MAX, Expected, MEMBERS_MAX, Position, Side, WEIGHT_MAX,
    ZONES_MAX,
};

/// An error from building or querying a quorum system.
///
/// ```
/// use quorum::{QuorumError, QuorumSystem};
/// let error = QuorumSystem::flexible(["a", "b", "c", "d"], 2, 2).unwrap_err();
/// assert_eq!(error, QuorumError::Disjoint { read: vec!["a", "b"], write: vec!["c", "d"] });
/// assert_eq!(
///     error.to_string(),
///     r#"the read quorum {"a", "b"} and the write quorum {"c", "d"} have no member in common"#
/// );
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum QuorumError<N: Debug> {
    /// There are no members.
    #[error("a quorum system needs at least one member")]
    NoMembers,
    /// A member is listed twice.
    #[error("member {node:?} is named twice")]
    Repeated {
        /// The member.
        node: N,
    },
    /// A member has zero weight, so no quorum would depend on it.
    #[error("member {node:?} has no weight")]
    NoWeight {
        /// The member.
        node: N,
    },
    /// There are more members than [`MEMBERS_MAX`].
    #[error("there are at least {count} members, and a quorum system has at most {MEMBERS_MAX}")]
    TooManyMembers {
        /// The count at which the limit was exceeded; the input may have more.
        count: usize,
    },
    /// The total weight exceeds [`WEIGHT_MAX`].
    #[error("the total weight is at least {weight}, which exceeds the limit of {WEIGHT_MAX}")]
    TooHeavy {
        /// The running total at which the limit was exceeded.
        weight: u64,
    },
    /// A threshold is zero or exceeds the total weight.
    #[error("the {side} threshold must be between 1 and the total weight {total}, but is {weight}")]
    OutOfReach {
        /// Whether it is the read or the write threshold.
        side: Side,
        /// The requested threshold.
        weight: u64,
        /// The total weight.
        total: u64,
    },
    /// A read quorum and a write quorum do not intersect, so a read could miss a write.
    #[error(
        "the read quorum {} and the write quorum {} have no member in common",
        Set(.read),
        Set(.write)
    )]
    Disjoint {
        /// A read quorum, in member order. The error message shows only its first few members.
        read: Vec<N>,
        /// A write quorum: all other members.
        write: Vec<N>,
    },
    /// An expression is invalid or too complex, or the nodes do not fit a construction.
    #[error(transparent)]
    Expression(#[from] ExpressionError),
    /// A node's failure probability is NaN or outside `0..=1`.
    #[error("the probability of failure of {node:?} is not between 0 and 1")]
    NotAProbability {
        /// The node.
        node: N,
    },
    /// A zone's failure probability is missing, NaN or outside `0..=1`.
    #[error("the probability of failure of zone {zone} is not between 0 and 1")]
    NotAZone {
        /// The index of the zone.
        zone: usize,
    },
    /// More than [`ZONES_MAX`](crate::ZONES_MAX) zones have a failure probability strictly between
    /// 0 and 1.
    #[error("there are {count} zones that may fail, and at most {ZONES_MAX} are supported")]
    TooManyZones {
        /// The number of such zones.
        count: usize,
    },
    /// A node's price is negative or NaN.
    #[error("the price of {node:?} is negative or NaN")]
    NotAPrice {
        /// The node.
        node: N,
    },
}

/// An error from building, parsing or analyzing an expression.
///
/// ```
/// use quorum::Expression;
/// let error = "a*b + (c*".parse::<Expression<String>>().unwrap_err();
/// assert_eq!(
///     error.to_string(),
///     "line 1, column 10: expected a node or an opening parenthesis, and found the end"
/// );
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ExpressionError {
    /// The text is not an expression.
    #[error("{at}: expected {expected}, and found {}", FoundChar(.found))]
    Syntax {
        /// The position of the error.
        at: Position,
        /// The input that would have been valid there.
        expected: Expected,
        /// The character found there; `None` at the end.
        found: Option<char>,
    },
    /// A name does not belong to any node.
    #[error("{at}: there is no node {name:?}")]
    UnknownNode {
        /// The position of the name.
        at: Position,
        /// The name.
        name: String,
    },
    /// The threshold of a `choose` is zero or exceeds its number of operands.
    #[error("{}cannot choose {needed} of {of}: the threshold must be between 1 and {of}", PositionPrefix(.at))]
    OutOfReach {
        /// The position of the `choose`, if it was parsed from text.
        at: Option<Position>,
        /// The threshold.
        needed: u64,
        /// The number of operands.
        of: u64,
    },
    /// An `any`, `all` or `choose` has no operands.
    #[error("an expression needs at least one part")]
    Empty,
    /// There are more nodes and gates than [`EXPRESSION_SIZE_MAX`].
    #[error(
        "the expression has at least {size} nodes and gates, but the limit is \
         {EXPRESSION_SIZE_MAX}"
    )]
    TooLarge {
        /// The count at which the limit was exceeded.
        size: usize,
    },
    /// Gates or parentheses are nested more than [`EXPRESSION_DEPTH_MAX`] deep.
    #[error(
        "the expression is at least {depth} levels deep, but the limit is {EXPRESSION_DEPTH_MAX}"
    )]
    TooDeep {
        /// The depth at which the limit was exceeded.
        depth: usize,
    },
    /// There are more distinct nodes than [`MEMBERS_MAX`].
    #[error("the expression has {count} distinct nodes, but the limit is {MEMBERS_MAX}")]
    TooManyNodes {
        /// The number of distinct nodes.
        count: usize,
    },
    /// A postorder list of steps has a missing or surplus operand.
    #[error("the steps do not form a single expression")]
    Malformed,
    /// The number of minimal quorums, or of intermediate candidates, exceeds the limit.
    #[error("there are more than {most} minimal quorums or intermediate candidates")]
    TooManyQuorums {
        /// The limit.
        most: usize,
    },
    /// The exact computation exceeds the search limit, because nodes are repeated too often.
    #[error("too many repeated nodes: the exact search exceeds {states} states")]
    Entangled {
        /// The search limit, [`SEARCH_MAX`](crate::SEARCH_MAX).
        states: usize,
    },
    /// The number of nodes does not fit the construction.
    #[error("{construction} of {size} nodes does not exist: {rule}")]
    Unbuildable {
        /// The name of the construction.
        construction: &'static str,
        /// The number of nodes.
        size: usize,
        /// A description of the valid sizes.
        rule: &'static str,
    },
}

impl ExpressionError {
    pub(crate) const fn out_of_reach(needed: u64, of: u64) -> Self {
        let at = None;
        Self::OutOfReach { at, needed, of }
    }
}

struct FoundChar<'a>(&'a Option<char>);

impl fmt::Display for FoundChar<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(found) => write!(f, "{found:?}"),
            None => f.write_str("the end"),
        }
    }
}

struct PositionPrefix<'a>(&'a Option<Position>);

impl fmt::Display for PositionPrefix<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(at) => write!(f, "{at}: "),
            None => Ok(()),
        }
    }
}

/// The maximum number of members shown for a quorum, which may have a thousand.
const SHOWN_MAX: usize = 5;

/// Formats a set as `{a, b}`, or a large one as `{a, b, c, d, e, … and 2 more}`.
struct Set<'a, N>(&'a [N]);

impl<N: Debug> fmt::Display for Set<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut set = f.debug_set();
        set.entries(self.0.iter().take(SHOWN_MAX));
        match self.0.len().saturating_sub(SHOWN_MAX) {
            0 => {}
            more => {
                set.entry(&format_args!("… and {more} more"));
            }
        }
        set.finish()
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::SHOWN_MAX;
    use crate::{MEMBERS_MAX, QuorumError, QuorumSystem};

    #[test]
    fn large_quorums_are_abbreviated_in_message() {
        let half = MEMBERS_MAX / 2;
        let error = QuorumSystem::flexible(0..MEMBERS_MAX, half, half).expect_err("disjoint");
        let QuorumError::Disjoint { read, write } = &error else {
            panic!("not disjoint: {error}");
        };

        assert_eq!((read.len(), write.len()), (half, half));
        assert_eq!(
            error.to_string(),
            "the read quorum {0, 1, 2, 3, 4, … and 507 more} and the write quorum \
             {512, 513, 514, 515, 516, … and 507 more} have no member in common"
        );
    }

    #[test]
    fn abbreviation_starts_above_shown_max() {
        let size = SHOWN_MAX;
        let error = QuorumSystem::flexible(0..2 * size, size, size).expect_err("disjoint");
        assert!(!error.to_string().contains('…'), "{error}");

        let error = QuorumSystem::flexible(0..2 * size + 1, size + 1, size).expect_err("disjoint");
        assert!(error.to_string().contains("{0, 1, 2, 3, 4, … and 1 more}"), "{error}");
        assert!(error.to_string().contains("{6, 7, 8, 9, 10}"), "{error}");
    }
}
