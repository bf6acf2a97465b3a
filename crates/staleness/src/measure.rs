//! Integration of piecewise smooth functions with respect to a probability distribution.

use alloc::vec::Vec;

use crate::distribution::{Atom, Breakpoint};
use crate::quadrature::{
    ORDER, PerPoint, Stepper, TO_SERIES, TRIES_MAX, WEIGHTS, dot, integral, legendre, points,
    product, rule, series,
};

/// The maximum number of panels of a measure.
const PANELS_MAX: usize = 200;

/// A probability measure: a density divided into quadrature panels, plus point masses.
pub(super) struct Measure<D> {
    density: D,
    panels: Vec<Panel>,
    atoms: Vec<Atom>,
}

#[derive(Clone, Copy)]
pub(super) struct Panel {
    pub(super) low: f64,
    pub(super) high: f64,
    pub(super) points: PerPoint,
    /// The weights, multiplied by the density.
    pub(super) weights: PerPoint,
}

/// A point at which the integrand is not smooth, with the side and scale of its variation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Kink {
    pub(super) at: f64,
    /// Positive: the function changes over this span to the right. Negative: to the left.
    pub(super) span: f64,
}

impl Kink {
    /// The kink of x ↦ g(x + shift), for a breakpoint of g.
    pub(super) fn ahead(breakpoint: Breakpoint, shift: f64) -> Self {
        Self { at: breakpoint.at_ms - shift, span: breakpoint.scale_ms }
    }

    /// The kink of x ↦ g(from - x).
    pub(super) fn mirrored(breakpoint: Breakpoint, from: f64) -> Self {
        Self { at: from - breakpoint.at_ms, span: -breakpoint.scale_ms }
    }

    /// Adds the cuts needed in `low..high`: one at the kink, and others at doubling distances from
    /// it.
    pub(super) fn cut(self, low: f64, high: f64, cuts: &mut Vec<f64>) {
        let mut add = |at: f64| {
            if at > low && at < high {
                cuts.push(at);
            }
        };
        add(self.at);

        let distance = if self.span > 0.0 { low - self.at } else { self.at - high };
        let reach = if self.span > 0.0 { high - self.at } else { self.at - low };
        // No cuts are needed if the kink is far away relative to the piece's width, or if the piece
        // is no longer than the doubling would make it.
        let width = high - low;
        let is_outside = distance >= 0.0;
        if reach <= 0.0
            || is_outside && width <= (2.0 * distance).max(distance + 4.0 * self.span.abs())
        {
            return;
        }

        let mut step = 4.0 * self.span;
        let mut at = self.at + step;
        for _ in 0..100 {
            if (at - self.at).abs() >= reach {
                break;
            }
            add(at);
            step *= 2.0;
            at += step;
        }
    }
}

impl<D: Fn(&PerPoint) -> PerPoint> Measure<D> {
    /// Chooses panels short enough for twelve points to resolve the density within `tolerance`.
    /// Returns `None` if that takes too many panels.
    pub(super) fn build(
        density: D,
        edges: &[f64],
        atoms: Vec<Atom>,
        tolerance: f64,
    ) -> Option<Self> {
        let mut panels = Vec::new();
        let mut stepper = Stepper::new(edges);
        while let Some((low, high)) = stepper.piece() {
            let half = 0.5 * (high - low);
            let points = points(low, high);
            let values = density(&points);
            let coefficients = series(&values);
            let residual = coefficients[ORDER - 1].abs() + coefficients[ORDER - 2].abs();

            if stepper.accept(residual * half / tolerance) {
                panels.push(Panel::new(low, high, points, &values));
            }
            if panels.len() > PANELS_MAX || stepper.tries > TRIES_MAX {
                return None;
            }
        }
        Some(Self { density, panels, atoms })
    }

    pub(super) fn panels(&self) -> &[Panel] {
        &self.panels
    }

    pub(super) fn atoms(&self) -> &[Atom] {
        &self.atoms
    }

