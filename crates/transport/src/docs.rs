//! Guides, included from the crate's `docs` directory.

/// [contract]: crate::Process
///
#[doc = include_str!("../docs/environments.md")]
pub mod environments {}

#[doc = include_str!("../docs/founding.md")]
pub mod founding {}

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

/// [`crates/runtime/docs/formats.md`]: # "A file of the repository"
///
#[cfg(all(feature = "std", feature = "codec"))]
#[doc = include_str!("../docs/messages.md")]
pub mod messages {}

#[doc = include_str!("../docs/testing.md")]
pub mod testing {}
