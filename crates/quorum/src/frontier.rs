//! Frontier-based search: exact dynamic programming for expressions with repeated nodes.
//!
//! The search assigns one node at a time, and keeps only the state of the undecided gates.
//!
//! 1. The state of an undecided gate is a pair: it needs `need` more true operands, and tolerates
//!    `slack` more false ones. Partial assignments that lead to the same state are merged.
//! 2. A gate becomes true when `need` reaches zero, and false when an operand is false and it has
//!    no slack. The value propagates to the parent gate, and the gate's subtree is discarded.
//! 3. The work for each state counts against [`SEARCH_MAX`]. At the limit, the search returns an
//!    error instead of an approximation.
//!
//! Grids, walls and weighted votes have few states, however many quorums they have. The worst case
//! is exponential in the number of nodes.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec;
use alloc::vec::Vec;

use crate::formula::{Formula, Step};
use crate::{ExpressionError, Price};

/// The work limit of an exact search. Each visited state costs one unit per gate, plus one per
/// occurrence of the node being assigned.
pub const SEARCH_MAX: usize = 1 << 23;

/// The state of a gate that is decided, or whose value no longer matters.
const DECIDED: u32 = u32::MAX;

struct Gate {
    /// The initial `need` and `slack`, packed into one word.
    initial_state: u32,
    /// The lowest gate index in its subtree. Gates are numbered in postorder, so the subtree is the
    /// range from `first` to this gate.
    first: usize,
    parent: Option<usize>,
}

/// An occurrence of a node as an operand of `gate`, possibly negated.
struct Occurrence {
    gate: usize,
    is_negated: bool,
}

pub(crate) struct Frontier {
    gates: Vec<Gate>,
    /// The node indexes in assignment order, each with its occurrences.
    nodes: Vec<(usize, Vec<Occurrence>)>,
}

impl Frontier {
    pub(crate) fn new(formula: &Formula) -> Self {
        Self::all_of(&[(formula, false)])
    }

    /// Builds the search for a conjunction of formulas. A formula whose flag is `true` is evaluated
    /// on the complement of the chosen set.
    pub(crate) fn all_of(formulas: &[(&Formula, bool)]) -> Self {
        let mut gates: Vec<Gate> = Vec::new();
        let mut nodes: Vec<(usize, Vec<Occurrence>)> = Vec::new();
        let mut positions: BTreeMap<usize, usize> = BTreeMap::new();
        let root = formulas.iter().map(|(formula, _)| formula.gates()).sum();

        for &(formula, is_negated) in formulas {
            let parents = formula.parents(gates.len(), root);
            for (step, gate) in formula.steps().iter().zip(parents) {
                match *step {
                    Step::Node(index) => {
                        let next = nodes.len();
                        let at = *positions.entry(index.into()).or_insert(next);
                        if at == next {
                            nodes.push((index.into(), Vec::new()));
                        }
                        if let Some((_, occurrences)) = nodes.get_mut(at) {
                            occurrences.push(Occurrence { gate, is_negated });
                        }
                    }
                    Step::Choose { needed, of } => gates.push(Gate {
                        initial_state: packed(needed, of - needed),
                        first: gates.len(),
                        parent: Some(gate),
                    }),
                }
            }
        }

        // The root gate is the conjunction.
        let parts = u16::try_from(formulas.len()).unwrap_or(u16::MAX);
        gates.push(Gate { initial_state: packed(parts, 0), first: 0, parent: None });

        // The subtree of a gate starts where that of its first operand starts.
        for at in 0..gates.len() {
            let Some(&Gate { first, parent, .. }) = gates.get(at) else {
                continue;
            };
            if let Some(parent) = parent.and_then(|parent| gates.get_mut(parent)) {
                parent.first = parent.first.min(first);
            }
        }

        Self { gates, nodes }
    }

    fn initial_state(&self) -> Vec<u32> {
        self.gates.iter().map(|gate| gate.initial_state).collect()
    }

