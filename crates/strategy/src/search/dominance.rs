//! Pareto dominance over several metrics, some of which may be missing.
//!
//! One candidate *dominates* another if it is no worse in any metric and better in at least one. A
//! metric that both lack is ignored. If only one has it, the two are incomparable. Dominance is
//! therefore a strict partial order.

use alloc::vec::Vec;

/// Whether smaller or larger values of a metric are better.
///
/// ```
/// use strategy::search::Better;
/// assert!(Better::Smaller.is_better(1.0, 2.0));
/// assert!(Better::Larger.is_better(2.0, 1.0));
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Better {
    /// For loads, latencies and probabilities of failure.
    Smaller,
    /// For capacities and resilience.
    Larger,
}

impl Better {
    /// Returns whether `one` is strictly better than `other`. NaN is never better.
    #[must_use]
    pub fn is_better(self, one: f64, other: f64) -> bool {
        match self {
            Self::Smaller => one < other,
            Self::Larger => one > other,
        }
    }
}

/// Returns whether `one` Pareto-dominates `other`: it is no worse in any metric, and better in at
/// least one.
///
/// `directions` gives the better direction of each metric. A metric that is missing in both
/// (`None`, NaN, or beyond the end of the slice) is ignored. If it is missing in only one, the two
/// are incomparable. O(metrics).
///
/// ```
/// use strategy::search::{Better::{Larger, Smaller}, dominates};
/// // Milliseconds, and operations per second.
/// let directions = [Smaller, Larger];
/// assert!(dominates(&directions, &[Some(3.0), Some(900.0)], &[Some(4.0), Some(900.0)]));
/// assert!(!dominates(&directions, &[Some(3.0), Some(800.0)], &[Some(4.0), Some(900.0)]));
/// assert!(!dominates(&directions, &[Some(3.0), None], &[Some(4.0), Some(900.0)]));
/// ```
#[must_use]
pub fn dominates(directions: &[Better], one: &[Option<f64>], other: &[Option<f64>]) -> bool {
    let metric = |metrics: &[Option<f64>], at: usize| {
        let metric = metrics.get(at).copied().flatten();
        metric.filter(|metric| !metric.is_nan())
    };
    let mut is_somewhere_better = false;
    for (at, better) in directions.iter().enumerate() {
        match (metric(one, at), metric(other, at)) {
            (None, None) => {}
            (Some(one), Some(other)) if better.is_better(other, one) => return false,
            (Some(one), Some(other)) => is_somewhere_better |= better.is_better(one, other),
            _ => return false,
        }
    }
    is_somewhere_better
}

/// Returns, for each candidate, the ascending indexes of the candidates that dominate it.
/// O(candidates² × metrics).
///
/// ```
/// use strategy::search::{Better::Smaller, dominators};
/// let candidates = [[Some(1.0), Some(5.0)], [Some(2.0), Some(6.0)], [Some(3.0), Some(4.0)]];
/// assert_eq!(dominators(&[Smaller, Smaller], &candidates), [vec![], vec![0], vec![]]);
/// ```
#[must_use]
pub fn dominators<F: AsRef<[Option<f64>]>>(
    directions: &[Better],
    candidates: &[F],
) -> Vec<Vec<usize>> {
    let above = |other: &F| {
        let candidates = candidates.iter().enumerate();
        let above =
            candidates.filter(|(_, one)| dominates(directions, one.as_ref(), other.as_ref()));
        above.map(|(index, _)| index).collect()
    };
    candidates.iter().map(above).collect()
}

/// Returns the ascending indexes of the non-dominated candidates. Candidates with equal metrics are
/// all included or all excluded. O(candidates² × metrics).
///
/// ```
/// use strategy::search::{Better::Smaller, pareto_front};
/// let candidates = [[Some(1.0), Some(5.0)], [Some(2.0), Some(6.0)], [Some(3.0), Some(4.0)]];
/// assert_eq!(pareto_front(&[Smaller, Smaller], &candidates), [0, 2]);
/// ```
#[must_use]
pub fn pareto_front<F: AsRef<[Option<f64>]>>(
    directions: &[Better],
    candidates: &[F],
) -> Vec<usize> {
    let is_non_dominated = |other: &F| {
        let mut candidates = candidates.iter();
        !candidates.any(|one| dominates(directions, one.as_ref(), other.as_ref()))
    };
    let front = candidates.iter().enumerate();
    let front = front.filter(|(_, other)| is_non_dominated(other));
    front.map(|(index, _)| index).collect()
}
