//! Test helpers that run the binary in a temporary directory and capture its output.
#![allow(dead_code, reason = "each test binary uses only some helpers")]

pub(crate) mod browser;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The binary under test. CI selects the release build for the process tests.
pub(crate) const CONCORD: &str = match option_env!("TEST_CONCORD") {
    Some(path) => path,
    None => env!("CARGO_BIN_EXE_concord"),
};

/// The result of running `concord`.
#[derive(Debug)]
pub(crate) struct RunOutput {
    /// The exit code.
    pub(crate) code: i32,
    /// Standard output.
    pub(crate) out: String,
    /// Standard error.
    pub(crate) err: String,
}

impl RunOutput {
    /// The JSON objects on standard output, one per line.
    pub(crate) fn json(&self) -> Vec<serde_json::Value> {
        self.out
            .lines()
            .map(|line| serde_json::from_str(line).expect("one object per line"))
            .collect()
    }
}

/// A new, empty directory. Tests run concurrently, in threads and in processes, so each call has
/// its own.
pub(crate) fn temp_dir(name: &str) -> PathBuf {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let (process, call) = (std::process::id(), CALLS.fetch_add(1, Ordering::Relaxed));
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{process}-{call}"));
    let _ = std::fs::remove_dir_all(&dir);
    std::fs::create_dir_all(&dir).expect("a test directory");
    dir
}

/// Runs `concord` with these arguments in `dir`.
pub(crate) fn concord(dir: &Path, arguments: &[&str]) -> RunOutput {
    run(CONCORD, dir, arguments)
}

/// Runs a binary with these arguments in `dir`.
pub(crate) fn run(binary: &str, dir: &Path, arguments: &[&str]) -> RunOutput {
    let output =
        Command::new(binary).args(arguments).current_dir(dir).output().expect("the binary runs");
    RunOutput {
        code: output.status.code().expect("an exit code"),
        out: String::from_utf8(output.stdout).expect("text"),
        err: String::from_utf8(output.stderr).expect("text"),
    }
}
