//! `QuorumSystem`: members with read and write quorums that are checked to intersect.
//!
//! # Invariants
//!
//! 1. Quorums are defined either by member weights with a read and a write threshold, or by two
//!    expressions.
//! 2. *Every read quorum intersects every write quorum.* The constructors reject anything else.
//! 3. Quorums are upward closed: a superset of a quorum is a quorum.
//! 4. The set of all members is both a read and a write quorum, and the empty set is neither.
//!
//! For weights, intersection is a subset-sum problem, which `disjoint` solves exactly. Thresholds
//! whose sum does not exceed the total weight can still be safe, because weights are indivisible:
//! for example, weights 2, 2 and 2 with both thresholds 3. For expressions, `intersection` decides
//! intersection exactly or returns an error at its work limit.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::fmt::{self, Debug};

use crate::disjoint::disjoint;
use crate::formula::Step;
use crate::node_set::NodeSet;
use crate::pair::{Pair, split_members};
use crate::{EXPRESSION_SIZE_MAX, Expression, ExpressionError, QuorumError};

/// The maximum number of members of a system.
pub const MEMBERS_MAX: usize = 1_024;

/// The maximum total weight of a system.
pub const WEIGHT_MAX: u64 = 65_536;

/// The maximum number of members for which `write_watermark` uses a stack buffer.
const STACK_MEMBERS_MAX: usize = 64;

/// Selects the read quorums or the write quorums of a system.
///
/// ```
/// assert_eq!(quorum::Side::Read.to_string(), "read");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Side {
    /// Read quorums: phase 1 of Paxos, the votes of a Raft election, the queries of a register.
    Read,
    /// Write quorums: phase 2 of Paxos, the replicas that commit a Raft entry, the updates of a
    /// register.
    Write,
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Read => "read",
            Self::Write => "write",
        })
    }
}

/// A read-write quorum system in which every read quorum intersects every write quorum.
///
/// `N` is the node identifier. The system holds no protocol state: a protocol tracks its own
/// responses, and queries the system with a predicate over the members. Two systems are equal if
/// they have the same members, weights and thresholds, in any order, or equal expressions.
///
/// | constructor | read quorum | write quorum | source |
/// |---|---|---|---|
/// | [`majority`](Self::majority) | more than half | more than half | Thomas 1979 |
/// | [`weighted`](Self::weighted) | more than half of the weight | the same | Gifford 1979 |
/// | [`flexible`](Self::flexible) | `read_size` nodes | `write_size` nodes | Howard, Malkhi and Spiegelman 2016 |
/// | [`weighted_flexible`](Self::weighted_flexible) | `read_weight` | `write_weight` | Gifford 1979 |
/// | [`from_reads`](Self::from_reads) | an expression | its dual | Whittaker et al. 2021 |
/// | [`new`](Self::new) | an expression | an expression | Whittaker et al. 2021 |
///
/// [`grid`](Self::grid), [`maekawa`](Self::maekawa), [`tree`](Self::tree),
/// [`hierarchical`](Self::hierarchical), [`crumbling_wall`](Self::crumbling_wall),
/// [`triangular_wall`](Self::triangular_wall), [`wheel`](Self::wheel) and
/// [`projective_plane`](Self::projective_plane) build the classic constructions.
///
/// ```
/// use quorum::QuorumSystem;
/// let system = QuorumSystem::majority(["a", "b", "c"])?;
/// assert!(system.is_write_quorum(|node| *node != "b"));
/// assert!(!system.is_write_quorum(|node| *node == "b"));
/// # Ok::<(), quorum::QuorumError<&str>>(())
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct QuorumSystem<N> {
    /// Sorted by node. Weights are positive, and are 1 if expressions define the quorums.
    pub(crate) members: Vec<(N, u64)>,
    pub(crate) rule: Rule,
    is_read_self_intersecting: bool,
}

/// The definition of the quorums.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Rule {
    Weights { read: u64, write: u64 },
    Expressions(Box<Pair>),
}

impl<N: Clone + Debug + Ord> QuorumSystem<N> {
    /// Creates a majority system: any set of more than half of the nodes is a read and write
    /// quorum.
    ///
    /// # Errors
    ///
    /// There are no nodes or too many, or a node is repeated.
    pub fn majority(nodes: impl IntoIterator<Item = N>) -> Result<Self, QuorumError<N>> {
        Self::weighted(nodes.into_iter().map(|node| (node, 1)))
    }

