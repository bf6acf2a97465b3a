//! Measurement in a child process. This isolates peak memory and allocator state, and allows a
//! runaway checker to be killed.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::{Error, cpu_ns};

/// The result of a contender.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Done {
    /// The verdict: `holds`, `violated`, or a summary of the parsed input.
    pub verdict: String,
    /// Operations, transactions or bytes in the input.
    pub items: u64,
    /// The CPU time of all threads, excluding input generation.
    pub cpu_ns: u64,
    /// The peak resident memory of the process, including the input.
    pub peak_bytes: u64,
}

impl Done {
    /// Measures `work`, which returns a verdict.
    pub fn of(items: u64, work: impl FnOnce() -> String) -> Self {
        let start = cpu_ns();
        let verdict = work();
        let cpu_ns = cpu_ns().saturating_sub(start);
        Self { verdict, items, cpu_ns, peak_bytes: peak_bytes() }
    }
}

/// The outcome of a child process.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// The child completed.
    Done(Done),
    /// The child was killed after this many seconds of wall-clock time.
    GivenUp(u64),
    /// The child failed with this message.
    Failed(String),
}

/// Runs `work` with `contender` in a new process of this executable, and kills it after `timeout`.
///
/// # Errors
///
/// [`Error::Child`] if the process cannot be started, or prints invalid output.
pub fn ask(
    work: &str,
    contender: &str,
    input: Option<&Path>,
    timeout: Duration,
) -> Result<Outcome, Error> {
    let failed = |why: String| Error::Child { program: format!("{contender} on {work}"), why };
    let program = std::env::current_exe().map_err(|error| failed(error.to_string()))?;
    let mut command = Command::new(program);
    command.args(["--one", work, "--by", contender]);
    if let Some(path) = input {
        command.arg("--input").arg(path);
    }
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| failed(error.to_string()))?;

    let Some(output) = wait(child, timeout).map_err(|error| failed(error.to_string()))? else {
        return Ok(Outcome::GivenUp(timeout.as_secs()));
    };
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        let last = text.trim().lines().last().unwrap_or_default();
        return Ok(Outcome::Failed(format!("failed ({}): {last}", output.status)));
    }
    serde_json::from_slice(&output.stdout)
        .map(Outcome::Done)
        .map_err(|error| failed(error.to_string()))
}

/// Waits for a child that prints one short line, and kills it on timeout.
fn wait(mut child: Child, timeout: Duration) -> std::io::Result<Option<std::process::Output>> {
    let start = Instant::now();
    while child.try_wait()?.is_none() {
        if start.elapsed() > timeout {
            child.kill()?;
            child.wait()?;
            return Ok(None);
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    child.wait_with_output().map(Some)
}

/// The peak resident memory of this process, or 0 if the system does not report it.
fn peak_bytes() -> u64 {
    let Ok(status) = std::fs::read_to_string("/proc/self/status") else {
        return 0;
    };
    status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))
        .and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok())
        .map_or(0, |kib| kib * 1024)
}
