//! Support for tests that spawn processes: child cleanup, port reservation and polling.

use std::fs::File;
use std::net::{TcpListener, UdpSocket};
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The timeout of every wait. Only a failing test reaches it.
pub const TIMEOUT: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(30);

/// A child process that is killed when it is dropped.
#[derive(Debug)]
pub struct Process(pub Child);

impl Process {
    /// Starts a command with its stdout and stderr redirected to a new file.
    pub fn start(command: &mut Command, log: &Path) -> Self {
        let log = File::create(log).expect("create the log file");
        command.stdin(Stdio::null()).stdout(log.try_clone().expect("clone the file")).stderr(log);
        Self(command.spawn().expect("spawn the process"))
    }
}

impl Deref for Process {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Reserves one candidate port, and the loopback ports at `offsets` from it, until this process
/// exits. The ports of different candidates must not overlap, and must not be ephemeral.
#[must_use]
pub fn reserve_port(candidates: &[u16], offsets: &[u16]) -> u16 {
    crate::sockets::raise_file_limit();

    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let reserve = |port: u16| {
        // The UDP port with the same number is a cross-process lock, held even while a node is
        // down.
        let lock = UdpSocket::bind(("127.0.0.1", port)).ok()?;
        offsets.iter().all(|offset| is_free(port + offset)).then(|| {
            std::mem::forget(lock);
            port
        })
    };

    // Concurrent processes begin at different candidates.
    let (before, after) = candidates.split_at(std::process::id() as usize % candidates.len());
    wait_for("a free port", || after.iter().chain(before).copied().find_map(reserve))
}

/// Polls until `attempt` succeeds. Its last error explains a timeout.
#[track_caller]
pub fn poll<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let begin = Instant::now();
    loop {
        match attempt() {
            Ok(result) => return result,
            Err(what) => assert!(begin.elapsed() < TIMEOUT, "timed out: {what}"),
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Polls until `attempt` returns `Some`.
#[track_caller]
pub fn wait_for<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    poll(|| attempt().ok_or_else(|| what.to_owned()))
}

/// Polls until the result of `text` contains all of `parts`.
#[track_caller]
pub fn expect(parts: &[&str], mut text: impl FnMut() -> String) {
    poll(|| match text() {
        text if parts.iter().all(|part| text.contains(part)) => Ok(()),
        text => Err(format!("expected {parts:?} in: {text}")),
    });
}
