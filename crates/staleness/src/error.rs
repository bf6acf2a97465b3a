//! The crate's error type.

use crate::Quorums;

/// An invalid input, or a result that cannot be computed. Inputs are never clamped into range.
///
/// ```
/// use staleness::{Distribution, StalenessError};
/// let error = Distribution::exponential(-1.0).unwrap_err();
/// assert_eq!(error.to_string(), "rate: -1 is not in 0.000000000001..=1000000000000");
/// ```
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum StalenessError {
    /// A number is outside its range, or NaN.
    #[error("{what}: {value} is not in {low}..={high}")]
    OutOfRange {
        /// The name of the parameter.
        what: &'static str,
        /// The given value.
        value: f64,
        /// The minimum allowed value.
        low: f64,
        /// The maximum allowed value.
        high: f64,
    },
    /// A list is empty.
    #[error("{what}: empty")]
    Empty {
        /// The name of the list.
        what: &'static str,
    },
    /// A list is longer than allowed.
    #[error("{what}: {count}; there can be at most {max}")]
    TooMany {
        /// The name of the list.
        what: &'static str,
        /// Its length.
        count: usize,
        /// The limit.
        max: usize,
    },
    /// A list is not in ascending order.
    #[error("{what}: entry {index} is less than the previous entry")]
    Unsorted {
        /// The name of the list.
        what: &'static str,
        /// The index of the first entry that is out of order.
        index: usize,
    },
    /// The weights of a mixture do not sum to one.
    #[error("the weights sum to {sum}, not to 1")]
    Weights {
        /// Their sum.
        sum: f64,
    },
    /// A quorum size is zero or exceeds the number of replicas.
    #[error("quorum sizes R={read} and W={write} must both be in 1..={replicas}")]
    NotQuorums {
        /// The number of replicas, N.
        replicas: u32,
        /// The read quorum size, R.
        read: u32,
        /// The write quorum size, W.
        write: u32,
    },
    /// A list does not have the required length.
    #[error("{what}: {count}, not {wanted}")]
    Mismatch {
        /// The name of the list.
        what: &'static str,
        /// Its length.
        count: usize,
        /// The required length.
        wanted: usize,
    },
    /// Both delays of a round trip have point masses. [`Exact`](crate::Exact) needs at least one of
    /// them to be continuous; use the sampler instead.
    #[error("both delays of the {trip} have point masses: make one continuous, or use the sampler")]
    Atoms {
        /// "write" or "read".
        trip: &'static str,
    },
    /// The numerical solver did not converge within its limits. Use the sampler instead.
    #[error("the solver did not converge to 10^-8 within {panels} intervals")]
    NotConverged {
        /// The limit on the number of integration intervals.
        panels: usize,
    },
    /// The probability of a consistent read does not reach the target within the evaluated time
    /// range.
    #[error("no time within {end_ms} ms gives consistency with probability {probability}")]
    NeverVisible {
        /// The requested probability.
        probability: f64,
        /// The end of the evaluated time range, in milliseconds.
        end_ms: f64,
    },
    /// These quorum sizes were not passed to [`Sampler::run`](crate::Sampler::run), or have a
    /// different number of replicas.
    #[error("not sampled: {quorums}")]
    NotSampled {
        /// The requested quorums.
        quorums: Quorums,
    },
    /// There are too few trials to bound this quantile.
    #[error("{trials} trials are too few to estimate the quantile {probability}")]
    TooFewTrials {
        /// The number of trials.
        trials: u64,
        /// The requested probability.
        probability: f64,
    },
    /// The numerator or denominator of a fraction overflows 128 bits.
    #[error("the fraction does not fit 128 bits")]
    FractionOverflow,
}

/// Returns `value` if it is in `low..=high`.
pub(super) fn within(
    what: &'static str,
    value: f64,
    low: f64,
    high: f64,
) -> Result<f64, StalenessError> {
    if value >= low && value <= high {
        Ok(value)
    } else {
        Err(StalenessError::OutOfRange { what, value, low, high })
    }
}
