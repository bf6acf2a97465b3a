//! The tombstones that this replica has just purged, and must not take back from a slower member.
//!
//! The end of a purge reaches the members at different times. Meanwhile, anti-entropy would return
//! the tombstones to those that have dropped them, and would do so again in every later purge.
//!
//! | a dropped tombstone arrives | action | reason |
//! |---|---|---|
//! | from or at the leader | merge | that exchange follows `PurgeEnd` on its link, so a member has missed the end, and needs another purge |
//! | from a member in a later purge | merge | likewise |
//! | after [`RETENTION_NS`], or a restart | merge | replicas must become equal even if the leader is down |
//! | while a session waits for the key | merge | it may be the response to a fetch |
//! | otherwise | ignore | the sender is about to drop it |
//!
//! Ignoring is as safe as a lost message. The memory is that of one batch.

use alloc::collections::BTreeMap;

use transport::{Bytes, Time};

use super::{KeyVersions, Versions};

/// The delay after which the end of a purge counts as lost.
const RETENTION_NS: u64 = 60_000_000_000;

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct Dropped {
    tombstones: BTreeMap<Bytes, Versions>,
    expires_at: Time,
}

impl Dropped {
    pub(super) const fn new(tombstones: BTreeMap<Bytes, Versions>, now: Time) -> Self {
        Self { tombstones, expires_at: now.plus_nanos(RETENTION_NS) }
    }

    pub(super) fn expire(&mut self, now: Time) {
        if self.expires_at <= now {
            *self = Self::default();
        }
    }

    #[cfg(feature = "codec")]
    pub(super) fn remove(&mut self, key: &Bytes) {
        self.tombstones.remove(key);
    }

    pub(super) fn contains(&self, item: &KeyVersions) -> bool {
        self.tombstones.get(&item.key) == Some(&item.versions)
    }
}
