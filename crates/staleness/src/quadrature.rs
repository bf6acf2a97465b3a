//! Adaptive piecewise Gauss-Legendre quadrature and interpolation, with twelve points per piece.
//!
//! The rule integrates polynomials up to degree 23 exactly, and the interpolating Legendre series
//! has degree 11. Pieces are split at every breakpoint, so the function is smooth within each.

use alloc::vec::Vec;

use crate::real::power;

/// Points on a piece.
pub(super) const ORDER: usize = 12;

/// One value per quadrature point. Functions are evaluated at all points at once, which shares the
/// search for the piece and allows vectorization.
pub(super) type Each = [f64; ORDER];

/// The points on [-1, 1], ascending.
const POINTS: [f64; ORDER] = [
    -0.981_560_634_246_719_2,
    -0.904_117_256_370_474_9,
    -0.769_902_674_194_304_7,
    -0.587_317_954_286_617_5,
    -0.367_831_498_998_180_2,
    -0.125_233_408_511_468_9,
    0.125_233_408_511_468_9,
    0.367_831_498_998_180_2,
    0.587_317_954_286_617_5,
    0.769_902_674_194_304_7,
    0.904_117_256_370_474_9,
    0.981_560_634_246_719_2,
];

/// Their weights.
pub(super) const WEIGHTS: [f64; ORDER] = [
    0.047_175_336_386_511_83,
    0.106_939_325_995_318_43,
    0.160_078_328_543_346_22,
    0.203_167_426_723_065_92,
    0.233_492_536_538_354_8,
    0.249_147_045_813_402_77,
    0.249_147_045_813_402_77,
    0.233_492_536_538_354_8,
    0.203_167_426_723_065_92,
    0.160_078_328_543_346_22,
    0.106_939_325_995_318_43,
    0.047_175_336_386_511_83,
];

/// Points and weights for a part of a piece, given its share of the piece. If twelve points are
/// enough for the whole, fewer are enough for a part: their error falls with the share to the power
/// of twice their number.
pub(super) fn rule(share: f64) -> &'static [(f64, f64)] {
    const THREE: [(f64, f64); 3] = [
        (-0.774_596_669_241_483_4, 5.0 / 9.0),
        (0.0, 8.0 / 9.0),
        (0.774_596_669_241_483_4, 5.0 / 9.0),
    ];
    const SIX: [(f64, f64); 6] = [
        (-0.932_469_514_203_152, 0.171_324_492_379_170_36),
        (-0.661_209_386_466_264_5, 0.360_761_573_048_138_6),
        (-0.238_619_186_083_196_9, 0.467_913_934_572_691_05),
        (0.238_619_186_083_196_9, 0.467_913_934_572_691_05),
        (0.661_209_386_466_264_5, 0.360_761_573_048_138_6),
        (0.932_469_514_203_152, 0.171_324_492_379_170_36),
    ];
    const TWELVE: [(f64, f64); ORDER] = {
        let mut rule = [(0.0, 0.0); ORDER];
        let mut j = 0;
        while j < ORDER {
            rule[j] = (POINTS[j], WEIGHTS[j]);
            j += 1;
        }
        rule
    };
    match share {
        share if share <= 0.07 => &THREE,
        share if share <= 0.25 => &SIX,
        _ => &TWELVE,
    }
}

/// From values at the points to Legendre coefficients: row k is (2k + 1) / 2 times weight times P_k.
pub(super) const TO_SERIES: [[f64; ORDER]; ORDER] = to_series();

/// The values of P_0 to P_11 at these points: row k is P_k.
pub(super) const fn legendre(places: &Each) -> [Each; ORDER] {
    let mut rows = [[1.0; ORDER]; ORDER];
    rows[1] = *places;
    let mut k = 1;
    while k + 1 < ORDER {
        let n = k as f64;
        let (a, b) = ((2.0 * n + 1.0) / (n + 1.0), n / (n + 1.0));
        let mut j = 0;
        while j < ORDER {
            rows[k + 1][j] = a * places[j] * rows[k][j] - b * rows[k - 1][j];
            j += 1;
        }
        k += 1;
    }
    rows
}

const fn to_series() -> [[f64; ORDER]; ORDER] {
    let mut rows = legendre(&POINTS);
    let mut k = 0;
    while k < ORDER {
        let mut j = 0;
        while j < ORDER {
            rows[k][j] *= (k as f64 + 0.5) * WEIGHTS[j];
            j += 1;
        }
        k += 1;
    }
    rows
}

/// P_k in powers of x: row k.
const POWERS: [[f64; ORDER]; ORDER] = powers();

