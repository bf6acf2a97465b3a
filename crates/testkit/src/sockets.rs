//! Tests that run nodes with real sockets in their own process.

use std::net::TcpListener;
use std::sync::Once;
use std::time::{Duration, Instant};

/// The limit of every wait, which only a test that hangs reaches. A mutant must fail its test
/// within a minute.
pub const PATIENCE: Duration = Duration::from_secs(45);

/// Enough for dozens of concurrent clusters.
const OPEN_FILES: u64 = 8_192;

/// Raises the soft limit of open files as far as tests need. `cargo test` runs many in one process,
/// and the default of macOS is 256.
pub fn raise_file_limit() {
    static RAISED: Once = Once::new();
    RAISED.call_once(|| {
        rlimit::increase_nofile_limit(OPEN_FILES).expect("the limit of open files");
    });
}

/// Listens on a free loopback port, after [`raise_file_limit`].
#[must_use]
pub fn listen() -> TcpListener {
    raise_file_limit();
    TcpListener::bind("127.0.0.1:0").expect("a free port")
}

/// Polls until a condition holds.
#[track_caller]
pub fn wait(what: &str, mut holds: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < PATIENCE, "timed out: {what}");
        std::thread::sleep(Duration::from_millis(2));
    }
}
