//! Data directories in memory, for the tests of the guarantees that no request fails.
//!
//! They assume that an fsync is shorter than the election timeout. Builds and other tests
//! can stall a shared disk for longer, and `UNKNOWN` is then the correct reply.

use std::process::Command;

use tempfile::TempDir;

const TMPFS: &str = "/dev/shm";
/// Room for the preallocated logs of several clusters. A container may have only 64 MiB.
const FREE_KIB_MIN: u64 = 512 << 10;

/// A new directory on tmpfs, or on disk if the system has no room there. It is removed after a
/// failure too, because it would hold memory until the next reboot.
pub(crate) fn memory_dir() -> TempDir {
    let has_room = free_kib().is_some_and(|free| free >= FREE_KIB_MIN);
    let in_memory = has_room.then(|| TempDir::with_prefix_in("concord-", TMPFS).ok()).flatten();
    in_memory.unwrap_or_else(|| TempDir::new().expect("a directory"))
}

/// The column "Available" of POSIX `df`.
fn free_kib() -> Option<u64> {
    let output = Command::new("df").args(["-Pk", TMPFS]).output().ok()?;
    let table = String::from_utf8(output.stdout).ok()?;
    table.lines().nth(1)?.split_whitespace().nth(3)?.parse().ok()
}
