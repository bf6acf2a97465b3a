//! Monte Carlo results, and the staleness and latency estimates derived from them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::error::within;
use crate::estimate::ranks;
use crate::sampler::{BLOCK, Block};
use crate::{Estimate, Plan, Quorums, StalenessError};

/// The results of a [`Sampler`](crate::Sampler) run. Queries return an [`Estimate`] with a
/// confidence interval.
///
/// ```
/// use staleness::{Fit, Plan, Quorums, Sampler};
/// let sampler = Sampler::new(&Fit::LnkdSsd.network(3)?)?;
/// let (weak, strict) = (Quorums::new(3, 1, 1)?, Quorums::new(3, 2, 2)?);
/// let plan = Plan { trials: 30_000, ..Plan::default() };
/// let samples = sampler.run(&plan, &[weak, strict])?;
/// let visibility = samples.visibility_ms(weak, 0.99)?;
/// assert!(visibility.low < visibility.value && visibility.value < visibility.high);
/// assert_eq!(samples.consistent_at(strict, 0.0)?.low, 1.0);
/// // 30,000 trials cannot bound a quantile of one in a million.
/// assert!(samples.visibility_ms(weak, 0.999_999).is_err());
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Samples {
    plan: Plan,
    /// For each non-intersecting (R, W) pair and each trial, how long reads stay stale after the
    /// write completes.
    stale_until: BTreeMap<Quorums, Vec<f64>>,
    /// Pairs without stale reads.
    intersecting: Vec<Quorums>,
    /// The latency for each requested R and W.
    reads: BTreeMap<u32, Vec<f64>>,
    writes: BTreeMap<u32, Vec<f64>>,
}

impl Samples {
    pub(super) fn new(plan: &Plan, pairs: &[Quorums]) -> Self {
        let stale = pairs.iter().filter(|pair| !pair.intersect());
        let intersecting = pairs.iter().filter(|pair| pair.intersect());
        Self {
            plan: *plan,
            stale_until: columns(stale.copied()),
            intersecting: intersecting.copied().collect(),
            reads: columns(pairs.iter().map(|pair| pair.read())),
            writes: columns(pairs.iter().map(|pair| pair.write())),
        }
    }

    /// The number of quantities kept for each trial.
    pub(super) fn columns(&self) -> usize {
        self.stale_until.len() + self.reads.len() + self.writes.len()
    }

    /// Reserves memory for `trials`, which the caller has checked against the limit.
    pub(super) fn reserve(&mut self, trials: usize) {
        let columns = self.stale_until.values_mut();
        let columns = columns.chain(self.reads.values_mut());
        let columns = columns.chain(self.writes.values_mut());
        columns.for_each(|column| column.reserve_exact(trials));
    }

    pub(super) fn extend(&mut self, block: &Block) {
        for (&read, column) in &mut self.reads {
            column.extend_from_slice(row_of_rank(&block.reads, read, block.trials));
        }
        for (&write, column) in &mut self.writes {
            column.extend_from_slice(row_of_rank(&block.writes, write, block.trials));
        }
        for (pair, column) in &mut self.stale_until {
            let stale = row_of_rank(&block.stale_until, pair.read(), block.trials);
            let returned = row_of_rank(&block.writes, pair.write(), block.trials);
            let each = stale.iter().zip(returned);
            column.extend(each.map(|(stale, returned)| (stale - returned).max(0.0)));
        }
    }

    /// Returns the parameters of the run.
    #[must_use]
    pub const fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Estimates the probability that a read sees the write if it starts `t_ms` after the write
    /// completes, with a Wilson interval. It is exactly 1 if R + W > N. O(trials).
    ///
    /// # Errors
    ///
    /// `pair` was not sampled, or the time is not in 0..=10^12 ms.
    pub fn consistent_at(&self, pair: Quorums, t_ms: f64) -> Result<Estimate, StalenessError> {
        let t_ms = within("time", t_ms, 0.0, 1e12)?;
        let Some(column) = self.stale(pair)? else {
            return Ok(Estimate::certain(1.0, self.plan.confidence));
        };
        let fresh = column.iter().filter(|until| **until <= t_ms).count();
        Estimate::of_share(fresh as u64, self.plan.trials, self.plan.confidence)
    }

