//! The basic distributions that form the components of a mixture.

use alloc::vec::Vec;

use crate::real::{exp, ln, normal_density, normal_survival, normal_tail_quantile, power};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum BaseDistribution {
    Exponential { rate: f64 },
    Pareto { minimum: f64, exponent: f64 },
    LogNormal { median: f64, sigma: f64 },
    Uniform { width: f64 },
    Constant,
    Empirical(Vec<Knot>),
}

/// A point of a piecewise linear CDF. Knots are sorted by both fields.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Knot {
    pub(super) at: f64,
    /// The probability that a value is at most `at`.
    pub(super) below: f64,
}

impl BaseDistribution {
    pub(super) fn survival(&self, x: f64) -> f64 {
        match self {
            Self::Exponential { rate } if x > 0.0 => exp(-rate * x),
            Self::Pareto { minimum, exponent } if x > *minimum => power(minimum / x, *exponent),
            Self::LogNormal { median, sigma } if x > 0.0 => normal_survival(ln(x / median) / sigma),
            Self::Uniform { width } if x > 0.0 => (1.0 - x / width).max(0.0),
            Self::Constant => f64::from(x < 0.0),
            Self::Empirical(knots) => 1.0 - empirical_cdf(knots, x),
            _ => 1.0,
        }
    }

    pub(super) fn density(&self, x: f64) -> f64 {
        match self {
            Self::Exponential { rate } if x >= 0.0 => rate * exp(-rate * x),
            Self::Pareto { minimum, exponent } if x >= *minimum => {
                exponent / x * power(minimum / x, *exponent)
            }
            Self::LogNormal { median, sigma } if x > 0.0 => {
                normal_density(ln(x / median) / sigma) / (sigma * x)
            }
            Self::Uniform { width } if x >= 0.0 && x < *width => 1.0 / width,
            Self::Empirical(knots) => {
                let next = knots.partition_point(|knot| knot.at <= x);
                let right = knots.get(next);
                let left = next.checked_sub(1).and_then(|index| knots.get(index));
                match (left, right) {
                    (Some(left), Some(right)) => (right.below - left.below) / (right.at - left.at),
                    _ => 0.0,
                }
            }
            _ => 0.0,
        }
    }

    /// The value that is exceeded with this probability, in (0, 1].
    pub(super) fn tail_quantile(&self, tail: f64) -> f64 {
        match self {
            Self::Exponential { rate } => (-ln(tail) / rate).max(0.0),
            Self::Pareto { minimum, exponent } => minimum * power(tail, -1.0 / exponent),
            Self::LogNormal { .. } if tail >= 1.0 => 0.0,
            Self::LogNormal { median, sigma } => median * exp(sigma * normal_tail_quantile(tail)),
            Self::Uniform { width } => width * (1.0 - tail),
            Self::Constant => 0.0,
            Self::Empirical(knots) => {
                let below = 1.0 - tail;
                let next = knots.partition_point(|knot| knot.below < below);
                let right = knots.get(next).or(knots.last());
                let left = next.checked_sub(1).and_then(|index| knots.get(index));
                match (left, right) {
                    (Some(left), Some(right)) if right.below > left.below => {
                        let part = (below - left.below) / (right.below - left.below);
                        left.at + part * (right.at - left.at)
                    }
                    (_, right) => right.map_or(0.0, |knot| knot.at),
                }
            }
        }
    }

    /// Reports each discontinuity of the density, and the scale of variation to its right.
    pub(super) fn breakpoints(&self, mut emit: impl FnMut(f64, f64)) {
        match self {
            Self::Exponential { rate } => emit(0.0, 1.0 / rate),
            Self::Pareto { minimum, exponent } => emit(*minimum, minimum / exponent),
            Self::LogNormal { median, sigma } => emit(0.0, median * exp(-3.0 * sigma)),
            Self::Uniform { width } => {
                emit(0.0, *width);
                emit(*width, *width);
            }
            Self::Constant => emit(0.0, 1.0),
            Self::Empirical(knots) => {
                let pairs = knots.iter().zip(knots.iter().skip(1));
                let mut last = knots.first().map(|knot| (knot.at, 1.0));
                for (knot, next) in pairs.filter(|(knot, next)| knot.at < next.at) {
                    let gap = next.at - knot.at;
                    emit(knot.at, gap);
                    last = Some((next.at, gap));
                }
                // The density is zero past the last knot, so reuse the preceding gap as its scale.
                if let Some((at, gap)) = last {
                    emit(at, gap);
                }
            }
        }
    }

    /// The position and relative width of a narrow peak far from the breakpoint, if there is one.
    pub(super) const fn peak(&self) -> Option<(f64, f64)> {
        match self {
            Self::LogNormal { median, sigma } if *sigma < 0.5 => Some((*median, *sigma)),
            _ => None,
        }
    }

    /// Reports the position and probability of each point mass.
    pub(super) fn atoms(&self, mut emit: impl FnMut(f64, f64)) {
        match self {
            Self::Constant => emit(0.0, 1.0),
            Self::Empirical(knots) => {
                for (knot, next) in knots.iter().zip(knots.iter().skip(1)) {
                    if knot.at == next.at && next.below > knot.below {
                        emit(knot.at, next.below - knot.below);
                    }
                }
            }
            _ => {}
        }
    }
}

/// The probability that a value is at most x.
fn empirical_cdf(knots: &[Knot], x: f64) -> f64 {
    let next = knots.partition_point(|knot| knot.at <= x);
    let left = next.checked_sub(1).and_then(|index| knots.get(index));
    match (left, knots.get(next)) {
        (None, _) => 0.0,
        (Some(left), None) => left.below,
        (Some(left), Some(right)) => {
            left.below + (right.below - left.below) * (x - left.at) / (right.at - left.at)
        }
    }
}
