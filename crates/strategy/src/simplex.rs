//! A dense, lexicographic dual simplex solver.
//!
//! # The linear program
//!
//! Minimise `c_1 · x`, then `c_2 · x`, then `c_3 · x`, subject to `A x >= b` and `x >= 0`. The
//! start must be dual feasible: either no objective has a negative coefficient, or the caller
//! supplies a basis under which none has.
//!
//! - `search` solves for the strategy of a small system. All quorums are columns, all rows exist
//!   from the start, and solving stops early once the value exceeds a ceiling.
//! - `restricted` solves for the prices of a system of any size. Quorums are rows, added on demand,
//!   and their dual values are the strategy.
//!
//! # Method
//!
//! The dual simplex method (Lemke 1954) works on the dictionary `slack = A x - b`, starting from `x
//! = 0`. Each pivot removes the most negative slack from the basis, and enters the variable that
//! raises the objectives least, in lexicographic order. This keeps the objective columns
//! lexicographically positive, so the first feasible dictionary is optimal. A row that is added
//! later can violate only its own slack.
//!
//! Ties are broken in a fixed order, so results are bit-identical. The solver gives up after
//! [`pivots_max`] pivots. The value never decreases, which allows the early stop. Pivots lose
//! precision, so a caller that makes many must periodically rebuild the dictionary with
//! [`follow`](Simplex::follow). Callers verify the result independently.

use alloc::vec;
use alloc::vec::Vec;

/// The number of objectives.
pub(crate) const OBJECTIVES: usize = 3;

/// A slack above this counts as not below zero; coefficients are about 1.
const FEASIBLE: f64 = 1e-11;

/// The least coefficient that can be a divisor.
const PIVOT_MIN: f64 = 1e-9;

/// Quotients that differ by less than this are equal.
const EQUAL: f64 = 1e-13;

/// The result of a solution.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Ended {
    /// [`Simplex::values`] and [`Simplex::prices`] return the answer.
    Optimal,
    /// No point satisfies all rows.
    Infeasible,
    /// Every point is above the ceiling.
    AboveCeiling,
    /// The limit on pivots was reached.
    GaveUp,
}

/// The most pivots for a program of this size.
const fn pivots_max(rows: usize, columns: usize) -> usize {
    64 + 16 * (rows + columns)
}

/// The program and its dictionary.
#[derive(Debug)]
pub(crate) struct Simplex {
    columns: usize,
    /// Row after row, each with its constant last. The objectives come first.
    cells: Vec<f64>,
    /// The occupant of each row and column: a variable or, with a number above those, a slack.
    row_names: Vec<usize>,
    column_names: Vec<usize>,
    /// One more than the greatest number of a row.
    rows: usize,
    /// The number of pivots, without those of the first basis.
    pivots: usize,
    /// Whether no pivot was made yet, so that each variable is still in its own column.
    is_fresh: bool,
}

impl Simplex {
    /// A program without rows, with all objectives zero.
    pub(crate) fn new(columns: usize) -> Self {
        Self {
            columns,
            cells: vec![0.0; OBJECTIVES * (columns + 1)],
            row_names: Vec::new(),
            column_names: (0..columns).collect(),
            rows: 0,
            pivots: 0,
            is_fresh: true,
        }
    }

    /// Sets a coefficient of an objective: not below zero, unless a first basis follows.
    pub(crate) fn costs(&mut self, objective: usize, column: usize, cost: f64) {
        let at = objective * (self.columns + 1) + column;
        if let Some(cell) = self.cells.get_mut(at) {
            *cell = cost;
        }
    }

    /// Adds a row: the sum of the coefficients is at least `least`. Its number is one more than that of the
    /// row before, from 0.
    pub(crate) fn row(&mut self, least: f64, coefficients: impl Iterator<Item = (usize, f64)>) {
        self.row_as(self.rows, least, coefficients);
    }

    /// Adds a row under a number that no other has.
    pub(crate) fn row_as(
        &mut self,
        number: usize,
        least: f64,
        coefficients: impl Iterator<Item = (usize, f64)>,
    ) {
        let from = self.cells.len();
        self.cells.resize(from + self.columns + 1, 0.0);
        self.row_names.push(self.columns + number);
        self.rows = self.rows.max(number + 1);
        if let Some(row) = self.cells.get_mut(from..) {
            for (column, coefficient) in coefficients {
                if let Some(cell) = row.get_mut(column) {
                    *cell = coefficient;
                }
            }
            if let Some(constant) = row.last_mut() {
                *constant = -least;
            }
        }
        if !self.is_fresh {
            self.translate(from);
        }
    }