    /// Evaluates [`consistent_at`](Self::consistent_at) at each of the given times. O(trials × log
    /// times).
    ///
    /// # Errors
    ///
    /// `pair` was not sampled, or a time is not in 0..=10^12 ms.
    pub fn consistent_at_each(
        &self,
        pair: Quorums,
        times_ms: &[f64],
    ) -> Result<Vec<Estimate>, StalenessError> {
        let mut ascending = Vec::new();
        for &time in times_ms {
            ascending.push(within("time", time, 0.0, 1e12)?);
        }
        ascending.sort_by(f64::total_cmp);

        let Some(column) = self.stale(pair)? else {
            let certain = Estimate::certain(1.0, self.plan.confidence);
            return Ok(alloc::vec![certain; times_ms.len()]);
        };

        // Count the trials that first become consistent at each time, then take prefix sums.
        let mut fresh = alloc::vec![0_u64; ascending.len() + 1];
        for &until in column {
            let index = ascending.partition_point(|&time| time < until);
            if let Some(count) = fresh.get_mut(index) {
                *count += 1;
            }
        }
        let mut total = 0;
        for count in &mut fresh {
            total += *count;
            *count = total;
        }

        let estimate_at = |time: &f64| {
            let index = ascending.partition_point(|other| other < time);
            let fresh = fresh.get(index).copied().unwrap_or(total);
            Estimate::of_share(fresh, self.plan.trials, self.plan.confidence)
        };
        times_ms.iter().map(estimate_at).collect()
    }

    /// Estimates the t-visibility: the time after a write from which reads are consistent with the
    /// given probability. The estimate and its bounds are order statistics. O(trials).
    ///
    /// # Errors
    ///
    /// `pair` was not sampled, or fewer than ten trials lie on one side of the quantile.
    pub fn visibility_ms(
        &self,
        pair: Quorums,
        probability: f64,
    ) -> Result<Estimate, StalenessError> {
        match self.stale(pair)? {
            Some(column) => self.quantile(column, probability),
            None => Ok(Estimate::certain(0.0, self.plan.confidence)),
        }
    }

    /// Estimates the read latency at the given quantile. O(trials).
    ///
    /// # Errors
    ///
    /// `pair` was not sampled, or fewer than ten trials lie on one side of the quantile.
    pub fn read_latency_ms(
        &self,
        pair: Quorums,
        probability: f64,
    ) -> Result<Estimate, StalenessError> {
        self.stale(pair)?;
        let column = self.reads.get(&pair.read());
        let missing = StalenessError::NotSampled { quorums: pair };
        self.quantile(column.ok_or(missing)?, probability)
    }

    /// Estimates the write latency at the given quantile. O(trials).
    ///
    /// # Errors
    ///
    /// `pair` was not sampled, or fewer than ten trials lie on one side of the quantile.
    pub fn write_latency_ms(
        &self,
        pair: Quorums,
        probability: f64,
    ) -> Result<Estimate, StalenessError> {
        self.stale(pair)?;
        let column = self.writes.get(&pair.write());
        let missing = StalenessError::NotSampled { quorums: pair };
        self.quantile(column.ok_or(missing)?, probability)
    }

    /// The latency of reads at each of these ascending quantiles.
    pub(super) fn read_quantiles(
        &self,
        pair: Quorums,
        probabilities: &[f64],
    ) -> Result<Vec<(f64, f64)>, StalenessError> {
        let column = self.reads.get(&pair.read());
        quantiles(column.ok_or(StalenessError::NotSampled { quorums: pair })?, probabilities)
    }

    /// The latency of writes at each of these ascending quantiles.
    pub(super) fn write_quantiles(
        &self,
        pair: Quorums,
        probabilities: &[f64],
    ) -> Result<Vec<(f64, f64)>, StalenessError> {
        let column = self.writes.get(&pair.write());
        quantiles(column.ok_or(StalenessError::NotSampled { quorums: pair })?, probabilities)
    }

