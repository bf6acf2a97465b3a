//! The interface between the interpreter and the program that embeds it.

use crate::stdlib::Native;

/// The chunk name of a script in error messages.
pub const CHUNK: &str = "user_script";

/// The number of bytes processed per step.
pub(crate) const STEP_BYTES: usize = 32;

/// A version of the language semantics and of the step costs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Dialect {
    /// Before cluster version 5. Old log entries replay with it, so its bugs and its uncharged work
    /// must stay.
    Legacy,
    /// From cluster version 5 on.
    Current,
}

impl Dialect {
    /// Returns the cost in steps of compiling a source text.
    pub const fn compile_steps(self, text: &[u8]) -> usize {
        match self {
            Self::Legacy => 2 * text.len(),
            Self::Current => 100 + 4 * text.len(),
        }
    }
}

/// The embedding program, which executes the commands that a script calls.
pub trait Host {
    /// Executes a command, writes its reply in RESP version `protocol`, and returns its cost in
    /// steps. A cost above `steps_left` aborts the script.
    fn call(
        &mut self,
        arguments: &mut [&[u8]],
        reply: &mut Vec<u8>,
        protocol: u8,
        steps_left: u64,
    ) -> Result<u64, &'static str>;
}

/// A library of native functions and constants.
#[derive(Clone, Copy, Debug)]
pub struct Library {
    /// The name of its global table; empty for global functions.
    pub name: &'static str,
    /// The functions. Names that begin with a space are hidden from scripts.
    pub functions: &'static [(&'static str, Native)],
    /// The constants.
    pub constants: &'static [(&'static str, Constant)],
}

/// A constant of a library.
#[derive(Clone, Copy, Debug)]
pub enum Constant {
    /// A number.
    Number(f64),
    /// A string.
    Text(&'static str),
    /// `cjson.null`.
    Null,
}
