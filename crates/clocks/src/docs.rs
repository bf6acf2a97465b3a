//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

/// [`Hlc`]: crate::Hlc
/// [restarts]: crate::docs::restarts
///
#[doc = include_str!("../docs/scenario.rustdoc")]
#[doc = include_str!("../docs/guide.md")]
pub mod guide {}

#[doc = include_str!("../docs/membership.md")]
pub mod membership {}

#[doc = include_str!("../docs/restarts.md")]
pub mod restarts {}

/// [`crates/runtime/docs/formats.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/serialization.md")]
pub mod serialization {}
