//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

/// [`crates/runtime/docs/formats.md`]: # "A file of the repository"
/// [`crates/runtime/docs/lost-disk.md`]: # "A file of the repository"
/// [`crates/transport/docs/founding.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/guide.md")]
pub mod guide {}
