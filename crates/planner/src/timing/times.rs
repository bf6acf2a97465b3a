//! Latency distributions of quorum operations: exact, or bounded from both sides.
//!
//! 1. Treat a replica as failed if its response takes longer than t. Then no quorum has responded
//!    by t exactly if no quorum is up, so the availability formulas also give the latency CDF.
//! 2. To convolve two distributions, each is discretized into cells of known mass. One bound moves
//!    each cell's mass to its left edge, and the other to its right edge. Cells carry less mass in
//!    the tail, where the reported percentiles lie.

use quorum::Expression;
use staleness::{Asks, Distribution, Exact, Quorums, StalenessError, Wars};
use transport::NodeId;

use crate::outcome::Percentiles;

/// Cells of equal mass, and cells of the tail, each smaller by a tenth than the one before.
const CELLS: u32 = 192;
const TAIL_CELLS: u32 = 120;

/// The largest time that is evaluated.
pub(super) const MS_MAX: f64 = 1e12;

/// How precisely the edges of cells are found, and percentiles; always outward.
const EDGE: f64 = 1e-6;
const PERCENTILE: f64 = 1e-10;

/// Bounds with a smaller relative distance are reported as one value.
const KNOWN: f64 = 1e-5;

/// The rounding tolerance for reaching a quantile. If half of the clients are local and half
/// remote, the median is that of the local ones.
const SHARE: f64 = 1e-9;

/// A time below this is zero, in milliseconds.
const TIME_MIN: f64 = 1e-15;

/// The maximum number of client locations that get their own percentiles.
const PLACES_MAX: usize = 8;

/// The number of quantiles in a chart.
const PICTURE: u32 = 20;

/// Lower and upper bounds on the CDF of a duration.
pub(super) trait Done {
    fn within(&self, t_ms: f64) -> [f64; 2];
}

/// A message, one way.
impl Done for Distribution {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        [self.cdf(t_ms); 2]
    }
}

impl<D: Done> Done for &D {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        (**self).within(t_ms)
    }
}

impl<D: Done + ?Sized> Done for Box<D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        (**self).within(t_ms)
    }
}

/// The round trip to one near replica.
pub(super) enum Trip {
    /// Two delays, solved.
    Solved(Exact),
    /// One of the two is always the same.
    Later(Later<Distribution>),
    /// A convolution, used if both delays have point masses, which `Exact` rejects.
    Sum(Sum),
}

impl Trip {
    pub(super) fn new(there: &Distribution, back: &Distribution) -> Result<Self, StalenessError> {
        let always = |delay: &Distribution| match delay.atoms()[..] {
            [atom] if atom.probability >= 1.0 => Some(atom.at_ms),
            _ => None,
        };
        let later = |of: &Distribution, by_ms| {
            let of = of.clone();
            Ok(Self::Later(Later { of, by_ms }))
        };
        if let Some(by_ms) = always(there) {
            return later(back, by_ms);
        }
        if let Some(by_ms) = always(back) {
            return later(there, by_ms);
        }
        let wars = Wars {
            write: there.clone(),
            ack: back.clone(),
            read: there.clone(),
            response: back.clone(),
        };
        match Exact::new(&wars, Quorums::new(1, 1, 1)?, Asks::All) {
            Ok(exact) => Ok(Self::Solved(exact)),
            Err(_) => Ok(Self::Sum(Sum::new(there, back))),
        }
    }

    /// The error bound of a probability.
    pub(super) const fn error(&self) -> f64 {
        match self {
            Self::Solved(exact) => exact.error_bound(),
            Self::Later(_) | Self::Sum(_) => 0.0,
        }
    }
}

impl Done for Trip {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        match self {
            Self::Solved(exact) => [exact.read_trip_within(t_ms); 2],
            Self::Later(later) => later.within(t_ms),
            Self::Sum(sum) => sum.within(t_ms),
        }
    }
}

/// Parallel round trips to all replicas from one location, until the responses form a quorum.
pub(super) struct OfQuorum<'a> {
    pub(super) trip: &'a Trip,
    pub(super) quorums: &'a Expression<NodeId>,
    pub(super) nodes: &'a [NodeId],
    /// The additional delay of each node's response, or `None` if it needs no message.
    pub(super) later: Vec<Option<f64>>,
}

impl Done for OfQuorum<'_> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        let answered = self.later.iter().map(|later| match later {
            Some(later) => self.trip.within(t_ms - later),
            None => [f64::from(u8::from(t_ms >= 0.0)); 2],
        });
        let answered: Vec<[f64; 2]> = answered.collect();
        [0, 1].map(|bound| {
            let late = |node: &NodeId| {
                let place = self.nodes.iter().position(|other| other == node);
                1.0 - place.map_or(0.0, |place| answered[place][bound])
            };
            // For quorums that are too complex to compute the share is NaN, which counts as never reached.
            1.0 - self.quorums.unavailability(late).unwrap_or(f64::NAN)
        })
    }
}

