//! Delta encoding of sorted actor IDs.

use alloc::string::String;
use alloc::vec::Vec;

use super::{Reader, leb128, write_count, write_u64};
use crate::{Actor, ClockError, Defect};

/// An actor ID that can be encoded as part of a strictly sorted list.
///
/// Integers are encoded as the gap to their predecessor, so an unsorted list cannot be represented.
/// Strings are length-prefixed.
///
/// ```
/// use clocks::wire::{Reader, WireActor};
///
/// let mut out = Vec::new();
/// 1_000_u64.encode_after(None, &mut out);
/// 1_001_u64.encode_after(Some(&1_000), &mut out);
/// assert_eq!(out.len(), 2 + 1);
///
/// let mut input = Reader::new(&out);
/// let first = u64::decode_after(None, &mut input)?;
/// assert_eq!(u64::decode_after(Some(&first), &mut input)?, 1_001);
/// # Ok::<(), clocks::ClockError>(())
/// ```
pub trait WireActor: Ord + Clone {
    /// The minimum encoded size of an ID.
    const BYTES_MIN: usize = 1;

    /// Appends this name, which comes after `previous` in a sorted list.
    fn encode_after(&self, previous: Option<&Self>, out: &mut Vec<u8>);

    /// Reads the name that comes after `previous`.
    ///
    /// # Errors
    ///
    /// [`ClockError::Malformed`]; with [`Defect::NotSorted`] if it does not come after `previous`.
    fn decode_after(previous: Option<&Self>, input: &mut Reader<'_>) -> Result<Self, ClockError>;

    /// If `bytes` begin with what [`encode_after`](Self::encode_after) writes for this name, returns
    /// the bytes after it. `previous` must be less than `self`.
    ///
    /// It lets [`VersionVector::merge_bytes`](crate::VersionVector::merge_bytes) recognize a known
    /// actor without allocating. `None`, the default, is always correct: the caller then decodes.
    ///
    /// ```
    /// use clocks::wire::WireActor;
    ///
    /// assert_eq!(String::from("bob").strip_after(None, b"\x03bob!"), Some(&b"!"[..]));
    /// assert_eq!(String::from("bo").strip_after(None, b"\x03bob!"), None);
    /// ```
    fn strip_after<'a>(&self, previous: Option<&Self>, bytes: &'a [u8]) -> Option<&'a [u8]> {
        let _ = (previous, bytes);
        None
    }
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl WireActor for $number {
            #[inline]
            fn encode_after(&self, previous: Option<&Self>, out: &mut Vec<u8>) {
                let gap = match previous {
                    None => *self,
                    // IDs strictly increase, so the smallest difference, 1, is encoded as 0.
                    Some(previous) => self.wrapping_sub(*previous).wrapping_sub(1),
                };
                write_u64(gap as u64, out);
            }

            fn decode_after(
                previous: Option<&Self>,
                input: &mut Reader<'_>,
            ) -> Result<Self, ClockError> {
                let gap = input.u64()?;
                let number = Self::try_from(gap).ok().and_then(|gap| match previous {
                    None => Some(gap),
                    Some(previous) => previous.checked_add(1)?.checked_add(gap),
                });
                number.ok_or_else(|| input.malformed_before(Defect::TooLarge))
            }

            #[inline]
            fn strip_after<'a>(
                &self,
                previous: Option<&Self>,
                bytes: &'a [u8],
            ) -> Option<&'a [u8]> {
                let smallest = previous.map_or(Some(0), |previous| previous.checked_add(1))?;
                strip_number(self.checked_sub(smallest)? as u64, bytes)
            }
        }
    )*};
}

numbers!(u8, u16, u32, u64, usize);

/// A fixed-length name, such as a UUID, is encoded verbatim.
impl<const N: usize> WireActor for [u8; N] {
    const BYTES_MIN: usize = N;

    fn encode_after(&self, _previous: Option<&Self>, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }

