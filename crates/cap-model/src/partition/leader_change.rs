//! Failover time: the distribution of write unavailability during a leader change.
//!
//! # The model
//!
//! Raft with pre-vote, idle except for heartbeats; every message takes the same delay `d`; disks
//! take no time. The links change at time zero, and messages on cut links are lost.
//!
//! | part | duration |
//! |---|---|
//! | *detection* | each of the `k` nodes that can be elected waits, from the last heartbeat that it received, for a time drawn uniformly from the range `[a, b)` of the election timeout. The age of the last heartbeat is uniform over the interval `h` |
//! | *stepping down* | if the nodes that can be elected still receive the old leader's heartbeats, that leader must first detect that it has no quorum. It checks with period `a`, counting the responses since its previous check. The ages of the last response that it received and of its last heartbeat are each uniform over `h` |
//! | *election* | the first node whose timeout expires runs pre-vote, vote and the replication of its first entry: three round trips |
//! | *split votes* | any node that times out within `d` of the first candidate becomes a candidate in the same term. The other nodes vote for the first candidate. If that leaves it without a quorum, no node wins, and all draw new timeouts `3 d` after the first timeout |
//! | *lease* | the new leader waits for the end of the lease that the old one may have from its last received heartbeat |
//!
//! So the failover time is `-A + max(6 d + Σ (wait + 3 d), lease + 2 d)`, where the sum is over the
//! election rounds. Stepping down adds `a (1 + U) - A' + d`. The ages `A` and `A'` are uniform over
//! `h`, and `U` is uniform over 0 to 1.
//!
//! # Numerical method
//!
//! Let `x` be the shortest of the `k` waits, as a fraction of the timeout range, and let
//! `δ = d / (b - a)`. For `x` below `1-δ`, the density of the event that the first node times out
//! at `x` and wins is `k Σ C(k-1, j) δ^j (1-x-δ)^(k-1-j)`. The sum is over the number `j` of rival
//! candidates, up to the number of votes that the winner can spare. This density has an integral in
//! closed form.
//!
//! The range of `x` is divided into cells. Putting the mass of each cell at its lower edge, and
//! then at its upper edge, bounds the distribution from both sides. Rounds without a winner are
//! added by convolution; the average over the uniform times is exact. Rounds beyond the last
//! computed one count as unfinished.

use alloc::vec;
use alloc::vec::Vec;

use super::PartitionError;
use staleness::whole_power;

/// The number of discretization cells in the first round.
const CELLS: usize = 2_048;

/// The number of cells in later rounds. It is lower, because they have little probability mass and
/// require convolutions.
const CELLS_LATER: usize = 256;

/// The maximum number of rounds that are computed.
const ROUNDS_MAX: usize = 24;

/// The remaining probability at which the computation stops.
const REMAINING_MIN: f64 = 1e-7;

/// The maximum valid duration in milliseconds: one year.
const DURATION_MS_MAX: f64 = 3.2e10;

/// The election timeout, heartbeat interval and link delay of a cluster, in milliseconds.
///
/// ```
/// use cap_model::partition::LeaderTiming;
/// // An election timeout of 150 to 300 ms, heartbeats every 30 ms, and a delay of 1 ms.
/// let timing = LeaderTiming::new([150.0, 300.0], 30.0, 1.0)?;
/// assert_eq!(timing.heartbeat_interval_ms(), 30.0);
/// assert!(LeaderTiming::new([300.0, 150.0], 30.0, 1.0).is_err());
/// # Ok::<(), cap_model::partition::PartitionError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LeaderTiming {
    election_timeout_ms: [f64; 2],
    heartbeat_interval_ms: f64,
    one_way_delay_ms: f64,
}

/// The conditions of an election: the candidates, and what delays them.
///
/// ```
/// use cap_model::partition::Succession;
/// // The leader of five nodes has failed. There are four candidates, and three votes win.
/// let succession = Succession { candidates: 4, spare_votes: 1, ..Succession::default() };
/// assert_eq!(succession.lease_ms, 0.0);
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Succession {
    /// The number of nodes that can be elected; at least one.
    pub candidates: u32,
    /// The number of rival candidates whose votes the winner can do without.
    pub spare_votes: u32,
    /// Whether the old leader must step down before any of them campaigns.
    pub waits_for_step_down: bool,
    /// The duration of a lease, in milliseconds; 0 without leases.
    pub lease_ms: f64,
}

