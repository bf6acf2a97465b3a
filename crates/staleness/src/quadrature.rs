//! Adaptive piecewise Gauss-Legendre quadrature and interpolation, with twelve points per piece.
//!
//! The rule integrates polynomials up to degree 23 exactly, and the interpolating Legendre series
//! has degree 11. Pieces are split at every breakpoint, so the function is smooth within each.

use alloc::vec::Vec;

use crate::real::power;

/// The number of quadrature points per piece.
pub(super) const ORDER: usize = 12;

/// One value per quadrature point. Functions are evaluated at all points at once, which shares the
/// search for the piece and allows vectorization.
pub(super) type PerPoint = [f64; ORDER];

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

/// The Gauss-Legendre weights of [`POINTS`].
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

/// Returns the points and weights for a subinterval that covers `fraction` of a piece. If twelve
/// points suffice for the piece, fewer suffice here: the error of n points scales as
/// `fraction`^(2n).
pub(super) fn rule(fraction: f64) -> &'static [(f64, f64)] {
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
    match fraction {
        fraction if fraction <= 0.07 => &THREE,
        fraction if fraction <= 0.25 => &SIX,
        _ => &TWELVE,
    }
}

/// Maps values at the points to Legendre coefficients. Row k is (2k + 1) / 2 × weight × P_k.
pub(super) const TO_SERIES: [[f64; ORDER]; ORDER] = to_series();

