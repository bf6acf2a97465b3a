//! Nested quadrature for the stale-read probability `H(u)` when R ≥ 2.
//!
//! - The outer integral is over the round-trip time l = R + S, and the inner one over the request
//!   delay r. For each l, the inner weights times `F_S(l - r)` form a row that is computed once.
//! - `H` is evaluated at twelve times u at once. `G(l; u)` is the dot product of the row with
//!   `F̄_W(u + r)`.
//! - Before the last breakpoint of W, `F̄_W(u + r)` has a kink at an r that depends on u. Where
//!   that coincides with a breakpoint of S, `G(l; u)` has a kink in l. Pieces are split at the
//!   kinks of all twelve times, so that they share the same quadrature points.

use alloc::vec::Vec;

use super::super::delay::Delays;
use super::super::{Exact, Resolution, sum};
use super::trip_bends;
use crate::StalenessError;
use crate::measure::{Kink, Measure, Panel};
use crate::quadrature::{Curve, Each, ORDER, product};
use crate::real::whole_power;

/// The curve, between these edges.
pub(super) fn curve(
    delays: &Delays<'_>,
    exact: &Exact,
    edges: &[f64],
    resolution: Resolution,
) -> Result<Curve, StalenessError> {
    let start = edges.first().copied().unwrap_or(0.0);
    let last = delays.write.breakpoints().last();
    // From here on no breakpoint of W lies after a read.
    let settled = last.map_or(start, |last| last.at_ms.max(start));
    let mut cuts = Vec::new();
    let (low, high) = (delays.read.minimum_ms(), delays.read.tail_quantile(resolution.tail));
    for &at in delays.write.breakpoints() {
        Kink::ahead(at, settled).cut(low, high, &mut cuts);
    }
    let read = sum::of(&delays.read, &cuts, resolution)?;
    // The time of the R-th response, given the first R - 1, with N - R replicas left.
    let others = exact.quorums.replicas() - exact.quorums.read();
    let density = |l: &Each| {
        let later = exact.reads.at_each(l);
        let later = later.map(|each| whole_power(each.clamp(0.0, 1.0), others - 1));
        product(&later, &exact.reads.slope_each(l)).map(|slope| -f64::from(others) * slope)
    };
    // The points can integrate on pieces twice as long as those for interpolation.
    let edges_of_trip = every_other(exact.reads.edges(), |edge| {
        let bends = trip_bends(delays);
        bends.iter().any(|bend| (bend.at_ms - edge).abs() <= 1e-12 * edge)
    });
    let trip = Measure::build(density, &edges_of_trip, Vec::new(), resolution.density)
        .ok_or(StalenessError::NotConverged { panels: 0 })?;
    let many = Many::new(delays, exact, read, trip);
    let curve = Curve::build_blocks(
        edges,
        1.0,
        |moments| many.at(moments),
        |curve, low, found| {
            // If the last piece ends there too, nothing was missed.
            let last = curve.last().unwrap_or(f64::INFINITY);
            if (last - found).abs() <= 4.0 * resolution.tolerance {
                return 0.0;
            }
            (many.at(&[low; ORDER])[0] - found).abs()
        },
        |rest, _| rest / resolution.tolerance,
    )?;
    Ok(curve)
}

/// The first and the last edge, those that must stay, and every second one of the rest.
fn every_other(edges: &[f64], must_stay: impl Fn(f64) -> bool) -> Vec<f64> {
    let mut kept = Vec::new();
    let mut is_last_kept = false;
    for (place, &edge) in edges.iter().enumerate() {
        let is_end = place == 0 || place + 1 == edges.len();
        is_last_kept = !is_last_kept || is_end || must_stay(edge);
        if is_last_kept {
            kept.push(edge);
        }
    }
    kept
}

struct Many<'a, D, E> {
    delays: &'a Delays<'a>,
    read: Measure<D>,
    trip: Measure<E>,
    /// R.
    wanted: u32,
    /// For each point l of the trip, the weights of the pieces of R before it.
    rows: Vec<Vec<Each>>,
}

/// A piece of R on which `F̄_W(u + r)` bends at none of the moments u.
struct Part {
    /// Its index in the rows, if it is a whole piece.
    place: Option<usize>,
    panel: Panel,
    /// `F̄_W` at each of its points, for each moment.
    late: [Each; ORDER],
}

impl<'a, D: Fn(&Each) -> Each, E: Fn(&Each) -> Each> Many<'a, D, E> {
    fn new(delays: &'a Delays<'a>, exact: &Exact, read: Measure<D>, trip: Measure<E>) -> Self {
        let mut many = Self { delays, read, trip, wanted: exact.quorums.read(), rows: Vec::new() };
        let points = many.trip.panels().iter().flat_map(|panel| panel.points);
        many.rows = points.map(|l| many.row(l)).collect();
        many
    }

