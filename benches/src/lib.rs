#![doc = include_str!("../README.md")]

#[cfg(feature = "suite")]
mod compare;
#[cfg(feature = "suite")]
pub use compare::{Comparison, Cost, Rate, interleave};

mod error;
pub use error::{Error, ended, print_json, print_line};

mod measure;
pub use measure::{CLOCK, Sample, Usage, cpu_ns, measure, name_clock};

mod options;
pub use options::{Options, has_filter};

#[cfg(feature = "suite")]
mod report;
#[cfg(feature = "suite")]
pub use report::Report;

mod spread;
pub use spread::Spread;

#[cfg(feature = "suite")]
pub mod cap_model;

pub mod clocks;

#[cfg(feature = "suite")]
pub mod consistency;

#[cfg(feature = "suite")]
pub mod raft;

#[cfg(feature = "serve")]
pub mod serve;

#[cfg(feature = "suite")]
pub mod simulator;

#[cfg(feature = "state")]
pub mod state;