    /// Assigns a value to all occurrences of a node. Returns the value of the root, if this decides
    /// it.
    fn assign(&self, state: &mut [u32], occurrences: &[Occurrence], holds: bool) -> Option<bool> {
        for occurrence in occurrences {
            let holds = holds != occurrence.is_negated;
            // The range of gates already marked as decided, which need not be filled again.
            let mut marked = None;
            let mut at = Some(occurrence.gate);
            while let Some(gate) = at {
                let entry = state.get_mut(gate)?;
                if *entry == DECIDED {
                    break;
                }

                let (need, slack) = (*entry >> 16, *entry & 0xffff);
                match (holds, need, slack) {
                    (true, 0..=1, _) | (false, _, 0) => {}
                    (true, ..) => {
                        *entry -= 1 << 16;
                        break;
                    }
                    (false, ..) => {
                        *entry -= 1;
                        break;
                    }
                }

                // The gate is decided. Erasing the state of its subtree lets more states merge.
                let Gate { first, parent, .. } = self.gates.get(gate)?;
                match marked.replace((*first, gate)) {
                    None => state.get_mut(*first..=gate)?.fill(DECIDED),
                    Some((from, to)) => {
                        state.get_mut(*first..from)?.fill(DECIDED);
                        state.get_mut(to + 1..=gate)?.fill(DECIDED);
                    }
                }

                if parent.is_none() {
                    return Some(holds);
                }
                // A gate takes the value of the operand that decided it.
                at = *parent;
            }
        }
        None
    }

    /// The probabilities that the formula is true and that it is false, if nodes fail
    /// independently. Both are sums of products without subtraction, so small results keep their
    /// relative precision. `cost` scales the budget charge for each state.
    pub(crate) fn probabilities(
        &self,
        failure_of: &[f64],
        budget: &mut Budget,
        cost: usize,
    ) -> Result<(f64, f64), ExpressionError> {
        let (mut available, mut unavailable) = (0.0, 0.0);
        let mut layer = BTreeMap::new();
        layer.insert(self.initial_state(), 1.0);

        for (index, occurrences) in &self.nodes {
            let failure = failure_of.get(*index).copied().unwrap_or(1.0);
            let mut next: BTreeMap<Vec<u32>, f64> = BTreeMap::new();
            for (state, probability) in layer {
                for (holds, factor) in [(true, 1.0 - failure), (false, failure)] {
                    let probability: f64 = probability * factor;
                    if probability == 0.0 {
                        continue;
                    }

                    budget.spend(cost * (self.gates.len() + occurrences.len()))?;
                    let mut state = state.clone();
                    match self.assign(&mut state, occurrences, holds) {
                        Some(true) => available += probability,
                        Some(false) => unavailable += probability,
                        None => *next.entry(state).or_insert(0.0) += probability,
                    }
                }
            }
            layer = next;
        }

        Ok((available, unavailable))
    }

    /// The cheapest satisfying set of nodes, as indexes. Nodes without a price are excluded.
    pub(crate) fn cheapest<P: Price>(
        &self,
        price_of: impl Fn(usize) -> Option<P>,
    ) -> Result<Option<(P, Vec<usize>)>, ExpressionError> {
        let mut budget = Budget::new(SEARCH_MAX);
        // The chosen nodes, as linked lists that share their prefixes.
        let mut trail: Vec<(usize, Option<usize>)> = Vec::new();
        let mut best: Option<(P, Option<usize>)> = None;
        let mut layer = BTreeMap::new();
        layer.insert(self.initial_state(), (P::ZERO, None));

        for (index, occurrences) in &self.nodes {
            let mut next: BTreeMap<Vec<u32>, (P, Option<usize>)> = BTreeMap::new();
            for (state, (spent, taken)) in layer {
                // Branch: exclude the node, or include it if it has a price.
                for price in [Some(None), price_of(*index).map(Some)].into_iter().flatten() {
                    let spent = price.map_or(spent, |price| spent.plus(price));
                    if best.is_some_and(|(best, _)| best <= spent) {
                        continue;
                    }

                    budget.spend(self.gates.len() + occurrences.len())?;
                    let mut state = state.clone();
                    let outcome = self.assign(&mut state, occurrences, price.is_some());
                    let mut link = || match price {
                        None => taken,
                        Some(_) => {
                            trail.push((*index, taken));
                            Some(trail.len() - 1)
                        }
                    };

                    match outcome {
                        Some(true) => best = Some((spent, link())),
                        Some(false) => {}
                        None => match next.entry(state) {
                            Entry::Vacant(entry) => {
                                entry.insert((spent, link()));
                            }
                            Entry::Occupied(mut entry) if spent < entry.get().0 => {
                                entry.insert((spent, link()));
                            }
                            Entry::Occupied(_) => {}
                        },
                    }
                }
            }
            layer = next;
        }

        let Some((price, mut link)) = best else {
            return Ok(None);
        };
        let mut indexes = vec![];
        while let Some(&(index, before)) = link.and_then(|link| trail.get(link)) {
            indexes.push(index);
            link = before;
        }
        indexes.sort_unstable();
        Ok(Some((price, indexes)))
    }
}

