//! Message delay distributions: mixtures of basic distributions, each with an optional shift.
//!
//! The constructors maintain these invariants: weights are in (0, 1] and sum to one; delays are
//! finite and non-negative; there are at most [`PARTS_MAX`] components and [`KNOTS_MAX`] knots.
//! Delays are in milliseconds. All results are bit-identical across platforms.

use alloc::vec::Vec;

mod law;
use law::{BaseDistribution, Knot};

use crate::StalenessError;
use crate::error::within;

/// The maximum number of components of a mixture.
pub const PARTS_MAX: usize = 16;

/// The maximum number of knots of an empirical distribution.
pub const KNOTS_MAX: usize = 65_536;

/// The probability distribution of a one-way message delay, in milliseconds.
///
/// ```
/// use staleness::Distribution;
/// // 62 % exponential of rate 0.183, otherwise Pareto from 1.05 ms with exponent 1.51.
/// let disk = Distribution::mixture(&[
///     (0.62, Distribution::exponential(0.183)?),
///     (0.38, Distribution::pareto(1.05, 1.51)?),
/// ])?;
/// assert!((disk.survival(1.0) - (0.62 * (-0.183_f64).exp() + 0.38)).abs() < 1e-15);
/// let p999 = disk.quantile(0.999)?;
/// assert!((disk.cdf(p999) - 0.999).abs() < 1e-12);
/// // The same distribution, shifted by 75 ms.
/// assert_eq!(disk.clone().plus(75.0)?.survival(76.0), disk.survival(1.0));
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Distribution {
    parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq)]
struct Part {
    weight: f64,
    shift_ms: f64,
    law: BaseDistribution,
}

/// A point at which a density is discontinuous or its support begins.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Breakpoint {
    /// The delay, in milliseconds.
    pub at_ms: f64,
    /// The scale on which the density varies to the right of this point, in milliseconds.
    pub scale_ms: f64,
}

/// A narrow peak of a density.
#[derive(Clone, Copy, Debug)]
pub(super) struct Peak {
    at: f64,
    width: f64,
    shift_ms: f64,
}

impl Peak {
    /// The minimum relative peak width. The coarsest integration grid misses narrower peaks.
    const WIDTH_MIN: f64 = 0.05;

    pub(super) fn is_too_narrow(self) -> bool {
        self.width < Self::WIDTH_MIN
    }

    /// Returns the delay that lies `widths` peak widths from the centre.
    pub(super) fn offset_by(self, widths: f64) -> f64 {
        self.shift_ms + self.at * crate::real::exp(self.width * widths)
    }
}

/// A point mass: a single delay with positive probability.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Atom {
    /// The delay, in milliseconds.
    pub at_ms: f64,
    /// Its probability.
    pub probability: f64,
}

impl Distribution {
    /// Creates an exponential distribution with mean `1 / rate`.
    ///
    /// # Errors
    ///
    /// The rate is not in 10^-12..=10^12 per millisecond.
    pub fn exponential(rate: f64) -> Result<Self, StalenessError> {
        let rate = within("rate", rate, 1e-12, 1e12)?;
        Ok(Self::single(BaseDistribution::Exponential { rate }))
    }

    /// Creates a Pareto distribution: P(X > x) = (minimum / x)^exponent for x ≥ minimum.
    ///
    /// # Errors
    ///
    /// The minimum is not in 10^-9..=10^9 ms, or the exponent not in 0.1..=10^4.
    pub fn pareto(minimum_ms: f64, exponent: f64) -> Result<Self, StalenessError> {
        let minimum = within("minimum", minimum_ms, 1e-9, 1e9)?;
        let exponent = within("exponent", exponent, 0.1, 1e4)?;
        Ok(Self::single(BaseDistribution::Pareto { minimum, exponent }))
    }

    /// Creates a log-normal distribution: ln X is normal with mean ln `median_ms` and standard
    /// deviation `sigma`. The error function used has a relative error of at most 5 × 10^-14.
    ///
    /// # Errors
    ///
    /// The median is not in 10^-9..=10^9 ms, or sigma not in 10^-3..=8.
    pub fn log_normal(median_ms: f64, sigma: f64) -> Result<Self, StalenessError> {
        let median = within("median", median_ms, 1e-9, 1e9)?;
        let sigma = within("sigma", sigma, 1e-3, 8.0)?;
        Ok(Self::single(BaseDistribution::LogNormal { median, sigma }))
    }

