//! The envelopes and errors of a [`Transport`](crate::Transport), and an in-memory network.

#[cfg(feature = "std")]
mod channel;
#[cfg(feature = "std")]
pub use channel::ChannelEndpoint;

#[cfg(feature = "std")]
mod channel_network;
#[cfg(feature = "std")]
pub use channel_network::{AlreadyConnected, ChannelNetwork};

pub(crate) mod envelope;
pub use envelope::{Envelope, ReceiveError, SendError};

mod io_error;
pub use io_error::IoError;
