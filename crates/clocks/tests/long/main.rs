//! Clocks under many random executions: the size of timestamps, the errors of Bloom clocks, every
//! order of arrival, and sets against their definitions.

#[path = "../common/broadcast.rs"]
mod broadcast;

mod bloom;
mod causal_buffer;
mod dot_sets;
mod growth;
mod sparse_wire;
mod tree_clock;
