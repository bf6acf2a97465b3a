//! Storage of the entries of a stream.
//!
//! Each element of the packed sequence is an ID, a flag byte and the values. The flag byte records
//! whether the entry starts a block, and the number of its *shape*: its list of field names, which
//! most entries share. With shape 0 the names are stored inline, before the values.
//!
//! As in Redis, a block has up to 100 entries, and `MAXLEN ~` and `MINID ~` remove whole blocks.

use std::sync::Arc;

use super::id::Id;
use crate::packed::Packed;
use crate::varint::{read_number, write_number};

/// The maximum number of entries in a block.
pub const BLOCK_LEN: usize = 100;
const BLOCK_BYTES: u64 = 4_096;

/// The maximum number of shapes per stream, and the maximum size of each.
const SHAPES_MAX: usize = 32;
const SHAPE_BYTES_MAX: usize = 512;

/// The fixed part of a shape's estimated memory usage. It is the same on every platform.
const SHAPE_WEIGHT_BYTES: usize = 16;

/// The entries of a stream, sorted by ID.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Entries {
    packed: Packed,
    shapes: Arc<Vec<Box<[u8]>>>,
    shapes_bytes: usize,
    /// The number of entries added to the last block, including deleted ones.
    pub block_len: u64,
    /// The bytes added to the last block.
    pub block_bytes: u64,
}

/// A borrowed stream entry.
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    /// The ID.
    pub id: Id,
    names: &'a [u8],
    values: &'a [u8],
}

impl<'a> Entry<'a> {
    /// Iterates over the field names and values.
    pub fn fields(self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        texts(self.names).zip(texts(self.values))
    }

    /// Returns `true` if both entries have the same field names.
    pub fn has_names_of(self, other: Self) -> bool {
        self.names == other.names
    }
}

fn texts(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let len = read_number(&mut bytes)?;
        let (text, rest) = bytes.split_at_checked(len)?;
        bytes = rest;
        Some(text)
    })
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    write_number(text.len(), out);
    out.extend_from_slice(text);
}

/// The offset of the flag byte, which follows the ID.
fn flags_offset(element: &[u8]) -> usize {
    let mut rest = element;
    Id::read(&mut rest);
    element.len() - rest.len()
}

impl Entries {
    /// Returns the number of entries.
    #[inline]
    pub const fn len(&self) -> usize {
        self.packed.len()
    }

    /// Returns the encoded size: see [`Packed::bytes`].
    #[inline]
    pub const fn bytes(&self) -> usize {
        self.packed.bytes()
    }

    /// Returns an estimate of the memory in use.
    #[inline]
    pub const fn weight_bytes(&self) -> usize {
        self.packed.weight_bytes() + self.shapes_bytes
    }

    /// Appends an entry whose ID is greater than all others. `fields` alternates names and values.
    pub fn push(&mut self, id: Id, fields: &[&[u8]]) {
        let (mut names, mut values) = (Vec::new(), Vec::new());
        for &[name, value] in fields.as_chunks().0 {
            write_text(name, &mut names);
            write_text(value, &mut values);
        }

        let mut element = id.bytes();
        let shape = self.shape(&names);
        element.push(shape << 1);
        let byte = element.len() - 1;
        if shape == 0 {
            write_text(&names, &mut element);
        }
        element.extend_from_slice(&values);

        let size = element.len() as u64;
        if self.block_len == 0
            || self.block_len >= BLOCK_LEN as u64
            || self.block_bytes + size > BLOCK_BYTES
        {
            element[byte] |= 1;
            (self.block_len, self.block_bytes) = (0, 0);
        }
        self.block_len += 1;
        self.block_bytes += size;
        self.packed.push(&element);
    }

    /// Makes the next entry start a block.
    pub const fn begin_block(&mut self) {
        self.block_len = 0;
    }

    /// Finds or adds a shape, and returns its 1-based number, or 0 if a limit prevents adding it.
    fn shape(&mut self, names: &[u8]) -> u8 {
        let known = self.shapes.iter().position(|shape| **shape == *names);
        match known {
            Some(at) => at as u8 + 1,
            None if self.shapes.len() < SHAPES_MAX && names.len() <= SHAPE_BYTES_MAX => {
                self.add_shape(names);
                self.shapes.len() as u8
            }
            None => 0,
        }
    }

