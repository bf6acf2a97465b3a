//! A simulator contender that runs in a child process.
//!
//! `madsim` replaces libc's clock and random source in the whole binary, so it is measured in a
//! child process, which prints one [`Sample`] as JSON.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::Load;
use crate::harness::run_child;
use crate::{Error, Sample};

/// A program that is called with a load and a number of messages and prints a [`Sample`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Child {
    program: PathBuf,
}

impl Child {
    /// Creates a contender that runs `program`.
    #[must_use]
    pub fn new(program: &Path) -> Self {
        Self { program: program.to_owned() }
    }

    /// Runs `load` for about `messages` messages, once.
    ///
    /// # Errors
    ///
    /// [`Error::Child`] if the program cannot be started, fails, or prints invalid output.
    ///
    /// ```
    /// use benches::{Error, simulator::{Child, Load}};
    /// let child = Child::new("/no/such/program".as_ref());
    /// assert!(matches!(child.run(Load::PING_PONG, 2), Err(Error::Child { .. })));
    /// ```
    pub fn run(&self, load: Load, messages: u64) -> Result<Sample, Error> {
        let mut command = Command::new(&self.program);
        run_child(command.arg(load.to_string()).arg(messages.to_string()), None)
    }
}
