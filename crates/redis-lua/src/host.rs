//! The interface between the interpreter and the program that embeds it.

use crate::stdlib::Native;

/// What errors call a script.
pub const CHUNK: &str = "user_script";

/// So many bytes cost a step.
pub(crate) const STEP_BYTES: usize = 32;

/// The language and the costs of a run.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Dialect {
    /// Before cluster version 5. Old log entries replay with it, so its bugs and its gaps in the costs stay.
    Legacy,
    Current,
}

impl Dialect {
    /// The cost of compiling a text.
    pub const fn compile_steps(self, text: &[u8]) -> usize {
        match self {
            Self::Legacy => 2 * text.len(),
            Self::Current => 100 + 4 * text.len(),
        }
    }
}

/// What the functions of the program's own libraries use.
pub trait Host {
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
pub struct Library {
    pub name: &'static str,
    /// A function whose name begins with a space is for the library itself.
    pub functions: &'static [(&'static str, Native)],
    pub constants: &'static [(&'static str, Constant)],
}

#[derive(Clone, Copy, Debug)]
pub enum Constant {
    Number(f64),
    Text(&'static str),
    Null,
}