    /// Creates a uniform distribution between two delays.
    ///
    /// # Errors
    ///
    /// A bound is not in 0..=10^9 ms, or `high_ms` is not greater than `low_ms`.
    pub fn uniform(low_ms: f64, high_ms: f64) -> Result<Self, StalenessError> {
        let low = within("low", low_ms, 0.0, 1e9)?;
        let high = within("high", high_ms, low, 1e9)?;
        let width = within("width", high - low, 1e-9, 1e9)?;
        Self::single(BaseDistribution::Uniform { width }).plus(low)
    }

    /// Creates a constant delay.
    ///
    /// # Errors
    ///
    /// The delay is not in 0..=10^9 ms.
    pub fn constant(delay_ms: f64) -> Result<Self, StalenessError> {
        Self::single(BaseDistribution::Constant).plus(within("delay", delay_ms, 0.0, 1e9)?)
    }

    /// Creates a piecewise linear distribution from `(probability, delay)` knots.
    ///
    /// Both coordinates must ascend, and the probabilities must run from 0 to 1. The delay is
    /// uniform between adjacent knots. Knots with equal delays form a point mass.
    ///
    /// # Errors
    ///
    /// There are fewer than 2 or more than 65,536 knots, a delay is not in 0..=10^9 ms, or the
    /// knots violate the conditions above.
    pub fn quantile_table(knots: &[(f64, f64)]) -> Result<Self, StalenessError> {
        let what = "quantile table";
        let (Some(first), Some(last)) = (knots.first(), knots.last()) else {
            return Err(StalenessError::Empty { what });
        };
        let (count, max) = (knots.len(), KNOTS_MAX);
        if count > max {
            return Err(StalenessError::TooMany { what, count, max });
        }
        within("first probability", first.0, 0.0, 0.0)?;
        within("last probability", last.0, 1.0, 1.0)?;

        let mut checked: Vec<Knot> = Vec::new();
        for (index, &(below, at)) in knots.iter().enumerate() {
            let knot = Knot {
                at: within("delay", at, 0.0, 1e9)?,
                below: within("probability", below, 0.0, 1.0)?,
            };
            let is_out_of_order = |last: &Knot| last.at > knot.at || last.below > knot.below;
            if checked.last().is_some_and(is_out_of_order) {
                return Err(StalenessError::Unsorted { what, index });
            }
            checked.push(knot);
        }
        Ok(Self::single(BaseDistribution::Empirical(checked)))
    }

    /// Creates an empirical distribution from sorted measurements.
    ///
    /// With n measurements, the delay is uniform within each gap, and each gap has probability 1 /
    /// (n - 1). A single measurement gives a constant.
    ///
    /// # Errors
    ///
    /// The slice is empty, unsorted or longer than 65,536, or a delay is not in 0..=10^9 ms.
    pub fn empirical(sorted_ms: &[f64]) -> Result<Self, StalenessError> {
        let what = "samples";
        let (count, max) = (sorted_ms.len(), KNOTS_MAX);
        if count > max {
            return Err(StalenessError::TooMany { what, count, max });
        }

        match *sorted_ms {
            [] => Err(StalenessError::Empty { what }),
            [only] => Self::constant(only),
            _ => {
                let gaps = (count - 1) as f64;
                let knots = sorted_ms.iter().enumerate();
                let knots: Vec<(f64, f64)> = knots.map(|(k, &at)| (k as f64 / gaps, at)).collect();
                Self::quantile_table(&knots)
            }
        }
    }

    /// Creates an [`empirical`](Self::empirical) distribution from unsorted measurements.
    ///
    /// # Errors
    ///
    /// The slice is empty or longer than 65,536, or a delay is not in 0..=10^9 ms.
    ///
    /// ```
    /// use staleness::Distribution;
    /// let log = Distribution::measured(&[2.5, 0.9, 1.4, 31.0, 1.1])?;
    /// assert_eq!(log.quantile(0.5)?, 1.4);
    /// assert!(Distribution::measured(&[2.5, -0.9]).is_err());
    /// # Ok::<(), staleness::StalenessError>(())
    /// ```
    pub fn measured(delays_ms: &[f64]) -> Result<Self, StalenessError> {
        let (what, count, max) = ("samples", delays_ms.len(), KNOTS_MAX);
        if count > max {
            return Err(StalenessError::TooMany { what, count, max });
        }
        let mut sorted = Vec::new();
        for &delay in delays_ms {
            sorted.push(within("delay", delay, 0.0, 1e9)?);
        }
        sorted.sort_by(f64::total_cmp);
        Self::empirical(&sorted)
    }

