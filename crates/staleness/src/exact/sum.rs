//! The survival function of the sum of two delays.

use alloc::vec::Vec;

use super::Resolution;
use super::delay::Delay;
use crate::StalenessError;
use crate::measure::{Kink, Measure};
use crate::quadrature::{Curve, ORDER, PANELS_MAX, PerPoint, product, sort_and_dedup};

/// The maximum number of breakpoint pairs.
const PAIRS_MAX: usize = 1_024;

/// Computes the survival function of the sum by convolution:
/// `F̄(x) = ∫ F̄_long(x - y) dF_short(y)`, where `short` is the delay with the shorter tail.
pub(super) fn survival(
    one: &Delay<'_>,
    other: &Delay<'_>,
    trip: &'static str,
    resolution: Resolution,
) -> Result<Curve, StalenessError> {
    if !one.atoms().is_empty() && !other.atoms().is_empty() {
        return Err(StalenessError::Atoms { trip });
    }

    let tail = 0.5 * resolution.tail;
    let ends = (one.tail_quantile(tail), other.tail_quantile(tail));
    let (short, long) = if ends.0 <= ends.1 { (one, other) } else { (other, one) };
    let breakpoints = long.breakpoints();

    let mut edges = Vec::new();
    for a in short.breakpoints() {
        edges.extend(breakpoints.iter().map(|b| a.at_ms + b.at_ms));
    }
    if edges.len() > PAIRS_MAX {
        return Err(StalenessError::NotConverged { panels: PANELS_MAX });
    }

    let first = one.minimum_ms() + other.minimum_ms();
    let initial_grid = long.initial_grid(resolution).into_iter();
    edges.extend(initial_grid.map(|x| x + short.minimum_ms()));
    let peaks = long.peaks().len() * short.peaks().len();
    if edges.len() + peaks > PAIRS_MAX {
        return Err(StalenessError::NotConverged { panels: PANELS_MAX });
    }
    for peak in short.peaks() {
        edges.extend(long.peaks().iter().map(|other| other + peak));
        edges.push(long.minimum_ms() + peak);
    }

    edges.extend([first, ends.0 + ends.1]);
    edges.retain(|&edge| edge >= first);
    sort_and_dedup(&mut edges);

    let measure = of(short, &[], resolution)?;
    let curve = Curve::build(&edges, 1.0, resolution.tolerance, |x| {
        let kinks: Vec<Kink> = breakpoints.iter().map(|&at| Kink::mirrored(at, x)).collect();
        measure.apply(&kinks, |y| long.survival(&y.map(|y| x - y)))
    })?;
    Ok(curve)
}

/// Builds the probability measure for integrating over a delay.
pub(super) fn of<'a>(
    delay: &'a Delay<'_>,
    extra_edges: &[f64],
    resolution: Resolution,
) -> Result<Measure<impl Fn(&PerPoint) -> PerPoint + 'a>, StalenessError> {
    weighted(delay, extra_edges, resolution, |_| [1.0; ORDER])
}

/// The measure of a distribution, multiplied by a `weight` function with kinks at `extra_edges`.
pub(super) fn weighted<'a>(
    delay: &'a Delay<'_>,
    extra_edges: &[f64],
    resolution: Resolution,
    weight: impl Fn(&PerPoint) -> PerPoint + 'a,
) -> Result<Measure<impl Fn(&PerPoint) -> PerPoint + 'a>, StalenessError> {
    let mut edges = delay.initial_grid(resolution);
    edges.extend(delay.breakpoints().iter().map(|at| at.at_ms));
    let (low, high) = (delay.minimum_ms(), delay.tail_quantile(resolution.tail));
    edges.extend([low, high]);
    edges.extend(extra_edges);
    edges.retain(|&edge| edge >= low && edge <= high);
    sort_and_dedup(&mut edges);

    let mut atoms = delay.atoms().to_vec();
    for atom in &mut atoms {
        atom.probability *= weight(&[atom.at_ms; ORDER])[0];
    }

    let density = move |x: &PerPoint| product(&delay.density(x), &weight(x));
    Measure::build(density, &edges, atoms, resolution.density)
        .ok_or(StalenessError::NotConverged { panels: PANELS_MAX })
}
