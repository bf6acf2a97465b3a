//! Numerical solution of the WARS model for independent, identically distributed replicas.
//!
//! # Model
//!
//! A write is sent to all N replicas. Replica i receives it after `W_i`, and its acknowledgement
//! arrives after `W_i + A_i`. The write completes at time s, with the W-th acknowledgement. A read
//! starts t later, reaches replica i after `R_i`, and gets its response after `R_i + S_i`. It uses
//! the first R responses. A response is fresh if the write reached the replica no later than the
//! read: s + t + `R_i` ≥ `W_i`. A read is stale if none of its responses is fresh (Bailis et al.
//! 2012, section 4).
//!
//! # Solution
//!
//! Let Z = W + A and L = R + S; F̄ is a survival function and f a density. The first W replicas to
//! acknowledge are fresh, so no read is stale if R + W > N. Otherwise, condition on the write
//! completing at time s, and let u = s + t:
//!
//! - `G(l; u)` = ∫ `f_R(r) F_S(l - r) F̄_W(u + r)` dr is the probability that a replica responds
//!   within l and is stale.
//! - `H(u)` = (N - R) ∫ `G(l; u)^R F̄_L(l)^(N-R-1) f_L(l)` dl is the probability that R given
//!   replicas respond first and are all stale. For R = 1 it reduces to a single integral. If a read
//!   contacts only R replicas, it is `G(∞; u)^R` / C(N, R).
//! - P(stale at t) = N C(N-1, W-1) C(N-W, R) ∫ `f_Z F_Z^(W-1) F̄_Z^(N-W-R) H(s + t)` ds.
//!
//! `F̄_Z`, `F̄_L` and H are approximated once by piecewise polynomials, split at every breakpoint,
//! and reused for every t.

use alloc::vec::Vec;

mod delay;
mod hits;
mod sum;

use crate::error::within;
use crate::quadrature::{
    Curve, ORDER, PANELS_MAX, PerPoint, TooManyPieces, integral, product, sort_and_dedup,
};
use crate::real::whole_power;
use crate::{Quorums, ReadFanout, StalenessError, Wars};

/// The maximum number of replicas that [`Exact`] supports.
pub const EXACT_REPLICAS_MAX: u32 = 15;

/// The maximum error of a result. A model with a larger error bound is rejected.
const ERROR_MAX: f64 = 1e-8;

/// Accuracy settings of the polynomial approximations.
#[derive(Clone, Copy, Debug)]
struct Resolution {
    /// The tolerance for the last coefficients of a curve.
    tolerance: f64,
    /// The tolerance for `H`, whose error enters the result once, not N times.
    hits: f64,
    /// The tolerance for a density. It is looser, because quadrature is exact up to degree 23.
    density: f64,
    /// The tail probability that may be truncated.
    tail: f64,
    /// The number of subdivisions of each initial piece.
    parts: u32,
}

const RESOLUTION: Resolution =
    Resolution { tolerance: 1e-10, hits: 1e-9, density: 1e-6, tail: 1e-11, parts: 1 };

/// A numerical solver for the staleness and latency of identical replicas.
///
/// It uses quadrature instead of sampling. Every probability is within
/// [`error_bound`](Self::error_bound), at most 10^-8, of the model's true value. It supports both
/// values of [`ReadFanout`], and any distributions in which at least one delay of each round trip
/// has no point mass.
///
/// ```
/// use staleness::{ReadFanout, Exact, Fit, Quorums};
/// let quorums = Quorums::new(3, 1, 1)?;
/// let exact = Exact::new(&Fit::LnkdSsd.wars()?, quorums, ReadFanout::All)?;
/// assert!((exact.consistent_at(0.0)? - 0.973_61).abs() < 1e-5);
/// assert!((exact.visibility_ms(0.999)? - 1.968).abs() < 1e-3);
/// assert!((exact.read_latency_ms(0.999)? - 0.655).abs() < 1e-3);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Exact {
    quorums: Quorums,
    fanout: ReadFanout,
    /// Survival of W + A.
    writes: Curve,
    /// Survival of R + S.
    reads: Curve,
    /// `H`, if a read can be stale.
    hits: Option<Curve>,
    factor: f64,
    error: f64,
}

