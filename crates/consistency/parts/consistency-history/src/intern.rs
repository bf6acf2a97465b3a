//! Interning: maps equal values to equal small integers. It is deterministic: the hash has no seed,
//! and numbers follow the order of first occurrence.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::hash::{Hash, Hasher};

/// Multiply-and-rotate hash, 64 bits. An attacker who knows it can construct values with colliding
/// hashes. So the work on untrusted values is bounded, by the search budget or by
/// [`Interner::intern_bounded`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Mixer(u64);

const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

impl Mixer {
    #[inline]
    pub const fn add(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(23) ^ word).wrapping_mul(MULTIPLIER);
    }
}

impl Hasher for Mixer {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            for (slot, byte) in word.iter_mut().zip(chunk) {
                *slot = *byte;
            }
            self.add(u64::from_le_bytes(word));
        }
        self.add(bytes.len() as u64);
    }

    #[inline]
    fn write_u8(&mut self, value: u8) {
        self.add(u64::from(value));
    }

    #[inline]
    fn write_u64(&mut self, value: u64) {
        self.add(value);
    }

    #[inline]
    fn write_usize(&mut self, value: usize) {
        self.add(value as u64);
    }

    #[inline]
    fn finish(&self) -> u64 {
        (self.0 ^ (self.0 >> 32)).wrapping_mul(MULTIPLIER)
    }
}

/// Slots of an open-addressing table: numbers plus one, zero for empty. At most half full.
#[derive(Clone, Debug)]
pub struct Slots {
    slots: Vec<u32>,
    used: usize,
}

impl Default for Slots {
    fn default() -> Self {
        Self::new()
    }
}

impl Slots {
    pub fn new() -> Self {
        Self { slots: vec![0; 16], used: 0 }
    }

    /// The first number in the probe sequence of `hash` for which `is_match` returns true.
    pub fn find(&self, hash: u64, mut is_match: impl FnMut(u32) -> bool) -> Option<u32> {
        let mask = self.slots.len().wrapping_sub(1);
        let mut index = hash as usize & mask;
        loop {
            match self.slots.get(index).copied().unwrap_or(0) {
                0 => return None,
                slot if is_match(slot.wrapping_sub(1)) => return Some(slot.wrapping_sub(1)),
                _ => index = index.wrapping_add(1) & mask,
            }
        }
    }

    /// As [`Slots::find`], but probes at most `slots_max` slots. Returns `Err` if it reaches that
    /// limit.
    fn find_within(
        &self,
        hash: u64,
        slots_max: usize,
        mut is_match: impl FnMut(u32) -> bool,
    ) -> Result<Option<u32>, ()> {
        let mask = self.slots.len().wrapping_sub(1);
        for step in 0..slots_max {
            let index = (hash as usize).wrapping_add(step) & mask;
            match self.slots.get(index).copied().unwrap_or(0) {
                0 => return Ok(None),
                slot if is_match(slot.wrapping_sub(1)) => return Ok(Some(slot.wrapping_sub(1))),
                _ => {}
            }
        }
        Err(())
    }

    /// As [`Slots::insert`], but passes a number to `evict` if `slots_max` probes find no free
    /// slot. Growing the table can evict older numbers too.
    fn insert_within(
        &mut self,
        hash: u64,
        number: u32,
        slots_max: usize,
        hash_of: impl Fn(u32) -> u64,
        mut evict: impl FnMut(u32),
    ) {
        let mut pending = vec![number.wrapping_add(1)];
        if self.used.saturating_mul(2) >= self.slots.len() {
            let wider = vec![0; self.slots.len().saturating_mul(2)];
            let old = core::mem::replace(&mut self.slots, wider);
            self.used = 0;
            pending.extend(old.into_iter().filter(|slot| *slot != 0));
        }

        let mask = self.slots.len().wrapping_sub(1);
        for slot in pending {
            let hash =
                if slot == number.wrapping_add(1) { hash } else { hash_of(slot.wrapping_sub(1)) };
            let free = (0..slots_max)
                .map(|step| (hash as usize).wrapping_add(step) & mask)
                .find(|index| self.slots.get(*index) == Some(&0));
            match free.and_then(|index| self.slots.get_mut(index)) {
                Some(empty) => {
                    *empty = slot;
                    self.used = self.used.saturating_add(1);
                }
                None => evict(slot.wrapping_sub(1)),
            }
        }
    }

