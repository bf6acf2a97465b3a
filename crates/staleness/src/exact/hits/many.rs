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

/// The relative distance within which an edge counts as lying on a kink.
const KINK_TOLERANCE: f64 = 1e-12;

/// How many tolerances apart two adjacent pieces of `H` may end, and still count as continuous.
const JUMP_TOLERANCES: f64 = 4.0;

/// Approximates `H` between `edges`.
pub(super) fn curve(
    delays: &Delays<'_>,
    exact: &Exact,
    edges: &[f64],
    resolution: Resolution,
) -> Result<Curve, StalenessError> {
    let start_ms = edges.first().copied().unwrap_or(0.0);
    let cuts = request_cuts(delays, start_ms, resolution);
    let read = sum::of(&delays.read, &cuts, resolution)?;

    // Quadrature is accurate on pieces twice as long as those needed for interpolation.
    let kinks = trip_kinks(delays);
    let trip_edges = every_other(exact.reads.edges(), |edge| {
        kinks.iter().any(|kink| (kink.at_ms - edge).abs() <= KINK_TOLERANCE * edge)
    });
    let density = |trips_ms: &PerPoint| trip_density(exact, trips_ms);
    let trip = Measure::build(density, &trip_edges, Vec::new(), resolution.density)
        .ok_or(StalenessError::NotConverged { panels: 0 })?;

    let integrator = Integrator::new(delays, exact, read, trip);
    let curve = Curve::build_blocks(
        edges,
        1.0,
        |times| integrator.at(times),
        |curve, low_ms, interpolated| {
            // If the curve is continuous with the previous piece, no steep drop was missed.
            let previous = curve.last().unwrap_or(f64::INFINITY);
            if (previous - interpolated).abs() <= JUMP_TOLERANCES * resolution.tolerance {
                return 0.0;
            }
            let [integrated, ..] = integrator.at(&[low_ms; ORDER]);
            (integrated - interpolated).abs()
        },
        |error, _| error / resolution.tolerance,
    )?;
    Ok(curve)
}

/// The cuts of the request delay that serve every time u after the last breakpoint of W, where
/// `F̄_W(u + r)` has no kink. [`Integrator::parts`] adds those of earlier times.
fn request_cuts(delays: &Delays<'_>, start_ms: f64, resolution: Resolution) -> Vec<f64> {
    let breakpoints = delays.write.breakpoints();
    let smooth_from_ms = breakpoints.last().map_or(start_ms, |last| last.at_ms.max(start_ms));
    let low_ms = delays.read.minimum_ms();
    let high_ms = delays.read.tail_quantile(resolution.tail);

    let mut cuts = Vec::new();
    for &breakpoint in breakpoints {
        Kink::ahead(breakpoint, smooth_from_ms).cut(low_ms, high_ms, &mut cuts);
    }
    cuts
}

/// The density of the earliest response among the N - R replicas outside the read quorum. It is
/// the negated derivative of the probability that all of them respond later.
fn trip_density(exact: &Exact, trips_ms: &PerPoint) -> PerPoint {
    let others = exact.quorums.replicas() - exact.quorums.read();
    let one_is_later = exact.reads.at_each(trips_ms);
    let rest_are_later = one_is_later.map(|each| whole_power(each.clamp(0.0, 1.0), others - 1));
    let slopes = product(&rest_are_later, &exact.reads.slope_each(trips_ms));
    slopes.map(|slope| -f64::from(others) * slope)
}

