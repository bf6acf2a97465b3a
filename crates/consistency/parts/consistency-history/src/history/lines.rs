//! Compact storage of line numbers, about one byte each.
//!
//! Line numbers increase, so their differences are stored as LEB128 varints. Every 64th entry has
//! an anchor: its line, and the offset of the next difference. Only events that were sorted by
//! timestamp have decreasing lines; these are stored uncompressed.

use alloc::vec::Vec;

const ANCHOR_EVERY: usize = 64;

/// The line of each event or transaction in its file, in the order of the file.
///
/// ```
/// use consistency::Value;
/// use consistency::history::{Lines, OperationsBuilder};
/// use consistency::model::CasRegister;
///
/// let model = CasRegister::new(Value::Nil);
/// let (_, lines): (_, Lines) = OperationsBuilder::new(&model).finish();
/// assert_eq!(lines.get(0), None);
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lines {
    anchors: Vec<(u64, usize)>,
    differences: Vec<u8>,
    length: usize,
    last: u64,
    /// Uncompressed lines, for reordered events. Empty otherwise.
    unsorted: Vec<u64>,
}

impl Lines {
    pub(crate) const fn new() -> Self {
        Self {
            anchors: Vec::new(),
            differences: Vec::new(),
            length: 0,
            last: 0,
            unsorted: Vec::new(),
        }
    }

    /// Stores lines that need not be ascending.
    pub(crate) fn in_any_order(lines: Vec<u64>) -> Self {
        Self { unsorted: lines, ..Self::new() }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.length == 0 && self.unsorted.is_empty()
    }

    /// Adds the next line. A number below the previous line counts as the previous line.
    #[inline(always)]
    pub(crate) fn push(&mut self, line: u64) {
        let line = line.max(self.last);
        if self.length.is_multiple_of(ANCHOR_EVERY) {
            self.anchors.push((line, self.differences.len()));
        } else {
            let mut difference = line.saturating_sub(self.last);
            while difference > 0x7f {
                self.differences.push(difference as u8 | 0x80);
                difference >>= 7;
            }
            self.differences.push(difference as u8);
        }

        self.length = self.length.saturating_add(1);
        self.last = line;
    }

    /// The line of the entry at this index, from 1. O(1): it adds at most 63 differences.
    #[must_use]
    pub fn get(&self, index: usize) -> Option<u64> {
        if index >= self.length {
            return self.unsorted.get(index).copied();
        }

        let (anchor, start) = *self.anchors.get(index / ANCHOR_EVERY)?;
        let mut line = anchor;
        let mut bytes = self.differences.get(start..)?.iter();
        for _ in 0..index % ANCHOR_EVERY {
            let mut shift = 0_u32;
            loop {
                let byte = *bytes.next()?;
                line = line.saturating_add(u64::from(byte & 0x7f).checked_shl(shift).unwrap_or(0));
                if byte & 0x80 == 0 {
                    break;
                }
                shift = shift.saturating_add(7);
            }
        }
        Some(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_numbers_round_trip() {
        let mut lines = Lines::new();
        let mut expected = Vec::new();
        let mut line = 1;
        for index in 0..1_000_u64 {
            line += [0, 1, 1, 2, 127, 128, 16_384, 1 << 40][(index % 8) as usize];
            lines.push(line);
            expected.push(Some(line));
        }

        let got: Vec<_> = (0..1_000).map(|index| lines.get(index)).collect();
        assert_eq!(got, expected);
        assert_eq!(lines.get(1_000), None);
    }
}
