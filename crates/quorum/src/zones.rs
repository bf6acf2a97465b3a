//! Zone fault tolerance: how many zones, and how many additional nodes, may fail.
//!
//! 1. When a zone fails, all its nodes fail. A node without a zone only fails individually.
//! 2. Replacing each node by its zone gives an expression over zones, whose resilience is the
//!    number of zone failures tolerated.
//! 3. For a given set of failed zones, the smallest set of further failures that leaves no quorum
//!    is a cheapest quorum of the dual, where failed nodes cost 0 and all others cost 1.

use alloc::vec::Vec;
use core::fmt::Debug;

use crate::{Expression, ExpressionError, QuorumSystem, Side};

/// The maximum number of combinations of zones that are evaluated.
const COMBINATIONS_MAX: usize = 4_096;

impl<N: Clone + Ord> Expression<N> {
    /// Returns the largest `z` such that a quorum survives the failure of any `z` zones. If the
    /// nodes without a zone form a quorum, this is the number of zones.
    ///
    /// # Errors
    ///
    /// [`Entangled`](ExpressionError::Entangled) if the search exceeds its limit.
    ///
    /// ```
    /// use quorum::{Expression, ExpressionError};
    /// let majority: Expression<String> = "choose(3, a1, a2, b1, b2, c1)".parse()?;
    /// assert_eq!((majority.resilience()?, majority.zone_resilience(|node| node.chars().next())?), (2, 1));
    /// // With two zones, the failure of the larger one leaves no quorum.
    /// let west = |node: &String| Some(["a1", "a2", "b1"].contains(&node.as_str()));
    /// assert_eq!(majority.zone_resilience(west)?, 0);
    /// # Ok::<(), ExpressionError>(())
    /// ```
    pub fn zone_resilience<Z: Ord>(
        &self,
        zone_of: impl FnMut(&N) -> Option<Z>,
    ) -> Result<usize, ExpressionError> {
        let zone_map = ZoneMap::new(self, zone_of);
        let mut indexes = zone_map.indexes.iter();
        let zones = self.map(|_| indexes.next().copied().unwrap_or_default());
        if zone_map.covers_all_nodes() {
            return zones.resilience();
        }

        // Nodes without a zone do not fail as a group, so their placeholder zone gets no price.
        let prices: Vec<Option<u64>> =
            zones.nodes().map(|&index| (index < zone_map.count).then_some(1)).collect();
        let transversal = zones.formula().dual().cheapest(&prices)?;
        Ok(transversal.map_or(zone_map.count, |(price, _)| {
            usize::try_from(price).unwrap_or(usize::MAX).saturating_sub(1)
        }))
    }

    /// Returns how many node failures are tolerated in addition to 0, 1, 2, … zone failures.
    ///
    /// A quorum survives the failure of any `z` zones plus any `result[z]` other nodes. The first
    /// element is the [`resilience`](Self::resilience), and the last index is the
    /// [`zone_resilience`](Self::zone_resilience). Every combination of zones is evaluated.
    ///
    /// # Errors
    ///
    /// [`Entangled`](ExpressionError::Entangled) if the search exceeds its limit, or if there are
    /// more than 4,096 combinations.
    ///
    /// ```
    /// use quorum::{Expression, ExpressionError};
    /// let majority: Expression<String> =
    ///     "choose(5, a1, a2, a3, b1, b2, b3, c1, c2, c3)".parse()?;
    /// // It tolerates four node failures, or one zone failure plus one node failure.
    /// assert_eq!(majority.resilience_beside_zones(|node| node.chars().next())?, [4, 1]);
    /// # Ok::<(), ExpressionError>(())
    /// ```
    pub fn resilience_beside_zones<Z: Ord>(
        &self,
        zone_of: impl FnMut(&N) -> Option<Z>,
    ) -> Result<Vec<usize>, ExpressionError> {
        let zone_map = ZoneMap::new(self, zone_of);
        let dual = self.formula().dual();

        let mut tolerances = Vec::new();
        let mut combinations = 0_usize;
        for failed in 0..=zone_map.count {
            let mut worst: Option<usize> = None;
            let mut combination: Vec<usize> = (0..failed).collect();
            loop {
                combinations += 1;
                if combinations > COMBINATIONS_MAX {
                    let states = COMBINATIONS_MAX;
                    return Err(ExpressionError::Entangled { states });
                }

                let price =
                    |index: &usize| Some(u64::from(combination.binary_search(index).is_err()));
                let prices: Vec<Option<u64>> = zone_map.indexes.iter().map(price).collect();
                // A result always exists, because the set of all nodes is a quorum of the dual.
                let transversal = dual.cheapest(&prices)?.map_or(0, |(price, _)| price);
                let Some(tolerated) =
                    usize::try_from(transversal).unwrap_or(usize::MAX).checked_sub(1)
                else {
                    return Ok(tolerances);
                };

                worst = Some(worst.map_or(tolerated, |worst| worst.min(tolerated)));
                if !next_combination(&mut combination, zone_map.count) {
                    break;
                }
            }
            tolerances.extend(worst);
        }
        Ok(tolerances)
    }
}

