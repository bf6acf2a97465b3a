//! Enumeration and counting of minimal quorums: those with no proper subset that is a quorum.

use alloc::vec;
use alloc::vec::Vec;

use super::Expression;
use crate::ExpressionError;
use crate::formula::Formula;
use crate::frontier::{Budget, SEARCH_MAX};
use crate::node_set::NodeSet;

/// The greatest length of a list of minimal quorums, whatever limit the caller gives.
const QUORUMS_MAX: usize = 65_536;

/// The cost of sorting and keeping a set, in comparisons of two sets.
const SET_COST: usize = 32;

impl<N> Expression<N> {
    /// Returns the minimal quorums, ordered by size and then lexicographically. The nodes of each
    /// quorum are sorted.
    ///
    /// O(quorums · log quorums) for a read-once expression. Otherwise the quorums of each
    /// subexpression are compared pairwise, up to [`SEARCH_MAX`] comparisons in total. Each
    /// intermediate quorum takes 128 bytes.
    ///
    /// # Errors
    ///
    /// [`TooManyQuorums`](ExpressionError::TooManyQuorums) if there are more than `most` or more
    /// than 65,536, or if repeated nodes cause too many candidates or comparisons.
    ///
    /// ```
    /// use quorum::Expression;
    /// let expression: Expression<String> = "a*(b + c) + a*b*d".parse()?;
    /// assert_eq!(expression.minimal_quorums(10)?, [["a", "b"], ["a", "c"]]);
    /// assert!(expression.minimal_quorums(1).is_err());
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn minimal_quorums(&self, most: usize) -> Result<Vec<Vec<&N>>, ExpressionError> {
        let quorums = self.formula.minimal_quorums(most)?;
        let named = |quorum: &NodeSet| {
            let nodes = quorum.iter().filter_map(|place| self.nodes.get(place));
            nodes.collect()
        };
        Ok(quorums.iter().map(named).collect())
    }

    /// Returns the number of minimal quorums.
    ///
    /// A read-once expression takes one pass, regardless of the count. For other expressions, the
    /// quorums are enumerated.
    ///
    /// # Errors
    ///
    /// [`TooManyQuorums`](ExpressionError::TooManyQuorums) if the count overflows `u128`, or if
    /// enumeration exceeds the limits of [`minimal_quorums`](Self::minimal_quorums).
    ///
    /// ```
    /// use quorum::Expression;
    /// let majority = Expression::choose(26, (0..51).map(Expression::node))?;
    /// assert_eq!(majority.minimal_quorums_count()?, 247_959_266_474_052);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn minimal_quorums_count(&self) -> Result<u128, ExpressionError> {
        if self.is_read_once() {
            let most = usize::MAX;
            let count = self.formula.count_read_once();
            return count.ok_or(ExpressionError::TooManyQuorums { most });
        }
        Ok(self.formula.minimal_quorums(QUORUMS_MAX)?.len() as u128)
    }
}

impl Formula {
    /// The number of ways to pick the needed parts, each with one of its minimal quorums.
    fn count_read_once(&self) -> Option<u128> {
        self.fold(
            |_| Some(1),
            |needed, parts: &mut [Option<u128>]| {
                // Of the parts so far, the ways to take each number of them.
                let mut ways = vec![0_u128; needed + 1];
                *ways.first_mut()? = 1;
                for part in parts {
                    let part = (*part)?;
                    for taken in (1..=needed).rev() {
                        let before = *ways.get(taken - 1)?;
                        let more = before.checked_mul(part)?;
                        let ways = ways.get_mut(taken)?;
                        *ways = ways.checked_add(more)?;
                    }
                }
                ways.pop()
            },
        )
        .flatten()
    }

    /// The minimal quorums in order, at most `most`.
    pub(crate) fn minimal_quorums(&self, most: usize) -> Result<Vec<NodeSet>, ExpressionError> {
        self.listed(most, SEARCH_MAX)
    }

