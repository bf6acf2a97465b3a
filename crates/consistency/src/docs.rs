//! Guides to the checkers.

/// [definitions]: crate::definitions
/// [history-formats]: crate::docs::history_formats
/// [`benches/README.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/checking.md")]
pub mod checking {}

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("../docs/history-formats.md")]
pub mod history_formats {}