    fn decode_after(previous: Option<&Self>, input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let bytes = input.bytes(N)?;
        let name = Self::try_from(bytes).map_err(|_| input.malformed(Defect::Ended))?;
        if previous.is_some_and(|previous| name <= *previous) {
            return Err(input.malformed(Defect::NotSorted));
        }
        Ok(name)
    }

    fn strip_after<'a>(&self, _previous: Option<&Self>, bytes: &'a [u8]) -> Option<&'a [u8]> {
        bytes.strip_prefix(self)
    }
}

impl WireActor for String {
    #[inline]
    fn encode_after(&self, _previous: Option<&Self>, out: &mut Vec<u8>) {
        write_count(self.len(), out);
        out.extend_from_slice(self.as_bytes());
    }

    // Prefix compression would save bytes, but would let a small input decode to a large
    // allocation.
    fn decode_after(previous: Option<&Self>, input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let length = input.count(1, usize::MAX)?;
        let name = core::str::from_utf8(input.bytes(length)?);
        let name = name.map_err(|_| input.malformed(Defect::NotText))?;
        if previous.is_some_and(|previous| name <= previous.as_str()) {
            return Err(input.malformed(Defect::NotSorted));
        }
        Ok(Self::from(name))
    }

    #[inline]
    fn strip_after<'a>(&self, _previous: Option<&Self>, bytes: &'a [u8]) -> Option<&'a [u8]> {
        strip_number(self.len() as u64, bytes)?.strip_prefix(self.as_bytes())
    }
}

/// The incarnation is absolute for a new ID, and delta-encoded within one ID.
impl<I: WireActor> WireActor for Actor<I> {
    // A later incarnation of the same ID takes a flag byte and a gap.
    const BYTES_MIN: usize = 2;

    fn encode_after(&self, previous: Option<&Self>, out: &mut Vec<u8>) {
        // A flag byte indicates whether the ID equals that of the previous actor.
        match previous.filter(|previous| previous.id == self.id) {
            Some(previous) => {
                out.push(1);
                let gap = self.incarnation.wrapping_sub(previous.incarnation);
                write_u64(gap.wrapping_sub(1), out);
            }
            None => {
                out.push(0);
                let previous = previous.map(|previous| &previous.id);
                self.id.encode_after(previous, out);
                write_u64(self.incarnation, out);
            }
        }
    }

    fn decode_after(previous: Option<&Self>, input: &mut Reader<'_>) -> Result<Self, ClockError> {
        match (input.u8()?, previous) {
            (1, Some(previous)) => {
                let gap = input.u64()?;
                let next = previous.incarnation.checked_add(1);
                let incarnation = next.and_then(|next| next.checked_add(gap));
                let incarnation =
                    incarnation.ok_or_else(|| input.malformed_before(Defect::TooLarge))?;
                Ok(Self::new(previous.id.clone(), incarnation))
            }
            (0, previous) => {
                let id = I::decode_after(previous.map(|previous| &previous.id), input)?;
                Ok(Self::new(id, input.u64()?))
            }
            _ => Err(input.malformed_before(Defect::UnknownTag)),
        }
    }

    fn strip_after<'a>(&self, previous: Option<&Self>, bytes: &'a [u8]) -> Option<&'a [u8]> {
        match (bytes.split_first()?, previous.filter(|previous| previous.id == self.id)) {
            ((1, rest), Some(previous)) => {
                self.incarnation.strip_after(Some(&previous.incarnation), rest)
            }
            ((0, rest), None) => {
                let rest = self.id.strip_after(previous.map(|previous| &previous.id), rest)?;
                strip_number(self.incarnation, rest)
            }
            _ => None,
        }
    }
}

/// The bytes after the first number, if that is `expected`.
#[inline(always)]
fn strip_number(expected: u64, bytes: &[u8]) -> Option<&[u8]> {
    let (number, rest) = leb128::read(bytes)?;
    (number == expected).then_some(rest)
}
