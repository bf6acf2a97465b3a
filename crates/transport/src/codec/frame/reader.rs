//! Incremental frame decoding for byte streams.
//!
//! States: *open* (accepts bytes, returns bodies) and *failed*. After an invalid frame the frame
//! boundaries are unknown, so every later call returns the same error.
//!
//! Invariants: unread bytes never exceed one maximum-size frame, so a complete frame always fits.
//! Memory never exceeds two such frames, or twice the bytes received.

use alloc::vec::Vec;

use super::header::{HEADER_BYTES, split};
use crate::codec::FrameError;

/// Splits a byte stream into frames, regardless of chunk boundaries.
///
/// Supply bytes with [`fill`](Self::fill), then call [`next_body`](Self::next_body) until it
/// returns `None`. The reader buffers at most one maximum-size frame of unread bytes, which applies
/// backpressure to a fast sender. Each byte is copied O(1) times.
///
/// ```
/// use transport::codec::{Bincode, FrameError, Framing};
///
/// let framing = Framing::new(Bincode, 1_024);
/// let mut stream = Vec::new();
/// for number in 0..3_u64 {
///     framing.encode(&number, &mut stream)?;
/// }
///
/// let mut reader = framing.reader();
/// let mut numbers = Vec::new();
/// for chunk in stream.chunks(7) {
///     let mut chunk = chunk;
///     while !chunk.is_empty() {
///         let taken = reader.fill(chunk)?;
///         chunk = &chunk[taken..];
///         while let Some(body) = reader.next_body()? {
///             numbers.push(framing.decode_body::<u64>(body)?);
///         }
///     }
/// }
/// reader.finish()?;
/// assert_eq!(numbers, [0, 1, 2]);
/// # Ok::<(), FrameError>(())
/// ```
#[derive(Clone, Debug)]
pub struct FrameReader {
    buffer: Vec<u8>,
    start: usize,
    body_bytes_max: u32,
    failure: Option<FrameError>,
}

impl FrameReader {
    /// Creates a reader for bodies of at most `body_bytes_max` bytes. Does not allocate.
    #[must_use]
    pub const fn new(body_bytes_max: u32) -> Self {
        Self { buffer: Vec::new(), start: 0, body_bytes_max, failure: None }
    }

    /// Buffers as much of `chunk` as fits, and returns the number of bytes consumed.
    ///
    /// It consumes at least one byte of a non-empty chunk, unless a complete frame is waiting for
    /// [`next_body`](Self::next_body).
    ///
    /// # Errors
    ///
    /// The earlier error of `next_body`, if there was one.
    pub fn fill(&mut self, chunk: &[u8]) -> Result<usize, FrameError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }

        let frame_bytes_max =
            usize::try_from(self.body_bytes_max).unwrap_or(usize::MAX).saturating_add(HEADER_BYTES);
        let room = frame_bytes_max.saturating_sub(self.unread().len());
        let (taken, _) = chunk.split_at_checked(room).unwrap_or((chunk, &[]));

        // At most one frame is moved, and only after one was read, so copying is O(1) per byte.
        let end = self.buffer.len().saturating_add(taken.len());
        if self.start == self.buffer.len() || end > frame_bytes_max.saturating_mul(2) {
            self.buffer.drain(..self.start);
            self.start = 0;
        }

        self.reserve(taken.len(), frame_bytes_max);
        self.buffer.extend_from_slice(taken);
        Ok(taken.len())
    }

    /// Grows the buffer by doubling, up to the size of two maximum-size frames.
    fn reserve(&mut self, additional: usize, frame_bytes_max: usize) {
        let end = self.buffer.len().saturating_add(additional);
        if end > self.buffer.capacity() {
            let doubled = self.buffer.capacity().saturating_mul(2);
            let capacity = doubled.min(frame_bytes_max.saturating_mul(2)).max(end);
            let missing = capacity.saturating_sub(self.buffer.len());
            self.buffer.reserve_exact(missing);
        }
    }

    /// Returns the validated body of the next frame, or `None` if that frame is incomplete.
    ///
    /// # Errors
    ///
    /// [`FrameError::Version`], [`FrameError::Oversized`] or [`FrameError::Checksum`], as soon as
    /// it is detectable. The start of the next frame is then unknown, so the error is permanent.
    pub fn next_body(&mut self) -> Result<Option<&[u8]>, FrameError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }

        let unread = self.buffer.get(self.start..).unwrap_or_default();
        match split(unread, self.body_bytes_max) {
            Ok((body, rest)) => {
                self.start = self.buffer.len().saturating_sub(rest.len());
                Ok(Some(body))
            }
            Err(FrameError::Truncated { .. }) => Ok(None),
            Err(failure) => {
                self.failure = Some(failure.clone());
                Err(failure)
            }
        }
    }

    /// Checks that the stream ended cleanly.
    ///
    /// # Errors
    ///
    /// [`FrameError::Truncated`] if it ended inside a frame, [`FrameError::TrailingBytes`] if
    /// complete frames remain unread, or the earlier error.
    pub fn finish(&self) -> Result<(), FrameError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let unread = self.unread();
        if unread.is_empty() {
            return Ok(());
        }
        split(unread, self.body_bytes_max)?;
        Err(FrameError::TrailingBytes { count: unread.len() })
    }

    /// The number of buffered bytes that have not been returned yet.
    #[must_use]
    pub fn unread_bytes(&self) -> usize {
        self.unread().len()
    }

    fn unread(&self) -> &[u8] {
        self.buffer.get(self.start..).unwrap_or_default()
    }
}
