//! Availability: the probability that no quorum is up, given node and zone failure probabilities.
//!
//! # Model
//!
//! 1. The result is the failure probability `F_p` of Peleg and Wool (1995) and Naor and Wool
//!    (1998), generalized to a separate probability for each node.
//! 2. Nodes fail independently, and so do zones. When a zone fails, all its nodes fail.
//! 3. The result is a sum of products of the given probabilities and their complements. There is no
//!    cancellation, so 10^-12 has the same relative error as 0.1: a few ulps per node.
//! 4. Nothing is sampled. A computation that exceeds the work limit returns an error.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Debug;

use crate::formula::{Formula, Step};
use crate::frontier::{Budget, Frontier, SEARCH_MAX};
use crate::system::Rule;
use crate::{Expression, ExpressionError, QuorumError, QuorumSystem, Side};

/// The maximum number of zones whose failure probability is strictly between 0 and 1.
pub const ZONES_MAX: usize = 16;

/// The work limit shared by all combinations of failed zones, in evaluation steps.
const STEPS_MAX: usize = SEARCH_MAX * STATE_STEPS;

/// The cost of one state of the frontier search, in evaluation steps.
const STATE_STEPS: usize = 32;

impl<N: Clone + Debug> Expression<N> {
    /// Returns the probability that no quorum is up, if each node fails independently with
    /// probability `failure_of` (Naor and Wool 1998).
    ///
    /// A read-once expression takes one pass, which computes a Poisson binomial distribution for
    /// each `choose` in O(operands × threshold). Other expressions need a bounded search.
    ///
    /// # Errors
    ///
    /// A probability is NaN or outside `0..=1`, or the search exceeds its limit
    /// ([`Entangled`](ExpressionError::Entangled)).
    ///
    /// ```
    /// use quorum::{Expression, QuorumError};
    /// let majority: Expression<String> = "choose(2, a, b, c)".parse::<Expression<String>>()?;
    /// let unavailability = majority.unavailability(|_| 0.01)?;
    /// assert!((unavailability - 0.000298).abs() < 1e-15);
    /// # Ok::<(), QuorumError<String>>(())
    /// ```
    pub fn unavailability(&self, failure_of: impl FnMut(&N) -> f64) -> Result<f64, QuorumError<N>> {
        self.unavailability_in_zones(failure_of, |_| None, &[])
    }

    /// Like [`unavailability`](Self::unavailability), with correlated failures of whole zones.
    ///
    /// `zone_of` returns a node's zone as an index into `zone_failures`, which holds the failure
    /// probability of each zone. `failure_of` is the failure probability of a node while its zone
    /// is up. A node without a zone only fails individually.
    ///
    /// Evaluates every combination of failed zones, at 2^zones times the cost of `unavailability`.
    /// All combinations share one work limit.
    ///
    /// # Errors
    ///
    /// As for `unavailability`. Also fails if a zone's probability is missing or invalid, or if
    /// more than [`ZONES_MAX`] zones have a probability strictly between 0 and 1.
    ///
    /// ```
    /// use quorum::{Expression, QuorumError};
    /// let majority: Expression<String> = "choose(2, a, b, c)".parse::<Expression<String>>()?;
    /// // Two of the three nodes are in a zone that fails one day in a thousand.
    /// let zone_of = |node: &String| (node != "c").then_some(0);
    /// let unavailability = majority.unavailability_in_zones(|_| 0.01, zone_of, &[0.001])?;
    /// assert!((unavailability - (0.001 + 0.999 * 0.000298)).abs() < 1e-15);
    /// # Ok::<(), QuorumError<String>>(())
    /// ```
    pub fn unavailability_in_zones(
        &self,
        failure_of: impl FnMut(&N) -> f64,
        zone_of: impl FnMut(&N) -> Option<usize>,
        zone_failures: &[f64],
    ) -> Result<f64, QuorumError<N>> {
        let failures = Failures::new(self.nodes(), failure_of, zone_of, zone_failures)?;
        let frontier = (!self.is_read_once()).then(|| Frontier::new(self.formula()));
        failures.over_zones(|failures, budget| {
            self.formula().unavailability(frontier.as_ref(), failures, budget)
        })
    }
}

