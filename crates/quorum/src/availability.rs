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

/// The limit for all states of the zones together, in steps of a pass.
const STEPS_MAX: usize = SEARCH_MAX * STATE_STEPS;

/// The number of steps of a pass that cost as much as one state of a search.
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
    /// // Two of the three are in a zone that fails one day in a thousand.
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
    /// // Five members in three zones that never fail alone: two zones must not fail at once.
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
                    Ok(reached(needed, parts).1)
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
    /// The cost of one pass: at each gate, the number of parts times the number needed.
    fn pass(&self) -> usize {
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
            return Ok(frontier.likelihood(failures, budget, STATE_STEPS)?.1);
        }
        budget.spend(self.pass())?;
        let whole = self.fold(
            |place| {
                let failure = failures.get(place).copied().unwrap_or(1.0);
                (1.0 - failure, failure)
            },
            |needed, parts| reached(needed, parts.iter().map(|part| (1, *part))),
        );
        Ok(whole.map_or(1.0, |(_, down)| down))
    }
}

/// The probabilities that parts of at least the weight `needed` are up, and that they are not. Each
/// part has a weight, and the probabilities that it is up and that it is down.
fn reached(needed: usize, parts: impl Iterator<Item = (usize, (f64, f64))>) -> (f64, f64) {
    // At each weight below `needed`, the probability that the parts so far have exactly that
    // weight.
    let mut weighs = vec![0.0; needed];
    let mut enough = 0.0;
    match weighs.first_mut() {
        Some(nothing) => *nothing = 1.0,
        None => enough = 1.0,
    }
    for (weight, (up, down)) in parts {
        for before in (0..needed).rev() {
            let likelihood = weighs.get(before).copied().unwrap_or(0.0);
            if likelihood == 0.0 {
                continue;
            }
            match weighs.get_mut(before.saturating_add(weight)) {
                Some(after) => *after += likelihood * up,
                None => enough += likelihood * up,
            }
            if let Some(same) = weighs.get_mut(before) {
                *same = likelihood * down;
            }
        }
    }
    (enough, weighs.iter().sum())
}

/// The checked probabilities.
struct Failures {
    /// For each node, while its zone is up.
    nodes: Vec<f64>,
    /// For each node, which of the uncertain zones it is in.
    zones: Vec<Option<usize>>,
    /// For the zones that have a node and an uncertain state.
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
        let mut numbers: Vec<(usize, usize)> = Vec::new();
        for node in nodes {
            let mut failure = failure_of(node);
            if !(0.0..=1.0).contains(&failure) {
                return Err(QuorumError::NotAProbability { node: node.clone() });
            }
            let mut uncertain = None;
            if let Some(zone) = zone_of(node) {
                let of_zone = zone_failures.get(zone).copied();
                let of_zone = of_zone.filter(|failure| (0.0..=1.0).contains(failure));
                let of_zone = of_zone.ok_or(QuorumError::NotAZone { zone })?;
                if of_zone == 1.0 {
                    failure = 1.0;
                } else if of_zone > 0.0 {
                    let known = numbers.iter().find(|(known, _)| *known == zone);
                    uncertain = Some(known.map_or(numbers.len(), |(_, number)| *number));
                    if known.is_none() {
                        numbers.push((zone, numbers.len()));
                        failures.uncertain.push(of_zone);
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

    /// The sum, over all states of the zones, of the probability of the state times the result of
    /// `given` for it.
    fn over_zones<N: Debug>(
        &self,
        mut given: impl FnMut(&[f64], &mut Budget) -> Result<f64, ExpressionError>,
    ) -> Result<f64, QuorumError<N>> {
        let mut budget = Budget::new(STEPS_MAX);
        let mut sum = 0.0;
        for state in 0_u32..1 << self.uncertain.len() {
            let is_down = |zone: usize| state >> zone & 1 == 1;
            let zones = self.uncertain.iter().enumerate();
            let likelihood: f64 = zones
                .map(|(zone, failure)| if is_down(zone) { *failure } else { 1.0 - failure })
                .product();
            let nodes = self.nodes.iter().zip(&self.zones);
            let failures: Vec<f64> = nodes
                .map(|(failure, zone)| if zone.is_some_and(is_down) { 1.0 } else { *failure })
                .collect();
            sum += likelihood * given(&failures, &mut budget)?;
        }
        Ok(sum)
    }
}
