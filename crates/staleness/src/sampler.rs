//! Monte Carlo simulation of the WARS latency model (write, acknowledgement, read, response).
//!
//! It covers heterogeneous replicas, read repair, and other cases that the numerical solver does
//! not support.
//!
//! # Method
//!
//! R and W are the quorum sizes. `W_i`, `A_i`, `R_i` and `S_i` are the four delays of replica i.
//!
//! 1. Random numbers come from SplitMix64, and each 64-bit output gives two delays. The numbers
//!    that a trial uses depend only on the seed and its index, not on the quorum sizes.
//! 2. A trial draws the locations of the writer and the reader, and the delays of each replica.
//! 3. The write completes with the W-th acknowledgement; that of replica i arrives after
//!    `W_i + A_i`. Read responses are ordered by `R_i + S_i`, or randomly if a read contacts only R
//!    replicas.
//! 4. With read repair, a repair counts as the write's arrival at a replica. Repairs use a separate
//!    random stream, so they do not change the rest of the trial.
//! 5. Let the write complete at time c, and reach replica i at time `a_i`. A read that starts t
//!    after c gets a fresh response from i if t ≥ `a_i - R_i - c`. The smallest such threshold
//!    among the first R responders determines the trial's staleness for every t. The replicas are
//!    sorted once per trial, and that order is reused for all quorum sizes.
//!
//! The sampler uses only integers and basic `f64` arithmetic, so a seed gives bit-identical results
//! in every build and on every platform.

use alloc::vec::Vec;

mod repair;
pub use repair::Repair;
use repair::Repairs;

use crate::error::within;
use crate::splitmix::{GAMMA, mix};
use crate::table::Table;
use crate::{Distribution, Network, Quorums, ReadFanout, Samples, StalenessError};

/// The maximum number of distinct distributions in a network, ignoring shifts.
pub const TABLES_MAX: usize = 256;

/// The maximum number of values that [`Samples`] stores: trials times recorded quantities.
pub const NUMBERS_MAX: u64 = 1 << 28;

/// The parameters of a Monte Carlo run.
///
/// | field | default | change it for |
/// |---|---|---|
/// | `trials` | 1,000,000 | narrower intervals, or a faster run |
/// | `seed` | 1 | an independent sample |
/// | `read_fanout` | `ReadFanout::All` | reads that contact only R replicas |
/// | `repair` | none | read repair |
/// | `confidence` | 0.95 | another confidence level |
///
/// ```
/// use staleness::Plan;
/// let plan = Plan { trials: 50_000, ..Plan::default() };
/// assert_eq!(plan.confidence, 0.95);
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Plan {
    /// The number of trials. Each simulates one write and one read.
    pub trials: u64,
    /// The seed of the random number generator.
    pub seed: u64,
    /// Which replicas a read contacts.
    pub read_fanout: ReadFanout,
    /// Read repair by concurrent reads, if any.
    pub repair: Option<Repair>,
    /// The confidence level of all intervals, in 0.5..=0.999999.
    pub confidence: f64,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            trials: 1_000_000,
            seed: 1,
            read_fanout: ReadFanout::All,
            repair: None,
            confidence: 0.95,
        }
    }
}

/// A Monte Carlo simulator of staleness and latency on a [`Network`].
///
/// ```
/// use staleness::{Fit, Plan, Quorums, Sampler};
/// let network = Fit::Wan.network(3)?;
/// let pairs = [Quorums::new(3, 1, 1)?, Quorums::new(3, 2, 2)?];
/// let plan = Plan { trials: 20_000, ..Plan::default() };
/// let samples = Sampler::new(&network)?.run(&plan, &pairs)?;
/// // In two of three trials, the reader is at another site, and the write is still in flight.
/// let fresh = samples.consistent_at(pairs[0], 0.0)?;
/// assert!(fresh.low > 0.3 && fresh.high < 0.5);
/// assert!(samples.read_latency_ms(pairs[1], 0.5)?.low > 150.0);
/// # Ok::<(), staleness::StalenessError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Sampler {
    tables: Vec<Table>,
    homes: Vec<Links>,
    replicas: usize,
}

#[derive(Clone, Debug)]
struct Links {
    /// The cumulative fractions of writes and of reads, up to and including this coordinator
    /// location.
    writes_up_to: f64,
    reads_up_to: f64,
    /// W, A, R and S of each replica.
    legs: Vec<[Leg; 4]>,
}

#[derive(Clone, Copy, Debug)]
struct Leg {
    table: usize,
    shift_ms: f64,
}