impl<N: Clone + Debug> QuorumSystem<N> {
    /// Returns the probability that no quorum of `side` is up, if each member fails independently
    /// with probability `failure_of` (Naor and Wool 1998).
    ///
    /// O(members × threshold) for a weighted system.
    ///
    /// # Errors
    ///
    /// See [`Expression::unavailability`].
    ///
    /// ```
    /// use quorum::{QuorumError, QuorumSystem, Side};
    /// let system = QuorumSystem::majority(1..=5)?;
    /// let unavailability = system.unavailability(Side::Write, |_| 0.1)?;
    /// assert!((unavailability - 0.00856).abs() < 1e-15);
    /// # Ok::<(), QuorumError<i32>>(())
    /// ```
    pub fn unavailability(
        &self,
        side: Side,
        failure_of: impl FnMut(&N) -> f64,
    ) -> Result<f64, QuorumError<N>> {
        self.unavailability_in_zones(side, failure_of, |_| None, &[])
    }

    /// Like [`unavailability`](Self::unavailability), with correlated failures of whole zones.
    ///
    /// # Errors
    ///
    /// See [`Expression::unavailability_in_zones`], which also describes the arguments.
    ///
    /// ```
    /// use quorum::{QuorumError, QuorumSystem, Side};
    /// // Five members in three zones. Only zones fail, and a quorum needs two of them.
    /// let system = QuorumSystem::majority(0..5)?;
    /// let zones = [0.1, 0.1, 0.1];
    /// let unavailability =
    ///     system.unavailability_in_zones(Side::Read, |_| 0.0, |&node| Some(node / 2), &zones)?;
    /// assert!((unavailability - 0.028).abs() < 1e-15);
    /// # Ok::<(), QuorumError<usize>>(())
    /// ```
    pub fn unavailability_in_zones(
        &self,
        side: Side,
        failure_of: impl FnMut(&N) -> f64,
        zone_of: impl FnMut(&N) -> Option<usize>,
        zone_failures: &[f64],
    ) -> Result<f64, QuorumError<N>> {
        let failures = Failures::new(self.members(), failure_of, zone_of, zone_failures)?;

        match &self.rule {
            Rule::Weights { read, write } => {
                let threshold = match side {
                    Side::Read => *read,
                    Side::Write => *write,
                };
                failures.over_zones(|failures, budget| {
                    let (members, needed) = (self.members.iter(), threshold as usize);
                    budget.spend(self.size().saturating_mul(needed))?;
                    let parts = members.zip(failures);
                    let parts = parts.map(|((_, weight), &failure)| {
                        (*weight as usize, (1.0 - failure, failure))
                    });
                    Ok(threshold_probabilities(needed, parts).1)
                })
            }
            Rule::Expressions(pair) => {
                let formula = pair.formula(side);
                let frontier = (!formula.is_read_once()).then(|| Frontier::new(formula));
                failures.over_zones(|failures, budget| {
                    formula.unavailability(frontier.as_ref(), failures, budget)
                })
            }
        }
    }
}

impl Formula {
    /// The cost of one evaluation pass: the sum of threshold times operand count over all gates,
    /// plus one for each node.
    fn pass_cost(&self) -> usize {
        let steps = self.steps().iter().map(|step| match *step {
            Step::Node(_) => 1,
            Step::Choose { needed, of } => usize::from(needed) * usize::from(of),
        });
        steps.sum()
    }

    fn unavailability(
        &self,
        frontier: Option<&Frontier>,
        failures: &[f64],
        budget: &mut Budget,
    ) -> Result<f64, ExpressionError> {
        if let Some(frontier) = frontier {
            return Ok(frontier.probabilities(failures, budget, STATE_STEPS)?.1);
        }

        budget.spend(self.pass_cost())?;
        let root = self.fold(
            |index| {
                let failure = failures.get(index).copied().unwrap_or(1.0);
                (1.0 - failure, failure)
            },
            |needed, parts| threshold_probabilities(needed, parts.iter().map(|part| (1, *part))),
        );
        Ok(root.map_or(1.0, |(_, down)| down))
    }
}

