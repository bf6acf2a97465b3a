//! Guides, included from the crate's `docs` directory.

#[doc = include_str!("../docs/event-loop.md")]
pub mod event_loop {}

/// [storage]: crate::docs::storage
///
#[doc = include_str!("../docs/external-snapshots.md")]
pub mod external_snapshots {}

#[doc = include_str!("../docs/glossary.md")]
pub mod glossary {}

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("../docs/how-raft-works.md")]
pub mod how_raft_works {}

/// [tuning]: crate::docs::tuning#slow-links
///
#[doc = include_str!("../docs/leadership.md")]
pub mod leadership {}

/// [quorum-loss]: crate::docs::quorum_loss
///
#[doc = include_str!("../docs/membership.md")]
pub mod membership {}

#[doc = include_str!("../docs/multi-raft.md")]
pub mod multi_raft {}

#[doc = include_str!("../docs/quorum-loss.md")]
pub mod quorum_loss {}

#[doc = include_str!("../docs/reads.md")]
pub mod reads {}

/// [external-snapshots]: crate::docs::external_snapshots
///
#[doc = include_str!("../docs/snapshots.md")]
pub mod snapshots {}

/// [external-snapshots]: crate::docs::external_snapshots
/// [membership]: crate::docs::membership
/// [testing-storage]: crate::docs::testing_storage
/// [`crates/runtime/docs/formats.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/storage.md")]
pub mod storage {}

/// [storage]: crate::docs::storage
///
#[doc = include_str!("../docs/testing-storage.md")]
pub mod testing_storage {}

/// [leadership]: crate::docs::leadership#stepping-down
/// [reads]: crate::docs::reads
///
#[doc = include_str!("../docs/tuning.md")]
pub mod tuning {}
