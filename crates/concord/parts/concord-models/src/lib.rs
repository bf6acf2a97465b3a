#![doc = include_str!("../README.md")]
#![cfg_attr(not(test), warn(clippy::print_stderr, clippy::print_stdout))]

pub mod cap;
pub mod error;
pub mod explore;
pub mod lessons;
pub mod plan;
pub mod rows;
pub mod script;