/// Returns the probabilities that the total weight of the live operands does, and does not, reach
/// `needed`. Each operand is `(weight, (probability up, probability down))`.
fn threshold_probabilities(
    needed: usize,
    parts: impl Iterator<Item = (usize, (f64, f64))>,
) -> (f64, f64) {
    // `distribution[w]` is the probability that the live operands so far weigh exactly `w`.
    let mut distribution = vec![0.0; needed];
    let mut satisfied = 0.0;
    match distribution.first_mut() {
        Some(zero_weight) => *zero_weight = 1.0,
        None => satisfied = 1.0,
    }

    // Weights are updated in descending order, so that each operand is counted once.
    for (weight, (up, down)) in parts {
        for before in (0..needed).rev() {
            let probability = distribution.get(before).copied().unwrap_or(0.0);
            if probability == 0.0 {
                continue;
            }
            match distribution.get_mut(before.saturating_add(weight)) {
                Some(after) => *after += probability * up,
                None => satisfied += probability * up,
            }
            if let Some(same) = distribution.get_mut(before) {
                *same = probability * down;
            }
        }
    }

    (satisfied, distribution.iter().sum())
}

/// Validated failure probabilities. A zone is *uncertain* if its failure probability is strictly
/// between 0 and 1.
struct Failures {
    /// The failure probability of each node while its zone is up.
    nodes: Vec<f64>,
    /// The zone of each node as an index into `uncertain`, if that zone is uncertain.
    zones: Vec<Option<usize>>,
    /// The failure probability of each uncertain zone that contains a node.
    uncertain: Vec<f64>,
}

impl Failures {
    fn new<'a, N: Clone + Debug + 'a>(
        nodes: impl Iterator<Item = &'a N>,
        mut failure_of: impl FnMut(&N) -> f64,
        mut zone_of: impl FnMut(&N) -> Option<usize>,
        zone_failures: &[f64],
    ) -> Result<Self, QuorumError<N>> {
        let mut failures = Self { nodes: Vec::new(), zones: Vec::new(), uncertain: Vec::new() };
        let mut zone_indexes: Vec<(usize, usize)> = Vec::new();

        for node in nodes {
            let mut failure = failure_of(node);
            if !(0.0..=1.0).contains(&failure) {
                return Err(QuorumError::NotAProbability { node: node.clone() });
            }

            // Each uncertain zone doubles the work, so zones that always or never fail are resolved
            // here.
            let mut uncertain = None;
            if let Some(zone) = zone_of(node) {
                let zone_failure = zone_failures.get(zone).copied();
                let zone_failure = zone_failure.filter(|failure| (0.0..=1.0).contains(failure));
                let zone_failure = zone_failure.ok_or(QuorumError::NotAZone { zone })?;
                if zone_failure == 1.0 {
                    failure = 1.0;
                } else if zone_failure > 0.0 {
                    let known = zone_indexes.iter().find(|(known, _)| *known == zone);
                    uncertain = Some(known.map_or(zone_indexes.len(), |(_, number)| *number));
                    if known.is_none() {
                        zone_indexes.push((zone, zone_indexes.len()));
                        failures.uncertain.push(zone_failure);
                    }
                }
            }

            failures.nodes.push(failure);
            failures.zones.push(uncertain);
        }

        let count = failures.uncertain.len();
        if count > ZONES_MAX {
            return Err(QuorumError::TooManyZones { count });
        }
        Ok(failures)
    }

    /// Applies the law of total probability over all combinations of failed zones. `conditional`
    /// computes the unavailability from the node failure probabilities of one combination.
    fn over_zones<N: Debug>(
        &self,
        mut conditional: impl FnMut(&[f64], &mut Budget) -> Result<f64, ExpressionError>,
    ) -> Result<f64, QuorumError<N>> {
        let mut budget = Budget::new(STEPS_MAX);
        let mut sum = 0.0;

        for state in 0_u32..1 << self.uncertain.len() {
            let is_down = |zone: usize| state >> zone & 1 == 1;
            let zones = self.uncertain.iter().enumerate();
            let probability: f64 = zones
                .map(|(zone, failure)| if is_down(zone) { *failure } else { 1.0 - failure })
                .product();

            let nodes = self.nodes.iter().zip(&self.zones);
            let failures: Vec<f64> = nodes
                .map(|(failure, zone)| if zone.is_some_and(is_down) { 1.0 } else { *failure })
                .collect();
            sum += probability * conditional(&failures, &mut budget)?;
        }

        Ok(sum)
    }
}
