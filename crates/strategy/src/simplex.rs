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
//! [`adopt_basis`](Simplex::adopt_basis). Callers verify the result independently.

use alloc::vec;
use alloc::vec::Vec;

/// The number of objectives.
pub(crate) const OBJECTIVES: usize = 3;

/// The feasibility tolerance for slacks. Coefficients are scaled to about 1.
const FEASIBILITY_TOLERANCE: f64 = 1e-11;

/// The smallest acceptable pivot element.
const PIVOT_MIN: f64 = 1e-9;

/// The tolerance for ties in the ratio test.
const TIE_TOLERANCE: f64 = 1e-13;

/// The outcome of solving a program.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SolverStatus {
    /// [`Simplex::values`] and [`Simplex::prices`] return the solution.
    Optimal,
    /// No point satisfies all rows.
    Infeasible,
    /// Every point is above the ceiling.
    AboveCeiling,
    /// The limit on pivots was reached.
    PivotLimit,
}

/// The pivot limit for a program of this size.
const fn pivots_max(rows: usize, columns: usize) -> usize {
    64 + 16 * (rows + columns)
}

/// The program and its dictionary.
#[derive(Debug)]
pub(crate) struct Simplex {
    columns: usize,
    /// The dictionary in row-major order, objectives first. Each row ends with its constant.
    cells: Vec<f64>,
    /// The label of each row and column. Labels below `columns` are variables, and the others are
    /// slacks.
    row_labels: Vec<usize>,
    column_labels: Vec<usize>,
    /// One more than the highest row number.
    rows: usize,
    /// The number of pivots, excluding those that built the initial basis.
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
            row_labels: Vec::new(),
            column_labels: (0..columns).collect(),
            rows: 0,
            pivots: 0,
            is_fresh: true,
        }
    }

    /// Sets a coefficient of an objective. It must be non-negative, unless the caller supplies an
    /// initial basis.
    pub(crate) fn costs(&mut self, objective: usize, column: usize, cost: f64) {
        let at = objective * (self.columns + 1) + column;
        if let Some(cell) = self.cells.get_mut(at) {
            *cell = cost;
        }
    }

    /// Adds the constraint `coefficients · x >= least`. Rows are numbered consecutively from 0.
    pub(crate) fn row(&mut self, least: f64, coefficients: impl Iterator<Item = (usize, f64)>) {
        self.row_as(self.rows, least, coefficients);
    }

    /// Adds a constraint with a given row number, which must be unused.
    pub(crate) fn row_as(
        &mut self,
        number: usize,
        least: f64,
        coefficients: impl Iterator<Item = (usize, f64)>,
    ) {
        let from = self.cells.len();
        self.cells.resize(from + self.columns + 1, 0.0);
        self.row_labels.push(self.columns + number);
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

    /// Rewrites the last row in terms of the current non-basic variables.
    fn translate(&mut self, from: usize) {
        let (columns, width) = (self.columns, self.columns + 1);
        let (above, own) = self.cells.split_at_mut(from);
        let given = own.to_vec();
        let of = |label: usize| match label < columns {
            true => given.get(label).copied().unwrap_or(0.0),
            false => 0.0,
        };
        for (cell, label) in own.iter_mut().zip(&self.column_labels) {
            *cell = of(*label);
        }

        let rows = above.chunks_exact(width).skip(OBJECTIVES);
        for (cells, label) in rows.zip(&self.row_labels) {
            let coefficient = of(*label);
            if coefficient != 0.0 {
                for (own, cell) in own.iter_mut().zip(cells) {
                    *own += coefficient * cell;
                }
            }
        }
    }

    /// The non-binding rows, as `(row number, slack)`.
    pub(crate) fn slacks(&self) -> impl Iterator<Item = (usize, f64)> {
        let rows = self.row_labels.iter().enumerate();
        rows.filter_map(|(row, label)| {
            let number = label.checked_sub(self.columns)?;
            Some((number, self.cell(OBJECTIVES + row, self.columns)))
        })
    }

    /// The binding rows, as `(row number, dual value for the first objective)`.
    pub(crate) fn binding(&self) -> impl Iterator<Item = (usize, f64)> {
        let columns = self.column_labels.iter().enumerate();
        columns.filter_map(|(column, label)| {
            let number = label.checked_sub(self.columns)?;
            Some((number, self.cell(0, column)))
        })
    }

    /// The reduced cost of a variable for the first objective.
    pub(crate) fn cost_of(&self, variable: usize) -> f64 {
        let column = index_of(&self.column_labels, variable);
        column.map_or(0.0, |column| self.cell(0, column))
    }

    /// Pivots `variable` into the basis and makes `row` binding, unless the pivot element is too
    /// small.
    pub(crate) fn exchange(&mut self, row: usize, variable: usize) {
        let row = index_of(&self.row_labels, self.columns + row);
        let column = index_of(&self.column_labels, variable);
        let both = row.zip(column);
        let has =
            |(row, column): &(usize, usize)| self.cell(OBJECTIVES + row, *column).abs() > PIVOT_MIN;
        if let Some((row, column)) = both.filter(has) {
            self.pivot(row, column);
        }
    }

    /// Drops a row with the dual value zero.
    pub(crate) fn release(&mut self, row: usize) {
        let label = self.columns + row;
        if let Some(column) = index_of(&self.column_labels, label) {
            // If it binds, another row must bind in its place.
            let size = |row: usize| self.cell(OBJECTIVES + row, column).abs();
            let rows = 0..self.row_labels.len();
            let largest =
                rows.reduce(|best, next| if size(next) > size(best) { next } else { best });
            if let Some(largest) = largest {
                self.pivot(largest, column);
            }
        }

        if let Some(row) = index_of(&self.row_labels, label) {
            let width = self.columns + 1;
            let last = self.cells.len() - width;
            self.cells.copy_within(last.., (OBJECTIVES + row) * width);
            self.cells.truncate(last);
            self.row_labels.swap_remove(row);
        }
    }

    /// Adopts the basis of another dictionary with the same rows, in as few pivots as possible. The
    /// result is free of the other's accumulated rounding errors.
    pub(crate) fn adopt_basis(&mut self, other: &Self) {
        // The variables that are basic in `other`, but not yet here.
        let mut is_open = vec![false; self.columns];
        for label in &other.row_labels {
            if let Some(is_open) = is_open.get_mut(*label) {
                *is_open = true;
            }
        }

        for (row, _) in other.binding() {
            let Some(row) = index_of(&self.row_labels, self.columns + row) else {
                continue;
            };
            let mut best = None;
            let mut largest = PIVOT_MIN * PIVOT_MIN;
            for (column, label) in self.column_labels.iter().enumerate() {
                let size = self.cell(OBJECTIVES + row, column).abs();
                if size > largest && is_open.get(*label) == Some(&true) {
                    largest = size;
                    best = Some((column, *label));
                }
            }

            // If the basis is singular, the row does not bind.
            if let Some((column, label)) = best {
                if let Some(is_open) = is_open.get_mut(label) {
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
    pub(crate) fn solve(&mut self, ceiling: f64) -> SolverStatus {
        let pivots = pivots_max(self.row_labels.len(), self.columns);
        self.solve_within(pivots, ceiling)
    }

    /// Like [`solve`](Self::solve), with a given pivot limit. Call it again to continue.
    pub(crate) fn solve_within(&mut self, pivots: usize, ceiling: f64) -> SolverStatus {
        for _ in 0..pivots {
            let Some(row) = self.leaving() else {
                return SolverStatus::Optimal;
            };
            let Some(column) = self.entering(row) else {
                return SolverStatus::Infeasible;
            };
            self.pivot(row, column);
            self.pivots += 1;
            if self.cell(0, self.columns) > ceiling {
                return SolverStatus::AboveCeiling;
            }
        }
        SolverStatus::PivotLimit
    }

    /// The row with the lowest slack, if one is below zero.
    fn leaving(&self) -> Option<usize> {
        let mut lowest = (-FEASIBILITY_TOLERANCE, None);
        for row in 0..self.row_labels.len() {
            let slack = self.cell(OBJECTIVES + row, self.columns);
            if slack < lowest.0 {
                lowest = (slack, Some(row));
            }
        }
        lowest.1
    }

    /// The lexicographic ratio test. Ties go to the largest pivot element, then to the lowest
    /// label.
    fn entering(&self, row: usize) -> Option<usize> {
        let mut best: Option<(usize, f64, [f64; OBJECTIVES])> = None;
        for column in 0..self.columns {
            let coefficient = self.cell(OBJECTIVES + row, column);
            if coefficient <= PIVOT_MIN {
                continue;
            }

            let mut ratios = [0.0; OBJECTIVES];
            for (objective, ratio) in ratios.iter_mut().enumerate() {
                // Later ratios may be negative: only the first nonzero entry of a column must be
                // positive.
                *ratio = self.cell(objective, column) / coefficient;
            }
            // The first ratio can be negative only through rounding. Using it would lower the
            // objective, and could cause cycling.
            let [first, ..] = &mut ratios;
            *first = first.max(0.0);

            let is_better = best.as_ref().is_none_or(|(kept, largest, least)| {
                for (ratio, least) in ratios.iter().zip(least) {
                    if (ratio - least).abs() > TIE_TOLERANCE {
                        return ratio < least;
                    }
                }
                if (coefficient - largest).abs() > TIE_TOLERANCE {
                    return coefficient > *largest;
                }
                self.column_labels.get(column) < self.column_labels.get(*kept)
            });
            if is_better {
                best = Some((column, coefficient, ratios));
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

        let (label, other) = (self.row_labels.get_mut(row), self.column_labels.get_mut(column));
        if let (Some(label), Some(other)) = (label, other) {
            core::mem::swap(label, other);
        }
    }

    fn cell(&self, row: usize, column: usize) -> f64 {
        let at = row * (self.columns + 1) + column;
        self.cells.get(at).copied().unwrap_or(0.0)
    }

    /// The values of all variables.
    pub(crate) fn values(&self) -> Vec<f64> {
        let mut values = vec![0.0; self.columns];
        for (row, label) in self.row_labels.iter().enumerate() {
            if let Some(value) = values.get_mut(*label) {
                *value = self.cell(OBJECTIVES + row, self.columns).max(0.0);
            }
        }
        values
    }

    /// The dual value of each row: the decrease of the first objective if the row were relaxed by
    /// one unit.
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

fn index_of(labels: &[usize], label: usize) -> Option<usize> {
    labels.iter().position(|it| *it == label)
}

#[cfg(test)]
mod tests {
    use super::{Simplex, SolverStatus};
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
    fn solve_finds_lexicographic_optimum_and_duals() {
        // Minimize 2x + 3y subject to x + y >= 4 and x + 3y >= 6. The optimum is (3, 1), with duals
        // 3/2 and 1/2.
        let rows: [(&[f64], f64); 2] = [(&[1.0, 1.0], 4.0), (&[1.0, 3.0], 6.0)];
        let mut both = program([&[2.0, 3.0], &[0.0; 2], &[0.0; 2]], &rows);
        assert_eq!(both.solve(f64::INFINITY), SolverStatus::Optimal);
        let near = |values: Vec<f64>, expected: [f64; 2]| {
            let difference = values.iter().zip(expected);
            difference.map(|(one, other)| (one - other).abs()).sum::<f64>() < 1e-12
        };
        assert!(near(both.values(), [3.0, 1.0]));
        assert!(near(both.prices(), [1.5, 0.5]));

        // Among the minima of the first objective the second decides, then the third.
        let rows: [(&[f64], f64); 1] = [(&[1.0, 1.0, 1.0], 1.0)];
        let mut ordered = program([&[1.0, 1.0, 1.0], &[3.0, 2.0, 2.0], &[0.0, 5.0, 4.0]], &rows);
        assert_eq!(ordered.solve(f64::INFINITY), SolverStatus::Optimal);
        assert_eq!(ordered.values(), [0.0, 0.0, 1.0]);
    }

    #[test]
    fn solve_detects_infeasibility_and_ceiling() {
        let rows: [(&[f64], f64); 2] = [(&[1.0, 1.0], 2.0), (&[-1.0, -1.0], -1.0)];
        let costs: [&[f64]; 3] = [&[1.0, 1.0], &[0.0; 2], &[0.0; 2]];
        assert_eq!(program(costs, &rows).solve(f64::INFINITY), SolverStatus::Infeasible);
        let rows: [(&[f64], f64); 1] = [(&[1.0, 1.0], 2.0)];
        assert_eq!(program(costs, &rows).solve(1.5), SolverStatus::AboveCeiling);
        assert_eq!(program(costs, &rows).solve(2.5), SolverStatus::Optimal);
    }

    #[test]
    fn incremental_rows_and_rebuild_preserve_solution() {
        let costs: [&[f64]; 3] = [&[2.0, 3.0, 4.0], &[0.0; 3], &[0.0; 3]];
        let rows: [(&[f64], f64); 4] = [
            (&[1.0, 1.0, 0.0], 4.0),
            (&[1.0, 3.0, 1.0], 6.0),
            (&[0.0, 1.0, 2.0], 5.0),
            (&[-1.0, 0.0, -1.0], -4.0),
        ];
        let mut at_once = program(costs, &rows);
        assert_eq!(at_once.solve(f64::INFINITY), SolverStatus::Optimal);

        let mut later = program(costs, &rows[..1]);
        for (row, least) in &rows[1..] {
            assert_eq!(later.solve(f64::INFINITY), SolverStatus::Optimal);
            later.row(*least, row.iter().copied().enumerate());
        }
        assert_eq!(later.solve(f64::INFINITY), SolverStatus::Optimal);

        let mut again = program(costs, &rows);
        again.adopt_basis(&later);
        assert_eq!(
            (again.pivots(), again.solve(f64::INFINITY)),
            (later.pivots(), SolverStatus::Optimal)
        );
        assert_eq!(again.pivots(), later.pivots());
        for other in [later, again] {
            let pairs = at_once.values().into_iter().chain(at_once.prices());
            let pairs = pairs.zip(other.values().into_iter().chain(other.prices()));
            let difference = pairs.map(|(one, other)| (one - other).abs()).sum::<f64>();
            assert!(difference < 1e-12, "{at_once:?} {other:?}");
        }
    }
}
