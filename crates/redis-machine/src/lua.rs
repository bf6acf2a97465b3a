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

mod access;
mod ast;
mod code;
mod compiler;
mod coroutine;
mod heap;
mod image;
mod lexer;
mod lib;
mod meter;
mod number;
mod operations;
mod parser;
mod setup;
mod shape;
mod table;
mod texts;
mod vm;

use crate::machine::Registry;
pub(crate) use access::exact;
pub(crate) use heap::Value;
pub(crate) use meter::Allowance;
pub(crate) use number::whole;
pub(crate) use setup::Chunk;
pub(crate) use texts::Text;
pub(crate) use vm::{Arguments, Run, Stop, Vm};

/// What errors call a script.
pub(crate) const CHUNK: &str = "user_script";

/// So many bytes cost a step.
pub(crate) const STEP_BYTES: usize = 32;

/// The language and the costs of a run.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Dialect {
    /// Before cluster version 5. Old log entries replay with it, so its bugs and its gaps in the costs stay.
    Legacy,
    Current,
}

impl Dialect {
    /// The cost of compiling a text.
    pub(crate) const fn compile_steps(self, text: &[u8]) -> usize {
        match self {
            Self::Legacy => 2 * text.len(),
            Self::Current => 100 + 4 * text.len(),
        }
    }
}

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
