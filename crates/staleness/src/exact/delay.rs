//! Piecewise polynomial approximations of the delay distributions, for the numerical solver.
//!
//! The survival function and density of a mixture are expensive to evaluate. These approximations
//! are split at every breakpoint, and are a thousand times more accurate than the functions built
//! from them. Beyond the last piece, the distribution is evaluated directly.

use alloc::vec::Vec;

use super::Resolution;
use crate::distribution::{Atom, Breakpoint};
use crate::quadrature::{Curve, Each, TooFine, tidy};
use crate::{Distribution, Wars};

/// The probability left beyond the last piece.
const TAIL: f64 = 1e-14;

/// The four delays.
pub(super) struct Delays<'a> {
    pub(super) write: Delay<'a>,
    pub(super) ack: Delay<'a>,
    pub(super) read: Delay<'a>,
    pub(super) response: Delay<'a>,
}

impl<'a> Delays<'a> {
    pub(super) fn new(wars: &'a Wars, resolution: Resolution) -> Result<Self, TooFine> {
        let write = Delay::new(&wars.write, resolution)?;
        let ack = Delay::like(&wars.ack, &[&write], resolution)?;
        let read = Delay::like(&wars.read, &[&ack, &write], resolution)?;
        let response = Delay::like(&wars.response, &[&read, &ack, &write], resolution)?;
        Ok(Self { write, ack, read, response })
    }

    /// The greatest error of a probability from an integral of these.
    pub(super) fn error(&self) -> f64 {
        let each = [&self.write, &self.ack, &self.read, &self.response];
        each.map(|delay| delay.error).into_iter().fold(0.0, f64::max)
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
    fn new(distribution: &'a Distribution, resolution: Resolution) -> Result<Self, TooFine> {
        let breakpoints = distribution.breakpoints();
        // For a narrow distribution far from zero, rounding of its position limits the accuracy.
        let rounding = |at: &Breakpoint| 16.0 * f64::EPSILON * at.at_ms / at.scale_ms;
        let tolerance = (1e-3 * resolution.tolerance).max(1e-14);
        let tolerance = breakpoints.iter().map(rounding).fold(tolerance, f64::max);
        let minimum_ms = distribution.minimum_ms();
        let end = distribution.tail_quantile(TAIL);
        let mut edges = decades(distribution, TAIL, resolution.parts);
        edges.extend(breakpoints.iter().map(|at| at.at_ms));
        edges.extend([minimum_ms, end]);
        edges.retain(|&edge| edge >= minimum_ms && edge <= end);
        tidy(&mut edges);
        let survival = Curve::build(&edges, 1.0, tolerance, |x| distribution.survival(x))?;
        let density = Curve::build_mass(&edges, tolerance, |x| distribution.density(x))?;
        // A density has this error on each of its pieces.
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

    /// Reuses a known delay, if the distribution is the same.
    fn like(
        distribution: &'a Distribution,
        known: &[&Self],
        resolution: Resolution,
    ) -> Result<Self, TooFine> {
        let same = known.iter().find(|other| other.distribution == distribution);
        same.map_or_else(|| Self::new(distribution, resolution), |&other| Ok(other.clone()))
    }

    /// The survival function at ascending or descending points.
    pub(super) fn survival(&self, points: &Each) -> Each {
        let end = self.survival.end();
        if is_before(points, end) {
            return self.survival.at_each(points);
        }
        points.map(|x| if x < end { self.survival.at(x) } else { self.distribution.survival(x) })
    }

    /// The distribution function at such points.
    pub(super) fn cdf(&self, points: &Each) -> Each {
        self.survival(points).map(|survival| 1.0 - survival)
    }

    /// The density at such points.
    pub(super) fn density(&self, points: &Each) -> Each {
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

    /// The points in the middle of its narrow parts, and on both sides.
    pub(super) fn peaks(&self) -> Vec<f64> {
        let peaks = self.distribution.peaks();
        peaks.flat_map(|peak| [-3.0, 0.0, 3.0].map(|z| peak.place(z))).collect()
    }

    /// The points at which its tail loses two more decades each, and the subdivisions between them.
    pub(super) fn decades(&self, resolution: Resolution) -> Vec<f64> {
        decades(self.distribution, resolution.tail, resolution.parts)
    }
}

/// Whether all of these ascending or descending points are below an end.
fn is_before(points: &Each, end: f64) -> bool {
    let [first, .., last] = *points;
    first.max(last) < end
}

/// The points at which a distribution's tail loses two more decades each, and its peaks: a first
/// division at the right scale.
fn decades(distribution: &Distribution, least: f64, parts: u32) -> Vec<f64> {
    let mut found = Vec::new();
    let mut tail = 0.2;
    while tail > least {
        found.push(distribution.tail_quantile(tail));
        tail *= 0.01;
    }
    let peaks = distribution.peaks();
    found.extend(peaks.flat_map(|peak| [-5.0, -2.0, 0.0, 2.0, 5.0].map(|z| peak.place(z))));
    // Finer pieces for a second evaluation.
    found.sort_by(f64::total_cmp);
    let ends: Vec<f64> =
        core::iter::once(distribution.minimum_ms()).chain(found.iter().copied()).collect();
    for pair in ends.windows(2) {
        if let [low, high] = *pair {
            let step = (high - low) / f64::from(parts);
            found.extend((1..parts).map(|part| low + step * f64::from(part)));
        }
    }
    found
}
