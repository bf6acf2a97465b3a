//! Tests of the example. "Testing your storage" in the guide of `raft-core` follows them.
//!
//! Some limits are lower under `cfg(test)`, so that short runs reach them.

mod events;
mod file;
mod host;
mod inputs;
mod power;
#[cfg(unix)]
mod processes;
mod restarts;
mod retries;
