//! Serialization with size limits, for networks and disks.
//!
//! A [`Codec`], such as [`Bincode`], encodes a value. [`Framing`] adds a length and a checksum, and
//! [`FrameReader`] splits a byte stream into frames.

use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use bincode::enc::write::Writer;
use bincode::error::EncodeError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::environment::EncodingError;

mod body;

mod error;
pub use error::FrameError;

mod frame;
pub use frame::{FrameReader, Framing};

/// Serializes and deserializes the frame bodies of a [`Framing`].
///
/// A codec must tolerate untrusted input: decoding never panics, and its allocations are
/// proportional to the input size, regardless of the lengths that the input declares.
///
/// ```
/// use transport::codec::{Bincode, Codec};
/// let mut bytes = Vec::new();
/// Bincode.encode(&(7_u32, "seven"), &mut bytes, 100)?;
/// assert_eq!(bytes, [7, 5, b's', b'e', b'v', b'e', b'n']);
/// assert_eq!(Bincode.decode::<(u32, String)>(&bytes)?, (7, String::from("seven")));
/// # Ok::<(), transport::codec::FrameError>(())
/// ```
pub trait Codec {
    /// Appends the encoding of `value` to `out`, whose memory the caller reuses.
    ///
    /// # Errors
    ///
    /// [`FrameError::Oversized`] if the encoding exceeds `bytes_max` bytes (no more than that are
    /// ever written), or [`FrameError::Unencodable`]. On error, `out` has its original length.
    fn encode<T: Serialize + ?Sized>(
        &self,
        value: &T,
        out: &mut Vec<u8>,
        bytes_max: usize,
    ) -> Result<(), FrameError>;

    /// Decodes a value from all of `bytes`.
    ///
    /// # Errors
    ///
    /// [`FrameError::Malformed`]; [`FrameError::TrailingBytes`] if the value ends early.
    fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, FrameError>;
}

/// The bincode 2 codec in its standard configuration: little-endian, with variable-length integers.
///
/// The encoding is identical to that of `bincode::serde` with `bincode::config::standard()`.
/// Decoding is stricter, because the input may be untrusted:
///
/// - A declared length is trusted only up to the remaining input, so a length of 2⁶⁰ causes no
///   large allocation.
/// - Values nest at most 128 levels deep, so recursive types cannot overflow the stack.
/// - A body may contain at most 65,536 zero-sized elements (as in `Vec<()>`), so a declared length
///   cannot cause an unbounded loop. Each Raft command has that limit to itself.
///
/// Like bincode itself it does not support serde's `flatten`, `untagged`, internally tagged enums
/// and fields that are skipped in one direction or by a condition. [`verify`](Self::verify) detects
/// them.
///
/// ```
/// use transport::codec::{Bincode, Codec, FrameError};
/// let claims_a_million_bytes = [252, 64, 66, 15, 0, b'x'];
/// let error = Bincode.decode::<String>(&claims_a_million_bytes).unwrap_err();
/// assert!(matches!(error, FrameError::Malformed { .. }));
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub struct Bincode;

impl Bincode {
    /// Checks that the encoding of `value` can be decoded again, and that decoding consumes all of
    /// it.
    ///
    /// It encodes twice and decodes once. Values may nest 112 deep here, so that they still decode
    /// inside a message.
    ///
    /// # Errors
    ///
    /// The error names the cause, and the serde attributes that typically lead to it.
    ///
    /// ```
    /// // Also needs the crate `serde`, with its derive macros.
    /// use transport::codec::Bincode;
    /// use transport::environment::EncodingError;
    /// #[derive(serde::Deserialize, serde::Serialize)]
    /// struct Deposit {
    ///     #[serde(skip_serializing_if = "Option::is_none")]
    ///     note: Option<String>,
    /// }
    /// assert_eq!(Bincode::verify(&Deposit { note: Some("rent".into()) }), Ok(()));
    /// assert_eq!(Bincode::verify(&Deposit { note: None }), Err(EncodingError::Mismatch));
    /// ```
    pub fn verify<T: Serialize + DeserializeOwned>(value: &T) -> Result<(), EncodingError> {
        let mut bytes = Vec::new();
        let len = write(value, &mut bytes, usize::MAX).map_err(|error| match error {
            EncodeError::Serde(bincode::serde::EncodeError::SequenceMustHaveLength) => {
                EncodingError::UnknownLength
            }
            _ => EncodingError::Unserializable,
        })?;
        let decoded: T = body::decode_with_margin(&bytes)?;

        // With a skipped field, the bytes may happen to decode as a different value, so encode it
        // again. Only lengths are compared, because equal hash maps may iterate in different
        // orders.
        match write(&decoded, &mut bytes, 0) {
            Ok(again) if again == len => Ok(()),
            _ => Err(EncodingError::Mismatch),
        }
    }
}

/// Appends at most `bytes_max` bytes of the encoding, and returns its full length.
#[inline]
fn write<T: Serialize + ?Sized>(
    value: &T,
    out: &mut Vec<u8>,
    bytes_max: usize,
) -> Result<u64, EncodeError> {
    let mut writer = LimitedWriter { out, left: bytes_max, len: 0 };
    bincode::serde::encode_into_writer(value, &mut writer, bincode::config::standard())?;
    Ok(writer.len)
}

impl Codec for Bincode {
    fn encode<T: Serialize + ?Sized>(
        &self,
        value: &T,
        out: &mut Vec<u8>,
        bytes_max: usize,
    ) -> Result<(), FrameError> {
        let start = out.len();
        let outcome = match write(value, out, bytes_max) {
            Err(error) => Err(FrameError::Unencodable { reason: reason_of(&error) }),
            Ok(len) if len > bytes_max as u64 => {
                Err(FrameError::Oversized { len, max: bytes_max as u64 })
            }
            Ok(_) => Ok(()),
        };

        if outcome.is_err() {
            out.truncate(start);
        }
        outcome
    }

    fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, FrameError> {
        body::decode(bytes)
    }
}

fn reason_of(error: &EncodeError) -> alloc::string::String {
    match error {
        EncodeError::OtherString(text) => text.clone(),
        EncodeError::Other(text) => text.to_string(),
        other => format!("{other:?}"),
    }
}

/// Writes up to a limit and counts beyond it, so that an error can report the full length.
struct LimitedWriter<'a> {
    out: &'a mut Vec<u8>,
    left: usize,
    len: u64,
}

impl Writer for LimitedWriter<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        self.len = self.len.saturating_add(bytes.len() as u64);
        if let Some(left) = self.left.checked_sub(bytes.len()) {
            self.left = left;
            self.out.extend_from_slice(bytes);
        }
        Ok(())
    }
}
