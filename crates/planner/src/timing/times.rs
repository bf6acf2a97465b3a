//! Latency distributions of quorum operations: exact, or bounded from both sides.
//!
//! 1. Treat a replica as failed if its response takes longer than t. Then no quorum has responded
//!    by t exactly if no quorum is up, so the availability formulas also give the latency CDF.
//! 2. To convolve two distributions, each is discretized into cells of known mass. One bound moves
//!    each cell's mass to its left edge, and the other to its right edge. Cells carry less mass in
//!    the tail, where the reported percentiles lie.

use quorum::Expression;
use staleness::{Distribution, Exact, Quorums, ReadFanout, StalenessError, Wars};
use transport::NodeId;

use crate::outcome::Percentiles;

/// The number of equal-mass cells, and of tail cells, whose mass shrinks by 10 % from one to the
/// next.
const CELLS: u32 = 192;
const TAIL_CELLS: u32 = 120;

/// The largest time that is evaluated.
pub(super) const MS_MAX: f64 = 1e12;

/// The relative precision of cell edges and of percentiles. Bounds are always rounded outward.
const EDGE_PRECISION: f64 = 1e-6;
const PERCENTILE_PRECISION: f64 = 1e-10;

/// Bounds with a smaller relative distance are reported as one value.
const WIDTH_MIN: f64 = 1e-5;

/// The rounding tolerance for reaching a quantile. If half of the clients are local and half
/// remote, the median is that of the local ones.
const QUANTILE_TOLERANCE: f64 = 1e-9;

/// Times below this many milliseconds are treated as zero.
const TIME_MIN: f64 = 1e-15;

/// The maximum number of client locations that get their own percentiles.
const LOCATIONS_MAX: usize = 8;

/// The number of quantiles in a chart.
const CHART_POINTS: u32 = 20;

/// Lower and upper bounds on the CDF of a duration.
pub(super) trait Cdf {
    fn within(&self, t_ms: f64) -> [f64; 2];
}

/// The one-way delay of a message.
impl Cdf for Distribution {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        [self.cdf(t_ms); 2]
    }
}

impl<D: Cdf> Cdf for &D {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        (**self).within(t_ms)
    }
}

impl<D: Cdf + ?Sized> Cdf for Box<D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        (**self).within(t_ms)
    }
}

/// The round trip to one local replica.
pub(super) enum Trip {
    /// The sum of two delays, computed numerically.
    Solved(Exact),
    /// One of the two delays is constant.
    Shifted(Shifted<Distribution>),
    /// A convolution, used if both delays have point masses, which `Exact` rejects.
    Sum(Sum),
}

impl Trip {
    pub(super) fn new(
        outbound: &Distribution,
        inbound: &Distribution,
    ) -> Result<Self, StalenessError> {
        let constant = |delay: &Distribution| match delay.atoms()[..] {
            [atom] if atom.probability >= 1.0 => Some(atom.at_ms),
            _ => None,
        };
        let shifted = |of: &Distribution, by_ms| {
            let of = of.clone();
            Ok(Self::Shifted(Shifted { of, by_ms }))
        };
        if let Some(by_ms) = constant(outbound) {
            return shifted(inbound, by_ms);
        }
        if let Some(by_ms) = constant(inbound) {
            return shifted(outbound, by_ms);
        }

        let wars = Wars {
            write: outbound.clone(),
            ack: inbound.clone(),
            read: outbound.clone(),
            response: inbound.clone(),
        };
        match Exact::new(&wars, Quorums::new(1, 1, 1)?, ReadFanout::All) {
            Ok(exact) => Ok(Self::Solved(exact)),
            Err(_) => Ok(Self::Sum(Sum::new(outbound, inbound))),
        }
    }

    /// The error bound of a probability.
    pub(super) const fn error(&self) -> f64 {
        match self {
            Self::Solved(exact) => exact.error_bound(),
            Self::Shifted(_) | Self::Sum(_) => 0.0,
        }
    }
}

