//! The envelopes and errors of a [`Transport`](crate::Transport), and an in-memory network.

#[cfg(feature = "std")]
pub use crate::channel::ChannelEndpoint;
pub use crate::envelope::{Envelope, ReceiveError, SendError};
pub use crate::io_error::IoError;
