//! Summaries: staleness and latency statistics for one (N, R, W), from the solver or the sampler.
//!
//! Every statistic is an [`Estimate`]. The solver's intervals are error bounds (confidence 1), and
//! the sampler's have the plan's confidence level. If probabilities have error e, the p-quantile is
//! bounded by the quantiles at p - e and p + e.

use alloc::vec::Vec;

use crate::error::within;
use crate::real::power;
use crate::{Estimate, Exact, Network, Plan, Quorums, Repair, Sampler, Samples, StalenessError};

/// The maximum number of query times, and of points per curve, in a summary.
pub const POINTS_MAX: usize = 4_096;

/// Selects the statistics that a [`Summary`] contains.
///
/// | field | default | change it for |
/// |---|---|---|
/// | `times_ms` | 0, 1, 10, 100, 1,000 | other times after a write |
/// | `visibility` | 0.999 | another target probability for t-visibility |
/// | `points` | 64 | finer curves; 0 for none |
/// | `curve_ms_max` | none: 1.5 times the t-visibility | a common axis for several curves |
///
/// ```
/// use staleness::Questions;
/// let questions = Questions { times_ms: vec![0.0, 5.0], ..Questions::default() };
/// assert_eq!((questions.visibility, questions.points), (0.999, 64));
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Questions {
    /// The times between the completion of a write and the start of a read, in milliseconds.
    pub times_ms: Vec<f64>,
    /// The probability of a consistent read that defines the t-visibility.
    pub visibility: f64,
    /// The number of points of each curve.
    pub points: u32,
    /// The upper end of the time axis of the consistency curve, in milliseconds.
    pub curve_ms_max: Option<f64>,
}

impl Default for Questions {
    fn default() -> Self {
        Self {
            times_ms: [0.0, 1.0, 10.0, 100.0, 1_000.0].into(),
            visibility: 0.999,
            points: 64,
            curve_ms_max: None,
        }
    }
}

/// How a summary was computed.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Method {
    /// By numerical integration. Intervals are error bounds.
    Exact,
    /// By Monte Carlo simulation. Intervals have the plan's confidence level.
    Sampled,
}

impl Method {
    /// Returns `exact` or `sampled`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Exact => "exact",
            Self::Sampled => "sampled",
        }
    }
}

/// Three percentiles of a latency, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Percentiles {
    /// The median.
    pub p50: Estimate,
    /// The 99th percentile.
    pub p99: Estimate,
    /// The 99.9th percentile.
    pub p999: Estimate,
}

/// Staleness and latency statistics for one choice of N, R and W.
///
/// ```
/// use staleness::{Fit, Method, Plan, Questions, Quorums, Summary};
/// let (quorums, questions) = (Quorums::new(3, 1, 1)?, Questions::default());
/// let plan = Plan { trials: 20_000, ..Plan::default() };
/// // Identical replicas are solved …
/// let ssd = Summary::of(&Fit::LnkdSsd.network(3)?, quorums, &plan, &questions)?;
/// assert_eq!(ssd.method, Method::Exact);
/// assert!(ssd.error <= 1e-8);
/// assert!((ssd.visibility_ms.value - 1.968).abs() < 1e-3);
/// assert!((ssd.read_latency.p999.value - 0.655).abs() < 1e-3);
/// // … and others are sampled.
/// let wan = Summary::of(&Fit::Wan.network(3)?, quorums, &plan, &questions)?;
/// assert_eq!(wan.method, Method::Sampled);
/// assert!(wan.consistent_at[0].1.covers(0.335));
/// assert_eq!(wan.consistency_curve.len(), 64);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Summary {
    /// How the statistics were computed.
    pub method: Method,
    /// The maximum absolute error of a probability. For a sample, it holds at the plan's confidence
    /// level.
    pub error: f64,
    /// For each requested time, the probability that a read that starts that long after a write
    /// sees it.
    pub consistent_at: Vec<(f64, Estimate)>,
    /// The t-visibility: the time after a write from which reads are consistent with the requested
    /// probability.
    pub visibility_ms: Estimate,
    /// The latency of reads.
    pub read_latency: Percentiles,
    /// The latency of writes.
    pub write_latency: Percentiles,
    /// The CDF of the read latency, as ascending `(milliseconds, probability)` points.
    pub read_cdf: Vec<(f64, f64)>,
    /// The CDF of the write latency, in the same form.
    pub write_cdf: Vec<(f64, f64)>,
    /// The probability of a consistent read as a function of the time after a write, in
    /// milliseconds.
    pub consistency_curve: Vec<(f64, Estimate)>,
}

