//! Guides.

/// [identity]: runtime
/// [snapshots]: operations#snapshots-of-a-large-state
/// [replay]: upgrades#the-replay-check
///
#[doc = include_str!("../docs/backup.md")]
pub mod backup {}

/// [`crates/runtime/docs/formats.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/design.md")]
pub mod design {}

/// [backup]: backup
/// [identity]: runtime
/// [testing]: testing
/// [trait]: crate::DiskService
///
#[doc = include_str!("../docs/disk.md")]
pub mod disk {}

/// [replay]: upgrades#the-replay-check
/// [restore]: backup#restoring
///
#[doc = include_str!("../docs/divergence.md")]
pub mod divergence {}

/// [divergence]: divergence
/// [log]: # "crates/runtime/docs/running.md in the repository"
///
#[doc = include_str!("../docs/monitoring.md")]
pub mod monitoring {}

/// [backup]: backup
/// [identity]: runtime
/// [monitoring]: monitoring
/// [`benches/README.md`]: # "A file of the repository"
/// [`crates/replica/docs/guide.md`]: # "A file of the repository"
/// [`crates/runtime/docs/running.md`]: # "A file of the repository"
/// [replay]: upgrades#the-replay-check
///
#[doc = include_str!("../docs/operations.md")]
pub mod operations {}

#[cfg_attr(feature = "simulate", doc = include_str!("../docs/testing.md"))]
#[cfg_attr(not(feature = "simulate"), doc = "Testing needs the feature `simulate`.")]
pub mod testing {}

/// [changelog]: # "crates/CHANGELOG.md in the repository"
/// [divergence]: divergence
///
#[doc = include_str!("../docs/upgrades.md")]
pub mod upgrades {}
