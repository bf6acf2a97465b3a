//! `f`-resilient quorums: sets that remain quorums after any `f` of their nodes fail.
//!
//! # Derivation
//!
//! 1. A set has *level* `m` if it takes at least `m` node failures to make it a non-quorum. A
//!    single node has level 1.
//! 2. To falsify `choose(k, …)`, all but `k - 1` of its satisfied operands must be falsified, and
//!    those of the lowest levels are the cheapest. If `c(j)` operands have level `j` or higher,
//!    this takes the sum of the positive terms `c(j) - k + 1`. So a set has level `m` if and only
//!    if some integer partition `m = p(1) + p(2) + …` has `c(j) >= k - 1 + p(j)` for every `j`.
//! 3. Rule 2 requires operands with disjoint nodes. If nodes repeat, a set has level `m + 1` if it
//!    has level `m` after the removal of any one node.

use alloc::vec;
use alloc::vec::Vec;

use super::Expression;
use crate::ExpressionError;
use crate::formula::{EXPRESSION_SIZE_MAX, Formula, Step};

/// Element `i` is the formula for the sets of level `i + 1`, up to the highest attainable level.
type Levels = Vec<Vec<Step>>;

impl<N: Clone + Ord> Expression<N> {
    /// Returns an expression for the sets that remain quorums after any `failures` of their nodes
    /// fail: the `f`-resilient quorums of Whittaker et al. (2021). Returns `None` if there are
    /// none.
    ///
    /// A strategy that uses only these quorums tolerates that many failures without a retry. For a
    /// read-once expression and one failure, [`cheapest`](Self::cheapest) on the result still takes
    /// one pass.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](ExpressionError::TooLarge) if the result exceeds the size limit.
    ///
    /// ```
    /// use quorum::Expression;
    /// let surviving = |text: &str, failures| -> Result<Option<String>, _> {
    ///     let expression: Expression<String> = text.parse()?;
    ///     Ok::<_, quorum::ExpressionError>(expression.surviving(failures)?.map(|it| it.to_string()))
    /// };
    /// assert_eq!(surviving("choose(2, a, b, c, d)", 1)?.unwrap(), "choose(3, a, b, c, d)");
    /// assert_eq!(surviving("a*b*c + d*e*f", 1)?.unwrap(), "a*b*c*d*e*f");
    /// assert_eq!(surviving("(a + b)*(c + d + e)", 1)?.unwrap(), "a*b*choose(2, c, d, e)");
    /// assert_eq!(surviving("a*b*c + d*e*f", 2)?, None);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    pub fn surviving(&self, failures: usize) -> Result<Option<Self>, ExpressionError> {
        if failures == 0 {
            return Ok(Some(self.clone()));
        }
        let formula = match self.formula.is_read_once() {
            true => self.formula.surviving_read_once(failures)?,
            false => self.formula.surviving_by_removal(failures)?,
        };
        Ok(formula.map(|formula| self.with_formula(&formula)))
    }

    /// Restricts the expression to the nodes for which `is_kept` is true, such as those of one zone
    /// or those that respond in time. Returns `None` if no quorum remains. O(nodes + gates).
    ///
    /// ```
    /// use quorum::Expression;
    /// let expression: Expression<String> = "a*b + choose(2, c, d, e)".parse()?;
    /// let restricted = |kept: &str| expression.restricted(|node| kept.contains(node.as_str()));
    /// assert_eq!(restricted("abcd").map(|it| it.to_string()), Some("a*b + c*d".into()));
    /// assert_eq!(restricted("ac"), None);
    /// # Ok::<(), quorum::ExpressionError>(())
    /// ```
    #[must_use]
    pub fn restricted(&self, is_kept: impl FnMut(&N) -> bool) -> Option<Self> {
        let is_kept: Vec<bool> = self.nodes.iter().map(is_kept).collect();
        let is_available = |index: usize| is_kept.get(index) == Some(&true);
        let steps = self.formula.restrict(is_available)?;
        let formula = Formula::canonical(&steps).ok()?;
        Some(self.with_formula(&formula))
    }

    fn with_formula(&self, formula: &Formula) -> Self {
        let members: Vec<(N, u64)> = self.nodes.iter().map(|node| (node.clone(), 1)).collect();
        Self::from_formula(formula, &members)
    }
}

impl Formula {
    /// Builds the formula for the resilient quorums of a read-once formula (rule 2).
    fn surviving_read_once(&self, failures: usize) -> Result<Option<Self>, ExpressionError> {
        // A set cannot survive more failures than it has nodes.
        let level_max = failures.saturating_add(1).min(self.steps().len() + 1);
        let levels = self.fold(
            |index| Ok(vec![vec![Step::Node(u16::try_from(index).unwrap_or(0))]]),
            |needed, parts: &mut [Result<Levels, ExpressionError>]| {
                let parts = parts.iter_mut().map(|part| core::mem::replace(part, Ok(Vec::new())));
                gate_levels(needed, &parts.collect::<Result<Vec<_>, _>>()?, level_max)
            },
        );

        let mut levels = levels.unwrap_or(Err(ExpressionError::Malformed))?;
        match levels.len() == failures.saturating_add(1) {
            true => levels.pop().map(|steps| Self::canonical(&steps)).transpose(),
            false => Ok(None),
        }
    }

