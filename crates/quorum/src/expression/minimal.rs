//! Enumeration and counting of minimal quorums: those with no proper subset that is a quorum.

use alloc::vec;
use alloc::vec::Vec;

use super::Expression;
use crate::ExpressionError;
use crate::formula::Formula;
use crate::frontier::{Budget, SEARCH_MAX};
use crate::node_set::NodeSet;

/// The maximum length of a list of minimal quorums, regardless of the caller's limit.
const QUORUMS_MAX: usize = 65_536;

/// The cost of sorting and storing one set, in set comparisons.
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
        let nodes_of = |quorum: &NodeSet| {
            let nodes = quorum.iter().filter_map(|index| self.nodes.get(index));
            nodes.collect()
        };
        Ok(quorums.iter().map(nodes_of).collect())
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
    /// Counts the minimal quorums of a read-once formula. Returns `None` on overflow.
    fn count_read_once(&self) -> Option<u128> {
        self.fold(
            |_| Some(1),
            |needed, parts: &mut [Option<u128>]| {
                // `ways[k]` counts the ways to pick `k` of the operands so far, with one minimal
                // quorum for each.
                let mut ways = vec![0_u128; needed + 1];
                *ways.first_mut()? = 1;

                for (position, part) in parts.iter().enumerate() {
                    let part = (*part)?;
                    // Smaller picks cannot reach the threshold, and their counts could overflow.
                    let fewest = needed.saturating_sub(parts.len() - position - 1);
                    for taken in (fewest.max(1)..=needed).rev() {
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

    /// Returns the sorted minimal quorums, or an error if there are more than `most`.
    pub(crate) fn minimal_quorums(&self, most: usize) -> Result<Vec<NodeSet>, ExpressionError> {
        self.minimal_quorums_limited(most, SEARCH_MAX)
    }

    /// Like `minimal_quorums`, with a limit on the set comparisons that repeated nodes require.
    pub(crate) fn minimal_quorums_limited(
        &self,
        most: usize,
        comparisons: usize,
    ) -> Result<Vec<NodeSet>, ExpressionError> {
        let most = most.min(QUORUMS_MAX);
        if self.is_read_once() && self.count_read_once().is_none_or(|count| count > most as u128) {
            return Err(ExpressionError::TooManyQuorums { most });
        }

        let mut enumerator =
            Enumerator { budget: (!self.is_read_once()).then(|| Budget::new(comparisons)) };
        let quorums = self.fold(
            |index| Ok(vec![NodeSet::singleton(index)]),
            |needed, parts| enumerator.gate_quorums(needed, parts),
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

struct Enumerator {
    /// The remaining comparisons. `None` for a read-once formula, which needs no comparisons.
    budget: Option<Budget>,
}

type QuorumsResult = Result<Vec<NodeSet>, ExpressionError>;

impl Enumerator {
    /// Computes the minimal quorums of a gate from those of its operands.
    fn gate_quorums(&mut self, needed: usize, parts: &mut [QuorumsResult]) -> QuorumsResult {
        let of = parts.len();
        let parts = parts.iter_mut().map(|part| core::mem::replace(part, Ok(Vec::new())));

        if needed == 1 {
            let mut sets = Vec::new();
            for part in parts {
                sets.append(&mut part?);
                check_count(sets.len())?;
            }
            self.remove_supersets(&mut sets)?;
            return Ok(sets);
        }

        // `taken[k]` holds the sets that satisfy `k` of the operands so far.
        let mut taken: Vec<Vec<NodeSet>> = vec![Vec::new(); needed + 1];
        if let Some(none) = taken.first_mut() {
            none.push(NodeSet::empty());
        }

        for (position, part) in parts.enumerate() {
            let part = part?;
            // Below this count, the remaining operands cannot reach the threshold.
            let fewest = needed.saturating_sub(of - position - 1);
            for count in (fewest.max(1)..=needed.min(position + 1)).rev() {
                let fewer = taken.get(count - 1).map_or(&[][..], Vec::as_slice);
                check_count(fewer.len().saturating_mul(part.len()))?;
                let unions = fewer.iter().flat_map(|one| part.iter().map(|other| one.union(other)));
                let mut unions: Vec<NodeSet> = unions.collect();
                if let Some(sets) = taken.get_mut(count) {
                    sets.append(&mut unions);
                    check_count(sets.len())?;
                    self.remove_supersets(sets)?;
                }
            }

            for sets in taken.iter_mut().take(fewest) {
                sets.clear();
            }
        }

        Ok(taken.pop().unwrap_or_default())
    }

    /// Removes duplicates, and every set that contains another.
    fn remove_supersets(&mut self, sets: &mut Vec<NodeSet>) -> Result<(), ExpressionError> {
        let Some(budget) = &mut self.budget else {
            return Ok(());
        };

        // After sorting by size, every subset precedes its supersets.
        sets.sort_by_cached_key(|set| (set.len(), *set));
        sets.dedup();

        let mut kept: Vec<NodeSet> = Vec::new();
        for set in &*sets {
            let spent = budget.spend(kept.len() + SET_COST);
            spent.map_err(|_| ExpressionError::TooManyQuorums { most: QUORUMS_MAX })?;
            if !kept.iter().any(|smaller| smaller.is_subset(set)) {
                kept.push(*set);
            }
        }
        *sets = kept;
        Ok(())
    }
}

const fn check_count(count: usize) -> Result<(), ExpressionError> {
    match count > QUORUMS_MAX {
        true => Err(ExpressionError::TooManyQuorums { most: QUORUMS_MAX }),
        false => Ok(()),
    }
}
