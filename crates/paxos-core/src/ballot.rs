//! Ballots (proposal numbers) and proposals.

use core::fmt;

use transport::NodeId;

/// A ballot: the proposal number of one attempt to get a value chosen.
///
/// Ballots are totally ordered, by round and then by node. Only the node in a ballot may use it,
/// and it proposes at most one value in it. Proposers thus draw from disjoint sets of numbers, as
/// §2.2 of *Paxos Made Simple* requires.
///
/// ```
/// use paxos_core::Ballot;
/// use paxos_core::transport::NodeId;
/// let first = Ballot::above(None, NodeId(2)).unwrap();
/// assert_eq!(first, Ballot::new(1, NodeId(2)));
/// // A node with a higher ID gets a higher ballot in the same round.
/// assert_eq!(Ballot::above(Some(first), NodeId(3)), Some(Ballot { round: 1, node: NodeId(3) }));
/// assert_eq!(Ballot::above(Some(first), NodeId(1)), Some(Ballot { round: 2, node: NodeId(1) }));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Ballot {
    /// The round, from 1 to [`ROUND_MAX`](Self::ROUND_MAX).
    pub round: u64,
    /// The proposer that owns the ballot.
    pub node: NodeId,
}

impl Ballot {
    /// The highest round that a node uses or accepts, 2⁴⁸. At a thousand rounds per second it lasts
    /// about nine thousand years, so a higher round indicates a faulty sender.
    pub const ROUND_MAX: u64 = 1 << 48;

    /// Creates the ballot of `node` in `round`. To preempt another ballot, use
    /// [`above`](Self::above).
    #[must_use]
    pub const fn new(round: u64, node: NodeId) -> Self {
        Self { round, node }
    }

    /// The lowest ballot of `node` that is higher than `other`, or its first ballot if `other` is
    /// `None`. Returns `None` when the rounds are exhausted.
    #[must_use]
    pub fn above(other: Option<Self>, node: NodeId) -> Option<Self> {
        let Some(other) = other else {
            return Some(Self { round: 1, node });
        };

        // The node ID breaks ties, so a higher ID needs no new round.
        if node > other.node {
            let round = other.round;
            return Some(Self { round, node }).filter(|ballot| ballot.is_in_range());
        }

        let round = other.round.checked_add(1)?;
        Some(Self { round, node }).filter(|ballot| ballot.is_in_range())
    }

    /// Whether the round is within the valid range.
    pub(crate) const fn is_in_range(&self) -> bool {
        self.round <= Self::ROUND_MAX
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ballot {}.{}", self.round, self.node)
    }
}

/// A proposal: a ballot and the value proposed in it.
///
/// A ballot has at most one value, so it identifies its proposal.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Proposal<V> {
    /// The ballot.
    pub ballot: Ballot,
    /// The value.
    pub value: V,
}
