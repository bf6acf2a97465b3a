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

const PAIRS_MAX: usize = 16;

/// The limit of steps for all thresholds together.
const PASSES_MAX: usize = SEARCH_MAX << 3;

/// A read quorum whose complement is a write quorum, or `None` if the sides intersect.
pub(crate) fn apart(reads: &Formula, writes: &Formula) -> Result<Option<NodeSet>, ExpressionError> {
    if reads.is_like(&writes.dual()) || reads.outnumbers(writes) {
        return Ok(None);
    }
    if let Some(answer) = by_thresholds(reads, writes) {
        return answer;
    }
    if meets_by_part(reads, writes) {
        return Ok(None);
    }
    // Deciding the nodes in the order of one side may be cheaper than in that of the other.
    let mut refused = ExpressionError::Entangled { states: SEARCH_MAX };
    for order in [[(reads, false), (writes, true)], [(writes, true), (reads, false)]] {
        match Frontier::all_of(&order).cheapest(|_| Some(0_u64)) {
            Ok(found) => return Ok(found.map(|(_, places)| places.into_iter().collect())),
            Err(error) => refused = error,
        }
    }
    Err(refused)
}

/// The answer, if a side is an any-of of plain thresholds.
fn by_thresholds(
    reads: &Formula,
    writes: &Formula,
) -> Option<Result<Option<NodeSet>, ExpressionError>> {
    if let (true, Some(thresholds)) = (reads.is_separable(), writes.thresholds()) {
        return Some(avoiding(reads, &thresholds));
    }
    if let (true, Some(thresholds)) = (writes.is_separable(), reads.thresholds()) {
        let rest = avoiding(writes, &thresholds);
        return Some(rest.map(|rest| {
            let mut places = reads.places();
            places.remove(&rest?);
            Some(places)
        }));
    }
    None
}

/// Whether some conjunct of `reads` intersects some conjunct of `writes`.
fn meets_by_part(reads: &Formula, writes: &Formula) -> bool {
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

/// A quorum of `needed` nodes of a set.
struct Threshold {
    needed: usize,
    nodes: NodeSet,
}

/// A quorum that leaves enough nodes of one of the thresholds.
fn avoiding(
    formula: &Formula,
    thresholds: &[Threshold],
) -> Result<Option<NodeSet>, ExpressionError> {
    let mut budget = Budget::new(PASSES_MAX);
    let mut prices = vec![Some(0_u64); NodeSet::CAPACITY];
    for Threshold { needed, nodes } in thresholds {
        budget.spend(formula.steps().len() + NodeSet::CAPACITY)?;
        for (place, price) in prices.iter_mut().enumerate() {
            *price = Some(u64::from(nodes.contains(place)));
        }
        let Some((_, places)) = formula.cheapest_separable(&prices) else {
            continue;
        };
        let taken: NodeSet = places.into_iter().collect();
        let mut left = *nodes;
        left.remove(&taken);
        if left.len() >= *needed {
            return Ok(Some(taken));
        }
    }
    Ok(None)
}

impl Formula {
    /// Whether both have the same shape over the same nodes, and no gate can be fulfilled on both sides
    /// without a part in common.
    fn outnumbers(&self, other: &Self) -> bool {
        let mut steps = self.steps().iter().zip(other.steps());
        self.steps().len() == other.steps().len()
            && steps.all(|pair| match pair {
                (Step::Node(one), Step::Node(other)) => one == other,
                (Step::Choose { needed: one, of }, Step::Choose { needed, of: like }) => {
                    of == like && u32::from(*one) + u32::from(*needed) > u32::from(*of)
                }
                _ => false,
            })
    }

    /// The parts of an all-of; the formula itself if it is none.
    fn conjuncts(&self) -> Vec<Self> {
        match self.steps().last() {
            Some(&Step::Choose { needed, of }) if Kind::of(needed, of) == Kind::All => self.parts(),
            _ => vec![self.clone()],
        }
    }

    /// The formula as an any-of of thresholds, each over different nodes, if it has that form.
    fn thresholds(&self) -> Option<Vec<Threshold>> {
        let is_any = |step: Option<&Step>| match step {
            Some(&Step::Choose { needed, of }) => Kind::of(needed, of) == Kind::Any,
            _ => false,
        };
        let body = match self.steps().split_last() {
            Some((last, body)) if is_any(Some(last)) => body,
            _ => self.steps(),
        };
        // The pending parts: nodes, or gates that are among the thresholds already.
        let (mut thresholds, mut open) = (Vec::new(), Vec::new());
        for step in body {
            match *step {
                Step::Node(place) => open.push(Some(usize::from(place))),
                Step::Choose { needed, of } => {
                    let start = open.len().checked_sub(of.into())?;
                    let nodes: Option<NodeSet> = open.drain(start..).collect();
                    let nodes = nodes.filter(|nodes| nodes.len() == usize::from(of))?;
                    let needed = needed.into();
                    thresholds.push(Threshold { needed, nodes });
                    open.push(None);
                }
            }
        }
        let alone = open
            .into_iter()
            .flatten()
            .map(|place| Threshold { needed: 1, nodes: NodeSet::only(place) });
        thresholds.extend(alone);
        Some(thresholds)
    }
}
