//! Intersection check for two quorum expressions, with a counterexample if it fails.
//!
//! Disjoint quorums exist if and only if the complement of some read quorum is a write quorum. The
//! following methods are tried, cheapest first. Each is exact where it applies.
//!
//! 1. If one side is the dual of the other, up to operand order, the sides intersect.
//! 2. If both sides have the same tree, and at each gate the two thresholds sum to more than the
//!    number of operands, they intersect: by induction, some node is in both quorums.
//! 3. If one side is an any-of of flat thresholds (grid rows, a majority, a list of quorums), it
//!    suffices to check, for each threshold, the quorum of the other side that uses the fewest of
//!    its nodes.
//! 4. If a side is an all-of, and one of its operands intersects the other side, so does the whole.
//! 5. Otherwise `frontier` searches for a quorum of one side whose complement is a quorum of the
//!    other.
//!
//! The general problem is coNP-hard, even for two read-once expressions, by reduction from SAT.
//! Take one node per occurrence of a literal. A read quorum picks one literal from each clause. A
//! write quorum picks, for each variable, all its positive or all its negative occurrences. A read
//! quorum that is disjoint from a write quorum is then a satisfying assignment. So a large valid
//! pair may be rejected, but a pair with disjoint quorums is never accepted.

use alloc::vec;
use alloc::vec::Vec;

use crate::ExpressionError;
use crate::formula::{Formula, Kind, Step};
use crate::frontier::{Budget, Frontier, SEARCH_MAX};
use crate::node_set::NodeSet;

/// The maximum number of pairs of conjuncts that method 4 checks.
const PAIRS_MAX: usize = 16;

/// The work limit shared by the passes for all thresholds, in evaluation steps.
const PASSES_MAX: usize = SEARCH_MAX << 3;

/// A read quorum whose complement is a write quorum, or `None` if the sides intersect.
pub(crate) fn find_disjoint(
    reads: &Formula,
    writes: &Formula,
) -> Result<Option<NodeSet>, ExpressionError> {
    if reads.eq_up_to_order(&writes.dual()) || reads.thresholds_overlap(writes) {
        return Ok(None);
    }
    if let Some(result) = by_thresholds(reads, writes) {
        return result;
    }
    if conjuncts_intersect(reads, writes) {
        return Ok(None);
    }

    // The cost of the search depends on the node order, so try the order of each side.
    let mut last_error = ExpressionError::Entangled { states: SEARCH_MAX };
    for order in [[(reads, false), (writes, true)], [(writes, true), (reads, false)]] {
        match Frontier::all_of(&order).cheapest(|_| Some(0_u64)) {
            Ok(found) => return Ok(found.map(|(_, indexes)| indexes.into_iter().collect())),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

/// Method 3. Returns `None` if it does not apply, and otherwise the result of the check.
fn by_thresholds(
    reads: &Formula,
    writes: &Formula,
) -> Option<Result<Option<NodeSet>, ExpressionError>> {
    if let (true, Some(thresholds)) = (reads.is_separable(), writes.thresholds()) {
        return Some(find_avoiding_quorum(reads, &thresholds));
    }

    if let (true, Some(thresholds)) = (writes.is_separable(), reads.thresholds()) {
        let write_quorum = find_avoiding_quorum(writes, &thresholds);
        return Some(write_quorum.map(|write_quorum| {
            let mut indexes = reads.node_set();
            indexes.remove(&write_quorum?);
            Some(indexes)
        }));
    }

    None
}

/// Method 4: whether some conjunct of `reads` intersects some conjunct of `writes`.
fn conjuncts_intersect(reads: &Formula, writes: &Formula) -> bool {
    let (reads, writes) = (reads.conjuncts(), writes.conjuncts());
    // The number of pairs is limited. A larger all-of is left to the search.
    if reads.len() * writes.len() > PAIRS_MAX {
        return false;
    }

    reads.iter().any(|one| {
        let mut others = writes.iter();
        others.any(|other| matches!(by_thresholds(one, other), Some(Ok(None))))
    })
}

/// A flat threshold: any `needed` of `nodes` form a quorum.
struct Threshold {
    needed: usize,
    nodes: NodeSet,
}

/// Finds a quorum of `formula` whose complement satisfies one of the thresholds.
fn find_avoiding_quorum(
    formula: &Formula,
    thresholds: &[Threshold],
) -> Result<Option<NodeSet>, ExpressionError> {
    let mut budget = Budget::new(PASSES_MAX);
    let mut prices = vec![Some(0_u64); NodeSet::CAPACITY];

    for Threshold { needed, nodes } in thresholds {
        budget.spend(formula.steps().len() + NodeSet::CAPACITY)?;

        // With these prices, the cheapest quorum uses the fewest nodes of the threshold.
        for (index, price) in prices.iter_mut().enumerate() {
            *price = Some(u64::from(nodes.contains(index)));
        }
        let Some((_, indexes)) = formula.cheapest_separable(&prices) else {
            continue;
        };

        let taken: NodeSet = indexes.into_iter().collect();
        let mut remaining = *nodes;
        remaining.remove(&taken);
        if remaining.len() >= *needed {
            return Ok(Some(taken));
        }
    }
    Ok(None)
}

impl Formula {
    /// Method 2: whether both formulas have the same tree, and the two thresholds of each gate sum
    /// to more than its number of operands.
    fn thresholds_overlap(&self, other: &Self) -> bool {
        let mut steps = self.steps().iter().zip(other.steps());
        self.steps().len() == other.steps().len()
            && steps.all(|pair| match pair {
                (Step::Node(one), Step::Node(other)) => one == other,
                (Step::Choose { needed: one, of }, Step::Choose { needed, of: other_of }) => {
                    of == other_of && u32::from(*one) + u32::from(*needed) > u32::from(*of)
                }
                _ => false,
            })
    }

    /// The operands of the root if it is an all-of, and otherwise the formula itself.
    fn conjuncts(&self) -> Vec<Self> {
        match self.steps().last() {
            Some(&Step::Choose { needed, of }) if Kind::of(needed, of) == Kind::All => self.parts(),
            _ => vec![self.clone()],
        }
    }

    /// Decomposes the formula into an any-of of flat thresholds without duplicate nodes, if
    /// possible.
    fn thresholds(&self) -> Option<Vec<Threshold>> {
        let is_any = |step: Option<&Step>| match step {
            Some(&Step::Choose { needed, of }) => Kind::of(needed, of) == Kind::Any,
            _ => false,
        };
        let body = match self.steps().split_last() {
            Some((last, body)) if is_any(Some(last)) => body,
            _ => self.steps(),
        };

        // The operand stack holds `Some` for a node, and `None` for a gate that is already in
        // `thresholds`.
        let (mut thresholds, mut stack) = (Vec::new(), Vec::new());
        for step in body {
            match *step {
                Step::Node(index) => stack.push(Some(usize::from(index))),
                Step::Choose { needed, of } => {
                    let start = stack.len().checked_sub(of.into())?;
                    let nodes: Option<NodeSet> = stack.drain(start..).collect();
                    let nodes = nodes.filter(|nodes| nodes.len() == usize::from(of))?;
                    let needed = needed.into();
                    thresholds.push(Threshold { needed, nodes });
                    stack.push(None);
                }
            }
        }

        // The remaining nodes are direct operands of the root, so each is a quorum by itself.
        let single_nodes = stack
            .into_iter()
            .flatten()
            .map(|index| Threshold { needed: 1, nodes: NodeSet::singleton(index) });
        thresholds.extend(single_nodes);
        Some(thresholds)
    }
}
