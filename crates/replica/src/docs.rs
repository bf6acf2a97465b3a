//! Guides.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("../docs/guide.md")]
pub mod guide {}

/// [`crates/runtime/docs/identity.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/operations.md")]
pub mod operations {}

/// [changelog]: # "crates/CHANGELOG.md in the repository"
/// [`crates/runtime/docs/running.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/upgrades.md")]
pub mod upgrades {}
