//! Inverse transform sampling of delays, from a quantile table with cubic Hermite interpolation.
//!
//! The table has 1,024 cells of equal probability. A cell is interpolated if the error is at most
//! 2^-20 in probability. Up to 16 of the other cells are subdivided into 256 cells each, by the
//! same rule. In the remaining cells, the CDF is inverted numerically for each draw. The extreme
//! tail is always inverted, with additional random bits. Sampled delays therefore follow the
//! distribution within 10^-6, a difference that would take 10^11 trials to detect.

use alloc::vec::Vec;

use crate::Distribution;
use crate::splitmix::mix;

/// The number of random bits that select a cell. `PART_BITS` more select a subcell.
const CELL_BITS: u32 = 10;
const PART_BITS: u32 = 8;
/// The maximum number of subdivided cells.
const DIVIDED_MAX: usize = 16;
const ERROR_MAX: f64 = 1.0 / 1_048_576.0;
const TWO_POW_MINUS_32: f64 = 1.0 / 4_294_967_296.0;
const TWO_POW_MINUS_64: f64 = TWO_POW_MINUS_32 * TWO_POW_MINUS_32;

#[derive(Clone, Debug)]
pub(super) struct Table {
    distribution: Distribution,
    cells: Vec<Cell>,
    divided: Vec<Vec<Cell>>,
    /// The starts of the cells, and the end of the last.
    starts: Vec<f64>,
}

/// Polynomial coefficients in the local coordinate of the cell, which is in [0, 1). In a cell
/// without a cubic, the first is NaN and the second is the index of its subdivision, or negative.
#[derive(Clone, Copy, Debug)]
#[repr(align(32))]
struct Cell([f64; 4]);

impl Cell {
    const NO_CUBIC: Self = Self([f64::NAN, -1.0, 0.0, 0.0]);

    #[inline]
    fn at(&self, part: f64) -> f64 {
        let [a, b, c, d] = self.0;
        a + part * (b + part * (c + part * d))
    }
}

impl Table {
    pub(super) fn new(distribution: Distribution) -> Self {
        let count = 1 << CELL_BITS;
        let (mut cells, starts) = cells(&distribution, 0.0, 1.0, count);
        let mut divided = Vec::new();
        let width = 1.0 / f64::from(count);
        for (index, cell) in cells.iter_mut().enumerate().rev() {
            if cell.0[0].is_nan() && divided.len() < DIVIDED_MAX {
                cell.0[1] = divided.len() as f64;
                let (low, parts) = (index as f64 * width, 1 << PART_BITS);
                divided.push(self::cells(&distribution, low, width, parts).0);
            }
        }
        Self { distribution, cells, divided, starts }
    }

    pub(super) const fn distribution(&self) -> &Distribution {
        &self.distribution
    }

    /// The delay at the quantile `word` / 2^32.
    #[inline]
    pub(super) fn delay(&self, word: u32) -> f64 {
        let index = (word >> (32 - CELL_BITS)) as usize;
        let Some(cell) = self.cells.get(index) else {
            return 0.0;
        };
        const PART: f64 = 1.0 / (1_u32 << (32 - CELL_BITS)) as f64;
        let part = ((word << CELL_BITS) >> CELL_BITS) as i32 as f64 * PART;
        let delay = cell.at(part);
        if delay.is_nan() { self.delay_slow(word, cell) } else { delay }
    }

    /// The delay in a cell without a cubic.
    #[cold]
    #[inline(never)]
    fn delay_slow(&self, word: u32, cell: &Cell) -> f64 {
        let division = cell.0[1];
        if division >= 0.0
            && let Some(parts) = self.divided.get(division as usize)
        {
            let rest = word << CELL_BITS;
            const PART: f64 = 1.0 / (1_u64 << (32 - PART_BITS)) as f64;
            let part = f64::from((rest << PART_BITS) >> PART_BITS) * PART;
            let index = (rest >> (32 - PART_BITS)) as usize;
            let delay = parts.get(index).map_or(f64::NAN, |cell| cell.at(part));
            if !delay.is_nan() {
                return delay;
            }
        }
        self.solve(word)
    }