    /// Adds a number that [`Slots::find`] did not find. `hash_of` gives the hash of a number in the
    /// table.
    pub fn insert(&mut self, hash: u64, number: u32, hash_of: impl Fn(u32) -> u64) {
        if self.used.saturating_mul(2) >= self.slots.len() {
            let wider = vec![0; self.slots.len().saturating_mul(2)];
            let old = core::mem::replace(&mut self.slots, wider);
            for slot in old.into_iter().filter(|slot| *slot != 0) {
                self.store(hash_of(slot.wrapping_sub(1)), slot);
            }
        }
        self.store(hash, number.wrapping_add(1));
        self.used = self.used.saturating_add(1);
    }

    pub fn bytes(&self) -> usize {
        self.slots.len().saturating_mul(4)
    }

    #[inline]
    fn store(&mut self, hash: u64, slot: u32) {
        let mask = self.slots.len().wrapping_sub(1);
        let mut index = hash as usize & mask;
        while let Some(entry) = self.slots.get_mut(index) {
            if *entry == 0 {
                *entry = slot;
                return;
            }
            index = index.wrapping_add(1) & mask;
        }
    }
}

/// Maps values to numbers and back.
#[derive(Clone, Debug)]
pub struct Interner<T> {
    values: Vec<T>,
    hashes: Vec<u64>,
    slots: Slots,
    /// Values for which [`Interner::intern_bounded`] found no slot.
    overflow: BTreeMap<T, u32>,
    /// The heap memory of the values, as reported to [`Interner::intern_sized`].
    heap_bytes: usize,
}

/// The probe limit. Without adversarial input, a half-full table rarely has more than a hundred
/// consecutive occupied slots.
const PROBES_MAX: usize = 256;

impl<T: Eq + Hash> Default for Interner<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Eq + Hash> Interner<T> {
    pub fn new() -> Self {
        Self {
            values: Vec::new(),
            hashes: Vec::new(),
            slots: Slots::new(),
            overflow: BTreeMap::new(),
            heap_bytes: 0,
        }
    }

    /// As [`Interner::intern`], for untrusted values: each costs O(log n), however the values were
    /// chosen. Those with colliding hashes are stored in an ordered map. Use either this method or
    /// `intern` on one interner, never both.
    ///
    /// Invariant: every value is in a slot near its hash, or in the map.
    pub fn intern_bounded(&mut self, value: T) -> u32
    where
        T: Ord + Clone,
    {
        let mut mixer = Mixer::default();
        value.hash(&mut mixer);
        let hash = mixer.finish();

        let (values, hashes) = (&self.values, &self.hashes);
        let found = self.slots.find_within(hash, PROBES_MAX, |number| {
            hashes.get(number as usize) == Some(&hash)
                && values.get(number as usize) == Some(&value)
        });
        if let Ok(Some(number)) = found {
            return number;
        }
        if let Some(number) = self.overflow.get(&value) {
            return *number;
        }

        let number = self.values.len() as u32;
        if found.is_err() {
            self.overflow.insert(value.clone(), number);
            self.values.push(value);
            self.hashes.push(hash);
            return number;
        }

        self.values.push(value);
        self.hashes.push(hash);
        let (values, hashes, overflow) = (&self.values, &self.hashes, &mut self.overflow);
        self.slots.insert_within(
            hash,
            number,
            PROBES_MAX,
            |other| hashes.get(other as usize).copied().unwrap_or(0),
            |other| {
                if let Some(value) = values.get(other as usize) {
                    overflow.insert(value.clone(), other);
                }
            },
        );
        number
    }

