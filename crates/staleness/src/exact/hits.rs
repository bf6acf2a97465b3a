//! The stale-read probability `H(u)`: the probability that R given replicas respond first and are
//! all stale, for a read that starts u after the write started.
//!
//! As a count, R is the read quorum size. As delays, W, R and S are those of the write request, the
//! read request and the read response.

use alloc::vec::Vec;

mod many;

use super::delay::Delays;
use super::{Exact, Resolution, choose, sum};
use crate::distribution::Breakpoint;
use crate::measure::Kink;
use crate::quadrature::{Curve, sort_and_dedup};
use crate::real::{power, whole_power};
use crate::{ReadFanout, StalenessError};

pub(super) fn curve(
    wars: &Delays<'_>,
    exact: &Exact,
    resolution: Resolution,
) -> Result<Curve, StalenessError> {
    let quorums = exact.quorums;
    let r = quorums.read();
    let edges = edges(wars, exact, resolution);
    let write = wars.write.breakpoints();
    let ahead = |u: f64| -> Vec<Kink> { write.iter().map(|&at| Kink::ahead(at, u)).collect() };
    let tolerance = resolution.tolerance;

    let quorum = |tolerance: f64| {
        let read = sum::of(&wars.read, &[], resolution)?;
        let late = |u: f64| read.apply(&ahead(u), |x| wars.write.survival(&x.map(|x| u + x)));
        let curve = Curve::build(&edges, 1.0, tolerance, |u| whole_power(late(u), r))?;
        Ok::<_, StalenessError>(curve)
    };
    if exact.fanout == ReadFanout::Quorum {
        return quorum(tolerance);
    }

    if r == 1 {
        let rest = others_later(wars, exact, resolution)?;
        let breakpoints = rest.edges().to_vec();
        let read = sum::weighted(&wars.read, &breakpoints, resolution, |x| rest.at_each(x))?;
        return Ok(Curve::build(&edges, 1.0, tolerance, |u| {
            read.apply(&ahead(u), |x| wars.write.survival(&x.map(|x| u + x)))
        })?);
    }

    // Choose the pieces with the cheaper function of `ReadFanout::Quorum`, which has the same
    // kinks. It is scaled by C(N, R), the number of equally likely read quorums.
    let sketch = quorum(0.25 * tolerance * choose(quorums.replicas(), r))?;
    many::curve(wars, exact, sketch.edges(), resolution)
}

/// The points between which `H` is smooth: where a breakpoint of W coincides with one of a read
/// delay.
fn edges(wars: &Delays<'_>, exact: &Exact, resolution: Resolution) -> Vec<f64> {
    let start = exact.writes.edges().first().copied().unwrap_or(0.0);
    // H is at most the R-th power of the survival function of W.
    let tail = power(resolution.tail, 1.0 / f64::from(exact.quorums.read()));
    let end = wars.write.tail_quantile(tail).max(start * 2.0 + 1e-6);

    let reads = read_kinks(wars);
    let mut edges = wars.write.initial_grid(resolution);
    for at in wars.write.breakpoints() {
        edges.push(at.at_ms);
        edges.extend(reads.iter().map(|read| at.at_ms - read));
    }
    edges.extend([start, end]);
    edges.retain(|&edge| edge >= start && edge <= end);
    sort_and_dedup(&mut edges);
    edges
}

/// The breakpoints of R, each shifted by every difference of two breakpoints of S.
fn read_kinks(wars: &Delays<'_>) -> Vec<f64> {
    let response = wars.response.breakpoints();
    let mut breakpoints = Vec::new();
    for read in wars.read.breakpoints() {
        for one in response {
            breakpoints.extend(response.iter().map(|other| read.at_ms + one.at_ms - other.at_ms));
        }
    }
    breakpoints.retain(|&kink| kink >= 0.0);
    sort_and_dedup(&mut breakpoints);
    breakpoints
}

/// The probability, as a function of x, that a replica which receives the read at time x responds
/// before the other N - 1 replicas.
fn others_later(
    wars: &Delays<'_>,
    exact: &Exact,
    resolution: Resolution,
) -> Result<Curve, StalenessError> {
    let others = exact.quorums.replicas() - 1;
    let response = sum::of(&wars.response, &[], resolution)?;

    let mut edges = read_kinks(wars);
    edges.extend(wars.read.initial_grid(resolution));
    // Extend the range slightly, so that there is a piece even if R is constant.
    let end = wars.read.tail_quantile(resolution.tail) * 1.000_001 + 1e-6;
    edges.extend([wars.read.minimum_ms(), end]);
    edges.retain(|&edge| edge >= wars.read.minimum_ms() && edge <= end);
    sort_and_dedup(&mut edges);

    let mut breakpoints = trip_kinks(wars);
    // The n-th power of a survival function falls n times as fast.
    for kink in &mut breakpoints {
        kink.scale_ms /= f64::from(others.max(1));
    }

    let curve = Curve::build(&edges, 1.0, resolution.tolerance, |x| {
        let kinks: Vec<Kink> = breakpoints.iter().map(|&at| Kink::ahead(at, x)).collect();
        response.apply(&kinks, |y| {
            let later = exact.reads.at_each(&y.map(|y| x + y));
            later.map(|later| whole_power(later, others))
        })
    })?;
    Ok(curve)
}

/// The breakpoints of R + S.
fn trip_kinks(wars: &Delays<'_>) -> Vec<Breakpoint> {
    let mut breakpoints = Vec::new();
    for read in wars.read.breakpoints() {
        breakpoints.extend(wars.response.breakpoints().iter().map(|response| Breakpoint {
            at_ms: read.at_ms + response.at_ms,
            scale_ms: read.scale_ms.min(response.scale_ms),
        }));
    }
    breakpoints
}