    /// Creates a weighted majority: any set with more than half of the total weight is a read and
    /// write quorum.
    ///
    /// # Errors
    ///
    /// As for [`majority`](Self::majority). Also fails if a weight is zero, or if the total exceeds
    /// [`WEIGHT_MAX`].
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::weighted([("big", 2), ("left", 1), ("right", 1)])?;
    /// assert!(system.is_write_quorum(|node| *node != "left"));
    /// assert!(!system.is_write_quorum(|node| *node != "big"));
    /// # Ok::<(), quorum::QuorumError<&str>>(())
    /// ```
    pub fn weighted(nodes: impl IntoIterator<Item = (N, u64)>) -> Result<Self, QuorumError<N>> {
        let (members, total) = checked_members(nodes)?;
        let threshold = total / 2 + 1;
        Self::checked(members, total, threshold, threshold)
    }

    /// Creates a Flexible Paxos system: any `read_size` nodes are a read quorum, and any
    /// `write_size` nodes are a write quorum.
    ///
    /// # Errors
    ///
    /// As for [`majority`](Self::majority). Also fails if a size is zero or exceeds the number of
    /// nodes, or if `read_size + write_size` does not exceed the number of nodes.
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// // Write to any two of five, read from any four.
    /// assert!(QuorumSystem::flexible(1..=5, 4, 2).is_ok());
    /// assert!(QuorumSystem::flexible(1..=5, 3, 2).is_err());
    /// ```
    pub fn flexible(
        nodes: impl IntoIterator<Item = N>,
        read_size: usize,
        write_size: usize,
    ) -> Result<Self, QuorumError<N>> {
        let weight = |size| u64::try_from(size).unwrap_or(u64::MAX);
        let nodes = nodes.into_iter().map(|node| (node, 1));
        Self::weighted_flexible(nodes, weight(read_size), weight(write_size))
    }

    /// Creates a weighted voting system with separate read and write thresholds.
    ///
    /// O(members · log members), plus O(members × total weight / 64) if the sum of the thresholds
    /// does not exceed the total weight.
    ///
    /// # Errors
    ///
    /// As for [`weighted`](Self::weighted). Also fails if a threshold is zero or exceeds the total
    /// weight, or with [`Disjoint`](QuorumError::Disjoint) if two quorums do not intersect.
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// let nodes = [("a", 2), ("b", 2), ("c", 2)];
    /// // 3 + 3 does not exceed 6, but all quorums intersect because no set weighs exactly 3.
    /// assert!(QuorumSystem::weighted_flexible(nodes, 3, 3).is_ok());
    /// assert!(QuorumSystem::weighted_flexible(nodes, 4, 2).is_err());
    /// ```
    pub fn weighted_flexible(
        nodes: impl IntoIterator<Item = (N, u64)>,
        read_weight: u64,
        write_weight: u64,
    ) -> Result<Self, QuorumError<N>> {
        let (members, total) = checked_members(nodes)?;
        Self::checked(members, total, read_weight, write_weight)
    }

    fn checked(
        members: Vec<(N, u64)>,
        total: u64,
        read_weight: u64,
        write_weight: u64,
    ) -> Result<Self, QuorumError<N>> {
        for (side, weight) in [(Side::Read, read_weight), (Side::Write, write_weight)] {
            if !(1..=total).contains(&weight) {
                return Err(QuorumError::OutOfReach { side, weight, total });
            }
        }

        if let Some(chosen) = disjoint(&members, total, read_weight, write_weight) {
            let (read, write) = split_members(&members, &to_node_set(&chosen));
            return Err(QuorumError::Disjoint { read, write });
        }

        let is_read_self_intersecting =
            disjoint(&members, total, read_weight, read_weight).is_none();
        Ok(Self {
            members,
            rule: Rule::Weights { read: read_weight, write: write_weight },
            is_read_self_intersecting,
        })
    }

