//! The commands `serve` and `ctl`: a Redis-compatible server on Raft, and its administration tool.
//!
//! The binaries `concord-server` and `concord` share this library, which has no stable API. The
//! guides for operators are in `crates/concord-server/docs`.

// These macros panic on a closed pipe or a full disk. The macros of `say` do not.
#![cfg_attr(not(test), warn(clippy::print_stderr, clippy::print_stdout))]

mod cli;
pub use cli::{finish, main, parse};

mod ctl;
pub use ctl::Ctl;

mod environment;
mod journal;
mod password;
mod program;

mod serve;
pub use serve::Serve;

// Shared with the fuzz targets.
pub mod backup_format;

// Shared with the other commands of `concord`.
pub mod exit;
pub mod say;
pub mod terminal;
pub mod version;
