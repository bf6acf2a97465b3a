//! Test helpers that run the binary in a temporary directory and capture its output.
#![allow(dead_code, reason = "each test program uses its own part")]

pub(crate) mod browser;
pub(crate) mod tools;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The binary under test. CI names the release build for the process tests.
pub(crate) const CONCORD: &str = match option_env!("TEST_CONCORD") {
    Some(path) => path,
    None => env!("CARGO_BIN_EXE_concord"),
};

/// What a run of `concord` came to.
#[derive(Debug)]
pub(crate) struct Ran {
    /// The exit code.
    pub(crate) code: i32,
    /// Standard output.
    pub(crate) out: String,
    /// Standard error.
    pub(crate) err: String,
}

impl Ran {
    /// The JSON objects on standard output, one a line.
    pub(crate) fn json(&self) -> Vec<serde_json::Value> {
        self.out
            .lines()
            .map(|line| serde_json::from_str(line).expect("one object a line"))
            .collect()
    }
}

/// A new, empty directory. Tests run concurrently, in threads and in processes, so each call has
/// its own.
pub(crate) fn folder(name: &str) -> PathBuf {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let (process, call) = (std::process::id(), CALLS.fetch_add(1, Ordering::Relaxed));
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{process}-{call}"));
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).expect("a folder for the test");
    folder
}

/// Runs `concord` with these arguments in `folder`.
pub(crate) fn concord(folder: &Path, arguments: &[&str]) -> Ran {
    run(CONCORD, folder, arguments)
}

/// Runs a binary with these arguments in `folder`.
pub(crate) fn run(binary: &str, folder: &Path, arguments: &[&str]) -> Ran {
    let output =
        Command::new(binary).args(arguments).current_dir(folder).output().expect("the binary runs");
    Ran {
        code: output.status.code().expect("an exit code"),
        out: String::from_utf8(output.stdout).expect("text"),
        err: String::from_utf8(output.stderr).expect("text"),
    }
}