    /// Builds the formula for the resilient quorums by removing each node in turn (rule 3).
    fn surviving_by_removal(&self, failures: usize) -> Result<Option<Self>, ExpressionError> {
        let mut formula = self.clone();
        for _ in 0..failures {
            let mut conjuncts: Vec<Vec<Step>> = Vec::new();
            let mut size = 0;
            for failed in formula.node_set().iter() {
                let Some(rest) = formula.restrict(|index| index != failed) else {
                    return Ok(None);
                };
                size += rest.len();
                check_size(size)?;
                conjuncts.push(rest);
            }

            formula = Self::canonical(&gate(conjuncts.len(), conjuncts)?)?;
        }
        Ok(Some(formula))
    }

    /// Restricts the formula to the available nodes. Returns `None` if they contain no quorum.
    fn restrict(&self, mut is_available: impl FnMut(usize) -> bool) -> Option<Vec<Step>> {
        let rest = self.fold(
            |index| {
                let node = u16::try_from(index).ok().filter(|_| is_available(index));
                node.map(|node| vec![Step::Node(node)])
            },
            |needed, parts| {
                let remaining: Vec<_> = parts.iter_mut().filter_map(Option::take).collect();
                (remaining.len() >= needed).then(|| gate(needed, remaining).ok())?
            },
        );
        rest?
    }
}

/// Computes the levels of a gate from those of its operands.
fn gate_levels(
    needed: usize,
    parts: &[Levels],
    level_max: usize,
) -> Result<Levels, ExpressionError> {
    // For each level `j`, the largest possible value of `c(j) - k + 1` in rule 2.
    let spare = (0..level_max).map_while(|level| {
        let eligible = parts.iter().filter(|part| part.len() > level).count();
        (eligible + 1).checked_sub(needed).filter(|spare| *spare > 0)
    });
    let spare: Vec<usize> = spare.collect();

    let (mut levels, mut size) = (Levels::new(), 0);
    for level in 1..=level_max {
        let mut alternatives = Vec::new();
        for terms in partitions(level, &spare)? {
            let mut conjuncts = Vec::new();
            for (at, number) in terms.iter().enumerate() {
                // An equal requirement at the next level implies this one.
                if terms.get(at + 1) == Some(number) {
                    continue;
                }
                let eligible = parts.iter().filter_map(|part| part.get(at)).cloned();
                conjuncts.push(gate(needed - 1 + number, eligible.collect())?);
            }
            alternatives.push(gate(conjuncts.len(), conjuncts)?);
        }

        if alternatives.is_empty() {
            break;
        }
        let steps = gate(1, alternatives)?;
        size += steps.len();
        check_size(size / (1 + levels.len()))?;
        levels.push(steps);
    }

    Ok(levels)
}

/// The integer partitions of `number` whose `j`-th term is at most `bounds[j]`. Terms and bounds
/// are non-increasing.
fn partitions(number: usize, bounds: &[usize]) -> Result<Vec<Vec<usize>>, ExpressionError> {
    let (mut found, mut stack) = (Vec::new(), vec![(Vec::new(), number)]);
    while let Some((terms, remaining)) = stack.pop() {
        if remaining == 0 {
            found.push(terms);
            check_size(found.len())?;
            continue;
        }

        let Some((bound, later)) = bounds.get(terms.len()..).and_then(<[_]>::split_first) else {
            continue;
        };
        let term_max =
            terms.last().map_or(remaining, |last: &usize| remaining.min(*last)).min(*bound);

        // Skip terms that leave more than the later terms can add up to.
        for next in 1..=term_max {
            let rest_max: usize = later.iter().map(|bound| next.min(*bound)).sum();
            if remaining - next <= rest_max {
                let mut terms = terms.clone();
                terms.push(next);
                stack.push((terms, remaining - next));
            }
        }
    }

    Ok(found)
}

fn gate(needed: usize, parts: Vec<Vec<Step>>) -> Result<Vec<Step>, ExpressionError> {
    let size = parts.iter().map(Vec::len).sum::<usize>() + 1;
    check_size(size)?;
    let (Ok(needed), Ok(of)) = (u16::try_from(needed), u16::try_from(parts.len())) else {
        return Err(ExpressionError::TooLarge { size });
    };

    let mut steps = Vec::with_capacity(size);
    steps.extend(parts.into_iter().flatten());
    if of > 1 {
        steps.push(Step::Choose { needed, of });
    }
    Ok(steps)
}

const fn check_size(size: usize) -> Result<(), ExpressionError> {
    match size > EXPRESSION_SIZE_MAX {
        true => Err(ExpressionError::TooLarge { size }),
        false => Ok(()),
    }
}
