//! A bounds-checked reader for untrusted input.

use super::leb128::{self, BYTES_MAX, CONTINUES};
use crate::{ClockError, Defect};

/// A cursor over encoded bytes that tracks its offset for error messages.
///
/// ```
/// use clocks::wire::Reader;
///
/// let mut input = Reader::new(&[0xac, 0x02, 7]);
/// assert_eq!(input.u64()?, 300);
/// assert_eq!(input.left(), 1);
/// assert!(input.finish().is_err());
/// # Ok::<(), clocks::ClockError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    offset: usize,
}

impl<'a> Reader<'a> {
    /// Reads from the front of `bytes`.
    #[must_use]
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, offset: 0 }
    }

    /// Reads one byte.
    ///
    /// # Errors
    ///
    /// [`Defect::Ended`].
    pub fn u8(&mut self) -> Result<u8, ClockError> {
        let byte = self.bytes.get(self.offset).copied();
        let byte = byte.ok_or_else(|| self.malformed(Defect::Ended))?;
        self.offset += 1;
        Ok(byte)
    }

    /// Reads a LEB128 number.
    ///
    /// # Errors
    ///
    /// [`Defect::Ended`]; [`Defect::TooLarge`] above 64 bits; [`Defect::Overlong`] if the last byte
    /// is a redundant zero.
    #[inline(always)]
    pub fn u64(&mut self) -> Result<u64, ClockError> {
        let Some((number, rest)) = leb128::read(self.rest()) else {
            return Err(self.reject_number());
        };
        self.advance_to(rest);
        Ok(number)
    }

    /// Reads a LEB128 number into each item of `out`, and returns the bitwise OR of the numbers.
    #[inline]
    pub(crate) fn fill<T>(
        &mut self,
        out: &mut [T],
        convert: impl Fn(u64) -> T,
    ) -> Result<u64, ClockError> {
        let mut rest = self.rest();
        let mut bound = 0;
        for item in out {
            let Some((number, after)) = leb128::read(rest) else {
                self.advance_to(rest);
                return Err(self.reject_number());
            };
            *item = convert(number);
            bound |= number;
            rest = after;
        }
        self.advance_to(rest);
        Ok(bound)
    }

    /// Reads an item count of at most `count_max`, for items of at least `bytes_min` bytes each.
    ///
    /// It checks that the remaining input can hold that many items, so it is safe to reserve space
    /// for them.
    ///
    /// # Errors
    ///
    /// Any error of [`u64`](Self::u64); [`Defect::TooMany`].
    #[inline(always)]
    pub fn count(&mut self, bytes_min: usize, count_max: usize) -> Result<usize, ClockError> {
        let count = self.u64()?;
        let possible = self.left().checked_div(bytes_min).unwrap_or(usize::MAX);
        match usize::try_from(count) {
            Ok(count) if count <= possible.min(count_max) => Ok(count),
            _ => Err(self.malformed_before(Defect::TooMany)),
        }
    }

    /// Reads `length` raw bytes.
    ///
    /// # Errors
    ///
    /// [`Defect::Ended`].
    #[inline]
    pub fn bytes(&mut self, length: usize) -> Result<&'a [u8], ClockError> {
        let end = self.offset.checked_add(length);
        let bytes = end.and_then(|end| self.bytes.get(self.offset..end));
        let bytes = bytes.ok_or_else(|| self.malformed(Defect::Ended))?;
        self.offset += length;
        Ok(bytes)
    }

    /// Checks that all input was consumed.
    ///
    /// # Errors
    ///
    /// [`Defect::Surplus`] if bytes are left.
    #[inline]
    pub fn finish(&self) -> Result<(), ClockError> {
        if self.left() == 0 { Ok(()) } else { Err(self.malformed(Defect::Surplus)) }
    }

    /// The number of bytes left.
    #[must_use]
    pub const fn left(&self) -> usize {
        self.bytes.len().saturating_sub(self.offset)
    }

    /// The offset of the next byte.
    #[must_use]
    pub const fn offset(&self) -> usize {
        self.offset
    }

    /// Creates an error located at the next byte.
    #[must_use]
    pub const fn malformed(&self, defect: Defect) -> ClockError {
        let offset = self.offset;
        ClockError::Malformed { offset, defect }
    }

    /// Creates an error located at the byte just read.
    #[must_use]
    pub const fn malformed_before(&self, defect: Defect) -> ClockError {
        let offset = self.offset.saturating_sub(1);
        ClockError::Malformed { offset, defect }
    }

    /// The unread bytes.
    #[inline]
    pub(crate) fn rest(&self) -> &'a [u8] {
        &self.bytes[self.offset..]
    }

    /// Consumes everything before `rest`, which is a suffix of the input.
    #[inline]
    const fn advance_to(&mut self, rest: &[u8]) {
        self.offset = self.bytes.len() - rest.len();
    }

    /// Consumes an invalid number up to its defect, and returns the error.
    #[cold]
    fn reject_number(&mut self) -> ClockError {
        for (index, &byte) in self.rest().iter().enumerate() {
            self.offset += 1;
            if byte == 0 {
                return self.malformed_before(Defect::Overlong);
            }
            if index + 1 == BYTES_MAX {
                return self.malformed_before(Defect::TooLarge);
            }
            debug_assert!(byte >= CONTINUES, "the number is invalid");
        }
        self.malformed(Defect::Ended)
    }
}
