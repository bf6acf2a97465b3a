//! Behaviour tests of the simulator.

mod allocations;
mod common;
mod determinism;
mod environment;
mod faults;
mod maintenance;
mod record;
mod rules;
mod shrinking;
mod simulation;
mod triggers;
