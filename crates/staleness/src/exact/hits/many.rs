//! Nested quadrature for the stale-read probability `H(u)` when the read quorum size is at least 2.
//! The notation is defined in [`crate::exact`].
//!
//! - The outer integral is over the round-trip time l = R + S, and the inner one over the request
//!   delay r. For each l, the inner weights times `F_S(l - r)` form a row that is computed once.
//! - `H` is evaluated at twelve values of u at once. `G(l; u)` is the dot product of the row with
//!   `F̄_W(u + r)`.
//! - Before the last breakpoint of W, `F̄_W(u + r)` has a kink at an r that depends on u. Where
//!   that coincides with a breakpoint of S, `G(l; u)` has a kink in l. Pieces are split at the
//!   kinks of all twelve times, so that they share the same quadrature points.

use alloc::vec::Vec;

use super::super::delay::Delays;
use super::super::{Exact, Resolution, sum};
use super::trip_kinks;
use crate::StalenessError;
use crate::measure::{Kink, Measure, Panel};
use crate::quadrature::{Curve, ORDER, PerPoint, product};
use crate::real::whole_power;

/// Approximates `H` between `edges`.
pub(super) fn curve(
    delays: &Delays<'_>,
    exact: &Exact,
    edges: &[f64],
    resolution: Resolution,
) -> Result<Curve, StalenessError> {
    let start = edges.first().copied().unwrap_or(0.0);
    let last = delays.write.breakpoints().last();
    // For u at or past this time, `F̄_W(u + r)` has no kink.
    let settled = last.map_or(start, |last| last.at_ms.max(start));
    let mut cuts = Vec::new();
    let (low, high) = (delays.read.minimum_ms(), delays.read.tail_quantile(resolution.tail));
    for &at in delays.write.breakpoints() {
        Kink::ahead(at, settled).cut(low, high, &mut cuts);
    }
    let read = sum::of(&delays.read, &cuts, resolution)?;

    // The time of the R-th response, given the first R - 1, with N - R replicas left.
    let others = exact.quorums.replicas() - exact.quorums.read();
    let density = |l: &PerPoint| {
        let later = exact.reads.at_each(l);
        let later = later.map(|each| whole_power(each.clamp(0.0, 1.0), others - 1));
        product(&later, &exact.reads.slope_each(l)).map(|slope| -f64::from(others) * slope)
    };

    // Quadrature is accurate on pieces twice as long as those needed for interpolation.
    let edges_of_trip = every_other(exact.reads.edges(), |edge| {
        let breakpoints = trip_kinks(delays);
        breakpoints.iter().any(|breakpoint| (breakpoint.at_ms - edge).abs() <= 1e-12 * edge)
    });
    let trip = Measure::build(density, &edges_of_trip, Vec::new(), resolution.density)
        .ok_or(StalenessError::NotConverged { panels: 0 })?;

    let integrator = Integrator::new(delays, exact, read, trip);
    let curve = Curve::build_blocks(
        edges,
        1.0,
        |times| integrator.at(times),
        |curve, low, found| {
            // If the curve is continuous with the previous piece, no steep drop was missed.
            let last = curve.last().unwrap_or(f64::INFINITY);
            if (last - found).abs() <= 4.0 * resolution.tolerance {
                return 0.0;
            }
            (integrator.at(&[low; ORDER])[0] - found).abs()
        },
        |rest, _| rest / resolution.tolerance,
    )?;
    Ok(curve)
}

/// Thins out the edges. Keeps both ends, those that satisfy `must_stay`, and every second other
/// edge.
fn every_other(edges: &[f64], must_stay: impl Fn(f64) -> bool) -> Vec<f64> {
    let mut kept = Vec::new();
    let mut is_last_kept = false;
    for (index, &edge) in edges.iter().enumerate() {
        let is_end = index == 0 || index + 1 == edges.len();
        is_last_kept = !is_last_kept || is_end || must_stay(edge);
        if is_last_kept {
            kept.push(edge);
        }
    }
    kept
}

struct Integrator<'a, D, E> {
    delays: &'a Delays<'a>,
    read: Measure<D>,
    trip: Measure<E>,
    read_quorum: u32,
    /// For each round-trip time l, the weights of the request-delay pieces that start before l.
    rows: Vec<Vec<PerPoint>>,
}

/// A request-delay piece on which `F̄_W(u + r)` is smooth for all twelve times u.
struct Part {
    /// The piece's index within a row, unless it was subdivided.
    index: Option<usize>,
    panel: Panel,
    /// `F̄_W(u + r)` for each quadrature point r and each time u.
    write_survival: [PerPoint; ORDER],
}

impl<'a, D: Fn(&PerPoint) -> PerPoint, E: Fn(&PerPoint) -> PerPoint> Integrator<'a, D, E> {
    fn new(delays: &'a Delays<'a>, exact: &Exact, read: Measure<D>, trip: Measure<E>) -> Self {
        let mut integrator =
            Self { delays, read, trip, read_quorum: exact.quorums.read(), rows: Vec::new() };
        let points = integrator.trip.panels().iter().flat_map(|panel| panel.points);
        integrator.rows = points.map(|l| integrator.row(l)).collect();
        integrator
    }

