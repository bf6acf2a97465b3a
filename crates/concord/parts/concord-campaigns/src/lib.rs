#![doc = include_str!("../README.md")]
#![cfg_attr(not(test), warn(clippy::print_stderr, clippy::print_stdout))]

pub mod sim;

use concord_models::error;
pub use error::TestbedError;
