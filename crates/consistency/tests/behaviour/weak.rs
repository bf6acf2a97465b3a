//! Tests of the weak isolation levels: read committed, read atomic and transactional causal
//! consistency.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod anomalies;
mod definition;
mod generated;
