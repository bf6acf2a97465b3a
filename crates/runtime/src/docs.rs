//! Guides.

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

/// [`.github/CONTRIBUTING.md`]: # "A file of the repository"
/// [`crates/redis-machine/docs/upgrades.md`]: # "A file of the repository"
/// [`crates/service/docs/backup.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/formats.md")]
pub mod formats {}

/// [lost disk]: crate::docs::lost_disk
///
#[doc = include_str!("../docs/identity.md")]
pub mod identity {}

#[doc = include_str!("../docs/lost-disk.md")]
pub mod lost_disk {}

/// [`crates/concord-server/docs/deploy.md`]: # "A file of the repository"
/// [`crates/replica/docs/upgrades.md`]: # "A file of the repository"
/// [identity]: crate::docs::identity
///
#[doc = include_str!("../docs/running.md")]
pub mod running {}