impl Cdf for Trip {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        match self {
            Self::Solved(exact) => [exact.read_trip_within(t_ms); 2],
            Self::Shifted(extra_delay) => extra_delay.within(t_ms),
            Self::Sum(sum) => sum.within(t_ms),
        }
    }
}

/// Parallel round trips to all replicas from one location, until the responses form a quorum.
pub(super) struct QuorumLatency<'a> {
    pub(super) trip: &'a Trip,
    pub(super) quorums: &'a Expression<NodeId>,
    pub(super) nodes: &'a [NodeId],
    /// The additional delay of each node's response, or `None` if it needs no message.
    pub(super) extra_delay: Vec<Option<f64>>,
}

impl Cdf for QuorumLatency<'_> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        let responded = self.extra_delay.iter().map(|extra_delay| match extra_delay {
            Some(extra_delay) => self.trip.within(t_ms - extra_delay),
            None => [f64::from(u8::from(t_ms >= 0.0)); 2],
        });
        let responded: Vec<[f64; 2]> = responded.collect();
        [0, 1].map(|bound| {
            let late = |node: &NodeId| {
                let index = self.nodes.iter().position(|other| other == node);
                1.0 - index.map_or(0.0, |index| responded[index][bound])
            };
            // If the quorums are too complex, the probability is NaN, so no quantile is ever
            // reached.
            1.0 - self.quorums.unavailability(late).unwrap_or(f64::NAN)
        })
    }
}

/// A distribution shifted by a constant.
pub(super) struct Shifted<D> {
    pub(super) of: D,
    pub(super) by_ms: f64,
}

impl<D: Cdf> Cdf for Shifted<D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        self.of.within(t_ms - self.by_ms)
    }
}

/// A weighted mixture.
pub(super) struct Mixture<D>(pub(super) Vec<(f64, D)>);

impl<D: Cdf> Cdf for Mixture<D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        let each = self.0.iter();
        mean(each.map(|(weight, one)| (*weight, one.within(t_ms))))
    }
}

/// The weighted mean of both bounds. At least one weight must be positive.
fn mean(each: impl Iterator<Item = (f64, [f64; 2])>) -> [f64; 2] {
    let (mut sums, mut weights) = ([0.0; 2], 0.0);
    for (weight, one) in each {
        weights += weight;
        for (sum, one) in sums.iter_mut().zip(one) {
            *sum += weight * one;
        }
    }
    sums.map(|sum| sum / weights)
}

/// The convolution of two discretized distributions, with cells in ascending order.
pub(super) struct Sum {
    first: Vec<Cell>,
    second: Vec<Cell>,
}

/// A probability mass with its time interval.
#[derive(Clone, Copy)]
struct Cell {
    low_ms: f64,
    high_ms: f64,
    mass: f64,
    /// The cumulative mass, including this cell.
    up_to: f64,
}

impl Sum {
    pub(super) fn new(first: &impl Cdf, second: &impl Cdf) -> Self {
        Self { first: cells(first), second: cells(second) }
    }
}

fn cells(of: &impl Cdf) -> Vec<Cell> {
    let even = (1..CELLS).map(|cell| f64::from(cell) / f64::from(CELLS));
    let tail = (1..=TAIL_CELLS).map(|cell| 1.0 - 0.9_f64.powi(cell as i32) / f64::from(CELLS));
    let (mut low_ms, mut before, mut cells) =
        (quantile(of, 0.0, EDGE_PRECISION)[0], 0.0, Vec::new());
    for up_to in even.chain(tail) {
        let [next_ms, high_ms] = quantile(of, up_to, EDGE_PRECISION);
        cells.push(Cell { low_ms, high_ms, mass: up_to - before, up_to });
        (low_ms, before) = (next_ms, up_to);
    }
    cells.push(Cell { low_ms, high_ms: f64::INFINITY, mass: 1.0 - before, up_to: 1.0 });
    cells
}

