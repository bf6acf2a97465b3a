//! A compact, canonical binary encoding.
//!
//! Integers are LEB128: seven bits per byte, least significant first, with the high bit set on all
//! but the last byte. Sorted numeric actor IDs are delta-encoded.
//!
//! Decoding rejects any bytes that encoding would not produce, so a decoded value re-encodes to the
//! same bytes. Equal bytes imply equal values. The converse fails where equality ignores part of
//! the encoding: the width of a [`VectorClock`](crate::VectorClock), and the past of a
//! [`DottedVersionVector`](crate::dots::DottedVersionVector). To sign or deduplicate encoded
//! clocks, use a single width, as the clocks of one [`Roster`](crate::Roster) do.
//!
//! ```
//! use clocks::{VectorClock, wire::Wire};
//!
//! let (narrow, wide) = (VectorClock::from_counters(&[1])?, VectorClock::from_counters(&[1, 0])?);
//! assert_eq!(narrow, wide);
//! assert_ne!(narrow.to_bytes(), wide.to_bytes());
//! # Ok::<(), clocks::ClockError>(())
//! ```
//!
//! Decoding is safe for untrusted input: it never panics, and allocates at most a small multiple of
//! the input size.
//!
//! A vector clock also has a faster, [packed](crate::VectorClock::encode_packed) encoding, and can
//! [merge](crate::VectorClock::merge_bytes) either one without decoding it first.

mod actor;
mod bloom;
mod delta_stream;
mod dots;
mod dotted;
mod dvv_set;
mod events;
mod hlc;
mod itc;
pub(crate) mod leb128;
mod matrix;
pub(crate) mod packed;
mod reader;
mod roster;
mod sparse;
mod truncated;
mod value;
mod vector;

use alloc::vec::Vec;

pub use actor::WireActor;
pub use delta_stream::{Acknowledgement, DeltaReceiver, DeltaSender};
pub use reader::Reader;

use crate::ClockError;

/// A value with a compact encoding.
///
/// ```
/// use clocks::{VectorClock, wire::Wire};
///
/// let clock = VectorClock::from_counters(&[4, 0, 300])?;
/// let bytes = clock.to_bytes();
/// assert_eq!(VectorClock::from_bytes(&bytes)?, clock);
/// # Ok::<(), clocks::ClockError>(())
/// ```
pub trait Wire: Sized {
    /// Appends the encoding to `out`.
    fn encode(&self, out: &mut Vec<u8>);

    /// Reads one value from the front of `input`.
    ///
    /// # Errors
    ///
    /// [`ClockError::Malformed`] for bytes that [`encode`](Self::encode) does not write.
    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError>;

    /// Encodes the value into a new vector.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode(&mut out);
        out
    }

    /// Decodes a value that occupies all of `bytes`.
    ///
    /// # Errors
    ///
    /// [`ClockError::Malformed`], also if bytes are left over.
    fn from_bytes(bytes: &[u8]) -> Result<Self, ClockError> {
        let mut input = Reader::new(bytes);
        let value = Self::decode(&mut input)?;
        input.finish()?;
        Ok(value)
    }
}

/// Appends a number as LEB128: 1 byte below 128, 3 below 2^21, at most 10.
///
/// ```
/// let mut out = Vec::new();
/// clocks::wire::write_u64(300, &mut out);
/// assert_eq!(out, [0xac, 0x02]);
/// ```
#[inline]
pub fn write_u64(number: u64, out: &mut Vec<u8>) {
    leb128::write(number, out);
}

/// Appends an item count as LEB128.
#[inline]
pub fn write_count(count: usize, out: &mut Vec<u8>) {
    write_u64(count as u64, out);
}
