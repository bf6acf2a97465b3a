//! Piecewise polynomial approximations of the delay distributions, for the numerical solver.
//!
//! The survival function and density of a mixture are expensive to evaluate. These approximations
//! are split at every breakpoint, and are a thousand times more accurate than the functions built
//! from them. Beyond the last piece, the distribution is evaluated directly.

use alloc::vec::Vec;

use super::Resolution;
use crate::distribution::{Atom, Breakpoint};
use crate::quadrature::{Curve, PerPoint, TooManyPieces, sort_and_dedup};
use crate::{Distribution, Wars};

/// The probability left beyond the last piece.
const TAIL: f64 = 1e-14;

/// Approximations of the four WARS delays.
pub(super) struct Delays<'a> {
    pub(super) write: Delay<'a>,
    pub(super) ack: Delay<'a>,
    pub(super) read: Delay<'a>,
    pub(super) response: Delay<'a>,
}

impl<'a> Delays<'a> {
    pub(super) fn new(wars: &'a Wars, resolution: Resolution) -> Result<Self, TooManyPieces> {
        let write = Delay::new(&wars.write, resolution)?;
        let ack = Delay::reuse_or_new(&wars.ack, &[&write], resolution)?;
        let read = Delay::reuse_or_new(&wars.read, &[&ack, &write], resolution)?;
        let response = Delay::reuse_or_new(&wars.response, &[&read, &ack, &write], resolution)?;
        Ok(Self { write, ack, read, response })
    }

    /// The maximum error that these approximations add to a probability.
    pub(super) fn error(&self) -> f64 {
        let delays = [&self.write, &self.ack, &self.read, &self.response];
        delays.map(|delay| delay.error).into_iter().fold(0.0, f64::max)
    }
}

#[derive(Clone)]
pub(super) struct Delay<'a> {
    distribution: &'a Distribution,
    breakpoints: Vec<Breakpoint>,
    atoms: Vec<Atom>,
    minimum_ms: f64,
    survival: Curve,
    density: Curve,
    error: f64,
}

impl<'a> Delay<'a> {
    fn new(distribution: &'a Distribution, resolution: Resolution) -> Result<Self, TooManyPieces> {
        let breakpoints = distribution.breakpoints();
        // For a narrow distribution far from zero, rounding of its position limits the accuracy.
        let rounding = |at: &Breakpoint| 16.0 * f64::EPSILON * at.at_ms / at.scale_ms;
        let tolerance = (1e-3 * resolution.tolerance).max(1e-14);
        let tolerance = breakpoints.iter().map(rounding).fold(tolerance, f64::max);

        let minimum_ms = distribution.minimum_ms();
        let end = distribution.tail_quantile(TAIL);
        let mut edges = initial_grid(distribution, TAIL, resolution.parts);
        edges.extend(breakpoints.iter().map(|at| at.at_ms));
        edges.extend([minimum_ms, end]);
        edges.retain(|&edge| edge >= minimum_ms && edge <= end);
        sort_and_dedup(&mut edges);

        let survival = Curve::build(&edges, 1.0, tolerance, |x| distribution.survival(x))?;
        let density = Curve::build_mass(&edges, tolerance, |x| distribution.density(x))?;
        // The density's error accumulates over its pieces.
        let pieces = density.edges().len();
        Ok(Self {
            distribution,
            breakpoints,
            atoms: distribution.atoms(),
            minimum_ms,
            error: tolerance * (1 + pieces) as f64,
            survival,
            density,
        })
    }

    /// Reuses an approximation from `known` if it has the same distribution, and builds a new one
    /// otherwise.
    fn reuse_or_new(
        distribution: &'a Distribution,
        known: &[&Self],
        resolution: Resolution,
    ) -> Result<Self, TooManyPieces> {
        let same = known.iter().find(|other| other.distribution == distribution);
        same.map_or_else(|| Self::new(distribution, resolution), |&other| Ok(other.clone()))
    }

    /// The survival function at ascending or descending points.
    pub(super) fn survival(&self, points: &PerPoint) -> PerPoint {
        let end = self.survival.end();
        if is_before(points, end) {
            return self.survival.at_each(points);
        }
        points.map(|x| if x < end { self.survival.at(x) } else { self.distribution.survival(x) })
    }

    /// The CDF at ascending or descending points.
    pub(super) fn cdf(&self, points: &PerPoint) -> PerPoint {
        self.survival(points).map(|survival| 1.0 - survival)
    }

    /// The density at ascending or descending points.
    pub(super) fn density(&self, points: &PerPoint) -> PerPoint {
        let end = self.density.end();
        if is_before(points, end) {
            return self.density.at_each(points);
        }
        points.map(|x| if x < end { self.density.at(x) } else { self.distribution.density(x) })
    }

    pub(super) fn breakpoints(&self) -> &[Breakpoint] {
        &self.breakpoints
    }

    pub(super) fn atoms(&self) -> &[Atom] {
        &self.atoms
    }

    pub(super) const fn minimum_ms(&self) -> f64 {
        self.minimum_ms
    }

    pub(super) fn tail_quantile(&self, tail: f64) -> f64 {
        self.distribution.tail_quantile(tail)
    }

    /// The centre of each narrow peak, and a point on either side of it.
    pub(super) fn peaks(&self) -> Vec<f64> {
        let peaks = self.distribution.peaks();
        peaks.flat_map(|peak| [-3.0, 0.0, 3.0].map(|z| peak.offset_by(z))).collect()
    }

    /// The initial grid for this delay. See [`initial_grid`].
    pub(super) fn initial_grid(&self, resolution: Resolution) -> Vec<f64> {
        initial_grid(self.distribution, resolution.tail, resolution.parts)
    }
}

/// Whether all of these ascending or descending points are below `end`.
fn is_before(points: &PerPoint, end: f64) -> bool {
    let [first, .., last] = *points;
    first.max(last) < end
}

/// Returns an initial grid at the scale of the distribution: a point wherever the tail probability
/// has fallen by another factor of 100, and points around each peak.
fn initial_grid(distribution: &Distribution, least: f64, parts: u32) -> Vec<f64> {
    let mut grid = Vec::new();
    let mut tail = 0.2;
    while tail > least {
        grid.push(distribution.tail_quantile(tail));
        tail *= 0.01;
    }

    let peaks = distribution.peaks();
    grid.extend(peaks.flat_map(|peak| [-5.0, -2.0, 0.0, 2.0, 5.0].map(|z| peak.offset_by(z))));

    // Subdivide, so that results can be cross-checked at a finer resolution.
    grid.sort_by(f64::total_cmp);
    let ends: Vec<f64> =
        core::iter::once(distribution.minimum_ms()).chain(grid.iter().copied()).collect();
    for pair in ends.windows(2) {
        if let [low, high] = *pair {
            let step = (high - low) / f64::from(parts);
            grid.extend((1..parts).map(|part| low + step * f64::from(part)));
        }
    }
    grid
}
