//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

/// [`LwwRegister`]: crate::LwwRegister
/// [records]: crate::docs::records#moving-stored-data-into-a-map
/// [`crates/clocks/docs/migration.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/migration.md")]
pub mod migration {}

#[doc = include_str!("../docs/records.md")]
pub mod records {}

#[doc = include_str!("../docs/removed-counters.md")]
pub mod removed_counters {}
