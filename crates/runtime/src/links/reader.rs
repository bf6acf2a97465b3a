//! The receive buffer of a connection, and its division into frames.

use std::io;

use transport::FrameError;

use crate::Stream;

/// How much is read at once.
pub(crate) const CHUNK_BYTES: usize = 1 << 16;

/// Bytes received, of which the first `taken` are used. It holds at most one unfinished frame and a chunk, and what
/// was read ahead.
#[derive(Default)]
pub(crate) struct Reader {
    buffer: Vec<u8>,
    taken: usize,
    /// What ended reading ahead. It is reported after the frames before it.
    failure: Option<io::Error>,
}

impl Reader {
    /// The next frames: `decode` returns the bytes that it leaves. `None`: they have not arrived yet.
    pub(crate) fn take<T>(
        &mut self,
        decode: impl FnOnce(&[u8]) -> Result<(T, &[u8]), FrameError>,
    ) -> Result<Option<T>, FrameError> {
        let unread = &self.buffer[self.taken..];
        // Every round asks all connections, and most of them have nothing.
        if unread.is_empty() {
            return Ok(None);
        }
        match decode(unread) {
            Ok((value, rest)) => {
                self.taken = self.buffer.len() - rest.len();
                Ok(Some(value))
            }
            Err(FrameError::Truncated { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Offers the unread bytes to `consume`, and returns how many it has used.
    pub(crate) fn offer(&mut self, consume: impl FnOnce(&[u8]) -> usize) -> usize {
        let unread = &self.buffer[self.taken..];
        let used = if unread.is_empty() { 0 } else { consume(unread) };
        self.taken += used;
        used
    }

    /// Reads what has arrived, until `bytes_max` bytes wait.
    pub(crate) fn read_ahead(&mut self, stream: &mut Stream, scratch: &mut [u8], bytes_max: usize) {
        while self.failure.is_none()
            && stream.is_readable()
            && self.buffer.len() - self.taken < bytes_max
        {
            self.failure = self.read(stream, scratch).err();
        }
    }

    /// Reads one chunk.
    pub(crate) fn read(&mut self, stream: &mut Stream, scratch: &mut [u8]) -> io::Result<()> {
        if let Some(failure) = self.failure.take() {
            return Err(failure);
        }
        self.buffer.drain(..self.taken);
        self.taken = 0;
        if self.buffer.is_empty() {
            self.buffer.shrink_to(4 * CHUNK_BYTES);
        }
        stream.read_chunk(scratch, &mut self.buffer)
    }
}