    /// The staleness samples of a pair, or `None` if its quorums intersect.
    fn stale(&self, pair: Quorums) -> Result<Option<&Vec<f64>>, StalenessError> {
        match self.stale_until.get(&pair) {
            Some(column) => Ok(Some(column)),
            None if self.intersecting.contains(&pair) => Ok(None),
            None => Err(StalenessError::NotSampled { quorums: pair }),
        }
    }

    fn quantile(&self, column: &[f64], probability: f64) -> Result<Estimate, StalenessError> {
        let probability = within("probability", probability, 0.0, 1.0)?;
        let (plan, trials) = (&self.plan, column.len() as u64);
        let (middle, low, high) = ranks(probability, trials, plan.confidence)?;
        let [low, value, high] = order_statistics(column, [low, middle, high]);
        Ok(Estimate { value, low, high, confidence: plan.confidence })
    }
}

/// An empty column for each key. `collect` would instantiate a sort for each key type, which adds
/// noticeably to the build time.
fn columns<K: Ord>(keys: impl Iterator<Item = K>) -> BTreeMap<K, Vec<f64>> {
    let mut columns = BTreeMap::new();
    columns.extend(keys.map(|key| (key, Vec::new())));
    columns
}

/// The samples for the quorum size `rank`, which is in 1..=N.
fn row_of_rank(rows: &[[f64; BLOCK]], rank: u32, trials: usize) -> &[f64] {
    let row = rows.get(rank as usize - 1);
    row.and_then(|row| row.get(..trials)).unwrap_or_default()
}

/// Computes the quantiles at ascending probabilities, by repeated selection.
fn quantiles(column: &[f64], probabilities: &[f64]) -> Result<Vec<(f64, f64)>, StalenessError> {
    let mut values = column.to_vec();
    let mut found = Vec::new();

    // Start with the highest quantile, so that each selection only scans the values below the
    // previous one.
    let mut rest = values.as_mut_slice();
    for &probability in probabilities.iter().rev() {
        let rank = (column.len() as f64 * probability) as usize;
        let rank = rank.min(rest.len().saturating_sub(1));
        if rest.is_empty() {
            break;
        }
        let (below, value, _) = rest.select_nth_unstable_by(rank, f64::total_cmp);
        found.push((*value, probability));
        rest = below;
    }
    found.reverse();
    Ok(found)
}

/// The number of leading bits that sort numbers into bins.
const BIN_BITS: u32 = 16;

/// Returns the values at these ascending ranks. Builds a histogram of the leading bits, which order
/// non-negative floats, and then selects within the relevant bins only.
fn order_statistics(column: &[f64], ranks: [u64; 3]) -> [f64; 3] {
    let bin_of = |value: &f64| (value.to_bits() >> (64 - BIN_BITS)) as usize;
    let mut counts = alloc::vec![0_u64; 1 << BIN_BITS];
    for value in column {
        if let Some(count) = counts.get_mut(bin_of(value)) {
            *count += 1;
        }
    }

    // The bins of the first and of the last rank, and the number of values before the first of
    // them.
    let (mut before, mut seen) = (0, 0);
    let (mut first, mut last) = (None, 0);
    for (bin, &count) in counts.iter().enumerate() {
        if first.is_none() && seen + count > ranks[0] {
            (first, before) = (Some(bin), seen);
        }
        last = bin;
        seen += count;
        if seen > ranks[2] {
            break;
        }
    }

    let bins = first.unwrap_or(0)..=last;
    let within = column.iter().filter(|value| bins.contains(&bin_of(value)));
    let mut within: Vec<f64> = within.copied().collect();
    ranks.map(|rank| {
        let index = (rank - before) as usize;
        if index < within.len() {
            *within.select_nth_unstable_by(index, f64::total_cmp).1
        } else {
            f64::NAN
        }
    })
}
