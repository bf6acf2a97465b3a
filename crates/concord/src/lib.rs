//! The `concord` command line: arguments, text and JSON output, HTML reports, and `concord check`.
//!
//! The binary embeds the commit hash. Keeping the code in this library means that only `main.rs` is
//! recompiled when the hash changes. The library has no stable API.

// These macros panic on a closed pipe or a full disk. The macros of `say` do not.
#![cfg_attr(not(test), warn(clippy::print_stderr, clippy::print_stdout))]

mod cap;
mod check;
mod explore;
mod manual;
mod memory;
mod merge;
mod plan;
mod progress;
mod replay;
mod report_file;
mod share;
mod sim;

mod cli;
pub use cli::main;

use concord_server::{exit, say, terminal};