    /// Appends an encoded shape.
    pub fn add_shape(&mut self, names: &[u8]) {
        Arc::make_mut(&mut self.shapes).push(names.into());
        self.shapes_bytes += SHAPE_WEIGHT_BYTES + names.len();
    }

    /// Iterates over the encoded shapes.
    pub fn shapes(&self) -> impl Iterator<Item = &[u8]> {
        self.shapes.iter().map(|shape| &**shape)
    }

    /// Decodes a stored element.
    pub fn read<'a>(&'a self, element: &'a [u8]) -> Entry<'a> {
        let mut rest = element;
        let id = Id::read(&mut rest);
        let (&byte, mut rest) = rest.split_first().unwrap_or((&0, &[]));
        let names = match (byte >> 1).checked_sub(1) {
            Some(shape) => self.shapes.get(usize::from(shape)).map_or(&[][..], |shape| shape),
            None => {
                let len = read_number(&mut rest).unwrap_or_default();
                let (names, values) = rest.split_at_checked(len).unwrap_or_default();
                rest = values;
                names
            }
        };
        Entry { id, names, values: rest }
    }

    /// Iterates over stored elements from index `first` until `bytes_max` is reached, but yields at
    /// least one.
    pub fn part(&self, first: usize, bytes_max: usize) -> impl Iterator<Item = &[u8]> {
        self.packed.part(first, bytes_max)
    }

    /// Appends a stored element returned by [`part`](Self::part).
    pub fn load(&mut self, element: &[u8]) {
        self.packed.push(element);
    }

    /// Returns the number of entries with a smaller ID.
    pub fn place(&self, id: Id) -> usize {
        self.packed.search(&id.bytes()).0
    }

    /// Returns the entry with this ID.
    pub fn get(&self, id: Id) -> Option<Entry<'_>> {
        let element = self.packed.search(&id.bytes()).1?;
        Some(self.read(element)).filter(|entry| entry.id == id)
    }

    /// Returns the entry at an index.
    pub fn at(&self, index: usize) -> Option<Entry<'_>> {
        self.packed.get(index).map(|element| self.read(element))
    }

    /// Returns the last entry.
    pub fn last(&self) -> Option<Entry<'_>> {
        self.at(self.len().checked_sub(1)?)
    }

    /// Iterates from an index on.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = Entry<'_>> {
        self.packed.iter_from(index).map(|element| self.read(element))
    }

    /// Iterates backwards over the entries before index `end`.
    pub fn iter_back(&self, end: usize) -> impl Iterator<Item = Entry<'_>> {
        self.packed.iter_back(end).map(|element| self.read(element))
    }

    /// Iterates over all entries, each with whether it starts a block.
    pub fn in_blocks(&self) -> impl Iterator<Item = (bool, Entry<'_>)> {
        self.packed.iter().map(|element| (begins_block(element), self.read(element)))
    }

    /// Returns the number of blocks.
    pub fn blocks(&self) -> usize {
        self.packed.iter().filter(|element| begins_block(element)).count()
    }

    /// The length of the first block.
    pub fn first_block(&self) -> usize {
        let rest = self.packed.iter_from(1).position(begins_block);
        rest.map_or(self.len(), |rest| rest + 1)
    }

    /// Removes an entry, and returns whether it existed.
    pub fn remove(&mut self, id: Id) -> bool {
        let index = self.place(id);
        let Some(element) = self.packed.get(index) else { return false };
        if self.read(element).id != id {
            return false;
        }
        let begins = begins_block(element);
        self.packed.remove(index);
        self.fix_block_start(index, begins);
        true
    }

    /// Removes the first entries.
    pub fn remove_first(&mut self, count: usize) {
        if count > 0 {
            self.packed.remove_range(0, count);
            self.fix_block_start(0, true);
        }
    }

    /// After a removal: if the removed entry started a block, marks its successor as the start.
    fn fix_block_start(&mut self, index: usize, begins: bool) {
        if self.len() == 0 {
            *self = Self::default();
        } else if begins {
            match self.packed.get(index) {
                Some(next) if begins_block(next) => {}
                Some(next) => {
                    let mut next = next.to_vec();
                    let byte = flags_offset(&next);
                    next[byte] |= 1;
                    self.packed.replace(index, &next);
                }
                None => (self.block_len, self.block_bytes) = (0, 0),
            }
        }
    }
}

fn begins_block(element: &[u8]) -> bool {
    element.get(flags_offset(element)).is_some_and(|byte| byte & 1 == 1)
}
