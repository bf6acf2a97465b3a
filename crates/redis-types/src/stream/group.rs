//! A group of consumers, and the entries that these have not acknowledged.
//!
//! Three packed sequences, so that a snapshot shares them, and a change copies little:
//!
//! | sequence | element | order |
//! |---|---|---|
//! | `consumers` | number, time, name | names |
//! | `pending` | id, number of the consumer, time, deliveries | ids |
//! | `owned` | number of the consumer, id | consumers, then ids |

use std::collections::BTreeMap;

use super::id::{Id, read_ordered, write_ordered};
use crate::packed::Packed;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group {
    /// The last entry that was delivered to a consumer.
    pub last: Id,
    /// How many entries of the stream were delivered, of all that it has ever had. `None`: nobody knows.
    pub entries_read: Option<u64>,
    consumers: Packed,
    pending: Packed,
    owned: Packed,
    /// The number of the next new consumer.
    pub next_number: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct Consumer<'a> {
    pub number: u64,
    /// When it asked for entries last, in the time of the log.
    pub seen_ms: u64,
    pub name: &'a [u8],
}

/// An entry that was delivered, and not acknowledged.
#[derive(Clone, Copy, Debug)]
pub struct Pending {
    pub id: Id,
    pub consumer: u64,
    /// In the time of the log.
    pub delivered_ms: u64,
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
    pub fn new(last: Id, entries_read: Option<u64>) -> Self {
        Self { last, entries_read, ..Self::default() }
    }

    pub const fn bytes(&self) -> usize {
        self.consumers.bytes() + self.pending.bytes() + self.owned.bytes()
    }

    pub const fn weight_bytes(&self) -> usize {
        size_of::<Self>()
            + self.consumers.weight_bytes()
            + self.pending.weight_bytes()
            + self.owned.weight_bytes()
    }

    pub const fn consumers_len(&self) -> usize {
        self.consumers.len()
    }

    pub const fn pending_len(&self) -> usize {
        self.pending.len()
    }

    pub fn consumers(&self) -> impl Iterator<Item = Consumer<'_>> {
        self.consumers.iter().map(read_consumer)
    }

    /// The names of the consumers by their numbers.
    pub fn names(&self) -> BTreeMap<u64, &[u8]> {
        self.consumers().map(|consumer| (consumer.number, consumer.name)).collect()
    }

    pub fn consumer(&self, name: &[u8]) -> Option<Consumer<'_>> {
        self.find(name).ok().and_then(|place| self.consumers.get(place)).map(read_consumer)
    }

    /// The place of a consumer, or where it belongs.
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

    /// The number of a consumer that is there now, and whether it is new.
    pub fn meet(&mut self, name: &[u8], seen_ms: u64) -> (u64, bool) {
        match self.find(name) {
            Ok(place) => {
                let number =
                    self.consumers.get(place).map_or(0, |known| read_consumer(known).number);
                self.consumers.replace(place, &Consumer { number, seen_ms, name }.write());
                (number, false)
            }
            Err(place) => {
                let number = self.next_number;
                self.next_number += 1;
                self.consumers.insert(place, &Consumer { number, seen_ms, name }.write());
                (number, true)
            }
        }
    }

    /// Removes a consumer with its entries, and returns how many these were. `None`: it is not there.
    pub fn part_from(&mut self, name: &[u8]) -> Option<usize> {
        let place = self.find(name).ok()?;
        let number = read_consumer(self.consumers.get(place)?).number;
        self.consumers.remove(place);
        let (first, end) = self.places_of(number);
        let ids: Vec<Id> = self.owned_from(first).take(end - first).collect();
        for id in &ids {
            self.pending.remove(self.pending.search(&id.bytes()).0);
        }
        self.owned.remove_range(first, end);
        Some(ids.len())
    }

    /// The entries of a consumer in `owned`.
    fn places_of(&self, consumer: u64) -> (usize, usize) {
        let place = |number| {
            let mut bytes = Vec::with_capacity(9);
            write_ordered(number, &mut bytes);
            self.owned.search(&bytes).0
        };
        (place(consumer), place(consumer + 1))
    }

    fn owned_from(&self, place: usize) -> impl Iterator<Item = Id> {
        self.owned.iter_from(place).map(|mut element| {
            read_ordered(&mut element);
            Id::read(&mut element)
        })
    }

    /// How many entries a consumer has not acknowledged.
    pub fn pending_len_of(&self, consumer: u64) -> usize {
        let (first, end) = self.places_of(consumer);
        end - first
    }

    /// The entries of a consumer from an id on.
    pub fn pending_of(&self, consumer: u64, first: Id) -> impl Iterator<Item = Pending> {
        let (place, end) =
            (self.owned.search(&owned(consumer, first)).0, self.places_of(consumer).1);
        self.owned_from(place).take(end - place).filter_map(|id| self.pending(id))
    }

    /// The entries of all consumers from an id on.
    pub fn pending_from(&self, first: Id) -> impl Iterator<Item = Pending> {
        self.pending.iter_from(self.pending.search(&first.bytes()).0).map(read_pending)
    }

    pub fn last_pending(&self) -> Option<Pending> {
        self.pending.get(self.pending.len().checked_sub(1)?).map(read_pending)
    }

    pub fn pending(&self, id: Id) -> Option<Pending> {
        let found = self.pending.search(&id.bytes()).1.map(read_pending);
        found.filter(|pending| pending.id == id)
    }

    /// Notes a delivery, whichever consumer had the entry before.
    pub fn deliver(&mut self, pending: Pending) {
        let place = self.pending.search(&pending.id.bytes()).0;
        match self.pending(pending.id) {
            Some(old) => {
                self.pending.replace(place, &pending.write());
                if old.consumer == pending.consumer {
                    return;
                }
                self.owned.remove(self.owned.search(&old.owned()).0);
            }
            None => self.pending.insert(place, &pending.write()),
        }
        self.owned.insert(self.owned.search(&pending.owned()).0, &pending.owned());
    }

    /// Forgets a delivery, and returns whether there was one.
    pub fn acknowledge(&mut self, id: Id) -> bool {
        let Some(pending) = self.pending(id) else { return false };
        self.pending.remove(self.pending.search(&id.bytes()).0);
        self.owned.remove(self.owned.search(&pending.owned()).0);
        true
    }

    /// Consumers as they are stored, for a snapshot.
    pub fn consumers_part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = &[u8]> {
        self.consumers.part(first, bytes_max)
    }

    pub fn pending_part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = &[u8]> {
        self.pending.part(first, bytes_max)
    }

    pub fn load_consumer(&mut self, element: &[u8]) {
        self.consumers.push(element);
    }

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
        fn each_entry_has_one_consumer(changes: Vec<(u8, u16, u8)>) -> bool {
            let (mut group, mut expected) = (Group::default(), BTreeMap::new());
            for &(name, id, action) in &changes {
                let (name, id) = ([b'c', name % 5], Id { ms: u64::from(id % 64), number: 0 });
                match action % 8 {
                    0 => {
                        let known = group.consumer(&name).is_some();
                        let left = expected.len();
                        expected.retain(|_, owner| *owner != name);
                        let removed = known.then_some(left - expected.len());
                        assert_eq!(group.part_from(&name), removed);
                    }
                    1 | 2 => assert_eq!(group.acknowledge(id), expected.remove(&id).is_some()),
                    _ => {
                        let consumer = group.meet(&name, 5).0;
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