    /// Creates a system from a read expression and a write expression.
    ///
    /// The intersection check takes one pass per operand if one side is the dual of the other, or
    /// if one side is an any-of of flat thresholds and the other repeats nodes only across
    /// different operands of an any-of. Otherwise it is a bounded search.
    ///
    /// # Errors
    ///
    /// [`Disjoint`](QuorumError::Disjoint) if two quorums do not intersect.
    /// [`Entangled`](ExpressionError::Entangled) if computing the intersection, the resilience or
    /// the minimum quorum size exceeds the search limit. Also fails if there are too many nodes.
    ///
    /// ```
    /// use quorum::{Expression, QuorumSystem};
    /// let parse = |text: &str| text.parse::<Expression<String>>();
    /// let (rows, columns) = (parse("a*b + c*d")?, parse("a*c + b*d")?);
    /// assert!(QuorumSystem::new(rows.clone(), columns).is_ok());
    /// assert!(QuorumSystem::new(rows.clone(), rows).is_err());
    /// # Ok::<(), quorum::QuorumError<String>>(())
    /// ```
    pub fn new(reads: Expression<N>, writes: Expression<N>) -> Result<Self, QuorumError<N>> {
        Pair::new(&reads, Some(&writes)).map(Self::from_pair)
    }

    /// Creates a system from its read quorums. The write quorums are the dual: all sets that
    /// intersect every read quorum.
    ///
    /// # Errors
    ///
    /// [`Entangled`](ExpressionError::Entangled) if the analysis exceeds the search limit.
    ///
    /// ```
    /// use quorum::{Expression, QuorumSystem, Side};
    /// let system = QuorumSystem::from_reads("a*b*c + d*e*f".parse::<Expression<String>>()?)?;
    /// assert!(system.is_write_quorum(|node| ["a", "f"].contains(&node.as_str())));
    /// assert_eq!((system.resilience(Side::Read), system.resilience(Side::Write)), (1, 2));
    /// # Ok::<(), quorum::QuorumError<String>>(())
    /// ```
    pub fn from_reads(reads: Expression<N>) -> Result<Self, QuorumError<N>> {
        Pair::new(&reads, None).map(Self::from_pair)
    }

    /// Creates a system from its write quorums. The read quorums are the dual.
    ///
    /// # Errors
    ///
    /// See [`from_reads`](Self::from_reads).
    ///
    /// ```
    /// use quorum::{Expression, QuorumSystem};
    /// let system = QuorumSystem::from_writes("a*b".parse::<Expression<String>>()?)?;
    /// assert!(system.is_read_quorum(|node| node == "b"));
    /// # Ok::<(), quorum::QuorumError<String>>(())
    /// ```
    pub fn from_writes(writes: Expression<N>) -> Result<Self, QuorumError<N>> {
        Self::from_reads(writes.dual())
    }

    fn from_pair((members, pair): (Vec<(N, u64)>, Pair)) -> Self {
        Self {
            members,
            is_read_self_intersecting: pair.disjoint_reads.is_none(),
            rule: Rule::Expressions(Box::new(pair)),
        }
    }

    /// Returns the quorums of `side` as an expression.
    ///
    /// A member of weight `w` occurs `w` times in a `choose`. A member that no quorum of this side
    /// needs may be omitted.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](ExpressionError::TooLarge) if the weights exceed the size limit of expressions.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let system = QuorumSystem::weighted([("a", 2), ("b", 1), ("c", 1)])?;
    /// assert_eq!(system.expression(Side::Read)?.to_string(), "choose(3, a, a, b, c)");
    /// # Ok::<(), quorum::QuorumError<&str>>(())
    /// ```
    pub fn expression(&self, side: Side) -> Result<Expression<N>, ExpressionError> {
        let needed = match &self.rule {
            Rule::Expressions(pair) => {
                return Ok(Expression::from_formula(pair.formula(side), &self.members));
            }
            Rule::Weights { read, write } => for_side(side, *read, *write),
        };

        // Weight above the threshold makes no difference, so it is capped to keep the result small.
        let total: u64 = self.members.iter().map(|(_, weight)| weight.min(&needed)).sum();
        let size = usize::try_from(total).unwrap_or(usize::MAX).saturating_add(1);
        let (Ok(needed), Ok(of)) = (u16::try_from(needed), u16::try_from(total)) else {
            return Err(ExpressionError::TooLarge { size });
        };
        if size > EXPRESSION_SIZE_MAX {
            return Err(ExpressionError::TooLarge { size });
        }

        let mut steps = Vec::with_capacity(size);
        for (index, (_, weight)) in (0_u16..).zip(&self.members) {
            let times = u16::try_from(*weight).unwrap_or(needed).min(needed);
            steps.extend((0..times).map(|_| Step::Node(index)));
        }
        steps.push(Step::Choose { needed, of });
        Expression::from_steps(self.members().cloned().collect(), steps)
    }
}