/// Adds `weight * values` to `sums`, element by element.
fn add_scaled(sums: &mut PerPoint, weight: f64, values: &PerPoint) {
    for (sum, value) in sums.iter_mut().zip(values) {
        *sum += weight * value;
    }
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

/// Evaluates `H`. `D` and `E` are the density functions of the two integrals.
struct Integrator<'a, D, E> {
    delays: &'a Delays<'a>,
    /// The inner integral, over the request delay r.
    read: Measure<D>,
    /// The outer integral, over the round-trip time l.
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
        integrator.rows = points.map(|trip_ms| integrator.row(trip_ms)).collect();
        integrator
    }

    /// The weights of the request-delay pieces that start before this round-trip time.
    fn row(&self, trip_ms: f64) -> Vec<PerPoint> {
        let kinks = self.kinks(trip_ms);
        let before = self.read.panels().iter().take_while(|panel| panel.low < trip_ms);
        before.map(|panel| self.weights(trip_ms, panel, &kinks)).collect()
    }

    /// The kinks of `F_S(l - r)`.
    fn kinks(&self, trip_ms: f64) -> Vec<Kink> {
        let response = self.delays.response.breakpoints().iter();
        response.map(|&at| Kink::mirrored(at, trip_ms)).collect()
    }

    /// The weights of a piece's points, with `F_S(l - r)` as a factor.
    fn weights(&self, trip_ms: f64, panel: &Panel, kinks: &[Kink]) -> PerPoint {
        let responded = |points: &PerPoint| {
            self.delays.response.cdf(&points.map(|request_ms| trip_ms - request_ms))
        };
        self.read.moments(panel, kinks, responded)
    }

    /// Evaluates `H` at twelve ascending times.
    fn at(&self, times: &PerPoint) -> PerPoint {
        let parts = self.parts(times);
        let outer_kinks = self.outer_kinks(times);
        let mut sums = [0.0; ORDER];
        let mut add = |trip_ms: f64, weight: f64, row: Option<&Vec<PerPoint>>| {
            let stale = self.stale(trip_ms, row, &parts, times);
            // The read is stale if every response of its quorum is.
            add_scaled(&mut sums, weight, &stale.map(|one| whole_power(one, self.read_quorum)));
        };

        let mut cuts = Vec::new();
        let (rows, _) = self.rows.as_chunks::<ORDER>();
        for (panel, rows) in self.trip.panels().iter().zip(rows) {
            panel.cut(&outer_kinks, &mut cuts);
            if cuts.is_empty() {
                let points = panel.points.iter().zip(&panel.weights).zip(rows);
                points.for_each(|((&trip_ms, &weight), row)| add(trip_ms, weight, Some(row)));
            } else {
                // A subdivided piece has new points, for which no row was computed.
                let points = self.trip.points_between(panel, &mut cuts);
                points.into_iter().for_each(|(trip_ms, weight)| add(trip_ms, weight, None));
            }
        }
        sums
    }

    /// Splits the request-delay pieces at the kinks of all twelve times.
    fn parts(&self, times: &PerPoint) -> Vec<Part> {
        let mut parts = Vec::new();
        let mut add = |index: Option<usize>, panel: Panel| {
            let write_survival =
                panel.points.map(|request_ms| self.write_survival(times, request_ms));
            parts.push(Part { index, panel, write_survival });
        };

        let mut cuts = Vec::new();
        for (index, &panel) in self.read.panels().iter().enumerate() {
            cuts.clear();
            for &breakpoint in self.delays.write.breakpoints() {
                // Later times have earlier kinks, so each only needs cuts up to the previous kink.
                let mut high = panel.high;
                for &time_ms in times {
                    let kink = Kink::ahead(breakpoint, time_ms);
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

    /// `F̄_W(u + r)` for each time u.
    fn write_survival(&self, times: &PerPoint, request_ms: f64) -> PerPoint {
        self.delays.write.survival(&times.map(|time_ms| time_ms + request_ms))
    }

    /// The kinks of `G` in l, for all times. They occur where breakpoints of W and S coincide.
    fn outer_kinks(&self, times: &PerPoint) -> Vec<Kink> {
        let mut outer_kinks = Vec::new();
        for write in self.delays.write.breakpoints() {
            for &time_ms in times.iter().filter(|&&time_ms| write.at_ms > time_ms) {
                let response = self.delays.response.breakpoints().iter();
                outer_kinks.extend(response.map(|response| Kink {
                    at: write.at_ms + response.at_ms - time_ms,
                    span: f64::INFINITY,
                }));
            }
        }
        outer_kinks
    }

    /// `G(l; u)` for each time u. `row` holds the precomputed weights for l, if any.
    fn stale(
        &self,
        trip_ms: f64,
        row: Option<&Vec<PerPoint>>,
        parts: &[Part],
        times: &PerPoint,
    ) -> PerPoint {
        let mut stale = [0.0; ORDER];
        let kinks = self.kinks(trip_ms);
        for part in parts.iter().take_while(|part| part.panel.low < trip_ms) {
            let weights = match (row, part.index) {
                (Some(row), Some(index)) => row[index],
                _ => self.weights(trip_ms, &part.panel, &kinks),
            };
            for (&weight, write_survival) in weights.iter().zip(&part.write_survival) {
                add_scaled(&mut stale, weight, write_survival);
            }
        }

        // Point masses of the request delay are not part of any piece.
        for atom in self.read.atoms().iter().filter(|atom| atom.at_ms <= trip_ms) {
            let [responded, ..] = self.delays.response.cdf(&[trip_ms - atom.at_ms; ORDER]);
            let write_survival = self.write_survival(times, atom.at_ms);
            add_scaled(&mut stale, atom.probability * responded, &write_survival);
        }
        stale
    }
}
