//! Eviction and the memory limit. From cluster version 5 on, the machine enforces the limit before
//! each command that can need more memory.
//!
//! The *weight* of the keys, an estimate of their memory, depends only on the logical state, so all
//! nodes reject the same commands and evict the same keys. While it exceeds the limit, keys are
//! removed in this order:
//!
//! 1. Keys that have expired.
//! 2. The candidates in the log entry. Only the leader tracks reads, so under an LRU policy it puts
//!    `CANDIDATES index backlog key...` before the commands. A candidate that changed after the
//!    entry `index` is skipped. `backlog` is the excess in bytes that is deferred to later entries.
//! 3. The key that expires first under `volatile-ttl`, and otherwise random keys among those that
//!    the policy allows.
//!
//! Memory is full if no such key is left. Before version 5 the leader decides alone, with the calls
//! `EVICT key...` and `FULL`.

use super::super::table::CommandSpec;
use super::super::{Args, hash, number, saturated};
use super::{BUCKETS, Entry, Keyspace, WALL, bucket};
use crate::Eviction;

/// The maximum number of evictions per entry, which take a few hundred milliseconds. The entry's
/// remaining commands then run above the memory limit.
const EVICTED_MAX: usize = 100_000;

/// The state of eviction within one entry.
#[derive(Debug, Default)]
pub(in crate::machine) struct Evictor<'a> {
    /// Eviction candidates, least recently used last.
    candidates: Vec<&'a [u8]>,
    /// The leader's applied index when it chose the candidates.
    chosen_at: u64,
    backlog_bytes: usize,
    evicted: usize,
}

impl<'a> Evictor<'a> {
    /// Parses the arguments of `CANDIDATES`.
    pub(in crate::machine) fn offer(&mut self, arguments: &[&'a [u8]]) {
        if let [index, backlog, keys @ ..] = arguments {
            self.chosen_at = number(index).unwrap_or_default() as u64;
            self.backlog_bytes = saturated(number(backlog).unwrap_or_default() as u64);
            self.candidates = keys.iter().rev().copied().collect();
        }
    }
}

impl Keyspace {
    /// Evicts keys while the weight exceeds the limit. Returns `false` if memory is still full.
    pub(in crate::machine) fn make_room(&mut self, evictor: &mut Evictor<'_>) -> bool {
        let limit = self.settings.memory_in_force();
        while limit.bytes_max > 0 && self.weight_bytes > limit.bytes_max {
            if evictor.evicted == EVICTED_MAX {
                return limit.eviction != Eviction::None;
            }
            if let Some(key) = self.first_expired() {
                self.remove(&key);
            } else if let Some(key) = self.next_candidate(limit.eviction, evictor) {
                self.evict(&[key]);
            } else {
                let Some(key) = self.victim(limit.eviction) else { return false };
                if self.weight_bytes - limit.bytes_max <= evictor.backlog_bytes {
                    break;
                }
                self.evict(&[&key]);
            }
            evictor.evicted += 1;
        }
        true
    }

    /// Removes keys because memory is full.
    pub(in crate::machine) fn evict(&mut self, keys: &[&[u8]]) {
        for key in keys {
            if self.remove(key).is_some() {
                self.statistics.evicted_keys.add(1);
                self.notify_dropped("evicted", key);
            }
        }
        // Do not attribute the evictions to the next command.
        self.touched.clear();
    }

    /// Records the keys that a script accesses, if this node collects them.
    pub(in crate::machine) fn record_access(&mut self, spec: &CommandSpec, call: Args<'_>) {
        if let Some(used) = &mut self.used_by_scripts
            && self.scripts.is_running
        {
            used.extend(spec.keys_of(call).into_iter().map(|position| hash(call[position])));
        }
    }

    /// Samples up to `count` evictable entries, starting at a position derived from `draw`.
    pub(in crate::machine) fn sample(
        &self,
        policy: Eviction,
        draw: u64,
        count: usize,
    ) -> Vec<&Entry> {
        if matches!(policy, Eviction::AllLru | Eviction::AllRandom) {
            let (start, skipped) = (draw as usize % BUCKETS, (draw >> 32) as usize);
            let skipped = skipped % self.buckets[start].len().max(1);
            // Wrap around to the first bucket, to cover the entries that were skipped.
            let wrapped = self.buckets.occupied(0).take_while(|(position, _)| *position <= start);
            let buckets = self.buckets.occupied(start).chain(wrapped);
            let entries = buckets.flat_map(|(_, bucket)| bucket.iter());
            return entries.skip(skipped).take(count).collect();
        }

        let monotonic = self.deadlines.range(..(WALL, Box::default()));
        let wall = self.deadlines.range((WALL, Box::default())..);
        let bounds = [monotonic, wall].map(|kind| Some((kind.clone().next()?.0, kind.last()?.0)));
        let kind = (draw >> 63) as usize;
        let Some((first, last)) = bounds[kind].or(bounds[1 - kind]) else {
            return Vec::new();
        };
        let begin = match policy {
            Eviction::VolatileTtl => first,
            _ => first + draw % (last - first + 1),
        };
        let found = self.deadlines.range((begin, Box::default())..).chain(&self.deadlines);
        found.take(count).filter_map(|(_, key)| self.buckets[bucket(key)].get(key)).collect()
    }

    fn next_candidate<'a>(&self, policy: Eviction, evictor: &mut Evictor<'a>) -> Option<&'a [u8]> {
        // The policy may have changed since the leader chose the candidates.
        let is_allowed = |entry: &Entry| match policy {
            Eviction::AllLru => true,
            Eviction::VolatileLru => entry.deadline().is_some(),
            _ => false,
        };
        let is_unchanged = |entry: &Entry| {
            entry.revision() <= evictor.chosen_at.saturating_add(self.revision_offset)
        };
        let mut rest = std::iter::from_fn(|| evictor.candidates.pop());
        rest.find(|key| self.get(key).is_some_and(|entry| is_allowed(entry) && is_unchanged(entry)))
    }

    /// Picks a key to evict when no candidate from the leader is left.
    fn victim(&self, policy: Eviction) -> Option<Box<[u8]>> {
        match policy {
            Eviction::None => None,
            Eviction::VolatileTtl => self.earliest().map(|first| first.1.into()),
            _ => self.sample(policy, self.draw_bits(), 1).first().map(|entry| entry.key().into()),
        }
    }
}