impl<N: Clone + Debug + Ord> QuorumSystem<N> {
    /// Returns the largest `z` such that a quorum of `side` survives the failure of any `z` zones.
    /// See [`Expression::zone_resilience`].
    ///
    /// # Errors
    ///
    /// [`Entangled`](ExpressionError::Entangled) if the search exceeds its limit.
    /// [`TooLarge`](ExpressionError::TooLarge) if the weights exceed the size limit of expressions.
    ///
    /// ```
    /// use quorum::{ExpressionError, QuorumSystem, Side};
    /// let rows = [["a1", "b1"], ["a2", "b2"]];
    /// let grid = QuorumSystem::grid(rows)?;
    /// let zone_of = |node: &&str| node.chars().next();
    /// // A full row spans both zones, but either zone has one node from each row.
    /// assert_eq!(grid.zone_resilience(Side::Read, zone_of)?, 0);
    /// assert_eq!(grid.zone_resilience(Side::Write, zone_of)?, 1);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn zone_resilience<Z: Ord>(
        &self,
        side: Side,
        zone_of: impl FnMut(&N) -> Option<Z>,
    ) -> Result<usize, ExpressionError> {
        self.expression(side)?.zone_resilience(zone_of)
    }
}

/// The assignment of nodes to zones.
struct ZoneMap {
    /// For each node, the index of its zone, or `count` if it has none.
    indexes: Vec<usize>,
    count: usize,
}

impl ZoneMap {
    fn new<N, Z: Ord>(expression: &Expression<N>, zone_of: impl FnMut(&N) -> Option<Z>) -> Self {
        let zones: Vec<Option<Z>> = expression.nodes().map(zone_of).collect();
        let mut known: Vec<&Z> = zones.iter().flatten().collect();
        known.sort();
        known.dedup();

        let index = |zone: &Option<Z>| {
            let found = zone.as_ref().map(|zone| known.binary_search(&zone));
            found.and_then(Result::ok).unwrap_or(known.len())
        };
        Self { indexes: zones.iter().map(index).collect(), count: known.len() }
    }

    /// Whether every node has a zone.
    fn covers_all_nodes(&self) -> bool {
        self.indexes.iter().all(|&index| index < self.count)
    }
}

/// Advances to the next combination of indexes below `count`. Returns `false` after the last.
fn next_combination(combination: &mut [usize], count: usize) -> bool {
    let size = combination.len();
    let movable = |&index: &usize| {
        let value_max = count.saturating_sub(size.saturating_sub(index));
        combination.get(index).is_some_and(|&at| at < value_max)
    };
    let Some(index) = (0..size).rev().find(movable) else {
        return false;
    };

    let from = combination.get(index).map_or(0, |&at| at + 1);
    for (at, next) in combination.iter_mut().skip(index).zip(from..) {
        *at = next;
    }
    true
}
