//! A one-pass lower bound on the load of an expression tree (*shape*), without enumerating quorums.
//!
//! # Proof
//!
//! Give each node a price at each read fraction, such that the prices of a fraction sum to its
//! weight. The load is at least the price-weighted mean of the node loads, and so at least the cost
//! of the cheapest read quorum plus that of the cheapest write quorum (weak duality). Any such
//! prices are valid, so those that were optimal for one system give a bound for all. Within a class
//! of identical nodes, they may be replaced by their mean. The cheapest quorum of a *gate* (a
//! k-of-m operator) consists of its cheapest operands, whose costs are cached.
//!
//! A set of at most `n` nodes that tolerates `f` failures costs at least `n / (n - f)` times the
//! cheapest quorum: averaged over all choices of `f` nodes, the remainder has at most `(n - f) / n`
//! of the set's price.

use alloc::vec::Vec;

use super::sets::NODES_MAX;
use super::shapes::{ShapeId, ShapeView, Shapes};

/// The minimum cost of a shape's quorums, for reads and for writes.
type MinCost = [f64; 2];

/// The minimum cost of each cached shape under one set of node prices.
#[derive(Debug)]
pub(super) struct Prices {
    of_shape: Vec<MinCost>,
    /// The factor by which tolerating failures raises the cost.
    factor: f64,
}

impl Prices {
    /// Computes the costs of all cached shapes in one pass.
    pub(super) fn new(of_class: &[MinCost], factor: f64, shapes: &Shapes) -> Self {
        let mut prices = Self { of_shape: Vec::with_capacity(shapes.len()), factor };
        for shape in 0..shapes.len() {
            let least = match shapes.view(shape as ShapeId) {
                Some(ShapeView::Leaf(class)) => of_class.get(class).copied().unwrap_or_default(),
                Some(ShapeView::Gate(needed, parts)) => prices.gate(needed, parts),
                None => MinCost::default(),
            };
            prices.of_shape.push(least);
        }
        prices
    }

    /// A lower bound for the load of every strategy of this gate.
    pub(super) fn load_min(&self, needed: usize, parts: &[ShapeId]) -> f64 {
        let [read, write] = self.gate(needed, parts);
        (read + write) * self.factor
    }

    fn gate(&self, needed: usize, parts: &[ShapeId]) -> MinCost {
        let of = parts.len().min(NODES_MAX);
        let counts = [needed, of + 1 - needed.min(of)];
        let mut least = MinCost::default();
        for (side, least) in least.iter_mut().enumerate() {
            let mut prices = [0.0_f64; NODES_MAX];
            for (price, part) in prices.iter_mut().zip(parts) {
                *price = self.of_shape.get(*part as usize).map_or(0.0, |part| part[side]);
            }
            let prices = prices.get_mut(..of).unwrap_or_default();
            prices.sort_unstable_by(f64::total_cmp);
            *least = prices.iter().take(counts[side]).sum();
        }
        least
    }
}
