#![doc = include_str!("../README.md")]
//!
//! Lua 5.1 for scripts that every node executes, perhaps years apart and in different builds.
//!
//! Nothing depends on the node:
//!
//! - A run begins with fresh globals, and ends with its heap.
//! - Tables have one order, also those with tables or functions as keys: see `table`.
//! - `tostring` shows no addresses; `libm` computes; numbers are written alike on all processors.
//! - Time and random numbers come from the caller.
//!
//! # Limits
//!
//! A run has an [`Allowance`] of steps and memory. An instruction takes one step, and other work takes steps in proportion to its time.
//! Nothing is freed during a run. Exceeding either limit ends the run, and `pcall` does not catch that.
//!
//! The steps and the memory of a script are replicated results: changing them needs a new cluster version, and a new [`Dialect`].
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]
#![allow(missing_docs, reason = "an internal crate")]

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
