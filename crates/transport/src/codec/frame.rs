//! Framing: length-prefixed, versioned and checksummed values for networks and disks.
//!
//! # Layout
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | length of the body, `u32`, little-endian |
//! | 4 | version, 1 |
//! | 5..9 | checksum, `u32`, little-endian |
//! | 9.. | the body |
//!
//! The checksum is CRC-32/ISO-HDLC, as in IEEE 802.3, gzip and PNG (polynomial `0x04C11DB7`,
//! reflected, initial value and final XOR all ones). It covers the length, the version and the
//! body.
//!
//! # Checks, in this order
//!
//! Version, length against the limit, completeness, checksum, body. The version comes first because
//! another version may interpret the remaining bytes differently.

use alloc::vec::Vec;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec::{Codec, FrameError};

mod header;
use header::{HEADER_BYTES, VERSION, seal, split};

mod reader;
pub use reader::FrameReader;

/// Encodes and decodes checksummed frames, with a limit on the body size.
///
/// `crates/runtime/docs/formats.md` specifies the format.
///
/// ```
/// use transport::codec::{Bincode, Framing};
/// let framing = Framing::new(Bincode, 1_024);
/// let mut bytes = Vec::new();
/// framing.encode("hello", &mut bytes)?;
/// framing.encode("world", &mut bytes)?;
/// let (first, rest) = framing.decode_first::<String>(&bytes)?;
/// assert_eq!(first, "hello");
/// assert_eq!(framing.decode::<String>(rest)?, "world");
/// # Ok::<(), transport::codec::FrameError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Framing<C> {
    codec: C,
    body_bytes_max: u32,
}

impl<C> Framing<C> {
    /// The size of the frame header.
    pub const HEADER_BYTES: usize = HEADER_BYTES;
    /// The version of the frame format.
    pub const VERSION: u8 = VERSION;

    /// Creates a framing for bodies of at most `body_bytes_max` bytes. Both ends must use the same
    /// limit.
    pub const fn new(codec: C, body_bytes_max: u32) -> Self {
        Self { codec, body_bytes_max }
    }

    /// Creates a stream reader with the same limit.
    #[must_use]
    pub const fn reader(&self) -> FrameReader {
        FrameReader::new(self.body_bytes_max)
    }

    /// The maximum body size in bytes.
    #[must_use]
    pub const fn body_bytes_max(&self) -> u32 {
        self.body_bytes_max
    }
}

impl<C: Codec> Framing<C> {
    /// Appends `value` to `out` as one frame, and returns the frame's length in bytes. It does not
    /// allocate if `out` has enough capacity.
    ///
    /// # Errors
    ///
    /// [`FrameError::Oversized`] or [`FrameError::Unencodable`]. On error, `out` has its original
    /// length.
    pub fn encode<T: Serialize + ?Sized>(
        &self,
        value: &T,
        out: &mut Vec<u8>,
    ) -> Result<usize, FrameError> {
        let start = out.len();
        out.extend_from_slice(&[0; HEADER_BYTES]);
        let body_bytes_max = usize::try_from(self.body_bytes_max).unwrap_or(usize::MAX);
        let outcome = self
            .codec
            .encode(value, out, body_bytes_max)
            .and_then(|()| seal(out.get_mut(start..).unwrap_or_default(), self.body_bytes_max));
        if outcome.is_err() {
            out.truncate(start);
        }
        outcome
    }

    /// Decodes `bytes`, which must contain exactly one frame.
    ///
    /// # Errors
    ///
    /// Any [`FrameError`] but `Unencodable`.
    pub fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, FrameError> {
        match self.decode_first(bytes)? {
            (value, []) => Ok(value),
            (_, rest) => Err(FrameError::TrailingBytes { count: rest.len() }),
        }
    }

    /// Decodes the first frame of `bytes`, and returns the bytes after it.
    ///
    /// # Errors
    ///
    /// Any [`FrameError`] but `Unencodable`.
    pub fn decode_first<'a, T: DeserializeOwned>(
        &self,
        bytes: &'a [u8],
    ) -> Result<(T, &'a [u8]), FrameError> {
        let (body, rest) = split(bytes, self.body_bytes_max)?;
        Ok((self.codec.decode(body)?, rest))
    }

    /// Decodes a body returned by a [`FrameReader`].
    ///
    /// # Errors
    ///
    /// [`FrameError::Malformed`], [`FrameError::TrailingBytes`].
    pub fn decode_body<T: DeserializeOwned>(&self, body: &[u8]) -> Result<T, FrameError> {
        self.codec.decode(body)
    }
}
