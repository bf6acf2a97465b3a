//! Guides, included from the crate's `docs` directory.

/// [`crates/raft-core/docs/membership.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/guide.md")]
pub mod guide {}
