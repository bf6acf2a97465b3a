//! Read-ahead: the input of a client that writes a whole pipeline before it reads any reply.
//!
//! Its commands are not executed while it is [backlogged](super::connection). If the server also
//! stopped reading them, both sides would wait for each other. So it buffers them, within one
//! [`Budget`] for all connections. `overflow` handles what exceeds the budget.

use std::collections::VecDeque;
use std::io;

use super::socket::Socket;

/// The default size of the [`Budget`].
pub(super) const BUDGET_BYTES: usize = 256 << 20;

/// A shorter chunk is extended, so that small reads do not cost an allocation each.
const CHUNK_BYTES_MIN: usize = 1 << 12;

/// The memory for the read-ahead of all connections.
#[derive(Debug)]
pub(super) struct Budget {
    /// The sum of [`ReadAhead::len`]. It exceeds the limit by at most two reads per connection.
    pub(super) used_bytes: usize,
    pub(super) bytes_max: usize,
}

impl Budget {
    pub(super) const fn has_room(&self) -> bool {
        self.used_bytes < self.bytes_max
    }
}

/// The bytes that follow a connection's input buffer. Chunks keep that buffer short, and free their
/// memory one by one.
#[derive(Debug, Default)]
pub(super) struct ReadAhead {
    /// No chunk is empty.
    chunks: VecDeque<Vec<u8>>,
    len: usize,
}

impl ReadAhead {
    /// Appends one read of the socket.
    pub(super) fn fill(
        &mut self,
        socket: &mut Socket,
        scratch: &mut [u8],
        budget: &mut Budget,
    ) -> io::Result<()> {
        let short = self.chunks.pop_back_if(|chunk| chunk.len() < CHUNK_BYTES_MIN);
        let mut chunk = short.unwrap_or_default();
        let len_before = chunk.len();
        let result = socket.read_chunk(scratch, &mut chunk);

        self.len += chunk.len() - len_before;
        budget.used_bytes += chunk.len() - len_before;
        if !chunk.is_empty() {
            self.chunks.push_back(chunk);
        }
        result
    }

    /// Removes the oldest chunk.
    pub(super) fn pop(&mut self, budget: &mut Budget) -> Option<Vec<u8>> {
        let chunk = self.chunks.pop_front()?;
        self.len -= chunk.len();
        budget.used_bytes -= chunk.len();
        if self.chunks.is_empty() {
            self.chunks.shrink_to_fit();
        }
        Some(chunk)
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.len == 0
    }
}