    /// The same with a limit on comparisons, which applies if nodes repeat.
    pub(crate) fn listed(
        &self,
        most: usize,
        comparisons: usize,
    ) -> Result<Vec<NodeSet>, ExpressionError> {
        let most = most.min(QUORUMS_MAX);
        if self.is_read_once() && self.count_read_once().is_none_or(|count| count > most as u128) {
            return Err(ExpressionError::TooManyQuorums { most });
        }
        let mut listing =
            Listing { budget: (!self.is_read_once()).then(|| Budget::new(comparisons)) };
        let quorums = self.fold(
            |place| Ok(vec![NodeSet::only(place)]),
            |needed, parts| listing.chosen(needed, parts),
        );
        let mut quorums = quorums.unwrap_or(Err(ExpressionError::Malformed))?;
        if quorums.len() > most {
            return Err(ExpressionError::TooManyQuorums { most });
        }
        quorums.sort_by(|one, other| {
            let by_size = one.len().cmp(&other.len());
            by_size.then_with(|| one.iter().cmp(other.iter()))
        });
        Ok(quorums)
    }
}

struct Listing {
    /// The comparisons left; `None` if no node occurs twice, because none are needed.
    budget: Option<Budget>,
}

type Listed = Result<Vec<NodeSet>, ExpressionError>;

impl Listing {
    /// The minimal quorums of a gate, from those of its parts.
    fn chosen(&mut self, needed: usize, parts: &mut [Listed]) -> Listed {
        let of = parts.len();
        let parts = parts.iter_mut().map(|part| core::mem::replace(part, Ok(Vec::new())));
        if needed == 1 {
            let mut sets = Vec::new();
            for part in parts {
                sets.append(&mut part?);
                within(sets.len())?;
            }
            self.reduce(&mut sets)?;
            return Ok(sets);
        }
        // For each number of parts taken so far, the sets that fulfil them.
        let mut taken: Vec<Vec<NodeSet>> = vec![Vec::new(); needed + 1];
        if let Some(none) = taken.first_mut() {
            none.push(NodeSet::none());
        }
        for (before, part) in parts.enumerate() {
            let part = part?;
            // With fewer parts than these, the rest is not enough.
            let fewest = needed.saturating_sub(of - before - 1);
            for count in (fewest.max(1)..=needed.min(before + 1)).rev() {
                let fewer = taken.get(count - 1).map_or(&[][..], Vec::as_slice);
                within(fewer.len().saturating_mul(part.len()))?;
                let both = fewer.iter().flat_map(|one| part.iter().map(|other| one.with(other)));
                let mut both: Vec<NodeSet> = both.collect();
                if let Some(sets) = taken.get_mut(count) {
                    sets.append(&mut both);
                    within(sets.len())?;
                    self.reduce(sets)?;
                }
            }
            for sets in taken.iter_mut().take(fewest) {
                sets.clear();
            }
        }
        Ok(taken.pop().unwrap_or_default())
    }

    /// Keeps only the sets that contain no other.
    fn reduce(&mut self, sets: &mut Vec<NodeSet>) -> Result<(), ExpressionError> {
        let Some(budget) = &mut self.budget else {
            return Ok(());
        };
        sets.sort_by_cached_key(|set| (set.len(), *set));
        sets.dedup();
        let mut kept: Vec<NodeSet> = Vec::new();
        for set in &*sets {
            let spent = budget.spend(kept.len() + SET_COST);
            spent.map_err(|_| ExpressionError::TooManyQuorums { most: QUORUMS_MAX })?;
            if !kept.iter().any(|smaller| smaller.is_within(set)) {
                kept.push(*set);
            }
        }
        *sets = kept;
        Ok(())
    }
}

const fn within(count: usize) -> Result<(), ExpressionError> {
    match count > QUORUMS_MAX {
        true => Err(ExpressionError::TooManyQuorums { most: QUORUMS_MAX }),
        false => Ok(()),
    }
}
