//! Guides.

/// [identity]: runtime
/// [snapshots]: operations#snapshots-of-a-large-state
///
#[doc = include_str!("../docs/backup.md")]
pub mod backup {}

#[doc = include_str!("../docs/design.md")]
pub mod design {}

/// [backup]: backup
/// [divergence]: divergence
/// [identity]: runtime
/// [testing]: testing
/// [trait]: crate::DiskService
///
#[doc = include_str!("../docs/disk.md")]
pub mod disk {}

/// [upgrades]: upgrades#upgrading-concord
///
#[doc = include_str!("../docs/divergence.md")]
pub mod divergence {}

/// [divergence]: divergence
///
#[doc = include_str!("../docs/monitoring.md")]
pub mod monitoring {}

/// [backup]: backup
/// [identity]: runtime
/// [monitoring]: monitoring
///
#[doc = include_str!("../docs/operations.md")]
pub mod operations {}

#[cfg_attr(feature = "simulate", doc = include_str!("../docs/testing.md"))]
#[cfg_attr(not(feature = "simulate"), doc = "Testing needs the feature `simulate`.")]
pub mod testing {}

#[doc = include_str!("../docs/upgrades.md")]
pub mod upgrades {}
