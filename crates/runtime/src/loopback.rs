//! The queue of a node's messages to itself.
//!
//! They are encoded like any others, so the same size limits apply, and a message that no peer
//! could decode does not work on a single node either.

use std::collections::VecDeque;

use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::NodeId;
use transport::codec::{Bincode, Codec, FrameError};

/// The memory for a message besides its bytes. It also bounds the number of empty messages.
const OVERHEAD_BYTES: usize = 32;

pub(crate) struct Loopback {
    pub(crate) node: NodeId,
    messages: VecDeque<Box<[u8]>>,
    bytes: usize,
    bytes_max: usize,
    message_bytes_max: usize,
    pub(crate) dropped: u64,
}

impl Loopback {
    pub(crate) const fn new(node: NodeId, bytes_max: usize, message_bytes_max: usize) -> Self {
        Self { node, messages: VecDeque::new(), bytes: 0, bytes_max, message_bytes_max, dropped: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    /// Queues a message, or drops it if the queue is full. The last message may exceed the limit.
    pub(crate) fn push<M: Serialize>(&mut self, message: &M) -> Result<(), FrameError> {
        if self.bytes > self.bytes_max {
            self.dropped += 1;
            return Ok(());
        }

        let mut encoded = Vec::new();
        let result = Bincode.encode(message, &mut encoded, self.message_bytes_max);
        result.inspect_err(|_| self.dropped += 1)?;
        self.bytes += OVERHEAD_BYTES + encoded.len();
        self.messages.push_back(encoded.into());
        Ok(())
    }

    pub(crate) fn pop<M: DeserializeOwned>(&mut self) -> Option<Result<M, FrameError>> {
        let encoded = self.messages.pop_front()?;
        self.bytes -= OVERHEAD_BYTES + encoded.len();
        Some(Bincode.decode(&encoded).inspect_err(|_| self.dropped += 1))
    }
}
