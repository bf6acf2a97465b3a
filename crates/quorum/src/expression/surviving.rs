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

/// The steps that hold exactly for the sets of level 1, 2, …, as far as such sets exist.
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
            true => self.formula.surviving_parts(failures)?,
            false => self.formula.surviving_each(failures)?,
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
        let can_hold = |place: usize| is_kept.get(place) == Some(&true);
        let steps = self.formula.among(can_hold)?;
        let formula = Formula::canonical(&steps).ok()?;
        Some(self.with_formula(&formula))
    }

    fn with_formula(&self, formula: &Formula) -> Self {
        let members: Vec<(N, u64)> = self.nodes.iter().map(|node| (node.clone(), 1)).collect();
        Self::from_formula(formula, &members)
    }
}

impl Formula {
    /// The sets by rule 2.
    fn surviving_parts(&self, failures: usize) -> Result<Option<Self>, ExpressionError> {
        // A set cannot survive more failures than it has nodes.
        let most = failures.saturating_add(1).min(self.steps().len() + 1);
        let levels = self.fold(
            |place| Ok(vec![vec![Step::Node(u16::try_from(place).unwrap_or(0))]]),
            |needed, parts: &mut [Result<Levels, ExpressionError>]| {
                let parts = parts.iter_mut().map(|part| core::mem::replace(part, Ok(Vec::new())));
                gate_levels(needed, &parts.collect::<Result<Vec<_>, _>>()?, most)
            },
        );
        let mut levels = levels.unwrap_or(Err(ExpressionError::Malformed))?;
        match levels.len() == failures.saturating_add(1) {
            true => levels.pop().map(|steps| Self::canonical(&steps)).transpose(),
            false => Ok(None),
        }
    }

    /// The sets by rule 3.
    fn surviving_each(&self, failures: usize) -> Result<Option<Self>, ExpressionError> {
        let mut formula = self.clone();
        for _ in 0..failures {
            let mut all: Vec<Vec<Step>> = Vec::new();
            let mut size = 0;
            for failed in formula.places().iter() {
                let Some(rest) = formula.among(|place| place != failed) else {
                    return Ok(None);
                };
                size += rest.len();
                fits(size)?;
                all.push(rest);
            }
            formula = Self::canonical(&gate(all.len(), all)?)?;
        }
        Ok(Some(formula))
    }

    /// The formula restricted to the nodes that can hold.
    fn among(&self, mut can_hold: impl FnMut(usize) -> bool) -> Option<Vec<Step>> {
        let rest = self.fold(
            |place| {
                let node = u16::try_from(place).ok().filter(|_| can_hold(place));
                node.map(|node| vec![Step::Node(node)])
            },
            |needed, parts| {
                let left: Vec<_> = parts.iter_mut().filter_map(Option::take).collect();
                (left.len() >= needed).then(|| gate(needed, left).ok())?
            },
        );
        rest?
    }
}

/// The levels of a gate, from those of its parts.
fn gate_levels(needed: usize, parts: &[Levels], most: usize) -> Result<Levels, ExpressionError> {
    // At each level, the number of parts that can have it, beyond those that may be lost.
    let spare = (0..most).map_while(|level| {
        let able = parts.iter().filter(|part| part.len() > level).count();
        (able + 1).checked_sub(needed).filter(|spare| *spare > 0)
    });
    let spare: Vec<usize> = spare.collect();
    let (mut levels, mut size) = (Levels::new(), 0);
    for level in 1..=most {
        let mut ways = Vec::new();
        for numbers in partitions(level, &spare)? {
            let mut all = Vec::new();
            for (at, number) in numbers.iter().enumerate() {
                // Parts with a higher level have this one too.
                if numbers.get(at + 1) == Some(number) {
                    continue;
                }
                let able = parts.iter().filter_map(|part| part.get(at)).cloned();
                all.push(gate(needed - 1 + number, able.collect())?);
            }
            ways.push(gate(all.len(), all)?);
        }
        if ways.is_empty() {
            break;
        }
        let steps = gate(1, ways)?;
        size += steps.len();
        fits(size / (1 + levels.len()))?;
        levels.push(steps);
    }
    Ok(levels)
}

/// The integer partitions of `number` whose `j`-th term is at most `bounds[j]`. Terms and bounds
/// are non-increasing.
fn partitions(number: usize, bounds: &[usize]) -> Result<Vec<Vec<usize>>, ExpressionError> {
    let (mut found, mut open) = (Vec::new(), vec![(Vec::new(), number)]);
    while let Some((numbers, left)) = open.pop() {
        if left == 0 {
            found.push(numbers);
            fits(found.len())?;
            continue;
        }
        let Some((bound, later)) = bounds.get(numbers.len()..).and_then(<[_]>::split_first) else {
            continue;
        };
        let most = numbers.last().map_or(left, |last: &usize| left.min(*last)).min(*bound);
        for next in 1..=most {
            let reach: usize = later.iter().map(|bound| next.min(*bound)).sum();
            if left - next <= reach {
                let mut numbers = numbers.clone();
                numbers.push(next);
                open.push((numbers, left - next));
            }
        }
    }
    Ok(found)
}

fn gate(needed: usize, parts: Vec<Vec<Step>>) -> Result<Vec<Step>, ExpressionError> {
    let size = parts.iter().map(Vec::len).sum::<usize>() + 1;
    fits(size)?;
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

const fn fits(size: usize) -> Result<(), ExpressionError> {
    match size > EXPRESSION_SIZE_MAX {
        true => Err(ExpressionError::TooLarge { size }),
        false => Ok(()),
    }
}
