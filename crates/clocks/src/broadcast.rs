//! Causal broadcast.
//!
//! A [`CausalBuffer`] holds each message back until those that happened before it are delivered.
//! [`Stability`] tracks which events every member has seen, so that their metadata can be dropped.

mod causal_buffer;
pub use causal_buffer::{CausalBuffer, CausalMessage, Receipt};

pub(crate) mod stability;
pub use stability::{Stability, StableCut};