    /// Creates a mixture from `(weight, distribution)` pairs. Nested mixtures are flattened, and
    /// the weights are normalized.
    ///
    /// # Errors
    ///
    /// There are no components or more than 16 after flattening, a weight is not in 10^-12..=1, or
    /// the sum of the weights differs from 1 by more than 10^-9.
    pub fn mixture(parts: &[(f64, Self)]) -> Result<Self, StalenessError> {
        let what = "parts of a mixture";
        if parts.is_empty() {
            return Err(StalenessError::Empty { what });
        }

        let mut flat = Vec::new();
        let mut sum = 0.0;
        for (weight, distribution) in parts {
            sum += within("weight", *weight, 1e-12, 1.0)?;
            let (count, max) = (flat.len() + distribution.parts.len(), PARTS_MAX);
            if count > max {
                return Err(StalenessError::TooMany { what, count, max });
            }
            flat.extend(
                distribution
                    .parts
                    .iter()
                    .map(|part| Part { weight: part.weight * weight, ..part.clone() }),
            );
        }

        if (sum - 1.0).abs() > 1e-9 {
            return Err(StalenessError::Weights { sum });
        }
        flat.iter_mut().for_each(|part| part.weight /= sum);
        Ok(Self { parts: flat })
    }

    /// Returns this distribution shifted by a constant delay.
    ///
    /// # Errors
    ///
    /// The shift, or the sum of all shifts, is not in 0..=10^9 ms.
    pub fn plus(mut self, shift_ms: f64) -> Result<Self, StalenessError> {
        within("shift", shift_ms, 0.0, 1e9)?;
        for part in &mut self.parts {
            part.shift_ms = within("shift", part.shift_ms + shift_ms, 0.0, 1e9)?;
        }
        Ok(self)
    }

    /// Returns the smallest shift of any component, and the distribution with that shift removed.
    pub(super) fn unshifted(&self) -> (f64, Self) {
        let shifts = self.parts.iter().map(|part| part.shift_ms);
        let least = shifts.fold(f64::INFINITY, f64::min);
        let mut base = self.clone();
        for part in &mut base.parts {
            part.shift_ms -= least;
        }
        (least, base)
    }

    fn single(law: BaseDistribution) -> Self {
        let (weight, shift_ms) = (1.0, 0.0);
        Self { parts: [Part { weight, shift_ms, law }].into() }
    }

    /// Returns the probability that the delay exceeds `delay_ms`. O(components), times O(log knots)
    /// for empirical components.
    #[must_use]
    pub fn survival(&self, delay_ms: f64) -> f64 {
        let components = self.parts.iter();
        components.map(|part| part.weight * part.law.survival(delay_ms - part.shift_ms)).sum()
    }

    /// Returns the probability that the delay is at most `delay_ms`.
    #[must_use]
    pub fn cdf(&self, delay_ms: f64) -> f64 {
        (1.0 - self.survival(delay_ms)).max(0.0)
    }

    /// Returns the density per millisecond, excluding point masses. It is right-continuous at
    /// breakpoints.
    #[must_use]
    pub fn density(&self, delay_ms: f64) -> f64 {
        let components = self.parts.iter();
        components.map(|part| part.weight * part.law.density(delay_ms - part.shift_ms)).sum()
    }

    /// Returns the delay at the given quantile (the inverse CDF).
    ///
    /// # Errors
    ///
    /// The probability is not in 0..=1 - 10^-16.
    pub fn quantile(&self, probability: f64) -> Result<f64, StalenessError> {
        let probability = within("probability", probability, 0.0, 1.0 - 1e-16)?;
        Ok(self.tail_quantile(1.0 - probability))
    }

