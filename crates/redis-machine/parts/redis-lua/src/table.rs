//! Lua tables with a deterministic iteration order: integer keys from 1 on, then the other keys in
//! insertion order.
//!
//! The reference implementation iterates in hash order, which depends on addresses for tables and
//! functions.

use foldhash::HashMap;

use super::heap::{Id, Value};
use super::shape::Shape;

/// A hashable key: a type tag and a 64-bit payload.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Key(pub(super) u8, pub(super) u64);

/// A Lua table.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// The array part, for the keys 1, 2, 3 and so on. It may contain nils.
    array: Vec<Value>,
    /// The number of nils in `array`.
    holes: usize,
    entries: Vec<Entry>,
    /// The logical capacity of `entries`. Once it is reached, an insertion compacts or grows them.
    capacity: usize,
    /// A hash index into `entries`, for tables too large for a linear search.
    index: Option<Box<HashMap<Key, u32>>>,
    /// How many entries have a number as their key.
    numbers: usize,
    shape: Shape,
    /// The memory that the meter has counted.
    counted_bytes: usize,
    /// Whether the heap must save the table before it changes.
    pub(super) is_sealed: bool,
    pub(super) metatable: Option<Id>,
    pub(super) is_readonly: bool,
}

/// An entry of the hash part. Removal leaves a tombstone with a nil value, so that a loop can
/// remove entries while it iterates.
#[derive(Clone, Copy, Debug)]
struct Entry {
    key: Key,
    name: Value,
    value: Value,
}

/// The maximum number of entries that are searched linearly.
const LINEAR_SEARCH_MAX: usize = 8;

/// Above this many entries, lookups miss the CPU cache.
const LARGE: usize = 1 << 14;

/// The memory of an empty table, of a value in its array, and of an entry with its share of the
/// index.
const TABLE_BYTES: usize = 160;
const VALUE_BYTES: usize = 16;
const ENTRY_BYTES: usize = 80;

impl Table {
    pub(super) fn with_shape(shape: Shape) -> Self {
        Self { shape, ..Self::default() }
    }

    /// Creates a table with the shape that appending the values one by one would give.
    pub(super) fn from_array(array: Vec<Value>) -> Self {
        let shape =
            Shape::new(if array.is_empty() { 0 } else { array.len().next_power_of_two() }, 0);
        Self { holes: count_nils(&array), array, shape, ..Self::default() }
    }

    /// Returns how many bytes the table has grown since the last call.
    pub(super) fn new_bytes(&mut self) -> usize {
        let values = self.array.len().next_power_of_two();
        let bytes = TABLE_BYTES + VALUE_BYTES * values + ENTRY_BYTES * self.capacity;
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

    /// The zero-based array index of a key, if it is a positive integer.
    fn array_index(name: Value) -> Option<usize> {
        let Value::Number(number) = name else {
            return None;
        };
        let slot = number as usize;
        (slot > 0 && slot as f64 == number).then(|| slot - 1)
    }

    pub(super) fn get(&self, key: Key, name: Value) -> Value {
        if let Some(value) = Self::array_index(name).and_then(|slot| self.array.get(slot)) {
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
        if let Some(slot) = Self::array_index(name) {
            if let Some(old) = self.array.get_mut(slot) {
                self.holes = self.holes + usize::from(value.is_nil()) - usize::from(old.is_nil());
                *old = value;
                return false;
            }
            if slot == self.array.len() && !value.is_nil() {
                if self.numbers == 0 || !self.clear_entry(key) {
                    self.admit(name);
                }
                self.array.push(value);
                self.migrate_to_array();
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
        if self.entries.len() == self.capacity {
            self.compact();
        }
        if self.entries.len() == self.capacity {
            self.capacity = (2 * self.capacity).max(4);
        }

        let at = self.entries.len();
        self.entries.push(Entry { key, name, value });
        self.numbers += usize::from(matches!(name, Value::Number(_)));
        if let Some(index) = &mut self.index {
            index.insert(key, at as u32);
        } else if at >= LINEAR_SEARCH_MAX {
            self.rebuild_index();
        }
        true
    }

    pub(super) fn set_number(&mut self, number: usize, value: Value) -> bool {
        self.set(number_key(number as f64), Value::Number(number as f64), value)
    }

    /// Stores values starting at index `at`, as a constructor does: nils also occupy a slot.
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
        let index = |name| Self::array_index(name).map(|slot| slot + 1);
        if !self.shape.admit(index(name)) {
            let mut shape = self.shape;
            shape.resize(self.iter().map(|(name, _)| name).chain([name]).map(index), self.size());
            self.shape = shape;
        }
    }

    /// Removes the value of an entry. Returns whether there was an entry.
    fn clear_entry(&mut self, key: Key) -> bool {
        self.find(key).map(|at| self.entries[at].value = Value::Nil).is_some()
    }

    /// Moves entries whose keys continue the array part into the array.
    fn migrate_to_array(&mut self) {
        while self.numbers > 0 {
            let next = number_key((self.array.len() + 1) as f64);
            let Some(at) = self.find(next).filter(|&at| !self.entries[at].value.is_nil()) else {
                return;
            };
            let value = std::mem::replace(&mut self.entries[at].value, Value::Nil);
            self.array.push(value);
        }
    }

    /// Drops the tombstones if they make up at least half of the entries.
    fn compact(&mut self) {
        let used = self.entries.iter().filter(|entry| !entry.value.is_nil()).count();
        if used > self.entries.len() / 2 {
            return;
        }
        self.entries.retain(|entry| !entry.value.is_nil());
        let is_number = |entry: &&Entry| matches!(entry.name, Value::Number(_));
        self.numbers = self.entries.iter().filter(is_number).count();
        self.index = None;
        if self.entries.len() > LINEAR_SEARCH_MAX {
            self.rebuild_index();
        }
    }

    fn rebuild_index(&mut self) {
        let positions = self.entries.iter().zip(0..).map(|(entry, at)| (entry.key, at));
        self.index = Some(Box::new(positions.collect()));
    }

    /// Returns the same length as Lua's `#` operator, and the cost of the search in steps.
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

    /// The length in the legacy dialect, which searches only the array part.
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

    /// Returns the entry after `key`. The outer `None` means that the key is not in the table. Adds
    /// the number of skipped slots to `empty_slots`.
    pub(super) fn next(
        &self,
        key: Key,
        name: Value,
        empty_slots: &mut usize,
    ) -> Option<Option<(Value, Value)>> {
        let after = match Self::array_index(name).filter(|&slot| slot < self.array.len()) {
            _ if name.is_nil() => 0,
            Some(slot) => slot + 1,
            None => self.array.len() + self.find(key)? + 1,
        };
        let rest = self.array.iter().enumerate().skip(after);
        let numbers = rest.map(|(at, value)| (Value::Number((at + 1) as f64), *value));
        let skipped = after.saturating_sub(self.array.len());
        let entries = self.entries.iter().skip(skipped).map(|entry| (entry.name, entry.value));
        Some(numbers.chain(entries).find(|(_, value)| {
            *empty_slots += usize::from(value.is_nil());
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
    // 0.0 and -0.0 are the same key.
    Key(2, if number == 0.0 { 0 } else { number.to_bits() })
}