impl Sampler {
    /// Creates a sampler. Takes O(homes × replicas), plus about 5,000 quantile evaluations per
    /// distinct distribution.
    ///
    /// # Errors
    ///
    /// The network has more than 256 distinct distributions, ignoring shifts.
    pub fn new(network: &Network) -> Result<Self, StalenessError> {
        let mut sampler =
            Self { tables: Vec::new(), homes: Vec::new(), replicas: network.replicas() as usize };
        let (mut writes_up_to, mut reads_up_to) = (0.0, 0.0);
        for home in network.homes() {
            writes_up_to += home.write_weight;
            reads_up_to += home.read_weight;
            let mut legs = Vec::new();
            for wars in &home.links {
                legs.push([
                    sampler.leg(&wars.write)?,
                    sampler.leg(&wars.ack)?,
                    sampler.leg(&wars.read)?,
                    sampler.leg(&wars.response)?,
                ]);
            }
            sampler.homes.push(Links { writes_up_to, reads_up_to, legs });
        }
        Ok(sampler)
    }

    fn leg(&mut self, distribution: &Distribution) -> Result<Leg, StalenessError> {
        let (shift_ms, base) = distribution.unshifted();
        let known = self.tables.iter();
        let known = known.map(Table::distribution).position(|one| *one == base);
        if let Some(table) = known {
            return Ok(Leg { table, shift_ms });
        }

        let (what, count, max) = ("distributions", self.tables.len() + 1, TABLES_MAX);
        if count > max {
            return Err(StalenessError::TooMany { what, count, max });
        }
        self.tables.push(Table::new(base));
        let table = self.tables.len() - 1;
        Ok(Leg { table, shift_ms })
    }

    /// Runs the trials, and records the results for each of `pairs`. O(trials × replicas × log
    /// replicas).
    ///
    /// # Errors
    ///
    /// There are no trials or no pairs, the results would exceed [`NUMBERS_MAX`], the confidence
    /// level is not in 0.5..=0.999999, the repair rate is not in 0..=1,000 per millisecond, or a
    /// pair has a different number of replicas than the network.
    pub fn run(&self, plan: &Plan, pairs: &[Quorums]) -> Result<Samples, StalenessError> {
        within("confidence", plan.confidence, 0.5, 0.999_999)?;
        if let Some(repair) = plan.repair {
            within("reads per millisecond", repair.reads_per_ms, 0.0, 1e3)?;
        }
        within("trials", plan.trials as f64, 1.0, NUMBERS_MAX as f64)?;
        let what = "pairs";
        if pairs.is_empty() {
            return Err(StalenessError::Empty { what });
        }
        let other = |pair: &&Quorums| pair.replicas() as usize != self.replicas;
        if let Some(&quorums) = pairs.iter().find(other) {
            return Err(StalenessError::NotSampled { quorums });
        }

        let mut samples = Samples::new(plan, pairs);
        let (what, max) = ("stored sample values", NUMBERS_MAX as usize);
        let count = samples.columns().saturating_mul(plan.trials as usize);
        if count > max {
            return Err(StalenessError::TooMany { what, count, max });
        }
        samples.reserve(plan.trials as usize);

        match self.replicas {
            2 => self.fill::<2, true>(plan, &mut samples),
            3 => self.fill::<3, true>(plan, &mut samples),
            5 => self.fill::<5, true>(plan, &mut samples),
            _ => self.fill::<64, false>(plan, &mut samples),
        }
        Ok(samples)
    }

    /// Runs the trials for exactly `M` replicas if `IS_EXACT`, and for up to `M` otherwise.
    fn fill<const M: usize, const IS_EXACT: bool>(&self, plan: &Plan, samples: &mut Samples) {
        let n = if IS_EXACT { M } else { self.replicas.min(M) };
        let mut random = SplitMix(mix(plan.seed));
        let mut block = Block::new(n);
        let mut repairs = plan.repair.map(|repair| Repairs::new(self, repair));

        let mut left = plan.trials;
        while left > 0 {
            block.trials = left.min(BLOCK as u64) as usize;
            for index in 0..block.trials {
                let (write, read) = self.homes_of(&mut random);
                let mut trial =
                    Trial::<M> { writes: [0.0; M], reads: [0.0; M], stale_until: [0.0; M] };
                let (mut write_delays, mut read_delays) = ([0.0; M], [0.0; M]);
                for (i, (to, from)) in write.legs.iter().zip(&read.legs).enumerate().take(n) {
                    let (first, second) = (random.next(), random.next());
                    let w = self.delay(to[0], (first >> 32) as u32);
                    let a = self.delay(to[1], first as u32);
                    let r = self.delay(from[2], (second >> 32) as u32);
                    let s = self.delay(from[3], second as u32);
                    (write_delays[i], read_delays[i]) = (w, r);
                    trial.writes[i] = w + a;
                    trial.reads[i] = r + s;
                    trial.stale_until[i] = w - r;
                }

                trial.sort_writes(n);
                if let Some(repairs) = &mut repairs {
                    let arrivals = repairs.trial(random.0, &write_delays[..n]);
                    for (i, arrival) in arrivals.iter().enumerate().take(n) {
                        trial.stale_until[i] = arrival - read_delays[i];
                    }
                }
                match plan.read_fanout {
                    ReadFanout::All => trial.sort_reads(n),
                    ReadFanout::Quorum => trial.shuffle_reads(n, &mut random),
                }
                block.store(index, n, &trial);
            }

            samples.extend(&block);
            left -= block.trials as u64;
        }
    }