const fn powers() -> [[f64; ORDER]; ORDER] {
    let mut rows = [[0.0; ORDER]; ORDER];
    rows[0][0] = 1.0;
    rows[1][1] = 1.0;
    let mut k = 1;
    while k + 1 < ORDER {
        let n = k as f64;
        let mut i = 0;
        while i < ORDER {
            let shifted = if i > 0 { rows[k][i - 1] } else { 0.0 };
            rows[k + 1][i] = ((2.0 * n + 1.0) * shifted - n * rows[k - 1][i]) / (n + 1.0);
            i += 1;
        }
        k += 1;
    }
    rows
}

/// The Legendre coefficients of the function with these values at the points.
pub(super) fn series(values: &[f64; ORDER]) -> [f64; ORDER] {
    core::array::from_fn(|k| TO_SERIES[k].iter().zip(values).map(|(a, b)| a * b).sum())
}

/// An estimate of the coefficients beyond the last: the last two, times the ratio in which they fell
/// from the two before.
fn left_out(coefficients: &[f64; ORDER]) -> f64 {
    let pair = |k: usize| coefficients[k].abs() + coefficients[k - 1].abs();
    let (last, before) = (pair(ORDER - 1), pair(ORDER - 3));
    let ratio = if last < before { last / before } else { 1.0 };
    last * ratio.max(1e-3)
}

/// The points between `low` and `high`.
#[inline]
pub(super) fn points(low: f64, high: f64) -> Each {
    let (center, half) = (0.5 * (low + high), 0.5 * (high - low));
    POINTS.map(|x| center + half * x)
}

/// Point by point.
#[inline]
pub(super) fn product(a: &Each, b: &Each) -> Each {
    core::array::from_fn(|j| a[j] * b[j])
}

/// The sum of the products, in a fixed order.
#[inline]
pub(super) fn dot(a: &Each, b: &Each) -> f64 {
    let [a, b, c, d, e, f, g, h, i, j, k, l] = product(a, b);
    ((a + e + i) + (c + g + k)) + ((b + f + j) + (d + h + l))
}

/// The integral of a function over [low, high].
#[inline]
pub(super) fn integral(low: f64, high: f64, f: impl FnOnce(&Each) -> Each) -> f64 {
    0.5 * (high - low) * dot(&WEIGHTS, &f(&points(low, high)))
}

/// A function on pieces, each a polynomial of degree 11.
#[derive(Clone, Debug)]
pub(super) struct Curve {
    /// Ascending; one more than there are pieces.
    edges: Vec<f64>,
    pieces: Vec<Piece>,
    /// The value left of the first edge.
    before: f64,
    /// The estimated greatest error of a series.
    error: f64,
}

/// Polynomial coefficients in the local coordinate of the piece, which runs from -1 to 1.
#[derive(Clone, Debug)]
struct Piece {
    center: f64,
    half: f64,
    powers: [f64; ORDER],
}

/// The error returned when a curve needs too many pieces.
#[derive(Clone, Copy, Debug)]
pub(super) struct TooFine {
    pub(super) panels: usize,
}

/// The most pieces of a curve.
pub(super) const PANELS_MAX: usize = 400;

/// Divides the range between the edges into pieces, from left to right, each as long as possible.
/// The error of a series determines the length of the next piece, as in an integration with
/// adaptive steps.
pub(super) struct March<'a> {
    edges: core::slice::Windows<'a, f64>,
    low: f64,
    stop: f64,
    /// The length of the next piece, if the stop is not near.
    step: f64,
    /// The end of the current piece.
    high: f64,
    pub(super) tries: usize,
}

/// The most pieces that are tried.
pub(super) const TRIES_MAX: usize = 2 * PANELS_MAX;

impl<'a> March<'a> {
    pub(super) fn new(edges: &'a [f64]) -> Self {
        let first = edges.first().copied().unwrap_or(0.0);
        Self { edges: edges.windows(2), low: first, stop: first, step: 0.0, high: first, tries: 0 }
    }

    /// The next piece to try.
    pub(super) fn piece(&mut self) -> Option<(f64, f64)> {
        self.tries += 1;
        while self.low >= self.stop {
            let pair = self.edges.next()?;
            (self.low, self.stop) = (*pair.first()?, *pair.last()?);
            // On the other side of a breakpoint the last step has no meaning.
            self.step = self.stop - self.low;
        }
        let left = self.stop - self.low;
        self.high = if self.step >= left {
            self.stop
        } else if self.step * 2.0 > left {
            // Two equal pieces instead of a long one and a rest.
            self.low + 0.5 * left
        } else {
            self.low + self.step
        };
        Some((self.low, self.high))
    }