    /// Converts the last row from the variables of the program to those of the columns.
    fn translate(&mut self, from: usize) {
        let (columns, width) = (self.columns, self.columns + 1);
        let (above, own) = self.cells.split_at_mut(from);
        let given = own.to_vec();
        let of = |name: usize| match name < columns {
            true => given.get(name).copied().unwrap_or(0.0),
            false => 0.0,
        };
        for (cell, name) in own.iter_mut().zip(&self.column_names) {
            *cell = of(*name);
        }
        let rows = above.chunks_exact(width).skip(OBJECTIVES);
        for (cells, name) in rows.zip(&self.row_names) {
            let coefficient = of(*name);
            if coefficient != 0.0 {
                for (own, cell) in own.iter_mut().zip(cells) {
                    *own += coefficient * cell;
                }
            }
        }
    }

    /// The rows that do not bind, each by its number with its slack.
    pub(crate) fn slacks(&self) -> impl Iterator<Item = (usize, f64)> {
        let rows = self.row_names.iter().enumerate();
        rows.filter_map(|(row, name)| {
            let number = name.checked_sub(self.columns)?;
            Some((number, self.cell(OBJECTIVES + row, self.columns)))
        })
    }

    /// The rows that bind, each by its number with its dual value for the first objective.
    pub(crate) fn binding(&self) -> impl Iterator<Item = (usize, f64)> {
        let columns = self.column_names.iter().enumerate();
        columns.filter_map(|(column, name)| {
            let number = name.checked_sub(self.columns)?;
            Some((number, self.cell(0, column)))
        })
    }

    /// The increase of the first objective for one unit of a variable that is zero.
    pub(crate) fn cost_of(&self, variable: usize) -> f64 {
        let column = place(&self.column_names, variable);
        column.map_or(0.0, |column| self.cell(0, column))
    }

    /// Makes a row bind in place of a variable that is zero, if the row has a coefficient for it.
    pub(crate) fn exchange(&mut self, row: usize, variable: usize) {
        let row = place(&self.row_names, self.columns + row);
        let column = place(&self.column_names, variable);
        let both = row.zip(column);
        let has =
            |(row, column): &(usize, usize)| self.cell(OBJECTIVES + row, *column).abs() > PIVOT_MIN;
        if let Some((row, column)) = both.filter(has) {
            self.pivot(row, column);
        }
    }

    /// Drops a row with the dual value zero.
    pub(crate) fn release(&mut self, row: usize) {
        let name = self.columns + row;
        if let Some(column) = place(&self.column_names, name) {
            // If it binds, another row must bind in its place.
            let size = |row: usize| self.cell(OBJECTIVES + row, column).abs();
            let rows = 0..self.row_names.len();
            let largest =
                rows.reduce(|best, next| if size(next) > size(best) { next } else { best });
            if let Some(largest) = largest {
                self.pivot(largest, column);
            }
        }
        if let Some(row) = place(&self.row_names, name) {
            let width = self.columns + 1;
            let last = self.cells.len() - width;
            self.cells.copy_within(last.., (OBJECTIVES + row) * width);
            self.cells.truncate(last);
            self.row_names.swap_remove(row);
        }
    }

    /// Moves to the basis of another dictionary with the same rows, by the fewest possible pivots.
    /// That removes the rounding errors of the other.
    pub(crate) fn follow(&mut self, other: &Self) {
        // The variables that are above zero there, and not yet here.
        let mut is_open = vec![false; self.columns];
        for name in &other.row_names {
            if let Some(is_open) = is_open.get_mut(*name) {
                *is_open = true;
            }
        }
        for (row, _) in other.binding() {
            let Some(row) = place(&self.row_names, self.columns + row) else {
                continue;
            };
            let mut best = None;
            let mut largest = PIVOT_MIN * PIVOT_MIN;
            for (column, name) in self.column_names.iter().enumerate() {
                let size = self.cell(OBJECTIVES + row, column).abs();
                if size > largest && is_open.get(*name) == Some(&true) {
                    largest = size;
                    best = Some((column, *name));
                }
            }
            // If the basis is singular, the row does not bind.
            if let Some((column, name)) = best {
                if let Some(is_open) = is_open.get_mut(name) {
                    *is_open = false;
                }
                self.pivot(row, column);
            }
        }
        self.pivots = other.pivots;
    }

    /// The number of variables.
    pub(crate) const fn columns(&self) -> usize {
        self.columns
    }

    /// The number of pivots made to solve it.
    pub(crate) const fn pivots(&self) -> usize {
        self.pivots
    }

    /// The minimum of the first objective.
    pub(crate) fn value(&self) -> f64 {
        self.cell(0, self.columns)
    }

