//! Support for tests that run nodes on real sockets inside the test process.

use std::net::TcpListener;
use std::sync::Once;
use std::time::{Duration, Instant};

/// The timeout of every wait, which only a hanging test reaches. It is below a minute, because
/// mutation testing requires a test to fail within that time.
pub const WAIT_MAX: Duration = Duration::from_secs(45);

/// The open file limit to request: enough for dozens of concurrent clusters.
const OPEN_FILES: u64 = 8_192;

/// Raises the soft limit on open files. `cargo test` runs many tests in one process, and the
/// default on macOS is only 256.
pub fn raise_file_limit() {
    static RAISED: Once = Once::new();
    RAISED.call_once(|| {
        rlimit::increase_nofile_limit(OPEN_FILES).expect("raise the open file limit");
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
pub fn wait(what: &str, mut condition: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !condition() {
        assert!(begin.elapsed() < WAIT_MAX, "timed out: {what}");
        std::thread::sleep(Duration::from_millis(2));
    }
}
