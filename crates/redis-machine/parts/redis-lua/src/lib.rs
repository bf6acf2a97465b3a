#![doc = include_str!("../README.md")]
//!
//! # Determinism
//!
//! Nodes may execute a script years apart and with different builds, so no result depends on the
//! node:
//!
//! - Each run starts with fresh globals.
//! - Tables have a fixed iteration order, even with tables or functions as keys.
//! - `tostring` shows no addresses, mathematical functions come from `libm`, and numbers are
//!   formatted alike on all processors.
//! - Time and random numbers come from the host.
//!
//! # Limits
//!
//! A run has an [`Allowance`] of steps and memory. An instruction takes one step, and other work
//! takes steps in proportion to its time. Nothing is freed during a run. Exceeding either limit
//! ends the run, and `pcall` does not catch that.
//!
//! The steps and the memory of a script are replicated results: changing them needs a new cluster
//! version, and a new [`Dialect`].
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod access;
mod ast;
mod code;
mod compiler;
mod coroutine;
mod heap;
mod host;
mod image;
mod lexer;
mod meter;
mod number;
mod operations;
mod parser;
mod registry;
mod setup;
mod shape;
mod stdlib;
mod table;
#[cfg(test)]
mod tests;
mod texts;
mod vm;

pub use access::exact;
pub use heap::Value;
use host::STEP_BYTES;
pub use host::{CHUNK, Constant, Dialect, Host, Library};
pub use meter::Allowance;
pub use number::whole;
pub use registry::{Function, Registry};
pub use setup::Chunk;
pub use texts::Text;
pub use vm::{Arguments, Run, Stop, Vm};
