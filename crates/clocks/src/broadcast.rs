//! Causal broadcast.
//!
//! A [`CausalBuffer`] holds each message back until those that happened before it are delivered.
//! [`Stability`] tracks which events every member has seen, so that their metadata can be dropped.

pub use crate::causal_buffer::{CausalBuffer, CausalMessage, Receipt};
pub use crate::stability::{Stability, StableCut};
