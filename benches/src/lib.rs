#![doc = include_str!("../README.md")]

mod error;
pub use error::{Error, ended, print_json, print_line};

mod harness;
#[cfg(feature = "suite")]
pub use harness::Isolation;
pub use harness::{Contender, Effort, Round, Timed, interleave, repeat, time, time_anew};

mod measure;
pub use measure::{CLOCK, Sample, Usage, cpu_ns, measure, name_clock};

mod options;
pub use options::{Options, has_filter};

mod report;
pub use report::{Report, Row, format_rows};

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
