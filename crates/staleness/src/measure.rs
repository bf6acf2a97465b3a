//! Integration of piecewise smooth functions with respect to a probability distribution.

use alloc::vec::Vec;

use crate::distribution::{Atom, Breakpoint};
use crate::quadrature::{
    Each, March, ORDER, TO_SERIES, TRIES_MAX, WEIGHTS, dot, integral, legendre, points, product,
    rule, series,
};

/// The most pieces of a measure.
const PANELS_MAX: usize = 200;

/// A density on pieces, and atoms.
pub(super) struct Measure<D> {
    density: D,
    panels: Vec<Panel>,
    atoms: Vec<Atom>,
}

#[derive(Clone, Copy)]
pub(super) struct Panel {
    pub(super) low: f64,
    pub(super) high: f64,
    pub(super) points: Each,
    /// The weights, multiplied by the density.
    pub(super) weights: Each,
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

    /// Adds the cuts that a piece needs: the bend itself, and pieces that double away from it.
    pub(super) fn cut(self, low: f64, high: f64, cuts: &mut Vec<f64>) {
        let mut add = |at: f64| {
            if at > low && at < high {
                cuts.push(at);
            }
        };
        add(self.at);
        let distance = if self.span > 0.0 { low - self.at } else { self.at - high };
        let reach = if self.span > 0.0 { high - self.at } else { self.at - low };
        // Far away the function is smooth on the scale of the piece. It is also smooth on a piece
        // no longer than the doubling ones below would be there.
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

impl<D: Fn(&Each) -> Each> Measure<D> {
    /// Pieces so short that twelve points resolve the density to `tolerance` of probability.
    /// `None` if that takes too many.
    pub(super) fn build(
        density: D,
        edges: &[f64],
        atoms: Vec<Atom>,
        tolerance: f64,
    ) -> Option<Self> {
        let mut panels = Vec::new();
        let mut march = March::new(edges);
        while let Some((low, high)) = march.piece() {
            let half = 0.5 * (high - low);
            let points = points(low, high);
            let values = density(&points);
            let coefficients = series(&values);
            let rest = coefficients[ORDER - 1].abs() + coefficients[ORDER - 2].abs();
            if march.accept(rest * half / tolerance) {
                panels.push(Panel::new(low, high, points, &values));
            }
            if panels.len() > PANELS_MAX || march.tries > TRIES_MAX {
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
    pub(super) fn apply(&self, kinks: &[Kink], f: impl Fn(&Each) -> Each) -> f64 {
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

    /// The panels that these cuts make of one.
    pub(super) fn divide(&self, panel: &Panel, cuts: &mut Vec<f64>, mut each: impl FnMut(Panel)) {
        panel.pieces(cuts, |low, high| {
            let points = points(low, high);
            each(Panel::new(low, high, points, &(self.density)(&points)));
        });
    }

    /// Points and weights on the pieces that these cuts make of a panel: as many as the piece
    /// needs, given that the whole panel needs twelve.
    pub(super) fn points_between(&self, panel: &Panel, cuts: &mut Vec<f64>) -> Vec<(f64, f64)> {
        let mut found = Vec::new();
        panel.pieces(cuts, |low, high| {
            let (center, half) = (0.5 * (low + high), 0.5 * (high - low));
            let share = (high - low) / (panel.high - panel.low);
            let rule = rule(share).iter();
            found.extend(rule.map(|(x, weight)| (center + half * x, half * weight)));
        });
        for some in found.chunks_mut(ORDER) {
            let last = some.last().map_or(panel.high, |last| last.0);
            let x = core::array::from_fn(|j| some.get(j).map_or(last, |point| point.0));
            let density = (self.density)(&x);
            some.iter_mut().zip(density).for_each(|(point, density)| point.1 *= density);
        }
        found
    }

    /// The weight of each point of a panel in the integral of `f` times any smooth function. `f`
    /// bends at `kinks`. The weights follow from the moments of the density and `f` against
    /// Legendre's polynomials.
    pub(super) fn moments(&self, panel: &Panel, kinks: &[Kink], f: impl Fn(&Each) -> Each) -> Each {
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
            let places = points.map(|x| (x - center) / half);
            for (moment, values_of) in moments.iter_mut().zip(legendre(&places)) {
                *moment += size * dot(&values, &values_of);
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
    fn new(low: f64, high: f64, points: Each, density: &Each) -> Self {
        let half = 0.5 * (high - low);
        let weights = product(density, &WEIGHTS).map(|weight| half * weight);
        Self { low, high, points, weights }
    }

    /// The cuts that these bends require.
    pub(super) fn cut(&self, kinks: &[Kink], cuts: &mut Vec<f64>) {
        cuts.clear();
        for kink in kinks {
            kink.cut(self.low, self.high, cuts);
        }
    }

    /// The pieces into which the cuts divide it.
    pub(super) fn pieces(&self, cuts: &mut Vec<f64>, mut each: impl FnMut(f64, f64)) {
        cuts.push(self.high);
        cuts.sort_by(f64::total_cmp);
        let mut low = self.low;
        for &high in cuts.iter() {
            if high > low {
                each(low, high);
                low = high;
            }
        }
    }
}
