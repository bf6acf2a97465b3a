//! Lua tables with a deterministic iteration order: integer keys from 1 on, then the other keys in
//! insertion order.
//!
//! The reference implementation iterates in hash order, which depends on addresses for tables and
//! functions.

use foldhash::HashMap;

use super::heap::{Id, Value};
use super::shape::Shape;

/// A key that can be compared and hashed: what it is, and its number.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Key(pub(super) u8, pub(super) u64);

/// A Lua table.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// The values of 1, 2, 3 and so on. Some may be nil.
    array: Vec<Value>,
    /// How many of them are nil.
    holes: usize,
    entries: Vec<Entry>,
    /// With so many entries, the table is tidied before it gets another one.
    room: usize,
    /// The places of many entries.
    index: Option<Box<HashMap<Key, u32>>>,
    /// How many entries have a number as their key.
    numbers: usize,
    shape: Shape,
    /// The memory that the meter has counted.
    counted_bytes: usize,
    /// Whether the heap must save it before it changes.
    pub(super) is_sealed: bool,
    pub(super) metatable: Option<Id>,
    pub(super) is_readonly: bool,
}

/// An entry without a value stays until there are too many, so that a loop can remove entries.
#[derive(Clone, Copy, Debug)]
struct Entry {
    key: Key,
    name: Value,
    value: Value,
}

/// So many entries are looked through.
const FEW: usize = 8;

/// With more entries than this, a search misses the processor's caches.
const LARGE: usize = 1 << 14;

/// The memory of an empty table, of a value in its array, and of an entry with its share of the index.
const TABLE_BYTES: usize = 160;
const VALUE_BYTES: usize = 16;
const ENTRY_BYTES: usize = 80;

impl Table {
    pub(super) fn with_shape(shape: Shape) -> Self {
        Self { shape, ..Self::default() }
    }

    /// A table whose values were set one after the other.
    pub(super) fn from_array(array: Vec<Value>) -> Self {
        let shape =
            Shape::new(if array.is_empty() { 0 } else { array.len().next_power_of_two() }, 0);
        Self { holes: count_nils(&array), array, shape, ..Self::default() }
    }

    /// The memory that it has gained since the last call.
    pub(super) fn new_bytes(&mut self) -> usize {
        let values = self.array.len().next_power_of_two();
        let bytes = TABLE_BYTES + VALUE_BYTES * values + ENTRY_BYTES * self.room;
        bytes - std::mem::replace(&mut self.counted_bytes, bytes)
    }

    pub(super) const fn is_large(&self) -> bool {
        self.entries.len() > LARGE
    }

    fn find(&self, key: Key) -> Option<usize> {
        match &self.index {
            Some(index) => index.get(&key).map(|&at| at as usize),
            None => self.entries.iter().position(|entry| entry.key == key),
        }
    }

    /// The place in the array of the number, if it is a whole one from 1 on.
    fn place(name: Value) -> Option<usize> {
        let Value::Number(number) = name else {
            return None;
        };
        let place = number as usize;
        (place > 0 && place as f64 == number).then(|| place - 1)
    }

    pub(super) fn get(&self, key: Key, name: Value) -> Value {
        if let Some(value) = Self::place(name).and_then(|place| self.array.get(place)) {
            return *value;
        }
        self.find(key).map_or(Value::Nil, |at| self.entries[at].value)
    }

    pub(super) fn get_number(&self, number: usize) -> Value {
        self.get_long_number(number as u64)
    }

    pub(super) fn get_long_number(&self, number: u64) -> Value {
        match self.array.get(super::number::saturated(number.wrapping_sub(1))) {
            Some(value) => *value,
            None if self.numbers == 0 => Value::Nil,
            None => self.get(number_key(number as f64), Value::Number(number as f64)),
        }
    }

    /// Returns whether the table grew.
    pub(super) fn set(&mut self, key: Key, name: Value, value: Value) -> bool {
        if let Some(place) = Self::place(name) {
            if let Some(old) = self.array.get_mut(place) {
                self.holes = self.holes + usize::from(value.is_nil()) - usize::from(old.is_nil());
                *old = value;
                return false;
            }
            if place == self.array.len() && !value.is_nil() {
                if self.numbers == 0 || !self.forget(key) {
                    self.admit(name);
                }
                self.array.push(value);
                self.gather();
                return true;
            }
        }
        if let Some(at) = self.find(key) {
            self.entries[at].value = value;
            return false;
        }
        // Lua makes room for a key even if its value is nil.
        self.admit(name);
        if value.is_nil() {
            return false;
        }
        if self.entries.len() == self.room {
            self.tidy();
        }
        if self.entries.len() == self.room {
            self.room = (2 * self.room).max(4);
        }
        let at = self.entries.len();
        self.entries.push(Entry { key, name, value });
        self.numbers += usize::from(matches!(name, Value::Number(_)));
        if let Some(index) = &mut self.index {
            index.insert(key, at as u32);
        } else if at >= FEW {
            self.renew_index();
        }
        true
    }