/// A distribution shifted by a constant.
pub(super) struct Later<D> {
    pub(super) of: D,
    pub(super) by_ms: f64,
}

impl<D: Done> Done for Later<D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        self.of.within(t_ms - self.by_ms)
    }
}

/// A weighted mixture.
pub(super) struct OneOf<D>(pub(super) Vec<(f64, D)>);

impl<D: Done> Done for OneOf<D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        let each = self.0.iter();
        mean(each.map(|(weight, one)| (*weight, one.within(t_ms))))
    }
}

/// Some weight is above zero.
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
    /// All mass up to its end.
    up_to: f64,
}

impl Sum {
    pub(super) fn new(first: &impl Done, second: &impl Done) -> Self {
        Self { first: cells(first), second: cells(second) }
    }
}

fn cells(of: &impl Done) -> Vec<Cell> {
    let even = (1..CELLS).map(|cell| f64::from(cell) / f64::from(CELLS));
    let tail = (1..=TAIL_CELLS).map(|cell| 1.0 - 0.9_f64.powi(cell as i32) / f64::from(CELLS));
    let (mut low_ms, mut before, mut cells) = (quantile(of, 0.0, EDGE)[0], 0.0, Vec::new());
    for up_to in even.chain(tail) {
        let [next_ms, high_ms] = quantile(of, up_to, EDGE);
        cells.push(Cell { low_ms, high_ms, mass: up_to - before, up_to });
        (low_ms, before) = (next_ms, up_to);
    }
    cells.push(Cell { low_ms, high_ms: f64::INFINITY, mass: 1.0 - before, up_to: 1.0 });
    cells
}

impl Done for Sum {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        // The later the first is done, the less of the second is done by then.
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
fn quantile(of: &impl Done, share: f64, precision: f64) -> [f64; 2] {
    let [early, late] = [1, 0].map(|bound| {
        let is_done = |t_ms: f64| of.within(t_ms)[bound] >= share - SHARE;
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
    pub(super) picture: Vec<(f64, f64)>,
    /// The error bound of a probability.
    pub(super) error: f64,
}

impl Times {
    /// `done` has the clients of each place; `error` is that of a single trip. The curve is computed if `is_pictured`.
    pub(super) fn of<D: Done>(done: &OneOf<D>, error: f64, is_pictured: bool) -> Self {
        let percentiles = percentiles(done);
        let Percentiles { p50, p99, p999, .. } = percentiles;
        let from = match done.0.len() {
            1 => vec![percentiles],
            2..=PLACES_MAX => done.0.iter().map(|(_, one)| self::percentiles(one)).collect(),
            _ => Vec::new(),
        };
        let intervals = percentiles.intervals.into_iter().flatten();
        let widths = intervals.zip([p50, p99, p999]);
        let widths = widths.filter(|(interval, _)| is_open(*interval));
        let widths = widths.map(|(_, t_ms)| {
            let [low, high] = done.within(t_ms);
            0.5 * (high - low)
        });
        let shares = (1..=PICTURE).map(|step| f64::from(step) / f64::from(PICTURE + 1));
        let picture = shares.chain([0.99, 0.999]).filter(|_| is_pictured);
        Self {
            percentiles,
            from,
            picture: picture
                .map(|share| (quantile(&Middle(done), share, EDGE)[1], share))
                .collect(),
            error: widths.fold(error, f64::max),
        }
    }
}

/// Percentiles that lie between the bounds, and within the support of the distribution.
fn percentiles(done: &impl Done) -> Percentiles {
    let shares = [0.5, 0.99, 0.999];
    let [p50, p99, p999] = shares.map(|share| quantile(&Middle(done), share, PERCENTILE)[1]);
    let intervals = shares.map(|share| quantile(done, share, PERCENTILE));
    Percentiles {
        p50,
        p99,
        p999,
        intervals: intervals.into_iter().any(is_open).then_some(intervals),
    }
}

/// At a point mass the CDF jumps, but the quantile is still known precisely.
fn is_open([low, high]: [f64; 2]) -> bool {
    high - low > KNOWN * high
}

/// The middle of both bounds: as likely too high as too low.
struct Middle<'a, D>(&'a D);

impl<D: Done> Done for Middle<'_, D> {
    fn within(&self, t_ms: f64) -> [f64; 2] {
        let [low, high] = self.0.within(t_ms);
        [0.5 * (low + high); 2]
    }
}