/// The probability distribution of the failover time, until a new leader commits.
///
/// ```
/// use cap_model::partition::{LeaderChange, LeaderTiming, Succession};
/// let timing = LeaderTiming::new([150.0, 300.0], 30.0, 1.0)?;
/// // The leader of three nodes was lost: both others must agree.
/// let change = LeaderChange::new(&timing, &Succession { candidates: 2, ..Succession::default() })?;
/// let outage = change.outage()?;
/// assert!(outage.p50_ms > 150.0 && outage.p99_ms < 600.0);
/// assert!(outage.error_ms < 1.0);
/// // Two timeouts within a millisecond of each other split the vote: 1.3 %.
/// assert!((change.split_probability() - 0.0133).abs() < 1e-4);
/// # Ok::<(), cap_model::partition::PartitionError>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct LeaderChange {
    /// The distribution for each number of failed rounds.
    rounds: Vec<Round>,
    split_probability: f64,
    /// The minimum duration that the lease imposes, before the uniform terms are applied.
    floor_ms: f64,
    /// The constant part of the time to step down.
    offset_ms: f64,
    /// The ranges of the uniform terms that are subtracted (`A` and `A'`).
    ages_ms: Vec<f64>,
    /// The range of the uniform term that is added (`a U`), or 0 if there is none.
    spread_ms: f64,
}

/// Percentiles of the failover time, in milliseconds.
///
/// ```
/// # use cap_model::partition::{LeaderChange, LeaderTiming, Succession};
/// # let timing = LeaderTiming::new([150.0, 300.0], 30.0, 1.0)?;
/// let outage = LeaderChange::new(&timing, &Succession::default())?.outage()?;
/// assert!(outage.p50_ms < outage.p99_ms && outage.p99_ms < outage.p999_ms);
/// # Ok::<(), cap_model::partition::PartitionError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Outage {
    /// The median.
    pub p50_ms: f64,
    /// The 99th percentile.
    pub p99_ms: f64,
    /// The 99.9th percentile.
    pub p999_ms: f64,
    /// The maximum numerical error of each percentile, relative to the model.
    pub error_ms: f64,
}

/// The time distribution of the elections that succeed after a given number of failed rounds.
#[derive(Clone, Debug, PartialEq)]
struct Round {
    /// The start of the first cell.
    start_ms: f64,
    /// The distance between cells.
    cell_ms: f64,
    /// The greatest distance of a cell's mass from its lower edge.
    slack_ms: f64,
    cells: Vec<f64>,
}

impl Default for Succession {
    /// One candidate without competitors, and no lease.
    fn default() -> Self {
        Self { candidates: 1, spare_votes: 0, waits_for_step_down: false, lease_ms: 0.0 }
    }
}

impl LeaderTiming {
    /// Creates a timing from the range of the uniformly random election timeout, the heartbeat
    /// interval and the one-way delay.
    ///
    /// # Errors
    ///
    /// A value is NaN or exceeds a year; the range is empty; the heartbeat interval is 0 or not
    /// below the range; or the delay is negative or at least a third of the shortest timeout, in
    /// which case no election would finish.
    pub fn new(
        election_timeout_ms: [f64; 2],
        heartbeat_interval_ms: f64,
        one_way_delay_ms: f64,
    ) -> Result<Self, PartitionError> {
        let [from, to] = election_timeout_ms;
        let checked = |field, value: f64, is_valid: bool, expected| {
            let is_valid = is_valid && value.is_finite() && value <= DURATION_MS_MAX;
            let bad = PartitionError::BadNumber { field, value, expected };
            if is_valid { Ok(()) } else { Err(bad) }
        };

        let field = "election_timeout_ms";
        checked(field, from, from > 0.0, "it must be above 0")?;
        checked(field, to, to > from, "the range must not be empty")?;

        let is_valid = heartbeat_interval_ms > 0.0 && heartbeat_interval_ms < from;
        let expected = "it must be above 0 and below the election timeout";
        checked("heartbeat_interval_ms", heartbeat_interval_ms, is_valid, expected)?;

        let is_valid = one_way_delay_ms >= 0.0 && one_way_delay_ms < from / 3.0;
        let expected = "it must be 0 or more, and below a third of the election timeout";
        checked("one_way_delay_ms", one_way_delay_ms, is_valid, expected)?;

        Ok(Self { election_timeout_ms, heartbeat_interval_ms, one_way_delay_ms })
    }

