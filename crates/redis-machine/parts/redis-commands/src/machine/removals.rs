//! Deletion tracking for `WATCH`.
//!
//! A transaction must notice that a watched key was created and deleted again. So each bucket keeps
//! the greatest revision of any key deleted from it. Deleting another key of the same bucket can
//! abort a transaction spuriously; the client retries as after any conflict.

use redis_types::varint::{read_number, write_number};

use super::key_table::BUCKETS;

/// The number of buckets per page.
const PAGE: usize = 64;

/// The greatest deleted revision of each bucket, in lazily allocated pages.
#[derive(Clone, Debug, Default, Eq)]
pub(super) struct Removals(Vec<Option<Box<[u64; PAGE]>>>);

impl PartialEq for Removals {
    fn eq(&self, other: &Self) -> bool {
        // Equal pages are the usual case, and much quicker to compare.
        self.0 == other.0 || self.bytes() == other.bytes()
    }
}

impl Removals {
    /// The greatest revision deleted from a bucket, or zero.
    pub(super) fn latest(&self, bucket: usize) -> u64 {
        self.0.get(bucket / PAGE).and_then(Option::as_ref).map_or(0, |page| page[bucket % PAGE])
    }

    pub(super) fn note(&mut self, bucket: usize, revision: u64) {
        if revision > self.latest(bucket) {
            self.0.resize(BUCKETS / PAGE, None);
            self.0[bucket / PAGE].get_or_insert_with(|| Box::new([0; PAGE]))[bucket % PAGE] =
                revision;
        }
    }

    /// Rolls a bucket back to an earlier value of [`Self::latest`].
    pub(super) fn rewind(&mut self, bucket: usize, revision: u64) {
        if let Some(Some(page)) = self.0.get_mut(bucket / PAGE) {
            page[bucket % PAGE] = revision.min(page[bucket % PAGE]);
        }
    }

    /// Encodes each nonzero bucket as the gap from the previous one, followed by its revision.
    pub(super) fn bytes(&self) -> Vec<u8> {
        let (mut bytes, mut next) = (Vec::new(), 0);
        let pages =
            self.0.iter().enumerate().filter_map(|(at, page)| Some((at * PAGE, page.as_ref()?)));
        let revisions = pages.flat_map(|(first, page)| (first..).zip(page.iter()));
        for (bucket, &revision) in revisions.filter(|(_, revision)| **revision > 0) {
            write_number(bucket - next, &mut bytes);
            // Written in two halves, because a varint holds at most 35 bits.
            write_number(revision as u32 as usize, &mut bytes);
            write_number((revision >> 32) as usize, &mut bytes);
            next = bucket + 1;
        }
        bytes
    }

    pub(super) fn load(mut bytes: &[u8]) -> Self {
        let (mut removals, mut next) = (Self::default(), 0);
        while let Some(gap) = read_number(&mut bytes) {
            let bucket = next + gap;
            let low = read_number(&mut bytes).unwrap_or_default() as u64;
            let high = read_number(&mut bytes).unwrap_or_default() as u64;
            if bucket < BUCKETS {
                removals.note(bucket, high << 32 | low);
            }
            next = bucket + 1;
        }
        removals
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoding_round_trips() {
        let mut removals = Removals::default();
        for (bucket, revision) in [(0, 5), (7, 6), (BUCKETS - 1, 1 << 40), (7, 3)] {
            removals.note(bucket, revision);
        }
        assert_eq!((removals.latest(7), removals.latest(8)), (6, 0));
        assert_eq!(Removals::load(&removals.bytes()), removals);
    }
}
