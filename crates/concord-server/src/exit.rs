//! Exit codes, and the error type of all commands.

use std::fmt;
use std::process::ExitCode;

/// The result of a command, from best to worst.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Ending {
    /// Success: every checked property holds.
    Holds,
    /// Something could not be decided. This never counts as success.
    Unknown,
    /// A property was violated.
    Violated,
}

impl From<Ending> for ExitCode {
    fn from(ending: Ending) -> Self {
        Self::from(match ending {
            Ending::Holds => 0,
            Ending::Violated => 1,
            Ending::Unknown => 3,
        })
    }
}

/// A verdict's name in tables and JSON.
pub const fn name_of(verdict: Ending) -> &'static str {
    match verdict {
        Ending::Holds => "holds",
        Ending::Violated => "violated",
        Ending::Unknown => "unknown",
    }
}

/// Exit code of a usage error or bad input.
pub const BAD_INPUT: u8 = 2;

/// An error that makes a command exit with code 2.
#[derive(Debug)]
pub struct BadInput(String);

impl BadInput {
    /// An error whose message already names its cause.
    pub fn new(message: impl fmt::Display) -> Self {
        Self(message.to_string())
    }

    /// An error caused by `origin`, such as an option, a file or an address.
    pub fn at(origin: impl fmt::Display, message: impl fmt::Display) -> Self {
        Self(format!("{origin}: {message}"))
    }
}

impl<E: std::error::Error> From<E> for BadInput {
    fn from(error: E) -> Self {
        Self::new(error)
    }
}

impl fmt::Display for BadInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
