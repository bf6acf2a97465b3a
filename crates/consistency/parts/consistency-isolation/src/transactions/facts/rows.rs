//! A jagged array: items grouped by row number in one vector.

use alloc::{vec, vec::Vec};

/// Marks the absence of a transaction, entry, version or list.
pub(crate) const NONE: u32 = u32::MAX;

/// A fixed number of rows. Each keeps its items in insertion order.
#[derive(Clone, Debug)]
pub(crate) struct Rows<T> {
    starts: Vec<u32>,
    items: Vec<T>,
}

impl<T: Copy> Rows<T> {
    /// Groups pairs of row and item. The iterator must yield the same items each time. O(rows +
    /// items).
    pub(crate) fn group<I: Iterator<Item = (u32, T)>>(
        rows_count: usize,
        placeholder: T,
        items: impl Fn() -> I,
    ) -> Self {
        let mut starts = vec![0_u32; rows_count.saturating_add(1)];
        for (row, _) in items() {
            starts[row as usize] += 1;
        }

        // Turn the counts into start offsets. Filling a row advances its offset to the row's end.
        let mut sum = 0_u32;
        for start in &mut starts {
            let count = *start;
            *start = sum;
            sum = sum.wrapping_add(count);
        }

        let mut grouped = vec![placeholder; sum as usize];
        for (row, item) in items() {
            let index = starts[row as usize];
            grouped[index as usize] = item;
            starts[row as usize] += 1;
        }

        // Each start has moved to its row's end, which is the next row's beginning.
        starts.rotate_right(1);
        starts[0] = 0;
        Self { starts, items: grouped }
    }

    fn range(&self, row: u32) -> core::ops::Range<usize> {
        let start = at(&self.starts, row);
        let end = at(&self.starts, row.saturating_add(1));
        if end == NONE { 0..0 } else { start as usize..end as usize }
    }

    pub(crate) fn row(&self, row: u32) -> &[T] {
        &self.items[self.range(row)]
    }

    pub(crate) fn row_mut(&mut self, row: u32) -> &mut [T] {
        let range = self.range(row);
        &mut self.items[range]
    }

    /// Calls `visit` on each row.
    pub(crate) fn each_row(&mut self, visit: &mut dyn FnMut(&mut [T])) {
        for row in 0..self.starts.len().saturating_sub(1) as u32 {
            visit(self.row_mut(row));
        }
    }

    pub(crate) const fn items_count(&self) -> usize {
        self.items.len()
    }
}

/// The number at this index, or [`NONE`] if the index is a sentinel.
pub(crate) fn at(numbers: &[u32], index: u32) -> u32 {
    numbers.get(index as usize).copied().unwrap_or(NONE)
}

pub(crate) fn put(numbers: &mut [u32], index: u32, number: u32) {
    if let Some(slot) = numbers.get_mut(index as usize) {
        *slot = number;
    }
}

/// The count at this index, or zero if it is out of range.
pub(crate) fn count_at(counts: &[u32], index: usize) -> u32 {
    counts.get(index).copied().unwrap_or(0)
}
