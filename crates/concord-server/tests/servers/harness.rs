//! Ports, processes, certificates and waiting, for all tests of this binary.
//!
//! Start with a [`Site`]: its nodes have their own ports, logs and HTTP probes. A test that sends
//! signals, follows standard output or uses `--local` starts a [`Server`] on [`free_ports`].

mod certificates;
mod client;
mod clients;
mod command;
mod members;
mod memory;
mod ports;
mod proxy;
mod server;
mod site;
#[cfg(unix)]
mod writers;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

#[cfg(unix)]
pub(crate) use certificates::write_certificates_until;
pub(crate) use certificates::{TLS_OPTIONS, write_certificates};
pub(crate) use client::{call, request, send, wait_for_reply};
#[cfg(unix)]
pub(crate) use client::{call_as, log_in};
pub(crate) use clients::{Clients, Stop};
pub(crate) use command::{Outcome, RunOutput, ctl, ctl_until, run, run_server};
pub(crate) use members::{member, member_options, start, wait_for_catch_up};
pub(crate) use memory::memory_dir;
pub(crate) use ports::{free_ports, reserve_port};
pub(crate) use proxy::Proxy;
pub(crate) use server::{Server, signal};
pub(crate) use site::{Node, Site};
pub(crate) use testkit::process::{Process, TIMEOUT, expect, wait_for};
pub(crate) use testkit::resp::{Client, Reply};
#[cfg(unix)]
pub(crate) use writers::Writers;

/// The binary under test. CI substitutes the release binary.
pub(crate) const SERVER: &str = match option_env!("TEST_CONCORD_SERVER") {
    Some(path) => path,
    None => env!("CARGO_BIN_EXE_concord-server"),
};

/// The binary of an earlier release, which `cargo xtask compat --binary` provides.
pub(crate) fn earlier_binary() -> Option<PathBuf> {
    std::env::var_os("CONCORD_OLD").map(PathBuf::from)
}

/// The paths and the contents of the files in a directory.
pub(crate) fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(directory).expect("a directory").flatten().map(|file| file.path());
    paths.map(|path| (path.clone(), fs::read(path).expect("a file"))).collect()
}

/// A new directory that outlives the test, so that a failure can refer to its files.
pub(crate) fn temp_dir(name: &str) -> PathBuf {
    let dir = tempfile::TempDir::with_prefix_in(format!("{name}-"), env!("CARGO_TARGET_TMPDIR"));
    dir.expect("a directory").keep()
}
