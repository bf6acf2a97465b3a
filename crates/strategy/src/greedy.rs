//! Greedy warm start: each round picks the quorum whose nodes have the least load so far.
//!
//! If the nodes are identical, or fall into classes of identical nodes, the average of these
//! quorums is optimal after at most one round per node. Uniform dual prices then prove optimality,
//! and no linear program is solved.

use alloc::vec;
use alloc::vec::Vec;

use quorum::{ExpressionError, Side};

use crate::model::Model;
use crate::oracle::Quorum;

/// The maximum number of rounds per node.
const ROUNDS_PER_NODE: usize = 2;
/// The overall maximum number of rounds.
const ROUNDS_MAX: usize = 512;
/// The relative rounding tolerance within which the average load counts as reaching the bound.
const TOLERANCE: f64 = 1e-14;

pub(super) struct Greedy {
    /// The distinct quorums, each with the number of rounds that picked it.
    pub(super) reads: Vec<(Quorum, u32)>,
    pub(super) writes: Vec<(Quorum, u32)>,
    pub(super) rounds: u32,
    /// Whether the average of the rounds reaches the bound.
    pub(super) is_optimal: bool,
}

/// Picks quorums until their average load reaches `bound`, or the round limit is hit.
pub(super) fn greedy(model: &Model, bound: f64) -> Result<Greedy, ExpressionError> {
    let mut found = Greedy { reads: Vec::new(), writes: Vec::new(), rounds: 0, is_optimal: false };
    let nodes = model.nodes;
    let mut loads = vec![vec![0.0; nodes]; model.weights.len()];
    let rounds_max = nodes.saturating_mul(ROUNDS_PER_NODE).min(ROUNDS_MAX);

    for _ in 0..rounds_max {
        for side in [Side::Read, Side::Write] {
            let mut prices = vec![0.0; nodes];
            for (loads, weight, coefficients) in model.each(&loads, side) {
                for ((price, load), coefficient) in prices.iter_mut().zip(loads).zip(coefficients) {
                    *price += weight * load * coefficient;
                }
            }
            let Some(quorum) = model.oracle(side).cheapest(&prices, 0.0)? else {
                return Ok(found);
            };

            for (loads, coefficients) in loads.iter_mut().zip(model.coefficients(side)) {
                for node in &quorum.nodes {
                    let coefficient = coefficients.get(*node).copied().unwrap_or(0.0);
                    if let Some(load) = loads.get_mut(*node) {
                        *load += coefficient;
                    }
                }
            }

            let list = match side {
                Side::Read => &mut found.reads,
                Side::Write => &mut found.writes,
            };
            match list.iter_mut().find(|(known, _)| known.nodes == quorum.nodes) {
                Some((_, times)) => *times += 1,
                None => list.push((quorum, 1)),
            }
        }

        found.rounds += 1;
        let greatest = loads.iter().zip(&model.weights);
        let greatest =
            greatest.map(|(loads, weight)| weight * loads.iter().copied().fold(0.0, f64::max));
        let load: f64 = greatest.sum::<f64>() / f64::from(found.rounds);
        if load <= bound * (1.0 + TOLERANCE) {
            found.is_optimal = true;
            break;
        }
    }
    Ok(found)
}