    /// The range of the election timeout.
    #[must_use]
    pub const fn election_timeout_ms(&self) -> [f64; 2] {
        self.election_timeout_ms
    }

    /// The heartbeat interval of an idle leader.
    #[must_use]
    pub const fn heartbeat_interval_ms(&self) -> f64 {
        self.heartbeat_interval_ms
    }

    /// The delay of a message.
    #[must_use]
    pub const fn one_way_delay_ms(&self) -> f64 {
        self.one_way_delay_ms
    }
}

impl LeaderChange {
    /// Solves the model. O(cells · candidates + rounds² · cells²), with at most 2,048 cells and 24
    /// rounds.
    ///
    /// # Errors
    ///
    /// There is no candidate, or the lease is negative, NaN or longer than a year.
    pub fn new(timing: &LeaderTiming, succession: &Succession) -> Result<Self, PartitionError> {
        let lease_ms = succession.lease_ms;
        if !(0.0..=DURATION_MS_MAX).contains(&lease_ms) {
            return Err(PartitionError::BadNumber {
                field: "lease_ms",
                value: lease_ms,
                expected: "it must be between 0 and one year",
            });
        }
        if succession.candidates == 0 {
            return Err(PartitionError::NoReplicas);
        }

        let [from, to] = timing.election_timeout_ms;
        let (delay_ms, range_ms) = (timing.one_way_delay_ms, to - from);
        let election = Candidates {
            candidates: succession.candidates.min(crate::NODES_MAX),
            spare: succession.spare_votes,
            overlap: (delay_ms / range_ms).min(1.0),
        };
        let split_probability = election.lost(0.0, 1.0);

        let mut rounds = Vec::new();
        let lost_ms = from + 3.0 * delay_ms;
        let start_ms = from + 6.0 * delay_ms;
        let (lost, won) = (election.cells(CELLS_LATER, true), election.cells(CELLS_LATER, false));

        // The distribution of the total duration of the failed rounds so far.
        let mut before = Vec::from([1.0]);
        for round in 0..ROUNDS_MAX {
            let (cells, count) = match round {
                0 => (election.cells(CELLS, false), CELLS),
                _ => (convolve(&before, &won), CELLS_LATER),
            };
            let cell_ms = range_ms / count as f64;
            rounds.push(Round {
                start_ms: start_ms + round as f64 * lost_ms,
                cell_ms,
                slack_ms: (round + 1) as f64 * cell_ms,
                cells,
            });

            before = convolve(&before, &lost);
            if before.iter().sum::<f64>() < REMAINING_MIN {
                break;
            }
        }

        let age_ms = timing.heartbeat_interval_ms;
        let must_step_down = succession.waits_for_step_down;
        Ok(Self {
            rounds,
            split_probability,
            floor_ms: if lease_ms > 0.0 { lease_ms + 2.0 * delay_ms } else { 0.0 },
            offset_ms: if must_step_down { from + delay_ms } else { 0.0 },
            ages_ms: vec![age_ms; if must_step_down { 2 } else { 1 }],
            spread_ms: if must_step_down { from } else { 0.0 },
        })
    }

    /// The probability that a round of the election has no winner.
    #[must_use]
    pub const fn split_probability(&self) -> f64 {
        self.split_probability
    }

