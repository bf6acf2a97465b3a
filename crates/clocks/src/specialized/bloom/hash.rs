//! The hash functions of a Bloom clock. They must never change, because stored clocks depend on
//! them.
//!
//! The compact encoding of the dot is hashed with 64-bit FNV-1a. A start and a step are derived
//! from the digest (double hashing, Kirsch and Mitzenmacher 2006), and the high bits of
//! `start + i * step` select the slot of the `i`-th hash function.

use alloc::vec::Vec;

use crate::Dot;
use crate::wire::{WireActor, write_u64};

/// The `hashes` indices in `0..slots` of the counters that the event increments. They need not be
/// distinct.
pub(super) fn hits<A: WireActor>(event: &Dot<A>, hashes: u8, slots: usize) -> Vec<usize> {
    let mut encoded = Vec::with_capacity(20);
    event.actor.encode_after(None, &mut encoded);
    write_u64(event.number(), &mut encoded);
    let digest = fnv_1a(&encoded);

    let start = mix(digest);
    // An odd step is never zero.
    let step = mix(digest ^ 0x5851_f42d_4c95_7f2d) | 1;
    (0..u64::from(hashes))
        .map(|round| reduce(start.wrapping_add(round.wrapping_mul(step)), slots))
        .collect()
}

fn fnv_1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, &byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}

/// The finalizer of SplitMix64 (Steele, Lea and Flood 2014): each output bit depends on every input
/// bit.
const fn mix(mut hash: u64) -> u64 {
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

/// Maps a hash to `0..slots`, using its high bits.
const fn reduce(hash: u64, slots: usize) -> usize {
    ((hash as u128 * slots as u128) >> 64) as usize
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;
    use crate::Actor;

    #[test]
    fn hashes_match_published_test_vectors() {
        assert_eq!(fnv_1a(b""), 0xcbf2_9ce4_8422_2325);
        assert_eq!(fnv_1a(b"a"), 0xaf63_dc4c_8601_ec8c);
        assert_eq!(fnv_1a(b"foobar"), 0x8594_4171_f739_67e8);
        // The first output of SplitMix64 from seed 0 is the mixed increment.
        assert_eq!(mix(0x9e37_79b9_7f4a_7c15), 0xe220_a839_7b1d_cdaf);
    }

    #[test]
    fn hit_indices_are_stable() {
        let number = Dot::new(7_u64, 1).unwrap();
        assert_eq!(hits(&number, 4, 64), [18, 2, 51, 36]);
        let text = Dot::new(String::from("paris"), 300).unwrap();
        assert_eq!(hits(&text, 4, 1000), [550, 852, 154, 456]);
        let incarnated = Dot::new(Actor::new(7_u64, 2), 1).unwrap();
        assert_eq!(hits(&incarnated, 4, 1 << 16), [11_511, 19_637, 27_762, 35_888]);
    }

    #[test]
    fn hits_ignore_actor_integer_width() {
        let narrow = Dot::new(200_u8, 9).unwrap();
        let wide = Dot::new(200_u64, 9).unwrap();
        assert_eq!(hits(&narrow, 8, 999), hits(&wide, 8, 999));
    }

    #[test]
    fn hits_spread_over_all_slots() {
        let mut counts = [0_u32; 50];
        for counter in 1..=5_000 {
            for slot in hits(&Dot::new(1_u64, counter).unwrap(), 2, 50) {
                counts[slot] += 1;
            }
        }
        // 200 each on average, and a standard deviation of 14.
        assert!(counts.iter().all(|count| (140..=260).contains(count)), "{counts:?}");
    }
}