    /// Returns the delay that is exceeded with probability `tail`, which is clamped to (0, 1].
    ///
    /// The quantile of a mixture lies between those of its components, and is found with at most
    /// 200 safeguarded Newton steps.
    pub(super) fn tail_quantile(&self, tail: f64) -> f64 {
        let tail = tail.clamp(1e-300, 1.0);
        let (mut low, mut high) = (f64::INFINITY, 0.0_f64);
        for part in &self.parts {
            let quantile = part.shift_ms + part.law.tail_quantile(tail);
            low = low.min(quantile);
            high = high.max(quantile);
        }
        self.tail_quantile_between(tail, low, high)
    }

    /// Like [`Self::tail_quantile`], for a result that is at least `low` and probably close to it.
    pub(super) fn tail_quantile_after(&self, tail: f64, low: f64) -> f64 {
        if self.parts.len() == 1 {
            return self.tail_quantile(tail);
        }

        let step = (self.survival(low) - tail) / self.density(low);
        let mut high = low + 2.0 * step;
        for _ in 0..4 {
            if !(high > low && high.is_finite()) {
                break;
            }
            if self.survival(high) <= tail {
                return self.tail_quantile_from(tail, low, high, low + step);
            }
            high = low + 2.0 * (high - low);
        }
        self.tail_quantile(tail)
    }

    /// Like [`Self::tail_quantile`], for a result between `low` and `high`.
    pub(super) fn tail_quantile_between(&self, tail: f64, low: f64, high: f64) -> f64 {
        match self.parts.as_slice() {
            [only] => only.shift_ms + only.law.tail_quantile(tail),
            _ => self.tail_quantile_from(tail, low, high, middle(low, high)),
        }
    }

    fn tail_quantile_from(&self, tail: f64, mut low: f64, mut high: f64, mut x: f64) -> f64 {
        for _ in 0..200 {
            if high - low <= 4e-16 * high {
                break;
            }

            let excess = self.survival(x) - tail;
            if excess > 0.0 {
                low = x;
            } else {
                high = x;
            }

            let newton = x + excess / self.density(x).max(1e-300);
            let next = if newton > low && newton < high { newton } else { middle(low, high) };
            if (next - x).abs() <= 1e-15 * x {
                return next;
            }
            x = next;
        }
        x
    }

    /// Returns the distinct breakpoints of the density in ascending order.
    #[must_use]
    pub fn breakpoints(&self) -> Vec<Breakpoint> {
        let mut found = Vec::new();
        for part in &self.parts {
            part.law.breakpoints(|at, scale_ms| {
                let at_ms = at + part.shift_ms;
                found.push(Breakpoint { at_ms, scale_ms });
            });
        }
        found.sort_by(|a, b| a.at_ms.total_cmp(&b.at_ms).then(a.scale_ms.total_cmp(&b.scale_ms)));
        // If breakpoints coincide, keep the finest scale.
        found.dedup_by(|later, first| later.at_ms == first.at_ms);
        found
    }

    /// The narrow peaks away from breakpoints, each with its relative width.
    pub(super) fn peaks(&self) -> impl Iterator<Item = Peak> + '_ {
        self.parts.iter().filter_map(|part| {
            let (at, width) = part.law.peak()?;
            let shift_ms = part.shift_ms;
            Some(Peak { at, width, shift_ms })
        })
    }

    /// Returns the point masses, component by component.
    #[must_use]
    pub fn atoms(&self) -> Vec<Atom> {
        let mut found = Vec::new();
        for part in &self.parts {
            part.law.atoms(|at, probability| {
                found.push(Atom {
                    at_ms: at + part.shift_ms,
                    probability: probability * part.weight,
                });
            });
        }
        found
    }

    /// Returns the shortest possible delay.
    #[must_use]
    pub fn minimum_ms(&self) -> f64 {
        let components = self.parts.iter();
        components
            .map(|part| part.shift_ms + part.law.tail_quantile(1.0))
            .fold(f64::INFINITY, f64::min)
    }
}

/// The middle of an interval, on a logarithmic scale if the ends are far apart.
fn middle(low: f64, high: f64) -> f64 {
    if low > 0.0 && high > 4.0 * low {
        crate::real::sqrt(low) * crate::real::sqrt(high)
    } else {
        0.5 * (low + high)
    }
}
