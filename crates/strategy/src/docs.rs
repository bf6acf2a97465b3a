//! Guides, included from the `docs` directory.

#[doc = include_str!("../docs/method.md")]
pub mod method {}
