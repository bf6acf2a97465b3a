//! Tests of real processes: children, ports and polling.

use std::fs::File;
use std::net::{TcpListener, UdpSocket};
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// The limit of every wait. Only a failing test reaches it.
pub const TIMEOUT: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(30);

/// A child process that is killed when it is dropped.
#[derive(Debug)]
pub struct Process(pub Child);

impl Process {
    /// Starts a command that writes both its outputs to a new file.
    pub fn start(command: &mut Command, log: &Path) -> Self {
        let log = File::create(log).expect("a file");
        command.stdin(Stdio::null()).stdout(log.try_clone().expect("a file")).stderr(log);
        Self(command.spawn().expect("the binary"))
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

/// Reserves one of the candidates until this process exits, and with it the loopback ports at these
/// offsets from it. The ports of different candidates must not overlap, and must not be ephemeral.
#[must_use]
pub fn reserve_port(candidates: &[u16], offsets: &[u16]) -> u16 {
    crate::sockets::raise_file_limit();

    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let reserve = |port: u16| {
        // The UDP port of the same number is a lock among processes, also while a node is down.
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

/// Polls until `attempt` has a result.
#[track_caller]
pub fn wait_for<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    poll(|| attempt().ok_or_else(|| what.to_owned()))
}

/// Polls until a text has all of these parts.
#[track_caller]
pub fn expect(parts: &[&str], mut text: impl FnMut() -> String) {
    poll(|| match text() {
        text if parts.iter().all(|part| text.contains(part)) => Ok(()),
        text => Err(format!("expected {parts:?} in: {text}")),
    });
}
