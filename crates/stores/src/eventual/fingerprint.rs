//! Fingerprints: 64-bit hashes of the state of a key.
//!
//! Tombstones have fingerprints too, so deleted keys take part in every comparison. (scylladb#3561
//! and topgun pull request 54 describe bugs caused by omitting them.)
//!
//! Two different states share a fingerprint by chance once in 2^64 comparisons, and the next change
//! of the key makes them differ. Members do not forge fingerprints, so no stronger hash is needed.

use super::{Content, Part, Versions};

/// The fingerprint of a key and its state. O(bytes).
pub(super) fn of(key: &[u8], versions: &Versions) -> u64 {
    let mut mixer = Mixer(0x6A09_E667_F3BC_C908);
    mixer.bytes(key);

    let counters = versions.context().iter().filter(|&(_, counter)| counter > 0);
    for (slot, counter) in counters {
        mixer.number(slot as u64);
        mixer.number(counter);
    }

    // A separator, so that counters cannot be mistaken for siblings.
    mixer.number(u64::MAX);
    for sibling in versions.siblings() {
        mixer.number(sibling.dot.actor as u64);
        mixer.number(sibling.dot.number());
        mixer.bytes(&sibling.value);
    }
    mixer.0
}

/// The fingerprint of a well-formed comparison, with which `partner.rs` detects a duplicate. It is
/// never sent or stored. O(bytes).
///
/// An unbounded end hashes like an empty one, which no well-formed range has. Without a variant tag
/// or key count, different comparisons can still give the same input. A collision only delays
/// repair: the comparison is ignored, the partner times out, and a new exchange begins.
pub(super) fn of_parts(parts: &[Part]) -> u64 {
    let mut mixer = Mixer(0);
    for Part { span, content } in parts {
        mixer.bytes(&span.from);
        mixer.bytes(span.to.as_deref().unwrap_or_default());
        match content {
            Content::Sum(sum) => mixer.number(*sum),
            Content::Keys(keys) => {
                for (key, fingerprint) in keys {
                    mixer.bytes(key);
                    mixer.number(*fingerprint);
                }
            }
        }
    }
    mixer.0
}

/// The fingerprint of a byte string. Session tokens store it, so it must not change.
#[cfg(feature = "codec")]
pub(super) fn of_bytes(bytes: &[u8]) -> u64 {
    let mut mixer = Mixer(0);
    mixer.bytes(bytes);
    mixer.0
}

/// The state of the hash function. Peers compare its results, so it must not change.
struct Mixer(u64);

impl Mixer {
    /// Mixes in a number: a round of SplitMix64 (Steele, Lea and Flood 2014) with the number XORed
    /// in, plus the old state rotated by 23 bits. That last term is not part of SplitMix64, but
    /// every fingerprint depends on it.
    const fn number(&mut self, number: u64) {
        let mut word = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15) ^ number;
        word = (word ^ (word >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        self.0 = (word ^ (word >> 31)).wrapping_add(self.0.rotate_left(23));
    }

    /// Hashes the bytes with a length prefix, so that string boundaries are unambiguous.
    fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);

        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self.number(u64::from_le_bytes(*word));
        }
        if !rest.is_empty() {
            self.number(rest.iter().rfold(0, |word, &byte| word << 8 | u64::from(byte)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use clocks::VectorClock;

    fn state(writes: &[(usize, &str)]) -> Versions {
        let mut versions = Versions::new(3).unwrap();
        for &(slot, value) in writes {
            versions.put(slot, &VectorClock::default(), value.into()).unwrap();
        }
        versions
    }

    #[test]
    fn distinct_states_have_distinct_fingerprints() {
        let mut deleted = state(&[(0, "a")]);
        deleted.delete(&deleted.context().clone()).unwrap();
        let states = [
            (&b"k"[..], Versions::new(3).unwrap()),
            (b"l", Versions::new(3).unwrap()),
            (b"k", state(&[(0, "a")])),
            (b"k", state(&[(1, "a")])),
            (b"k", state(&[(0, "b")])),
            (b"k", state(&[(0, "a"), (0, "b")])),
            (b"k", state(&[(0, "ab"), (0, "")])),
            // The clocks are equal and the siblings differ, because a delete does not advance the
            // clock.
            (b"k", deleted),
        ];

        let mut seen: Vec<u64> = states.iter().map(|(key, state)| of(key, state)).collect();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen.len(), states.len());
    }
}