    fn row(&self, l: f64) -> Vec<Each> {
        let kinks = self.kinks(l);
        let before = self.read.panels().iter().take_while(|panel| panel.low < l);
        before.map(|panel| self.weights(l, panel, &kinks)).collect()
    }

    /// The points at which `F_S(l - r)` bends.
    fn kinks(&self, l: f64) -> Vec<Kink> {
        let response = self.delays.response.breakpoints().iter();
        response.map(|&at| Kink::mirrored(at, l)).collect()
    }

    /// The weights of a piece's points, with `F_S(l - r)` as a factor.
    fn weights(&self, l: f64, panel: &Panel, kinks: &[Kink]) -> Each {
        let answered = |x: &Each| self.delays.response.cdf(&x.map(|x| l - x));
        self.read.moments(panel, kinks, answered)
    }

    /// `H` at twelve moments, which ascend.
    fn at(&self, moments: &Each) -> Each {
        let parts = self.parts(moments);
        let meets = self.meets(moments);
        let mut sums = [0.0; ORDER];
        let mut add = |l: f64, weight: f64, row: Option<&Vec<Each>>| {
            let stale = self.stale(l, row, &parts, moments);
            for (sum, stale) in sums.iter_mut().zip(stale) {
                *sum += weight * whole_power(stale, self.wanted);
            }
        };
        let mut cuts = Vec::new();
        let rows = self.rows.chunks_exact(ORDER);
        for (panel, rows) in self.trip.panels().iter().zip(rows) {
            panel.cut(&meets, &mut cuts);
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

    fn parts(&self, moments: &Each) -> Vec<Part> {
        let mut parts = Vec::new();
        let mut add = |place: Option<usize>, panel: Panel| {
            let late = panel.points.map(|x| self.late(moments, x));
            parts.push(Part { place, panel, late });
        };
        let mut cuts = Vec::new();
        for (place, &panel) in self.read.panels().iter().enumerate() {
            cuts.clear();
            for &breakpoint in self.delays.write.breakpoints() {
                // A later moment has an earlier bend, so each needs pieces up to the one before.
                let mut high = panel.high;
                for &u in moments {
                    let kink = Kink::ahead(breakpoint, u);
                    kink.cut(panel.low, high, &mut cuts);
                    high = high.min(kink.at);
                    if high <= panel.low {
                        break;
                    }
                }
            }
            if cuts.is_empty() {
                add(Some(place), panel);
            } else {
                self.read.divide(&panel, &mut cuts, |part| add(None, part));
            }
        }
        parts
    }

    /// `F̄_W(u + x)` for each moment u.
    fn late(&self, moments: &Each, x: f64) -> Each {
        self.delays.write.survival(&moments.map(|u| u + x))
    }

    /// The points at which `G` bends in l at one of the moments: there a breakpoint of W meets one
    /// of S.
    fn meets(&self, moments: &Each) -> Vec<Kink> {
        let mut meets = Vec::new();
        for write in self.delays.write.breakpoints() {
            for &u in moments.iter().filter(|&&u| write.at_ms > u) {
                let response = self.delays.response.breakpoints().iter();
                meets.extend(response.map(|response| Kink {
                    at: write.at_ms + response.at_ms - u,
                    span: f64::INFINITY,
                }));
            }
        }
        meets
    }

    /// `G(l; u)` for each moment u; `row` is that of l, if there is one.
    fn stale(&self, l: f64, row: Option<&Vec<Each>>, parts: &[Part], moments: &Each) -> Each {
        let mut stale = [0.0; ORDER];
        let mut add = |weight: f64, late: &Each| {
            for (stale, late) in stale.iter_mut().zip(late) {
                *stale += weight * late;
            }
        };
        let kinks = self.kinks(l);
        for part in parts.iter().take_while(|part| part.panel.low < l) {
            let known = row.and_then(|row| row.get(part.place?));
            let weights = known.copied();
            let weights = weights.unwrap_or_else(|| self.weights(l, &part.panel, &kinks));
            let each = weights.iter().zip(&part.late);
            each.for_each(|(&weight, late)| add(weight, late));
        }
        for atom in self.read.atoms().iter().filter(|atom| atom.at_ms <= l) {
            let [answered, ..] = self.delays.response.cdf(&[l - atom.at_ms; ORDER]);
            add(atom.probability * answered, &self.late(moments, atom.at_ms));
        }
        stale
    }
}