    pub fn intern(&mut self, value: T) -> u32 {
        let mut mixer = Mixer::default();
        value.hash(&mut mixer);
        let hash = mixer.finish();

        let (values, hashes) = (&self.values, &self.hashes);
        let known = self.slots.find(hash, |number| {
            hashes.get(number as usize) == Some(&hash)
                && values.get(number as usize) == Some(&value)
        });
        if let Some(number) = known {
            return number;
        }

        let number = self.values.len() as u32;
        self.values.push(value);
        self.hashes.push(hash);
        let hashes = &self.hashes;
        self.slots.insert(hash, number, |other| hashes.get(other as usize).copied().unwrap_or(0));
        number
    }

    /// As [`Interner::intern`]. `size` returns the heap memory of the value, and is called if it is
    /// new.
    pub fn intern_sized(&mut self, value: T, size: impl FnOnce(&T) -> usize) -> u32 {
        let known = self.values.len();
        let number = self.intern(value);
        if let Some(value) = self.values.get(known) {
            self.heap_bytes = self.heap_bytes.saturating_add(size(value));
        }
        number
    }

    #[expect(clippy::len_without_is_empty, reason = "callers use it as the next number")]
    pub const fn len(&self) -> usize {
        self.values.len()
    }

    /// The values in the order of their numbers.
    pub fn into_values(self) -> Vec<T> {
        self.values
    }

    pub fn get(&self, number: u32) -> Option<&T> {
        self.values.get(number as usize)
    }

    pub fn bytes(&self) -> usize {
        let each = size_of::<T>().saturating_add(8);
        self.values
            .len()
            .saturating_mul(each)
            .saturating_add(self.slots.bytes())
            .saturating_add(self.heap_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Values whose hashes all fall into the same few slots of any table of up to 2^24.
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
    struct Colliding(u64);

    impl Hash for Colliding {
        fn hash<H: Hasher>(&self, state: &mut H) {
            // The inverse of the mixer's steps, for hashes that differ above 40 bits only.
            state.write_u64(unmix(self.0 << 40));
        }
    }

    fn unmix(hash: u64) -> u64 {
        let mut inverse = MULTIPLIER;
        for _ in 0..5 {
            inverse = inverse.wrapping_mul(2_u64.wrapping_sub(MULTIPLIER.wrapping_mul(inverse)));
        }
        let folded = hash.wrapping_mul(inverse);
        (folded ^ (folded >> 32)).wrapping_mul(inverse)
    }

    #[test]
    fn colliding_values_use_overflow_map() {
        let mut mixer = Mixer::default();
        Colliding(5).hash(&mut mixer);
        assert_eq!(mixer.finish(), 5 << 40, "crafted value does not have the intended hash");

        let mut interner = Interner::new();
        for round in 0..2 {
            for value in 0..100_000_u64 {
                let number = interner.intern_bounded(Colliding(value));
                assert_eq!(number, value as u32, "round {round}");
            }
        }
        assert!(interner.overflow.len() > 90_000);
    }

    #[test]
    fn ordinary_values_do_not_overflow() {
        let mut interner = Interner::new();
        for round in 0..2 {
            for value in 0..200_000_u64 {
                assert_eq!(interner.intern_bounded(value), value as u32, "round {round}");
            }
        }
        assert!(interner.overflow.is_empty());
    }

    #[test]
    fn numbers_are_stable_across_growth() {
        let mut interner = Interner::new();
        for round in 0..3 {
            for value in 0..5_000_u64 {
                assert_eq!(interner.intern(value * 7), value as u32, "round {round}");
            }
        }
        assert_eq!(interner.get(4_999), Some(&34_993));
    }
}