impl Formula {
    fn gates(&self) -> usize {
        let steps = self.steps().iter();
        steps.filter(|step| matches!(step, Step::Choose { .. })).count()
    }

    /// For each step, the index of its parent gate. Gates are numbered from `base`, and the parent
    /// of the last step is `root`.
    fn parents(&self, base: usize, root: usize) -> Vec<usize> {
        let mut parents = vec![root; self.steps().len()];
        let mut stack: Vec<usize> = Vec::new();
        let mut gate = base;

        for (at, step) in self.steps().iter().enumerate() {
            if let Step::Choose { of, .. } = *step {
                let start = stack.len().saturating_sub(of.into());
                for part in stack.drain(start..) {
                    if let Some(parent) = parents.get_mut(part) {
                        *parent = gate;
                    }
                }
                gate += 1;
            }
            stack.push(at);
        }
        parents
    }
}

fn packed(need: u16, slack: u16) -> u32 {
    u32::from(need) << 16 | u32::from(slack)
}

/// The remaining work allowance of a search.
pub(crate) struct Budget {
    remaining: usize,
}

impl Budget {
    pub(crate) const fn new(remaining: usize) -> Self {
        Self { remaining }
    }

    pub(crate) fn spend(&mut self, cost: usize) -> Result<(), ExpressionError> {
        let (remaining, states) = (self.remaining.checked_sub(cost), SEARCH_MAX);
        self.remaining = remaining.ok_or(ExpressionError::Entangled { states })?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;
    use crate::Expression;

    #[test]
    fn cheapest_matches_enumeration_of_minimal_quorums() {
        for (seed, text) in (1_u64..).zip([
            "a",
            "a*b + c",
            "a*b + a*c + b*c",
            "(a + b)*(b + c)*(c + d)*(d + a)",
            "(a*b*c + d*e*f + g*h*i)*(a*d*g + b*e*h + c*f*i)",
            "choose(3, a, a, b, c*d, choose(2, b, c, e, e))",
            "choose(4, a, a, a, b, b, c, d, e)",
            "choose(2, a*b, b*c, c*d, d*e, e*f, f*g)*(a + g)",
        ]) {
            let expression: Expression<String> = text.parse().expect(text);
            let formula = expression.formula();
            let quorums = formula.minimal_quorums(1_000).expect(text);

            for round in 0..50 {
                // About one node in five has no price.
                let price_of = |index: usize| {
                    let mixed = (seed * 31 + round) * 17 + index as u64 * 7;
                    (!mixed.is_multiple_of(5)).then_some(mixed * mixed % 11)
                };
                let sums = quorums.iter().filter_map(|quorum| {
                    let mut indexes = quorum.iter();
                    indexes.try_fold(0, |sum, index| Some(sum + price_of(index)?))
                });

                let found = Frontier::new(formula).cheapest(price_of).expect(text);
                assert_eq!(found.as_ref().map(|found| found.0), sums.min(), "{text}");

                let Some((price, indexes)) = found else {
                    continue;
                };
                let spent: u64 = indexes.iter().filter_map(|&index| price_of(index)).sum();
                assert_eq!(spent, price, "{text}");
                assert!(formula.holds(&indexes.into_iter().collect()), "{text}");
            }
        }
    }

    #[test]
    fn probabilities_match_single_pass_evaluation() {
        for text in ["a*b + c*d*e", "choose(3, a, b, c, d*e)", "a*(b + choose(2, c, d, e))"] {
            let expression: Expression<String> = text.parse().expect(text);
            let failures = [0.5, 0.25, 0.125, 0.75, 0.375];
            let mut budget = Budget::new(SEARCH_MAX);
            let frontier = Frontier::new(expression.formula());
            let (available, unavailable) =
                frontier.probabilities(&failures, &mut budget, 1).expect(text);

            let mut next = failures.into_iter();
            let pass = expression.unavailability(|_| next.next().unwrap_or(1.0));
            // The sums are exact in binary, in any order.
            assert_eq!(Ok(unavailable), pass, "{text}");
            assert_eq!(available + unavailable, 1.0, "{text}");
        }
    }
}
