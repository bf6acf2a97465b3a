//! The slab of buffered messages, with stable indices and intrusive linked lists.

use alloc::vec::Vec;

use super::CausalMessage;

/// The null index, which ends a list.
pub(super) const NONE: u32 = u32::MAX;

/// A buffered message, either waiting or ready.
#[derive(Clone, Debug)]
pub(super) struct Held<M> {
    pub(super) message: CausalMessage<M>,
    /// The slot of the first missing dependency, or `NONE` once the message is ready.
    waiting_slot: u32,
    /// The next message in the same waiter list, or in the ready list.
    pub(super) next: u32,
}

impl<M> Held<M> {
    /// The slot and counter of the dependency that the message waits for.
    pub(super) fn waits_for(&self) -> Option<(usize, u64)> {
        let slot = self.waiting_slot as usize;
        Some((slot, self.needs(slot)?))
    }

    /// Advances to the first dependency that is not in `known`. Earlier slots stay satisfied.
    pub(super) fn await_next(&mut self, known: &[u64]) -> Option<(usize, u64)> {
        let start = self.waiting_slot as usize;
        let from = self.message.from;
        let stamp = self.message.stamp.as_slice();
        let entries = stamp.iter().zip(known).enumerate().skip(start);
        let mut missing = entries.map(|(slot, (&counter, &known))| {
            // The message depends on all earlier messages of its sender.
            let needed = counter.saturating_sub(u64::from(slot == from));
            (slot, needed, known)
        });
        let missing = missing.find(|&(_, needed, known)| needed > known);
        self.waiting_slot = missing.map_or(NONE, |(slot, ..)| slot as u32);
        missing.map(|(slot, needed, _)| (slot, needed))
    }

    fn needs(&self, slot: usize) -> Option<u64> {
        let counter = self.message.stamp.as_slice().get(slot)?;
        Some(counter.saturating_sub(u64::from(slot == self.message.from)))
    }
}

/// Messages by index. Free indices are reused.
#[derive(Clone, Debug)]
pub(super) struct Slab<M> {
    entries: Vec<Option<Held<M>>>,
    free: Vec<u32>,
}

impl<M> Slab<M> {
    /// The maximum number of messages.
    pub(super) const LENGTH_MAX: u32 = NONE;

    pub(super) const fn new() -> Self {
        Self { entries: Vec::new(), free: Vec::new() }
    }

    pub(super) const fn len(&self) -> usize {
        self.entries.len().saturating_sub(self.free.len())
    }

    pub(super) fn insert(&mut self, message: CausalMessage<M>) -> u32 {
        let held = Held { message, waiting_slot: 0, next: NONE };
        if let Some(handle) = self.free.pop()
            && let Some(entry) = self.entries.get_mut(handle as usize)
        {
            *entry = Some(held);
            return handle;
        }
        // The buffer's message limit keeps this below `LENGTH_MAX`.
        let handle = self.entries.len() as u32;
        self.entries.push(Some(held));
        handle
    }

    pub(super) fn remove(&mut self, handle: u32) -> Option<Held<M>> {
        let held = self.entries.get_mut(handle as usize)?.take()?;
        self.free.push(handle);
        Some(held)
    }

    pub(super) fn get(&self, handle: u32) -> Option<&Held<M>> {
        self.entries.get(handle as usize)?.as_ref()
    }

    pub(super) fn get_mut(&mut self, handle: u32) -> Option<&mut Held<M>> {
        self.entries.get_mut(handle as usize)?.as_mut()
    }

    pub(super) fn set_next(&mut self, handle: u32, next: u32) {
        if let Some(held) = self.get_mut(handle) {
            held.next = next;
        }
    }

    /// Marks a message as ready, and as the tail of its list.
    pub(super) fn set_ready(&mut self, handle: u32) {
        if let Some(held) = self.get_mut(handle) {
            held.waiting_slot = NONE;
            held.next = NONE;
        }
    }

    /// Unlinks the removed message `handle` from the list that starts at `first`.
    pub(super) fn unlink(&mut self, first: u32, handle: u32, next: u32) {
        let mut current = first;
        while let Some(held) = self.get_mut(current) {
            if held.next == handle {
                held.next = next;
                return;
            }
            current = held.next;
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, &Held<M>)> {
        let entries = (0..).zip(&self.entries);
        entries.filter_map(|(handle, held)| Some((handle, held.as_ref()?)))
    }

    /// Removes and returns all messages.
    pub(super) fn drain(&mut self) -> Vec<CausalMessage<M>> {
        self.free.clear();
        let entries = self.entries.drain(..);
        entries.flatten().map(|held| held.message).collect()
    }
}