    pub(super) fn set_number(&mut self, number: usize, value: Value) -> bool {
        self.set(number_key(number as f64), Value::Number(number as f64), value)
    }

    /// Adds values after a number as a constructor does: also nil has its place.
    pub(super) fn append(&mut self, at: usize, values: &[Value]) {
        self.shape.cover(at - 1 + values.len());
        if at == self.array.len() + 1 && self.numbers == 0 {
            self.holes += count_nils(values);
            self.array.extend_from_slice(values);
            return;
        }
        for (number, value) in (at..).zip(values) {
            self.set_number(number, *value);
        }
    }

    /// The values of these indices, if all are in the array. The caller may reorder them.
    pub(super) fn range_mut(&mut self, first: usize, last: usize) -> Option<&mut [Value]> {
        self.array.get_mut(first - 1..last)
    }

    /// Updates the shape for a key that is about to be added.
    fn admit(&mut self, name: Value) {
        let index = |name| Self::place(name).map(|place| place + 1);
        if !self.shape.admit(index(name)) {
            let mut shape = self.shape;
            shape.resize(self.iter().map(|(name, _)| name).chain([name]).map(index), self.size());
            self.shape = shape;
        }
    }

    /// Removes the value of an entry. Returns whether there was an entry.
    fn forget(&mut self, key: Key) -> bool {
        self.find(key).map(|at| self.entries[at].value = Value::Nil).is_some()
    }

    /// Moves entries into the array whose turn has come.
    fn gather(&mut self) {
        while self.numbers > 0 {
            let next = number_key((self.array.len() + 1) as f64);
            let Some(at) = self.find(next).filter(|&at| !self.entries[at].value.is_nil()) else {
                return;
            };
            let value = std::mem::replace(&mut self.entries[at].value, Value::Nil);
            self.array.push(value);
        }
    }

    /// Forgets entries without a value, if they are many.
    fn tidy(&mut self) {
        let used = self.entries.iter().filter(|entry| !entry.value.is_nil()).count();
        if used > self.entries.len() / 2 {
            return;
        }
        self.entries.retain(|entry| !entry.value.is_nil());
        let is_number = |entry: &&Entry| matches!(entry.name, Value::Number(_));
        self.numbers = self.entries.iter().filter(is_number).count();
        self.index = None;
        if self.entries.len() > FEW {
            self.renew_index();
        }
    }

    fn renew_index(&mut self) {
        let places = self.entries.iter().zip(0..).map(|(entry, at)| (entry.key, at));
        self.index = Some(Box::new(places.collect()));
    }

    /// The border that Lua finds, and the steps of the search.
    pub(super) fn len(&self) -> (usize, usize) {
        if self.holes == 0 && self.numbers == 0 {
            return (self.array.len(), 0);
        }
        let mut probes = 0;
        let border = self.shape.border(|index| {
            probes += 1;
            !self.get_number(index).is_nil()
        });
        (border, if self.numbers == 0 { probes / 8 } else { probes })
    }

    /// The border of the legacy dialect, which searches the array alone.
    pub(super) fn legacy_len(&self) -> usize {
        let Some(last) = self.array.last() else {
            return 0;
        };
        if !last.is_nil() {
            return self.array.len();
        }
        let (mut low, mut high) = (0, self.array.len());
        while high - low > 1 {
            let middle = usize::midpoint(low, high);
            if self.array[middle - 1].is_nil() {
                high = middle;
            } else {
                low = middle;
            }
        }
        low
    }

    /// The entry after the one with this key; `None`: there is no such key. Counts the empty slots that it passes.
    pub(super) fn next(
        &self,
        key: Key,
        name: Value,
        passed: &mut usize,
    ) -> Option<Option<(Value, Value)>> {
        let after = match Self::place(name).filter(|&place| place < self.array.len()) {
            _ if name.is_nil() => 0,
            Some(place) => place + 1,
            None => self.array.len() + self.find(key)? + 1,
        };
        let rest = self.array.iter().enumerate().skip(after);
        let numbers = rest.map(|(at, value)| (Value::Number((at + 1) as f64), *value));
        let skipped = after.saturating_sub(self.array.len());
        let entries = self.entries.iter().skip(skipped).map(|entry| (entry.name, entry.value));
        Some(numbers.chain(entries).find(|(_, value)| {
            *passed += usize::from(value.is_nil());
            !value.is_nil()
        }))
    }

    /// All keys with their values.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Value, Value)> {
        let array = self.array.iter().enumerate();
        let numbers = array.map(|(at, value)| (Value::Number((at + 1) as f64), *value));
        let all = numbers.chain(self.entries.iter().map(|entry| (entry.name, entry.value)));
        all.filter(|(_, value)| !value.is_nil())
    }

    pub(super) const fn size(&self) -> usize {
        self.array.len() + self.entries.len()
    }
}

fn count_nils(values: &[Value]) -> usize {
    values.iter().filter(|value| value.is_nil()).count()
}

pub(super) fn number_key(number: f64) -> Key {
    // Both zeros are one key.
    Key(2, if number == 0.0 { 0 } else { number.to_bits() })
}