    /// Whether the piece is accepted. `excess` is its error relative to the tolerance; the error
    /// falls with the length to the power of the number of points. A piece that cannot be shorter
    /// is accepted in any case.
    pub(super) fn accept(&mut self, excess: f64) -> bool {
        let (width, middle) = (self.high - self.low, 0.5 * (self.high + self.low));
        let is_fine = excess <= 1.0 || width <= 2e-13 * middle.abs();
        let excess = excess.clamp(1e-30, 1e30);
        if is_fine {
            // Further from a breakpoint the function is smoother, so the step may grow.
            let factor = 0.9 * power(excess, -1.5 / ORDER as f64);
            self.low = self.high;
            self.step = width * factor.clamp(0.5, 4.0);
        } else {
            let factor = 0.85 * power(excess, -1.0 / ORDER as f64);
            self.step = width * factor.clamp(0.1, 0.7);
        }
        is_fine
    }
}

impl Curve {
    /// Interpolates `f`, on pieces so short that the error of the series is below `tolerance`.
    /// `edges` ascend and hold every breakpoint. To the right of the last, the curve is zero.
    pub(super) fn build(
        edges: &[f64],
        before: f64,
        tolerance: f64,
        f: impl Fn(f64) -> f64,
    ) -> Result<Self, TooFine> {
        let values = |points: &Each| points.map(&f);
        let missed = |_: &Self, low, found: f64| (f(low) - found).abs();
        Self::build_blocks(edges, before, values, missed, |rest, _| rest / tolerance)
    }

    /// The same for a density, for which the integral over each piece must be right.
    pub(super) fn build_mass(
        edges: &[f64],
        tolerance: f64,
        f: impl Fn(f64) -> f64,
    ) -> Result<Self, TooFine> {
        let values = |points: &Each| points.map(&f);
        let missed = |_: &Self, low, found: f64| (f(low) - found).abs();
        Self::build_blocks(edges, 0.0, values, missed, |rest, half| rest * half / tolerance)
    }

    /// The same for a function that gets all points of a piece at once.
    ///
    /// A steeply falling function may reach zero before the first point, and then only the start of
    /// a piece shows it: `missed` returns the error of the value found there, after the pieces so
    /// far. `excess` returns the ratio of an error to the tolerance, on a piece of a half width.
    pub(super) fn build_blocks(
        edges: &[f64],
        before: f64,
        mut f: impl FnMut(&Each) -> Each,
        missed: impl Fn(&Self, f64, f64) -> f64,
        excess: impl Fn(f64, f64) -> f64,
    ) -> Result<Self, TooFine> {
        let mut curve = Self { edges: Vec::new(), pieces: Vec::new(), before, error: 0.0 };
        curve.edges.extend(edges.first());
        let mut march = March::new(edges);
        while let Some((low, high)) = march.piece() {
            let coefficients = series(&f(&points(low, high)));
            let piece = Piece::new(low, high, &coefficients);
            let rest = left_out(&coefficients).max(missed(&curve, low, piece.at(low)));
            if march.accept(excess(rest, piece.half)) {
                curve.error = curve.error.max(rest);
                curve.edges.push(high);
                curve.pieces.push(piece);
            }
            if curve.pieces.len() > PANELS_MAX || march.tries > TRIES_MAX {
                return Err(TooFine { panels: PANELS_MAX });
            }
        }
        Ok(curve)
    }

    /// The value at the end, from the left; `None` if there is no piece.
    pub(super) fn last(&self) -> Option<f64> {
        self.pieces.last().map(|piece| piece.at(self.end()))
    }

    pub(super) fn edges(&self) -> &[f64] {
        &self.edges
    }

    pub(super) fn error(&self) -> f64 {
        self.error
    }

    pub(super) fn end(&self) -> f64 {
        self.edges.last().copied().unwrap_or(0.0)
    }

    /// The values at ascending or descending points.
    pub(super) fn at_each(&self, points: &Each) -> Each {
        self.piecewise(points, self.before, Piece::at_each)
    }

    /// The slopes there.
    pub(super) fn slope_each(&self, points: &Each) -> Each {
        self.piecewise(points, 0.0, Piece::slope_each)
    }

    /// The values of each piece at the points in it. Mostly one piece has all points.
    #[inline]
    fn piecewise(&self, points: &Each, before: f64, of: impl Fn(&Piece, &Each) -> Each) -> Each {
        let [first, .., last] = *points;
        let (low, high) = (first.min(last), first.max(last));
        let after = self.edges.partition_point(|&edge| edge <= low);
        let mut values = [if after == 0 { before } else { 0.0 }; ORDER];
        let pieces = self.pieces.iter().zip(self.edges.windows(2));
        for (piece, edges) in pieces.skip(after.saturating_sub(1)) {
            let [start, end] = *edges else { break };
            if start > high {
                break;
            }
            let found = of(piece, points);
            if start <= low && high < end {
                return found;
            }
            for ((value, found), &x) in values.iter_mut().zip(found).zip(points) {
                *value = if x >= start { found } else { *value };
            }
        }
        let end = self.end();
        for (value, &x) in values.iter_mut().zip(points) {
            *value = if x < end { *value } else { 0.0 };
        }
        values
    }

