//! State benchmark: memory, startup time and log size of nodes whose state is large.
//!
//! The nodes are real processes on loopback, with a real disk. Linux reports their CPU time and
//! their peak resident memory.

mod example;
mod process;
mod queue;
mod resp;
mod server;
mod store;

use std::io;
use std::path::PathBuf;

pub use queue::snapshots;
pub use server::{Limited, memory, restart};
pub use store::on_disk;

use crate::{Error, Row};

/// The directory and ports for the nodes of a measurement.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Place {
    /// An empty directory for their data.
    pub directory: PathBuf,
    /// The first port to try when searching for free ports.
    pub first_port: u16,
}

/// The row of one value, whose unit is `mb`, `seconds`, or `factor` for a ratio.
fn figure(contender: &str, case: &str, value: f64, unit: &str) -> Row {
    Row::new(case, None, contender).with_figure(unit, value)
}

fn megabytes(contender: &str, case: &str, bytes: u64) -> Row {
    figure(contender, case, bytes as f64 / 1e6, "mb")
}

fn failed(contender: &'static str) -> impl Fn(io::Error) -> Error {
    move |error| Error::Refused { contender, why: error.to_string() }
}

fn median(values: &[f64]) -> f64 {
    crate::Spread::of(values).map_or(f64::NAN, |spread| spread.median)
}