/// The indexes of the chosen members.
fn to_node_set(chosen: &[bool]) -> NodeSet {
    let chosen = chosen.iter().enumerate();
    chosen.filter(|(_, chosen)| **chosen).map(|(index, _)| index).collect()
}

impl<N> QuorumSystem<N> {
    /// A hash of the weights and the definition of the quorums, without the members' names.
    ///
    /// Equal systems have the same fingerprint on every platform and in every release, so a log can
    /// store it to detect an edited configuration.
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// let majority = QuorumSystem::majority([1, 2, 3])?.fingerprint();
    /// assert_eq!(majority, QuorumSystem::flexible([1, 2, 3], 2, 2)?.fingerprint());
    /// assert_ne!(majority, QuorumSystem::flexible([1, 2, 3], 1, 3)?.fingerprint());
    /// # Ok::<(), quorum::QuorumError<i32>>(())
    /// ```
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        // FNV-1a.
        let mut hash = 0xcbf2_9ce4_8422_2325_u64;
        let mut add = |word: u64| {
            for byte in word.to_le_bytes() {
                hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
            }
        };

        self.members.iter().for_each(|&(_, weight)| add(weight));
        for side in [Side::Read, Side::Write] {
            add(u64::MAX);
            match &self.rule {
                Rule::Weights { read, write } => add(for_side(side, *read, *write)),
                Rule::Expressions(pair) => {
                    for step in pair.formula(side).steps() {
                        add(match *step {
                            Step::Node(index) => 1 << 32 | u64::from(index),
                            Step::Choose { needed, of } => {
                                2 << 32 | u64::from(needed) << 16 | u64::from(of)
                            }
                        });
                    }
                }
            }
        }
        hash
    }

    /// Returns the members in sorted order.
    pub fn members(&self) -> impl ExactSizeIterator<Item = &N> {
        self.members.iter().map(|(node, _)| node)
    }

    /// Returns the number of members, which is at least one.
    #[must_use]
    pub fn size(&self) -> usize {
        self.members.len()
    }

    /// Returns whether `node` is a member. O(log members).
    #[must_use]
    pub fn contains(&self, node: &N) -> bool
    where
        N: Ord,
    {
        let found = self.members.binary_search_by(|(member, _)| member.cmp(node));
        found.is_ok()
    }

    /// Returns whether the members for which `has` is true form a read quorum. O(members).
    ///
    /// `has` is called exactly once per member, in the order of [`members`](Self::members), so it
    /// can iterate over responses stored in that order.
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::flexible(0..5, 4, 2)?;
    /// let responded = [true, true, false, true, true];
    /// let mut responses = responded.iter();
    /// assert!(system.is_read_quorum(|_| responses.next() == Some(&true)));
    /// assert!(!system.is_read_quorum(|&node| node != 1 && responded[node]));
    /// # Ok::<(), quorum::QuorumError<usize>>(())
    /// ```
    pub fn is_read_quorum(&self, has: impl FnMut(&N) -> bool) -> bool {
        self.is_quorum(Side::Read, has)
    }

    /// Returns whether the members for which `has` is true form a write quorum. O(members).
    ///
    /// `has` is called as by [`is_read_quorum`](Self::is_read_quorum).
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::flexible(1..=5, 4, 2)?;
    /// assert!(system.is_write_quorum(|&node| node > 3));
    /// assert!(!system.is_write_quorum(|&node| node > 4));
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    pub fn is_write_quorum(&self, has: impl FnMut(&N) -> bool) -> bool {
        self.is_quorum(Side::Write, has)
    }

    /// Returns the greatest value that all members of some write quorum have reached. Applied to
    /// match indexes, this gives a leader's commit index.
    ///
    /// `value_of` is called exactly once per member, in the order of [`members`](Self::members).
    /// O(members · log members). Does not allocate for up to 64 weighted members.
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::majority([0, 1, 2])?;
    /// let stored = [7, 9, 4];
    /// assert_eq!(system.write_watermark(|&node| stored[node]), 7);
    /// # Ok::<(), quorum::QuorumError<usize>>(())
    /// ```
    pub fn write_watermark<V: Copy + Default + Ord>(&self, value_of: impl FnMut(&N) -> V) -> V {
        let write_weight = match &self.rule {
            Rule::Weights { write, .. } => *write,
            Rule::Expressions(pair) => {
                let values: Vec<V> = self.members().map(value_of).collect();
                let value_of = |index| values.get(index).copied().unwrap_or_default();
                let formula = pair.formula(Side::Write);
                return formula.watermark(value_of).unwrap_or_default();
            }
        };

        // Nearly all systems are small, and initializing a large buffer would dominate the cost.
        let count = self.members.len();
        let mut small = [(V::default(), 0); 8];
        if let Some(reached) = small.get_mut(..count) {
            return self.watermark_small(reached, write_weight, value_of);
        }

        let mut medium = [(V::default(), 0); STACK_MEMBERS_MAX];
        if let Some(reached) = medium.get_mut(..count) {
            return self.watermark(reached, write_weight, value_of);
        }

        let mut large = Vec::new();
        large.resize(count, (V::default(), 0));
        self.watermark(&mut large, write_weight, value_of)
    }

    /// [`write_watermark`](Self::write_watermark) for a few members, by insertion sort.
    #[inline]
    fn watermark_small<V: Copy + Default + Ord>(
        &self,
        reached: &mut [(V, u64)],
        write_weight: u64,
        mut value_of: impl FnMut(&N) -> V,
    ) -> V {
        for (mut index, (node, weight)) in self.members.iter().enumerate() {
            let value = value_of(node);
            while index > 0 && reached[index - 1].0 < value {
                reached[index] = reached[index - 1];
                index -= 1;
            }
            reached[index] = (value, *weight);
        }
        greatest_reached(reached, write_weight)
    }

    /// [`write_watermark`](Self::write_watermark) with one buffer slot per member.
    fn watermark<V: Copy + Default + Ord>(
        &self,
        reached: &mut [(V, u64)],
        write_weight: u64,
        mut value_of: impl FnMut(&N) -> V,
    ) -> V {
        for (slot, (node, weight)) in reached.iter_mut().zip(&self.members) {
            *slot = (value_of(node), *weight);
        }
        reached.sort_unstable_by_key(|&(value, _)| Reverse(value));
        greatest_reached(reached, write_weight)
    }

    /// Returns whether any two read quorums intersect.
    ///
    /// Raft requires this, so that two candidates cannot both win a term. Paxos does not, because
    /// each ballot belongs to one proposer.
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// assert!(QuorumSystem::majority(1..=4)?.is_read_self_intersecting());
    /// // Read from any two, write to any three: two read quorums can be disjoint.
    /// assert!(!QuorumSystem::flexible(1..=4, 2, 3)?.is_read_self_intersecting());
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    #[must_use]
    pub const fn is_read_self_intersecting(&self) -> bool {
        self.is_read_self_intersecting
    }

    /// Returns two disjoint read quorums, for use in an error message, or `None` if [all read
    /// quorums intersect](Self::is_read_self_intersecting).
    ///
    /// ```
    /// use quorum::QuorumSystem;
    /// let system = QuorumSystem::flexible(1..=4, 2, 3)?;
    /// assert_eq!(system.disjoint_read_quorums(), Some((vec![1, 2], vec![3, 4])));
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    #[must_use]
    pub fn disjoint_read_quorums(&self) -> Option<(Vec<N>, Vec<N>)>
    where
        N: Clone,
    {
        let chosen = match &self.rule {
            Rule::Weights { read, .. } => {
                let total = self.weight_of(|_| true);
                to_node_set(&disjoint(&self.members, total, *read, *read)?)
            }
            Rule::Expressions(pair) => pair.disjoint_reads?,
        };
        Some(split_members(&self.members, &chosen))
    }

    /// Returns the size of the smallest quorum of `side`. O(members · log members) for weights, and
    /// O(1) for expressions.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let system = QuorumSystem::weighted([("big", 3), ("left", 1), ("right", 1)])?;
    /// assert_eq!(system.size_min(Side::Write), 1);
    /// # Ok::<(), quorum::QuorumError<&str>>(())
    /// ```
    #[must_use]
    pub fn size_min(&self, side: Side) -> usize {
        let threshold = match &self.rule {
            Rule::Weights { read, write } => for_side(side, *read, *write),
            Rule::Expressions(pair) => return pair.size_min(side),
        };

        // The smallest quorum consists of the heaviest members.
        let mut weight = 0;
        let mut weights = self.weights();
        weights.sort_unstable_by_key(|&weight| Reverse(weight));
        let below_threshold = weights.iter().take_while(|&&member_weight| {
            weight += member_weight;
            weight < threshold
        });
        below_threshold.count() + 1
    }

    /// Returns the fault tolerance of `side`: the largest `f` such that a quorum survives any `f`
    /// failures (Naor and Wool 1998). O(members · log members) for weights, and O(1) for
    /// expressions.
    ///
    /// ```
    /// use quorum::{QuorumSystem, Side};
    /// let system = QuorumSystem::flexible(1..=5, 4, 2)?;
    /// assert_eq!((system.resilience(Side::Read), system.resilience(Side::Write)), (1, 3));
    /// // Every quorum includes node 1.
    /// let system = QuorumSystem::weighted([(1, 3), (2, 1), (3, 1)])?;
    /// assert_eq!(system.resilience(Side::Write), 0);
    /// # Ok::<(), quorum::QuorumError<u32>>(())
    /// ```
    #[must_use]
    pub fn resilience(&self, side: Side) -> usize {
        let threshold = match &self.rule {
            Rule::Weights { read, write } => for_side(side, *read, *write),
            Rule::Expressions(pair) => return pair.resilience(side),
        };

        // In the worst case, the heaviest members fail.
        let mut remaining = self.weight_of(|_| true);
        let mut weights = self.weights();
        weights.sort_unstable_by_key(|&weight| Reverse(weight));
        let tolerated = weights.iter().take_while(|&&weight| {
            remaining -= weight;
            remaining >= threshold
        });
        tolerated.count()
    }

    fn is_quorum(&self, side: Side, mut has: impl FnMut(&N) -> bool) -> bool {
        match &self.rule {
            Rule::Weights { read, write } => self.weight_of(has) >= for_side(side, *read, *write),
            Rule::Expressions(pair) => {
                let mut present = NodeSet::empty();
                for (index, node) in self.members().enumerate() {
                    present.set(index, has(node));
                }
                pair.formula(side).holds(&present)
            }
        }
    }

    fn weights(&self) -> Vec<u64> {
        self.members.iter().map(|(_, weight)| *weight).collect()
    }

    fn weight_of(&self, mut has: impl FnMut(&N) -> bool) -> u64 {
        let chosen = self.members.iter().filter(|(node, _)| has(node));
        chosen.map(|(_, weight)| weight).sum()
    }
}

