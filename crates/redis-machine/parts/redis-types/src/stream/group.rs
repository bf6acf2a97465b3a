//! Consumer groups and their pending entries lists.
//!
//! A group consists of three packed sequences, so that snapshots share them and a write copies
//! little:
//!
//! | sequence | element | sorted by |
//! |---|---|---|
//! | `consumers` | number, time, name | name |
//! | `pending` | ID, consumer number, time, delivery count | ID |
//! | `owned` | consumer number, ID | consumer, then ID |

use std::collections::BTreeMap;

use super::id::{Id, read_ordered, write_ordered};
use crate::packed::Packed;

/// The fixed part of a group's estimated memory usage. It is the same on every platform.
const GROUP_WEIGHT_BYTES: usize = 184;

/// A consumer group.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group {
    /// The last entry that was delivered to a consumer.
    pub last: Id,
    /// The number of entries delivered over the stream's lifetime, or `None` if it is unknown.
    pub entries_read: Option<u64>,
    consumers: Packed,
    pending: Packed,
    owned: Packed,
    /// The number of the next new consumer.
    pub next_number: u64,
}

/// A consumer of a group.
#[derive(Clone, Copy, Debug)]
pub struct Consumer<'a> {
    /// Its number within the group.
    pub number: u64,
    /// The log time of its last read.
    pub seen_ms: u64,
    /// Its name.
    pub name: &'a [u8],
}

/// An entry that was delivered, and not acknowledged.
#[derive(Clone, Copy, Debug)]
pub struct Pending {
    /// The ID of the entry.
    pub id: Id,
    /// The number of the consumer that owns it.
    pub consumer: u64,
    /// The log time of the last delivery.
    pub delivered_ms: u64,
    /// The number of times it was delivered.
    pub deliveries: u64,
}

impl Consumer<'_> {
    fn write(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.name.len() + 12);
        write_ordered(self.number, &mut bytes);
        write_ordered(self.seen_ms, &mut bytes);
        bytes.extend_from_slice(self.name);
        bytes
    }
}

/// Decodes a stored consumer.
pub fn read_consumer(mut element: &[u8]) -> Consumer<'_> {
    let (number, seen_ms) = (read_ordered(&mut element), read_ordered(&mut element));
    Consumer { number, seen_ms, name: element }
}

impl Pending {
    fn write(self) -> Vec<u8> {
        let mut bytes = self.id.bytes();
        write_ordered(self.consumer, &mut bytes);
        write_ordered(self.delivered_ms, &mut bytes);
        write_ordered(self.deliveries, &mut bytes);
        bytes
    }

    fn owned(self) -> Vec<u8> {
        owned(self.consumer, self.id)
    }
}

/// Decodes a stored pending entry.
pub fn read_pending(mut element: &[u8]) -> Pending {
    let id = Id::read(&mut element);
    let mut next = || read_ordered(&mut element);
    Pending { id, consumer: next(), delivered_ms: next(), deliveries: next() }
}

fn owned(consumer: u64, id: Id) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(16);
    write_ordered(consumer, &mut bytes);
    id.write(&mut bytes);
    bytes
}

impl Group {
    /// Creates a group without consumers.
    pub fn new(last: Id, entries_read: Option<u64>) -> Self {
        Self { last, entries_read, ..Self::default() }
    }

    /// Returns the encoded size: see [`Packed::bytes`].
    pub const fn bytes(&self) -> usize {
        self.consumers.bytes() + self.pending.bytes() + self.owned.bytes()
    }

    /// Returns an estimate of the memory in use.
    pub const fn weight_bytes(&self) -> usize {
        GROUP_WEIGHT_BYTES
            + self.consumers.weight_bytes()
            + self.pending.weight_bytes()
            + self.owned.weight_bytes()
    }

    /// Returns the number of consumers.
    pub const fn consumers_len(&self) -> usize {
        self.consumers.len()
    }

    /// Returns the number of pending entries.
    pub const fn pending_len(&self) -> usize {
        self.pending.len()
    }

