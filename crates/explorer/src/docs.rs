//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/guide.md")]
pub mod guide {}