    fn row(&self, l: f64) -> Vec<PerPoint> {
        let kinks = self.kinks(l);
        let before = self.read.panels().iter().take_while(|panel| panel.low < l);
        before.map(|panel| self.weights(l, panel, &kinks)).collect()
    }

    /// The kinks of `F_S(l - r)`.
    fn kinks(&self, l: f64) -> Vec<Kink> {
        let response = self.delays.response.breakpoints().iter();
        response.map(|&at| Kink::mirrored(at, l)).collect()
    }

    /// The weights of a piece's points, with `F_S(l - r)` as a factor.
    fn weights(&self, l: f64, panel: &Panel, kinks: &[Kink]) -> PerPoint {
        let responded = |x: &PerPoint| self.delays.response.cdf(&x.map(|x| l - x));
        self.read.moments(panel, kinks, responded)
    }

    /// Evaluates `H` at twelve ascending times.
    fn at(&self, times: &PerPoint) -> PerPoint {
        let parts = self.parts(times);
        let outer_kinks = self.outer_kinks(times);
        let mut sums = [0.0; ORDER];
        let mut add = |l: f64, weight: f64, row: Option<&Vec<PerPoint>>| {
            let stale = self.stale(l, row, &parts, times);
            for (sum, stale) in sums.iter_mut().zip(stale) {
                *sum += weight * whole_power(stale, self.read_quorum);
            }
        };

        let mut cuts = Vec::new();
        let rows = self.rows.chunks_exact(ORDER);
        for (panel, rows) in self.trip.panels().iter().zip(rows) {
            panel.cut(&outer_kinks, &mut cuts);
            if cuts.is_empty() {
                let points = panel.points.iter().zip(&panel.weights).zip(rows);
                points.for_each(|((&l, &weight), row)| add(l, weight, Some(row)));
            } else {
                let points = self.trip.points_between(panel, &mut cuts);
                points.into_iter().for_each(|(l, weight)| add(l, weight, None));
            }
        }
        sums
    }

    fn parts(&self, times: &PerPoint) -> Vec<Part> {
        let mut parts = Vec::new();
        let mut add = |index: Option<usize>, panel: Panel| {
            let write_survival = panel.points.map(|x| self.write_survival(times, x));
            parts.push(Part { index, panel, write_survival });
        };

        let mut cuts = Vec::new();
        for (index, &panel) in self.read.panels().iter().enumerate() {
            cuts.clear();
            for &breakpoint in self.delays.write.breakpoints() {
                // Later times have earlier kinks, so each only needs cuts up to the previous kink.
                let mut high = panel.high;
                for &u in times {
                    let kink = Kink::ahead(breakpoint, u);
                    kink.cut(panel.low, high, &mut cuts);
                    high = high.min(kink.at);
                    if high <= panel.low {
                        break;
                    }
                }
            }

            if cuts.is_empty() {
                add(Some(index), panel);
            } else {
                self.read.divide(&panel, &mut cuts, |part| add(None, part));
            }
        }
        parts
    }

    /// `F̄_W(u + x)` for each time u.
    fn write_survival(&self, times: &PerPoint, x: f64) -> PerPoint {
        self.delays.write.survival(&times.map(|u| u + x))
    }

    /// The kinks of `G` in l, for all times. They occur where breakpoints of W and S coincide.
    fn outer_kinks(&self, times: &PerPoint) -> Vec<Kink> {
        let mut outer_kinks = Vec::new();
        for write in self.delays.write.breakpoints() {
            for &u in times.iter().filter(|&&u| write.at_ms > u) {
                let response = self.delays.response.breakpoints().iter();
                outer_kinks.extend(response.map(|response| Kink {
                    at: write.at_ms + response.at_ms - u,
                    span: f64::INFINITY,
                }));
            }
        }
        outer_kinks
    }

    /// `G(l; u)` for each time u. `row` holds the precomputed weights for l, if any.
    fn stale(
        &self,
        l: f64,
        row: Option<&Vec<PerPoint>>,
        parts: &[Part],
        times: &PerPoint,
    ) -> PerPoint {
        let mut stale = [0.0; ORDER];
        let mut add = |weight: f64, write_survival: &PerPoint| {
            for (stale, write_survival) in stale.iter_mut().zip(write_survival) {
                *stale += weight * write_survival;
            }
        };

        let kinks = self.kinks(l);
        for part in parts.iter().take_while(|part| part.panel.low < l) {
            let known = row.and_then(|row| row.get(part.index?));
            let weights = known.copied();
            let weights = weights.unwrap_or_else(|| self.weights(l, &part.panel, &kinks));
            let each = weights.iter().zip(&part.write_survival);
            each.for_each(|(&weight, write_survival)| add(weight, write_survival));
        }

        for atom in self.read.atoms().iter().filter(|atom| atom.at_ms <= l) {
            let [responded, ..] = self.delays.response.cdf(&[l - atom.at_ms; ORDER]);
            add(atom.probability * responded, &self.write_survival(times, atom.at_ms));
        }
        stale
    }
}