impl Summary {
    /// Computes a summary in bounded time, with [`Exact`] if possible and by sampling otherwise.
    ///
    /// The solver is used if all replicas are identical, the plan has no read repair, and
    /// [`Exact::new`] succeeds.
    ///
    /// # Errors
    ///
    /// As for [`Sampler::run`]. Also fails if a time is not in 0..=10^12 ms, the probability is not
    /// in 0..=1 - 10^-6, there are more than 4,096 times or points, or there are too few trials for
    /// the 99.9th percentile.
    pub fn of(
        network: &Network,
        quorums: Quorums,
        plan: &Plan,
        questions: &Questions,
    ) -> Result<Self, StalenessError> {
        let mut each = Self::of_each(network, &[quorums], plan, questions)?;
        let what = "pairs";
        each.pop().ok_or(StalenessError::Empty { what })
    }

    /// Computes a summary for each of `pairs`. All pairs that need sampling share one run.
    ///
    /// # Errors
    ///
    /// See [`of`](Self::of).
    pub fn of_each(
        network: &Network,
        pairs: &[Quorums],
        plan: &Plan,
        questions: &Questions,
    ) -> Result<Vec<Self>, StalenessError> {
        let other = |pair: &&Quorums| pair.replicas() != network.replicas();
        if let Some(&quorums) = pairs.iter().find(other) {
            return Err(StalenessError::NotSampled { quorums });
        }

        let solve = |pair: Quorums| -> Result<Option<Self>, StalenessError> {
            let Some(wars) = network.only_wars() else {
                return Ok(None);
            };
            let repairs = |repair: Repair| repair.reads_per_ms != 0.0 && repair.answers > 1;
            if plan.repair.is_some_and(repairs) && !pair.intersect() {
                return Ok(None);
            }
            match Exact::new(wars, pair, plan.read_fanout) {
                Ok(exact) => exact.summary(questions).map(Some),
                // The solver does not support this case, so fall back to sampling.
                Err(_) => Ok(None),
            }
        };

        let mut found = Vec::new();
        for &pair in pairs {
            found.push((pair, solve(pair)?));
        }

        let unsolved = found.iter().filter(|(_, summary)| summary.is_none());
        let unsolved: Vec<Quorums> = unsolved.map(|(pair, _)| *pair).collect();
        let samples = match unsolved.as_slice() {
            [] => None,
            unsolved => Some(Sampler::new(network)?.run(plan, unsolved)?),
        };

        let mut summaries = Vec::new();
        for (pair, summary) in found {
            summaries.extend(match (summary, &samples) {
                (None, Some(samples)) => Some(samples.summary(pair, questions)?),
                (summary, _) => summary,
            });
        }
        Ok(summaries)
    }
}

impl Questions {
    /// Returns the requested query times, and the time axis of the consistency curve for this
    /// t-visibility.
    fn times(&self, visibility_ms: f64) -> Result<(Vec<f64>, Vec<f64>), StalenessError> {
        let max = POINTS_MAX;
        for (what, count) in
            [("times", self.times_ms.len()), ("points of a curve", self.points as usize)]
        {
            if count > max {
                return Err(StalenessError::TooMany { what, count, max });
            }
        }
        for &time in &self.times_ms {
            within("time", time, 0.0, 1e12)?;
        }

        let default_end =
            if visibility_ms > 0.0 { (1.5 * visibility_ms).clamp(1e-6, 1e12) } else { 10.0 };
        let end = within("end of the curve", self.curve_ms_max.unwrap_or(default_end), 1e-6, 1e12)?;
        let last = f64::from(self.points.saturating_sub(1).max(1));
        // The points are denser near zero, where consistency changes most.
        let curve = (0..self.points).map(|k| {
            let fraction = f64::from(k) / last;
            end * fraction * fraction * fraction
        });
        Ok((self.times_ms.clone(), curve.collect()))
    }

    /// The probabilities at which CDFs are evaluated. They are evenly spaced, except that the last
    /// sixth approach 99.9 % to resolve the tail.
    fn probabilities(&self) -> Vec<f64> {
        let tail = self.points / 6;
        let even = self.points - tail;
        let probabilities = (0..even).map(|k| f64::from(k) / f64::from(even));
        let probabilities = probabilities.map(|level| level.max(0.001));
        let last = 1.0 / f64::from(even.max(1));
        let ends = (1..=tail).map(|k| {
            let part = f64::from(k) / f64::from(tail);
            1.0 - last * power(0.001 / last.max(0.001), part)
        });
        probabilities.chain(ends).collect()
    }
}

