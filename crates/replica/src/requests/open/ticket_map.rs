//! An ordered map for tickets, which are mostly consecutive and end roughly in order.
//!
//! The newest tickets index a ring, in constant time. Others are in a B-tree: those that outlast
//! many later ones, and those that a client has chosen out of sequence.
//!
//! # Invariants
//!
//! - Every ticket in the B-tree is below the first one of the ring.
//! - The ring's first slot is occupied, and it has at most [`GAPS_MAX`] more gaps than values. So
//!   its memory is proportional to its content.
//!
//! # State
//!
//! Owns [`TicketMap`], and changes nothing else.

use alloc::collections::{BTreeMap, VecDeque};
use core::fmt;
use core::hash::{Hash, Hasher};

const GAPS_MAX: usize = 64;

/// How many slots an empty ring keeps.
const RETAINED_SLOTS: usize = 1_024;

#[derive(Clone)]
pub(crate) struct TicketMap<T> {
    older: BTreeMap<u64, T>,
    ring: VecDeque<Option<T>>,
    /// The ticket of the ring's first slot.
    first: u64,
    /// The number of values in the ring.
    ring_len: usize,
}

impl<T> TicketMap<T> {
    pub(crate) const fn new() -> Self {
        Self { older: BTreeMap::new(), ring: VecDeque::new(), first: 0, ring_len: 0 }
    }

    /// Adds a value, under a ticket below `u64::MAX` that is not in use.
    #[inline]
    pub(crate) fn insert(&mut self, ticket: u64, value: T) {
        if ticket == self.first + self.ring.len() as u64 {
            self.ring.push_back(Some(value));
            self.ring_len += 1;
        } else {
            self.insert_out_of_sequence(ticket, value);
        }
    }

    #[inline]
    pub(crate) fn remove(&mut self, ticket: u64) -> Option<T> {
        let Some(slot) = self.slot(ticket) else {
            return self.older.remove(&ticket);
        };
        let value = self.ring.get_mut(slot)?.take()?;
        self.ring_len -= 1;

        while self.ring.front().is_some_and(Option::is_none)
            || self.ring.len() > 2 * self.ring_len + GAPS_MAX
        {
            self.advance_ring();
        }
        if self.ring.is_empty() && self.ring.capacity() > RETAINED_SLOTS {
            self.ring.shrink_to(RETAINED_SLOTS);
        }
        Some(value)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, ticket: u64) -> Option<&mut T> {
        match self.slot(ticket) {
            Some(slot) => self.ring.get_mut(slot)?.as_mut(),
            None => self.older.get_mut(&ticket),
        }
    }

    #[inline]
    pub(crate) fn get(&self, ticket: u64) -> Option<&T> {
        match self.slot(ticket) {
            Some(slot) => self.ring.get(slot)?.as_ref(),
            None => self.older.get(&ticket),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.older.len() + self.ring_len
    }

    /// The tickets and their values, in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let older = self.older.iter().map(|(&ticket, value)| (ticket, value));
        let slots = self.ring.iter().zip(0..).map(|(slot, offset)| (self.first + offset, slot));
        older.chain(slots.filter_map(|(ticket, slot)| Some((ticket, slot.as_ref()?))))
    }

    /// The values, in the order of their tickets.
    pub(crate) fn into_values(self) -> impl Iterator<Item = T> {
        self.older.into_values().chain(self.ring.into_iter().flatten())
    }

    /// The index that a ticket has or would have in the ring, unless it belongs in the B-tree.
    #[inline]
    fn slot(&self, ticket: u64) -> Option<usize> {
        ticket.checked_sub(self.first).map(|offset| usize::try_from(offset).unwrap_or(usize::MAX))
    }

    fn insert_out_of_sequence(&mut self, ticket: u64, value: T) {
        let Some(slot) = self.slot(ticket) else {
            self.older.insert(ticket, value);
            return;
        };

        if let Some(gap) = self.ring.get_mut(slot) {
            *gap = Some(value);
        } else {
            while !self.ring.is_empty() {
                self.advance_ring();
            }
            self.first = ticket;
            self.ring.push_back(Some(value));
        }
        self.ring_len += 1;
    }

    /// Removes the ring's first slot, and moves its value to the B-tree.
    #[inline]
    fn advance_ring(&mut self) {
        if let Some(value) = self.ring.front_mut().and_then(Option::take) {
            self.older.insert(self.first, value);
            self.ring_len -= 1;
        }
        self.ring.pop_front();
        self.first += 1;
    }
}

// Where a value is stored depends on the history, which a model checker must not tell apart.
impl<T: PartialEq> PartialEq for TicketMap<T> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<T: Eq> Eq for TicketMap<T> {}

impl<T: Hash> Hash for TicketMap<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.iter().for_each(|entry| entry.hash(state));
    }
}

impl<T: fmt::Debug> fmt::Debug for TicketMap<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use transport::environment::{Choose, Seeded};

    use super::*;

    #[test]
    fn random_operations_match_btree() {
        for seed in 0..20 {
            let mut random = Seeded::new(seed);
            let (mut map, mut model) = (TicketMap::new(), BTreeMap::new());
            let mut next = 0_u64;
            for step in 0..2_000 {
                // Even seeds number their tickets in sequence, as a routed node does.
                let ticket = match random.choose(if seed % 2 == 0 { 2 } else { 4 }) {
                    0 => next,
                    1 => next.saturating_sub(1 + random.choose(4)),
                    2 => random.choose(next + 3),
                    _ => next + random.choose(100) / 99 * 1_000,
                };
                next = next.max(ticket + 1);

                assert_eq!(map.get(ticket), model.get(&ticket));
                if model.contains_key(&ticket) || seed % 2 == 0 && ticket + 1 < next {
                    assert_eq!(map.remove(ticket), model.remove(&ticket));
                } else {
                    map.insert(ticket, step);
                    model.insert(ticket, step);
                }
                assert_eq!(map.len(), model.len());
            }
            assert!(map.iter().eq(model.iter().map(|(&ticket, step)| (ticket, step))));
            assert!(map.into_values().eq(model.into_values()));
        }
    }

    #[test]
    fn lasting_ticket_does_not_pin_ring() {
        let mut map = TicketMap::new();
        map.insert(1, ());
        for ticket in 2..1_000 {
            map.insert(ticket, ());
            map.remove(ticket);
        }
        assert!(map.ring.len() <= GAPS_MAX + 2);
        assert_eq!(map.get(1), Some(&()));
    }
}