/// The values of P_0 to P_11 at these points: row k is P_k.
pub(super) const fn legendre(xs: &PerPoint) -> [PerPoint; ORDER] {
    let mut rows = [[1.0; ORDER]; ORDER];
    rows[1] = *xs;
    let mut k = 1;
    while k + 1 < ORDER {
        let n = k as f64;
        let (a, b) = ((2.0 * n + 1.0) / (n + 1.0), n / (n + 1.0));
        let mut j = 0;
        while j < ORDER {
            rows[k + 1][j] = a * xs[j] * rows[k][j] - b * rows[k - 1][j];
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

/// Row k holds the monomial coefficients of P_k.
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

/// Estimates the truncation error of a series: its last two coefficients, times their ratio to the
/// previous two.
fn truncation_error(coefficients: &[f64; ORDER]) -> f64 {
    let pair = |k: usize| coefficients[k].abs() + coefficients[k - 1].abs();
    let (last, before) = (pair(ORDER - 1), pair(ORDER - 3));
    let ratio = if last < before { last / before } else { 1.0 };
    last * ratio.max(1e-3)
}

/// The points between `low` and `high`.
#[inline]
pub(super) fn points(low: f64, high: f64) -> PerPoint {
    let (center, half) = (0.5 * (low + high), 0.5 * (high - low));
    POINTS.map(|x| center + half * x)
}

/// The elementwise product.
#[inline]
pub(super) fn product(a: &PerPoint, b: &PerPoint) -> PerPoint {
    core::array::from_fn(|j| a[j] * b[j])
}

/// The sum of the products, in a fixed order.
#[inline]
pub(super) fn dot(a: &PerPoint, b: &PerPoint) -> f64 {
    let [a, b, c, d, e, f, g, h, i, j, k, l] = product(a, b);
    ((a + e + i) + (c + g + k)) + ((b + f + j) + (d + h + l))
}

/// The integral of a function over [low, high].
#[inline]
pub(super) fn integral(low: f64, high: f64, f: impl FnOnce(&PerPoint) -> PerPoint) -> f64 {
    0.5 * (high - low) * dot(&WEIGHTS, &f(&points(low, high)))
}

/// A piecewise polynomial of degree 11.
#[derive(Clone, Debug)]
pub(super) struct Curve {
    /// The boundaries of the pieces, in ascending order.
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
pub(super) struct TooManyPieces {
    pub(super) panels: usize,
}

/// The maximum number of pieces of a curve.
pub(super) const PANELS_MAX: usize = 400;

/// Adaptive step size control. Divides the range into pieces from left to right, and chooses the
/// length of each from the error of the previous attempt.
pub(super) struct Stepper<'a> {
    edges: core::slice::Windows<'a, f64>,
    low: f64,
    stop: f64,
    /// The length of the next piece, unless it must be shortened to end at `stop`.
    step: f64,
    /// The end of the current piece.
    high: f64,
    pub(super) tries: usize,
}

/// The maximum number of attempted pieces.
pub(super) const TRIES_MAX: usize = 2 * PANELS_MAX;

impl<'a> Stepper<'a> {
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
            // The previous step size does not apply across a breakpoint.
            self.step = self.stop - self.low;
        }

        let left = self.stop - self.low;
        self.high = if self.step >= left {
            self.stop
        } else if self.step * 2.0 > left {
            // Prefer two equal pieces to a long one and a short remainder.
            self.low + 0.5 * left
        } else {
            self.low + self.step
        };
        Some((self.low, self.high))
    }

    /// Accepts or rejects the current piece, and adapts the step size. `excess` is the ratio of the
    /// error to the tolerance, and scales as length^[`ORDER`]. A piece of minimal length is always
    /// accepted.
    pub(super) fn accept(&mut self, excess: f64) -> bool {
        let (width, middle) = (self.high - self.low, 0.5 * (self.high + self.low));
        let is_accepted = excess <= 1.0 || width <= 2e-13 * middle.abs();
        let excess = excess.clamp(1e-30, 1e30);

        if is_accepted {
            // Further from a breakpoint the function is smoother, so the step may grow.
            let factor = 0.9 * power(excess, -1.5 / ORDER as f64);
            self.low = self.high;
            self.step = width * factor.clamp(0.5, 4.0);
        } else {
            let factor = 0.85 * power(excess, -1.0 / ORDER as f64);
            self.step = width * factor.clamp(0.1, 0.7);
        }
        is_accepted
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
    ) -> Result<Self, TooManyPieces> {
        let values = |points: &PerPoint| points.map(&f);
        let start_error = |_: &Self, low, found: f64| (f(low) - found).abs();
        Self::build_blocks(edges, before, values, start_error, |residual, _| residual / tolerance)
    }

    /// Like [`Self::build`], for a density: the tolerance applies to the integral over each piece.
    pub(super) fn build_mass(
        edges: &[f64],
        tolerance: f64,
        f: impl Fn(f64) -> f64,
    ) -> Result<Self, TooManyPieces> {
        let values = |points: &PerPoint| points.map(&f);
        let start_error = |_: &Self, low, found: f64| (f(low) - found).abs();
        Self::build_blocks(edges, 0.0, values, start_error, |residual, half| {
            residual * half / tolerance
        })
    }

    /// Like [`Self::build`], for a function that evaluates all points of a piece at once.
    ///
    /// A steeply falling function may reach zero before the first quadrature point, so the start of
    /// each piece is checked too: `start_error(curve, start, value)` returns the error there.
    /// `excess(error, half_width)` returns the ratio of an error to the tolerance.
    pub(super) fn build_blocks(
        edges: &[f64],
        before: f64,
        mut f: impl FnMut(&PerPoint) -> PerPoint,
        start_error: impl Fn(&Self, f64, f64) -> f64,
        excess: impl Fn(f64, f64) -> f64,
    ) -> Result<Self, TooManyPieces> {
        let mut curve = Self { edges: Vec::new(), pieces: Vec::new(), before, error: 0.0 };
        curve.edges.extend(edges.first());

        let mut stepper = Stepper::new(edges);
        while let Some((low, high)) = stepper.piece() {
            let coefficients = series(&f(&points(low, high)));
            let piece = Piece::new(low, high, &coefficients);
            let residual =
                truncation_error(&coefficients).max(start_error(&curve, low, piece.at(low)));

            if stepper.accept(excess(residual, piece.half)) {
                curve.error = curve.error.max(residual);
                curve.edges.push(high);
                curve.pieces.push(piece);
            }
            if curve.pieces.len() > PANELS_MAX || stepper.tries > TRIES_MAX {
                return Err(TooManyPieces { panels: PANELS_MAX });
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
    pub(super) fn at_each(&self, points: &PerPoint) -> PerPoint {
        self.piecewise(points, self.before, Piece::at_each)
    }

    /// The slopes at ascending or descending points.
    pub(super) fn slope_each(&self, points: &PerPoint) -> PerPoint {
        self.piecewise(points, 0.0, Piece::slope_each)
    }

    /// Evaluates each point with the piece that contains it. Usually one piece contains them all.
    #[inline]
    fn piecewise(
        &self,
        points: &PerPoint,
        before: f64,
        evaluate: impl Fn(&Piece, &PerPoint) -> PerPoint,
    ) -> PerPoint {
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
            let found = evaluate(piece, points);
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

    fn piece_at(&self, x: f64) -> Option<&Piece> {
        let after = self.edges.partition_point(|&edge| edge <= x);
        self.pieces.get(after.checked_sub(1)?)
    }

    /// The value, 0 beyond the end.
    pub(super) fn at(&self, x: f64) -> f64 {
        match self.edges.first() {
            Some(&first) if x >= first => self.piece_at(x).map_or(0.0, |piece| piece.at(x)),
            _ => self.before,
        }
    }
}

impl Piece {
    fn new(low: f64, high: f64, coefficients: &PerPoint) -> Self {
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
        let pairs = self.powers.as_chunks().0.iter().rev();
        // Even and odd powers are summed in two independent chains.
        let (even, odd) =
            pairs.fold((0.0, 0.0), |(even, odd), [a, b]| (even * y2 + a, odd * y2 + b));
        even + y * odd
    }

    /// Like [`Self::at`], vectorized over as many points as fit in registers.
    fn at_each(&self, points: &PerPoint) -> PerPoint {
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

    fn slope_each(&self, points: &PerPoint) -> PerPoint {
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

/// Sorts the edges, and merges those within a relative distance of 10^-12.
pub(super) fn sort_and_dedup(edges: &mut Vec<f64>) {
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
            let expected = (0..=degree).fold(1.0, |p, _| p * 2.0) / n;
            assert!((found / expected - 1.0).abs() < 1e-14, "degree {degree}");
        }
    }

    #[test]
    fn curve_matches_function_and_derivative() {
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
    fn curve_rejects_noise() {
        let noise = |x: f64| (x.to_bits().wrapping_mul(6_364_136_223_846_793_005) >> 40) as f64;
        assert!(Curve::build(&[0.0, 1.0], 0.0, 1e-12, noise).is_err());
    }
}
