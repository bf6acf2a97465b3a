//! Gauss-Jordan elimination in exact rational arithmetic.

use alloc::vec;
use alloc::vec::Vec;

use quorum::Price;

use crate::fraction::Fraction;

/// The maximum number of unknowns.
const UNKNOWNS_MAX: usize = 48;

/// A system of linear equations.
pub(super) struct Equations {
    unknowns: usize,
    /// The augmented matrix: each row holds the coefficients, then the right-hand side.
    rows: Vec<Vec<Fraction>>,
}

impl Equations {
    pub(super) fn new(unknowns: usize) -> Option<Self> {
        let rows = Vec::new();
        (unknowns <= UNKNOWNS_MAX).then_some(Self { unknowns, rows })
    }

    pub(super) fn add(&mut self, terms: Vec<(usize, Fraction)>, right: Fraction) -> Option<()> {
        let mut row = vec![Fraction::ZERO; self.unknowns];
        for (at, coefficient) in terms {
            let entry = row.get_mut(at)?;
            *entry = entry.add(coefficient)?;
        }
        row.push(right);
        self.rows.push(row);
        Some(())
    }

    /// A solution, with `guess` for free variables. `None` if there is none, or on overflow.
    pub(super) fn solved(self, guess: impl Fn(usize) -> Option<Fraction>) -> Option<Vec<Fraction>> {
        let mut remaining = self.rows;
        // The pivot rows in reduced row echelon form, each with the index of its unknown.
        let mut reduced: Vec<(usize, Vec<Fraction>)> = Vec::new();
        for unknown in 0..self.unknowns {
            let has = |row: &Vec<Fraction>| row.get(unknown).is_some_and(|it| !it.is_zero());
            let Some(at) = remaining.iter().position(has) else {
                continue;
            };
            let mut pivot = remaining.swap_remove(at);
            let divisor = *pivot.get(unknown)?;
            for entry in &mut pivot {
                *entry = entry.over(divisor)?;
            }

            for row in remaining.iter_mut().chain(reduced.iter_mut().map(|(_, row)| row)) {
                let factor = *row.get(unknown)?;
                if factor.is_zero() {
                    continue;
                }
                for (entry, pivot) in row.iter_mut().zip(&pivot) {
                    *entry = entry.minus(factor.times(*pivot)?)?;
                }
            }
            reduced.push((unknown, pivot));
        }

        // The remaining rows have no unknowns, so a nonzero right-hand side is a contradiction.
        if remaining.iter().flatten().any(|entry| !entry.is_zero()) {
            return None;
        }

        let mut values = vec![None; self.unknowns];
        for (at, value) in values.iter_mut().enumerate() {
            if !reduced.iter().any(|(unknown, _)| *unknown == at) {
                *value = Some(guess(at)?);
            }
        }
        for (unknown, row) in &reduced {
            let mut value = *row.last()?;
            for (at, coefficient) in row.iter().enumerate().take(self.unknowns) {
                if at != *unknown && !coefficient.is_zero() {
                    let free = (*values.get(at)?)?;
                    value = value.minus(coefficient.times(free)?)?;
                }
            }
            *values.get_mut(*unknown)? = Some(value);
        }
        values.into_iter().collect()
    }
}
