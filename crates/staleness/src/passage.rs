//! First-passage bias in the t-visibility estimates of the PBS paper (Bailis et al. 2012).
//!
//! The paper's simulator increases t in steps, draws a fresh estimate at each step, and reports the
//! first t whose estimate reaches the target probability. Stopping at the first of many noisy
//! estimates biases the result low. Each estimate is a binomial count with a known probability, so
//! the distribution of the reported value can be computed without sampling:
//!
//! P(reported > `t_k`) = product over j ≤ k of P(Binomial(n, P(stale at `t_j`)) > n (1 - p)).

use alloc::vec::Vec;

use crate::error::within;
use crate::real::{exp, ln};
use crate::{Exact, StalenessError};

/// The maximum number of time steps in a [`Passage`].
pub const STEPS_MAX: usize = 100_000;

/// The parameters of the PBS paper's stepwise search for t-visibility. See [`Passage`].
///
/// ```
/// let procedure = staleness::Procedure::default();
/// assert_eq!((procedure.trials, procedure.probability), (50_000, 0.999));
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Procedure {
    /// The step from one t to the next, in milliseconds.
    pub step_ms: f64,
    /// The number of trials per step.
    pub trials: u64,
    /// The probability that the estimate must reach.
    pub probability: f64,
}

/// The parameters of the paper: 50,000 trials, 99.9 %, and the steps of 0.1 ms that it used for
/// disks.
impl Default for Procedure {
    fn default() -> Self {
        Self { step_ms: 0.1, trials: 50_000, probability: 0.999 }
    }
}

/// The distribution of the t-visibility that the PBS paper's simulator reports.
///
/// That simulator increases t until a sampled estimate first reaches the target probability, so its
/// results are biased low. This type explains why they differ from those of [`Exact`].
///
/// ```
/// use staleness::{ReadFanout, Exact, Fit, Passage, Procedure, Quorums};
/// let exact = Exact::new(&Fit::LnkdSsd.wars()?, Quorums::new(3, 1, 1)?, ReadFanout::All)?;
/// let procedure = Procedure { step_ms: 0.01, ..Procedure::default() };
/// let passage = Passage::of(&exact, &procedure)?;
/// // The paper reports 1.85 ms, and so does the procedure; the model's value is 1.97.
/// assert!(passage.quantile_ms(0.005)? <= 1.85 && passage.quantile_ms(0.995)? >= 1.85);
/// assert!(passage.quantile_ms(0.5)? < 0.97 * exact.visibility_ms(0.999)?);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Passage {
    step_ms: f64,
    /// The cumulative probability that the search has stopped by each step.
    stop_cdf: Vec<f64>,
}

impl Passage {
    /// Computes the distribution for a solved model, in O(steps) evaluations.
    ///
    /// # Errors
    ///
    /// The step is not in 10^-6..=10^6 ms, the probability is not in 0.5..=0.999999, `trials × (1 -
    /// probability)` exceeds 500, or the search needs more than 100,000 steps.
    pub fn of(exact: &Exact, procedure: &Procedure) -> Result<Self, StalenessError> {
        let step_ms = within("step", procedure.step_ms, 1e-6, 1e6)?;
        let probability = within("probability", procedure.probability, 0.5, 0.999_999)?;
        let trials = within("trials", procedure.trials as f64, 1.0, 1e12)?;
        let allowed = trials * (1.0 - probability) * (1.0 + 1e-12);
        let allowed = within("stale reads allowed", allowed, 0.0, 500.0)? as u32;

        let mut stop_cdf = Vec::new();
        let mut still_running = 1.0;
        while still_running > 1e-12 {
            if stop_cdf.len() >= STEPS_MAX {
                return Err(StalenessError::NeverVisible {
                    probability,
                    end_ms: step_ms * STEPS_MAX as f64,
                });
            }

            let stale = exact.stale_at(step_ms * stop_cdf.len() as f64)?;
            still_running *= 1.0 - binomial_cdf(allowed, trials, stale);
            stop_cdf.push(1.0 - still_running);
        }
        Ok(Self { step_ms, stop_cdf })
    }

    /// Returns the given quantile of the reported t-visibility.
    ///
    /// # Errors
    ///
    /// The probability is not in 0..=1 - 10^-9.
    pub fn quantile_ms(&self, probability: f64) -> Result<f64, StalenessError> {
        let probability = within("probability", probability, 0.0, 1.0 - 1e-9)?;
        let steps = self.stop_cdf.partition_point(|stop_cdf| *stop_cdf < probability);
        Ok(self.step_ms * steps as f64)
    }
}

/// The probability that a binomial count is at most `max`. Sums at most 501 terms.
fn binomial_cdf(max: u32, trials: f64, probability: f64) -> f64 {
    if probability >= 1.0 {
        return if trials <= f64::from(max) { 1.0 } else { 0.0 };
    }

    // If the first term underflows, the whole sum is negligible: it is the probability of at most
    // 500 events when more than 745 are expected.
    let mut term = exp(trials * ln(1.0 - probability));
    let odds = probability / (1.0 - probability);
    let mut sum = term;
    for k in 0..max {
        let k = f64::from(k);
        term *= (trials - k).max(0.0) / (k + 1.0) * odds;
        sum += term;
    }
    sum.min(1.0)
}
