//! Long-running randomized tests: timestamp sizes, Bloom clock error rates, causal delivery, dot
//! sets, wire encodings and tree clocks.

#[path = "../common/broadcast.rs"]
mod broadcast;

mod bloom;
mod causal_buffer;
mod dot_sets;
mod growth;
mod sparse_wire;
mod tree_clock;
