//! Deserialization of a sequence of counters directly into their aligned storage.

use core::fmt;

use serde::Deserializer;
use serde::de::{DeserializeSeed, Error, SeqAccess, Visitor};

use super::Counters;
use crate::VectorClock;
use crate::kernel::LINE;

/// The most slots that are allocated for an untrusted length hint: 2 KiB.
const CLAIMED_SLOTS_MAX: usize = 256;

/// The factor by which full storage grows.
const GROWTH: usize = 4;

/// Overwrites the counters. After an error, they must be dropped, because their bound is not set.
impl<'de> DeserializeSeed<'de> for &mut Counters {
    type Value = ();

    #[inline]
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for &mut Counters {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a sequence of at most {} items", VectorClock::SLOTS_MAX)
    }

    #[inline]
    fn visit_seq<S: SeqAccess<'de>>(self, mut sequence: S) -> Result<(), S::Error> {
        let claimed = sequence.size_hint().unwrap_or(LINE);
        if claimed > VectorClock::SLOTS_MAX {
            return Err(S::Error::invalid_length(claimed, &self));
        }

        *self = Counters::zeros(claimed.min(CLAIMED_SLOTS_MAX));
        let mut entries = self.as_mut_slice();
        let mut slots = 0;
        let mut bound = 0;
        while let Some(counter) = sequence.next_element::<u64>()? {
            if slots >= entries.len() {
                if slots == VectorClock::SLOTS_MAX {
                    return Err(S::Error::invalid_length(slots + 1, &self));
                }
                *self = grown(entries, claimed);
                entries = self.as_mut_slice();
            }
            entries[slots] = counter;
            bound |= counter;
            slots += 1;
        }

        // Without an exact hint, storage may be left over.
        if slots < entries.len() {
            *self = Counters::bounded(&entries[..slots], bound);
        }
        self.set_bound(|_| bound);
        Ok(())
    }
}

/// Copies `full` into larger storage, whose bound the caller must set.
#[cold]
fn grown(full: &[u64], claimed: usize) -> Counters {
    let slots_max = if claimed > full.len() { claimed } else { VectorClock::SLOTS_MAX };
    let mut counters = Counters::zeros((full.len().max(LINE) * GROWTH).min(slots_max));
    counters.as_mut_slice()[..full.len()].copy_from_slice(full);
    counters
}
