//! The transport contract: envelopes, the `Transport` trait and its errors.

use core::time::Duration;

use thiserror::Error;

use crate::NodeId;
use crate::network::IoError;

/// A message with its sender and receiver.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Envelope<M> {
    /// The sender.
    pub source: NodeId,
    /// The receiver.
    pub target: NodeId,
    /// The message.
    pub message: M,
}

/// One node's interface to a network.
///
/// # Rules for a transport
///
/// 1. **Bounded.** A full queue rejects an envelope with [`SendError::Full`]. There is no hidden
///    buffering or blocking.
/// 2. **No silent rejection.** The error returns the rejected envelope.
/// 3. **Drained.** Envelopes accepted before a peer disconnected are received before the
///    disconnection is reported.
/// 4. **No forgery.** A node can send only under its own ID.
///
/// The underlying network may still lose, duplicate or reorder an accepted envelope: see
/// environment rule 6 of [`Process`](crate::Process).
///
/// # Example
///
/// `crates/raft-core/examples/udp/socket.rs` implements the trait for a UDP socket. This function
/// works with any transport:
///
/// ```
/// use transport::network::{Envelope, SendError};
/// use transport::Transport;
///
/// /// Replies to the sender of a request.
/// fn reply<T: Transport<Message = u64>>(
///     transport: &mut T,
///     request: Envelope<u64>,
/// ) -> Result<(), SendError<Envelope<u64>>> {
///     transport.send(Envelope {
///         source: request.target,
///         target: request.source,
///         message: request.message + 1,
///     })
/// }
/// ```
pub trait Transport {
    /// The messages between the nodes.
    type Message;

    /// The maximum encoded size of a message in bytes, without the transport's own headers. The
    /// default is `None`, for no limit. The result must not change.
    ///
    /// A [`Driver`](crate::Driver) passes it to [`Process::fit`](crate::Process::fit), so that the
    /// process splits its batches and rejects requests that are too large.
    fn bytes_max(&self) -> Option<usize> {
        None
    }

    /// Sends an envelope without blocking.
    ///
    /// # Errors
    ///
    /// The error returns the envelope, which was not and will not be delivered.
    fn send(
        &mut self,
        envelope: Envelope<Self::Message>,
    ) -> Result<(), SendError<Envelope<Self::Message>>>;

    /// Returns the next envelope without blocking, or `None` if there is none yet.
    ///
    /// # Errors
    ///
    /// [`ReceiveError::Disconnected`] once all envelopes have been received and no more can arrive.
    /// [`ReceiveError::Io`] if a system call fails.
    fn try_receive(&mut self) -> Result<Option<Envelope<Self::Message>>, ReceiveError>;

    /// Waits up to `timeout` for the next envelope, and returns `None` if none arrives. A transport
    /// may offer a way to interrupt the wait, which also returns `None`.
    ///
    /// # Errors
    ///
    /// [`ReceiveError::Disconnected`] once all envelopes have been received and no more can arrive.
    /// A blocked call returns it immediately. [`ReceiveError::Io`] if a system call fails.
    fn receive_timeout(
        &mut self,
        timeout: Duration,
    ) -> Result<Option<Envelope<Self::Message>>, ReceiveError>;
}

/// A failed send. It contains the rejected value.
///
/// ```
/// use transport::network::SendError;
/// let error = SendError::Full("hello");
/// assert_eq!(error.to_string(), "the target's queue is full");
/// assert_eq!(error.into_inner(), "hello");
/// ```
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum SendError<T> {
    /// The target's queue is full. Retry later, or drop the envelope.
    #[error("the target's queue is full")]
    Full(T),
    /// The network has no such node.
    #[error("the target is unknown")]
    UnknownTarget(T),
    /// The target has disconnected.
    #[error("the target has disconnected")]
    Disconnected(T),
    /// The envelope names another node as its source.
    #[error("the source is another node")]
    ForeignSource(T),
    /// The message exceeds [`Transport::bytes_max`], so a retry would fail too.
    #[error("the message is too large for the transport")]
    TooLarge(T),
    /// A system call failed. A later send may succeed.
    #[error("{1}")]
    Io(T, IoError),
}

impl<T> SendError<T> {
    /// Returns the rejected envelope.
    pub fn into_inner(self) -> T {
        match self {
            Self::Full(rejected)
            | Self::UnknownTarget(rejected)
            | Self::Disconnected(rejected)
            | Self::ForeignSource(rejected)
            | Self::TooLarge(rejected)
            | Self::Io(rejected, _) => rejected,
        }
    }
}

/// A failed receive.
///
/// ```
/// assert_eq!(transport::network::ReceiveError::Disconnected.to_string(), "every peer has disconnected");
/// ```
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum ReceiveError {
    /// Every peer has disconnected, and all their envelopes have been received.
    #[error("every peer has disconnected")]
    Disconnected,
    /// A system call failed.
    #[error("cannot receive: {0}")]
    Io(IoError),
}

#[cfg(feature = "std")]
impl From<std::io::Error> for ReceiveError {
    fn from(error: std::io::Error) -> Self {
        Self::Io(error.into())
    }
}
