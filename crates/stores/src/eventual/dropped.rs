//! The tombstones that this replica has just purged, and does not take back from a slower member.
//!
//! To *drop* a key is to remove its tombstone in a purge, which loses no data.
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

/// The delay after which the end of a purge counts as lost. The exchange timer checks it, so the
/// tombstones are ignored until that timer next expires.
const RETENTION_NS: u64 = 60_000_000_000;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct DroppedTombstones {
    /// The state of each key when it was dropped. Any other state of the key is merged as usual.
    tombstones: BTreeMap<Bytes, Versions>,
    /// [`RETENTION_NS`] after they were dropped.
    expires_at: Time,
}

impl DroppedTombstones {
    pub(super) const fn new(tombstones: BTreeMap<Bytes, Versions>, now: Time) -> Self {
        Self { tombstones, expires_at: now.plus_nanos(RETENTION_NS) }
    }

    pub(super) fn has_expired(&self, now: Time) -> bool {
        self.expires_at <= now
    }

    /// Lets the key's tombstone be merged again, because a session waits for it.
    #[cfg(feature = "codec")]
    pub(super) fn remove(&mut self, key: &Bytes) {
        self.tombstones.remove(key);
    }

    pub(super) fn contains(&self, item: &KeyVersions) -> bool {
        self.tombstones.get(&item.key) == Some(&item.versions)
    }
}