    /// The integral of `f` against the measure.
    pub(super) fn apply(&self, kinks: &[Kink], f: impl Fn(&PerPoint) -> PerPoint) -> f64 {
        let atoms = self.atoms.iter();
        let atoms = atoms.map(|atom| atom.probability * f(&[atom.at_ms; ORDER])[0]);
        let mut sum: f64 = atoms.sum();

        let mut cuts = Vec::new();
        for panel in &self.panels {
            panel.cut(kinks, &mut cuts);
            if cuts.is_empty() {
                sum += dot(&panel.weights, &f(&panel.points));
                continue;
            }
            panel.pieces(&mut cuts, |low, high| {
                sum += integral(low, high, |x| product(&(self.density)(x), &f(x)));
            });
        }
        sum
    }

    /// Splits `panel` at `cuts`, and passes each subpanel to `visit`.
    pub(super) fn divide(&self, panel: &Panel, cuts: &mut Vec<f64>, mut visit: impl FnMut(Panel)) {
        panel.pieces(cuts, |low, high| {
            let points = points(low, high);
            visit(Panel::new(low, high, points, &(self.density)(&points)));
        });
    }

    /// Returns the quadrature points and weights for `panel` split at `cuts`. Shorter pieces get
    /// fewer points.
    pub(super) fn points_between(&self, panel: &Panel, cuts: &mut Vec<f64>) -> Vec<(f64, f64)> {
        let mut found = Vec::new();
        panel.pieces(cuts, |low, high| {
            let (center, half) = (0.5 * (low + high), 0.5 * (high - low));
            let fraction = (high - low) / (panel.high - panel.low);
            let rule = rule(fraction).iter();
            found.extend(rule.map(|(x, weight)| (center + half * x, half * weight)));
        });

        for chunk in found.chunks_mut(ORDER) {
            let last = chunk.last().map_or(panel.high, |last| last.0);
            let x = core::array::from_fn(|j| chunk.get(j).map_or(last, |point| point.0));
            let density = (self.density)(&x);
            chunk.iter_mut().zip(density).for_each(|(point, density)| point.1 *= density);
        }
        found
    }

    /// Returns the weights of a panel's points for integrating `f` times any smooth function. `f`
    /// may have `kinks`. The weights follow from the Legendre moments of the density times `f`.
    pub(super) fn moments(
        &self,
        panel: &Panel,
        kinks: &[Kink],
        f: impl Fn(&PerPoint) -> PerPoint,
    ) -> PerPoint {
        let mut cuts = Vec::new();
        panel.cut(kinks, &mut cuts);
        if cuts.is_empty() {
            return product(&panel.weights, &f(&panel.points));
        }

        let mut moments = [0.0; ORDER];
        let (center, half) = (0.5 * (panel.low + panel.high), 0.5 * (panel.high - panel.low));
        panel.pieces(&mut cuts, |low, high| {
            let size = 0.5 * (high - low);
            let points = points(low, high);
            let values = product(&product(&(self.density)(&points), &f(&points)), &WEIGHTS);
            let scaled = points.map(|x| (x - center) / half);
            for (moment, polynomial) in moments.iter_mut().zip(legendre(&scaled)) {
                *moment += size * dot(&values, &polynomial);
            }
        });

        let mut weights = [0.0; ORDER];
        for (moment, row) in moments.iter().zip(&TO_SERIES) {
            for (weight, part) in weights.iter_mut().zip(row) {
                *weight += moment * part;
            }
        }
        weights
    }
}

impl Panel {
    fn new(low: f64, high: f64, points: PerPoint, density: &PerPoint) -> Self {
        let half = 0.5 * (high - low);
        let weights = product(density, &WEIGHTS).map(|weight| half * weight);
        Self { low, high, points, weights }
    }

    /// Replaces `cuts` with the cuts that `kinks` require in this panel.
    pub(super) fn cut(&self, kinks: &[Kink], cuts: &mut Vec<f64>) {
        cuts.clear();
        for kink in kinks {
            kink.cut(self.low, self.high, cuts);
        }
    }

    /// Calls `visit` with the bounds of each piece between the cuts.
    pub(super) fn pieces(&self, cuts: &mut Vec<f64>, mut visit: impl FnMut(f64, f64)) {
        cuts.push(self.high);
        cuts.sort_by(f64::total_cmp);
        let mut low = self.low;
        for &high in cuts.iter() {
            if high > low {
                visit(low, high);
                low = high;
            }
        }
    }
}