    /// Solves the program, or finds that the first objective is above `ceiling`.
    pub(crate) fn solve(&mut self, ceiling: f64) -> Ended {
        let pivots = pivots_max(self.row_names.len(), self.columns);
        self.solve_within(pivots, ceiling)
    }

    /// The same with a limit on pivots. It can be called again to continue.
    pub(crate) fn solve_within(&mut self, pivots: usize, ceiling: f64) -> Ended {
        for _ in 0..pivots {
            let Some(row) = self.leaving() else {
                return Ended::Optimal;
            };
            let Some(column) = self.entering(row) else {
                return Ended::Infeasible;
            };
            self.pivot(row, column);
            self.pivots += 1;
            if self.cell(0, self.columns) > ceiling {
                return Ended::AboveCeiling;
            }
        }
        Ended::GaveUp
    }

    /// The row with the lowest slack, if one is below zero.
    fn leaving(&self) -> Option<usize> {
        let mut lowest = (-FEASIBLE, None);
        for row in 0..self.row_names.len() {
            let slack = self.cell(OBJECTIVES + row, self.columns);
            if slack < lowest.0 {
                lowest = (slack, Some(row));
            }
        }
        lowest.1
    }

    /// The column by which the objectives rise least, in their order; of equal ones that with the largest
    /// coefficient, then the first by name.
    fn entering(&self, row: usize) -> Option<usize> {
        let mut best: Option<(usize, f64, [f64; OBJECTIVES])> = None;
        for column in 0..self.columns {
            let coefficient = self.cell(OBJECTIVES + row, column);
            if coefficient <= PIVOT_MIN {
                continue;
            }
            let mut rises = [0.0; OBJECTIVES];
            for (objective, rise) in rises.iter_mut().enumerate() {
                // The rise of a later objective may be negative: a column is positive if its first
                // figure is.
                *rise = self.cell(objective, column) / coefficient;
            }
            // The first is below zero by rounding alone. Following it would lower the value, and
            // could cause a cycle.
            let [first, ..] = &mut rises;
            *first = first.max(0.0);
            let is_better = best.as_ref().is_none_or(|(kept, largest, least)| {
                for (rise, least) in rises.iter().zip(least) {
                    if (rise - least).abs() > EQUAL {
                        return rise < least;
                    }
                }
                if (coefficient - largest).abs() > EQUAL {
                    return coefficient > *largest;
                }
                self.column_names.get(column) < self.column_names.get(*kept)
            });
            if is_better {
                best = Some((column, coefficient, rises));
            }
        }
        best.map(|(column, ..)| column)
    }

    /// Sets the slack of the row to zero, and puts the variable of the column in its place.
    fn pivot(&mut self, row: usize, column: usize) {
        self.is_fresh = false;
        let width = self.columns + 1;
        let from = (OBJECTIVES + row) * width;
        let Some(own) = self.cells.get(from..from + width) else {
            return;
        };
        let mut own = own.to_vec();
        let Some(pivot) = own.get(column).copied() else {
            return;
        };
        // variable = (slack - the rest) / pivot
        for cell in &mut own {
            *cell /= -pivot;
        }
        if let Some(cell) = own.get_mut(column) {
            *cell = 1.0 / pivot;
        }
        for (at, cells) in self.cells.chunks_exact_mut(width).enumerate() {
            if at == OBJECTIVES + row {
                cells.copy_from_slice(&own);
                continue;
            }
            let Some(factor) = cells.get_mut(column).map(core::mem::take) else {
                continue;
            };
            if factor == 0.0 {
                continue;
            }
            for (cell, own) in cells.iter_mut().zip(&own) {
                *cell += factor * own;
            }
        }
        let (name, other) = (self.row_names.get_mut(row), self.column_names.get_mut(column));
        if let (Some(name), Some(other)) = (name, other) {
            core::mem::swap(name, other);
        }
    }

    fn cell(&self, row: usize, column: usize) -> f64 {
        let at = row * (self.columns + 1) + column;
        self.cells.get(at).copied().unwrap_or(0.0)
    }

    /// The values of all variables.
    pub(crate) fn values(&self) -> Vec<f64> {
        let mut values = vec![0.0; self.columns];
        for (row, name) in self.row_names.iter().enumerate() {
            if let Some(value) = values.get_mut(*name) {
                *value = self.cell(OBJECTIVES + row, self.columns).max(0.0);
            }
        }
        values
    }

