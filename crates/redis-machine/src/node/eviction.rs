//! Approximate LRU: the leader's choice of keys to evict.
//!
//! Like Redis, the leader samples a few keys and picks the least recently used one. Its access
//! times cover all writes and scripts that it has applied, but only the reads since its election.
//! Its choice is written to the log, so all nodes evict the same keys: see
//! `machine/keyspace/memory.rs` of `redis-commands`.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::{Eviction, Machine, find_command};

/// The limits on the keys chosen for one log entry: their count and their approximate total size.
const CHOSEN_MAX: usize = 4_096;
const CHOSEN_BYTES_MAX: usize = 1 << 18;
/// The number of keys sampled per evicted key.
const SAMPLES: usize = 8;
/// The size of the table of access times. Keys that hash to the same slot share an access time.
const SLOTS: usize = 1 << 20;

/// The last access time of each key, on a logical clock that counts accesses.
#[derive(Clone, Debug, Default)]
pub(super) struct AccessTimes {
    last: Vec<u32>,
    count: u32,
    rng_state: u64,
}

impl AccessTimes {
    /// Records an access to each key of `calls`.
    pub(super) fn record<'a>(&mut self, calls: impl Iterator<Item = Vec<&'a [u8]>>) {
        for call in calls {
            let Some(spec) = find_command(call[0]) else { continue };
            for index in spec.keys_of(&call) {
                self.record_hash(redis_commands::internal::hash(call[index]));
            }
        }
    }

    pub(super) fn record_hash(&mut self, hash: u64) {
        self.last.resize(SLOTS, 0);
        self.count = self.count.wrapping_add(1);
        self.last[hash as usize % SLOTS] = self.count;
    }

    fn age(&self, key: &[u8]) -> u32 {
        let last = self.last.get(redis_commands::internal::hash(key) as usize % SLOTS);
        self.count.wrapping_sub(last.copied().unwrap_or_default())
    }

    /// Returns a pseudorandom number. Other nodes need not reproduce it, because the log records
    /// the chosen keys.
    fn next_random(&mut self) -> u64 {
        self.rng_state = self.rng_state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.rng_state ^ self.rng_state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed ^ mixed >> 31
    }

    /// Chooses keys whose total weight (estimated memory usage) reaches `wanted_bytes`, or as many
    /// as fit into one entry. Returns the keys and their total weight.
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
            let found = machine.some_keys(policy, self.next_random(), SAMPLES);
            let new = found.into_iter().filter(|(key, _)| !chosen.contains(key));
            match new.max_by_key(|(key, _)| self.age(key)) {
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