impl Exact {
    /// Solves the model for these delays and quorums. O(pieces²) evaluations of the distributions.
    ///
    /// # Errors
    ///
    /// There are more than 15 replicas, both delays of a round trip have point masses, or the
    /// solver does not converge within its limit. It never converges for log-normal delays with a
    /// sigma below 0.05.
    pub fn new(wars: &Wars, quorums: Quorums, fanout: ReadFanout) -> Result<Self, StalenessError> {
        Self::with_resolution(RESOLUTION, wars, quorums, fanout)
    }

    fn with_resolution(
        resolution: Resolution,
        wars: &Wars,
        quorums: Quorums,
        fanout: ReadFanout,
    ) -> Result<Self, StalenessError> {
        let (what, max) = ("replicas", EXACT_REPLICAS_MAX as usize);
        if quorums.replicas() > EXACT_REPLICAS_MAX {
            let count = quorums.replicas() as usize;
            return Err(StalenessError::TooMany { what, count, max });
        }

        let distributions = [&wars.write, &wars.ack, &wars.read, &wars.response];
        let mut peaks = distributions.into_iter().flat_map(crate::Distribution::peaks);
        if peaks.any(|peak| peak.is_too_narrow()) {
            return Err(StalenessError::NotConverged { panels: PANELS_MAX });
        }

        let delays = delay::Delays::new(wars, resolution)?;
        let writes = sum::survival(&delays.write, &delays.ack, "write", resolution)?;
        let reads = sum::survival(&delays.read, &delays.response, "read", resolution)?;
        let mut exact =
            Self { quorums, fanout, writes, reads, hits: None, factor: 0.0, error: 0.0 };

        let (n, r, w) = (quorums.replicas(), quorums.read(), quorums.write());
        // An order statistic of N values changes by at most N times the change of each.
        let trip_error = exact.writes.error() + exact.reads.error() + 2.0 * resolution.tail;
        let trip_error = trip_error + 3.0 * delays.error();
        exact.error = f64::from(n + 1) * trip_error + 1e-12;

        if !quorums.intersect() {
            exact.factor = f64::from(n) * choose(n - 1, w - 1) * choose(n - w, r);
            if fanout == ReadFanout::Quorum {
                exact.factor /= choose(n, r);
            }

            // `weight` is the factor by which an error in `H` is amplified in the result. Where it
            // is large, `H` is small, and needs a tighter tolerance.
            let weight =
                exact.outer_integral(0.0, exact.writes.end(), &[], |_| [1.0; ORDER]).max(1.0);
            let finer = Resolution {
                tolerance: resolution.hits / weight,
                tail: resolution.tail / weight,
                ..resolution
            };
            let hits = hits::curve(&delays, &exact, finer)?;
            exact.error += weight * (hits.error() + finer.tail);
            exact.hits = Some(hits);
        }

        if exact.error > ERROR_MAX {
            return Err(StalenessError::NotConverged { panels: PANELS_MAX });
        }
        Ok(exact)
    }

    /// Returns N, R and W.
    #[must_use]
    pub const fn quorums(&self) -> Quorums {
        self.quorums
    }

    /// Returns which replicas a read contacts.
    #[must_use]
    pub const fn read_fanout(&self) -> ReadFanout {
        self.fanout
    }

    /// Returns the bound on the absolute error of every probability, at most 10^-8.
    #[must_use]
    pub const fn error_bound(&self) -> f64 {
        self.error
    }

    /// Returns the probability that a read is stale if it starts `t_ms` after the write completes.
    /// This is zero if R + W > N.
    ///
    /// # Errors
    ///
    /// The time is not in 0..=10^12 ms.
    pub fn stale_at(&self, t_ms: f64) -> Result<f64, StalenessError> {
        let t_ms = within("time", t_ms, 0.0, 1e12)?;
        Ok(self.stale(t_ms))
    }

    /// Returns the probability that a read sees the write if it starts `t_ms` after the write
    /// completes.
    ///
    /// # Errors
    ///
    /// The time is not in 0..=10^12 ms.
    pub fn consistent_at(&self, t_ms: f64) -> Result<f64, StalenessError> {
        Ok(1.0 - self.stale_at(t_ms)?)
    }