    /// Draws the coordinator locations of the write and the read.
    #[inline]
    fn homes_of(&self, random: &mut SplitMix) -> (&Links, &Links) {
        if let [only] = self.homes.as_slice() {
            return (only, only);
        }
        let mut draw = |up_to: fn(&Links) -> f64| {
            let uniform = random.uniform();
            let index = self.homes.partition_point(|home| up_to(home) <= uniform);
            // The sum of the weights may be a little below one.
            &self.homes[index.min(self.homes.len() - 1)]
        };
        (draw(|home| home.writes_up_to), draw(|home| home.reads_up_to))
    }

    #[inline]
    fn delay(&self, leg: Leg, word: u32) -> f64 {
        let table = self.tables.get(leg.table);
        table.map_or(0.0, |table| table.delay(word)) + leg.shift_ms
    }
}

/// The SplitMix64 random number generator.
struct SplitMix(u64);

impl SplitMix {
    #[inline]
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(GAMMA);
        mix(self.0)
    }

    /// A number in [0, 1) with 53 bits.
    fn uniform(&mut self) -> f64 {
        (self.next() >> 11) as f64 / 9_007_199_254_740_992.0
    }
}

/// One write and one read, before and after sorting.
struct Trial<const M: usize> {
    /// The time at which each acknowledgement returns.
    writes: [f64; M],
    /// The time at which each response arrives.
    reads: [f64; M],
    /// The time, from the start of the write, until which a read is stale. Before sorting, element
    /// i is for replica i; afterwards, it is for the first i + 1 responses.
    stale_until: [f64; M],
}

impl<const M: usize> Trial<M> {
    #[inline]
    fn sort_writes(&mut self, n: usize) {
        for end in (1..n).rev() {
            for i in 0..end {
                let (a, b) = (self.writes[i], self.writes[i + 1]);
                self.writes[i] = if a <= b { a } else { b };
                self.writes[i + 1] = if a <= b { b } else { a };
            }
        }
    }

    /// Sorts the responses by time, and takes the prefix minimum of `stale_until`.
    #[inline]
    fn sort_reads(&mut self, n: usize) {
        for end in (1..n).rev() {
            for i in 0..end {
                let is_ordered = self.reads[i] <= self.reads[i + 1];
                let (a, b) = (self.reads[i], self.reads[i + 1]);
                let (x, y) = (self.stale_until[i], self.stale_until[i + 1]);
                self.reads[i] = if is_ordered { a } else { b };
                self.reads[i + 1] = if is_ordered { b } else { a };
                self.stale_until[i] = if is_ordered { x } else { y };
                self.stale_until[i + 1] = if is_ordered { y } else { x };
            }
        }

        for i in 1..n {
            self.stale_until[i] = self.stale_until[i].min(self.stale_until[i - 1]);
        }
    }

    /// Shuffles the replicas, then takes the prefix maximum of the response times and the prefix
    /// minimum of `stale_until`.
    fn shuffle_reads(&mut self, n: usize, random: &mut SplitMix) {
        for i in (1..n).rev() {
            // Multiply-shift range reduction, whose bias is below n / 2^64.
            let other = ((u128::from(random.next()) * (i as u128 + 1)) >> 64) as usize;
            self.reads.swap(i, other);
            self.stale_until.swap(i, other);
        }
        for i in 1..n {
            self.reads[i] = self.reads[i].max(self.reads[i - 1]);
            self.stale_until[i] = self.stale_until[i].min(self.stale_until[i - 1]);
        }
    }
}

/// The number of trials in a block.
pub(super) const BLOCK: usize = 512;

/// A block of trials, stored by column.
pub(super) struct Block {
    pub(super) trials: usize,
    /// For each W, the time at which the write returns.
    pub(super) writes: Vec<[f64; BLOCK]>,
    /// For each R, the time at which the read returns.
    pub(super) reads: Vec<[f64; BLOCK]>,
    /// For each R, the time from the start of the write until which the read is stale.
    pub(super) stale_until: Vec<[f64; BLOCK]>,
}

impl Block {
    fn new(n: usize) -> Self {
        Self {
            trials: 0,
            writes: alloc::vec![[0.0; BLOCK]; n],
            reads: alloc::vec![[0.0; BLOCK]; n],
            stale_until: alloc::vec![[0.0; BLOCK]; n],
        }
    }

    #[inline]
    fn store<const M: usize>(&mut self, index: usize, n: usize, trial: &Trial<M>) {
        for i in 0..n {
            self.writes[i][index] = trial.writes[i];
            self.reads[i][index] = trial.reads[i];
            self.stale_until[i][index] = trial.stale_until[i];
        }
    }
}