    /// The dual value of each row: the decrease of the first objective if the row were one unit
    /// easier.
    pub(crate) fn prices(&self) -> Vec<f64> {
        let mut prices = vec![0.0; self.rows];
        for (row, found) in self.binding() {
            if let Some(price) = prices.get_mut(row) {
                *price = found.max(0.0);
            }
        }
        prices
    }
}

fn place(names: &[usize], name: usize) -> Option<usize> {
    names.iter().position(|it| *it == name)
}

#[cfg(test)]
mod tests {
    use super::{Ended, Simplex};
    use alloc::vec::Vec;

    fn program(costs: [&[f64]; 3], rows: &[(&[f64], f64)]) -> Simplex {
        let mut program = Simplex::new(costs[0].len());
        for (objective, costs) in costs.iter().enumerate() {
            for (column, cost) in costs.iter().enumerate() {
                program.costs(objective, column, *cost);
            }
        }
        for (row, least) in rows {
            program.row(*least, row.iter().copied().enumerate());
        }
        program
    }

    #[test]
    fn the_least_value_its_prices_and_the_later_objectives_in_order() {
        // 2x + 3y with x + y >= 4 and x + 3y >= 6: at (3, 1), where both rows are worth 3/2 and 1/2.
        let rows: [(&[f64], f64); 2] = [(&[1.0, 1.0], 4.0), (&[1.0, 3.0], 6.0)];
        let mut both = program([&[2.0, 3.0], &[0.0; 2], &[0.0; 2]], &rows);
        assert_eq!(both.solve(f64::INFINITY), Ended::Optimal);
        let near = |values: Vec<f64>, expected: [f64; 2]| {
            let apart = values.iter().zip(expected);
            apart.map(|(one, other)| (one - other).abs()).sum::<f64>() < 1e-12
        };
        assert!(near(both.values(), [3.0, 1.0]));
        assert!(near(both.prices(), [1.5, 0.5]));
        // Among the minima of the first objective the second decides, then the third.
        let rows: [(&[f64], f64); 1] = [(&[1.0, 1.0, 1.0], 1.0)];
        let mut ordered = program([&[1.0, 1.0, 1.0], &[3.0, 2.0, 2.0], &[0.0, 5.0, 4.0]], &rows);
        assert_eq!(ordered.solve(f64::INFINITY), Ended::Optimal);
        assert_eq!(ordered.values(), [0.0, 0.0, 1.0]);
    }

    #[test]
    fn what_cannot_be_is_infeasible_and_what_is_too_dear_is_left() {
        let rows: [(&[f64], f64); 2] = [(&[1.0, 1.0], 2.0), (&[-1.0, -1.0], -1.0)];
        let costs: [&[f64]; 3] = [&[1.0, 1.0], &[0.0; 2], &[0.0; 2]];
        assert_eq!(program(costs, &rows).solve(f64::INFINITY), Ended::Infeasible);
        let rows: [(&[f64], f64); 1] = [(&[1.0, 1.0], 2.0)];
        assert_eq!(program(costs, &rows).solve(1.5), Ended::AboveCeiling);
        assert_eq!(program(costs, &rows).solve(2.5), Ended::Optimal);
    }
    #[test]
    fn rows_that_come_later_and_a_new_dictionary_change_no_answer() {
        let costs: [&[f64]; 3] = [&[2.0, 3.0, 4.0], &[0.0; 3], &[0.0; 3]];
        let rows: [(&[f64], f64); 4] = [
            (&[1.0, 1.0, 0.0], 4.0),
            (&[1.0, 3.0, 1.0], 6.0),
            (&[0.0, 1.0, 2.0], 5.0),
            (&[-1.0, 0.0, -1.0], -4.0),
        ];
        let mut at_once = program(costs, &rows);
        assert_eq!(at_once.solve(f64::INFINITY), Ended::Optimal);
        let mut later = program(costs, &rows[..1]);
        for (row, least) in &rows[1..] {
            assert_eq!(later.solve(f64::INFINITY), Ended::Optimal);
            later.row(*least, row.iter().copied().enumerate());
        }
        assert_eq!(later.solve(f64::INFINITY), Ended::Optimal);
        let mut again = program(costs, &rows);
        again.follow(&later);
        assert_eq!((again.pivots(), again.solve(f64::INFINITY)), (later.pivots(), Ended::Optimal));
        assert_eq!(again.pivots(), later.pivots());
        for other in [later, again] {
            let pairs = at_once.values().into_iter().chain(at_once.prices());
            let pairs = pairs.zip(other.values().into_iter().chain(other.prices()));
            let apart = pairs.map(|(one, other)| (one - other).abs()).sum::<f64>();
            assert!(apart < 1e-12, "{at_once:?} {other:?}");
        }
    }
}