impl Exact {
    /// Computes the requested statistics from the solved model.
    ///
    /// # Errors
    ///
    /// A time outside of 0..=10^12 ms, a probability outside of 0..=1 - 10^-6, or more than 4,096
    /// times or points.
    pub fn summary(&self, questions: &Questions) -> Result<Summary, StalenessError> {
        let error = self.error_bound();
        let visibility = within("probability", questions.visibility, 0.0, 1.0 - 1e-6)?;
        let visibility_ms = if self.quorums().intersect() {
            Estimate::certain(0.0, 1.0)
        } else {
            bounded_quantile(visibility, error, |p| self.visibility_ms(p))?
        };

        let (times, curve) = questions.times(visibility_ms.value)?;
        let consistent = |times: Vec<f64>| -> Result<Vec<(f64, Estimate)>, StalenessError> {
            let each = times.into_iter();
            each.map(|t| Ok((t, self.consistent(t)?))).collect()
        };
        let (read, write) = (|p: f64| self.read_latency_ms(p), |p: f64| self.write_latency_ms(p));

        Ok(Summary {
            method: Method::Exact,
            error,
            consistent_at: consistent(times)?,
            visibility_ms,
            read_latency: percentiles(|p| bounded_quantile(p, error, read))?,
            write_latency: percentiles(|p| bounded_quantile(p, error, write))?,
            read_cdf: curve_of(questions, read)?,
            write_cdf: curve_of(questions, write)?,
            consistency_curve: consistent(curve)?,
        })
    }

    fn consistent(&self, t_ms: f64) -> Result<Estimate, StalenessError> {
        let value = self.consistent_at(t_ms)?;
        // Nothing can be stale if the quorums intersect.
        let error = if self.quorums().intersect() { 0.0 } else { self.error_bound() };
        Ok(Estimate {
            value,
            low: (value - error).max(0.0),
            high: (value + error).min(1.0),
            confidence: 1.0,
        })
    }
}

impl Samples {
    /// Computes the requested statistics for `pair` from the samples. O(trials × log points).
    ///
    /// # Errors
    ///
    /// `pair` was not sampled, a time is not in 0..=10^12 ms, there are more than 4,096 times or
    /// points, or there are too few trials for the requested probability or the 99.9th percentile.
    pub fn summary(&self, pair: Quorums, questions: &Questions) -> Result<Summary, StalenessError> {
        let visibility_ms = self.visibility_ms(pair, questions.visibility)?;
        let (times, curve) = questions.times(visibility_ms.value)?;
        let consistent_at = self.consistent_at_each(pair, &times)?;
        let consistency_curve = self.consistent_at_each(pair, &curve)?;

        let all = consistent_at.iter().chain(&consistency_curve);
        let errors = all.map(|one| (one.high - one.value).max(one.value - one.low));
        let error = errors.fold(0.0, f64::max);

        let probabilities = questions.probabilities();
        let pairs = |times: Vec<f64>, values: Vec<Estimate>| times.into_iter().zip(values);
        Ok(Summary {
            method: Method::Sampled,
            error,
            consistent_at: pairs(times, consistent_at).collect(),
            visibility_ms,
            read_latency: percentiles(|p| self.read_latency_ms(pair, p))?,
            write_latency: percentiles(|p| self.write_latency_ms(pair, p))?,
            read_cdf: self.read_quantiles(pair, &probabilities)?,
            write_cdf: self.write_quantiles(pair, &probabilities)?,
            consistency_curve: pairs(curve, consistency_curve).collect(),
        })
    }
}

fn percentiles(
    quantile: impl Fn(f64) -> Result<Estimate, StalenessError>,
) -> Result<Percentiles, StalenessError> {
    Ok(Percentiles { p50: quantile(0.5)?, p99: quantile(0.99)?, p999: quantile(0.999)? })
}

/// Returns a quantile, bounded by the quantiles at `probability` ± `error`.
fn bounded_quantile(
    probability: f64,
    error: f64,
    quantile: impl Fn(f64) -> Result<f64, StalenessError>,
) -> Result<Estimate, StalenessError> {
    Ok(Estimate {
        value: quantile(probability)?,
        low: quantile((probability - error).max(0.0))?,
        high: quantile(probability + error)?,
        confidence: 1.0,
    })
}

/// Builds a CDF from quantiles, and keeps it monotonic despite rounding errors.
fn curve_of(
    questions: &Questions,
    quantile: impl Fn(f64) -> Result<f64, StalenessError>,
) -> Result<Vec<(f64, f64)>, StalenessError> {
    let mut last = 0.0_f64;
    let each = questions.probabilities().into_iter();
    each.map(|level| {
        last = last.max(quantile(level)?);
        Ok((last, level))
    })
    .collect()
}
