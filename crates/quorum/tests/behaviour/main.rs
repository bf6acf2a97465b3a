//! Tests of the crate's guarantees, in one test binary to save link time.

#[path = "../common/mod.rs"]
mod common;

mod allocations;
mod availability;
mod constructions;
mod expression;
mod properties;
mod serde;
mod text;
mod zones;
