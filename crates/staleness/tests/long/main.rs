//! Slow tests, which compare staleness and latency with large Monte Carlo simulations.

#[path = "../common/mod.rs"]
mod common;
mod exact;
mod sampled;
mod summary;