    /// Inverts the CDF numerically. Derives 32 more bits from `word` to resolve the extreme tail.
    fn solve(&self, word: u32) -> f64 {
        let more = mix(u64::from(word) ^ 0x5f3d_9a1c_0000_0000) >> 32;
        let long = (u64::from(word) << 32) | more;
        let tail = (!long as f64 + 0.5) * TWO_POW_MINUS_64;
        let index = (word >> (32 - CELL_BITS)) as usize;
        match (self.starts.get(index), self.starts.get(index + 1)) {
            (Some(&low), Some(&high)) if high.is_finite() => {
                self.distribution.tail_quantile_between(tail, low, high)
            }
            _ => self.distribution.tail_quantile(tail),
        }
    }
}

/// Cells of equal probability between `low` and `low + width`, and the start of each.
fn cells(distribution: &Distribution, low: f64, width: f64, count: u32) -> (Vec<Cell>, Vec<f64>) {
    let tail = |index: f64| (1.0 - low) - width * (index / f64::from(count));
    let quantile = |index: u32, last: f64| {
        let tail = tail(f64::from(index));
        if tail <= 0.0 { f64::INFINITY } else { distribution.tail_quantile_after(tail, last) }
    };

    let mut starts = Vec::with_capacity(count as usize + 1);
    let mut last = distribution.tail_quantile(1.0 - low);
    starts.push(last);
    for index in 1..=count {
        last = quantile(index, last);
        starts.push(last);
    }

    let slope = |at: f64| width / f64::from(count) / distribution.density(at);
    let cell = |index: usize| -> Option<Cell> {
        let (start, end) = (*starts.get(index)?, *starts.get(index + 1)?);
        let rise = end - start;
        if rise == 0.0 {
            return Some(Cell([start, 0.0, 0.0, 0.0]));
        }

        // Take the end slope from the left, because the density may jump there.
        let (first, second) = (slope(start), slope(end - 1e-9 * rise));
        // The cubic is only guaranteed to be monotonic within these slopes (Fritsch and Carlson
        // 1980).
        if !(first <= 3.0 * rise && second <= 3.0 * rise) {
            return None;
        }

        let cell =
            Cell([start, first, 3.0 * rise - 2.0 * first - second, first + second - 2.0 * rise]);
        let is_accurate = |part: f64| {
            let found = distribution.survival(cell.at(part));
            (found - tail(index as f64 + part)).abs() <= ERROR_MAX
        };
        [0.2, 0.5, 0.8].into_iter().all(is_accurate).then_some(cell)
    };

    let each = (0..count as usize).map(|index| cell(index).unwrap_or(Cell::NO_CUBIC));
    (each.collect(), starts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Fit;

    #[test]
    fn table_matches_distribution_within_error_bound() {
        let empirical = Distribution::empirical(&[1.0, 1.0, 2.0, 7.0]).unwrap();
        let log_normal = Distribution::log_normal(2.0, 0.7).unwrap();
        let disk = Fit::LnkdDisk.wars().unwrap().write;
        for distribution in [disk, log_normal, empirical] {
            let table = Table::new(distribution.clone());
            let mut last = 0.0;
            for k in 0..100_000_u32 {
                let word = k * (u32::MAX / 100_000) + k % 3;
                let delay = table.delay(word);
                assert!(delay >= last * (1.0 - 1e-15), "delays are not monotonic");
                last = delay;

                let tail = (f64::from(!word) + 0.5) * TWO_POW_MINUS_32;
                // At an atom, the survival function is the probability left beyond it.
                let (above, below) = (
                    distribution.survival(delay * (1.0 - 1e-12)),
                    distribution.survival(delay * (1.0 + 1e-12)),
                );
                let near = tail <= above + 2.0 * ERROR_MAX && tail >= below - 2.0 * ERROR_MAX;
                assert!(near, "{word}: {delay} {tail} {above} {below}");
            }

            // The end of the tail is exact.
            let tail = distribution.survival(table.delay(u32::MAX - (1 << 10)));
            if distribution.atoms().is_empty() {
                assert!((tail / (f64::from(1_u32 << 10) * TWO_POW_MINUS_32) - 1.0).abs() < 1e-3);
            }
        }
    }
}
