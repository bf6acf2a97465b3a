//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("../docs/scenario.rustdoc")]
#[doc = include_str!("../docs/guide.md")]
pub mod guide {}

#[doc = include_str!("../docs/membership.md")]
pub mod membership {}

/// [`AtomicHlc`]: crate::AtomicHlc
/// [`Hlc`]: crate::Hlc
/// [`VersionVector`]: crate::VersionVector
/// [`crates/crdt/docs/migration.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/migration.md")]
pub mod migration {}

#[doc = include_str!("../docs/restarts.md")]
pub mod restarts {}

/// [`crates/runtime/docs/formats.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/serialization.md")]
pub mod serialization {}
