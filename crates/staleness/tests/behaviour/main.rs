//! Tests of the solver and the sampler, in one test binary.

mod exact;
mod sampled;
