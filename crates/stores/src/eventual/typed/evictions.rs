//! The eviction log of a session: hashes of the read contexts that its token has dropped.
//!
//! When two session tokens are merged and only one has a context for some key, the other may have
//! evicted a newer context for that key. The merge must then drop the stale context. A single "has
//! evicted" flag would also be safe, but a long session would then lose the contexts of all its
//! concurrent reads. The log is more precise: it shows which contexts each token has evicted since
//! the two diverged.
//!
//! The *digest* of a set of evictions is the sum of their hashes. A log lists its latest evictions,
//! and keeps only the digest of the older ones. Prefixes of two logs with equal digests contain the
//! same evictions.
//!
//! Invariant: barring a 64-bit hash collision, [`Evictions::unknown_to`] omits only reads that the
//! other session has also made.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use transport::codec::{Bincode, Codec};

use crate::eventual::fingerprint;

/// The maximum number of evictions listed in a response's token. Each takes 15 bytes.
const LISTED_MAX: usize = 32;

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Evictions {
    /// The number of evictions, listed or not.
    count: u64,
    /// The digest of the older evictions, which are no longer listed.
    unlisted: u64,
    /// The most recent evictions, oldest first.
    listed: Vec<Eviction>,
}

/// A log entry. It represents either one evicted context, or another token's entire log, if the two
/// logs had diverged too far to be compared.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(super) struct Eviction {
    /// The hash of the key, or `None` if the entry represents an entire log and so may match any
    /// key.
    key: Option<u32>,
    /// The hash of the key and its context, or the digest of the log.
    digest: u64,
}

impl Evictions {
    pub(super) const fn new() -> Self {
        Self { count: 0, unlisted: 0, listed: Vec::new() }
    }

    /// Appends the evictions that are not listed yet.
    pub(super) fn extend(&mut self, evictions: impl IntoIterator<Item = Eviction>) {
        // Most calls add nothing, and need not build the set.
        let mut evictions = evictions.into_iter().peekable();
        if evictions.peek().is_none() {
            return;
        }

        let mut digests: BTreeSet<_> = self.listed_digests().collect();
        for eviction in evictions {
            let is_new = digests.insert(eviction.digest);
            if is_new {
                self.listed.push(eviction);
                self.count = self.count.saturating_add(1);
            }
        }
    }

    /// Shortens the list to [`LISTED_MAX`] entries, and adds the removed entries to the `unlisted`
    /// digest.
    pub(super) fn truncate(&mut self) {
        let excess = self.listed.len().saturating_sub(LISTED_MAX);
        for eviction in self.listed.drain(..excess) {
            self.unlisted = self.unlisted.wrapping_add(eviction.digest);
        }
    }

    /// The union of both logs. It extends the longer log, so that the logs of concurrent tasks
    /// converge.
    pub(super) fn union(&self, other: &Self) -> Self {
        let is_longer = (self.count, self.digest()) >= (other.count, other.digest());
        let (longer, shorter) = if is_longer { (self, other) } else { (other, self) };
        let mut union = longer.clone();
        union.extend(shorter.unknown_to(longer));
        union
    }

    /// The evictions of this log that `other` may lack.
    pub(super) fn unknown_to(&self, other: &Self) -> Vec<Eviction> {
        // The sets of evictions that `other` certainly has: the empty one, its prefixes, and each
        // of its listed entries.
        let mut known = BTreeSet::from([Self::new().digest()]);
        known.extend(other.prefix_digests());
        known.extend(other.listed_digests());

        // Find the longest prefix of this log among them. Without one, even the unlisted evictions
        // may be unknown, and one entry that matches any key stands for the whole log.
        let prefixes = self.prefix_digests().enumerate();
        let known_prefixes = prefixes.filter(|(_, digest)| known.contains(digest));
        let Some((shared_len, _)) = known_prefixes.last() else {
            return vec![Eviction { key: None, digest: self.digest() }];
        };

        let later = self.listed[shared_len..].iter();
        later.filter(|eviction| !known.contains(&eviction.digest)).copied().collect()
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The digest of all evictions, listed or not.
    pub(super) fn digest(&self) -> u64 {
        self.listed_digests().fold(self.unlisted, u64::wrapping_add)
    }

    fn listed_digests(&self) -> impl Iterator<Item = u64> {
        self.listed.iter().map(|eviction| eviction.digest)
    }

    /// The digest of each prefix of the log, starting with no listed evictions.
    fn prefix_digests(&self) -> impl Iterator<Item = u64> {
        let later = self.listed.iter().scan(self.unlisted, |sum, eviction| {
            *sum = sum.wrapping_add(eviction.digest);
            Some(*sum)
        });
        [self.unlisted].into_iter().chain(later)
    }
}

impl Eviction {
    /// The entry for an evicted context of a key.
    pub(super) fn of(key: &[u8], context: &impl Serialize) -> Self {
        let mut bytes = Vec::new();
        let encoded = Bincode.encode(&(key, context), &mut bytes, usize::MAX);
        debug_assert!(encoded.is_ok(), "a context consists of integers");
        Self { key: Some(fingerprint::of_bytes(key) as u32), digest: fingerprint::of_bytes(&bytes) }
    }

    /// Whether this eviction may include a different context for the key of `other`.
    pub(super) fn may_supersede(self, other: Self) -> bool {
        (self.key.is_none() || self.key == other.key) && self.digest != other.digest
    }
}
