//! Benchmark errors and output helpers. A measurement that cannot be trusted is never printed.

use std::io::{self, Write};
use std::process::ExitCode;

/// The reason why a measurement failed.
///
/// ```
/// let error = benches::Error::Refused { contender: "raft", why: "not the leader".to_owned() };
/// assert_eq!(error.to_string(), "raft rejected an input: not the leader");
/// ```
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The contender stopped before it had done all the work.
    #[error("{contender} stalled: {done} of {wanted} done")]
    Stalled {
        /// The contender.
        contender: &'static str,
        /// Operations done.
        done: u64,
        /// Operations requested.
        wanted: u64,
    },
    /// The contender's nodes did not all see the same operations.
    #[error("{contender} lost work: node {node} has {done} of {wanted}")]
    Lost {
        /// The contender.
        contender: &'static str,
        /// The zero-based index of the node.
        node: usize,
        /// The number of operations that the node applied.
        done: u64,
        /// The expected number of operations.
        wanted: u64,
    },
    /// The contender returned an error.
    #[error("{contender} rejected an input: {why}")]
    Refused {
        /// The contender.
        contender: &'static str,
        /// Its error message.
        why: String,
    },
    /// The contender computed a different result from ours.
    #[error("{contender} computes a different result in {case}")]
    Differs {
        /// The contender.
        contender: String,
        /// The benchmark case.
        case: String,
    },
    /// A contender's child process could not be run.
    #[error("cannot run {program}: {why}")]
    Child {
        /// The path of the program.
        program: String,
        /// The cause.
        why: String,
    },
    /// The contender timed out, crashed or is not installed. The others are still measured.
    #[error("{why}")]
    Unfinished {
        /// The cause.
        why: String,
    },
    /// The number of samples is zero.
    #[error("at least one sample is needed")]
    NoSamples,
    /// The reader of the output has closed it, as `head` does.
    #[error("standard output was closed")]
    Closed,
    /// The result could not be written.
    #[error("cannot write the result: {why}")]
    Output {
        /// The cause.
        why: String,
    },
}

/// Converts a benchmark's result into an exit code. An error is printed to standard error, but a
/// closed pipe counts as success.
///
/// ```
/// use std::process::ExitCode;
/// assert_eq!(benches::ended(Err(benches::Error::Closed)), ExitCode::SUCCESS);
/// assert_eq!(benches::ended(Err(benches::Error::NoSamples)), ExitCode::FAILURE);
/// ```
pub fn ended(result: Result<(), Error>) -> ExitCode {
    match result {
        Ok(()) | Err(Error::Closed) => ExitCode::SUCCESS,
        Err(error) => {
            note(&format!("error: {error}"));
            ExitCode::FAILURE
        }
    }
}

/// Writes a line to standard output.
///
/// # Errors
///
/// [`Error::Closed`], [`Error::Output`].
pub fn print_line(text: &str) -> Result<(), Error> {
    write_line(io::stdout(), text)
}

/// Writes a row to standard output, as one line of JSON.
///
/// # Errors
///
/// [`Error::Closed`], [`Error::Output`].
pub fn print_json(row: &impl serde::Serialize) -> Result<(), Error> {
    let line = serde_json::to_string(row).map_err(|error| Error::Output { why: error.to_string() });
    print_line(&line?)
}

/// Writes a line to standard error, ignoring failures.
pub(crate) fn note(text: &str) {
    let _ = writeln!(io::stderr(), "{text}");
}

fn write_line(mut to: impl Write, text: &str) -> Result<(), Error> {
    writeln!(to, "{text}").map_err(|error| match error.kind() {
        io::ErrorKind::BrokenPipe => Error::Closed,
        _ => Error::Output { why: error.to_string() },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_pipe_maps_to_closed() {
        let (reader, writer) = io::pipe().unwrap();
        drop(reader);
        assert_eq!(write_line(writer, "a row"), Err(Error::Closed));
        let full = write_line(&mut [0_u8; 2][..], "a row");
        assert!(matches!(full, Err(Error::Output { .. })), "{full:?}");
    }
}