    /// Returns the t-visibility: the time after a write from which reads are consistent with the
    /// given probability. It may be zero. Takes at most 200 evaluations.
    ///
    /// # Errors
    ///
    /// The probability is not in 0..=1 - 10^-7. Closer to 1, the error bound would dominate the
    /// result.
    pub fn visibility_ms(&self, probability: f64) -> Result<f64, StalenessError> {
        let stale = 1.0 - within("probability", probability, 0.0, 1.0 - 1e-7)?;
        let Some(hits) = &self.hits else {
            return Ok(0.0);
        };
        let start = self.writes.edges().first().copied().unwrap_or(0.0);
        let end = (hits.end() - start).max(0.0);
        Ok(find_root(|t| self.stale(t) - stale, end))
    }

    /// Returns the read latency at the given quantile.
    ///
    /// # Errors
    ///
    /// The probability is not in 0..=1 - 10^-7.
    pub fn read_latency_ms(&self, probability: f64) -> Result<f64, StalenessError> {
        let (n, r) = (self.quorums.replicas(), self.quorums.read());
        let contacted = match self.fanout {
            ReadFanout::All => n,
            ReadFanout::Quorum => r,
        };
        latency(&self.reads, contacted, r, probability)
    }

    /// Returns the write latency at the given quantile.
    ///
    /// # Errors
    ///
    /// The probability is not in 0..=1 - 10^-7.
    pub fn write_latency_ms(&self, probability: f64) -> Result<f64, StalenessError> {
        let (n, w) = (self.quorums.replicas(), self.quorums.write());
        latency(&self.writes, n, w, probability)
    }

    /// Returns the probability that a read round trip to one replica (R + S) takes at most `t_ms`.
    /// This is zero for negative times.
    ///
    /// ```
    /// use staleness::{ReadFanout, Exact, Fit, Quorums};
    /// let exact = Exact::new(&Fit::LnkdSsd.wars()?, Quorums::new(3, 1, 1)?, ReadFanout::All)?;
    /// // At the median latency, all three responses are outstanding with probability 1/2.
    /// let late = 1.0 - exact.read_trip_within(exact.read_latency_ms(0.5)?);
    /// assert!((late.powi(3) - 0.5).abs() < 1e-8);
    /// # Ok::<(), staleness::StalenessError>(())
    /// ```
    #[must_use]
    pub fn read_trip_within(&self, t_ms: f64) -> f64 {
        (1.0 - self.reads.at(t_ms)).clamp(0.0, 1.0)
    }

    /// Returns the probability that a write round trip to one replica (W + A) takes at most `t_ms`.
    #[must_use]
    pub fn write_trip_within(&self, t_ms: f64) -> f64 {
        (1.0 - self.writes.at(t_ms)).clamp(0.0, 1.0)
    }

    fn stale(&self, t: f64) -> f64 {
        self.hits.as_ref().map_or(0.0, |hits| {
            self.outer_integral(t, hits.end(), hits.edges(), |u| hits.at_each(u)).clamp(0.0, 1.0)
        })
    }

    /// Integrates `h` over the age of the write when the read starts: the write latency plus `t`.
    /// `h` is zero beyond `end`, and has kinks at `kinks`.
    fn outer_integral(
        &self,
        t: f64,
        end: f64,
        kinks: &[f64],
        h: impl Fn(&PerPoint) -> PerPoint,
    ) -> f64 {
        let (n, r, w) = (self.quorums.replicas(), self.quorums.read(), self.quorums.write());
        let mut edges: Vec<f64> = self.writes.edges().to_vec();
        edges.extend(kinks.iter().map(|edge| edge - t));
        sort_and_dedup(&mut edges);

        let start = self.writes.edges().first().copied().unwrap_or(0.0);
        let end = self.writes.end().min(end - t);
        let pieces = edges.windows(2).filter_map(|pair| {
            let (low, high) = (*pair.first()?, *pair.last()?);
            (low >= start && high <= end).then_some((low, high))
        });

        let sum: f64 = pieces
            .map(|(low, high)| {
                integral(low, high, |s| {
                    let others = self.writes.at_each(s).map(|survival| {
                        let survival = survival.clamp(0.0, 1.0);
                        whole_power(1.0 - survival, w - 1) * whole_power(survival, n - w - r)
                    });
                    let density = self.writes.slope_each(s).map(|slope| -slope);
                    product(&product(&density, &others), &h(&s.map(|s| s + t)))
                })
            })
            .sum();
        self.factor * sum
    }
}

