//! Guides.

#[doc = include_str!("../docs/design.md")]
pub mod design {}

/// [testing]: testing
///
#[doc = include_str!("../docs/disk.md")]
pub mod disk {}

#[doc = include_str!("../docs/operations.md")]
pub mod operations {}

#[cfg_attr(feature = "simulate", doc = include_str!("../docs/testing.md"))]
#[cfg_attr(not(feature = "simulate"), doc = "Testing needs the feature `simulate`.")]
pub mod testing {}

#[doc = include_str!("../docs/upgrades.md")]
pub mod upgrades {}
