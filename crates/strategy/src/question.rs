//! Optimization inputs: node costs, read fractions, the objective and the limits.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

/// The capacity and latency of one node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Costs {
    /// The reads per second that the node can serve. Must be positive.
    pub read_capacity: f64,
    /// The writes per second that the node can serve. Must be positive.
    pub write_capacity: f64,
    /// The node's response time in milliseconds. Must not be negative.
    pub latency_ms: f64,
}

impl Costs {
    /// Unit capacities and zero latency, which give the dimensionless loads used in the literature.
    pub const UNIT: Self = Self { read_capacity: 1.0, write_capacity: 1.0, latency_ms: 0.0 };

    /// The valid capacities.
    pub(crate) const CAPACITIES: RangeInclusive<f64> = 1e-12..=1e12;

    /// The valid latencies, in milliseconds.
    pub(crate) const LATENCIES_MS: RangeInclusive<f64> = 0.0..=1e12;
}

/// The workload's fraction of reads: a single value, or a distribution over values.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadFractions {
    /// The read fractions with their weights, which sum to one.
    parts: Vec<(f64, f64)>,
}

impl ReadFractions {
    /// Creates a workload with a single read fraction.
    ///
    /// # Errors
    ///
    /// The fraction is NaN or outside `0..=1`.
    ///
    /// ```
    /// use strategy::ReadFractions;
    /// assert_eq!(ReadFractions::one(0.75)?.mean(), 0.75);
    /// assert!(ReadFractions::one(1.5).is_err());
    /// # Ok::<(), strategy::ReadFractionError>(())
    /// ```
    pub fn one(fraction: f64) -> Result<Self, ReadFractionError> {
        Self::weighted(&[(fraction, 1.0)])
    }

    /// Creates a distribution from `(read fraction, weight)` pairs. Weights are normalized, and
    /// equal fractions are merged.
    ///
    /// # Errors
    ///
    /// There are no fractions or more than 64 distinct ones, a fraction is not in `0..=1`, or a
    /// weight is not in `1e-12..=1e12`.
    ///
    /// ```
    /// use strategy::ReadFractions;
    /// let fractions = ReadFractions::weighted(&[(0.9, 10.0), (0.5, 90.0)])?;
    /// assert_eq!(fractions.parts(), [(0.9, 0.1), (0.5, 0.9)]);
    /// # Ok::<(), strategy::ReadFractionError>(())
    /// ```
    pub fn weighted(weighted: &[(f64, f64)]) -> Result<Self, ReadFractionError> {
        let mut parts: Vec<(f64, f64)> = Vec::new();
        for &(fraction, weight) in weighted {
            if !(0.0..=1.0).contains(&fraction) {
                return Err(ReadFractionError::NotAFraction { fraction });
            }
            if !(WEIGHT_MIN..=WEIGHT_MAX).contains(&weight) {
                return Err(ReadFractionError::NotAWeight { weight });
            }

            if let Some((_, sum)) = parts.iter_mut().find(|(known, _)| *known == fraction) {
                *sum += weight;
                continue;
            }
            if parts.len() == FRACTIONS_MAX {
                return Err(ReadFractionError::TooMany);
            }
            // Adding zero normalizes -0.0.
            parts.push((fraction + 0.0, weight));
        }

        if parts.is_empty() {
            return Err(ReadFractionError::None);
        }
        let total: f64 = parts.iter().map(|(_, weight)| weight).sum();
        for (_, weight) in &mut parts {
            *weight /= total;
        }
        Ok(Self { parts })
    }

    /// Returns the mean read fraction.
    #[must_use]
    pub fn mean(&self) -> f64 {
        self.parts.iter().map(|(fraction, weight)| fraction * weight).sum()
    }

    /// Returns the `(read fraction, weight)` pairs. The weights sum to one.
    #[must_use]
    pub fn parts(&self) -> &[(f64, f64)] {
        &self.parts
    }
}

/// The maximum number of distinct read fractions.
const FRACTIONS_MAX: usize = 64;
const WEIGHT_MIN: f64 = 1e-12;
const WEIGHT_MAX: f64 = 1e12;

/// An error from constructing [`ReadFractions`].
///
/// ```
/// use strategy::ReadFractions;
/// let error = ReadFractions::one(1.5).unwrap_err();
/// assert_eq!(error.to_string(), "the read fraction 1.5 is not between 0 and 1");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadFractionError {
    /// There is no read fraction.
    #[error("there is no read fraction")]
    None,
    /// There are too many different read fractions.
    #[error("there are more than {FRACTIONS_MAX} different read fractions")]
    TooMany,
    /// A read fraction is NaN or outside `0..=1`.
    #[error("the read fraction {fraction} is not between 0 and 1")]
    NotAFraction {
        /// The given fraction.
        fraction: f64,
    },
    /// A weight is NaN or outside `1e-12..=1e12`.
    #[error("the weight {weight} of a read fraction is not between 1e-12 and 1e12")]
    NotAWeight {
        /// The given weight.
        weight: f64,
    },
}

/// The metric that a strategy minimises.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub enum Objective {
    /// The load of the busiest node.
    #[default]
    Load,
    /// The mean number of nodes that an operation contacts.
    Network,
    /// The mean latency of an operation.
    Latency,
}

/// Upper limits on the metrics of a strategy. `None` means unconstrained.
///
/// If some strategy is strictly below a limit, the reported metric never exceeds it, even by
/// rounding. A limit that equals the minimum achievable value may be exceeded by a relative 10⁻¹¹.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Limits {
    /// The maximum load.
    pub load_max: Option<f64>,
    /// The maximum mean latency, in milliseconds.
    pub latency_ms_max: Option<f64>,
    /// The maximum network load.
    pub network_load_max: Option<f64>,
}

/// An optimization problem: the objective, the limits, the workload and the failures to tolerate.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    /// The metric to minimise.
    pub objective: Objective,
    /// The limits.
    pub limits: Limits,
    /// The workload's fraction of reads.
    pub read_fractions: ReadFractions,
    /// The number of contacted nodes that may fail without a retry (`f`-resilience).
    pub failures: usize,
}

impl Question {
    /// Creates a problem with no limits and no failures to tolerate.
    ///
    /// ```
    /// use strategy::{Limits, Objective, Question, ReadFractions};
    /// let half = ReadFractions::one(0.5)?;
    /// let question = Question {
    ///     limits: Limits { load_max: Some(1.0 / 1_500.0), ..Limits::default() },
    ///     failures: 1,
    ///     ..Question::new(Objective::Latency, half)
    /// };
    /// # let _ = question;
    /// # Ok::<(), strategy::ReadFractionError>(())
    /// ```
    #[must_use]
    pub fn new(objective: Objective, read_fractions: ReadFractions) -> Self {
        Self { objective, limits: Limits::default(), read_fractions, failures: 0 }
    }
}
