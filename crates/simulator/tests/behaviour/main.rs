//! The simulator's rules and faults, in one test program.

mod allocations;
mod common;
mod determinism;
mod environment;
mod faults;
mod proof;
mod record;
mod rules;
mod shrinking;