/// The smallest x in 0..=`end` at which a decreasing function is not above zero.
fn find_root(f: impl Fn(f64) -> f64, end: f64) -> f64 {
    let (mut low, mut high) = (0.0, end);
    let (mut above, mut below) = (f(low), f(high));
    if above <= 0.0 || below > 0.0 {
        return if above <= 0.0 { low } else { high };
    }

    for round in 0..200 {
        if high - low <= 1e-12 * high {
            break;
        }

        // A secant step if the ends are near each other, otherwise bisection.
        let x = if high > 2.0 * low.max(1e-6 * end.min(1.0)) {
            crate::real::sqrt(low.max(1e-6 * end.min(1.0)) * high)
        } else if round % 3 == 2 {
            0.5 * (low + high)
        } else {
            low + (high - low) * (above / (above - below)).clamp(1e-3, 1.0 - 1e-3)
        };
        let x = if x > low && x < high { x } else { 0.5 * (low + high) };

        let value = f(x);
        if value > 0.0 {
            (low, above) = (x, value);
        } else {
            (high, below) = (x, value);
        }
    }
    high
}

/// Returns a quantile of the `rank`-th order statistic of `count` independent round trips.
fn latency(
    survival: &Curve,
    count: u32,
    rank: u32,
    probability: f64,
) -> Result<f64, StalenessError> {
    let tail = 1.0 - within("probability", probability, 0.0, 1.0 - 1e-7)?;
    let start = survival.edges().first().copied().unwrap_or(0.0);
    let tail_excess = |x: f64| {
        let later = survival.at(start + x).clamp(0.0, 1.0);
        // The rank-th value is above x if fewer than `rank` values are at most x.
        let terms = (0..rank).map(|j| {
            choose(count, j) * whole_power(1.0 - later, j) * whole_power(later, count - j)
        });
        terms.sum::<f64>() - tail
    };
    Ok(start + find_root(tail_excess, survival.end() - start))
}

/// The binomial coefficient, exact below 2^53.
fn choose(n: u32, k: u32) -> f64 {
    if k > n {
        return 0.0;
    }
    // Each step's product is a binomial coefficient times its divisor, so the division has no
    // remainder.
    (0..k.min(n - k)).fold(1.0, |product, i| product * f64::from(n - i) / f64::from(i + 1))
}

impl From<TooManyPieces> for StalenessError {
    fn from(error: TooManyPieces) -> Self {
        Self::NotConverged { panels: error.panels }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Fit;

    /// Solves each case again, with initial intervals a third as long and a hundredth of the
    /// tolerance.
    #[test]
    fn finer_resolution_agrees_within_error_bound() {
        let finer =
            Resolution { tolerance: 1e-12, hits: 1e-12, density: 1e-9, tail: 1e-13, parts: 3 };
        for (fit, n, r, w, fanout) in [
            (Fit::LnkdSsd, 3, 1, 1, ReadFanout::All),
            (Fit::LnkdDisk, 3, 1, 2, ReadFanout::All),
            (Fit::LnkdDisk, 15, 1, 3, ReadFanout::Quorum),
            (Fit::Ymmr, 3, 1, 1, ReadFanout::All),
            (Fit::LnkdSsd, 3, 2, 1, ReadFanout::All),
            (Fit::LnkdDisk, 3, 2, 1, ReadFanout::All),
            // With many replicas the integrand falls steeply, so the range before the first
            // quadrature point of a piece matters.
            (Fit::Ymmr, 15, 1, 1, ReadFanout::All),
            (Fit::Ymmr, 15, 8, 1, ReadFanout::All),
            (Fit::Ymmr, 8, 7, 1, ReadFanout::Quorum),
        ] {
            let (wars, quorums) = (fit.wars().unwrap(), Quorums::new(n, r, w).unwrap());
            let exact = Exact::new(&wars, quorums, fanout).unwrap();
            // The finer resolution may exceed the cost limit in other cases, but not here.
            let check = Exact::with_resolution(finer, &wars, quorums, fanout).unwrap();

            assert!(exact.error_bound() <= 1e-8);
            for t in [0.0, 0.1, 0.8, 1.0, 5.0, 50.0, 1_000.0] {
                let (one, other) = (exact.stale(t), check.stale(t));
                let error = (one - other).abs();
                assert!(error <= exact.error_bound(), "{quorums} at {t}: {error:e}");
            }
        }
    }
}
