//! The receive buffer of a connection, from which frames are decoded.

use std::io;

use transport::codec::FrameError;

use crate::Stream;

/// The maximum size of one read.
pub(crate) const CHUNK_BYTES: usize = 1 << 16;

/// Received bytes, of which the first `consumed` have been decoded. Apart from read-ahead data, it
/// holds at most one incomplete frame and one chunk.
#[derive(Default)]
pub(crate) struct Reader {
    buffer: Vec<u8>,
    consumed: usize,
    /// An error that occurred during read-ahead. It is reported after the buffered frames.
    failure: Option<io::Error>,
}

impl Reader {
    pub(crate) const fn has_unread_bytes(&self) -> bool {
        self.consumed < self.buffer.len()
    }

    /// Decodes the next value with `decode`, which also returns the remaining bytes. Returns `None`
    /// if more data is needed.
    pub(crate) fn take<T>(
        &mut self,
        decode: impl FnOnce(&[u8]) -> Result<(T, &[u8]), FrameError>,
    ) -> Result<Option<T>, FrameError> {
        let unread = &self.buffer[self.consumed..];
        if unread.is_empty() {
            return Ok(None);
        }
        match decode(unread) {
            Ok((value, rest)) => {
                self.consumed = self.buffer.len() - rest.len();
                Ok(Some(value))
            }
            Err(FrameError::Truncated { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Offers the unread bytes to `consume`, and returns how many it has used.
    pub(crate) fn offer(&mut self, consume: impl FnOnce(&[u8]) -> usize) -> usize {
        let unread = &self.buffer[self.consumed..];
        let used = if unread.is_empty() { 0 } else { consume(unread) };
        self.consumed += used;
        used
    }

    /// Reads the available data, until `bytes_max` bytes are buffered.
    pub(crate) fn read_ahead(&mut self, stream: &mut Stream, scratch: &mut [u8], bytes_max: usize) {
        while self.failure.is_none()
            && stream.is_readable()
            && self.buffer.len() - self.consumed < bytes_max
        {
            self.failure = self.read(stream, scratch).err();
        }
    }

    /// Reads one chunk.
    pub(crate) fn read(&mut self, stream: &mut Stream, scratch: &mut [u8]) -> io::Result<()> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }
        self.buffer.drain(..self.consumed);
        self.consumed = 0;
        if self.buffer.is_empty() {
            self.buffer.shrink_to(4 * CHUNK_BYTES);
        }
        stream.read_chunk(scratch, &mut self.buffer)
    }
}
