//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("../docs/records.md")]
pub mod records {}