/// The greatest value reached by members of total weight `write_weight`. The values are in
/// descending order.
fn greatest_reached<V: Copy + Default>(reached: &[(V, u64)], write_weight: u64) -> V {
    let mut weight = 0;
    for &(value, member_weight) in reached {
        weight += member_weight;
        if weight >= write_weight {
            return value;
        }
    }
    // Unreachable: the set of all members is a write quorum.
    V::default()
}

const fn for_side(side: Side, read: u64, write: u64) -> u64 {
    match side {
        Side::Read => read,
        Side::Write => write,
    }
}

type Members<N> = (Vec<(N, u64)>, u64);

fn checked_members<N: Clone + Debug + Ord>(
    nodes: impl IntoIterator<Item = (N, u64)>,
) -> Result<Members<N>, QuorumError<N>> {
    let mut members = Vec::new();
    let mut total: u64 = 0;
    for (node, weight) in nodes {
        if weight == 0 {
            return Err(QuorumError::NoWeight { node });
        }
        members.push((node, weight));
        total = total.saturating_add(weight);

        // Checked inside the loop, because the iterator may be infinite.
        if members.len() > MEMBERS_MAX {
            let count = members.len();
            return Err(QuorumError::TooManyMembers { count });
        }
        if total > WEIGHT_MAX {
            return Err(QuorumError::TooHeavy { weight: total });
        }
    }

    if members.is_empty() {
        return Err(QuorumError::NoMembers);
    }

    members.sort_by(|(one, _), (two, _)| one.cmp(two));
    let neighbours = members.iter().zip(members.iter().skip(1));
    for ((node, _), (next, _)) in neighbours {
        if node == next {
            return Err(QuorumError::Repeated { node: node.clone() });
        }
    }

    Ok((members, total))
}
