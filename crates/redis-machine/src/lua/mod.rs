//! Lua 5.1 for scripts that every node executes, perhaps years apart and in different builds.
//!
//! Nothing depends on the node:
//!
//! - A run begins with fresh globals, and ends with its heap.
//! - Tables have one order, also those with tables or functions as keys: see `table`.
//! - `tostring` shows no addresses; `libm` computes; numbers are written alike on all processors.
//! - Time and random numbers come from the caller.
//!
//! # Steps
//!
//! A run has a number of steps. An instruction takes one, and so do 32 bytes that are read or written, and each attempt of a
//! pattern. More than that ends the run, and nothing catches it. Since nothing is freed during a run, its steps bound its memory
//! too.
//!
//! The number of steps that a script takes is a result like any other: a change of it needs new rules of the log.

mod access;
mod ast;
mod code;
mod compiler;
mod coroutine;
mod heap;
mod lexer;
mod lib;
mod number;
mod operations;
mod parser;
mod setup;
mod table;
mod vm;

use crate::machine::Registered;
pub(crate) use access::exact;
pub(crate) use heap::Value;
pub(crate) use number::whole;
pub(crate) use setup::Chunk;
pub(crate) use vm::{Arguments, Run, Stop, Vm};

/// What errors call a script.
const CHUNK: &str = "user_script";

/// So many bytes cost a step.
pub(crate) const STEP_BYTES: usize = 32;

/// What it costs to compile a byte.
pub(crate) const COMPILE_STEPS: usize = 2;

/// What the functions of the program's own libraries use.
pub(crate) trait Host {
    /// Executes a command, and writes its reply in a version of the Redis protocol. Returns its steps: more than `steps_left` ends the run.
    fn call(
        &mut self,
        arguments: &mut [&[u8]],
        reply: &mut Vec<u8>,
        protocol: u8,
        steps_left: u64,
    ) -> Result<u64, &'static str>;
}

/// Functions with a common name, or global ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Library {
    pub(crate) name: &'static str,
    /// A function whose name begins with a space is for the library itself.
    pub(crate) functions: &'static [(&'static str, lib::Native)],
    pub(crate) constants: &'static [(&'static str, Constant)],
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Constant {
    Number(f64),
    Text(&'static str),
    Null,
}
