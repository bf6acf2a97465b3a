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

use crate::Error;

/// The directory and ports for the nodes of a measurement.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Place {
    /// An empty directory for their data.
    pub directory: PathBuf,
    /// The first port to try when searching for free ports.
    pub first_port: u16,
}

/// One measured value.
#[derive(Clone, Debug, PartialEq)]
pub struct Figure {
    /// The name of the measurement.
    pub case: String,
    /// The value, in `unit`.
    pub value: f64,
    /// `MB`, `s`, or `x` for a ratio.
    pub unit: &'static str,
    /// The project's target, if it has one.
    pub at_most: Option<f64>,
}

impl Figure {
    fn new(case: impl Into<String>, value: f64, unit: &'static str) -> Self {
        Self { case: case.into(), value, unit, at_most: None }
    }

    fn megabytes(case: impl Into<String>, bytes: u64) -> Self {
        Self::new(case, bytes as f64 / 1e6, "MB")
    }

    fn at_most(self, target: f64) -> Self {
        Self { at_most: Some(target), ..self }
    }
}

impl std::fmt::Display for Figure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { case, value, unit, at_most } = self;
        write!(f, "  {case:<66} {value:>8.2} {unit}")?;
        let Some(target) = at_most else { return Ok(()) };
        write!(f, ", at most {target}: {}", if value <= target { "met" } else { "NOT met" })
    }
}

fn failed(contender: &'static str) -> impl Fn(io::Error) -> Error {
    move |error| Error::Refused { contender, why: error.to_string() }
}

fn median(values: &[f64]) -> f64 {
    crate::Spread::of(values).map_or(f64::NAN, |spread| spread.median)
}
