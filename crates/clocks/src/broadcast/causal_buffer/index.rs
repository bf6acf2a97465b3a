//! The dependency index: maps an event to its buffered message and to the messages that wait for
//! it.
//!
//! An event is *known* once its message is ready or delivered. The next `window` events of each
//! actor are stored in a per-actor table, indexed by counter, so a peer cannot cause collisions as
//! it could in a hash table. Events beyond the window are stored in a map.
//!
//! Invariant: an event has one entry, in the table or in the map; events already known have none.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use super::held::NONE;
use crate::VectorClock;

/// The state of an event that has not been delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    /// The slab index of the event's message if it is held, otherwise `NONE`.
    pub(super) message: u32,
    /// The head of the list of messages that wait for the event.
    pub(super) waiters: u32,
}

const EMPTY: Entry = Entry { message: NONE, waiters: NONE };

#[derive(Clone, Debug)]
pub(super) struct Index {
    /// The number of table entries per actor, a power of two.
    window: usize,
    near: Vec<Entry>,
    far: BTreeMap<(usize, u64), Entry>,
}

impl Index {
    const WINDOW_MIN: usize = 4;
    const WINDOW_MAX: usize = 1 << 10;
    /// The maximum total size of the preallocated tables: 2 MiB.
    const ENTRIES_MAX: usize = 1 << 18;

    /// Sizes the tables in proportion to `messages_max`.
    pub(super) fn new(slots: usize, messages_max: u32) -> Self {
        let slots = slots.max(1);
        let share = (messages_max as usize).saturating_mul(2) / slots;
        let share_max = (Self::ENTRIES_MAX / slots).clamp(1, Self::WINDOW_MAX);
        // Round down, so that the total stays within `ENTRIES_MAX`.
        let window_max = 1 << share_max.ilog2();
        let window = share.min(window_max).next_power_of_two().max(Self::WINDOW_MIN);
        Self { window, near: vec![EMPTY; window.saturating_mul(slots)], far: BTreeMap::new() }
    }

    pub(super) fn get(&self, slot: usize, counter: u64, known: &VectorClock) -> Entry {
        let near = self.table_index(slot, counter, known);
        match near.and_then(|table_index| self.near.get(table_index)) {
            Some(entry) if *entry != EMPTY || self.far.is_empty() => *entry,
            _ => self.far.get(&(slot, counter)).copied().unwrap_or(EMPTY),
        }
    }

    pub(super) fn set_message(
        &mut self,
        slot: usize,
        counter: u64,
        known: &VectorClock,
        message: u32,
    ) {
        let entry = self.get(slot, counter, known);
        self.set(slot, counter, known, Entry { message, ..entry });
    }

    pub(super) fn set_waiters(
        &mut self,
        slot: usize,
        counter: u64,
        known: &VectorClock,
        waiters: u32,
    ) {
        let entry = self.get(slot, counter, known);
        self.set(slot, counter, known, Entry { waiters, ..entry });
    }

    /// Removes and returns the entry of an event whose message is becoming ready.
    pub(super) fn take(&mut self, slot: usize, counter: u64, known: &VectorClock) -> Entry {
        let entry = self.get(slot, counter, known);
        if entry != EMPTY {
            self.set(slot, counter, known, EMPTY);
        }
        entry
    }

    /// Removes all events.
    pub(super) fn clear(&mut self) {
        self.near.fill(EMPTY);
        self.far.clear();
    }

    fn set(&mut self, slot: usize, counter: u64, known: &VectorClock, value: Entry) {
        // An event stays in the map even after the window has reached it.
        let is_far = !self.far.is_empty() && self.far.contains_key(&(slot, counter));
        let near = self.table_index(slot, counter, known).filter(|_| !is_far);
        if let Some(entry) = near.and_then(|table_index| self.near.get_mut(table_index)) {
            *entry = value;
        } else if value == EMPTY {
            self.far.remove(&(slot, counter));
        } else {
            self.far.insert((slot, counter), value);
        }
    }

    /// The position of an event in `near`, or `None` if the event is outside the window.
    fn table_index(&self, slot: usize, counter: u64, known: &VectorClock) -> Option<usize> {
        let ahead = counter.checked_sub(known.get(slot))?;
        // The table covers the `window` events that follow the known ones.
        if ahead == 0 || ahead > self.window as u64 {
            return None;
        }
        let offset = counter as usize & (self.window - 1);
        slot.checked_mul(self.window)?.checked_add(offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_size_is_bounded() {
        for slots in [1, 2, 3, 255, 256, 257, 4096, 40_000, VectorClock::SLOTS_MAX] {
            for messages_max in [0, 1, 1000, u32::MAX] {
                let entries = Index::new(slots, messages_max).near.len();
                let items = slots.saturating_add(messages_max as usize);
                assert!(entries <= Index::ENTRIES_MAX, "{slots} slots: {entries}");
                assert!(entries >= Index::WINDOW_MIN * slots);
                assert!(entries <= items.saturating_mul(Index::WINDOW_MIN), "{slots}");
            }
        }
    }
}
