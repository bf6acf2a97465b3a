//! Guides, included from the `docs` directory.

#[doc = include_str!("../docs/expressions.md")]
pub mod expressions {}

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}
