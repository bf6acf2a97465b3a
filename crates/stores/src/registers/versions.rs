//! The register table of a replica: the newest version of each key.

use alloc::collections::{BTreeMap, BTreeSet};
use core::ops::Bound;

use transport::{Bytes, weakness};

use super::{Timestamp, Version};
use crate::purge::Backlog;

/// The approximate size of a record or a register besides key and value: tags, lengths and the
/// timestamp.
pub(super) const OVERHEAD_BYTES: u64 = 32;

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Versions {
    /// The number of keys at which this node stops admitting new ones.
    keys_max: usize,
    /// The number of keys that all members together can admit, so that any admitted version fits.
    all_keys_max: usize,
    registers: BTreeMap<Bytes, Version>,
    /// The keys in `registers` that are tombstones.
    deleted: BTreeSet<Bytes>,
    estimated_bytes: u64,
    /// The greatest counter that was ever stored.
    counter_max: u64,
}

/// The keys that count towards the limit of members × `keys_max`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Capacity {
    /// Values and tombstones. This applies to the operations of clients.
    Keys,
    /// Only values. Tombstones must not block a purge, or the rejoin for which a purge waits,
    /// because nothing else removes them.
    Values,
}

/// The result of an update.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum StoreOutcome {
    /// The version is new and needs a record.
    New,
    /// The replica already held it or a greater one.
    AlreadyHeld,
    /// The key does not fit: tombstones await a purge, or the limits of the members differ.
    Full,
    /// The replica holds another value with the same timestamp.
    Conflict,
}

impl Versions {
    pub(super) const fn new(keys_max: usize, members: usize) -> Self {
        Self {
            keys_max,
            all_keys_max: keys_max.saturating_mul(members),
            registers: BTreeMap::new(),
            deleted: BTreeSet::new(),
            estimated_bytes: 0,
            counter_max: 0,
        }
    }

    /// Stores the version if it is greater than the existing one. O(log keys).
    pub(super) fn store(
        &mut self,
        key: &Bytes,
        version: &Version,
        capacity: Capacity,
    ) -> StoreOutcome {
        let values = self.registers.len() - self.deleted.len();
        let exceeds_values = version.value.is_some() && values >= self.all_keys_max;
        let exceeds_keys = capacity == Capacity::Keys && self.registers.len() >= self.all_keys_max;

        let added_bytes = estimated_bytes(key, version);
        if let Some(held) = self.registers.get_mut(&**key) {
            let is_older = version.timestamp < held.timestamp;
            if version.timestamp <= held.timestamp
                && !(is_older && weakness("abd-older-overwrites-newer"))
            {
                let conflicts = version.timestamp == held.timestamp && version.value != held.value;
                return if conflicts { StoreOutcome::Conflict } else { StoreOutcome::AlreadyHeld };
            }
            if exceeds_values && held.value.is_none() {
                return StoreOutcome::Full;
            }
            let before = estimated_bytes(key, held);
            *held = version.clone();
            self.estimated_bytes = self.estimated_bytes.saturating_sub(before);
        } else if version.timestamp == Timestamp::ZERO {
            return StoreOutcome::AlreadyHeld;
        } else if exceeds_keys || exceeds_values {
            return StoreOutcome::Full;
        } else {
            self.registers.insert(key.clone(), version.clone());
        }

        self.estimated_bytes = self.estimated_bytes.saturating_add(added_bytes);
        self.counter_max = self.counter_max.max(version.timestamp.counter);
        if version.value.is_none() {
            self.deleted.insert(key.clone());
        } else {
            self.deleted.remove(&**key);
        }
        StoreOutcome::New
    }

    /// Drops a key with its timestamp. O(log keys).
    pub(super) fn remove(&mut self, key: &Bytes) {
        if let Some(version) = self.registers.remove(&**key) {
            let added_bytes = estimated_bytes(key, &version);
            self.estimated_bytes = self.estimated_bytes.saturating_sub(added_bytes);
            self.deleted.remove(&**key);
        }
    }

    /// The deleted keys after `last`, in order.
    pub(crate) fn deleted(
        &self,
        last: Option<&Bytes>,
    ) -> impl Iterator<Item = (&Bytes, Timestamp)> {
        let keys = self.deleted.range::<Bytes, _>((after(last), Bound::Unbounded));
        keys.map(|key| (key, self.timestamp(key)))
    }

    pub(crate) fn backlog(&self) -> Backlog {
        Backlog {
            tombstones: self.deleted.len(),
            keys: self.registers.len(),
            keys_max: self.keys_max,
        }
    }

    /// Whether the key is deleted, with this timestamp.
    pub(crate) fn is_deleted(&self, key: &[u8], timestamp: Timestamp) -> bool {
        let version = self.get(key);
        version.is_some_and(|version| version.timestamp == timestamp && version.value.is_none())
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&Version> {
        self.registers.get(key)
    }

    pub(crate) fn timestamp(&self, key: &[u8]) -> Timestamp {
        self.get(key).map_or(Timestamp::ZERO, |version| version.timestamp)
    }

    /// Whether this node may write the key.
    pub(crate) fn has_room(&self, key: &[u8]) -> bool {
        self.registers.len() < self.keys_max || self.registers.contains_key(key)
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&Bytes, &Version)> {
        self.registers.iter()
    }

    /// The keys after `last`, in order.
    pub(super) fn after(&self, last: Option<&Bytes>) -> impl Iterator<Item = (&Bytes, &Version)> {
        self.registers.range::<Bytes, _>((after(last), Bound::Unbounded))
    }

    pub(super) const fn counter_max(&self) -> u64 {
        self.counter_max
    }

    /// The approximate size of a record of the whole state.
    pub(super) const fn estimated_bytes(&self) -> u64 {
        self.estimated_bytes
    }
}

const fn after(last: Option<&Bytes>) -> Bound<&Bytes> {
    match last {
        Some(last) => Bound::Excluded(last),
        None => Bound::Unbounded,
    }
}

/// The approximate size of a record of one version.
pub(super) fn estimated_bytes(key: &Bytes, version: &Version) -> u64 {
    let value = version.value.as_ref().map_or(0, |value| value.len());
    let bytes = key.len().saturating_add(value);
    OVERHEAD_BYTES.saturating_add(u64::try_from(bytes).unwrap_or(u64::MAX))
}