    /// Lower and upper bounds on the probability that the failover completes within `ms`, or 0 if
    /// `ms` is NaN. O(cells).
    ///
    /// ```
    /// # use cap_model::partition::{LeaderChange, LeaderTiming, Succession};
    /// # let timing = LeaderTiming::new([150.0, 300.0], 30.0, 1.0)?;
    /// // One candidate: its timeout, minus a heartbeat age of up to 30 ms, plus six delays.
    /// let change = LeaderChange::new(&timing, &Succession::default())?;
    /// let [low, high] = change.over_by(216.0);
    /// assert!(low <= 0.5 && 0.5 <= high && high - low < 1e-3);
    /// # Ok::<(), cap_model::partition::PartitionError>(())
    /// ```
    #[must_use]
    pub fn over_by(&self, ms: f64) -> [f64; 2] {
        [self.lower_bound(ms), self.upper_bound(ms)]
    }

    fn lower_bound(&self, ms: f64) -> f64 {
        self.sum(ms, |round| round.slack_ms).clamp(0.0, 1.0)
    }

    /// The upper bound, which counts all failovers beyond the computed rounds as complete.
    fn upper_bound(&self, ms: f64) -> f64 {
        let computed: f64 = self.rounds.iter().flat_map(|round| &round.cells).sum();
        let remaining = (1.0 - computed).max(0.0);
        (self.sum(ms, |_| 0.0) + remaining).clamp(0.0, 1.0)
    }

    /// Lower and upper bounds on a quantile of the failover time, in milliseconds.
    ///
    /// # Errors
    ///
    /// `probability` is not strictly between 0 and 1, or is so close to 1 that the quantile lies
    /// beyond the computed rounds.
    ///
    /// ```
    /// # use cap_model::partition::{LeaderChange, LeaderTiming, Succession};
    /// # let timing = LeaderTiming::new([150.0, 300.0], 30.0, 1.0)?;
    /// let change = LeaderChange::new(&timing, &Succession::default())?;
    /// let [low, high] = change.quantile_ms(0.5)?;
    /// assert!(low <= 216.0 && 216.0 <= high && high - low < 0.1);
    /// assert!(change.quantile_ms(1.0).is_err());
    /// # Ok::<(), cap_model::partition::PartitionError>(())
    /// ```
    pub fn quantile_ms(&self, probability: f64) -> Result<[f64; 2], PartitionError> {
        if !(probability > 0.0 && probability < 1.0) {
            return Err(PartitionError::BadNumber {
                field: "probability",
                value: probability,
                expected: "it must be above 0 and below 1",
            });
        }
        if self.lower_bound(self.end_ms()) < probability {
            let split = self.split_probability;
            return Err(PartitionError::SplitVotes { split, probability });
        }

        let (low, _) = self.bisect(|ms| self.upper_bound(ms) >= probability);
        let (_, high) = self.bisect(|ms| self.lower_bound(ms) >= probability);
        Ok([low, high])
    }

    /// Brackets the first time at which the monotone `predicate` holds.
    fn bisect(&self, predicate: impl Fn(f64) -> bool) -> (f64, f64) {
        let (mut before, mut after) = (0.0, self.end_ms());
        // 48 iterations nearly exhaust the precision of an `f64`.
        for _ in 0..48 {
            let middle = 0.5 * (before + after);
            if predicate(middle) {
                after = middle;
            } else {
                before = middle;
            }
        }
        (before, after)
    }

    /// Returns the 50th, 99th and 99.9th percentiles of the failover time.
    ///
    /// # Errors
    ///
    /// Votes are split so often that the greatest percentile is beyond the computed rounds.
    pub fn outage(&self) -> Result<Outage, PartitionError> {
        let mut error_ms = 0.0_f64;
        let mut middle = |probability| {
            let [low, high] = self.quantile_ms(probability)?;
            error_ms = error_ms.max(0.5 * (high - low));
            Ok::<f64, PartitionError>(0.5 * (low + high))
        };
        let (p50_ms, p99_ms, p999_ms) = (middle(0.5)?, middle(0.99)?, middle(0.999)?);
        Ok(Outage { p50_ms, p99_ms, p999_ms, error_ms })
    }

    /// A time by which all computed rounds have completed.
    fn end_ms(&self) -> f64 {
        let ends = self.rounds.iter().map(|round| {
            round.start_ms + round.cells.len() as f64 * round.cell_ms + round.slack_ms
        });
        let end = ends.fold(self.floor_ms, f64::max);
        end + self.offset_ms + self.spread_ms + 1.0
    }

