//! The pricing oracle of column generation: finds the cheapest quorum, given node and latency
//! prices.
//!
//! Latency is not additive over nodes, so the search runs once for each distinct latency, over the
//! nodes that are at least that fast. If failures must be tolerated, slower nodes may be added,
//! provided that the fast ones alone form a quorum.

use alloc::vec::Vec;

use quorum::{Expression, ExpressionError, Price, QuorumError, QuorumSystem, Side};

/// If an expression repeats nodes and has at most this many, its minimal quorums are enumerated in
/// advance.
const LISTED_NODES_MAX: usize = 16;
/// The maximum number of enumerated quorums.
const LISTED_MAX: usize = 4_096;

/// The read or write quorums that tolerate the requested failures, over node indexes.
#[derive(Debug)]
pub(super) struct Oracle {
    /// The quorums that the responses must contain.
    expression: Expression<usize>,
    levels: Vec<Level>,
    /// For each node, the number of different latencies that are at least its own.
    speed_rank: Vec<usize>,
    /// The distinct latencies, ascending.
    latencies: Vec<f64>,
}

/// The quorums that respond within a given time.
#[derive(Debug)]
struct Level {
    latency_ms: f64,
    quorums: Expression<usize>,
    /// All minimal quorums, if nodes repeat and there are few quorums: faster than evaluating the
    /// expression.
    listed: Option<Vec<Vec<usize>>>,
}

impl Level {
    fn new(latency_ms: f64, quorums: Expression<usize>) -> Self {
        let is_listed = !quorums.is_read_once() && quorums.nodes().len() <= LISTED_NODES_MAX;
        let listed = is_listed.then(|| quorums.minimal_quorums(LISTED_MAX).ok());
        let listed = listed.flatten().map(|listed| {
            let copied = listed.into_iter();
            copied.map(|quorum| quorum.into_iter().copied().collect()).collect()
        });
        Self { latency_ms, quorums, listed }
    }

    /// A cheapest quorum and the cost of its nodes.
    fn cheapest(&self, prices: &[f64]) -> Result<Option<(f64, Vec<usize>)>, ExpressionError> {
        let Some(listed) = &self.listed else {
            let price_of = |node: &usize| prices.get(*node).copied();
            let cheapest = self.quorums.cheapest(price_of).map_err(expression_error)?;
            return Ok(cheapest.map(|cheapest| {
                let nodes: Vec<usize> = self.quorums.nodes().copied().collect();
                let places = cheapest.places.iter();
                let nodes = places.filter_map(|index| nodes.get(*index).copied());
                (cheapest.price, nodes.collect())
            }));
        };
        let priced = listed.iter().map(|nodes| {
            let prices = nodes.iter().filter_map(|node| prices.get(*node));
            (prices.sum::<f64>(), nodes)
        });
        let cheapest = priced.reduce(|best, next| if next.0 < best.0 { next } else { best });
        Ok(cheapest.map(|(price, nodes)| (price, nodes.clone())))
    }
}

/// A quorum with its cost.
#[derive(Clone, Debug)]
pub(super) struct Quorum {
    /// The nodes in order.
    pub(super) nodes: Vec<usize>,
    pub(super) latency_ms: f64,
    /// The minimised cost.
    pub(super) price: f64,
}

impl Oracle {
    /// `None` if no quorum survives the failures.
    pub(super) fn new<N: Clone + Ord + core::fmt::Debug>(
        system: &QuorumSystem<N>,
        side: Side,
        latencies_ms: &[f64],
        failures: usize,
        is_by_latency: bool,
    ) -> Result<Option<Self>, ExpressionError> {
        let members: Vec<&N> = system.members().collect();
        let expression = system.expression(side)?;
        let expression = expression.map(|node| members.binary_search(&node).unwrap_or(usize::MAX));
        let Some(surviving) = expression.surviving(failures)? else {
            return Ok(None);
        };

        let mut latencies = latencies_ms.to_vec();
        latencies.sort_by(f64::total_cmp);
        latencies.dedup();
        let of = |node: usize| latencies_ms.get(node).copied().unwrap_or(f64::INFINITY);
        let speed_rank = (0..latencies_ms.len())
            .map(|node| latencies.iter().filter(|latency| **latency >= of(node)).count());
        let speed_rank: Vec<usize> = speed_rank.collect();

        let mut levels = Vec::new();
        for latency_ms in latencies.iter().copied().filter(|_| is_by_latency) {
            let Some(fast) = expression.restricted(|node| of(*node) <= latency_ms) else {
                continue;
            };
            let is_last = fast == expression;
            let quorums = if is_last {
                surviving.clone()
            } else if failures == 0 {
                fast
            } else {
                Expression::all([surviving.clone(), fast])?
            };
            levels.push(Level::new(latency_ms, quorums));
            if is_last {
                break;
            }
        }

        if levels.is_empty() {
            let latency_ms = latencies.last().copied().unwrap_or(0.0);
            let quorums = surviving;
            levels.push(Level::new(latency_ms, quorums));
        }
        Ok(Some(Self { expression, levels, speed_rank, latencies }))
    }

    /// The quorum that minimizes the sum of its node prices and its priced latency.
    pub(super) fn cheapest(
        &self,
        prices: &[f64],
        price_per_ms: f64,
    ) -> Result<Option<Quorum>, ExpressionError> {
        let mut best: Option<Quorum> = None;
        // The slowest level admits the most quorums, so it has the lowest node cost.
        for level in self.levels.iter().rev() {
            let Some((price, nodes)) = level.cheapest(prices)? else {
                continue;
            };
            let latency_ms = level.latency_ms;
            let price = price + price_per_ms * latency_ms;
            if best.as_ref().is_none_or(|best| price < best.price) {
                best = Some(Quorum { nodes, latency_ms, price });
            }
            if price_per_ms == 0.0 {
                break;
            }
        }

        if let Some(best) = &mut best {
            best.latency_ms = self.latency_ms(&best.nodes);
        }
        Ok(best)
    }

    /// The minimum cost of a quorum, in exact arithmetic. `None` if there is no quorum, or on
    /// overflow.
    pub(super) fn least<P: Price>(
        &self,
        prices: &[P],
        time_price: impl Fn(f64) -> Option<P>,
    ) -> Option<P> {
        let mut least: Option<P> = None;
        for level in &self.levels {
            let price_of = |node: &usize| prices.get(*node).copied();
            let Some(cheapest) = level.quorums.cheapest(price_of).ok()? else {
                continue;
            };
            let price = cheapest.price.plus(time_price(level.latency_ms)?);
            if least.is_none_or(|least| price < least) {
                least = Some(price);
            }
        }
        least
    }

    /// The time at which the nodes that have responded form a quorum.
    pub(super) fn latency_ms(&self, nodes: &[usize]) -> f64 {
        let speed_rank = self.expression.watermark(|node| match nodes.binary_search(node) {
            Ok(_) => self.speed_rank.get(*node).copied().unwrap_or(0),
            Err(_) => 0,
        });
        let rank = self.latencies.len().saturating_sub(speed_rank);
        self.latencies.get(rank).copied().unwrap_or(f64::INFINITY)
    }
}

/// Prices have already been validated, so only the expression can cause an error.
pub(super) fn expression_error(error: QuorumError<usize>) -> ExpressionError {
    match error {
        QuorumError::Expression(error) => error,
        _ => ExpressionError::Malformed,
    }
}
