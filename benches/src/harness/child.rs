//! Child processes that print one measurement as JSON.

use std::io;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;

use crate::Error;

/// Runs `command`, and parses its output. With a `timeout`, the output must fit a pipe's buffer.
///
/// # Errors
///
/// [`Error::Unfinished`] if a child with a timeout exceeds it or fails, and otherwise
/// [`Error::Child`].
pub(crate) fn run_child<T: DeserializeOwned>(
    command: &mut Command,
    timeout: Option<Duration>,
) -> Result<T, Error> {
    let program = command.get_program().display().to_string();
    let failed = |why: String| Error::Child { program: program.clone(), why };

    let output = output_within(command, timeout).map_err(|error| failed(error.to_string()))?;
    let Some(Output { status, stdout, stderr }) = output else {
        let seconds = timeout.unwrap_or_default().as_secs();
        return Err(Error::Unfinished { why: format!("no answer after {seconds} s") });
    };
    if status.success() {
        return serde_json::from_slice(&stdout).map_err(|error| failed(error.to_string()));
    }

    let message = String::from_utf8_lossy(&stderr);
    if timeout.is_none() {
        return Err(failed(format!("{status}: {}", message.trim())));
    }
    let last_line = message.trim().lines().last().unwrap_or_default();
    Err(Error::Unfinished { why: format!("failed ({status}): {last_line}") })
}

/// The path of the running benchmark.
pub(crate) fn this_program() -> Result<PathBuf, Error> {
    std::env::current_exe().map_err(|error| Error::Child {
        program: "this program".to_owned(),
        why: error.to_string(),
    })
}

/// Returns `None` if the child had to be killed.
fn output_within(command: &mut Command, timeout: Option<Duration>) -> io::Result<Option<Output>> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;

    let start = Instant::now();
    while let Some(timeout) = timeout
        && child.try_wait()?.is_none()
    {
        if start.elapsed() > timeout {
            child.kill()?;
            child.wait()?;
            return Ok(None);
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    child.wait_with_output().map(Some)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    const LONG: Option<Duration> = Some(Duration::from_secs(60));

    fn run(script: &str, timeout: Option<Duration>) -> Result<u32, Error> {
        run_child(Command::new("sh").args(["-c", script]), timeout)
    }

    #[test]
    fn output_must_be_json() {
        assert_eq!(run("echo 7", None), Ok(7));
        assert_eq!(run("echo 7", LONG), Ok(7));
        assert!(matches!(run("echo seven", LONG), Err(Error::Child { .. })));
    }

    #[test]
    fn slow_child_is_killed() {
        let why = "no answer after 0 s".to_owned();
        assert_eq!(run("exec sleep 60", Some(Duration::ZERO)), Err(Error::Unfinished { why }));
    }

    #[test]
    fn failure_is_fatal_only_without_a_timeout() {
        let script = "echo first >&2; echo last >&2; exit 3";
        let why = "failed (exit status: 3): last".to_owned();
        assert_eq!(run(script, LONG), Err(Error::Unfinished { why }));
        assert!(matches!(run(script, None), Err(Error::Child { .. })));
    }
}