    /// The probability of completion within `ms`, with each cell's mass placed `slack_of(round)`
    /// above its lower edge.
    fn sum(&self, ms: f64, slack_of: impl Fn(&Round) -> f64) -> f64 {
        let mut sum = 0.0;
        for round in &self.rounds {
            let slack_ms = slack_of(round);
            for (index, mass) in round.cells.iter().enumerate() {
                let edge = round.start_ms + index as f64 * round.cell_ms + slack_ms;
                let at = edge.max(self.floor_ms) + self.offset_ms;
                sum += mass * self.uniform(ms - at);
            }
        }
        sum
    }

    /// The probability that the sum of the uniform terms is at most `z`. The spread is added, and
    /// the ages are subtracted.
    fn uniform(&self, z: f64) -> f64 {
        let ages: f64 = self.ages_ms.iter().sum();
        let z = z + ages;
        if z <= 0.0 {
            return 0.0;
        }
        if z >= ages + self.spread_ms {
            return 1.0;
        }

        // The CDF of a sum of uniform variables, by inclusion-exclusion.
        let above = |corner: f64| (z - corner).max(0.0);
        match *self.ages_ms.as_slice() {
            [age] if self.spread_ms <= 0.0 => z / age,
            [age, _] => {
                let cube = |corner: f64| whole_power(above(corner), 3);
                let alone = cube(0.0) - 2.0 * cube(age) + cube(2.0 * age);
                let spread = self.spread_ms;
                let later = cube(spread) - 2.0 * cube(spread + age) + cube(spread + 2.0 * age);
                ((alone - later) / (6.0 * age * age * spread)).clamp(0.0, 1.0)
            }
            _ => 1.0,
        }
    }
}

/// The nodes that campaign in one round.
struct Candidates {
    candidates: u32,
    spare: u32,
    /// δ: the message delay as a fraction of the timeout range.
    overlap: f64,
}

impl Candidates {
    /// The probability that the first timeout falls into this part of the range and its candidate
    /// wins.
    fn won(&self, from: f64, to: f64) -> f64 {
        let others = self.candidates.saturating_sub(1);
        // Beyond this point all others campaign too.
        let border = 1.0 - self.overlap;
        let within = |x: f64| whole_power(1.0 - x, self.candidates);
        let mut won = 0.0;
        if others <= self.spare {
            return within(from) - within(to);
        }

        let (from, to) = (from.min(border), to.min(border));
        let mut binomial = 1.0;
        for rivals in 0..=self.spare {
            let rest = others - rivals;
            let free = |x: f64| whole_power((border - x).max(0.0), rest + 1);
            let rivals_probability = whole_power(self.overlap, rivals);
            won += binomial * rivals_probability * (free(from) - free(to)) / f64::from(rest + 1);
            binomial *= f64::from(rest) / f64::from(rivals + 1);
        }
        won * f64::from(self.candidates)
    }

    /// The probability that the first timeout falls into this part of the range and no node wins.
    fn lost(&self, from: f64, to: f64) -> f64 {
        let first =
            whole_power(1.0 - from, self.candidates) - whole_power(1.0 - to, self.candidates);
        (first - self.won(from, to)).max(0.0)
    }

    fn cells(&self, count: usize, is_lost: bool) -> Vec<f64> {
        let edge = |index: usize| index as f64 / count as f64;
        let cell = |index: usize| {
            let (from, to) = (edge(index), edge(index + 1));
            if is_lost { self.lost(from, to) } else { self.won(from, to) }
        };
        (0..count).map(cell).collect()
    }
}

/// The distribution of the sum of two independent variables.
fn convolve(one: &[f64], other: &[f64]) -> Vec<f64> {
    let mut sum = vec![0.0; (one.len() + other.len()).saturating_sub(1)];
    for (index, mass) in one.iter().enumerate().filter(|(_, mass)| **mass > 0.0) {
        for (cell, other_mass) in sum.iter_mut().skip(index).zip(other) {
            *cell += mass * other_mass;
        }
    }
    sum
}
