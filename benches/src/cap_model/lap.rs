//! Timing of one case in a child process, with a timeout.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::{Error, cpu_ns};

/// Short computations are repeated for this long.
const DURATION_NS_MIN: u64 = 100_000_000;

/// The result of a contender.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub struct Done {
    /// The computed value: a load or a probability.
    pub value: f64,
    /// The mean CPU time per repetition: user and system, over all threads.
    pub cpu_ns: f64,
    /// The number of repetitions.
    pub laps: u64,
}

impl Done {
    /// Measures `compute`, repeating it if it is short.
    ///
    /// # Errors
    ///
    /// Propagates the errors of `compute`.
    pub fn of(mut compute: impl FnMut() -> Result<f64, Error>) -> Result<Self, Error> {
        // The first call is a warm-up, unless it is long enough to count by itself.
        let mut start = cpu_ns();
        let value = compute()?;
        let mut spent = cpu_ns().saturating_sub(start);
        let mut laps = 1;
        if spent < DURATION_NS_MIN {
            (laps, spent) = (0, 0);
            start = cpu_ns();
            while spent < DURATION_NS_MIN {
                std::hint::black_box(compute()?);
                laps += 1;
                spent = cpu_ns().saturating_sub(start);
            }
        }
        Ok(Self { value, cpu_ns: spent as f64 / laps as f64, laps })
    }
}

/// The outcome of a child process.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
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
pub fn ask(work: &str, contender: &str, timeout: Duration) -> Result<Answer, Error> {
    let failed = |why: String| Error::Child { program: format!("{contender} on {work}"), why };
    let io = |error: std::io::Error| failed(error.to_string());
    let program = std::env::current_exe().map_err(io)?;
    let mut child = Command::new(program)
        .args(["--one", work, "--by", contender])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(io)?;

    // The child prints one short line, so the pipe cannot fill while we wait.
    let start = Instant::now();
    while child.try_wait().map_err(io)?.is_none() {
        if start.elapsed() > timeout {
            child.kill().map_err(io)?;
            child.wait().map_err(io)?;
            return Ok(Answer::GivenUp(timeout.as_secs()));
        }
        std::thread::sleep(Duration::from_millis(2));
    }

    let output = child.wait_with_output().map_err(io)?;
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        let last = text.trim().lines().last().unwrap_or_default();
        return Ok(Answer::Failed(format!("failed ({}): {last}", output.status)));
    }
    serde_json::from_slice(&output.stdout)
        .map(Answer::Done)
        .map_err(|error| failed(error.to_string()))
}
