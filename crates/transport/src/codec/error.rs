//! Errors of frame encoding and decoding.

use alloc::string::String;

use thiserror::Error;

/// An error in encoding or decoding a frame. Lengths are in bytes.
///
/// ```
/// use transport::codec::{Bincode, FrameError, Framing};
/// let framing = Framing::new(Bincode, 1_024);
/// let error = framing.decode::<u8>(&[0, 0]);
/// assert_eq!(error, Err(FrameError::Truncated { needed: 9, have: 2 }));
/// ```
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum FrameError {
    /// The input ends before the frame does. On a stream, wait for more bytes.
    #[error("the frame is truncated: {have} bytes of at least {needed}")]
    Truncated {
        /// The minimum length of the frame, given the bytes read so far.
        needed: usize,
        /// The length of the input.
        have: usize,
    },
    /// The body is longer than the limit. Nothing was allocated for it.
    #[error("a body of {len} bytes; the limit is {max}")]
    Oversized {
        /// The length of the body, as declared by the header or produced by encoding.
        len: u64,
        /// The limit.
        max: u64,
    },
    /// The frame has an unsupported version.
    #[error("frame version {found}; this code reads version {expected}")]
    Version {
        /// The version in the frame.
        found: u8,
        /// The supported version.
        expected: u8,
    },
    /// The checksum does not match the frame.
    #[error("checksum {found:#010x} in the header, but {expected:#010x} was computed")]
    Checksum {
        /// The checksum in the header.
        found: u32,
        /// The computed checksum.
        expected: u32,
    },
    /// The body is not a valid encoding of the requested type.
    #[error("byte {offset} of the body: {reason}")]
    Malformed {
        /// The offset in the body at which decoding failed.
        offset: usize,
        /// A human-readable reason.
        reason: String,
    },
    /// Bytes follow where the frame, or the value in its body, should end.
    #[error("{count} trailing bytes")]
    TrailingBytes {
        /// The number of extra bytes.
        count: usize,
    },
    /// The value cannot be encoded, for example because it contains a sequence of unknown length.
    #[error("no encoding for this value: {reason}")]
    Unencodable {
        /// A human-readable reason.
        reason: String,
    },
}
