//! Approximate LRU: the leader's choice of keys to evict.
//!
//! Like Redis, the leader samples a few keys and takes the least recently used one. A new leader
//! knows the writes and scripts that it has applied, but only the reads since its election. Its
//! choice is written to the log, so all nodes evict the same keys: see `machine/keyspace/memory.rs`
//! of `redis-commands`.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::{Eviction, Machine, find_command};

/// An entry of the log names so many keys at most, and no further one after so many bytes.
const CHOSEN_MAX: usize = 4_096;
const CHOSEN_BYTES_MAX: usize = 1 << 18;
/// The leader looks at so many keys for each that leaves.
const SAMPLES: usize = 8;
/// Keys with the same place here look as if they were used together.
const PLACES: usize = 1 << 20;

/// When keys were used, counted in uses.
#[derive(Clone, Debug, Default)]
pub(super) struct AccessTimes {
    last: Vec<u32>,
    count: u32,
    draws: u64,
}

impl AccessTimes {
    /// Takes note of the keys of some calls.
    pub(super) fn note<'a>(&mut self, calls: impl Iterator<Item = Vec<&'a [u8]>>) {
        for call in calls {
            let Some(spec) = find_command(call[0]) else { continue };
            for place in spec.keys_of(&call) {
                self.note_hash(redis_commands::internal::hash(call[place]));
            }
        }
    }

    pub(super) fn note_hash(&mut self, hash: u64) {
        self.last.resize(PLACES, 0);
        self.count = self.count.wrapping_add(1);
        self.last[hash as usize % PLACES] = self.count;
    }

    fn age(&self, key: &[u8]) -> u32 {
        let last = self.last.get(redis_commands::internal::hash(key) as usize % PLACES);
        self.count.wrapping_sub(last.copied().unwrap_or_default())
    }

    /// A number that is not the same each time. The log has the keys, so other nodes need not draw it.
    fn draw(&mut self) -> u64 {
        self.draws = self.draws.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.draws ^ self.draws >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed ^ mixed >> 31
    }

    /// Chooses keys of this weight, or as many as one entry may name. Returns them with their weight.
    pub(super) fn choose<'a>(
        &mut self,
        machine: &'a Machine,
        policy: Eviction,
        wanted_bytes: usize,
    ) -> (Vec<&'a [u8]>, usize) {
        let mut chosen = BTreeSet::new();
        let (mut weight_bytes, mut key_bytes, mut failures) = (0, 0, 0);
        while weight_bytes < wanted_bytes
            && chosen.len() < CHOSEN_MAX
            && key_bytes < CHOSEN_BYTES_MAX
            && failures < SAMPLES
        {
            let found = machine.some_keys(policy, self.draw(), SAMPLES);
            let mut new = found.into_iter().filter(|(key, _)| !chosen.contains(key));
            let best = match policy.is_lru() {
                true => new.max_by_key(|(key, _)| self.age(key)),
                false => new.next(),
            };
            match best {
                Some((key, bytes)) => {
                    weight_bytes += bytes;
                    key_bytes += key.len();
                    chosen.insert(key);
                }
                None => failures += 1,
            }
        }
        let mut chosen = Vec::from_iter(chosen);
        chosen.sort_by_cached_key(|key| Reverse(self.age(key)));
        (chosen, weight_bytes)
    }
}