    /// Iterates over the consumers, sorted by name.
    pub fn consumers(&self) -> impl Iterator<Item = Consumer<'_>> {
        self.consumers.iter().map(read_consumer)
    }

    /// Returns a map from consumer number to name.
    pub fn names(&self) -> BTreeMap<u64, &[u8]> {
        self.consumers().map(|consumer| (consumer.number, consumer.name)).collect()
    }

    /// Looks up a consumer by name.
    pub fn consumer(&self, name: &[u8]) -> Option<Consumer<'_>> {
        self.find(name).ok().and_then(|index| self.consumers.get(index)).map(read_consumer)
    }

    /// The index of a consumer, or `Err` with the insertion point.
    fn find(&self, name: &[u8]) -> Result<usize, usize> {
        let (mut start, mut end) = (0, self.consumers.len());
        while start < end {
            let middle = start.midpoint(end);
            let known = self.consumers.get(middle).map(read_consumer);
            match known.map_or(std::cmp::Ordering::Equal, |known| known.name.cmp(name)) {
                std::cmp::Ordering::Less => start = middle + 1,
                std::cmp::Ordering::Equal => return Ok(middle),
                std::cmp::Ordering::Greater => end = middle,
            }
        }
        Err(start)
    }

    /// Creates a consumer or updates its `seen_ms`. Returns its number, and whether it is new.
    pub fn touch_consumer(&mut self, name: &[u8], seen_ms: u64) -> (u64, bool) {
        match self.find(name) {
            Ok(index) => {
                let number =
                    self.consumers.get(index).map_or(0, |known| read_consumer(known).number);
                self.consumers.replace(index, &Consumer { number, seen_ms, name }.write());
                (number, false)
            }
            Err(index) => {
                let number = self.next_number;
                self.next_number += 1;
                self.consumers.insert(index, &Consumer { number, seen_ms, name }.write());
                (number, true)
            }
        }
    }

    /// Removes a consumer with its pending entries, and returns their count, or `None` if it does
    /// not exist.
    pub fn remove_consumer(&mut self, name: &[u8]) -> Option<usize> {
        let index = self.find(name).ok()?;
        let number = read_consumer(self.consumers.get(index)?).number;
        self.consumers.remove(index);
        let (first, end) = self.owned_range(number);
        let ids: Vec<Id> = self.owned_from(first).take(end - first).collect();
        for id in &ids {
            self.pending.remove(self.pending.search(&id.bytes()).0);
        }
        self.owned.remove_range(first, end);
        Some(ids.len())
    }

    /// The index range of a consumer's entries in `owned`.
    fn owned_range(&self, consumer: u64) -> (usize, usize) {
        let index = |number| {
            let mut bytes = Vec::with_capacity(9);
            write_ordered(number, &mut bytes);
            self.owned.search(&bytes).0
        };
        (index(consumer), index(consumer + 1))
    }

    fn owned_from(&self, index: usize) -> impl Iterator<Item = Id> {
        self.owned.iter_from(index).map(|mut element| {
            read_ordered(&mut element);
            Id::read(&mut element)
        })
    }

    /// Returns the number of a consumer's pending entries.
    pub fn pending_len_of(&self, consumer: u64) -> usize {
        let (first, end) = self.owned_range(consumer);
        end - first
    }

    /// Iterates over a consumer's pending entries from ID `first` on.
    pub fn pending_of(&self, consumer: u64, first: Id) -> impl Iterator<Item = Pending> {
        let (index, end) =
            (self.owned.search(&owned(consumer, first)).0, self.owned_range(consumer).1);
        self.owned_from(index).take(end - index).filter_map(|id| self.pending(id))
    }

    /// Iterates over all pending entries from ID `first` on.
    pub fn pending_from(&self, first: Id) -> impl Iterator<Item = Pending> {
        self.pending.iter_from(self.pending.search(&first.bytes()).0).map(read_pending)
    }

    /// Returns the pending entry with the greatest ID.
    pub fn last_pending(&self) -> Option<Pending> {
        self.pending.get(self.pending.len().checked_sub(1)?).map(read_pending)
    }

    /// Looks up a pending entry.
    pub fn pending(&self, id: Id) -> Option<Pending> {
        let found = self.pending.search(&id.bytes()).1.map(read_pending);
        found.filter(|pending| pending.id == id)
    }

    /// Records a delivery, and takes the entry from any previous owner.
    pub fn deliver(&mut self, pending: Pending) {
        let index = self.pending.search(&pending.id.bytes()).0;
        match self.pending(pending.id) {
            Some(old) => {
                self.pending.replace(index, &pending.write());
                if old.consumer == pending.consumer {
                    return;
                }
                self.owned.remove(self.owned.search(&old.owned()).0);
            }
            None => self.pending.insert(index, &pending.write()),
        }
        self.owned.insert(self.owned.search(&pending.owned()).0, &pending.owned());
    }

    /// Removes a pending entry, and returns whether it existed.
    pub fn acknowledge(&mut self, id: Id) -> bool {
        let Some(pending) = self.pending(id) else { return false };
        self.pending.remove(self.pending.search(&id.bytes()).0);
        self.owned.remove(self.owned.search(&pending.owned()).0);
        true
    }

    /// Iterates over stored consumers, for a snapshot.
    pub fn consumers_part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = &[u8]> {
        self.consumers.part(first, bytes_max)
    }

    /// Iterates over stored pending entries, for a snapshot.
    pub fn pending_part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = &[u8]> {
        self.pending.part(first, bytes_max)
    }

    /// Appends a stored consumer from a snapshot.
    pub fn load_consumer(&mut self, element: &[u8]) {
        self.consumers.push(element);
    }

    /// Appends a stored pending entry from a snapshot.
    pub fn load_pending(&mut self, element: &[u8]) {
        self.pending.push(element);
        let owned = read_pending(element).owned();
        self.owned.insert(self.owned.search(&owned).0, &owned);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    quickcheck::quickcheck! {
        fn each_pending_entry_has_one_owner(changes: Vec<(u8, u16, u8)>) -> bool {
            let (mut group, mut expected) = (Group::default(), BTreeMap::new());
            for &(name, id, action) in &changes {
                let (name, id) = ([b'c', name % 5], Id { ms: u64::from(id % 64), number: 0 });
                match action % 8 {
                    0 => {
                        let known = group.consumer(&name).is_some();
                        let left = expected.len();
                        expected.retain(|_, owner| *owner != name);
                        let removed = known.then_some(left - expected.len());
                        assert_eq!(group.remove_consumer(&name), removed);
                    }
                    1 | 2 => assert_eq!(group.acknowledge(id), expected.remove(&id).is_some()),
                    _ => {
                        let consumer = group.touch_consumer(&name, 5).0;
                        group.deliver(Pending { id, consumer, delivered_ms: 1, deliveries: 1 });
                        expected.insert(id, name);
                    }
                }
            }
            let names = group.names();
            let all: Vec<_> = group.pending_from(Id::MIN).map(|it| (it.id, names[&it.consumer])).collect();
            all.iter().copied().eq(expected.iter().map(|(id, name)| (*id, &name[..])))
                && names.iter().all(|(&number, name)| {
                    let own = all.iter().filter(|(_, owner)| owner == name).map(|it| it.0);
                    group.pending_of(number, Id::MIN).map(|it| it.id).eq(own)
                        && group.pending_len_of(number) == all.iter().filter(|it| it.1 == *name).count()
                })
        }
    }
}
