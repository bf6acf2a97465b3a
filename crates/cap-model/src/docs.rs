//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("../docs/partitions.md")]
pub mod partitions {}

#[doc = include_str!("../docs/testing.md")]
pub mod testing {}