impl Cdf for Sum {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        // As the first duration grows, fewer cells of the second fit within `t_ms`, so one pass
        // suffices.
        let share = |edge: fn(&Cell) -> f64| -> f64 {
            let mut done = self.second.as_slice();
            let of_first = self.first.iter().map(|first| {
                while let [rest @ .., last] = done
                    && edge(first) + edge(last) > t_ms
                {
                    done = rest;
                }
                first.mass * done.last().map_or(0.0, |last| last.up_to)
            });
            of_first.sum()
        };
        [share(|cell| cell.high_ms), share(|cell| cell.low_ms).min(1.0)]
    }
}

/// Bounds on a quantile, each to a relative `precision`.
fn quantile(of: &impl Cdf, share: f64, precision: f64) -> [f64; 2] {
    let [early, late] = [1, 0].map(|bound| {
        let is_done = |t_ms: f64| of.within(t_ms)[bound] >= share - QUANTILE_TOLERANCE;
        let (mut low, mut high) = (0.0, 1.0);
        while high < MS_MAX && !is_done(high) {
            (low, high) = (high, high * 2.0);
        }
        while high - low > precision * high && high > TIME_MIN {
            let middle = 0.5 * (low + high);
            if is_done(middle) {
                high = middle;
            } else {
                low = middle;
            }
        }
        (low, if high > TIME_MIN { high } else { 0.0 })
    });
    [early.0, late.1]
}

/// The reported times of one operation.
#[derive(Clone)]
pub(super) struct Times {
    pub(super) percentiles: Percentiles,
    /// The percentiles for each client location, if there are few.
    pub(super) from: Vec<Percentiles>,
    pub(super) chart: Vec<(f64, f64)>,
    /// The error bound of a probability.
    pub(super) error: f64,
}

impl Times {
    /// `cdf` has one component per client location, and `error` is the error of a single round
    /// trip. The chart is computed only if `is_pictured`.
    pub(super) fn of<D: Cdf>(cdf: &Mixture<D>, error: f64, is_pictured: bool) -> Self {
        let percentiles = percentiles(cdf);
        let Percentiles { p50, p99, p999, .. } = percentiles;
        let from = match cdf.0.len() {
            1 => vec![percentiles],
            2..=LOCATIONS_MAX => cdf.0.iter().map(|(_, one)| self::percentiles(one)).collect(),
            _ => Vec::new(),
        };

        let intervals = percentiles.intervals.into_iter().flatten();
        let widths = intervals.zip([p50, p99, p999]);
        let widths = widths.filter(|(interval, _)| is_wide(*interval));
        let widths = widths.map(|(_, t_ms)| {
            let [low, high] = cdf.within(t_ms);
            0.5 * (high - low)
        });

        let shares = (1..=CHART_POINTS).map(|step| f64::from(step) / f64::from(CHART_POINTS + 1));
        let chart = shares.chain([0.99, 0.999]).filter(|_| is_pictured);
        Self {
            percentiles,
            from,
            chart: chart
                .map(|share| (quantile(&Midpoint(cdf), share, EDGE_PRECISION)[1], share))
                .collect(),
            error: widths.fold(error, f64::max),
        }
    }
}

/// Percentiles that lie between the bounds, and within the support of the distribution.
fn percentiles(cdf: &impl Cdf) -> Percentiles {
    let shares = [0.5, 0.99, 0.999];
    let [p50, p99, p999] =
        shares.map(|share| quantile(&Midpoint(cdf), share, PERCENTILE_PRECISION)[1]);
    let intervals = shares.map(|share| quantile(cdf, share, PERCENTILE_PRECISION));
    Percentiles {
        p50,
        p99,
        p999,
        intervals: intervals.into_iter().any(is_wide).then_some(intervals),
    }
}

/// Whether the bounds of a quantile differ noticeably. At a point mass the CDF jumps, but the
/// quantile is still known precisely.
fn is_wide([low, high]: [f64; 2]) -> bool {
    high - low > WIDTH_MIN * high
}

/// The midpoint of the two bounds.
struct Midpoint<'a, D>(&'a D);

impl<D: Cdf> Cdf for Midpoint<'_, D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        let [low, high] = self.0.within(t_ms);
        [0.5 * (low + high); 2]
    }
}
