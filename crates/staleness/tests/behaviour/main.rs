//! Tests of the solver and the sampler, in one test binary.

#[path = "../common/mod.rs"]
mod common;
mod exact;
mod sampled;