    fn place(&self, x: f64) -> Option<&Piece> {
        let after = self.edges.partition_point(|&edge| edge <= x);
        self.pieces.get(after.checked_sub(1)?)
    }

    /// The value, 0 beyond the end.
    pub(super) fn at(&self, x: f64) -> f64 {
        match self.edges.first() {
            Some(&first) if x >= first => self.place(x).map_or(0.0, |piece| piece.at(x)),
            _ => self.before,
        }
    }
}

impl Piece {
    fn new(low: f64, high: f64, coefficients: &Each) -> Self {
        let power = |i: usize| {
            let each = coefficients.iter().zip(&POWERS);
            each.map(|(c, row)| c * row[i]).sum()
        };
        Self {
            center: 0.5 * (low + high),
            half: 0.5 * (high - low),
            powers: core::array::from_fn(power),
        }
    }

    fn at(&self, x: f64) -> f64 {
        let y = (x - self.center) / self.half;
        let y2 = y * y;
        let pairs = self.powers.chunks_exact(2).rev();
        // Even and odd powers are summed in two independent chains.
        let (even, odd) = pairs.fold((0.0, 0.0), |(even, odd), pair| match pair {
            [a, b] => (even * y2 + a, odd * y2 + b),
            _ => (even, odd),
        });
        even + y * odd
    }

    /// The same sums, in parallel for as many points as fit into registers.
    fn at_each(&self, points: &Each) -> Each {
        const LANES: usize = ORDER / 2;
        let mut values = [0.0; ORDER];
        let blocks = values.as_chunks_mut::<LANES>().0.iter_mut();
        for (values, points) in blocks.zip(points.as_chunks::<LANES>().0) {
            let y = points.map(|x| (x - self.center) / self.half);
            let y2 = y.map(|y| y * y);
            let (mut even, mut odd) = ([0.0; LANES], [0.0; LANES]);
            for [a, b] in self.powers.as_chunks().0.iter().rev() {
                for lane in 0..LANES {
                    even[lane] = even[lane] * y2[lane] + a;
                    odd[lane] = odd[lane] * y2[lane] + b;
                }
            }
            *values = core::array::from_fn(|lane| even[lane] + y[lane] * odd[lane]);
        }
        values
    }

    fn slope_each(&self, points: &Each) -> Each {
        let y = points.map(|x| (x - self.center) / self.half);
        let mut slopes = [0.0; ORDER];
        for (k, power) in self.powers.iter().enumerate().skip(1).rev() {
            let power = k as f64 * power;
            for (slope, y) in slopes.iter_mut().zip(&y) {
                *slope = *slope * y + power;
            }
        }
        slopes.map(|slope| slope / self.half)
    }
}

/// Sorts, and drops near duplicates: a distance below 10^-12 of the size.
pub(super) fn tidy(edges: &mut Vec<f64>) {
    edges.sort_by(f64::total_cmp);
    edges.dedup_by(|later, first| *later - *first <= 1e-12 * later.abs());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn twelve_points_integrate_degree_23_exactly() {
        for degree in 0..24 {
            let power = |x: f64| (0..degree).fold(1.0, |p, _| p * x);
            let found = integral(0.0, 2.0, |points| points.map(power));
            let n = f64::from(degree + 1);
            let wanted = (0..=degree).fold(1.0, |p, _| p * 2.0) / n;
            assert!((found / wanted - 1.0).abs() < 1e-14, "degree {degree}");
        }
    }

    #[test]
    fn a_curve_follows_its_function_and_its_slope() {
        let curve = Curve::build(&[1.0, 3.0, 40.0], 7.0, 1e-12, |x| 1.0 / x).unwrap();
        assert!(curve.error() <= 1e-12);
        for k in 0..1_000 {
            let x = 1.0 + 0.038_9 * f64::from(k);
            assert!((curve.at(x) - 1.0 / x).abs() < 1e-12, "{x}");
            let slope = curve.slope_each(&[x; ORDER])[0];
            assert!((slope + 1.0 / (x * x)).abs() < 1e-9, "{x}");
        }
        assert_eq!((curve.at(0.5), curve.at(41.0), curve.end()), (7.0, 0.0, 40.0));
    }

    #[test]
    fn a_function_without_end_to_its_detail_is_refused() {
        let noise = |x: f64| (x.to_bits().wrapping_mul(6_364_136_223_846_793_005) >> 40) as f64;
        assert!(Curve::build(&[0.0, 1.0], 0.0, 1e-12, noise).is_err());
    }
}
